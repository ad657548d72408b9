//! Voters: quorum sizes, automatic removal of dead members, and address changes.

use std::time::Duration;

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::support::tools::copy_dir;

const FIVE: &[&str] = &["g1", "g2", "g3", "g4", "g5"];
const SEVEN: &[&str] = &["g1", "g2", "g3", "g4", "g5", "g6", "g7"];

fn push_at_all(cluster: &Cluster, round: &str) {
    let round = round.replace(' ', "-");
    for name in cluster.running() {
        cluster.push(name, &format!("job/{round}/at/{name}"), "a 1\n");
    }
}

#[test]
#[ignore = "slow"]
fn five_voters_tolerate_two_failures_but_not_three() {
    let flags = ["--limits.request-timeout=10s", "--read.timeout=3s"];
    let mut cluster = Cluster::start_all(FIVE, &flags);
    push_at_all(&cluster, "five");
    let mut dead = Vec::new();
    // A leader, then a follower.
    for (is_leader, round) in [(true, "four"), (false, "three")] {
        let victim = if is_leader { cluster.leader() } else { cluster.follower() };
        cluster.kill(victim);
        dead.push(victim);
        cluster.leader();
        push_at_all(&cluster, round);
        cluster.assert_converged(&cluster.running());
    }
    let left = cluster.running();
    let before = cluster.scrape(left[0]);

    let victim = cluster.follower();
    cluster.kill(victim);
    dead.push(victim);
    let left = cluster.running();
    for name in &left {
        eventually(WAIT_TIMEOUT * 2, "an error with the voter count", || {
            let response = cluster.send(name, "PUT", "/metrics/job/two", "a 1\n");
            assert_eq!(response.status, 503, "{}", response.text());
            response.text().contains("2 of 5 voters reachable").then_some(())
        });
        assert_eq!(cluster.send(name, "GET", "/metrics", "").status, 503);
        assert_eq!(cluster.status(name)["healthy"], false);
    }

    cluster.start(dead[0]);
    cluster.until_ready(&cluster.running());
    let after = cluster.scrape(dead[0]);
    let lost = before.lines().find(|line| line.starts_with("a{") && !after.contains(line));
    assert_eq!(lost, None, "an acknowledged push is missing");
    push_at_all(&cluster, "again three");
    for name in &dead[1..] {
        cluster.start(name);
    }
    cluster.until_ready(FIVE);
    push_at_all(&cluster, "again five");
    cluster.assert_converged(FIVE);
}

#[test]
#[ignore = "slow"]
fn seven_voters_tolerate_three_failures() {
    let mut cluster = Cluster::start_all(SEVEN, &[]);
    push_at_all(&cluster, "seven");
    cluster.until_voters(SEVEN, SEVEN);
    let leader = cluster.leader();
    let followers = SEVEN.iter().copied().filter(|name| *name != leader);
    let dead: Vec<_> = followers.take(2).chain([leader]).collect();
    for name in &dead {
        cluster.kill(name);
    }
    cluster.leader_among(&cluster.running());
    push_at_all(&cluster, "four");
    for name in dead {
        cluster.start(name);
    }
    cluster.until_ready(SEVEN);
    push_at_all(&cluster, "again seven");
    cluster.assert_converged(SEVEN);
}

#[test]
#[ignore = "slow"]
fn dead_members_are_removed_down_to_the_minimum_voter_count() {
    const TIMEOUT: Duration = Duration::from_secs(5);
    let flags = [
        &format!("--cluster.dead-member-timeout={}s", TIMEOUT.as_secs()),
        "--cluster.voters-min=3",
        "--web.enable-admin-api",
    ];
    let mut cluster = Cluster::start_all(FIVE, &flags);
    for round in ["four", "three"] {
        let victim = if round == "four" { cluster.follower() } else { cluster.leader() };
        cluster.kill(victim);
        let left = cluster.running();
        cluster.until_voters(&left, &left);
        push_at_all(&cluster, round);
    }
    // Three voters is the minimum, so the next dead member must stay.
    let floor = cluster.running();
    let victim = cluster.follower();
    cluster.kill(victim);
    let left = cluster.running();
    for name in &left {
        cluster.until_member(name, victim, "reachable", false);
    }
    // Wait to show that no removal happens. A slow machine weakens this check but cannot fail it.
    std::thread::sleep(TIMEOUT * 2);
    cluster.until_voters(&left, &floor);
    push_at_all(&cluster, "two");
    cluster.start(victim);
    cluster.until_ready(&[victim]);
    cluster.until_voters(&floor, &floor);
    push_at_all(&cluster, "again three");
    cluster.assert_converged(&floor);
}

#[test]
fn a_replica_that_comes_back_at_another_address_is_the_same_member() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    push_at_all(&cluster, "before");
    for is_leader in [false, true] {
        let moved = if is_leader { cluster.leader() } else { cluster.follower() };
        let at = THREE.iter().copied().find(|name| *name != moved).unwrap();
        let (id, old) = (cluster.member(at, moved, "id"), cluster.address(moved));
        cluster.kill(moved);
        push_at_all(&cluster, &format!("without {moved}"));
        cluster.relocate(moved);
        let new = cluster.address(moved);
        assert_ne!(old, new);
        cluster.start(moved);
        cluster.until_ready(&[moved]);
        for name in THREE {
            cluster.until_member(name, moved, "address", new.as_str());
            cluster.until_member(name, moved, "reachable", true);
        }
        assert_eq!(cluster.member(at, moved, "id"), id, "the node id must not change");
        cluster.until_voters(THREE, THREE);
        push_at_all(&cluster, &format!("with {moved} again"));
        cluster.assert_converged(THREE);
    }
}

/// As after a move to another namespace or other hosts: no leader exists to announce the addresses.
#[test]
#[ignore = "slow"]
fn all_replicas_come_back_at_other_addresses() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    push_at_all(&cluster, "before");
    for name in THREE {
        cluster.stop(name);
        cluster.relocate(name);
    }
    for name in THREE {
        cluster.start(name);
    }
    cluster.until_ready(THREE);
    cluster.until_voters(THREE, THREE);
    push_at_all(&cluster, "after");
    cluster.assert_converged(THREE);
}

/// An old disk copy holds an old membership, in which this replica may be the only voter.
#[test]
#[ignore = "slow"]
fn a_disk_copy_from_before_the_scale_up_does_not_lead() {
    let mut cluster = Cluster::start_all(&["g1"], &[]);
    cluster.push("g1", "job/first", "a 1\n");
    cluster.keep_members("g1", THREE);
    cluster.stop("g1");
    let copy = tempfile::tempdir().unwrap();
    copy_dir(&cluster.data_dir("g1"), copy.path()).unwrap();
    cluster.set_founders(THREE);
    for name in THREE {
        cluster.start(name);
    }
    cluster.until_voters(THREE, THREE);
    push_at_all(&cluster, "second");

    cluster.kill("g1");
    cluster.wipe_disk("g1");
    copy_dir(copy.path(), &cluster.data_dir("g1")).unwrap();
    cluster.start("g1");
    cluster.until_ready(THREE);
    cluster.until_voters(THREE, THREE);
    cluster.assert_converged(THREE);
    let text = cluster.scrape("g1");
    assert!(text.contains("job=\"first\"") && text.contains("second"), "{text}");
}

/// A removed replica that still runs has part of the log, but must not be used as a join target.
#[test]
#[ignore = "slow"]
fn an_empty_replica_joins_while_a_removed_replica_is_running() {
    const FOUR: &[&str] = &["g1", "g2", "g3", "g4"];
    let mut cluster = Cluster::start_all(FOUR, &["--web.enable-admin-api"]);
    // The address of g4 sorts last.
    for change in ["leader/transfer?member=g1", "member/remove?member=g4"] {
        let response = cluster.send("g1", "PUT", &format!("/api/v1/admin/{change}"), "");
        assert_eq!(response.status, 200, "{change}: {}", response.text());
    }
    cluster.until_voters(THREE, THREE);
    cluster.kill("g4");
    cluster.start("g4");
    cluster.kill("g2");
    cluster.wipe_disk("g2");
    cluster.start("g2");
    cluster.until_ready(THREE);
    cluster.until_voters(THREE, THREE);
}
