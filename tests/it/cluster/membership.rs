//! Replicas join, become voters, leave, and lose their disks, while clients push and scrape.

use std::process::Stdio;

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::http::Response;
use crate::harness::process::{WAIT_TIMEOUT, quorumgate_command};
use crate::support::tools::copy_dir;

use super::load::{Load, LoadBalancer};
use crate::support::wait_for_text;

const ADMIN: &str = "--web.enable-admin-api";
/// Writes between two events.
const SOME: usize = 30;
const FIVE: &[&str] = &["g1", "g2", "g3", "g4", "g5"];

fn admin(cluster: &Cluster, at: &str, what: &str) -> Response {
    cluster.send(at, "PUT", &format!("/api/v1/admin/{what}"), "")
}

/// Sends an admin request that must succeed.
fn admin_ok(cluster: &Cluster, at: &str, what: &str) {
    let response = admin(cluster, at, what);
    assert_eq!(response.status, 200, "{what}: {}", response.text());
}

#[test]
#[ignore = "slow"]
fn a_cluster_scales_up_from_one_to_five_and_down_to_three_under_load() {
    let mut cluster = Cluster::start_all(&["g1"], &[ADMIN]);
    let balancer = LoadBalancer::new(&cluster, &["g1"]);
    let load = Load::start(&balancer);
    for joins in [&FIVE[1..3], &FIVE[3..]] {
        load.wait_for_writes(SOME);
        cluster.keep_members("g1", &[&cluster.running()[..], joins].concat());
        for name in joins {
            cluster.start(name);
        }
        for name in joins {
            cluster.until_ready(&[name]);
            // A learner serves, too.
            balancer.enable(&cluster, name);
        }
        load.wait_for_writes(SOME);
        let all = cluster.running();
        cluster.until_voters(&all, &all);
    }
    let id = cluster.id(FIVE);
    load.wait_for_writes(SOME);

    // The leader is removed first: it transfers leadership, and its successor removes it.
    for _ in 0..2 {
        let departing = cluster.leader();
        let contact = cluster.follower();
        balancer.drain(departing);
        admin_ok(&cluster, contact, &format!("member/remove?member={departing}"));
        cluster.kill(departing);
        load.wait_for_writes(SOME);
    }
    let left = cluster.running();
    cluster.until_voters(&left, &left);
    assert_eq!(cluster.id(&left), id);
    load.finish().verify("from one to five to three", &cluster, &left);
}

/// Like a scaled `StatefulSet`: members are removed before they stop, and return with their old disks.
#[test]
#[ignore = "slow"]
fn a_cluster_scales_down_with_one_command_and_up_again_on_the_old_disks() {
    let mut cluster = Cluster::start_all(FIVE, &["--cluster.rejoin"]);
    let balancer = LoadBalancer::new(&cluster, FIVE);
    let load = Load::start(&balancer);
    let remaining = &FIVE[..3];
    let id = cluster.id(FIVE);
    for round in 0..2 {
        load.wait_for_writes(SOME);
        let endpoint = format!("http://{}", cluster.server("g1").addr());
        let keep = ["ctl", "member", "keep", "g1,g2,g3", "--drain=2s", "--endpoint", &endpoint];
        let scale_down = quorumgate_command().args(keep).stdout(Stdio::piped()).spawn().unwrap();
        // Drain them as a load balancer with readiness probes would.
        for name in &FIVE[3..] {
            wait_for_text("about to be removed", || cluster.ready(name).text());
            balancer.drain(name);
        }
        let admin_ok = scale_down.wait_with_output().unwrap();
        assert!(admin_ok.status.success());
        assert!(admin_ok.stdout.ends_with(b"\nremoved g4, g5\n"), "{admin_ok:?}");
        cluster.until_voters(remaining, remaining);
        let again = quorumgate_command().args(keep).output().unwrap();
        assert!(again.stdout.ends_with(b"\nno members to remove\n"), "{again:?}");
        for name in &FIVE[3..] {
            cluster.stop(name);
        }
        load.wait_for_writes(SOME);
        cluster.keep_members("g1", FIVE);
        for name in &FIVE[3..] {
            cluster.start(name);
        }
        cluster.until_ready(FIVE);
        cluster.until_voters(FIVE, FIVE);
        for name in &FIVE[3..] {
            balancer.enable(&cluster, name);
            let names = std::fs::read_dir(cluster.data_dir(name)).unwrap();
            let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
            let quarantined: Vec<String> =
                names.filter(|name| name.starts_with("set-aside")).collect();
            assert_eq!(quarantined, ["set-aside-removed"], "after {} rounds", round + 1);
        }
    }
    assert_eq!(cluster.id(FIVE), id);
    load.finish().verify("from five to three and back, twice", &cluster, FIVE);
}

/// The member to keep is dead, so the command must fail without draining any replica.
#[test]
#[ignore = "slow"]
fn member_keep_drains_no_replica_if_the_quorum_would_be_lost() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    cluster.kill("g1");
    let left = &THREE[1..];
    cluster.until_member("g2", "g1", "reachable", false);
    let endpoint = format!("http://{}", cluster.server("g2").addr());
    let keep = ["ctl", "member", "keep", "g1", "--endpoint", &endpoint];
    let rejected = quorumgate_command().args(keep).output().unwrap();
    let stderr = String::from_utf8(rejected.stderr).unwrap();
    assert_eq!(rejected.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("0 of the 1 remaining voters are reachable"), "{stderr}");
    for name in left {
        assert_eq!(cluster.ready(name).status, 200, "{}", cluster.ready(name).text());
    }
}

#[test]
#[ignore = "slow"]
fn leadership_is_transferred_to_the_requested_member() {
    let cluster = Cluster::start_all(THREE, &[ADMIN]);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    for name in ["g2", "g3", "g1", "g1"] {
        load.wait_for_writes(SOME);
        admin_ok(&cluster, "g1", &format!("leader/transfer?member={name}"));
        // A busy machine may cause further elections, but not immediately.
        let leader = cluster.status(name)["leader"].as_str().unwrap().to_owned();
        assert_eq!(leader, name);
    }
    let before = cluster.leader();
    admin_ok(&cluster, "g1", "leader/transfer");
    eventually(WAIT_TIMEOUT, "another leader", || (cluster.leader() != before).then_some(()));
    load.wait_for_writes(SOME);
    let unknown = admin(&cluster, "g1", "leader/transfer?member=g9");
    assert_eq!(unknown.status, 400, "{}", unknown.text());
    assert!(unknown.text().contains("there are: g1, g2, g3"), "{}", unknown.text());
    load.finish().verify("leadership transfers", &cluster, THREE);
}

#[test]
#[ignore = "slow"]
fn a_removal_that_would_lose_the_quorum_is_rejected() {
    // A slow machine must not cause a leader change.
    let flags = [
        ADMIN,
        "--cluster.election-timeout=5s",
        "--limits.request-timeout=10s",
        "--read.timeout=2s",
    ];
    let mut cluster = Cluster::start_all(THREE, &flags);
    let dead = cluster.follower();
    cluster.kill(dead);
    let left = cluster.running();
    let leader = cluster.leader();
    for name in &left {
        cluster.until_member(name, dead, "reachable", false);
    }
    for name in &left {
        for at in &left {
            let response = admin(&cluster, at, &format!("member/remove?member={name}"));
            assert_eq!(response.status, 409, "{}", response.text());
            assert!(response.text().contains("would lose its quorum"), "{}", response.text());
        }
        cluster.push(name, "job/j", "a 1\n");
    }
    assert_eq!(cluster.leader(), leader, "a rejected removal of the leader changes nothing");
    // The dead member can be removed.
    admin_ok(&cluster, left[0], &format!("member/remove?member={dead}"));
    cluster.until_voters(&left, &left);
    cluster.push(left[1], "job/j", "a 2\n");
    // The removed replica neither rejoins by itself nor disturbs the cluster.
    cluster.start(dead);
    cluster.until_unready(dead);
    // It may still know the leader and forward a push, but it cannot serve scrapes.
    let push = cluster.send(dead, "PUT", "/metrics/job/late", "c 1\n");
    assert!([200, 503].contains(&push.status), "{}: {}", push.status, push.text());
    let stored = cluster.scrape(left[0]).contains("c{instance=\"\",job=\"late\"} 1\n");
    assert!(stored || push.status == 503);
    assert_eq!(cluster.send(dead, "GET", "/metrics", "").status, 503);
    cluster.push(left[0], "job/j", "a 4\n");
    cluster.until_voters(&left, &left);
    cluster.assert_converged(&left);
}

#[test]
#[ignore = "slow"]
fn a_removal_without_a_quorum_fails_and_is_logged_only_when_committed() {
    let four = &FIVE[..4];
    let mut cluster = Cluster::start_all(four, &[ADMIN, "--limits.request-timeout=5s"]);
    let leader = cluster.leader();
    let dead: Vec<&str> = four.iter().copied().filter(|name| *name != leader).take(2).collect();
    for name in &dead {
        cluster.kill(name);
        cluster.until_member(leader, name, "reachable", false);
    }
    // The two survivors would be a quorum after the removal, but they cannot commit it.
    let remove = format!("member/remove?member={}", dead[0]);
    let response = admin(&cluster, leader, &remove);
    assert_eq!(response.status, 503, "{}", response.text());
    let removals = |log: &str| log.matches("member removed").count();
    let log = cluster.server(leader).stderr();
    assert!(removals(&log) == 0 && !log.contains("first step error"), "{log}");

    cluster.start(dead[1]);
    cluster.until_ready(&[dead[1]]);
    eventually(WAIT_TIMEOUT, "the removal", || {
        (admin(&cluster, leader, &remove).status == 200).then_some(())
    });
    let left = cluster.running();
    cluster.until_voters(&left, &left);
    let log = left.iter().map(|name| removals(&cluster.server(name).stderr()));
    assert_eq!(log.sum::<usize>(), 1);
}

#[test]
fn a_replica_that_lost_its_disk_rejoins_with_a_new_node_id() {
    let mut cluster = Cluster::start_all(THREE, &["--storage.snapshot-entries=50"]);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    // A follower, then a leader.
    for round in 0..2 {
        load.wait_for_writes(SOME);
        let wiped = if round == 0 { cluster.follower() } else { cluster.leader() };
        let at = THREE.iter().copied().find(|name| *name != wiped).unwrap();
        let (cluster_id, node) = (cluster.id(THREE), cluster.member(at, wiped, "id"));
        balancer.abandon(wiped);
        cluster.kill(wiped);
        cluster.wipe_disk(wiped);
        load.wait_for_writes(SOME);
        cluster.start(wiped);
        cluster.until_ready(&[wiped]);
        cluster.until_voters(THREE, THREE);
        assert_ne!(cluster.member(at, wiped, "id"), node, "the node id must change");
        assert_eq!(cluster.id(THREE), cluster_id);
        balancer.enable(&cluster, wiped);
    }
    load.wait_for_writes(SOME);
    load.finish().verify("lost disks", &cluster, THREE);
}

#[test]
#[ignore = "slow"]
fn a_lagging_replica_catches_up_by_snapshot() {
    let mut cluster = Cluster::start_all(THREE, &["--storage.snapshot-entries=40"]);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    load.wait_for_writes(SOME);
    let lagging = cluster.follower();
    balancer.abandon(lagging);
    let last_applied = cluster.server(lagging).metric("quorumgate_applied_index").unwrap();
    cluster.kill(lagging);
    for name in cluster.running() {
        eventually(2 * WAIT_TIMEOUT, "the entries it needs to be compacted", || {
            load.wait_for_writes(40);
            let server = cluster.server(name);
            // Read the applied index first, so that the start of the log is never overestimated.
            let applied = server.metric("quorumgate_applied_index")?;
            (applied - server.metric("quorumgate_log_entries")? > last_applied + 40.0).then_some(())
        });
    }
    cluster.start(lagging);
    cluster.until_ready(&[lagging]);
    balancer.enable(&cluster, lagging);
    load.wait_for_writes(SOME);
    cluster.server(lagging).wait_for_log("received a snapshot from the leader");
    load.finish().verify("catching up by snapshot", &cluster, THREE);
    // The installed snapshot survives a restart.
    let before = cluster.scrape(lagging);
    for name in THREE {
        cluster.kill(name);
    }
    for name in THREE {
        cluster.start(name);
    }
    cluster.until_ready(THREE);
    assert_eq!(cluster.scrape(lagging), before);
    cluster.assert_converged(THREE);
}

/// After a full restart, only the other members' disks record how far the member's log had reached.
#[test]
#[ignore = "slow"]
fn a_member_restored_from_an_old_disk_copy_rejoins_with_a_new_node_id() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    cluster.push("g1", "job/before", "a 1\n");
    let old = "g3";
    let id = cluster.member("g1", old, "id");
    cluster.stop(old);
    let backup = tempfile::tempdir().unwrap();
    copy_dir(&cluster.data_dir(old), backup.path()).unwrap();
    cluster.start(old);
    cluster.until_ready(THREE);
    let others = ["g1", "g2"];
    for round in 0..2 {
        // The first update of `WITNESS` may predate the push; the second cannot.
        let witnesses =
            || others.map(|name| std::fs::read(cluster.data_dir(name).join("WITNESS")).ok());
        let before = witnesses();
        cluster.push(old, &format!("job/after/round/{round}"), "a 1\n");
        eventually(WAIT_TIMEOUT, "the others to update their WITNESS files", || {
            let now = witnesses();
            (0..others.len()).all(|at| now[at] != before[at]).then_some(())
        });
    }
    let stored = cluster.scrape("g1");
    for name in THREE {
        cluster.kill(name);
    }
    cluster.wipe_disk(old);
    copy_dir(backup.path(), &cluster.data_dir(old)).unwrap();
    for name in [old, "g1", "g2"] {
        cluster.start(name);
    }
    cluster.until_ready(THREE);
    cluster.until_voters(THREE, THREE);
    assert_ne!(
        cluster.member("g1", old, "id"),
        id,
        "the member kept its id although it lost entries"
    );
    assert!(cluster.data_dir(old).join("set-aside-1/IDENTITY").exists());
    assert_eq!(cluster.scrape(old), stored);
    cluster.push(old, "job/last", "a 1\n");
    cluster.assert_converged(THREE);
}
