//! Fault injection (the feature `trials`): a fail point that panics aborts the process, and a
//! misspelt name fails startup.

use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;

use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, quorumgate_command_in};
use crate::harness::{eventually, http};

const SIGABRT: i32 = 6;
const FLAGS: &[&str] = &["--storage.snapshot-entries=20"];

/// The fail points that a standalone replica reaches.
const STANDALONE_FAIL_POINTS: &[&str] = &[
    "log-append-before",
    "log-append-after",
    "log-fsync-before",
    "log-fsync-after",
    "vote-save-before",
    "vote-save-after",
    "apply-before",
    "apply-after",
    "membership-apply",
    "respond",
    "snapshot-build",
    "snapshot-rename-before",
    "snapshot-rename-after",
    "purge-before",
    "purge-after",
    "identity-write-before",
    "identity-write-after",
    "initialize-before",
    "initialize-after",
];

fn run(dir: &Path, variable: &str, value: &str) -> LoggedProcess {
    let mut command = quorumgate_command_in(dir, FLAGS);
    command.env(variable, value);
    LoggedProcess::start(command)
}

/// Pushes until the process aborts, and returns the acknowledged groups.
fn push_until_abort(run: &mut LoggedProcess) -> Vec<u32> {
    let mut acknowledged = Vec::new();
    let mut next = 0;
    let status = eventually(WAIT_TIMEOUT, "the process to abort", || {
        if let Some(address) = run.listen_addr() {
            let target = format!("/metrics/job/j/n/{next}");
            let push = http::request("PUT", &target, &[], b"a 1\n");
            if http::exchange(address, &push).is_ok_and(|response| response.status == 200) {
                acknowledged.push(next);
            }
            next += 1;
        }
        run.exit_status()
    });
    assert_eq!(status.signal(), Some(SIGABRT), "{}", run.stderr());
    acknowledged
}

#[test]
fn a_panicking_fail_point_aborts_the_process_and_loses_no_acknowledged_push() {
    for fail_point in STANDALONE_FAIL_POINTS {
        let dir = tempfile::tempdir().unwrap();
        // Fail points that are hit repeatedly fire at random, so that some pushes succeed first.
        let when = match fail_point.split('-').next().unwrap() {
            "vote" | "membership" | "identity" | "initialize" => "",
            // These are too rare to fire in time by chance.
            "snapshot" | "purge" => "2*off->",
            _ => "5%",
        };
        let mut run = run(dir.path(), "FAILPOINTS", &format!("{fail_point}={when}panic"));
        let acknowledged = push_until_abort(&mut run);
        assert!(run.stderr().contains("broken invariant"), "{fail_point}");
        let server = Server::start_in(dir.path(), FLAGS);
        let scrape = server.get("/metrics");
        for n in acknowledged {
            assert!(scrape.contains(&format!("n=\"{n}\"")), "{fail_point}: push {n} is lost");
        }
    }
}

#[test]
fn a_misspelt_name_fails_startup() {
    let dir = tempfile::tempdir().unwrap();
    for (variable, value) in [("QUORUMGATE_BUG", "local-reed"), ("FAILPOINTS", "respnd=panic")] {
        let mut run = run(dir.path(), variable, value);
        assert_eq!(run.wait().code(), Some(1));
        assert!(run.stderr().contains(value.split('=').next().unwrap()), "{variable}");
    }
    let bug = [("QUORUMGATE_BUG", "local-read")];
    let server = Server::start_with_env(dir.path(), FLAGS, &bug);
    let log = server.stderr();
    assert!(log.contains("level=warn") && log.contains("QUORUMGATE_BUG=local-read"), "{log}");
}
