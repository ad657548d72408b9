//! Which format of log entries is written while a cluster is upgraded.

use std::time::Duration;

use super::cluster::{Cluster, THREE, address, eventually};
use super::{id, push, soon};
use crate::group::{BatchFormat, Change, Schedule, Selection};
use crate::raft::error::Unavailable;

/// The newest format that a replica has applied.
fn written(cluster: &Cluster, name: &str) -> Option<BatchFormat> {
    cluster.replica(name).running().unwrap().machine.newest_format()
}

/// Waits until a replica has heard which format others know.
async fn hears(cluster: &Cluster, at: &str, others: &[&str], format: u32) {
    let running = cluster.replica(at).running().unwrap();
    let node = |name: &&str| cluster.replica(name).state().identity.node;
    let others: Vec<u64> = others.iter().filter(|other| **other != at).map(node).collect();
    eventually("word of the others", || {
        let known = |node: &u64| running.peer_table.batch_format_max(*node) == Some(format);
        others.iter().all(known).then_some(())
    })
    .await;
}

/// Why every replica refuses what needs the newest format; a push with no more than a rule is taken.
async fn refuses_deadlines(cluster: &Cluster, why: &str) {
    let (hour, none) = (Duration::from_hours(1), Schedule::default());
    for (name, request) in THREE.iter().zip(100..) {
        let propose =
            async |change| cluster.replica(name).propose(id(request), change, soon()).await;
        let asked = push("job", 3.0).scheduled(Schedule { ttl: Some(hour), ..none });
        for change in [asked, Change::DeleteSelected(Selection::default())] {
            let told = propose(change).await;
            assert!(
                matches!(&told, Err(Unavailable::NotUpgraded(it)) if it.contains(why)),
                "{told:?}"
            );
        }
        propose(push("job", 3.0).scheduled(Schedule { ttl_by_rule: hour, ..none })).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_of_the_version_before_holds_deadlines_back() {
    let mut cluster = Cluster::of(THREE, 20_000).await;
    cluster.net.pass_for_old(&address("d"), true);
    cluster.add("d").await;
    let leader = cluster.leader_among(THREE).await;
    eventually("the fourth to run", || cluster.replica("d").running().ok()).await;
    hears(&cluster, leader, &["d"], 1).await;
    assert!(cluster.replica(leader).status().members.iter().any(|it| it.name == "d" && !it.voter));
    refuses_deadlines(&cluster, "the member d runs an older version").await;
}

/// One of three is of the version before, which can read all that is written until it is upgraded.
#[tokio::test(flavor = "multi_thread")]
async fn a_format_is_written_once_all_members_know_it() {
    let cluster = Cluster::of(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let old = *THREE.iter().find(|name| **name != leader).unwrap();
    cluster.net.pass_for_old(&address(old), true);
    hears(&cluster, leader, &[old], 1).await;
    refuses_deadlines(&cluster, &format!("the member {old} runs an older version")).await;
    for request in 1..=3 {
        cluster.push(old, request, "job", 1.0).await;
    }
    cluster.agree(THREE).await;
    for name in THREE {
        assert_eq!(written(&cluster, name), Some(BatchFormat::V1), "{name}");
        assert!(!cluster.replica(name).running().unwrap().machine.has_hash_key());
    }
    cluster.net.pass_for_old(&address(old), false);
    hears(&cluster, leader, THREE, 4).await;
    cluster.push(old, 4, "job", 2.0).await;
    cluster.agree(THREE).await;
    for name in THREE {
        assert_eq!(written(&cluster, name), Some(BatchFormat::NEWEST), "{name}");
        assert!(cluster.replica(name).running().unwrap().machine.has_hash_key());
    }
}

/// All have been upgraded, and can still go back.
#[tokio::test(flavor = "multi_thread")]
async fn until_the_window_ends_the_format_before_is_written() {
    let mut cluster = Cluster::of(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    for name in THREE {
        cluster.net.pass_for_old(&address(name), true);
    }
    hears(&cluster, leader, THREE, 1).await;
    cluster.push(leader, 1, "job", 1.0).await;
    cluster.agree(THREE).await;
    cluster.downgrade_window = Duration::from_hours(1);
    for name in THREE {
        cluster.stop(name).await;
        cluster.net.pass_for_old(&address(name), false);
        cluster.start(name).await;
        cluster.until_ready(THREE).await;
    }
    let leader = cluster.leader_among(THREE).await;
    for name in THREE {
        hears(&cluster, name, THREE, 4).await;
    }
    refuses_deadlines(&cluster, "--storage.downgrade-window").await;
    cluster.push(leader, 2, "job", 2.0).await;
    cluster.agree(THREE).await;
    for name in THREE {
        assert_eq!(written(&cluster, name), Some(BatchFormat::V1), "{name}");
    }
}
