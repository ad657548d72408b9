//! A transient read error, as on network storage, must not be treated as corruption.

use super::load::Ledger;
use super::{FLAGS, check, push_some, skip, try_start};
use crate::harness::process::{LoggedProcess, Server, quorumgate_command_in};
use crate::support::sync::{self, FaultSwitch};

#[test]
fn a_transient_read_error_at_startup_loses_no_push() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let Ok(library) = sync::build_library(dir.path()) else {
        return skip("a C compiler");
    };
    let switch = FaultSwitch::new(dir.path(), "read");
    // Disable snapshots, so that only the log has all pushes.
    let flags = ["--storage.snapshot-entries=1000000", FLAGS[1]];
    let mut server = Server::start_in(dir.path(), &flags);
    let load = push_some(&server, Ledger::default(), 400);
    server.kill();
    let ledger = load.finish();

    for after in [0, 1, 2, 4, 6] {
        switch.on(&format!("read {after}"));
        let mut command = quorumgate_command_in(dir.path(), &flags);
        let (name, file) = switch.env_var();
        command.env("LD_PRELOAD", &library).env(name, file);
        let mut run = LoggedProcess::start(command);
        let status = run.wait();
        let log = run.stderr();
        assert_eq!(switch.fired(), "L", "{log}");
        assert_eq!(status.code(), Some(1), "{log}");
        let errors: Vec<_> = log.lines().filter(|line| line.contains("level=error")).collect();
        assert_eq!(errors.len(), 1, "{log}");
        assert!(errors[0].contains("Input/output error"), "{}", errors[0]);
        switch.off();
    }
    check(&try_start(dir.path()).unwrap(), &ledger);
}
