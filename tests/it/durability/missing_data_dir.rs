//! The data directory, or a part of it, is removed under a running replica.

use std::fs;
use std::path::Path;
use std::process::ExitStatus;

use super::load::Ledger;
use super::{check, push_some};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::http;
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::support::tools::copy_dir;
use crate::support::{eventually, files_below};

/// Under load, snapshots are written and the log is compacted all the time.
const FLAGS: &[&str] = &["--storage.snapshot-entries=5", "--limits.disk-free-bytes=8MiB"];

/// A description, whether the Raft log is affected, and what is done to the data directory.
type Removal = (&'static str, bool, fn(&Path));

const REMOVALS: &[Removal] = &[
    ("removed", true, remove),
    ("renamed", true, rename),
    ("replaced by a copy", true, |data| {
        rename(data);
        eventually(WAIT_TIMEOUT, || copy_dir(&data.with_extension("moved"), data).ok()).unwrap();
    }),
    ("without raft-log", true, |data| remove(&data.join("raft-log"))),
    ("with an empty raft-log", true, |data| {
        for file in files_below(&data.join("raft-log")) {
            remove(&file);
        }
    }),
    ("without IDENTITY", false, |data| remove(&data.join("IDENTITY"))),
    ("without high-water", false, |data| remove(&data.join("high-water"))),
    ("without snapshots", false, |data| remove(&data.join("snapshots"))),
];

/// Retries, because the replica may create files meanwhile.
fn remove(path: &Path) {
    let attempt = || if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    eventually(WAIT_TIMEOUT, || attempt().ok()).unwrap();
}

fn rename(data: &Path) {
    fs::rename(data, data.with_extension("moved")).unwrap();
}

fn exits_with_one_error(server: &mut Server, case: &str) {
    let status = server.wait();
    assert_one_error(status, &server.stderr(), case);
}

fn assert_one_error(status: ExitStatus, log: &str, case: &str) {
    assert_eq!(status.code(), Some(1), "{case}: {status}\n{log}");
    let mut errors: Vec<_> = log.lines().filter(|line| line.contains("level=error")).collect();
    if case == "removed" {
        // Removing a tree is not atomic: for a moment, only the state database may be missing.
        errors.retain(|line| !line.contains("the state database failed"));
    }
    assert_eq!(errors.len(), 1, "{case}:\n{log}");
    assert!(errors[0].contains("the data directory is missing: "), "{case}: {}", errors[0]);
}

#[test]
#[ignore = "slow"]
fn an_idle_replica_exits_with_one_error() {
    for (case, _, removal) in REMOVALS {
        let dir = tempfile::tempdir().unwrap();
        let mut server = Server::start_in(dir.path(), FLAGS);
        removal(&dir.path().join("data"));
        exits_with_one_error(&mut server, case);
    }
}

#[test]
#[ignore = "slow"]
fn a_busy_replica_exits_with_one_error_and_acknowledges_nothing_without_its_log() {
    for (case, affects_log, removal) in REMOVALS {
        let dir = tempfile::tempdir().unwrap();
        let mut server = Server::start_in(dir.path(), FLAGS);
        let load = push_some(&server, Ledger::default(), 10);
        removal(&dir.path().join("data"));
        if *affects_log {
            let push = http::request("PUT", "/metrics/job/after", &[], b"a 1\n");
            let response = http::exchange(server.addr(), &push);
            assert!(!response.is_ok_and(|response| response.status == 200), "{case}: acknowledged");
        }
        exits_with_one_error(&mut server, case);
        load.finish();
    }
}

#[test]
fn a_cluster_member_exits_with_one_error_and_the_others_continue() {
    for (case, pick) in
        [("leader", Cluster::leader as fn(&_) -> _), ("follower", Cluster::follower)]
    {
        let mut cluster = Cluster::start_all(THREE, FLAGS);
        let member = pick(&cluster);
        let other = THREE.iter().find(|name| **name != member).unwrap();
        let load = push_some(cluster.server(other), Ledger::default(), 10);
        rename(&cluster.data_dir(member));
        let (status, log) = cluster.until_stopped(member);
        assert_one_error(status, &log, case);
        cluster.push(other, "job/after", "a 1\n");
        check(cluster.server(other), &load.finish());
    }
}

/// The snapshots and the log contain everything that the state database holds.
#[test]
fn a_replica_keeps_serving_without_its_state_database() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start_in(dir.path(), FLAGS);
    let load = push_some(&server, Ledger::default(), 10);
    remove(&dir.path().join("data/state"));
    server.wait_for_log("the state database failed");
    let ledger = push_some(&server, load.finish(), 10).finish();
    server.kill();
    check(&Server::start_in(dir.path(), FLAGS), &ledger);
}
