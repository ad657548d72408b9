//! Replicas return on old copies of their disks.

use std::path::PathBuf;

use crate::ctl::ctl_ok;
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

fn has_diverged(cluster: &Cluster, name: &str) -> bool {
    cluster.server(name).metric("quorumgate_set_aside_diverged_directories").unwrap() > 0.0
}

/// Waits until `old` has quarantined its data, and checks that the other replicas have kept theirs.
fn assert_intact_side_wins(cluster: &Cluster, old: &str, intact: &[&str]) {
    eventually(WAIT_TIMEOUT, "a replica to quarantine its data", || {
        intact.iter().chain([&old]).any(|name| has_quarantined_data(cluster, name)).then_some(())
    });
    cluster.until_ready(intact);
    eventually(WAIT_TIMEOUT, "the alert", || has_diverged(cluster, old).then_some(()));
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

fn assert_all_serve(cluster: &Cluster, job: &str) {
    cluster.until_ready(THREE);
    for name in THREE {
        assert!(cluster.scrape(name).contains(job) && !has_diverged(cluster, name), "{name}");
    }
}

/// Copies the disks of g1 and g2, pushes the job `newest`, and later puts the copies back.
fn roll_back_two(cluster: &mut Cluster) {
    let copies = ["g1", "g2"].map(|name| {
        let copy = stop_and_copy(cluster, name);
        cluster.start(name);
        cluster.until_ready(THREE);
        (name, copy)
    });
    push(cluster, "g3", "newest", 3);
    cluster.assert_converged(THREE);
    for (name, copy) in copies {
        cluster.kill(name);
        restore_copy(cluster, name, copy);
    }
}

#[test]
#[ignore = "slow"]
fn old_copies_stay_fenced_without_their_witness_and_join_its_recovery() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    roll_back_two(&mut cluster);
    for name in ["g1", "g2"] {
        cluster.start(name);
        cluster.server(name).wait_for_log("fenced");
    }
    for name in THREE {
        cluster.kill(name);
    }
    cluster.start("g1");
    cluster.start("g2");
    cluster.server("g1").wait_for_log("The log of g3 is unknown");
    cluster.start("g3");
    cluster.server("g3").wait_for_log("ctl recover --force-new-cluster` on g3");
    ctl_ok(&["recover", "--force-new-cluster", "--endpoint", &cluster.web_address("g3")]);
    assert_all_serve(&cluster, "newest");
}

#[test]
#[ignore = "slow"]
fn the_newest_disk_wins_although_it_starts_last_and_cannot_tell_that_the_others_are_old() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    roll_back_two(&mut cluster);
    cluster.kill("g3");
    for name in THREE {
        // As if the copies were less than 5 s apart.
        drop(std::fs::remove_file(cluster.data_dir(name).join("WITNESS")));
        cluster.start(name);
        std::thread::sleep(std::time::Duration::from_millis(700));
    }
    assert_all_serve(&cluster, "newest");
}
