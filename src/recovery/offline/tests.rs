//! Tests of inspecting, restoring and recovering a replica's data.

use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;

use tempfile::TempDir;

use super::*;
use crate::api::cluster::hex;
use crate::group::View;
use crate::group::change::Mutation;
use crate::replica::Replica;
use crate::replica::tests::{id, push, read_latest, shut_down, soon, start};

/// Starts a replica with some groups, a few only in its log, and exports a snapshot file.
async fn replica_and_file(dir: &TempDir) -> (Replica, PathBuf) {
    let replica = start(dir, 5).await;
    for n in 0..17 {
        replica.propose(Mutation::new(id(n), push(&format!("job{n}"), 1.0)), soon()).await.unwrap();
    }
    let path = dir.path().join("file");
    let mut exported = replica.export(soon()).await.unwrap();
    let mut file = File::create(&path).unwrap();
    while let Some(block) = exported.blocks.recv().await {
        file.write_all(&block).unwrap();
    }
    (replica, path)
}

fn texts(view: &View) -> Vec<u8> {
    view.exposition(&[], crate::exposition::negotiate::negotiate(""), false).to_vec()
}

fn forcing(force: bool) -> RestoreOptions {
    RestoreOptions { force, replace_cluster: false }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_snapshot_file_becomes_a_new_cluster() {
    let (dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (replica, file) = replica_and_file(&dir).await;
    let old = read_latest(&replica).await;
    let inspected = inspect(&file).unwrap();
    assert_eq!(inspected.summary.digest, old.view.digest());
    assert_eq!((inspected.summary.index, inspected.summary.groups), (old.index, 17));
    assert_eq!(inspected.summary.cluster.unwrap(), *replica.cluster_id());
    assert_eq!(inspected.summary.members.len(), 1);

    let data = other.path().join("data");
    let made = restore(&file, &data, "new", forcing(false)).unwrap();
    assert_ne!(Some(made.cluster), inspected.summary.cluster);
    assert_ne!(made.summary.digest, old.view.digest(), "the digest is keyed by the cluster");
    assert_eq!(made.set_aside, None);
    let restored = start(&other, 5).await;
    let read = read_latest(&restored).await;
    assert!(read.index > old.index && read.term > old.term);
    assert_eq!(read.view.groups().count(), 17);
    assert!(texts(&read.view) == texts(&old.view));
    assert_eq!(restored.name(), "new");
    // The restored replica still deduplicates old request ids, and accepts new ones.
    restored.propose(Mutation::new(id(3), push("again", 2.0)), soon()).await.unwrap();
    restored.propose(Mutation::new(id(100), push("more", 2.0)), soon()).await.unwrap();
    assert_eq!(read_latest(&restored).await.view.group_count(), 18);
    shut_down(restored, &other).await;

    let err = restore(&file, &data, "new", forcing(false)).unwrap_err();
    assert!(matches!(err, Error::Occupied { .. }), "{err}");
    let made = restore(&file, &data, "newer", forcing(true)).unwrap();
    assert!(made.set_aside.unwrap().join("IDENTITY").exists());
    let restored = start(&other, 5).await;
    assert_eq!(read_latest(&restored).await.view.group_count(), 17);
    shut_down(restored, &other).await;
    shut_down(replica, &dir).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn any_flipped_bit_of_a_file_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    let (replica, file) = replica_and_file(&dir).await;
    let good = std::fs::read(&file).unwrap();
    for offset in (0..good.len()).step_by(7) {
        let mut bad = good.clone();
        bad[offset] ^= 1 << (offset % 8);
        std::fs::write(&file, bad).unwrap();
        assert!(inspect(&file).is_err(), "{offset}");
        let data = dir.path().join("other");
        assert!(restore(&file, &data, "x", forcing(false)).is_err() && !data.exists(), "{offset}");
    }
    std::fs::write(&file, &good[..good.len() - 1]).unwrap();
    assert!(inspect(&file).is_err());
    shut_down(replica, &dir).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovered_disk_becomes_a_new_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let (replica, _) = replica_and_file(&dir).await;
    let (old, status) = (read_latest(&replica).await, replica.status());
    let data = dir.path().join("data");
    assert!(OfflineReplica::read(&data).is_err(), "a running replica has locked it");
    shut_down(replica, &dir).await;

    let offline = OfflineReplica::read(&data).unwrap();
    assert_eq!(offline.summary.digest, old.view.digest());
    assert_eq!(hex(offline.identity.cluster), status.info.cluster_id);
    assert!(offline.summary.index >= old.index && offline.committed <= offline.summary.index);
    drop(offline);
    let made = OfflineReplica::read(&data).unwrap().force_new_cluster().unwrap();
    assert_ne!(hex(made.cluster), status.info.cluster_id);
    assert_ne!(made.node, status.members[0].id);
    assert!(made.set_aside.unwrap().join("raft-log").exists());
    let replica = start(&dir, 5).await;
    let new = read_latest(&replica).await;
    assert!(texts(&new.view) == texts(&old.view));
    assert!(new.term > old.term);
    replica.propose(Mutation::new(id(100), push("more", 2.0)), soon()).await.unwrap();
    shut_down(replica, &dir).await;
    let empty = tempfile::tempdir().unwrap();
    assert!(matches!(OfflineReplica::read(empty.path()), Err(Error::NothingToRecover { .. })));
}
