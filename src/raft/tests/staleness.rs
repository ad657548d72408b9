//! How old a state may be that is handed out without asking anybody.

use std::time::Duration;

use super::cluster::{Cluster, THREE, address, eventually};
use super::{id, push, soon};
use crate::group::GroupStore;
use crate::raft::error::Unavailable;
use crate::raft::replica::Consistency;
use crate::raft::state::last_applied::LastApplied;
use crate::raft::transport::Lane;

/// It is followed, but what it has not heard of may be committed until something of its own is.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_that_cannot_commit_does_not_claim_to_be_fresh() {
    let cluster = Cluster::of(THREE, 20_000).await;
    let old = cluster.leader_among(THREE).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != old).collect();
    let (next, lags) = (others[0], others[1]);
    cluster.net.starve(&address(old), &address(lags));
    cluster.push(old, 1, "job", 1.0).await;
    cluster.agree(&[old, next]).await;
    cluster.net.starve(&address(next), &address(lags));
    cluster.net.isolate(&address(old));
    cluster.leader_among(&[next]).await;
    let fresh = Consistency::Stale(Duration::from_millis(500));
    eventually("its state to grow old", || {
        let age = cluster.replica(next).running().unwrap().staleness();
        age.is_none_or(|age| age > Duration::from_millis(500)).then_some(())
    })
    .await;
    let refused = cluster.replica(next).read(fresh, soon()).await.map(|reading| reading.age);
    assert!(matches!(refused, Err(Unavailable::TooStale { .. })), "{refused:?}");
    assert!(cluster.replica(next).status().healthy, "it is followed");
    cluster.net.heal();
    cluster.agree(THREE).await;
    assert!(cluster.replica(next).read(fresh, soon()).await.is_ok());
}

/// It is followed and has committed something of its own, but has not applied what the leader before it
/// has acknowledged.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_is_not_fresh_before_it_has_caught_up_with_its_log() {
    let cluster = Cluster::of(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    cluster.push(leader, 1, "job", 1.0).await;
    let running = cluster.replica(leader).running().unwrap();
    eventually("a leader that is followed to be fresh", || running.staleness()).await;
    running.machine.replace(GroupStore::new([0; 16]), LastApplied::default());
    assert_eq!(running.staleness(), None);
}

/// Two followers have answered to an entry, and follow another leader by the time that their answers
/// arrive. The first one commits the entry, of which the leader sends word to the second, whose answer
/// is not one to that.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_was_replaced_is_not_confirmed_by_late_answers() {
    let cluster = Cluster::of(THREE, 20_000).await;
    let old = cluster.leader_among(THREE).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != old).collect();
    cluster.push(old, 1, "before", 1.0).await;
    cluster.agree(THREE).await;
    let last = |name: &str| cluster.replica(name).running().unwrap().log.last_index();
    let before = last(old);
    for other in &others {
        cluster.net.hold(&address(other), &address(old));
    }
    let replica = cluster.replica(old).clone();
    let late = tokio::spawn(async move { replica.propose(id(2), push("late", 1.0), soon()).await });
    eventually("the others to have the entry", || {
        others.iter().all(|other| last(other) > before).then_some(())
    })
    .await;
    cluster.net.isolate(&address(old));
    cluster.leader_among(&others).await;
    cluster.push(others[0], 3, "newer", 1.0).await;

    let replica = cluster.replica(old).clone();
    let read = tokio::spawn(async move { replica.read(Consistency::Linearizable, soon()).await });
    let stopped = |to: &str, lane| cluster.net.stopped(&address(old), &address(to), lane);
    // The read asks for a heartbeat, and others follow.
    let heartbeats = stopped(others[0], Lane::Control);
    eventually("the read to ask", || {
        (stopped(others[0], Lane::Control) > heartbeats + 2).then_some(())
    })
    .await;
    let words = stopped(others[1], Lane::Log);
    cluster.net.release(&address(others[0]), &address(old));
    eventually("word of the commit", || (stopped(others[1], Lane::Log) > words).then_some(()))
        .await;
    cluster.net.release(&address(others[1]), &address(old));
    let id = cluster.replica(others[1]).state().identity.node;
    eventually("the late answer to arrive", || {
        let metrics = cluster.replica(old).running().unwrap().metrics();
        let matched = metrics.replication?.get(&id).copied().flatten();
        (matched.map(|id| id.index) > before).then_some(())
    })
    .await;
    let fresh = Consistency::Stale(Duration::from_millis(100));
    let refused = cluster.replica(old).read(fresh, soon()).await.map(|reading| reading.age);
    assert!(matches!(refused, Err(Unavailable::TooStale { .. })), "{refused:?}");
    cluster.net.heal();
    let groups = read.await.unwrap().unwrap().view.group_count();
    assert_eq!(groups, 3, "what was acknowledged before the read began is not in it");
    late.await.unwrap().unwrap();
}
