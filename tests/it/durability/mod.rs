//! Acknowledged pushes survive crashes, power cuts and disk faults.
//!
//! After each fault, either all acknowledged pushes are present, or startup fails with one error
//! that names what is corrupt.

mod copies;
mod corruption;
pub(crate) mod disk;
mod frozen_disk;
pub(crate) mod full_disk;
mod kill;
mod kill_in_recover;
mod load;
mod missing_data_dir;
mod no_space;
mod power_cut;
mod read_error;
mod size;
mod stop_in_recovery;
mod sync_error;
mod volume;

use std::path::Path;
use std::time::Duration;

use crate::harness::eventually;
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, quorumgate_command_in};
use crate::support::{http, tools};

use load::{Ledger, Load};

/// Frequent snapshots, so that faults hit them at every stage.
const FLAGS: &[&str] = &["--storage.snapshot-entries=300", "--limits.disk-free-bytes=8MiB"];

/// The number of rounds: the environment variable if set, otherwise `default`.
fn rounds(variable: &str, default: u32) -> u32 {
    std::env::var(variable).map_or(default, |rounds| rounds.parse().unwrap())
}

/// Reports that a test cannot run on this machine.
pub(crate) fn skip(needs: &str) {
    let hint = if tools::is_root() { "" } else { ", and was not run as root" };
    crate::harness::skip(&format!("needs {needs}{hint}"));
}

/// Starts a load and waits until `more` write-once pushes are acknowledged.
fn push_some(server: &Server, ledger: Ledger, more: usize) -> Load {
    let before = ledger.set_len();
    let load = Load::start(server.addr(), ledger);
    eventually(WAIT_TIMEOUT, "acknowledged pushes", || {
        (load.set_len() >= before + more).then_some(())
    });
    load
}

fn check(server: &Server, ledger: &Ledger) {
    ledger.check(&server.get("/metrics"));
}

/// All pushed data with its timestamps, from `/metrics` and from `/api/v1/metrics`.
fn exposed_state(server: &Server) -> (String, String) {
    // The JSON of a large state takes a test build seconds of CPU time, while other tests share the cores.
    let get = |target| http::send(server.addr(), "GET", target, b"", Duration::from_mins(3));
    let [scrape, api] = ["/metrics", "/api/v1/metrics"].map(|it| get(it).unwrap().ok_text());
    let is_pushed = |line: &&str| !line.contains("pushgateway_build_info");
    (scrape.lines().filter(is_pushed).map(|line| format!("{line}\n")).collect(), api)
}

/// Starts quorumgate on possibly corrupt data. Returns the server or its one-line startup error.
fn try_start(dir: &Path) -> Result<Server, String> {
    let mut run = LoggedProcess::start(quorumgate_command_in(dir, FLAGS));
    let exit_status = eventually(WAIT_TIMEOUT, "the server to start or exit", || {
        run.exit_status().map(Some).or_else(|| run.listen_addr().map(|_| None))
    });
    let Some(status) = exit_status else {
        // The repaired data directory must also work for the next start.
        run.kill();
        return Ok(Server::start_in(dir, FLAGS));
    };
    assert_eq!(status.code(), Some(1), "a failed start exits with status 1");
    let log = run.stderr();
    let errors: Vec<_> = log.lines().filter(|line| line.contains("level=error")).collect();
    assert_eq!(errors.len(), 1, "a failed start logs exactly one error:\n{log}");
    Err(errors[0].to_owned())
}
