//! Replicas whose states diverge although their logs look the same.

use super::cluster::{Cluster, THREE, eventually};
use crate::group::GroupStore;
use crate::replica::Replica;
use crate::telemetry::HealthIssue;

/// Replaces a replica's state, as an entry that only its log contains would.
fn diverge(replica: &Replica, mark: u8) {
    let machine = &replica.running().unwrap().raft.machine;
    machine.replace(machine.last_applied(), || Ok(GroupStore::new([mark; 16]))).unwrap();
}

fn node_ids(cluster: &Cluster) -> Vec<u64> {
    THREE.iter().map(|name| cluster.replica(name).state().identity.node).collect()
}

/// Starts three replicas, applies one push on all, and returns the cluster and its leader.
async fn start_three() -> (Cluster, &'static str) {
    let cluster = Cluster::new(THREE, 1000).await;
    cluster.push("a", 1, "kept", 1.0).await;
    cluster.assert_converged(THREE).await;
    let leader = cluster.leader_among(THREE).await;
    (cluster, leader)
}

async fn one_differs(is_leader: bool) {
    let (cluster, leader) = start_three().await;
    let odd = THREE.iter().position(|name| (*name == leader) == is_leader).unwrap();
    let mut expected = node_ids(&cluster);
    diverge(cluster.replica(THREE[odd]), 1);
    let is_new = |node: &u64| *node != expected[odd];
    expected[odd] =
        eventually("a new node id", || Some(node_ids(&cluster)[odd]).filter(is_new)).await;
    cluster.until_ready(THREE).await;
    cluster.assert_converged(THREE).await;
    assert_eq!(cluster.read(THREE[odd]).await.view.group_count(), 1);
    assert_eq!(node_ids(&cluster), expected);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_diverged_leader_or_follower_rejoins() {
    tokio::join!(one_differs(true), one_differs(false));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_an_agreeing_quorum_only_the_leader_is_ready_and_all_report_it() {
    let (cluster, _) = start_three().await;
    diverge(cluster.replica("a"), 1);
    diverge(cluster.replica("b"), 2);
    let reports = |name: &&str| {
        let (gauges, health) = (cluster.replica(name).gauges(), cluster.replica(name).health());
        let why = health.ready.iter().find(|check| !check.ok).map(|check| &check.detail);
        gauges.health_issues.contains(&HealthIssue::Disagrees)
            && why.is_none() == gauges.is_leader
            && why.is_none_or(|why| why.contains("`quorumgate ctl digest`"))
    };
    eventually("all replicas to report the disagreement", || {
        THREE.iter().all(reports).then_some(())
    })
    .await;
}
