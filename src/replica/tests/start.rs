//! Restarts with an intact, outdated, corrupt or empty disk.

use std::time::Duration;

use tokio::time::Instant;

use super::cluster::{Cluster, Node, THREE, address, eventually};
use super::{id, push, read_latest, shut_down, soon, start};
use crate::group::Outcome;
use crate::group::change::Mutation;
use crate::recovery::offline::StoredGroups;
use crate::recovery::{Recovered, data_dir};
use crate::storage::DataDir;
use crate::storage::testing::copy_dir;

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_keeps_the_state_and_remembers_requests() {
    let folder = tempfile::tempdir().unwrap();
    let mut digest = None;
    for round in 0..4_u64 {
        let replica = start(&folder, 5).await;
        let read = read_latest(&replica).await;
        if let Some(digest) = digest {
            assert_eq!(read.view.digest(), digest, "round {round}");
        }
        for n in 0..20 {
            let number = round * 20 + n;
            let job = format!("job{}", number % 7);
            let applied =
                replica.propose(Mutation::new(id(number), push(&job, 1.0)), soon()).await.unwrap();
            assert_eq!(applied.outcome, Outcome::Applied);
        }
        // Retries change nothing, including those of requests from before the restart.
        let before = read_latest(&replica).await.view;
        for number in 0..(round + 1) * 20 {
            let applied = replica
                .propose(Mutation::new(id(number), push("other", 2.0)), soon())
                .await
                .unwrap();
            assert_eq!(applied.outcome, Outcome::Applied);
        }
        let after = read_latest(&replica).await.view;
        assert_eq!(before.group_count(), after.group_count());
        digest = Some(after.digest());
        shut_down(replica, &folder).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn an_old_copy_of_a_disk_does_not_vote_and_rejoins() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    cluster.push("a", 1, "before", 1.0).await;
    cluster.stop("c").await;
    let data = cluster.node("c").dir.path().join("data");
    let backup = tempfile::tempdir().unwrap();
    copy_dir(&data, backup.path());
    cluster.start("c").await;
    cluster.until_ready(THREE).await;
    for request in 2..30 {
        cluster.push("a", request, "after", 1.0).await;
    }
    cluster.assert_converged(THREE).await;
    let old = cluster.replica("a").status().members.into_iter().find(|m| m.name == "c").unwrap();
    // The peers' record of c's durable index must survive their restart.
    for name in ["a", "b"] {
        eventually("the others to have seen what c has", || {
            let seen = cluster.replica(name).running().unwrap().known_index(old.id);
            (seen >= 28).then_some(())
        })
        .await;
    }
    for name in ["a", "b"] {
        eventually("that to be on their disks", || {
            let known = cluster.replica(name).local().data_dir.peer_durable_indexes().unwrap();
            known.get(&old.id).filter(|index| **index >= 28).copied()
        })
        .await;
    }
    cluster.stop("c").await;
    std::fs::remove_dir_all(&data).unwrap();
    copy_dir(backup.path(), &data);
    for name in ["a", "b"] {
        cluster.stop(name).await;
    }
    for name in ["c", "a", "b"] {
        cluster.start(name).await;
    }
    cluster.until_ready(THREE).await;
    cluster.until_voters("a", THREE).await;
    let new = cluster.replica("a").status().members.into_iter().find(|m| m.name == "c").unwrap();
    assert_ne!(old.id, new.id, "the outdated copy kept its node id");
    assert!(data.join("set-aside-1/IDENTITY").exists());
    cluster.assert_converged(THREE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_member_with_a_corrupt_log_rejoins() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    for request in 0..30 {
        cluster.push("a", request, &format!("job{request}"), 1.0).await;
    }
    cluster.stop("b").await;
    cluster.truncate_log("b");
    cluster.start("b").await;
    cluster.until_ready(&["b"]).await;
    cluster.until_voters("a", THREE).await;
    assert!(cluster.node("b").dir.path().join("data/set-aside-1/raft-log").exists());
    cluster.push("b", 100, "last", 1.0).await;
    cluster.assert_converged(THREE).await;
}

/// The remaining replica still considers itself leader, and the corrupt disk may hold the only copy.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_corrupt_log_is_kept_until_the_others_have_a_quorum() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    for request in 0..30 {
        cluster.push("a", request, &format!("job{request}"), 1.0).await;
    }
    let leader = cluster.leader_among(THREE).await;
    let others: Vec<&str> = THREE.iter().copied().filter(|name| *name != leader).collect();
    let (corrupt, away) = (others[0], others[1]);
    cluster.stop(away).await;
    cluster.stop(corrupt).await;
    cluster.truncate_log(corrupt);
    cluster.start(corrupt).await;
    eventually("it to wait for a leader", || {
        let waits_for = cluster.replica(corrupt).state().wait_reason();
        waits_for.contains("once its cluster has a leader").then_some(())
    })
    .await;
    let quarantine = cluster.node(corrupt).dir.path().join("data/set-aside-1");
    assert!(!quarantine.exists());
    cluster.start(away).await;
    cluster.until_ready(THREE).await;
    assert!(quarantine.exists());
    cluster.assert_converged(THREE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_replica_that_stopped_between_finding_and_joining_joins() {
    let mut cluster = Cluster::new(&["a"], 20_000).await;
    cluster.push("a", 1, "one", 1.0).await;
    cluster.set_target_voters("a", 2).await;
    // b has stored its cluster id, but no log entry yet.
    let folder = tempfile::tempdir().unwrap();
    let storage = data_dir::Options {
        path: folder.path().join("data"),
        name: "b".to_owned(),
        disk_free_min: 0,
        log_driver: None,
    };
    let (disk, mut identity) = data_dir::lock(&storage).unwrap();
    let node = identity.node;
    identity.cluster = cluster.replica("a").state().identity.cluster;
    disk.write_identity(&identity).unwrap();
    let metrics = crate::telemetry::Metrics::new();
    Recovered::open(disk, identity, &storage, &metrics).unwrap().close();
    eventually("the data directory to be unlocked", || DataDir::lock(&storage.path).ok()).await;
    cluster.nodes.push(Node { name: "b", dir: folder, replica: None });
    cluster.start("b").await;
    cluster.until_ready(&["b"]).await;
    cluster.until_voters("a", &["a", "b"]).await;
    let members = cluster.replica("a").status().members;
    assert!(members.iter().any(|member| member.id == node), "{members:?}");
    cluster.assert_converged(&["a", "b"]).await;
}

/// After a crash, the leader's disk cannot tell this from newer copies of the others that had acknowledged
/// the push. Removing the record of the clean stop stands in for the crash.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_disk_keeps_a_copy_of_the_entries_that_restarted_members_have_overwritten() {
    // With three lost pushes, the others have not committed the last one's index, so only Raft meets the conflict.
    for (has_crashed, have_restarted, lost) in
        [(true, true, 1), (true, true, 3), (true, false, 1), (false, true, 1)]
    {
        let mut cluster = Cluster::new(THREE, 20_000).await;
        cluster.push("a", 1, "early", 1.0).await;
        let late = cluster.leader_among(THREE).await;
        let others: Vec<_> = THREE.iter().copied().filter(|name| *name != late).collect();
        let node = cluster.replica(late).state().identity.node;
        for other in &others {
            cluster.net.cut_replication(&address(late), &address(other));
        }
        for number in 10..10 + lost {
            let deadline = Instant::now() + Duration::from_millis(50);
            let change = Mutation::new(id(number), push("late", 1.0));
            cluster.replica(late).propose(change, deadline).await.unwrap_err();
        }
        cluster.stop(late).await;
        if has_crashed {
            let disk = DataDir::lock(&cluster.node(late).dir.path().join("data")).unwrap();
            let identity = disk.identity().unwrap().unwrap();
            disk.update_metadata(&identity, |meta| meta.unacknowledged_after = None).unwrap();
        }
        for other in others.iter().filter(|_| have_restarted) {
            cluster.stop(other).await;
        }
        cluster.net.heal();
        for other in others.iter().filter(|_| have_restarted) {
            cluster.start(other).await;
        }
        cluster.push(others[0], 3, "after", 1.0).await;
        cluster.start(late).await;
        cluster.until_ready(THREE).await;
        cluster.assert_converged(THREE).await;

        assert_eq!(cluster.replica(late).state().identity.node, node);
        let has_copy = has_crashed && have_restarted;
        assert_eq!(cluster.replica(late).gauges().set_aside_diverged, u64::from(has_copy));
        if has_copy {
            let copy = cluster.node(late).dir.path().join("data/set-aside-1");
            let view = StoredGroups::read(&copy).unwrap().view;
            let jobs: Vec<_> = view.groups().map(|group| group.key().job().to_owned()).collect();
            assert_eq!(jobs, ["early", "late"]);
        }
    }
}
