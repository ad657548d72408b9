//! The target voter count, and which members become voters.

use std::time::Duration;

use openraft::ChangeMembers;
use tokio::time::Instant;

use super::cluster::{Cluster, THREE, address, eventually};
use super::soon;
use crate::limits::MEMBERS_MAX;
use crate::members::{MembershipError, MembershipRequest, effective_target, members_with_target};
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::peers::Route;
use crate::replica::service::Service;

const FOUR: &[&str] = &["a", "b", "c", "d"];

/// The target voter count in a replica's membership.
fn target_at(cluster: &Cluster, at: &str) -> usize {
    let status = cluster.replica(at).running().unwrap().raft.status();
    effective_target(status.members(), 0)
}

async fn until_target(cluster: &Cluster, at: &[&str], voters: usize) {
    for name in at {
        eventually(&format!("{name} to have a target of {voters} voters"), || {
            (target_at(cluster, name) == voters).then_some(())
        })
        .await;
    }
}

/// Why the member `name` is not a voter, as reported by the replica `at`.
fn detail(cluster: &Cluster, at: &str, name: &str) -> Option<String> {
    let members = cluster.replica(at).status().members;
    let member = members.into_iter().find(|member| member.name == name && !member.voter)?;
    Some(member.detail).filter(|detail| !detail.is_empty())
}

fn joins(node_id: u64, name: &str) -> Change {
    let (name, address) = (name.to_owned(), address("z"));
    Change::Join(v1::Member { node_id, name, address, ..v1::Member::default() })
}

async fn id_of(cluster: &Cluster, at: &str, name: &str) -> u64 {
    eventually(&format!("{name} to be a member"), || {
        let members = cluster.replica(at).status().members;
        members.into_iter().find(|member| member.name == name).map(|member| member.id)
    })
    .await
}

/// Regression: each replica that joined by mistake became a voter, and raised the quorum.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn accidental_members_do_not_become_voters() {
    let mut cluster = Cluster::new(&["a"], 20_000).await;
    cluster.push("a", 1, "job", 1.0).await;
    for name in ["b", "c"] {
        cluster.add(name).await;
        // The learner is ready immediately.
        cluster.until_ready(&[name]).await;
        for at in ["a", name] {
            eventually(&format!("{at} to report why {name} does not vote"), || {
                detail(&cluster, at, name)?.contains("reached its target voter count").then_some(())
            })
            .await;
        }
        cluster.push(name, 2, "job", 2.0).await;
    }
    for name in ["b", "c"] {
        cluster.stop(name).await;
    }
    cluster.push("a", 3, "job", 3.0).await;
    assert_eq!(target_at(&cluster, "a"), 1);
}

/// All members, including new ones, have the same target, and it is restored if an old version drops it.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn the_target_voter_count_is_cluster_wide() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    until_target(&cluster, THREE, 3).await;
    let leader = cluster.leader_among(THREE).await;
    for refused in [0, 1000] {
        let members = &cluster.replica(leader).running().unwrap().members;
        let refused = members.change(Change::WantVoters(refused), soon()).await;
        assert!(matches!(refused, Err(MembershipError::Permanent(_))), "{refused:?}");
    }
    cluster.set_target_voters("b", 4).await;
    cluster.add("d").await;
    cluster.until_voters("a", FOUR).await;
    until_target(&cluster, FOUR, 4).await;

    let leader = cluster.leader_among(FOUR).await;
    let running = cluster.replica(leader).running().unwrap();
    let without_target = members_with_target(running.raft.status().members().nodes(), 0);
    let drop_target = || {
        let without_target = ChangeMembers::SetNodes(without_target.clone());
        running.raft.openraft().change_membership(without_target, false)
    };
    while drop_target().await.is_err() {
        // The last change is not complete yet.
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // The target becomes the current voter count, although `expect` is 3.
    until_target(&cluster, FOUR, 4).await;
}

/// `ctl` may call a follower. The leader must not mistake the forwarded request for a replica's own.
#[tokio::test(flavor = "multi_thread")]
async fn a_member_added_by_an_operator_raises_the_target() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let follower = THREE.iter().copied().find(|name| *name != leader).unwrap();
    let request_change = |from, change| {
        let replica = cluster.replica(follower);
        let route = Route { cluster: replica.state().identity.cluster, from, ..Route::default() };
        let request = v1::ChangeMembersRequest { change: Some(change), ..Default::default() };
        let service = Service::new(replica.clone());
        async move { service.change_members(route, request).await.unwrap().refused }
    };
    assert_eq!(request_change(98, joins(98, "x")).await, "");
    until_target(&cluster, THREE, 3).await;
    assert_eq!(request_change(0, joins(99, "y")).await, "");
    until_target(&cluster, THREE, 4).await;
    // A retry does not raise the target again.
    assert_eq!(request_change(0, joins(99, "y")).await, "");
    assert_eq!(target_at(&cluster, leader), 4);
    let request_by_operator = MembershipRequest { by_operator: true, ..joins(100, "z").into() };
    cluster
        .replica(leader)
        .running()
        .unwrap()
        .members
        .change(request_by_operator, soon())
        .await
        .unwrap();
    until_target(&cluster, THREE, 5).await;
}

/// The address of a fenced replica may lead to another one by the time the call arrives.
#[tokio::test(flavor = "multi_thread")]
async fn an_unfence_for_another_node_is_rejected() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let service = Service::new(cluster.replica("a").clone());
    let unfence = |name| {
        let change = Some(Change::Unfence(cluster.replica(name).state().identity.node));
        let request = v1::ChangeMembersRequest { change, ..Default::default() };
        service.change_members(Route::default(), request)
    };
    assert_eq!(unfence("a").await.unwrap().refused, "this replica is not fenced");
    assert!(unfence("b").await.unwrap_err().to_string().contains("belongs to another replica, a"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_promoted_by_an_operator_votes_immediately() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    cluster.add("d").await;
    let id = id_of(&cluster, "a", "d").await;
    cluster.replica("b").change_members(MemberChange::Promote(id), soon()).await.unwrap();
    cluster.until_voters("a", FOUR).await;
    until_target(&cluster, FOUR, 4).await;
}

/// A container without a volume gets a new name at every start.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_learner_replaces_a_voter_that_is_down_for_long() {
    const AFTER: Duration = Duration::from_secs(4);
    let mut cluster = Cluster::new(THREE, 20_000).await;
    for name in THREE {
        cluster.stop(name).await;
    }
    cluster.replace_after = Some(AFTER);
    for name in THREE {
        cluster.start(name).await;
    }
    cluster.until_ready(THREE).await;
    let stopped_at = Instant::now();
    cluster.stop("c").await;
    cluster.add("d").await;
    eventually("d to report what it waits for", || {
        detail(&cluster, "a", "d")?.contains("it replaces c once").then_some(())
    })
    .await;
    eventually("d to replace c", || {
        let members = cluster.members_of("a");
        let names: Vec<&str> = members.iter().filter(|m| m.2).map(|m| m.0.as_str()).collect();
        (names == ["a", "b", "d"]).then_some(())
    })
    .await;
    assert!(stopped_at.elapsed() > AFTER, "{:?}", stopped_at.elapsed());
    cluster.push("d", 1, "job", 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn learners_that_are_gone_do_not_fill_the_cluster() {
    let cluster = Cluster::new(&["a"], 20_000).await;
    let members = &cluster.replica("a").running().unwrap().members;
    for node in 1..MEMBERS_MAX as u64 {
        members.change(joins(node, &format!("x{node}")), soon()).await.unwrap();
    }
    // The status shows a change shortly after its response.
    eventually("all to be shown", || (cluster.members_of("a").len() == MEMBERS_MAX).then_some(()))
        .await;
    let deadline = soon();
    while let Err(refused) = members.change(joins(99, "y"), soon()).await {
        assert!(refused.to_string().contains("members already"), "{refused}");
        assert!(Instant::now() < deadline, "{refused}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let left = eventually("y to be shown", || {
        Some(cluster.members_of("a")).filter(|left| left.iter().any(|member| member.0 == "y"))
    })
    .await;
    assert_eq!(left.len(), MEMBERS_MAX, "{left:?}");
}
