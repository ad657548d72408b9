//! Network partitions over real sockets: the majority stays available, the minority fails requests.

use super::load::{Load, LoadBalancer};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::support::wait_for_text;

/// Writes between two events.
const SOME: usize = 40;
const FLAGS: &[&str] = &["--limits.request-timeout=6s", "--read.timeout=3s"];

fn others(name: &str) -> Vec<&'static str> {
    THREE.iter().copied().filter(|other| *other != name).collect()
}

/// Waits until a replica rejects pushes with an error that reports the lost quorum.
fn wait_for_no_quorum(cluster: &Cluster, name: &str) {
    eventually(WAIT_TIMEOUT * 2, "an error with the voter count", || {
        let response = cluster.send(name, "PUT", "/metrics/job/minority", "c 1\n");
        assert_eq!(response.status, 503, "{}", response.text());
        response.text().contains("1 of 3 voters reachable").then_some(())
    });
    let scrape = cluster.send(name, "GET", "/metrics", "");
    assert_eq!(scrape.status, 503, "{}", scrape.text());
}

#[test]
#[ignore = "slow"]
fn an_isolated_replica_fails_requests_and_the_majority_stays_available() {
    let cluster = Cluster::start_with_links(THREE, FLAGS);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    // The leader, then a follower.
    for is_leader in [true, false] {
        load.wait_for_writes(SOME);
        let isolated = if is_leader { cluster.leader() } else { cluster.follower() };
        let rest = others(isolated);
        balancer.drain(isolated);
        cluster.isolate(isolated);
        let leader = cluster.leader_among(&rest);
        assert_ne!(leader, isolated);
        load.wait_for_writes(SOME);
        wait_for_no_quorum(&cluster, isolated);
        load.wait_for_writes(SOME);
        cluster.links().heal();
        cluster.until_ready(&[isolated]);
        cluster.leader_among(THREE);
        balancer.enable(&cluster, isolated);
    }
    load.wait_for_writes(SOME);
    load.finish().verify("isolated replicas", &cluster, THREE);
}

#[test]
fn a_leader_that_cannot_send_is_replaced() {
    let cluster = Cluster::start_with_links(THREE, FLAGS);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    load.wait_for_writes(SOME);
    let old = cluster.leader();
    let rest = others(old);
    balancer.drain(old);
    // The leader still receives messages.
    for name in &rest {
        cluster.links().cut(old, name);
    }
    let new = eventually(WAIT_TIMEOUT, "another leader", || {
        let new = cluster.leader_among(&rest);
        (new != old).then_some(new)
    });
    assert!(rest.contains(&new));
    load.wait_for_writes(SOME);
    cluster.links().heal();
    cluster.until_ready(&[old]);
    balancer.enable(&cluster, old);
    load.wait_for_writes(SOME);
    load.finish().verify("a leader that cannot send", &cluster, THREE);
}

#[test]
#[ignore = "slow"]
fn a_partition_between_followers_does_not_affect_clients() {
    // A slow machine must not cause an election: one follower could not reach the new leader.
    let flags = [FLAGS, &["--cluster.election-timeout=10s", "--cluster.heartbeat-interval=200ms"]];
    let cluster = Cluster::start_with_links(THREE, &flags.concat());
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    load.wait_for_writes(SOME);
    let leader = cluster.leader();
    let term = cluster.status(leader)["term"].clone();
    let followers = others(leader);
    cluster.links().cut(followers[0], followers[1]);
    cluster.links().cut(followers[1], followers[0]);
    load.wait_for_writes(SOME);
    for (at, name) in [(0, 1), (1, 0)] {
        cluster.until_member(followers[at], followers[name], "reachable", false);
    }
    load.wait_for_writes(SOME);
    assert_eq!((cluster.leader(), &cluster.status(leader)["term"]), (leader, &term));
    cluster.links().heal();
    load.wait_for_writes(SOME);
    load.finish().verify("a cut between followers", &cluster, THREE);
}

/// The failed candidacies of an isolated follower must not depose the leader later.
#[test]
#[ignore = "slow"]
fn a_returning_follower_causes_no_election() {
    // A slow machine must not cause an election.
    let flags = [FLAGS, &["--cluster.election-timeout=3s", "--cluster.heartbeat-interval=100ms"]];
    let cluster = Cluster::start_with_links(THREE, &flags.concat());
    let leader = cluster.leader();
    let term = cluster.status(leader)["term"].clone();
    let isolated = others(leader)[0];
    cluster.isolate(isolated);
    wait_for_text("leader: failed", || cluster.ready(isolated).text());
    wait_for_no_quorum(&cluster, isolated);
    cluster.links().heal();
    cluster.until_ready(&[isolated]);
    assert_eq!((cluster.leader(), &cluster.status(leader)["term"]), (leader, &term));
}
