//! Disks and links that fail only in part. A preloaded library delays the fsyncs, and a proxy stalls
//! the connections; `tests/jepsen-like` drops real packets.

use std::time::Duration;

use tempfile::TempDir;

use crate::ctl::{ctl, ctl_fails, stdout_text};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::support::sync::{FaultSwitch, build_library};

fn with_disk_faults() -> (Cluster, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let library = build_library(dir.path()).unwrap();
    // Relative to each replica's working directory.
    let env = [("LD_PRELOAD", &*library), ("QUORUMGATE_DISK_FAULT", "disk.fault")];
    let cluster = Cluster::new(THREE, &["--limits.request-timeout=25s"]).with_env(&env).bootstrap();
    cluster.push("g1", "job/before", "a 1\n");
    cluster.assert_converged(THREE);
    (cluster, dir)
}

fn disk(cluster: &Cluster, name: &str) -> FaultSwitch {
    FaultSwitch::new(cluster.data_dir(name).parent().unwrap(), "disk")
}

fn others(name: &str) -> Vec<&'static str> {
    THREE.iter().copied().filter(|other| *other != name).collect()
}

/// Waits until `name` is unready, and the others name it with `cause` and continue without it.
fn assert_down(cluster: &Cluster, name: &str, cause: &str) {
    eventually(2 * WAIT_TIMEOUT, &format!("{name} to be unready because of its {cause}"), || {
        let ready = cluster.ready(name);
        (ready.status == 503 && ready.text().contains(&format!("{cause} stalled"))).then_some(())
    });
    cluster.leader_among(&others(name));
    for at in others(name) {
        cluster.until_member(at, name, "cause", cause);
        assert_eq!(cluster.status(at)["failure_tolerance"], 0);
        cluster.push(at, "job/during", &format!("a{{large=\"{}\"}} 1\n", "x".repeat(8000)));
    }
}

fn assert_recovers(cluster: &Cluster) {
    eventually(2 * WAIT_TIMEOUT, "a tolerance of 1", || {
        THREE.iter().all(|at| cluster.status(at)["failure_tolerance"] == 1).then_some(())
    });
    cluster.until_ready(THREE);
    cluster.assert_converged(THREE);
}

#[test]
#[ignore = "slow"]
fn slow_disks_elect_a_new_leader() {
    let (mut cluster, _library) = with_disk_faults();
    for name in THREE {
        disk(&cluster, name).on("slow 700");
    }
    let leader = cluster.leader();
    cluster.push(leader, "job/slow", "a 1\n");
    cluster.kill(leader);
    for name in others(leader) {
        cluster.push(name, "job/after", "a 1\n");
    }
}

#[test]
#[ignore = "slow"]
fn a_leader_whose_lease_has_just_expired_renews_it_without_an_election() {
    // The followers wait for 9 to 12 s, and the leader's lease lasts 4.2 s.
    let flags = ["--cluster.election-timeout=6s", "--read.timeout=25s"];
    let mut cluster = Cluster::start_all(THREE, &flags);
    let leader = cluster.follower();
    cluster.kill(leader);
    cluster.start_with(leader, &["--cluster.election-timeout=3s"]);
    cluster.until_ready(THREE);
    let url = format!("http://{}", cluster.web_address(leader));
    eventually(WAIT_TIMEOUT, "the transfer", || {
        ctl(&["leader", "transfer", leader, "--endpoint", &url]).status.success().then_some(())
    });
    cluster.push(leader, "job/before", "a 1\n");
    cluster.assert_converged(THREE);
    let term = cluster.status(leader)["term"].clone();

    cluster.server(leader).signal("STOP");
    std::thread::sleep(Duration::from_millis(4300));
    cluster.server(leader).signal("CONT");

    // A scrape waits until a quorum has acknowledged a heartbeat.
    cluster.scrape(leader);
    assert_eq!((cluster.leader(), &cluster.status(leader)["term"]), (leader, &term));
}

#[test]
#[ignore = "slow"]
fn an_idle_leader_with_a_hung_disk_steps_down() {
    let (cluster, _library) = with_disk_faults();
    for fault in ["hang", "hang-reads"] {
        let leader = cluster.leader();
        disk(&cluster, leader).on(fault);
        assert_down(&cluster, leader, "disk");
        disk(&cluster, leader).off();
        assert_recovers(&cluster);
    }
}

#[test]
#[ignore = "slow"]
fn a_transfer_away_from_a_hung_disk_succeeds_and_the_follower_counts_as_down() {
    let (cluster, _library) = with_disk_faults();
    let leader = cluster.leader();
    disk(&cluster, leader).on("hang");
    let url = format!("http://{}", cluster.web_address(leader));
    let output = ctl(&["leader", "transfer", "--endpoint", &url]);
    assert!(output.status.success(), "{output:?}");
    assert!(others(leader).iter().any(|name| stdout_text(&output).contains(name)), "{output:?}");
    assert_down(&cluster, leader, "disk");
    assert!(cluster.server(leader).get("/-/metrics").contains("\nquorumgate_is_leader 0\n"));
}

#[test]
#[ignore = "slow"]
fn an_idle_leader_whose_links_lose_large_packets_steps_down_and_counts_as_down() {
    let cluster = Cluster::start_with_links(THREE, &[]);
    let leader = cluster.leader();
    cluster.links().spare_chunks_up_to(4096);
    cluster.isolate(leader);
    assert_down(&cluster, leader, "link");
    cluster.links().heal();
    assert_recovers(&cluster);
}

#[test]
#[ignore = "slow"]
fn full_disks_keep_serving_deletes_and_scrapes_under_a_new_leader() {
    let (mut cluster, _library) = with_disk_faults();
    for job in ["job/kept", "job/deleted"] {
        cluster.push("g1", job, "a 1\n");
    }
    for name in THREE {
        cluster.kill(name);
        // More than any disk has.
        cluster.start_with(name, &["--limits.disk-free-bytes=281474976710656"]);
    }
    cluster.until_ready(THREE);
    let follower = cluster.follower();
    assert_eq!(cluster.send(follower, "PUT", "/metrics/job/new", "a 1\n").status, 507);
    assert_eq!(cluster.send(follower, "DELETE", "/metrics/job/deleted", "").status, 202);
    for name in THREE {
        let scrape = cluster.scrape(name);
        assert!(scrape.contains("\"kept\"") && !scrape.contains("\"deleted\""), "{scrape}");
    }
    disk(&cluster, follower).on("hang");
    cluster.until_member(others(follower)[0], follower, "cause", "disk");
}

#[test]
#[ignore = "slow"]
fn blocked_new_connections_cost_the_tolerance_but_no_push_at_the_leader() {
    let cluster = Cluster::start_with_links(THREE, &[]);
    assert_recovers(&cluster);
    let leader = cluster.leader();
    cluster.links().reject_connections();
    for name in others(leader) {
        assert!(cluster.until_unready(name).contains("new connections fail"));
        cluster.until_member(leader, name, "cause", "link");
    }
    assert_eq!(cluster.status(leader)["failure_tolerance"], 0);
    cluster.push(leader, "job/during", "a 1\n");
    cluster.links().heal();
    assert_recovers(&cluster);
}

#[test]
#[ignore = "slow"]
fn a_voter_is_not_removed_beside_a_very_slow_or_hung_disk() {
    let (cluster, _library) = with_disk_faults();
    let leader = cluster.leader();
    let (followers, at) = (others(leader), cluster.web_address(leader));
    for (mode, fault, why) in
        [("slow 4000", "disk_slow", "--force"), ("hang", "disk_writes", "lose its quorum")]
    {
        disk(&cluster, followers[0]).on(mode);
        eventually(2 * WAIT_TIMEOUT, fault, || {
            (cluster.member(leader, followers[0], "evidence")["fault"] == fault).then_some(())
        });
        assert_eq!(cluster.status(leader)["failure_tolerance"], 0);
        let words = ["member", "remove", followers[1], "--endpoint", &at, "--dry-run"];
        let rejection = ctl_fails(1, &words);
        assert!(rejection.contains(why), "{rejection}");
        assert_eq!(ctl_fails(1, &words[..5]), rejection);
    }
    disk(&cluster, followers[0]).off();
}

#[test]
#[ignore = "slow"]
fn a_stopping_voter_does_not_count_again_when_it_exits() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    cluster.kill(follower);
    cluster.start_with(follower, &["--cluster.shutdown-delay=3s"]);
    assert_recovers(&cluster);
    cluster.server(follower).signal("TERM");
    eventually(WAIT_TIMEOUT, "the stop", || {
        (cluster.member(leader, follower, "evidence")["stopping"] == true).then_some(())
    });
    eventually(WAIT_TIMEOUT, "the exit", || {
        assert_eq!(cluster.status(leader)["failure_tolerance"], 0);
        (cluster.member(leader, follower, "reachable") == false).then_some(())
    });
}

/// A cluster whose leader has a slow link, and in which g3 is down and lacks 12 MB.
fn before_a_slow_catch_up(megabits: u64) -> Cluster {
    let mut cluster = Cluster::start_with_links(THREE, &[]);
    cluster.kill("g3");
    cluster.push("g1", "job/small", "b 1\n");
    let lines = (0..1000).map(|n| format!("a{{id=\"{n:01000}\"}} 1\n"));
    let body = lines.collect::<Vec<_>>().concat();
    (0..12).for_each(|n| cluster.push("g1", &format!("job/large-{n}"), &body));
    cluster.links().limit_rate(cluster.leader(), megabits);
    cluster
}

#[test]
#[ignore = "slow"]
fn a_catch_up_through_a_deep_queue_causes_no_election() {
    let mut cluster = before_a_slow_catch_up(40);
    let follower = cluster.follower();
    cluster.kill(follower);
    cluster.start(follower);
    cluster.until_ready(&["g1", "g2"]);
    cluster.push("g1", "job/small", "b 1\n");
    let term = cluster.status("g1")["term"].clone();
    cluster.start("g3");
    cluster.until_ready(THREE);
    assert_eq!(cluster.status("g1")["term"], term);
}

#[test]
#[ignore = "slow"]
fn a_returning_voter_counts_only_once_it_has_caught_up() {
    let mut cluster = before_a_slow_catch_up(20);
    let leader = cluster.leader();
    eventually(WAIT_TIMEOUT, "the link checks of both other members fail", || {
        let links = cluster.member(leader, "g3", "evidence")["links"].clone();
        links.as_object().is_some_and(|it| it.len() == 2).then_some(())
    });
    let missed = cluster.member(leader, leader, "match_index").as_u64().unwrap();
    cluster.start("g3");
    assert_g3_counts_from(&cluster, leader, missed);
}

#[test]
#[ignore = "slow"]
fn a_voter_that_is_behind_does_not_count_after_a_restart_of_all_replicas() {
    let mut cluster = before_a_slow_catch_up(20);
    cluster.links().limit_rate(cluster.follower(), 20);
    let missed = cluster.member("g1", "g1", "match_index").as_u64().unwrap();
    cluster.stop("g1");
    cluster.stop("g2");
    for name in ["g3", "g1", "g2"] {
        cluster.start(name);
    }
    cluster.until_ready(&["g1", "g2"]);
    let leader = cluster.leader();
    // A new leader reports the lag with its next sample of the links.
    std::thread::sleep(Duration::from_secs(1));
    // The commit index on disk may be one entry behind.
    assert_g3_counts_from(&cluster, leader, missed - 1);
}

fn assert_g3_counts_from(cluster: &Cluster, leader: &str, missed: u64) {
    eventually(WAIT_TIMEOUT, "g3 counts", || {
        (cluster.status(leader)["failure_tolerance"] == 1).then_some(())
    });
    // Ask g3, because its acknowledgement may still be on the way to the leader.
    assert!(cluster.member("g3", "g3", "match_index").as_u64().unwrap() >= missed);
}

#[test]
#[ignore = "slow"]
fn a_removal_does_not_count_a_voter_that_has_just_begun_to_stop() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    let (leader, stops) = (cluster.leader(), cluster.follower());
    let other = THREE.iter().find(|it| ![leader, stops].contains(it)).unwrap();
    cluster.kill(stops);
    cluster.start_with(stops, &["--cluster.shutdown-delay=20s"]);
    assert_recovers(&cluster);
    cluster.server(stops).signal("TERM");
    let error =
        ctl_fails(1, &["member", "remove", other, "--endpoint", &cluster.web_address(leader)]);
    assert!(error.contains("stopping"), "{error}");
}
