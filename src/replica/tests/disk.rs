//! Disks that fail, are slow, or are removed under a running replica.

use std::fs;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use openraft::EntryPayload;
use openraft::storage::RaftLogStorageExt as _;
use openraft::vote::RaftLeaderId as _;
use tempfile::TempDir;
use tokio::time::timeout;

use super::cluster::{WAIT_TIMEOUT, eventually};
use super::{id, push, soon, start};
use crate::group::change::Mutation;
use crate::raft::log::backpressure;
use crate::raft::types::Entry;
use crate::raft::{LeaderId, LogId, LogStore};
use crate::storage::{DataDir, Identity, ManualHooks, ManualWriter, Options, RaftLog, Record};

/// Opens a log that writes only when the test drives the returned writer.
fn slow_log(dir: &TempDir) -> (Arc<RaftLog>, ManualWriter, LogStore) {
    let identity = Identity { cluster: [7; 16], node: 1, name: "a".to_owned() };
    let folder = Arc::new(DataDir::lock(dir.path()).unwrap());
    folder.initialise(&identity).unwrap();
    let (sender, receiver) = sync_channel(1);
    let take_over = Box::new(move |by_hand| sender.send(by_hand).unwrap());
    let by_hand = Some(ManualHooks { on_wake: Box::new(|| {}), on_open: take_over });
    let options = Options { manual_writer: by_hand, ..Options::default() };
    let (log, _) = RaftLog::open(&folder.raft_log(), &folder.high_water(), options).unwrap();
    let log = Arc::new(log);
    let store = LogStore::new(Arc::clone(&log), folder, identity);
    (log, receiver.recv().unwrap(), store)
}

/// Writes queued batches until `done` returns true.
fn drain(disk: &mut ManualWriter, done: impl Fn() -> bool) {
    while !done() {
        if let Some(waiting) = disk.take(usize::MAX) {
            assert!(disk.write_batch(waiting));
        }
    }
}

#[test]
fn a_full_queue_blocks_only_the_appending_task() {
    let dir = tempfile::tempdir().unwrap();
    let (log, mut disk, mut store) = slow_log(&dir);
    while !log.is_full() {
        log.append(Vec::new(), Box::new(|_| {}));
    }
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.worker_threads(1).enable_all().build().unwrap();
    let (sender, others_run) = sync_channel(1);
    let appending = runtime.spawn(async move {
        // The runtime has one worker, so this task runs only if the append yields.
        tokio::spawn(async move { sender.send(()).unwrap() });
        let log_id = LogId::new(LeaderId::new(1, 1).to_committed(), 0);
        store.blocking_append([Entry { log_id, payload: EntryPayload::Blank }]).await
    });
    others_run.recv_timeout(WAIT_TIMEOUT).expect("the append blocks other tasks");
    drain(&mut disk, || appending.is_finished());
    runtime.block_on(appending).unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_disk_applies_backpressure() {
    let dir = tempfile::tempdir().unwrap();
    let (log, mut disk, _store) = slow_log(&dir);
    let mut accepted = 0;
    for index in 0..64 {
        let capacity = backpressure::wait_for_capacity(&log);
        if timeout(Duration::from_millis(50), capacity).await.is_err() {
            break;
        }
        let bytes = vec![1; 4 << 20].into();
        log.append(vec![Record { index, bytes }], Box::new(|_| {}));
        accepted += 1;
    }
    assert_eq!(accepted, 4, "of 4 MiB each");
    drain(&mut disk, || log.backlog() == (0, 0));
    backpressure::wait_for_capacity(&log).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_snapshot_does_not_stop_the_replica() {
    let dir = tempfile::tempdir().unwrap();
    let replica = start(&dir, 5).await;
    let running = replica.running().unwrap();
    for n in 0..6 {
        replica.propose(Mutation::new(id(n), push("j", 1.0)), soon()).await.unwrap();
    }
    eventually("a snapshot", || running.snapshots.newest()).await;
    // Replace the directory with a file, so that no snapshot can be created.
    let folder = dir.path().join("data/snapshots");
    fs::rename(&folder, dir.path().join("away")).unwrap();
    fs::write(&folder, "").unwrap();
    for n in 10..20 {
        replica.propose(Mutation::new(id(n), push("j", 2.0)), soon()).await.unwrap();
    }
    eventually("a snapshot to fail", || running.snapshots.is_postponed().then_some(())).await;
    replica.propose(Mutation::new(id(20), push("j", 3.0)), soon()).await.unwrap();
    assert_eq!(replica.health().healthy, Ok(()));
    replica.shutdown().await.unwrap();
}

/// Writes to a removed directory are lost when the process exits.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_acknowledged_after_the_data_directory_is_removed() {
    for remove in [
        |data: &std::path::Path| fs::remove_dir_all(data).unwrap(),
        |data: &std::path::Path| fs::rename(data, data.with_extension("away")).unwrap(),
        |data: &std::path::Path| {
            // The directory is replaced by a copy.
            let copy = data.with_extension("copy");
            crate::storage::testing::copy_dir(data, &copy);
            fs::remove_dir_all(data).unwrap();
            fs::rename(copy, data).unwrap();
        },
    ] {
        let dir = tempfile::tempdir().unwrap();
        let replica = start(&dir, 1000).await;
        replica.propose(Mutation::new(id(1), push("j", 1.0)), soon()).await.unwrap();
        remove(&dir.path().join("data"));
        assert!(replica.propose(Mutation::new(id(2), push("j", 2.0)), soon()).await.is_err());
        let why = timeout(WAIT_TIMEOUT, replica.failed()).await.expect("the replica to fail");
        assert!(why.to_string().contains("while the replica was running"), "{why}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_fails_when_its_identity_file_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let replica = start(&dir, 1000).await;
    let identity = dir.path().join("data/IDENTITY");
    fs::remove_file(&identity).unwrap();
    let why =
        timeout(WAIT_TIMEOUT, replica.failed()).await.expect("the replica to fail").to_string();
    let line = format!("the data directory is missing: {}: it was removed", identity.display());
    assert!(why.starts_with(&line), "{why}");
}
