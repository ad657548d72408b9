//! Leader changes, and their effect on clients.

use std::time::Duration;

use tokio::time::Instant;

use super::cluster::{Cluster, THREE, WAIT_TIMEOUT, address, eventually};
use super::{id, push, soon};
use crate::group::change::Mutation;
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::quorum::Fault;
use crate::raft::Unavailable;
use crate::replica::Replica;
use crate::replica::read::Consistency;
use crate::replica::status::from_running;

#[tokio::test(flavor = "multi_thread")]
async fn an_isolated_leader_is_replaced_and_reports_no_quorum() {
    let cluster = Cluster::new(THREE, 20_000).await;
    cluster.push("a", 1, "before", 1.0).await;
    let old = cluster.leader_among(THREE).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != old).collect();
    cluster.net.isolate(&address(old));
    // A push to the isolated leader cannot commit, and is not acknowledged.
    let lost = cluster.replica(old).propose(
        Mutation::new(id(2), push("lost", 1.0)),
        Instant::now() + Duration::from_millis(1500),
    );
    let fine = cluster.push(others[0], 3, "after", 1.0);
    let (lost, ()) = tokio::join!(lost, fine);
    let text = lost.unwrap_err().to_string();
    assert!(text.contains("of 3 voters reachable"), "{text}");
    let read = cluster
        .replica(old)
        .read(Consistency::Linearizable, Instant::now() + Duration::from_millis(500));
    assert!(matches!(read.await, Err(Unavailable::NoQuorum(_))));
    // The old leader still serves stale reads, and reports their maximum age.
    let stale = Consistency::Stale(WAIT_TIMEOUT);
    let stale = cluster.replica(old).read(stale, soon()).await.unwrap();
    assert!(stale.age.unwrap() > Duration::from_millis(300), "{:?}", stale.age);
    let fresh = cluster.replica(old).read(Consistency::Stale(Duration::from_millis(100)), soon());
    assert!(matches!(fresh.await, Err(Unavailable::TooStale { .. })));
    cluster.assert_converged(&others).await;
    cluster.net.heal();
    cluster.push(old, 4, "healed", 1.0).await;
    cluster.assert_converged(THREE).await;
    let groups = cluster.read("a").await.view.group_count();
    assert!((3..=4).contains(&groups), "{groups}");
}

/// The followers reach only the leader, so none of them can win an election.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_leader_is_elected_again_after_a_failed_transfer() {
    let names = ["a", "b", "c", "d", "e"];
    let cluster = Cluster::new(&names, 20_000).await;
    cluster.push("a", 1, "before", 1.0).await;
    cluster.assert_converged(&names).await;
    let leader = cluster.leader_among(&names).await;
    let followers: Vec<&str> = names.into_iter().filter(|name| *name != leader).collect();
    for from in &followers {
        for to in &followers {
            cluster.net.cut(&address(from), &address(to));
        }
    }
    cluster.net.isolate(&address(followers[0]));
    let status = cluster.replica(leader).status();
    let isolated = status.members.iter().find(|member| member.name == followers[0]).unwrap();
    let (transfer, term) = (MemberChange::TransferLeader(isolated.id), status.info.term);
    cluster.replica(leader).change_members(transfer, soon()).await.unwrap_err();
    cluster.push(leader, 2, "after", 1.0).await;
    assert!(cluster.replica(leader).status().info.term > term, "the transfer was never started");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_transfer_to_a_member_that_died_before_the_election_is_not_retried() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    let old = cluster.leader_among(THREE).await;
    let node = cluster.replica(old).state().identity.node;
    cluster.stop(old).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != old).collect();
    let leader = cluster.replica(cluster.leader_among(&others).await);
    let deadline = Instant::now() + WAIT_TIMEOUT;
    let transfer = leader.change_members(MemberChange::TransferLeader(node), deadline);
    let text = transfer.await.unwrap_err().to_string();
    assert!(text.contains(&format!("{old} does not respond")), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_status_that_overlaps_an_election_has_the_term_of_its_leader() {
    let cluster = Cluster::new(THREE, 20_000).await;
    cluster.push("a", 1, "before", 1.0).await;
    cluster.assert_converged(THREE).await;
    let old = cluster.leader_among(THREE).await;
    let replica = cluster.replica(old);
    let running = replica.running().unwrap();
    let (term, verdict) = (running.raft.status().term, replica.verdict(&running));
    replica.change_members(MemberChange::TransferLeader(0), soon()).await.unwrap();
    let info = from_running(&running, verdict).info;
    assert_eq!((info.leader.as_str(), info.term), (old, term));
}

/// A leader never proposes its own removal, but may inherit one from its predecessor.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_has_committed_its_own_removal_steps_down() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let old = cluster.leader_among(THREE).await;
    let raft = cluster.replica(old).running().unwrap().raft.openraft().clone();
    let removal = openraft::ChangeMembers::RemoveVoters([*raft.node_id()].into());
    raft.change_membership(removal, false).await.unwrap();
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != old).collect();
    cluster.push(cluster.leader_among(&others).await, 1, "job", 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_is_transferred_without_a_failed_push() {
    let cluster = Cluster::new(THREE, 20_000).await;
    for round in 0..5_u64 {
        let leader = cluster.leader_among(THREE).await;
        let pushes = async {
            for n in 0..20 {
                for (k, at) in (0_u64..).zip(THREE) {
                    cluster.push(at, 1000 * round + n * 3 + k, "job", 1.0).await;
                }
            }
        };
        let before = cluster.replica(leader).status().info.applied_index;
        let transfer = async {
            eventually("some pushes", || {
                (cluster.replica(leader).status().info.applied_index > before + 3).then_some(())
            })
            .await;
            let transferred =
                cluster.replica(leader).change_members(MemberChange::TransferLeader(0), soon());
            transferred.await.unwrap();
        };
        tokio::join!(pushes, transfer);
        eventually("another leader", || {
            let status = cluster.replica(leader).status();
            Some(status.info.leader).filter(|now| !now.is_empty() && now != leader)
        })
        .await;
    }
    cluster.assert_converged(THREE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_acknowledge_heartbeats_do_not_count_as_stopped() {
    let cluster = Cluster::new(THREE, 1000).await;
    let is_heard_by = |replica: &&Replica| {
        let status = replica.running().unwrap().raft.status();
        let mut others = status.membership.voter_ids().filter(|id| *id != status.me);
        others.all(|id| status.is_alive(id))
    };
    let replicas = || THREE.iter().map(|name| cluster.replica(name));
    let leader = eventually("heartbeats", || replicas().find(is_heard_by)).await;
    for member in leader.status().members {
        assert_ne!(member.fault, Some(Fault::Stopped), "{member:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_restarted_leader_does_not_count_its_old_term_as_a_leader_change() {
    let mut cluster = Cluster::new(THREE, 1000).await;
    let leader = cluster.leader_among(THREE).await;
    let term = |it: &Cluster| it.replica(leader).running().unwrap().raft.status().term;
    let before = term(&cluster);
    for name in THREE.iter().filter(|name| **name != leader).chain([&leader]) {
        cluster.stop(name).await;
    }
    for name in THREE {
        cluster.start(name).await;
    }
    cluster.until_ready(THREE).await;
    let changes = || Some(cluster.replica(leader).gauges().leader_changes).filter(|it| *it > 0);
    assert!(eventually("a leader change", changes).await <= term(&cluster) - before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_peer_port_is_blocked_gives_way() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let old = cluster.leader_among(THREE).await;
    cluster.net.block(&address(old));
    for (request, name) in (1..).zip(THREE.iter().filter(|name| **name != old)) {
        cluster.push(name, request, "job", 1.0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_without_heartbeats_reports_no_outage_while_it_reaches_the_leader() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let deaf = THREE.iter().find(|name| **name != leader).unwrap();
    cluster.net.block(&address(deaf));
    let raft = &cluster.replica(deaf).running().unwrap().raft;
    let is_silent = || raft.leaderless_for() > Some(Duration::from_secs(4));
    eventually("the heartbeats to be missed", || is_silent().then_some(())).await;
    let status = cluster.replica(deaf).status();
    assert!(status.info.healthy, "{status:?}");
    cluster.push(deaf, 1, "job", 1.0).await;
}
