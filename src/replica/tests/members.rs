//! Membership changes that race with failures.

use std::time::Duration;

use tokio::time::Instant;

use super::cluster::{Cluster, THREE, address, eventually};
use super::{id, push, soon};
use crate::group::change::Mutation;
use crate::health::{MemberStatus, Role};
use crate::limits::MEMBERS_MAX;
use crate::members::MembershipError;
use crate::members::autopilot::STABLE_FOR;
use crate::members::lag::{LAG_MAX, lag_reason};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::peers::Timing;
use crate::replica::read::Consistency;

/// The status of the member `name`, as reported by the replica `at`.
fn member(cluster: &Cluster, at: &str, name: &str) -> Option<MemberStatus> {
    cluster.replica(at).status().members.into_iter().find(|member| member.name == name)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn members_come_and_go() {
    let mut cluster = Cluster::new(&["a"], 20_000).await;
    cluster.push("a", 1, "one", 1.0).await;
    cluster.set_target_voters("a", 3).await;
    for (name, voters) in [("b", &["a", "b"][..]), ("c", THREE)] {
        cluster.add(name).await;
        cluster.until_voters("a", voters).await;
    }
    cluster.until_ready(THREE).await;
    cluster.push("c", 2, "two", 1.0).await;
    cluster.assert_converged(THREE).await;
    // After losing its disk, b returns with a new node id and replaces its old member.
    cluster.stop("b").await;
    let before = cluster.replica("a").status();
    let data = cluster.node("b").dir.path().join("data");
    std::fs::remove_dir_all(data).unwrap();
    cluster.start("b").await;
    cluster.until_ready(&["b"]).await;
    cluster.until_voters("a", THREE).await;
    let after = cluster.replica("a").status();
    let id_of = |status: &crate::replica::status::ClusterStatus, name: &str| {
        status.members.iter().find(|m| m.name == name).unwrap().id
    };
    assert_ne!(id_of(&before, "b"), id_of(&after, "b"));
    cluster.assert_converged(THREE).await;
    // With c down, removing the live member b would leave no quorum.
    cluster.stop("c").await;
    let (b, c) = (id_of(&after, "b"), id_of(&after, "c"));
    let leader = cluster.leader_among(&["a", "b"]).await;
    eventually("the leader to miss c", || {
        let status = cluster.replica(leader).running().unwrap().raft.status();
        (!status.is_alive(c)).then_some(())
    })
    .await;
    let result = cluster.replica(leader).change_members(MemberChange::Remove(b), soon()).await;
    assert!(
        matches!(&result, Err(MembershipError::Permanent(text)) if text.contains("needed")),
        "{result:?}"
    );
    cluster.replica("b").change_members(MemberChange::Remove(c), soon()).await.unwrap();
    cluster.until_voters("b", &["a", "b"]).await;
    cluster.push("b", 3, "three", 1.0).await;
    // The removed replica does not rejoin automatically, and reports why.
    cluster.start("c").await;
    eventually("c to report that it was removed", || {
        let ready = cluster.replica("c").health().ready;
        ready
            .iter()
            .any(|check| check.detail.contains("was removed from its cluster"))
            .then_some(())
    })
    .await;
    assert_eq!(cluster.members_of("b").len(), 2);
}

/// A member that has just died still counts as alive when another one is to be removed. That removal
/// could never commit, and would block every other membership change.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_removal_does_not_count_a_member_that_just_died() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != leader).collect();
    let id_of = |name: &str| member(&cluster, leader, name).unwrap().id;
    let (dies, removed) = (id_of(others[0]), id_of(others[1]));
    let alive = || {
        let status = cluster.replica(leader).running().unwrap().raft.status();
        status.is_alive(dies)
    };
    eventually("the leader to hear from it", || alive().then_some(())).await;
    cluster.net.isolate(&address(others[0]));
    let result =
        cluster.replica(leader).change_members(MemberChange::Remove(removed), soon()).await;
    assert!(
        matches!(&result, Err(MembershipError::Permanent(text)) if text.contains("needed")),
        "{result:?}"
    );
    // The other two stay available, and the third can return.
    cluster.push(leader, 1, "job", 1.0).await;
    cluster.push(others[1], 2, "job", 2.0).await;
    assert_eq!(cluster.members_of(leader).len(), THREE.len());
    cluster.net.heal();
    cluster.assert_converged(THREE).await;
}

/// The learner receives heartbeats, but none of the log entries that a voter needs.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_learner_becomes_a_voter_when_it_has_caught_up_for_a_while_and_not_before() {
    let mut cluster = Cluster::new(&["a"], 20_000).await;
    cluster.set_target_voters("a", 2).await;
    for request in 0..LAG_MAX + 10 {
        cluster.push("a", request, "job", 1.0).await;
    }
    cluster.net.cut_replication(&address("a"), &address("b"));
    cluster.add("b").await;
    let id = eventually("b to be a member", || Some(member(&cluster, "a", "b")?.id)).await;
    eventually("the leader to hear from it", || {
        let status = cluster.replica("a").running().unwrap().raft.status();
        status.is_alive(id).then_some(())
    })
    .await;
    // Had it caught up, it would be a voter after this.
    tokio::time::sleep(4 * STABLE_FOR).await;
    let learner = member(&cluster, "a", "b").unwrap();
    assert_eq!((learner.role, learner.voter), (Role::Learner, false));
    assert!(learner.lag > Some(LAG_MAX), "{learner:?}");
    let shortly = Instant::now() + Duration::from_secs(1);
    let result = cluster.replica("a").change_members(MemberChange::Promote(id), shortly).await;
    assert!(
        matches!(&result, Err(MembershipError::Retryable(text)) if text.contains("cannot vote yet: it lacks all")),
        "{result:?}"
    );
    cluster.push("a", 1000, "job", 2.0).await;

    let healed = Instant::now();
    cluster.net.heal();
    cluster.until_voters("a", &["a", "b"]).await;
    assert!(healed.elapsed() >= STABLE_FOR, "a voter after {:?}", healed.elapsed());
    cluster.push("b", 1001, "job", 3.0).await;
    cluster.assert_converged(&["a", "b"]).await;
}

/// With one voter, or with two of three alive, the new quorum would need the unreachable learner.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_learner_that_is_gone_is_not_made_a_voter() {
    for founders in [&["a"][..], THREE] {
        let cluster = Cluster::new(founders, 20_000).await;
        let leader = cluster.leader_among(founders).await;
        if let Some(dies) = founders.iter().find(|name| **name != leader) {
            cluster.net.isolate(&address(dies));
        }
        let replica = cluster.replica(leader);
        let gone = v1::Member {
            node_id: 99,
            name: "z".to_owned(),
            address: address("z"),
            ..v1::Member::default()
        };
        replica.running().unwrap().members.change(Change::Join(gone), soon()).await.unwrap();
        eventually("the leader to list z", || member(&cluster, leader, "z")).await;
        let shortly = Instant::now() + Duration::from_secs(1);
        let result = replica.change_members(MemberChange::Promote(99), shortly).await;
        assert!(
            matches!(&result, Err(MembershipError::Retryable(text)) if text.contains("it does not respond")),
            "{result:?}"
        );
        assert_eq!(member(&cluster, leader, "z").unwrap().role, Role::Learner);
        cluster.push(leader, 1, "job", 1.0).await;
    }
}

/// A leader without followers counts as alive: its state is fresh, and it cannot be replaced.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_single_leader_needs_no_acknowledgements() {
    let cluster = Cluster::new(&["a"], 20_000).await;
    let me = member(&cluster, "a", "a").unwrap().id;
    eventually("the leader to have no recent acknowledgement", || {
        let status = cluster.replica("a").running().unwrap().raft.status();
        (!status.is_alive(me)).then_some(())
    })
    .await;
    let fresh = Consistency::Stale(Duration::from_secs(1));
    assert_eq!(cluster.replica("a").read(fresh, soon()).await.unwrap().age, Some(Duration::ZERO));
    let joins = v1::Member {
        node_id: me + 1,
        name: "a".to_owned(),
        address: address("b"),
        ..v1::Member::default()
    };
    let members = &cluster.replica("a").running().unwrap().members;
    let result = members.change_as_leader(Change::Join(joins)).await;
    assert!(
        matches!(&result, Err(MembershipError::Retryable(text)) if text.contains("is already running")),
        "{result:?}"
    );
    assert_eq!(cluster.members_of("a").len(), 1);
}

/// The learner has caught up and responded a moment ago, but is now unreachable.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_promotion_does_not_count_a_member_that_just_died() {
    let mut cluster = Cluster::new(&["a"], 20_000).await;
    cluster.set_target_voters("a", 2).await;
    cluster.net.cut_replication(&address("a"), &address("b"));
    cluster.add("b").await;
    let id = eventually("b to be a member", || Some(member(&cluster, "a", "b")?.id)).await;
    cluster.net.heal();
    eventually("it to catch up", || {
        let status = cluster.replica("a").running().unwrap().raft.status();
        lag_reason(&status, id).is_none().then_some(())
    })
    .await;
    cluster.net.isolate(&address("b"));
    if member(&cluster, "a", "b").unwrap().voter {
        // The test was stalled for so long that b is a voter already; nothing is left to check.
        return;
    }
    let result = cluster.replica("a").change_members(MemberChange::Promote(id), soon()).await;
    assert!(
        matches!(&result, Err(MembershipError::Permanent(text)) if text.contains("1 of the 2")),
        "{result:?}"
    );
    cluster.push("a", 1, "job", 1.0).await;
    cluster.net.heal();
    cluster.until_voters("a", &["a", "b"]).await;
    cluster.assert_converged(&["a", "b"]).await;
}

/// The removed member gets no heartbeats, and its election attempts must not affect the others.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_removed_member_that_keeps_running_does_not_disrupt_the_cluster() {
    // Long timeouts, so that a busy machine does not cause an election.
    let timing =
        Timing { heartbeat: Duration::from_millis(100), election: Duration::from_millis(1500) };
    let cluster = Cluster::configured(THREE, 20_000, |it| it.timing = timing).await;
    let leader = cluster.leader_among(THREE).await;
    let removed = THREE.iter().copied().find(|name| *name != leader).unwrap();
    let left: Vec<&str> = THREE.iter().copied().filter(|name| *name != removed).collect();
    let id = member(&cluster, leader, removed).unwrap().id;
    let leadership = |name: &str| {
        let status = cluster.replica(name).status();
        (status.info.term, status.info.leader)
    };
    let before = leadership(leader);
    cluster.replica(leader).change_members(MemberChange::Remove(id), soon()).await.unwrap();
    cluster.until_voters(leader, &left).await;
    eventually("the removed one not to be ready", || {
        let ready = cluster.replica(removed).health().ready;
        ready.iter().any(|check| !check.ok).then_some(())
    })
    .await;
    tokio::time::sleep(5 * timing.election).await;
    for name in &left {
        assert_eq!(leadership(name), before, "{name}");
        cluster.push(name, 1, "job", 1.0).await;
    }
    assert!(cluster.replica(removed).health().ready.iter().any(|check| !check.ok));
    cluster.assert_converged(&left).await;
}

/// One member is down; another has a new address and lacks an entry. Only the third can be elected,
/// and it knows only the old address.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn the_only_electable_member_finds_a_member_that_moved() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != leader).collect();
    let (dies, moves) = (others[0], others[1]);
    cluster.push(leader, 1, "before", 1.0).await;
    cluster.stop(dies).await;
    cluster.stop(moves).await;
    let shortly = Instant::now() + Duration::from_secs(1);
    let alone =
        cluster.replica(leader).propose(Mutation::new(id(2), push("alone", 1.0)), shortly).await;
    assert!(alone.is_err(), "{alone:?}");
    cluster.start_at(moves, &address("z")).await;
    cluster.push(moves, 3, "after", 1.0).await;
    eventually("its address to be known", || {
        let known = member(&cluster, leader, moves)?.address;
        (known == address("z")).then_some(())
    })
    .await;
    cluster.assert_converged(&[leader, moves]).await;
}

/// The learner loses its disk each time before it is promoted.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_learner_that_rejoins_repeatedly_replaces_itself() {
    let cluster = Cluster::new(&["a"], 20_000).await;
    let members = &cluster.replica("a").running().unwrap().members;
    for node_id in 100..100 + 2 * MEMBERS_MAX as u64 {
        let joins = v1::Member {
            node_id,
            name: "z".to_owned(),
            address: address("z"),
            ..v1::Member::default()
        };
        members.change(Change::Join(joins), soon()).await.unwrap();
    }
    assert_eq!(cluster.members_of("a").len(), 2);
    cluster.push("a", 1, "job", 1.0).await;
}
