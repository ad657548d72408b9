//! The log store and the state store, tested with openraft's suite and for recovery.

use std::sync::Arc;

use openraft::storage::{RaftLogStorage as _, RaftLogStorageExt as _};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::vote::RaftLeaderId as _;
use openraft::{EntryPayload, RaftLogReader as _};
use proptest::prelude::ProptestConfig;
use tempfile::TempDir;

use super::{id, push, storage_in};
use crate::group::change::{Batch, Change, Mutation};
use crate::group::tests::large;
use crate::group::{GroupStore, StateLimits};
use crate::instrument::testing::{peak_of_process, ran_in_own_process};
use crate::raft::log::store::read_bytes_max;
use crate::raft::state::pieces::write_all;
use crate::raft::types::{Entry, TypeConfig};
use crate::raft::{Command, LastApplied, LeaderId, LogId, LogStore, StateStore, Vote};
use crate::recovery::{Recovered, content};
use crate::storage::{DataDir, Identity, StateDb};
use crate::telemetry::Metrics;
use crate::time::clock::UnixNanos;

struct Stores;

impl StoreBuilder<TypeConfig, LogStore, StateStore, (TempDir, Arc<DataDir>)> for Stores {
    async fn build(
        &self,
    ) -> Result<((TempDir, Arc<DataDir>), LogStore, StateStore), openraft::StorageError<TypeConfig>>
    {
        let folder = tempfile::tempdir().unwrap();
        // The suite carries snapshots from one store to another: all belong to one cluster.
        let identity = Identity { cluster: [7; 16], node: 1, name: "a".to_owned() };
        let storage = storage_in(&folder);
        let lock = Arc::new(DataDir::lock(&storage.path).unwrap());
        lock.initialise(&identity).unwrap();
        let recovered = Recovered::open(lock, identity, &storage, &Metrics::new()).unwrap();
        let state_store = recovered.state_store();
        let log = state_store.log.clone();
        Ok(((folder, recovered.data_dir), log, state_store))
    }
}

#[test]
#[ignore = "slow"]
fn the_stores_pass_the_suite_of_openraft() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(Suite::test_all(Stores)).unwrap();
}

/// If the requested entries have been compacted, the log returns none rather than later ones.
#[tokio::test(flavor = "multi_thread")]
async fn entries_after_a_purged_range_are_not_sent() {
    let (_folder, mut log, _) = Stores.build().await.unwrap();
    let id = |index| LogId::new(LeaderId::new(1, 1).to_committed(), index);
    let blank = |index| Entry { log_id: id(index), payload: EntryPayload::Blank };
    let entries: Vec<Entry> = (0..10).map(blank).collect();
    log.blocking_append(entries).await.unwrap();
    let first = async |log: &mut LogStore, start| {
        let entries = log.limited_get_log_entries(start, 10).await.unwrap();
        entries.first().map(|entry| entry.log_id.index)
    };
    assert_eq!(first(&mut log, 2).await, Some(2));
    log.purge(id(4)).await.unwrap();
    // The writer thread works in order, so the purge is done once this vote is saved.
    log.save_vote(&Vote::new(1, 1)).await.unwrap();
    assert_eq!([first(&mut log, 2).await, first(&mut log, 5).await], [None, Some(5)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn large_batches_wait_in_the_log_until_they_are_applied() {
    let (_folder, mut log, _) = Stores.build().await.unwrap();
    let entry = |(index, bytes)| Entry {
        log_id: LogId::new(LeaderId::new(1, 1).to_committed(), index),
        payload: EntryPayload::Normal(Command::from(bytes::Bytes::from(vec![1; bytes]))),
    };
    // The last one pushes the others out of the cache.
    let entries: Vec<Entry> = (0..).zip([10, 1 << 20, 0, 5 << 20]).map(entry).collect();
    log.blocking_append(entries.clone()).await.unwrap();
    let waiting: Vec<Entry> =
        futures_util::TryStreamExt::try_collect(log.entries_stream(0..4).await).await.unwrap();
    assert!(waiting == (0..).zip([10, 0, 0, 0]).map(entry).collect::<Vec<_>>());
    for (waiting, complete) in waiting.into_iter().zip(entries) {
        assert!(log.with_batch(waiting).await.unwrap() == complete);
    }
    log.with_batch(entry((4, 0))).await.unwrap_err();
}

#[test]
#[ignore = "slow"]
fn the_replay_at_a_start_allocates_no_more_than_the_entries_did() {
    if ran_in_own_process() {
        return;
    }
    let config = ProptestConfig { max_shrink_iters: 0, ..ProptestConfig::with_cases(3) };
    proptest::proptest!(config, |(recipes in proptest::collection::vec(large::changes(), 12))| {
        // Repeated pushes grow the log, but not the state.
        let repeats = large::large_groups().skip(6).take(1).flat_map(|it| vec![it; 20]);
        let changes = large::large_groups().chain(repeats);
        let [applied, replayed] = peaks(changes.chain(recipes.iter().map(large::Recipe::build)));
        assert!(replayed <= applied + 2 * read_bytes_max(), "{replayed} > {applied}");
    });
}

/// The peak memory of applying each change as it arrives, and that of replaying them from the disk.
fn peaks(changes: impl Iterator<Item = Change>) -> [usize; 2] {
    let at = |index| LogId::new(LeaderId::new(1, 1).to_committed(), index);
    let entry = |(index, change)| {
        let mutations = vec![Mutation::new(id(index), change)];
        let batch = Batch::new(UnixNanos(1), StateLimits::default(), mutations);
        Entry { log_id: at(index), payload: EntryPayload::Normal(Command::from(batch.encode())) }
    };
    let blank = Entry { log_id: at(0), payload: EntryPayload::Blank };
    let entries: Vec<_> = [blank].into_iter().chain((1..).zip(changes).map(entry)).collect();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let ((dir, lock), mut log, live) = runtime.block_on(Stores.build()).unwrap();
    live.writer.stop();
    let applied = peak_of_process(|| {
        for entry in &entries {
            live.machine.apply(entry).unwrap();
        }
    });
    runtime.block_on(log.blocking_append(entries.clone())).unwrap();
    let digest = live.machine.view().digest();
    drop((log, live));

    let (_context, identity) = (runtime.enter(), lock.identity().unwrap().unwrap());
    let recovered = Recovered::open(lock, identity, &storage_in(&dir), &Metrics::new()).unwrap();
    let mut started = recovered.state_store();
    started.writer.stop();
    let mut log = started.log.clone();
    runtime.block_on(log.save_committed(entries.last().map(|it| it.log_id))).unwrap();
    let mut start = openraft::StorageHelper::new(&mut log, &mut started).with_id(1);
    let replayed = peak_of_process(|| drop(runtime.block_on(start.get_initial_state()).unwrap()));
    assert_eq!(started.machine.view().digest(), digest);
    [applied, replayed]
}

/// openraft applies the log up to the commit hint, so the hint is valid only if that entry exists.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_hint_that_does_not_match_the_log_is_ignored() {
    let (_folder, mut log, _) = Stores.build().await.unwrap();
    let id = |term, index| LogId::new(LeaderId::new(term, 1).to_committed(), index);
    let blank = |index| Entry { log_id: id(1, index), payload: EntryPayload::Blank };
    log.blocking_append((0..10).map(blank).collect::<Vec<Entry>>()).await.unwrap();
    for (hint, is_valid) in [(id(1, 9), true), (id(1, 10), false), (id(2, 9), false)] {
        log.save_committed(Some(hint)).await.unwrap();
        assert_eq!(log.read_committed().await.unwrap(), is_valid.then_some(hint));
    }
    log.save_committed(Some(id(1, 4))).await.unwrap();
    log.purge(id(1, 4)).await.unwrap();
    assert_eq!(log.read_committed().await.unwrap(), None);
}

/// A rewrite takes several batches, and is ignored if it stops before the last one.
#[test]
#[ignore = "slow"]
fn a_rewritten_state_database_counts_only_once_it_is_finished() {
    let mut store = GroupStore::new([7; 16]);
    let job = |n: u64| format!("{n}{}", "x".repeat(50_000));
    let pushes = (0..40).map(|n| Mutation::new(id(n), push(&job(n), 1.0)));
    let mutations = pushes.collect();
    store.apply_entry(1, &Batch::new(UnixNanos(1), StateLimits::default(), mutations));
    let view = store.view();
    let last_applied = LastApplied::default();

    let dir = tempfile::tempdir().unwrap();
    let folder = DataDir::lock(dir.path()).unwrap();
    let mut db = StateDb::recreate(&folder).unwrap();
    write_all(&mut db, &view, &last_applied, || false).unwrap();
    drop(db);
    let (db, checkpoint) = content::load_state(&folder, [7; 16]).unwrap();
    assert_eq!(checkpoint.unwrap().store.view().digest(), view.digest());
    drop(db);

    let mut db = StateDb::recreate(&folder).unwrap();
    let mut pieces = 0..;
    write_all(&mut db, &view, &last_applied, || pieces.next() == Some(1)).unwrap_err();
    db.flush().unwrap();
    drop(db);
    let (db, checkpoint) = content::load_state(&folder, [7; 16]).unwrap();
    assert!(db.is_none() && checkpoint.is_none(), "without a last applied id it is rebuilt");
}

/// Entries are applied once a quorum has them, so after a crash the state may be ahead of the log, and
/// the log may end with what was never committed.
#[tokio::test(flavor = "multi_thread")]
async fn a_log_that_lags_behind_the_state_follows_it() {
    let at = |term, index| LogId::new(LeaderId::new(term, 1).to_committed(), index);
    for applied in [at(1, 9), at(2, 3)] {
        let ((folder, lock), mut log, parts) = Stores.build().await.unwrap();
        let entry = |index| Entry { log_id: at(1, index), payload: EntryPayload::Blank };
        log.blocking_append((0..6).map(entry).collect::<Vec<_>>()).await.unwrap();
        parts.writer.stop();
        drop((log, parts));
        let mut db = StateDb::recreate(&lock).unwrap();
        let last_applied = LastApplied { log_id: Some(applied), ..LastApplied::default() };
        write_all(&mut db, &GroupStore::new([7; 16]).view(), &last_applied, || false).unwrap();
        db.flush().unwrap();
        drop(db);

        // Round 1 has nothing to repair. Round 2 must recreate the lost snapshot, without which a
        // follower that lacks compacted entries could not catch up.
        for round in 0..3 {
            let identity = lock.identity().unwrap().unwrap();
            let storage = storage_in(&folder);
            let recovered =
                Recovered::open(Arc::clone(&lock), identity, &storage, &Metrics::new()).unwrap();
            let mut log = LogStore::new(
                Arc::clone(&recovered.log),
                Arc::clone(&recovered.data_dir),
                recovered.identity.clone(),
            );
            let state = log.get_log_state().await.unwrap();
            assert_eq!(
                (state.last_log_id, state.last_purged_log_id),
                (Some(applied), Some(applied))
            );
            let snapshot = recovered.snapshots.newest().unwrap();
            assert_eq!(snapshot.index, applied.index);
            if round == 1 {
                std::fs::remove_file(&snapshot.path).unwrap();
            }
            assert_eq!(recovered.machine.last_applied().log_id, Some(applied));
            drop(log);
            recovered.close();
        }
    }
}

/// Peers compare only committed entries, and a leader may overwrite the others.
#[tokio::test(flavor = "multi_thread")]
async fn an_applied_entry_counts_as_committed_without_a_commit_hint() {
    let at = |index| LogId::new(LeaderId::new(1, 1).to_committed(), index);
    let ((dir, lock), mut log, parts) = Stores.build().await.unwrap();
    let entry = |index| Entry { log_id: at(index), payload: EntryPayload::Blank };
    log.blocking_append((0..6).map(entry).collect::<Vec<_>>()).await.unwrap();
    parts.writer.stop();
    drop((log, parts));
    let mut db = StateDb::recreate(&lock).unwrap();
    let last_applied = LastApplied { log_id: Some(at(4)), ..LastApplied::default() };
    write_all(&mut db, &GroupStore::new([7; 16]).view(), &last_applied, || false).unwrap();
    db.flush().unwrap();
    drop(db);

    let identity = lock.identity().unwrap().unwrap();
    let recovered = Recovered::open(lock, identity, &storage_in(&dir), &Metrics::new()).unwrap();
    assert_eq!(crate::raft::known_committed(&recovered.log).unwrap(), Some(at(4)));
    recovered.close();
}
