//! Staleness bounds for reads that are served without contacting the leader.

use std::time::Duration;

use super::cluster::{Cluster, THREE, address, eventually};
use super::{id, push, soon};
use crate::group::GroupStore;
use crate::group::change::Mutation;
use crate::peers::{Lane, Timing};
use crate::raft::{LastApplied, Unavailable};
use crate::replica::read::Consistency;

/// The leader has a quorum, but cannot know the commit index until it commits an entry of its term.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_that_cannot_commit_does_not_claim_to_be_fresh() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let old = cluster.leader_among(THREE).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != old).collect();
    let (next, lags) = (others[0], others[1]);
    cluster.net.cut_replication(&address(old), &address(lags));
    cluster.push(old, 1, "job", 1.0).await;
    cluster.assert_converged(&[old, next]).await;
    cluster.net.cut_replication(&address(next), &address(lags));
    cluster.net.isolate(&address(old));
    // Such a leader need not report that it is healthy.
    let running = cluster.replica(next).running().unwrap();
    eventually("a quorum to acknowledge it", || running.raft.has_quorum().then_some(())).await;
    let fresh = Consistency::Stale(Duration::from_millis(500));
    eventually("its state to grow old", || {
        running.raft.staleness().is_none_or(|age| age > Duration::from_millis(500)).then_some(())
    })
    .await;
    let result = cluster.replica(next).read(fresh, soon()).await.map(|reading| reading.age);
    assert!(matches!(result, Err(Unavailable::TooStale { .. })), "{result:?}");
    assert!(running.raft.has_quorum());
    cluster.net.heal();
    cluster.assert_converged(THREE).await;
    assert!(cluster.replica(next).read(fresh, soon()).await.is_ok());
}

/// The leader has a quorum and has committed an entry of its term, but has not applied what its
/// predecessor acknowledged.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_is_not_fresh_before_it_has_caught_up_with_its_log() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    cluster.push(leader, 1, "job", 1.0).await;
    let running = cluster.replica(leader).running().unwrap();
    eventually("the leader to be fresh", || running.raft.staleness()).await;
    running.raft.machine.replace(LastApplied::default(), || Ok(GroupStore::new([0; 16]))).unwrap();
    assert_eq!(running.raft.staleness(), None);
}

/// Heartbeats are too rare for this limit, so only the leader's confirmation can meet it.
#[tokio::test(flavor = "multi_thread")]
async fn a_limit_below_the_heartbeat_interval_is_met_by_asking_the_leader() {
    let timing = Timing { heartbeat: Duration::from_millis(300), election: Duration::from_secs(2) };
    let cluster = Cluster::configured(THREE, 20_000, |it| it.timing = timing).await;
    let leader = cluster.leader_among(THREE).await;
    cluster.push(leader, 1, "job", 1.0).await;
    cluster.assert_converged(THREE).await;
    for name in THREE {
        let reading = cluster.replica(name).read(Consistency::Stale(Duration::ZERO), soon()).await;
        let reading = reading.unwrap();
        assert_eq!((reading.age, reading.view.group_count()), (Some(Duration::ZERO), 1));
    }
}

/// Two followers acknowledge an entry, but follow a new leader when their responses arrive. The
/// first response commits the entry, and the old leader sends the commit index to the second
/// follower, whose late response must not be taken for a response to that.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_deposed_leader_is_not_confirmed_by_late_responses() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let old = cluster.leader_among(THREE).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != old).collect();
    cluster.push(old, 1, "before", 1.0).await;
    cluster.assert_converged(THREE).await;
    let last = |name: &str| cluster.replica(name).running().unwrap().log.last_index();
    let before = last(old);
    for other in &others {
        cluster.net.hold(&address(other), &address(old));
    }
    let replica = cluster.replica(old).clone();
    let late = tokio::spawn(async move {
        replica.propose(Mutation::new(id(2), push("late", 1.0)), soon()).await
    });
    eventually("the others to have the entry", || {
        others.iter().all(|other| last(other) > before).then_some(())
    })
    .await;
    cluster.net.isolate(&address(old));
    cluster.leader_among(&others).await;
    cluster.push(others[0], 3, "newer", 1.0).await;

    let replica = cluster.replica(old).clone();
    let read = tokio::spawn(async move { replica.read(Consistency::Linearizable, soon()).await });
    let stopped = |to: &str, lane| cluster.net.dropped(&address(old), &address(to), lane);
    // The read triggers a heartbeat, and more heartbeats follow.
    let heartbeats = stopped(others[0], Lane::Control);
    eventually("the read's heartbeats", || {
        (stopped(others[0], Lane::Control) > heartbeats + 2).then_some(())
    })
    .await;
    let appends = stopped(others[1], Lane::Log);
    // The response to an earlier request may be held too, so one release is not always enough.
    eventually("the commit index to be sent", || {
        cluster.net.release(&address(others[0]), &address(old));
        (stopped(others[1], Lane::Log) > appends).then_some(())
    })
    .await;
    let id = cluster.replica(others[1]).state().identity.node;
    eventually("the late response to arrive", || {
        cluster.net.release(&address(others[1]), &address(old));
        let status = cluster.replica(old).running().unwrap().raft.status();
        let matched = status.matched(id);
        (matched.map(|id| id.index) > before).then_some(())
    })
    .await;
    let fresh = Consistency::Stale(Duration::from_millis(100));
    let result = cluster.replica(old).read(fresh, soon()).await.map(|reading| reading.age);
    assert!(matches!(result, Err(Unavailable::TooStale { .. })), "{result:?}");
    cluster.net.heal();
    let groups = read.await.unwrap().unwrap().view.group_count();
    assert_eq!(groups, 3, "what was acknowledged before the read began is not in it");
    late.await.unwrap().unwrap();
}
