//! Calls that are addressed to another replica or cluster.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};

use super::cluster::{Cluster, THREE, address};
use crate::pb::v1;
use crate::peers::{Call, CallError, Lane, Peer, Route};

/// Higher than any term that these tests reach.
const TERM: u64 = 1_000;

/// Makes every call that must be addressed to a specific member, and returns each call's error.
async fn call_errors(peer: &dyn Peer, call: Call) -> Vec<(&'static str, Option<CallError>)> {
    let vote = v1::Vote { term: TERM, node_id: call.route.from, committed: false };
    let vote = v1::VoteRequest { vote: Some(vote), ..v1::VoteRequest::default() };
    let append = stream::iter([v1::AppendRequest::default()]).boxed();
    let snapshot = stream::iter([v1::SnapshotChunk::default()]).boxed();
    vec![
        ("vote", peer.vote(call, vote).await.err()),
        ("append", peer.append(call, append).await.err()),
        ("snapshot", peer.install_snapshot(call, snapshot).await.err()),
        ("transfer", peer.transfer_leader(call, v1::TransferLeaderRequest::default()).await.err()),
        ("propose", peer.propose(call, v1::ProposeRequest::default()).await.err()),
        ("read index", peer.read_index(call, v1::ReadIndexRequest::default()).await.err()),
        ("members", peer.change_members(call, v1::ChangeMembersRequest::default()).await.err()),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_for_another_cluster_or_replica_is_rejected() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let before = cluster.replica(leader).status();
    let id_of = |name: &str| before.members.iter().find(|member| member.name == name).unwrap().id;
    let other = THREE.iter().copied().find(|name| *name != leader).unwrap();
    let peer = cluster.net.at("127.0.0.9:1").connect(&address(leader), Lane::Control);
    // The caller is a known member.
    let valid = Route {
        cluster: cluster.replica(leader).state().identity.cluster,
        from: id_of(other),
        to: id_of(leader),
        ..Route::default()
    };
    for (route, reason) in [
        (Route { cluster: [1; 16], ..valid }, "belongs to another cluster"),
        (Route { to: id_of(other), ..valid }, "is not here"),
    ] {
        let call = Call { route, timeout: Duration::from_secs(10) };
        for (name, error) in call_errors(&*peer, call).await {
            assert!(
                matches!(&error, Some(CallError::Refused(text)) if text.contains(reason)),
                "{name}: {error:?} instead of {reason:?}"
            );
        }
    }
    assert!(cluster.replica(leader).status().info.term < TERM, "a vote was counted");

    let call = Call { route: valid, timeout: Duration::from_secs(10) };
    for (name, error) in call_errors(&*peer, call).await {
        assert!(!matches!(error, Some(CallError::Refused(_))), "{name}: {error:?}");
    }
    cluster.assert_converged(THREE).await;
}
