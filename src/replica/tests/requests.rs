//! Pushes and reads through any replica.

use tokio::time::Instant;

use super::cluster::{Cluster, THREE, WAIT_TIMEOUT, address, eventually};
use super::{id, push, soon, start};
use crate::group::Outcome;
use crate::group::change::Mutation;
use crate::health::Role;
use crate::raft::Unavailable;
use crate::replica::read::ReadResult;

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_pushes_share_log_entries() {
    let dir = tempfile::tempdir().unwrap();
    let replica = start(&dir, 20_000).await;
    let pushes = (0..500_u64).map(|n| {
        let replica = replica.clone();
        tokio::spawn(async move {
            replica.propose(Mutation::new(id(n), push("j", 1.0)), soon()).await.unwrap()
        })
    });
    let pushes: Vec<_> = pushes.collect();
    let mut indexes = std::collections::BTreeSet::new();
    for push in pushes {
        indexes.insert(push.await.unwrap().index);
    }
    assert!(indexes.len() < 250, "500 concurrent pushes took {} log entries", indexes.len());
    replica.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn every_replica_accepts_pushes_and_all_agree() {
    let cluster = Cluster::new(THREE, 20_000).await;
    for request in 0..60 {
        let at = THREE[usize::try_from(request).unwrap() % 3];
        cluster.push(at, request, &format!("job{}", request % 7), 1.0).await;
        // A push acknowledged by one replica is immediately visible on the others.
        let other = THREE[usize::try_from(request + 1).unwrap() % 3];
        assert_eq!(cluster.read(other).await.view.group_count(), (request + 1).min(7));
    }
    cluster.assert_converged(THREE).await;
    let status = eventually("all to be reachable", || {
        let status = cluster.replica("b").status();
        (status.info.healthy && status.info.failure_tolerance == 1).then_some(status)
    })
    .await;
    assert_eq!(status.members.iter().filter(|m| m.role == Role::Leader).count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_whose_response_is_lost_takes_effect_once() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let follower = THREE.iter().copied().find(|name| *name != leader).unwrap();
    // Only the direction from the leader to the follower is cut.
    cluster.net.cut(&address(leader), &address(follower));
    let replica = cluster.replica(follower).clone();
    let first = tokio::spawn(async move {
        replica.propose(Mutation::new(id(1), push("job", 1.0)), soon()).await
    });
    // The push commits anyway, and another client overwrites it.
    let deadline = Instant::now() + WAIT_TIMEOUT;
    while cluster.read(leader).await.view.group_count() == 0 {
        assert!(Instant::now() < deadline, "the push was not forwarded");
    }
    cluster.push(leader, 2, "job", 2.0).await;
    let digest = value_of(&cluster.read(leader).await);
    cluster.net.heal();
    assert_eq!(first.await.unwrap().unwrap().outcome, Outcome::Applied);
    assert_eq!(value_of(&cluster.read(follower).await), digest, "the retry was applied again");
}

/// The first attempt could still arrive, and then find room.
#[tokio::test(flavor = "multi_thread")]
async fn a_limit_after_an_unanswered_attempt_is_an_unknown_outcome() {
    let cluster = Cluster::configured(THREE, 20_000, |it| it.limits.groups = 1).await;
    cluster.push(THREE[0], 1, "occupant", 1.0).await;
    cluster.net.lose_next_proposal_response();
    // The leader does not forward, and leadership may move.
    for (request, name) in (2..).zip(THREE.repeat(3)) {
        let late = cluster
            .replica(name)
            .propose(Mutation::new(id(request), push("late", 1.0)), soon())
            .await;
        if !cluster.net.loses_next_proposal_response() {
            let is_unknown = matches!(&late, Err(Unavailable::Timeout(it)) if it.contains("limit"));
            return assert!(is_unknown, "{late:?}");
        }
    }
    panic!("no push was forwarded");
}

/// The pushed value in the exposition of the one group.
fn value_of(reading: &ReadResult) -> String {
    use crate::exposition::negotiate::negotiate;
    let exposition = reading.view.exposition(&[], negotiate(""), false);
    let bytes: Vec<u8> = exposition.frames.iter().flat_map(|f| f.to_vec()).collect();
    let text = String::from_utf8(bytes).unwrap();
    text.lines().find(|line| line.starts_with("m{")).unwrap().to_owned()
}
