//! Which log entry format is written during a rolling upgrade, and backups for older versions.

use std::time::Duration;

use prost::Message as _;

use super::cluster::{Cluster, THREE, address, eventually};
use super::sim::writers::cumulative;
use super::{id, push, soon};
use crate::group::change::{Batch, Change, Mutation};
use crate::group::{
    BatchFormat, GroupStore, Restore, Schedule, Selection, StateLimits, WriterLimits,
};
use crate::raft::error::Unavailable;
use crate::time::clock::UnixNanos;

/// The newest format that a replica has applied.
fn applied_format(cluster: &Cluster, name: &str) -> Option<BatchFormat> {
    cluster.replica(name).running().unwrap().machine.newest_format()
}

/// Waits until the replica `at` has learned that `format` is the newest format of `others`.
async fn wait_for_peer_format(cluster: &Cluster, at: &str, others: &[&str], format: u32) {
    let running = cluster.replica(at).running().unwrap();
    let node = |name: &&str| cluster.replica(name).state().identity.node;
    let others: Vec<u64> = others.iter().filter(|other| **other != at).map(node).collect();
    eventually("the peers' formats to be known", || {
        let known = |node: &u64| running.peer_table.batch_format_max(*node) == Some(format);
        others.iter().all(known).then_some(())
    })
    .await;
}

/// Asserts that every replica rejects changes that need the newest format, with `why` in the error.
/// A push whose TTL comes only from a rule is still accepted.
async fn assert_new_format_rejected(cluster: &Cluster, why: &str) {
    let (hour, none) = (Duration::from_hours(1), Schedule::default());
    for (name, request) in THREE.iter().zip(100..) {
        let propose =
            async |change| cluster.replica(name).propose(id(request), change, soon()).await;
        let with_ttl = push("job", 3.0).scheduled(Schedule { ttl: Some(hour), ..none });
        for change in [with_ttl, Change::DeleteSelected(Selection::default())] {
            let result = propose(change).await;
            assert!(
                matches!(&result, Err(Unavailable::NotUpgraded(it)) if it.contains(why)),
                "{result:?}"
            );
        }
        propose(push("job", 3.0).scheduled(Schedule { ttl_by_rule: hour, ..none })).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_learner_of_the_previous_version_blocks_ttls() {
    let mut cluster = Cluster::new(THREE, 20_000).await;
    cluster.net.set_old_version(&address("d"), true);
    cluster.add("d").await;
    let leader = cluster.leader_among(THREE).await;
    eventually("the fourth to run", || cluster.replica("d").running().ok()).await;
    wait_for_peer_format(&cluster, leader, &["d"], 1).await;
    assert!(cluster.replica(leader).status().members.iter().any(|it| it.name == "d" && !it.voter));
    assert_new_format_rejected(&cluster, "the member d runs an older version").await;
}

/// The replica with the previous version can read every entry until it is upgraded.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_format_is_written_once_all_members_know_it() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let old = *THREE.iter().find(|name| **name != leader).unwrap();
    cluster.net.set_old_version(&address(old), true);
    wait_for_peer_format(&cluster, leader, &[old], 1).await;
    assert_new_format_rejected(&cluster, &format!("the member {old} runs an older version")).await;
    for request in 1..=3 {
        cluster.push(old, request, "job", 1.0).await;
    }
    cluster.assert_converged(THREE).await;
    for name in THREE {
        assert_eq!(applied_format(&cluster, name), Some(BatchFormat::V1), "{name}");
        assert!(!cluster.replica(name).running().unwrap().machine.has_hash_key());
    }
    cluster.net.set_old_version(&address(old), false);
    wait_for_peer_format(&cluster, leader, THREE, BatchFormat::NEWEST.number()).await;
    cluster.push(old, 4, "job", 2.0).await;
    cluster.assert_converged(THREE).await;
    for name in THREE {
        assert_eq!(applied_format(&cluster, name), Some(BatchFormat::NEWEST), "{name}");
        assert!(cluster.replica(name).running().unwrap().machine.has_hash_key());
    }
}

/// All replicas are upgraded, but a rollback is still possible.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn the_previous_format_is_written_until_the_downgrade_window_ends() {
    // A replica that only reports an old version would end a window of zero if it became the leader.
    let window = Duration::from_hours(1);
    let mut cluster = Cluster::configured(THREE, 20_000, |it| it.downgrade_window = window).await;
    let leader = cluster.leader_among(THREE).await;
    for name in THREE {
        cluster.net.set_old_version(&address(name), true);
    }
    wait_for_peer_format(&cluster, leader, THREE, 1).await;
    cluster.push(leader, 1, "job", 1.0).await;
    cluster.assert_converged(THREE).await;
    for name in THREE {
        cluster.stop(name).await;
        cluster.net.set_old_version(&address(name), false);
        cluster.start(name).await;
        cluster.until_ready(THREE).await;
    }
    let leader = cluster.leader_among(THREE).await;
    for name in THREE {
        wait_for_peer_format(&cluster, name, THREE, BatchFormat::NEWEST.number()).await;
    }
    assert_new_format_rejected(&cluster, "--storage.downgrade-window").await;
    cluster.push(leader, 2, "job", 2.0).await;
    cluster.assert_converged(THREE).await;
    for name in THREE {
        assert_eq!(applied_format(&cluster, name), Some(BatchFormat::V1), "{name}");
    }
}

#[test]
fn a_portable_snapshot_spreads_the_writers_over_its_items() {
    let key = [0; 16];
    let mut store = GroupStore::new(key);
    for entry in 1..=50_u32 {
        let mutations = (entry * 100..).take(100).map(|writer| Mutation {
            id: id(writer.into()),
            change: cumulative((writer, 1), WriterLimits::default()),
        });
        store.apply_entry(
            entry.into(),
            &Batch::new(UnixNanos(1), StateLimits::default(), mutations.collect()),
        );
    }
    let items: Vec<_> = store.view().portable_items(key).collect();
    let bytes: usize = items.iter().map(Vec::len).sum();
    let (mut new, mut old) = (Restore::new(key), Restore::new(key));
    for item in items {
        assert!(item.len() < bytes / 2);
        new.push_encoded(&item).unwrap();
        let item = crate::pb::internal::v1::Item::decode(&*item).unwrap();
        old.push(&item.key, &item.value).unwrap();
    }
    assert_eq!([new, old].map(|it| it.finish().unwrap().view().totals.writers), [5000, 0]);
}
