//! What the feature `trials` promises to the suites that use it: a place that is told to panic ends
//! the process at once, and a misspelt name is refused.

use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;

use crate::harness::process::{PATIENCE, Run, Server, gate_in};
use crate::harness::{eventually, http};

const SIGABRT: i32 = 6;
const FLAGS: &[&str] = &["--storage.snapshot-entries=20"];

/// The places that a gateway without others comes by.
const ALONE: &[&str] = &[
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

fn run(folder: &Path, variable: &str, value: &str) -> Run {
    let mut command = gate_in(folder, FLAGS);
    command.env(variable, value);
    Run::start(command)
}

/// Pushes until the process has ended: the groups that were acknowledged.
fn push_until_it_ends(run: &mut Run) -> Vec<u32> {
    let mut acknowledged = Vec::new();
    let mut next = 0;
    let status = eventually(PATIENCE, "the process to end", || {
        if let Some(address) = run.listening() {
            let target = format!("/metrics/job/j/n/{next}");
            let push = http::request("PUT", &target, &[], b"a 1\n");
            if http::exchange(address, &push).is_ok_and(|answer| answer.status == 200) {
                acknowledged.push(next);
            }
            next += 1;
        }
        run.ended()
    });
    assert_eq!(status.signal(), Some(SIGABRT), "{}", run.stderr());
    acknowledged
}

#[test]
fn a_place_that_panics_ends_the_process_and_costs_nothing_acknowledged() {
    for place in ALONE {
        let folder = tempfile::tempdir().unwrap();
        // Not the first time, where something has to be acknowledged before.
        let once = ["vote", "membership", "identity", "initialize"];
        let how = if once.iter().any(|begins| place.starts_with(begins)) { "" } else { "5%" };
        let mut run = run(folder.path(), "FAILPOINTS", &format!("{place}={how}panic"));
        let acknowledged = push_until_it_ends(&mut run);
        assert!(run.stderr().contains("broken invariant"), "{place}");
        let server = Server::gate_in(folder.path(), FLAGS);
        let scrape = server.send("GET", "/metrics", "").text();
        for n in acknowledged {
            assert!(scrape.contains(&format!("n=\"{n}\"")), "{place}: push {n} is lost");
        }
    }
}

#[test]
fn a_misspelt_name_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    for (variable, value) in [("QUORUMGATE_BUG", "local-reed"), ("FAILPOINTS", "respnd=panic")] {
        let mut run = run(folder.path(), variable, value);
        assert_eq!(run.wait().code(), Some(1));
        assert!(run.stderr().contains(value.split('=').next().unwrap()), "{variable}");
    }
    let bug = [("QUORUMGATE_BUG", "local-read")];
    let server = Server::gate_with(folder.path(), FLAGS, &bug);
    let said = server.stderr();
    assert!(said.contains("level=warn") && said.contains("QUORUMGATE_BUG=local-read"), "{said}");
}
