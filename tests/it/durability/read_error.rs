//! A transient read error, as on network storage, must not be treated as corruption.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;

use super::load::Ledger;
use super::{FLAGS, check, push_some, skip, try_start};
use crate::harness::eventually;
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, quorumgate_command_in};
use crate::support::files_below;
use crate::support::sync::{self, FaultSwitch};

#[test]
#[ignore = "slow"]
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

/// A symlink to itself fails to open, also for root.
#[test]
#[ignore = "slow"]
fn the_last_copy_of_the_state_survives_io_errors_and_a_kill() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let (data, away) = (dir.path().join("data"), dir.path().join("away"));
    let mut server = Server::start_in(dir.path(), &["--storage.snapshot-entries=1"]);
    let load = push_some(&server, Ledger::default(), 5);
    let mut snapshots = BTreeSet::new();
    eventually(WAIT_TIMEOUT, "enough snapshots for log compaction", || {
        let files = files_below(&data.join("snapshots")).into_iter();
        snapshots.extend(files.filter(|file| file.extension().is_some_and(|it| it != "tmp")));
        (snapshots.len() > 3).then_some(())
    });
    let ledger = load.finish();
    server.signal("TERM");
    assert!(server.wait().success());
    let fails_to_open = |subject: &str| {
        let error = try_start(dir.path()).err().unwrap();
        assert!(error.contains(&format!("cannot open {subject}")), "{error}");
    };
    for file in files_below(&data.join("snapshots")) {
        fs::remove_file(&file).unwrap();
        symlink(&file, &file).unwrap();
    }
    for file in ["state/db", "state/conf", "state-mark"].map(|name| data.join(name)) {
        fs::rename(&file, &away).unwrap();
        symlink(&file, &file).unwrap();
        fails_to_open("the state database");
        fs::rename(&away, &file).unwrap();
    }
    fs::rename(data.join("state"), &away).unwrap();
    fails_to_open("a snapshot");
    fs::remove_dir_all(data.join("state")).unwrap();
    fs::rename(&away, data.join("state")).unwrap();

    fs::write(data.join("state.opening"), "").unwrap();
    check(&Server::start_in(dir.path(), FLAGS), &ledger);
}
