//! Which log format is written during a rolling upgrade, and which peers are rejected.
//!
//! All replicas run this version, and only report another newest format. `make compat-test` uses real ones.

use std::time::Duration;

use super::cluster::{Cluster, THREE, address, eventually};
use super::soon;
use crate::group::BatchFormat;
use crate::pb::v1::change_members_request::Change as MemberChange;
use crate::peers::CallError;
use crate::time::clock::UnixNanos;
use crate::write::UpgradePhase;

const PREVIOUS: BatchFormat = BatchFormat::OLDEST_WRITTEN;
const NEWEST: BatchFormat = BatchFormat::NEWEST;

/// Pushes, and asserts that all replicas then have applied entries up to this format.
async fn assert_writes(cluster: &Cluster, request: u64, format: BatchFormat) {
    cluster.push(THREE[0], request, "job", 1.0).await;
    cluster.assert_converged(THREE).await;
    for name in THREE {
        let machine = &cluster.replica(name).running().unwrap().raft.machine;
        assert_eq!(machine.newest_format(), Some(format), "{name}");
    }
}

/// Waits until the replica `at` has learned that `format` is the newest format of `others`.
async fn wait_for_peer_format(cluster: &Cluster, at: &str, others: &[&str], format: BatchFormat) {
    let running = cluster.replica(at).running().unwrap();
    let node = |name: &&str| cluster.replica(name).state().identity.node;
    let others: Vec<u64> = others.iter().filter(|other| **other != at).map(node).collect();
    eventually("the peers' formats to be known", || {
        let known = |node: &u64| {
            running.health.table.last(*node, |it| it.batch_format_max) == Some(format.number())
        };
        others.iter().all(known).then_some(())
    })
    .await;
}

async fn finish_upgrade(cluster: &Cluster, at: &str) -> Result<(), String> {
    let finished =
        cluster.replica(at).change_members(MemberChange::FinishUpgrade(true), soon()).await;
    finished.map_err(|err| err.to_string())
}

async fn window_end(cluster: &Cluster, at: &str) -> UnixNanos {
    eventually("the window to begin", || match cluster.replica(at).upgrade()?.phase {
        UpgradePhase::Window(end) => Some(end?.0),
        _ => None,
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_format_is_written_once_all_members_know_it_learners_included() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    cluster.net.set_newest_format(&address("d"), PREVIOUS);
    cluster.add("d").await;
    let leader = cluster.leader_among(THREE).await;
    eventually("the fourth to run", || cluster.replica("d").running().ok()).await;
    wait_for_peer_format(&cluster, leader, &["d"], PREVIOUS).await;
    assert!(cluster.replica(leader).status().members.iter().any(|it| it.name == "d" && !it.voter));
    assert_writes(&cluster, 1, PREVIOUS).await;
    let error = finish_upgrade(&cluster, leader).await.unwrap_err();
    assert!(error.contains("the member d runs an older version"), "{error}");

    cluster.net.set_newest_format(&address("d"), NEWEST);
    wait_for_peer_format(&cluster, leader, &["d"], NEWEST).await;
    assert_writes(&cluster, 2, NEWEST).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn the_downgrade_window_survives_restarts_and_ends_by_a_command_once_all_members_respond() {
    // A replica that only reports an old version would end a window of zero if it became the leader.
    let window = Duration::from_hours(1);
    let mut cluster = Cluster::configured(THREE, 20_000, |it| it.downgrade_window = window).await;
    let leader = cluster.leader_among(THREE).await;
    for name in THREE {
        cluster.net.set_newest_format(&address(name), PREVIOUS);
    }
    wait_for_peer_format(&cluster, leader, THREE, PREVIOUS).await;
    assert_writes(&cluster, 1, PREVIOUS).await;
    let mut ends = Vec::new();
    for _upgrade_and_restart in 0..2 {
        for name in THREE {
            cluster.stop(name).await;
            cluster.net.set_newest_format(&address(name), NEWEST);
            cluster.start(name).await;
            cluster.until_ready(THREE).await;
        }
        for name in THREE {
            ends.push(window_end(&cluster, name).await);
        }
    }
    assert!(ends.iter().all(|end| *end == ends[0]), "{ends:?}");
    assert_writes(&cluster, 2, PREVIOUS).await;

    cluster.stop(THREE[2]).await;
    let leader = cluster.leader_among(&THREE[..2]).await;
    let phase = || cluster.replica(leader).upgrade().map(|it| it.phase);
    let is_silent = || matches!(phase(), Some(UpgradePhase::SilentMember(_))).then_some(());
    eventually("the member to be silent", is_silent).await;
    let error = finish_upgrade(&cluster, leader).await.unwrap_err();
    assert!(error.contains("does not respond"), "{error}");

    cluster.start(THREE[2]).await;
    cluster.until_ready(THREE).await;
    let leader = cluster.leader_among(THREE).await;
    window_end(&cluster, leader).await;
    finish_upgrade(&cluster, leader).await.unwrap();
    assert_writes(&cluster, 3, NEWEST).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_member_of_a_rejected_version_does_not_start_until_it_is_upgraded() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    assert_writes(&cluster, 1, NEWEST).await;
    let leader = cluster.leader_among(THREE).await;
    let old = *THREE.iter().find(|name| **name != leader).unwrap();
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != old).collect();
    let node = cluster.replica(old).state().identity.node;
    let rejection = CallError::OlderVersion.to_string();
    cluster.net.set_newest_format(&address(old), BatchFormat::V4);
    cluster.stop(old).await;
    cluster.start(old).await;
    let reason = || cluster.replica(old).state().wait_reason();
    eventually("the old member to wait", || reason().contains(&rejection).then_some(())).await;
    let table = cluster.replica(leader).peer_table();
    let is_rejected = || table.report(node).is_err_and(|err| err == rejection);
    eventually("the leader to report it", || is_rejected().then_some(())).await;
    cluster.push(leader, 2, "job", 2.0).await;
    cluster.assert_converged(&others).await;
    assert!(cluster.replica(old).running().is_err());

    // As after a crash, only the log shows that this member's data has been migrated.
    let follower = *others.iter().find(|name| **name != leader).unwrap();
    cluster.stop(follower).await;
    std::fs::remove_dir_all(cluster.node(follower).dir.path().join("data/state")).unwrap();
    cluster.start(follower).await;
    cluster.until_ready(&others).await;

    cluster.net.set_newest_format(&address(old), NEWEST);
    cluster.until_ready(THREE).await;
    assert_writes(&cluster, 3, NEWEST).await;
}
