//! A replica returns on a copy of its disk from before a membership change.

use std::path::PathBuf;

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::support::tools::copy_dir;

const FLAGS: &[&str] = &["--cluster.rejoin", "--storage.snapshot-entries=10"];
/// Enough pushes for several snapshots, so that the log is compacted.
const MANY: usize = 100;

fn push(cluster: &Cluster, at: &str, job: &str, count: usize) {
    (0..count).for_each(|value| cluster.push(at, &format!("job/{job}"), &format!("m {value}\n")));
}

/// Stops a replica, and copies its data directory.
fn stop_and_copy(cluster: &mut Cluster, name: &str) -> PathBuf {
    cluster.stop(name);
    let copy = cluster.data_dir(name).with_extension("copy");
    copy_dir(&cluster.data_dir(name), &copy).unwrap();
    copy
}

fn restore_copy(cluster: &Cluster, name: &str, copy: PathBuf) {
    std::fs::remove_dir_all(cluster.data_dir(name)).unwrap();
    std::fs::rename(copy, cluster.data_dir(name)).unwrap();
}

fn has_quarantined_data(cluster: &Cluster, name: &str) -> bool {
    let mut files = std::fs::read_dir(cluster.data_dir(name)).unwrap();
    files.any(|file| file.unwrap().file_name().to_string_lossy().starts_with("set-aside"))
}

/// Waits until `old` has quarantined its data, and checks that the other replicas have kept theirs.
fn assert_intact_side_wins(cluster: &Cluster, old: &str, intact: &[&str]) {
    eventually(WAIT_TIMEOUT, "a replica to quarantine its data", || {
        intact.iter().chain([&old]).any(|name| has_quarantined_data(cluster, name)).then_some(())
    });
    cluster.until_ready(intact);
    for name in intact {
        assert!(!has_quarantined_data(cluster, name), "{name}");
        let scrape = cluster.scrape(name);
        assert!(scrape.contains("job=\"intact\"") && !scrape.contains("job=\"copy\""), "{scrape}");
    }
}

/// g1 serves alone on a copy from when it was the only voter. Then g2 and g3 return.
fn only_voter_returns(pushes_before_growth: usize, pushes_after: usize, pushes_to_copy: usize) {
    let mut cluster = Cluster::start_all(&["g1"], FLAGS);
    push(&cluster, "g1", "first", 1);
    let copy = stop_and_copy(&mut cluster, "g1");
    cluster.start("g1");
    cluster.until_ready(&["g1"]);
    push(&cluster, "g1", "first", pushes_before_growth);
    cluster.set_founders(THREE);
    cluster.start("g2");
    cluster.start("g3");
    cluster.keep_members("g1", THREE);
    cluster.until_voters(THREE, THREE);
    push(&cluster, "g1", "intact", pushes_after);
    cluster.assert_converged(THREE);
    for name in THREE {
        cluster.kill(name);
    }

    restore_copy(&cluster, "g1", copy);
    cluster.start("g1");
    cluster.until_ready(&["g1"]);
    push(&cluster, "g1", "copy", pushes_to_copy);
    cluster.start("g2");
    cluster.start("g3");
    assert_intact_side_wins(&cluster, "g1", &["g2", "g3"]);
}

#[test]
#[ignore = "slow"]
fn an_old_only_voter_that_has_compacted_its_log_yields() {
    only_voter_returns(0, 1, MANY);
}

#[test]
#[ignore = "slow"]
fn an_old_only_voter_is_not_overwritten_by_a_snapshot() {
    only_voter_returns(30, MANY, 1);
}

#[test]
#[ignore = "slow"]
fn a_removed_member_and_an_old_copy_yield_to_the_remaining_voter() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    push(&cluster, "g1", "first", 1);
    cluster.assert_converged(THREE);
    let copy = stop_and_copy(&mut cluster, "g2");
    cluster.kill("g3");
    cluster.start("g2");
    cluster.until_ready(&["g1", "g2"]);
    eventually(WAIT_TIMEOUT, "g1 and g2 to see that g3 is down", || {
        ["g1", "g2"].iter().all(|at| cluster.member(at, "g3", "reachable") == false).then_some(())
    });
    cluster.keep_members("g1", &["g1"]);
    cluster.until_voters(&["g1"], &["g1"]);
    push(&cluster, "g1", "intact", 1);
    cluster.stop("g1");
    cluster.kill("g2");

    restore_copy(&cluster, "g2", copy);
    cluster.start("g2");
    cluster.start("g3");
    cluster.until_ready(&["g2", "g3"]);
    push(&cluster, "g2", "copy", 20);
    cluster.start("g1");
    assert_intact_side_wins(&cluster, "g2", &["g1"]);
}
