//! Replicas that have made different states of logs that look the same.

use super::cluster::{Cluster, THREE, eventually};
use crate::group::GroupStore;
use crate::raft::replica::Replica;
use crate::telemetry::Trouble;

/// Gives a replica a state of its own, as an entry does that only its log has.
fn lead_astray(replica: &Replica, mark: u8) {
    let machine = &replica.running().unwrap().machine;
    machine.replace(GroupStore::new([mark; 16]), machine.last_applied());
}

fn nodes(cluster: &Cluster) -> Vec<u64> {
    THREE.iter().map(|name| cluster.replica(name).state().identity.node).collect()
}

/// With a push that all have applied, and which of them leads.
async fn three() -> (Cluster, &'static str) {
    let cluster = Cluster::of(THREE, 1000).await;
    cluster.push("a", 1, "kept", 1.0).await;
    cluster.agree(THREE).await;
    let leader = cluster.leader_among(THREE).await;
    (cluster, leader)
}

async fn one_differs(leads: bool) {
    let (cluster, leader) = three().await;
    let odd = THREE.iter().position(|name| (*name == leader) == leads).unwrap();
    let mut expected = nodes(&cluster);
    lead_astray(cluster.replica(THREE[odd]), 1);
    let is_new = |node: &u64| *node != expected[odd];
    expected[odd] = eventually("a new disk", || Some(nodes(&cluster)[odd]).filter(is_new)).await;
    cluster.until_ready(THREE).await;
    cluster.agree(THREE).await;
    assert_eq!(cluster.read(THREE[odd]).await.view.group_count(), 1);
    assert_eq!(nodes(&cluster), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn who_differs_from_a_quorum_joins_anew_whether_it_leads_or_not() {
    tokio::join!(one_differs(true), one_differs(false));
}

#[tokio::test(flavor = "multi_thread")]
async fn where_no_quorum_agrees_only_the_leader_is_ready_and_all_say_so() {
    let (cluster, _) = three().await;
    lead_astray(cluster.replica("a"), 1);
    lead_astray(cluster.replica("b"), 2);
    let tells = |name: &&str| {
        let (gauges, health) = (cluster.replica(name).gauges(), cluster.replica(name).health());
        let why = health.ready.iter().find(|check| !check.ok).map(|check| &check.detail);
        gauges.troubles.contains(&Trouble::Disagrees)
            && why.is_none() == gauges.is_leader
            && why.is_none_or(|why| why.contains("`quorumgate ctl digest`"))
    };
    eventually("all to tell", || THREE.iter().all(tells).then_some(())).await;
}
