//! A signal during state recovery: the process exits promptly with success, without serving
//! requests or losing data.

use std::path::Path;
use std::time::Instant;

use super::exposed_state;
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, quorumgate_command_in};
use crate::harness::{eventually, print_uncaptured};

/// Disables snapshots, so that a start without the state database replays a long log.
const FLAGS: &[&str] = &["--storage.snapshot-entries=1000000", "--storage.snapshot-bytes=1GiB"];

/// Attempts to deliver the signal during the intended phase.
const TRIES: u32 = 5;

/// The recovery phase in which the signal arrives.
#[derive(Debug, Clone, Copy)]
enum Phase {
    /// The log and the state database are being read.
    Reading,
    /// The log is being applied.
    Applying,
}

#[test]
#[ignore = "slow"]
fn a_signal_stops_a_long_recovery() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let before = make_long_log(dir.path());
    for phase in [Phase::Reading, Phase::Applying] {
        // A signal that arrives after the recovery proves nothing.
        let hit = (0..TRIES).any(|_| stop_at(phase, dir.path()));
        assert!(hit, "{phase:?}: it was not stopped before it served");
    }
    let server = Server::start_in(dir.path(), FLAGS);
    assert!(exposed_state(&server) == before, "data was lost");
}

/// Starts a replica and signals it in this phase. Returns whether it exited before it listened.
fn stop_at(phase: Phase, dir: &Path) -> bool {
    delete_state_db(dir);
    let mut run = LoggedProcess::start(quorumgate_command_in(dir, FLAGS));
    eventually(WAIT_TIMEOUT, "the recovery", || {
        assert!(!run.has_exited(), "{}", run.stderr());
        has_reached(phase, &run, dir).then_some(())
    });
    run.signal("TERM");
    let signalled = Instant::now();
    let status = run.wait();
    let log = run.stderr();
    print_uncaptured(&format!("{phase:?}: stopped after {:?}", signalled.elapsed()));
    assert_eq!(status.code(), Some(0), "{phase:?}: {log}");
    assert!(log.contains("received SIGTERM"), "{phase:?}: {log}");
    assert!(!log.contains("level=error"), "{phase:?}: {log}");
    !log.contains("listening")
}

/// Writes a log that takes seconds to replay, and returns the resulting state.
fn make_long_log(dir: &Path) -> (String, String) {
    let server = Server::start_in(dir, FLAGS);
    let body: String = (0..3000).map(|n| format!("a{{x=\"{n}\"}} {n}\n")).collect();
    for n in 0..100 {
        let response = server.send("PUT", &format!("/metrics/job/j/n/{n}"), &body);
        assert_eq!(response.status, 200, "{}", response.text());
    }
    exposed_state(&server)
}

/// Deletes the state database, so that the state must be rebuilt from the log.
fn delete_state_db(dir: &Path) {
    let data = dir.join("data");
    // These files do not exist after a start that was stopped early.
    drop(std::fs::remove_dir_all(data.join("state")));
    drop(std::fs::remove_file(data.join("state-mark")));
    drop(std::fs::remove_file(data.join("state.opening")));
}

fn has_reached(phase: Phase, run: &LoggedProcess, dir: &Path) -> bool {
    match phase {
        Phase::Reading => {
            let Ok(open) = std::fs::read_dir(format!("/proc/{}/fd", run.pid())) else {
                return false;
            };
            let lock = dir.canonicalize().unwrap().join("data/LOCK");
            // File descriptors may be closed during the scan.
            open.flatten().any(|fd| std::fs::read_link(fd.path()).is_ok_and(|path| path == lock))
        }
        Phase::Applying => run.stderr().contains("recovered the state"),
    }
}
