//! Replicas return on old copies of their disks.

use std::path::PathBuf;
use std::time::Duration;

use crate::ctl::{ctl, ctl_ok};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{WAIT_TIMEOUT, quorumgate_command};
use crate::support::tools::copy_dir;

pub(super) const FLAGS: &[&str] = &["--cluster.rejoin", "--storage.snapshot-entries=10"];
/// Enough pushes for several snapshots, so that the log is compacted.
const MANY: usize = 100;
/// More terms than the elections on a busy machine add.
const TERMS: usize = 5;
/// A replica stores the leader changes and its peers' indexes every 5 s, and no signal shows when.
pub(super) const METADATA_DELAY: Duration = Duration::from_secs(8);

pub(super) fn push(cluster: &Cluster, at: &str, job: &str, count: usize) {
    (0..count).for_each(|value| cluster.push(at, &format!("job/{job}"), &format!("m {value}\n")));
}

/// Stops a replica, and copies its data directory.
fn stop_and_copy(cluster: &mut Cluster, name: &str) -> PathBuf {
    cluster.stop(name);
    let copy = cluster.data_dir(name).with_extension("copy");
    copy_dir(&cluster.data_dir(name), &copy).unwrap();
    copy
}

pub(super) fn restore_copy(cluster: &Cluster, name: &str, copy: PathBuf) {
    std::fs::remove_dir_all(cluster.data_dir(name)).unwrap();
    std::fs::rename(copy, cluster.data_dir(name)).unwrap();
}

fn has_quarantined_data(cluster: &Cluster, name: &str) -> bool {
    let mut files = std::fs::read_dir(cluster.data_dir(name)).unwrap();
    files.any(|file| file.unwrap().file_name().to_string_lossy().starts_with("set-aside"))
}

pub(super) fn has_diverged(cluster: &Cluster, name: &str) -> bool {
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

pub(super) fn assert_all_serve(cluster: &Cluster, job: &str) {
    cluster.until_ready(THREE);
    for name in THREE {
        assert!(cluster.scrape(name).contains(job) && !has_diverged(cluster, name), "{name}");
    }
}

fn recover_as_advised(cluster: &Cluster, name: &str) {
    let advice = format!("ctl recover --force-new-cluster` on {name}");
    eventually(WAIT_TIMEOUT, &advice, || {
        cluster.ready(name).text().contains(&advice).then_some(())
    });
    ctl_ok(&["recover", "--force-new-cluster", "--endpoint", &cluster.web_address(name)]);
    cluster.until_voters(THREE, THREE);
}

fn add_terms(cluster: &Cluster, at: &str, terms: usize) {
    let transfer = ["leader", "transfer", "--endpoint", &cluster.web_address(at)];
    for _ in 0..terms {
        eventually(WAIT_TIMEOUT, "the transfer", || ctl(&transfer).status.success().then_some(()));
    }
}

/// Copies the disks of g1 and g2, pushes the job `newest`, and later puts the copies back.
fn roll_back_two(cluster: &mut Cluster) {
    roll_back_two_by_terms(cluster, 0);
}

fn roll_back_two_by_terms(cluster: &mut Cluster, terms: usize) {
    let copies = ["g1", "g2"].map(|name| {
        let copy = stop_and_copy(cluster, name);
        cluster.start(name);
        cluster.until_ready(THREE);
        (name, copy)
    });
    add_terms(cluster, "g3", terms);
    push(cluster, "g3", "newest", 20);
    cluster.assert_converged(THREE);
    std::thread::sleep(METADATA_DELAY);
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
        std::thread::sleep(Duration::from_millis(700));
    }
    assert_all_serve(&cluster, "newest");
}

#[test]
#[ignore = "slow"]
fn old_copies_that_have_not_served_raise_no_alert_after_a_restore_of_all_volumes() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    roll_back_two(&mut cluster);
    cluster.kill("g3");
    for name in THREE {
        cluster.start(name);
    }
    recover_as_advised(&cluster, "g3");
    assert_all_serve(&cluster, "newest");
}

#[test]
#[ignore = "slow"]
fn a_disk_that_looks_like_an_old_copy_raises_the_alert_for_a_last_push_that_the_cluster_lacks() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    push(&cluster, "g1", "first", 1);
    cluster.assert_converged(THREE);
    let crash_and_copy = |cluster: &mut Cluster, extension: &str| {
        for name in THREE {
            cluster.kill(name);
        }
        let copy = |name: &&str| {
            let copy = cluster.data_dir(name).with_extension(extension);
            copy_dir(&cluster.data_dir(name), &copy).unwrap();
            copy
        };
        THREE.iter().map(copy).collect::<Vec<_>>()
    };
    let old = crash_and_copy(&mut cluster, "old");
    cluster = cluster.bootstrap();
    push(&cluster, "g3", "newest", 1);
    cluster.assert_converged(THREE);
    let mut newest = crash_and_copy(&mut cluster, "newest");

    THREE.iter().zip(old).for_each(|(name, copy)| restore_copy(&cluster, name, copy));
    cluster = cluster.bootstrap();
    // In an earlier term, the leader would look like the old copy.
    add_terms(&cluster, "g1", TERMS);
    push(&cluster, "g1", "later", 10);
    cluster.assert_converged(THREE);
    std::thread::sleep(METADATA_DELAY);
    cluster.kill("g3");
    restore_copy(&cluster, "g3", newest.remove(2));
    cluster.start("g3");
    assert_importable(&cluster, "g3", "newest");
}

#[test]
#[ignore = "slow"]
fn snapshots_from_before_and_after_a_recovery_need_one_command() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    roll_back_two(&mut cluster);
    let before = tempfile::tempdir().unwrap();
    for name in ["g1", "g2"] {
        copy_dir(&cluster.data_dir(name), &before.path().join(name)).unwrap();
        cluster.start(name);
    }
    recover_as_advised(&cluster, "g3");
    push(&cluster, "g3", "recovered", 1);
    for name in THREE {
        cluster.kill(name);
    }
    cluster.start("g3");
    for name in ["g1", "g2"] {
        cluster.wipe_disk(name);
        copy_dir(&before.path().join(name), &cluster.data_dir(name)).unwrap();
        cluster.start(name);
        cluster.server(name).wait_for_log("waiting to join it");
    }
    recover_as_advised(&cluster, "g3");
    assert_all_serve(&cluster, "recovered");
}

/// g1 and g2 serve on old copies, while g3 is down with the job `newest`.
fn old_copies_serve(flags: &[&str], missed_terms: usize) -> Cluster {
    let mut cluster = Cluster::start_all(THREE, flags);
    roll_back_two_by_terms(&mut cluster, missed_terms);
    cluster.kill("g3");
    for name in ["g1", "g2"] {
        drop(std::fs::remove_file(cluster.data_dir(name).join("WITNESS")));
        cluster.start(name);
    }
    cluster.until_ready(&["g1", "g2"]);
    cluster
}

pub(super) fn compact_old_copies(cluster: &Cluster) {
    eventually(WAIT_TIMEOUT, "the compaction", || {
        push(cluster, "g1", "later", 10);
        let is_purged = |name| cluster.status(name)["log"]["purged_index"].as_u64() > Some(80);
        (is_purged("g1") && is_purged("g2")).then_some(())
    });
}

/// Checks that `name` raises the alert, and that the runbook's import brings `job` back.
pub(super) fn assert_importable(cluster: &Cluster, name: &str, job: &str) {
    cluster.until_ready(THREE);
    eventually(WAIT_TIMEOUT, "the alert", || has_diverged(cluster, name).then_some(()));
    let kept = cluster.data_dir(name).join("set-aside-1");
    let (kept, endpoint) = (kept.to_str().unwrap(), cluster.web_address("g1"));
    ctl_ok(&["group", "import", kept, "--keep-times", "--endpoint", &endpoint]);
    assert!(cluster.scrape("g1").contains(&format!("job=\"{job}\"")));
}

#[test]
#[ignore = "slow"]
fn a_late_newest_disk_keeps_its_data_after_the_others_have_compacted_their_logs() {
    let mut cluster = old_copies_serve(FLAGS, 0);
    compact_old_copies(&cluster);
    cluster.start("g3");
    assert_importable(&cluster, "g3", "newest");
}

#[test]
#[ignore = "slow"]
fn a_newest_disk_keeps_its_data_if_it_starts_before_old_copies_that_have_served() {
    let mut cluster = old_copies_serve(FLAGS, 0);
    compact_old_copies(&cluster);
    std::thread::sleep(METADATA_DELAY);
    cluster.kill("g1");
    cluster.kill("g2");
    // g3 stops waiting for g2 before g1 does, so only a replica that is starting can confirm its disk.
    for name in ["g3", "g1", "g2"] {
        cluster.start(name);
        std::thread::sleep(Duration::from_secs(2));
    }
    assert_importable(&cluster, "g3", "newest");
}

/// g1 and g2 crash just after they have acknowledged the job `later`. Then all three start.
fn crash_old_copies_after_a_push(cluster: &mut Cluster) {
    push(cluster, "g1", "later", 1);
    cluster.assert_converged(&["g1", "g2"]);
    cluster.kill("g1");
    cluster.kill("g2");
    for name in ["g3", "g1", "g2"] {
        cluster.start(name);
    }
}

#[test]
#[ignore = "slow"]
fn old_copies_with_a_later_term_are_not_recommended_for_the_recovery() {
    let mut cluster = old_copies_serve(&[], 0);
    add_terms(&cluster, "g1", TERMS);
    crash_old_copies_after_a_push(&mut cluster);
    recover_as_advised(&cluster, "g3");
    assert!(cluster.scrape("g3").contains("job=\"newest\""));
    assert_importable(&cluster, "g1", "later");
}

#[test]
#[ignore = "slow"]
fn old_copies_with_an_earlier_term_raise_the_alert_for_their_last_push() {
    assert_last_push_survives_recovery(old_copies_serve(&[], TERMS));
}

/// The old copies g1 and g2 accept one more push, and then join a cluster that is recovered from g3.
pub(super) fn assert_last_push_survives_recovery(mut cluster: Cluster) {
    crash_old_copies_after_a_push(&mut cluster);
    for name in ["g1", "g2"] {
        cluster.server(name).wait_for_log("this disk is an old copy");
    }
    // `ctl recover` refuses if one of them has recorded the commit before the crash.
    cluster.stop("g3");
    let mut recover = quorumgate_command();
    recover.args(["recover", "--force-new-cluster", "--storage.path"]).arg(cluster.data_dir("g3"));
    let recovered = recover.output().unwrap();
    assert!(recovered.status.success(), "{recovered:?}");
    cluster.start("g3");
    assert_importable(&cluster, "g1", "later");
}

#[test]
#[ignore = "slow"]
fn a_newest_disk_raises_the_alert_if_an_old_copy_with_a_later_term_was_recovered() {
    let mut cluster = old_copies_serve(&[], 0);
    add_terms(&cluster, "g1", TERMS);
    push(&cluster, "g1", "later", 40);
    std::thread::sleep(METADATA_DELAY);
    let newest = tempfile::tempdir().unwrap();
    copy_dir(&cluster.data_dir("g3"), &newest.path().join("g3")).unwrap();
    cluster.kill("g1");
    cluster.kill("g2");
    cluster.start("g1");
    for name in ["g2", "g3"] {
        cluster.wipe_disk(name);
        cluster.start(name);
    }
    recover_as_advised(&cluster, "g1");
    cluster.kill("g3");
    restore_copy(&cluster, "g3", newest.path().join("g3"));
    cluster.start("g3");
    assert_importable(&cluster, "g3", "newest");
}
