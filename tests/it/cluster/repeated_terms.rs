//! Old copies of disks elect the same leader in the same term again, so that equal log ids hide a fork.

use std::path::PathBuf;

use super::old_disks::{
    FLAGS, METADATA_DELAY, assert_all_serve, assert_importable, assert_last_push_survives_recovery,
    compact_old_copies, has_diverged, push, restore_copy,
};
use crate::harness::cluster::{Cluster, THREE};
use crate::support::tools::copy_dir;

/// Starts g1 and followers that never start an election. Returns g1's term.
fn elect_g1(cluster: &mut Cluster, followers: &[&'static str]) -> u64 {
    for name in followers {
        cluster.start_with(name, &["--cluster.election-timeout=10s"]);
    }
    cluster.start("g1");
    cluster.until_ready(&["g1", "g2"]);
    assert_eq!(cluster.leader_among(&["g1", "g2"]), "g1");
    cluster.status("g1")["term"].as_u64().unwrap()
}

/// The leader goes last, so that no election changes a term.
fn kill_all(cluster: &mut Cluster) {
    let leader = cluster.leader();
    THREE.iter().filter(|it| **it != leader).chain([&leader]).for_each(|name| cluster.kill(name));
}

fn copy(cluster: &Cluster, name: &str, extension: &str) -> PathBuf {
    let copy = cluster.data_dir(name).with_extension(extension);
    copy_dir(&cluster.data_dir(name), &copy).unwrap();
    copy
}

/// g1 leads a term that acknowledges the job `newest`. After `separate_g3`, g1 and g2 return on older
/// copies, and g1 leads that term again. Returns the copy of g3's disk from the same time.
fn repeat_term(cluster: &mut Cluster, separate_g3: impl Fn(&mut Cluster)) -> PathBuf {
    push(cluster, "g1", "first", 1);
    cluster.assert_converged(THREE);
    kill_all(cluster);
    let [g1, g2, g3] = ["g1", "g2", "g3"].map(|name| copy(cluster, name, "old"));
    let term = elect_g1(cluster, &["g2", "g3"]);
    push(cluster, "g1", "newest", 20);
    cluster.assert_converged(THREE);
    std::thread::sleep(METADATA_DELAY);
    separate_g3(cluster);
    for (name, copy) in [("g2", g2), ("g1", g1)] {
        cluster.kill(name);
        restore_copy(cluster, name, copy);
    }
    assert_eq!(elect_g1(cluster, &["g2"]), term);
    g3
}

#[test]
#[ignore = "slow"]
fn old_copies_raise_the_alert_if_their_last_push_has_an_id_of_the_recovered_log() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    repeat_term(&mut cluster, |it| it.kill("g3"));
    assert_last_push_survives_recovery(cluster);
}

#[test]
#[ignore = "slow"]
fn a_snapshot_does_not_overwrite_a_newest_disk_that_starts_late() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    repeat_term(&mut cluster, |it| it.kill("g3"));
    compact_old_copies(&cluster);
    cluster.start("g3");
    assert_importable(&cluster, "g3", "newest");
}

#[test]
#[ignore = "slow"]
fn a_snapshot_does_not_overwrite_a_newest_disk_that_restores_the_quorum() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    repeat_term(&mut cluster, |it| it.kill("g3"));
    compact_old_copies(&cluster);
    cluster.kill("g2");
    cluster.until_unready("g1");
    cluster.start("g3");
    cluster.until_ready(&["g1", "g3"]);
    cluster.start("g2");
    assert_importable(&cluster, "g3", "newest");
    assert!(!has_diverged(&cluster, "g2"));
}

#[test]
#[ignore = "slow"]
fn a_snapshot_does_not_overwrite_a_newest_disk_behind_a_partition() {
    let mut cluster = Cluster::start_with_links(THREE, FLAGS);
    repeat_term(&mut cluster, |it| it.isolate("g3"));
    compact_old_copies(&cluster);
    cluster.links().heal();
    assert_importable(&cluster, "g3", "newest");
}

#[test]
#[ignore = "slow"]
fn a_newest_disk_that_replaces_its_own_old_copy_is_not_redundant() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    let old = repeat_term(&mut cluster, |it| it.kill("g3"));
    let newest = copy(&cluster, "g3", "newest");
    restore_copy(&cluster, "g3", old);
    cluster.start_with("g3", &["--cluster.election-timeout=10s"]);
    compact_old_copies(&cluster);
    cluster.assert_converged(THREE);
    cluster.kill("g3");
    restore_copy(&cluster, "g3", newest);
    cluster.start("g3");
    assert_importable(&cluster, "g3", "newest");
}

#[test]
#[ignore = "slow"]
fn a_replica_that_misses_a_restart_of_the_others_and_their_compaction_raises_no_alert() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    cluster.kill("g2");
    push(&cluster, "g1", "first", 5);
    cluster.assert_converged(&["g1", "g3"]);
    cluster.kill("g3");
    cluster.kill("g1");
    cluster.start("g2");
    cluster.start("g1");
    cluster.until_ready(&["g1", "g2"]);
    compact_old_copies(&cluster);
    cluster.start("g3");
    assert_all_serve(&cluster, "later");
}
