//! How many vote, and who: strangers do not, and whoever is wanted does.

use std::time::Duration;

use openraft::ChangeMembers;
use tokio::time::Instant;

use super::cluster::{Cluster, THREE, address, eventually};
use super::soon;
use crate::limits::MEMBERS_MAX;
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::raft::members::refused::Refused;
use crate::raft::members::wanted::{carried, wanted};
use crate::raft::members::wish::Wish;
use crate::raft::replica::MemberChange;
use crate::raft::service::Service;
use crate::raft::transport::Route;

const FOUR: &[&str] = &["a", "b", "c", "d"];

/// How many voters a replica knows to be wanted.
fn wanted_at(cluster: &Cluster, at: &str) -> usize {
    let metrics = cluster.replica(at).running().unwrap().metrics();
    wanted(metrics.membership_config.membership(), 0)
}

async fn until_wanted(cluster: &Cluster, at: &[&str], voters: usize) {
    for name in at {
        eventually(&format!("{name} to want {voters} voters"), || {
            (wanted_at(cluster, name) == voters).then_some(())
        })
        .await;
    }
}

/// Why a member does not vote, as another one says.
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

/// Each replica of another cluster that joined by mistake was one more voter to miss.
#[tokio::test(flavor = "multi_thread")]
async fn strangers_come_and_go_and_nobody_misses_them() {
    let mut cluster = Cluster::of(&["a"], 20_000).await;
    cluster.push("a", 1, "job", 1.0).await;
    for name in ["b", "c"] {
        cluster.add(name).await;
        // It serves at once, since there is nothing to wait for.
        cluster.until_ready(&[name]).await;
        for at in ["a", name] {
            eventually(&format!("{at} to say why {name} does not vote"), || {
                detail(&cluster, at, name)?.contains("as many voters as it wants").then_some(())
            })
            .await;
        }
        cluster.push(name, 2, "job", 2.0).await;
    }
    for name in ["b", "c"] {
        cluster.stop(name).await;
    }
    cluster.push("a", 3, "job", 3.0).await;
    assert_eq!(wanted_at(&cluster, "a"), 1);
}

/// The same number at all of them, and at whoever joins; and again after a version that drops it.
#[tokio::test(flavor = "multi_thread")]
async fn the_wanted_number_is_the_clusters() {
    let mut cluster = Cluster::of(THREE, 20_000).await;
    until_wanted(&cluster, THREE, 3).await;
    let leader = cluster.leader_among(THREE).await;
    for refused in [0, 1000] {
        let members = &cluster.replica(leader).running().unwrap().members;
        let refused = members.change(Change::WantVoters(refused), soon()).await;
        assert!(matches!(refused, Err(Refused::Never(_))), "{refused:?}");
    }
    cluster.want("b", 4).await;
    cluster.add("d").await;
    cluster.until_voters("a", FOUR).await;
    until_wanted(&cluster, FOUR, 4).await;

    let leader = cluster.leader_among(FOUR).await;
    let running = cluster.replica(leader).running().unwrap();
    let unsaid = carried(running.metrics().membership_config.membership().nodes(), 0);
    let unsay = || {
        let unsaid = ChangeMembers::SetNodes(unsaid.clone());
        running.raft.change_membership(unsaid, false)
    };
    while unsay().await.is_err() {
        // The last change is not complete yet.
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // As many as vote, although three are expected.
    until_wanted(&cluster, FOUR, 4).await;
}

/// Asked for at a follower, as `ctl` may do, which the leader must not take for a replica's own wish.
#[tokio::test(flavor = "multi_thread")]
async fn who_is_taken_in_by_an_operator_has_a_place() {
    let cluster = Cluster::of(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let follower = THREE.iter().copied().find(|name| *name != leader).unwrap();
    let asked = |from, change| {
        let replica = cluster.replica(follower);
        let route =
            Route { cluster: replica.status().cluster_id.unwrap(), from, ..Route::default() };
        let request = v1::ChangeMembersRequest { change: Some(change), ..Default::default() };
        let service = Service::new(replica.clone());
        async move { service.change_members(route, request).await.unwrap().refused }
    };
    assert_eq!(asked(98, joins(98, "x")).await, "");
    until_wanted(&cluster, THREE, 3).await;
    assert_eq!(asked(0, joins(99, "y")).await, "");
    until_wanted(&cluster, THREE, 4).await;
    // Whoever asks again cannot know that the first time was enough.
    assert_eq!(asked(0, joins(99, "y")).await, "");
    assert_eq!(wanted_at(&cluster, leader), 4);
    let by_hand = Wish::of_operator(joins(100, "z"));
    cluster.replica(leader).running().unwrap().members.change(by_hand, soon()).await.unwrap();
    until_wanted(&cluster, THREE, 5).await;
}

/// The address of a fenced replica may lead to another one by the time the call arrives.
#[tokio::test(flavor = "multi_thread")]
async fn an_unfence_for_another_node_is_rejected() {
    let cluster = Cluster::of(THREE, 20_000).await;
    let service = Service::new(cluster.replica("a").clone());
    let unfence = |name| {
        let change = Some(Change::Unfence(cluster.replica(name).state().identity.node));
        let request = v1::ChangeMembersRequest { change, ..Default::default() };
        service.change_members(Route::default(), request)
    };
    assert_eq!(unfence("a").await.unwrap().refused, "this replica is not fenced");
    assert!(unfence("b").await.unwrap_err().to_string().contains("another replica, a, is there"));
}

#[tokio::test(flavor = "multi_thread")]
async fn who_is_promoted_by_an_operator_votes_at_once() {
    let mut cluster = Cluster::of(THREE, 20_000).await;
    cluster.add("d").await;
    let id = id_of(&cluster, "a", "d").await;
    cluster.replica("b").change_members(MemberChange::Promote(id), soon()).await.unwrap();
    cluster.until_voters("a", FOUR).await;
    until_wanted(&cluster, FOUR, 4).await;
}

/// A container without a volume has another name each time.
#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_is_gone_for_long_gives_its_place_to_whoever_waits() {
    const AFTER: Duration = Duration::from_secs(4);
    let mut cluster = Cluster::of(THREE, 20_000).await;
    for name in THREE {
        cluster.stop(name).await;
    }
    cluster.replace_after = Some(AFTER);
    for name in THREE {
        cluster.start(name).await;
    }
    cluster.until_ready(THREE).await;
    let gone = Instant::now();
    cluster.stop("c").await;
    cluster.add("d").await;
    eventually("d to say for what it waits", || {
        detail(&cluster, "a", "d")?.contains("it takes the place of c once").then_some(())
    })
    .await;
    eventually("d to vote in the place of c", || {
        let members = cluster.members_of("a");
        let names: Vec<&str> = members.iter().filter(|m| m.2).map(|m| m.0.as_str()).collect();
        (names == ["a", "b", "d"]).then_some(())
    })
    .await;
    assert!(gone.elapsed() > AFTER, "{:?}", gone.elapsed());
    cluster.push("d", 1, "job", 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn learners_that_are_gone_do_not_fill_the_cluster() {
    let cluster = Cluster::of(&["a"], 20_000).await;
    let members = &cluster.replica("a").running().unwrap().members;
    for node in 1..MEMBERS_MAX as u64 {
        members.change(joins(node, &format!("x{node}")), soon()).await.unwrap();
    }
    // The status shows a change a moment after it is answered.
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
