//! Keeps the state database close behind the applied state, on a thread of its own.
//!
//! The database spares a restart the replay of the log; it is never the only copy of anything.
//! So changes are collected and written some time after they were applied, each time as one atomic
//! batch together with the log entry that they reach, and trouble with the database never
//! holds up a push: it is set aside and written anew.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::group::View;
use crate::instrument::fault_injection::{self, Bug};
use crate::storage::{self, Folder, StateDb};

use super::last_applied::LastApplied;
use super::machine::Machine;

/// How long changes are collected before they are written.
const INTERVAL: Duration = Duration::from_millis(500);
/// Changes that are written at once. sled keeps a copy of a page for each until they are all written,
/// and what is freed then leaves holes between what stays.
const PIECE_CHANGES: usize = 512;
/// How many times the room that a write needs there must be to begin a database anew, so that it is not
/// given up again at once.
const ROOM_TO_BEGIN: u64 = 2;
/// How long a failed database is left alone before it is written anew.
const RECREATE_PAUSE: Duration = Duration::from_secs(10);
/// How many times its size sled may take on disk until it has cleaned up.
const WRITE_AMPLIFICATION: u64 = 3;
/// Bytes of the state that are encoded at once while it is written from scratch.
const REWRITE_BATCH_BYTES: usize = 1 << 20;
/// With more items than this to remove at once, the database is rewritten instead: that takes no memory for
/// their keys.
const REMOVED_ITEMS_MAX: usize = 100_000;
/// Orders waiting; they are rare, and each is answered or needs no answer.
const ORDERS_MAX: usize = 16;

/// The key of what is last applied among the state machine's own items.
pub(in crate::raft) const LAST_APPLIED_KEY: &[u8] = b"position";

enum Order {
    /// Write everything and make it durable.
    Checkpoint(oneshot::Sender<()>),
    /// The whole state was replaced.
    StartAnew,
    /// Write everything, make it durable and end.
    Stop,
}

/// The handle of the writing thread. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct StateWriter {
    orders: SyncSender<Order>,
    up: Arc<AtomicBool>,
    thread: Arc<Mutex<Option<JoinHandle<()>>>>,
}

impl StateWriter {
    /// Starts the thread. Without a database (`None`), one is written from scratch at once.
    pub(in crate::raft) fn start(
        db: Option<StateDb>,
        folder: Arc<Folder>,
        machine: Arc<Machine>,
        disk_free_min: u64,
    ) -> std::io::Result<StateWriter> {
        let (orders, incoming) = sync_channel(ORDERS_MAX);
        let up = Arc::new(AtomicBool::new(db.is_some()));
        let taken = machine.last_applied().index();
        let thread = Thread {
            db,
            folder,
            machine,
            pending: BTreeMap::new(),
            taken,
            disk_free_min,
            lacks_room: false,
            retry_at: Instant::now(),
            up: Arc::clone(&up),
        };
        let handle = std::thread::Builder::new()
            .name("state-db".to_owned())
            .spawn(move || thread.run(&incoming))?;
        Ok(StateWriter { orders, up, thread: Arc::new(Mutex::new(Some(handle))) })
    }

    /// Of a replica that has no state database.
    #[cfg(test)]
    pub(in crate::raft) fn absent() -> StateWriter {
        let (orders, _) = sync_channel(ORDERS_MAX);
        StateWriter { orders, up: Arc::default(), thread: Arc::default() }
    }

    /// Whether the database takes what it is given.
    pub(in crate::raft) fn is_up(&self) -> bool {
        self.up.load(Ordering::Relaxed)
    }

    /// Makes the database durable up to now; with the mistake that is left to chance.
    pub(super) async fn checkpoint(&self) {
        if !fault_injection::bug(Bug::PurgeBeforeSnapshot) {
            self.flushed().await;
        }
    }

    async fn flushed(&self) {
        let (done, finished) = oneshot::channel();
        if self.orders.try_send(Order::Checkpoint(done)).is_ok() {
            // An error means that the thread has ended, which leaves nothing to wait for.
            let _ended = finished.await;
        }
    }

    /// Writes the database from scratch, since the state was replaced.
    pub(super) fn start_anew(&self) {
        // The channel is only full or closed when the thread is about to write or gone.
        let _full = self.orders.try_send(Order::StartAnew);
    }

    /// Writes what is left, makes it durable and ends the thread.
    pub(in crate::raft) fn stop(&self) {
        let _gone = self.orders.send(Order::Stop);
        let handle = self.thread.lock().take();
        if let Some(handle) = handle {
            // A panic of the thread has already been reported and has aborted the process.
            let _ended = handle.join();
        }
    }
}

struct Thread {
    db: Option<StateDb>,
    folder: Arc<Folder>,
    machine: Arc<Machine>,
    /// Items that the database does not have yet, by key.
    pending: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// The log index that the database and what is pending add up to.
    taken: Option<u64>,
    /// Free disk space that is left to the log.
    disk_free_min: u64,
    /// Whether it was said that the disk has no room for the database.
    lacks_room: bool,
    retry_at: Instant,
    up: Arc<AtomicBool>,
}

impl Thread {
    fn run(mut self, orders: &Receiver<Order>) {
        loop {
            let order = orders.recv_timeout(INTERVAL);
            if matches!(order, Ok(Order::StartAnew)) {
                self.db = None;
                self.retry_at = Instant::now();
            }
            self.write();
            match order {
                Ok(Order::Checkpoint(done)) => {
                    self.flush();
                    let _gone = done.send(());
                }
                Ok(Order::Stop) | Err(RecvTimeoutError::Disconnected) => return self.flush(),
                Ok(Order::StartAnew) | Err(RecvTimeoutError::Timeout) => {}
            }
        }
    }

    fn write(&mut self) {
        let Some(db) = &mut self.db else {
            // The next one begins with the whole state.
            drop(self.machine.take_changes());
            return self.recreate();
        };
        if self.machine.last_applied().index() != self.taken {
            let changes = self.machine.take_changes();
            if changes.dirty.removed_in_bulk() > REMOVED_ITEMS_MAX {
                drop(changes);
                (self.db, self.retry_at) = (None, Instant::now());
                return self.recreate();
            }
            self.pending.extend(changes.dirty.into_items());
            self.pending.extend([last_applied_item(&changes.last_applied)]);
            self.taken = changes.last_applied.index();
        }
        let written = if self.pending.is_empty() {
            db.tidy()
        } else {
            let bytes = self.pending.values().flatten().map(Vec::len).sum::<usize>() as u64;
            // sled writes a small item together with its neighbours, which may be all there is.
            let bytes = bytes.saturating_add(self.machine.view().state_bytes());
            if !self.has_room(bytes) {
                return self.remove();
            }
            let Some(db) = &mut self.db else { return };
            let mut pieces = pieces(std::mem::take(&mut self.pending)).into_iter();
            pieces.try_for_each(|piece| db.write(piece))
        };
        if let Err(err) = written {
            self.give_up(&err);
        }
    }

    fn flush(&mut self) {
        if let Some(db) = &mut self.db
            && let Err(err) = db.flush()
        {
            self.give_up(&err);
        }
    }

    fn give_up(&mut self, err: &storage::Error) {
        // Without its folder the whole replica ends, and says so.
        if self.folder.check_in_place().is_ok() {
            tracing::error!(
                err = %err,
                retry_seconds = RECREATE_PAUSE.as_secs(),
                "the state database failed and will be written anew; no push is affected"
            );
        }
        self.remove();
    }

    /// Goes on without a database, and without anything kept in memory for it.
    fn remove(&mut self) {
        self.db = None;
        self.pending.clear();
        // What has failed for want of space must not keep the space that the next one needs.
        if let Err(err) = StateDb::discard(&self.folder) {
            tracing::warn!(err = %err, "the failed state database cannot be removed");
        }
        self.retry_at = Instant::now() + RECREATE_PAUSE;
        self.up.store(false, Ordering::Relaxed);
    }

    fn recreate(&mut self) {
        if Instant::now() < self.retry_at {
            return;
        }
        // What nobody reads any more must not keep the space that the new one needs.
        if let Err(err) = StateDb::discard(&self.folder) {
            return self.give_up(&err);
        }
        if !self.has_room(self.machine.view().state_bytes().saturating_mul(ROOM_TO_BEGIN)) {
            self.retry_at = Instant::now() + RECREATE_PAUSE;
            return;
        }
        let mut db = match StateDb::rewrite(&self.folder) {
            Ok(db) => db,
            Err(err) => return self.give_up(&err),
        };
        let (view, last_applied) = self.machine.restart_changes();
        match write_all(&mut db, &view, &last_applied) {
            Ok(()) => {
                self.db = Some(db);
                self.pending.clear();
                self.taken = last_applied.index();
                self.up.store(true, Ordering::Relaxed);
                if std::mem::take(&mut self.lacks_room) {
                    tracing::info!("the disk has room for the state database again");
                }
            }
            Err(err) => self.give_up(&err),
        }
    }

    /// Whether the disk can take `bytes` of the state, which sled may write several times over, and leave
    /// the log its reserve. That it cannot is said once.
    fn has_room(&mut self, bytes: u64) -> bool {
        let needed = self.disk_free_min.saturating_add(bytes.saturating_mul(WRITE_AMPLIFICATION));
        // Whether a disk that does not tell takes anything, the next write shows.
        let free = self.folder.free_bytes().unwrap_or(u64::MAX);
        if free < needed && !std::mem::replace(&mut self.lacks_room, true) {
            tracing::warn!(
                free,
                needed,
                "no disk space for the state database: it is left out until there is; no push is \
                 affected, and a start takes longer"
            );
        }
        free >= needed
    }
}

/// Cuts changes into pieces that are written one after the other. With more than one, what is last
/// applied is gone from the first to the last, so that nobody takes a part for the whole.
fn pieces(mut changes: BTreeMap<Vec<u8>, Option<Vec<u8>>>) -> Vec<Vec<storage::Change>> {
    let last_applied = changes.remove_entry(LAST_APPLIED_KEY);
    let no_last_applied = (LAST_APPLIED_KEY.to_vec(), None);
    let parts = changes.len().div_ceil(PIECE_CHANGES);
    let mut changes = Some(no_last_applied).filter(|_| parts > 1).into_iter().chain(changes);
    let part = || changes.by_ref().take(PIECE_CHANGES).collect::<Vec<_>>();
    let mut pieces: Vec<_> = std::iter::repeat_with(part).take_while(|p| !p.is_empty()).collect();
    match pieces.last_mut() {
        Some(last) => last.extend(last_applied),
        None => pieces.push(last_applied.into_iter().collect()),
    }
    pieces
}

/// Writes the whole state, a bounded piece at a time, and what is last applied at the end: whoever opens
/// a database without it knows that it was not finished.
pub(in crate::raft) fn write_all(
    db: &mut StateDb,
    view: &View,
    last_applied: &LastApplied,
) -> Result<(), storage::Error> {
    let (mut piece, mut bytes) = (Vec::new(), 0);
    for item in view.items() {
        bytes += item.key.len() + item.value.len();
        piece.push((item.key.into(), Some(item.value.into())));
        if bytes >= REWRITE_BATCH_BYTES {
            db.write(std::mem::take(&mut piece))?;
            bytes = 0;
        }
    }
    piece.push(last_applied_item(last_applied));
    db.write(piece)
}

fn last_applied_item(last_applied: &LastApplied) -> storage::Change {
    (LAST_APPLIED_KEY.to_vec(), Some(last_applied.encode().into()))
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId as _;

    use super::*;
    use crate::group::{Batch, GroupStore, Mutation, StateLimits, Terms};
    use crate::raft::tests::{id, push};
    use crate::raft::types::{Command, Entry, LeaderId, LogId};
    use crate::telemetry::Metrics;
    use crate::time::clock::UnixNanos;

    /// Whatever comes and goes while the disk has no room for the database.
    #[test]
    fn without_room_nothing_is_kept_for_the_database() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Arc::new(Folder::lock(dir.path()).unwrap());
        let store = GroupStore::new([7; 16]);
        let machine = Arc::new(Machine::new(store, LastApplied::default(), Metrics::new()));
        let apply = |index| {
            let mutations = vec![Mutation { id: id(index), change: push(&index.to_string(), 1.0) }];
            let terms = Terms::new(UnixNanos(1), StateLimits::default());
            let batch = Batch { terms, mutations };
            let log_id = LogId::new(LeaderId::new(1, 1).to_committed(), index);
            let payload = EntryPayload::Normal(Command::from(batch.encode()));
            machine.apply(&Entry { log_id, payload }).unwrap();
        };
        let mut thread = Thread {
            db: Some(StateDb::rewrite(&folder).unwrap()),
            folder,
            machine: Arc::clone(&machine),
            pending: BTreeMap::new(),
            taken: None,
            disk_free_min: u64::MAX,
            lacks_room: false,
            retry_at: Instant::now(),
            up: Arc::new(AtomicBool::new(true)),
        };
        for index in 1..5 {
            apply(index);
            thread.write();
            assert!(thread.db.is_none() && thread.pending.is_empty() && thread.lacks_room);
            assert!(!thread.up.load(Ordering::Relaxed));
            assert!(!dir.path().join("state").exists());
            // Beside what is always there.
            assert_eq!(machine.take_changes().dirty.into_items().len(), 1);
        }
        (thread.disk_free_min, thread.retry_at) = (0, Instant::now());
        thread.write();
        assert!(thread.db.is_some() && thread.up.load(Ordering::Relaxed) && !thread.lacks_room);
    }

    type Changes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

    #[test]
    fn a_part_of_the_changes_never_says_what_is_applied() {
        let before = BTreeMap::from([(LAST_APPLIED_KEY.to_vec(), vec![1])]);
        for count in [0, 1, PIECE_CHANGES, PIECE_CHANGES + 1, 3 * PIECE_CHANGES] {
            let items = (0..count).map(|i| (format!("z{i:05}").into_bytes(), Some(vec![3])));
            let last_applied = (LAST_APPLIED_KEY.to_vec(), Some(vec![2]));
            let changes: Changes = items.chain([last_applied]).collect();
            let (mut db, pieces) = (before.clone(), pieces(changes.clone()));
            let last = pieces.len() - 1;
            for (at, piece) in pieces.into_iter().enumerate() {
                assert!(piece.len() <= PIECE_CHANGES + 1);
                for (key, value) in piece {
                    match value {
                        Some(value) => drop(db.insert(key, value)),
                        None => drop(db.remove(&key)),
                    }
                }
                assert_eq!(db.contains_key(LAST_APPLIED_KEY), at == last);
            }
            let written: Changes = db.into_iter().map(|(key, value)| (key, Some(value))).collect();
            assert_eq!(written, changes);
        }
    }
}
