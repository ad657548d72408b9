//! With an unresponsive disk, shutdown times out and logs why.

use std::time::{Duration, Instant};

use super::disk::Disk;
use super::load::Ledger;
use super::{FLAGS, check, push_some, skip};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, print_uncaptured};

/// Twice the sum of the shutdown timeouts, to allow for a busy machine: requests (here 1 s), Raft
/// (5 s), the state database (10 s), the log (5 s) and the remaining tasks (5 s).
const BOUND: Duration = Duration::from_secs(52);

#[test]
#[ignore = "needs root"]
fn an_unresponsive_disk_does_not_block_shutdown() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let flags = [FLAGS, &["--limits.shutdown-timeout=1s"]].concat();
    let mut server = Server::start_in(&disk.dir, &flags);
    let load = push_some(&server, Ledger::default(), 50);
    let frozen = disk.freeze().unwrap();
    eventually(WAIT_TIMEOUT, "the log thread to be stuck with a push", || {
        (thread_state(&server, "raft-log") == 'D').then_some(())
    });
    server.signal("TERM");
    let signalled = Instant::now();
    // Even the kernel cannot kill the blocked writer thread, so only the other threads exit.
    eventually(BOUND, "the process to give up", || {
        (thread_state(&server, "quorumgate") == 'Z').then_some(())
    });
    print_uncaptured(&format!("unresponsive disk: gave up after {:?}", signalled.elapsed()));
    let log = server.wait_for_log("quorumgate is exiting after a fatal error");
    // Raft logs errors for the abandoned requests first.
    let mut errors = log.lines().filter(|line| line.contains("level=error"));
    let last = errors.next_back().unwrap_or_default();
    for part in
        ["quorumgate is exiting after a fatal error", "the disk is unresponsive", "then restart"]
    {
        assert!(last.contains(part), "{log}");
    }

    drop(frozen);
    assert_eq!(server.wait().code(), Some(1), "{}", server.stderr());
    let ledger = load.finish();
    let server = Server::start_in(&disk.dir, FLAGS);
    check(&server, &ledger);
}

/// A thread's kernel state: `D` while it waits for the disk, `Z` once it has exited. The main thread
/// is named after the binary.
fn thread_state(server: &Server, name: &str) -> char {
    let tasks = std::fs::read_dir(format!("/proc/{}/task", server.pid())).unwrap();
    let mut stats = tasks.filter_map(|task| {
        let stat = std::fs::read_to_string(task.unwrap().path().join("stat")).ok()?;
        // The name is in parentheses and may contain any character.
        let (head, rest) = stat.rsplit_once(") ").unwrap();
        (head.rsplit_once('(').unwrap().1 == name).then(|| rest.chars().next().unwrap())
    });
    stats.next().unwrap()
}
