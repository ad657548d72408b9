//! Keeps the state database close behind the applied state, on a thread of its own.
//!
//! The database only spares a restart the replay of the log; it is never the only copy of anything. So
//! changes are written some time after they were applied, together with the log position they reach. A
//! database failure never blocks a push: the database is discarded and rebuilt.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::machine::Machine;
use super::pacing::{INTERVAL_MIN, is_write_due};
use super::pieces::{PIECE_BYTES, WriteError, write_all, write_changes};
use super::snapshots::Snapshots;
use crate::instrument::fault_injection::{self, Bug};
use crate::memory::Limit;
use crate::raft::error::Error;
use crate::storage::{DataDir, StateDb};
use crate::{memory, storage};

/// A rebuild needs this multiple of the disk space of a write, so that it is not discarded again at once.
const REBUILD_SPACE_FACTOR: u64 = 2;
/// Pause before a failed database is rebuilt.
const RECREATE_PAUSE: Duration = Duration::from_secs(10);
/// The database is rebuilt once it exceeds this multiple of the state, plus [`SLACK_BYTES`].
const WRITE_AMPLIFICATION: u64 = 3;
const SLACK_BYTES: u64 = 32 << 20;
/// With more items than this to remove at once, the database is rewritten instead: that takes no memory for
/// their keys.
const REMOVED_ITEMS_MAX: u64 = 100_000;
/// After a write, sled's cache may keep one of this many parts of the state's memory, or this many bytes.
const CACHE_PARTS: u64 = 32;
const CACHE_BYTES_MIN: u64 = 8 << 20;
/// The capacity of the command queue. Commands are rare.
const COMMANDS_MAX: usize = 16;

enum WriterCommand {
    /// Write everything and make it durable.
    Checkpoint(oneshot::Sender<()>),
    /// Close the database, and rebuild it once the entire state is replaced.
    Rebuild { closed: SyncSender<()>, replaced: Receiver<()> },
    /// Write everything, make it durable and exit.
    Stop,
}

/// The handle of the writing thread. Cheap to clone.
#[derive(Clone)]
pub(crate) struct StateWriter {
    commands: SyncSender<WriterCommand>,
    up: Arc<AtomicBool>,
    /// Whether the state is about to be replaced.
    is_obsolete: Arc<AtomicBool>,
    thread: Arc<Mutex<Option<JoinHandle<()>>>>,
}

impl StateWriter {
    /// Starts the thread. Without a database (`None`), one is written from scratch at once.
    pub(crate) fn start(
        db: Option<StateDb>,
        data_dir: Arc<DataDir>,
        machine: Arc<Machine>,
        snapshots: Arc<Snapshots>,
        disk_free_min: u64,
    ) -> Result<StateWriter, Error> {
        data_dir.create_ballast();
        let (commands, incoming) = sync_channel(COMMANDS_MAX);
        let up = Arc::new(AtomicBool::new(db.is_some()));
        let written_index = machine.last_applied().index();
        let thread = Thread {
            db,
            data_dir,
            machine,
            snapshots,
            written_index,
            measured_index: None,
            overhead: 0,
            disk_free_min,
            lacks_space: false,
            lacks_memory: None,
            retry_at: Instant::now(),
            up: Arc::clone(&up),
            is_obsolete: Arc::default(),
        };
        let is_obsolete = Arc::clone(&thread.is_obsolete);
        let builder = std::thread::Builder::new().name("state-db".to_owned());
        let handle = builder.spawn(move || thread.run(&incoming)).map_err(|err| {
            Error::Failed(format!(
                "cannot start a thread: {err}; check the limits on processes and memory"
            ))
        })?;
        Ok(StateWriter { commands, up, is_obsolete, thread: Arc::new(Mutex::new(Some(handle))) })
    }

    /// A writer without a thread or database.
    #[cfg(test)]
    pub(crate) fn absent() -> StateWriter {
        let (up, is_obsolete, thread) = Default::default();
        StateWriter { commands: sync_channel(COMMANDS_MAX).0, up, is_obsolete, thread }
    }

    /// Whether the database is working.
    pub(crate) fn is_up(&self) -> bool {
        self.up.load(Ordering::Relaxed)
    }

    /// Makes everything applied so far durable in the database. Reports no failure, and is skipped
    /// if the command queue is full or a test injects a bug.
    pub(super) async fn checkpoint(&self) {
        if fault_injection::bug(Bug::PurgeBeforeSnapshot) {
            return;
        }
        let (done, finished) = oneshot::channel();
        if self.commands.try_send(WriterCommand::Checkpoint(done)).is_ok() {
            // An error means that the thread has ended, which leaves nothing to wait for.
            let _ended = finished.await;
        }
    }

    /// Stops rebuilding the database, which can take minutes, until [`Self::rebuild_after`] is called.
    pub(super) fn cancel_rebuild(&self) {
        self.is_obsolete.store(true, Ordering::Relaxed);
    }

    /// Closes the database, calls `replace`, and then has the database rebuilt from the new state. Blocks.
    ///
    /// A write holds the old state, and the database's checksums keep its pages from being released.
    pub(super) fn rebuild_after(
        &self,
        replace: impl FnOnce() -> std::io::Result<()>,
    ) -> std::io::Result<()> {
        let ((closed, is_closed), (resume, replaced)) = (sync_channel(1), sync_channel(1));
        // The errors mean that the thread has ended.
        drop(self.commands.send(WriterCommand::Rebuild { closed, replaced }));
        let _ended = is_closed.recv();
        replace()?;
        let _ended = resume.send(());
        Ok(())
    }

    /// Writes the remaining changes, makes them durable and joins the thread.
    pub(crate) fn stop(&self) {
        let _gone = self.commands.send(WriterCommand::Stop);
        let handle = self.thread.lock().take();
        if let Some(handle) = handle {
            // A panic of the thread has already been reported and has aborted the process.
            let _ended = handle.join();
        }
    }
}

/// The state of the writing thread.
struct Thread {
    db: Option<StateDb>,
    data_dir: Arc<DataDir>,
    machine: Arc<Machine>,
    snapshots: Arc<Snapshots>,
    /// The log index that the database has reached.
    written_index: Option<u64>,
    /// The value of `written_index` when the database's size was last checked.
    measured_index: Option<u64>,
    /// By how much the last rebuild exceeded twice the state. Another one would not free that.
    overhead: u64,
    /// Free disk space that is reserved for the log.
    disk_free_min: u64,
    /// Whether the lack of disk space has been logged.
    lacks_space: bool,
    /// The memory for want of which the database is disabled.
    lacks_memory: Option<u64>,
    retry_at: Instant,
    up: Arc<AtomicBool>,
    is_obsolete: Arc<AtomicBool>,
}

impl Thread {
    fn run(mut self, commands: &Receiver<WriterCommand>) {
        // An early write would compete with the replay of the log. It takes about 1 ns for each byte.
        let loaded_bytes = self.db.as_ref().map_or(0, |_| self.machine.state_bytes());
        let mut write_time = Duration::from_nanos(loaded_bytes);
        loop {
            let command = self.wait(commands, write_time);
            if let Ok(WriterCommand::Rebuild { closed, replaced }) = &command {
                self.db = None;
                self.is_obsolete.store(false, Ordering::Relaxed);
                // After a failure the replica exits, and its next start needs the old files.
                if closed.send(()).is_err() || replaced.recv().is_err() {
                    return;
                }
                self.retry_at = Instant::now();
            }
            let start = Instant::now();
            self.write();
            write_time = start.elapsed();
            if !matches!(command, Ok(WriterCommand::Stop) | Err(RecvTimeoutError::Disconnected)) {
                self.data_dir.refill_ballast();
                self.compact();
            }
            match command {
                Ok(WriterCommand::Checkpoint(done)) => {
                    self.flush();
                    let _gone = done.send(());
                }
                Ok(WriterCommand::Stop) | Err(RecvTimeoutError::Disconnected) => {
                    return self.flush();
                }
                Ok(WriterCommand::Rebuild { .. }) | Err(RecvTimeoutError::Timeout) => {}
            }
        }
    }

    /// Waits for a command, or until the next write is due. Unwritten changes and sled's cache take memory,
    /// so a large deletion or a shortage ends the wait. So does a lack of disk space, for which pushes wait.
    fn wait(
        &mut self,
        commands: &Receiver<WriterCommand>,
        write_time: Duration,
    ) -> Result<WriterCommand, RecvTimeoutError> {
        let (start, mut largest) = (Instant::now(), 0);
        loop {
            largest = self.machine.footprint().groups.max(largest);
            let command = commands.recv_timeout(INTERVAL_MIN);
            let is_short = memory::is_short();
            if let Some(Err(err)) = self.db.as_mut().filter(|_| is_short).map(StateDb::drop_cache) {
                self.handle_failure(&err);
            }
            let is_due = is_short
                || self.must_give_way()
                || is_write_due(write_time, start.elapsed(), self.machine.replay_time())
                || self.machine.footprint().groups < largest / 8 * 7;
            if is_due || !matches!(command, Err(RecvTimeoutError::Timeout)) {
                return command;
            }
        }
    }

    /// Writes the newly applied changes, or tries to rebuild the database if there is none.
    fn write(&mut self) {
        if self.must_give_way() {
            drop(self.machine.take_changes());
            return self.remove();
        }
        let Some(db) = &mut self.db else {
            // Discard the changes: a rebuild starts from the entire state.
            drop(self.machine.take_changes());
            return self.recreate();
        };
        let written = if self.machine.last_applied().index() == self.written_index {
            db.collect_garbage().map_err(WriteError::Failed)
        } else {
            let Some((mut dirty, last_applied)) = self.machine.take_changes() else { return };
            if dirty.removed_in_bulk() > REMOVED_ITEMS_MAX {
                drop(dirty);
                (self.db, self.retry_at) = (None, Instant::now());
                return self.recreate();
            }
            let Some(db) = &mut self.db else { return };
            self.written_index = last_applied.index();
            let written = write_changes(db, dirty.encode(), PIECE_BYTES, &last_applied, || false);
            drop(dirty);
            let cache = CACHE_BYTES_MIN.max(self.machine.footprint().groups / CACHE_PARTS);
            written.and_then(|()| db.drop_cache_above(cache).map_err(WriteError::Failed))
        };
        if let Err(err) = written {
            self.handle_write_error(err);
        }
    }

    fn handle_write_error(&mut self, err: WriteError) {
        let needed = match err {
            WriteError::Failed(err) => return self.handle_failure(&err),
            WriteError::Memory(needed) => needed,
            WriteError::Cancelled => {
                self.retry_at = Instant::now() + RECREATE_PAUSE;
                return self.up.store(false, Ordering::Relaxed);
            }
        };
        if self.lacks_memory.replace(needed).is_none() {
            tracing::warn!(
                needed,
                "no memory for the state database: it is disabled until memory is freed; no push is \
                 affected, and a restart uses the snapshot and the log"
            );
        }
        self.remove();
    }

    /// Rebuilds a database that is mostly garbage. sled keeps the space of deleted items, and leaks
    /// the blob files that it had not deleted yet when it was closed.
    fn compact(&mut self) {
        if std::mem::replace(&mut self.measured_index, self.written_index) == self.written_index {
            return;
        }
        let limit = self.machine.state_bytes() * WRITE_AMPLIFICATION + SLACK_BYTES + self.overhead;
        if self.db.as_ref().is_some_and(|db| db.bytes_on_disk() > limit) {
            (self.db, self.retry_at) = (None, Instant::now());
            self.recreate();
        }
    }

    fn flush(&mut self) {
        if let Some(db) = &mut self.db
            && let Err(err) = db.flush()
        {
            self.handle_failure(&err);
        }
    }

    fn handle_failure(&mut self, err: &storage::Error) {
        // If the data directory is gone, the replica exits and logs that instead.
        if self.data_dir.check_present().is_ok() {
            tracing::error!(
                err = %err,
                retry_seconds = RECREATE_PAUSE.as_secs(),
                "the state database failed and will be rebuilt; no push is affected"
            );
        }
        self.remove();
    }

    /// Continues without a database.
    fn remove(&mut self) {
        self.db = None;
        // A database that failed on a full disk must free the space for its successor.
        if let Err(err) = self.discard() {
            tracing::warn!(err = %err, "cannot remove the failed state database; retrying");
        }
        self.retry_at = Instant::now() + RECREATE_PAUSE;
        self.up.store(false, Ordering::Relaxed);
    }

    /// Deletes the database's files, unless the newest snapshot has become corrupt and cannot replace them.
    fn discard(&self) -> Result<(), storage::Error> {
        if self.data_dir.state().exists() {
            self.snapshots.verify_newest()?;
        }
        StateDb::discard(&self.data_dir)
    }

    fn recreate(&mut self) {
        let lacks = |needed| !memory::fits(needed, Limit::for_caches);
        if Instant::now() < self.retry_at || self.lacks_memory.is_some_and(lacks) {
            return;
        }
        // Free the old database's space first.
        if let Err(err) = self.discard() {
            return self.handle_failure(&err);
        }
        if !self.has_space(self.machine.state_bytes().saturating_mul(REBUILD_SPACE_FACTOR)) {
            self.retry_at = Instant::now() + RECREATE_PAUSE;
            return self.up.store(false, Ordering::Relaxed);
        }
        let mut db = match StateDb::recreate(&self.data_dir) {
            Ok(db) => db,
            Err(err) => return self.handle_failure(&err),
        };
        // Change tracking restarts with the state that is written.
        let Some((dirty, last_applied)) = self.machine.take_changes() else { return };
        let view = dirty.into_view();
        match write_all(&mut db, &view, &last_applied, || self.is_obsolete.load(Ordering::Relaxed))
        {
            Ok(()) => {
                self.overhead = db.bytes_on_disk().saturating_sub(2 * view.state_bytes());
                self.db = Some(db);
                self.written_index = last_applied.index();
                self.up.store(true, Ordering::Relaxed);
                if std::mem::take(&mut self.lacks_space) {
                    tracing::info!("disk space is available again; the state database was rebuilt");
                }
                if self.lacks_memory.take().is_some() {
                    tracing::info!("memory is available again; the state database was rebuilt");
                }
            }
            Err(err) => {
                drop((db, view));
                self.handle_write_error(err);
            }
        }
    }

    /// Whether the next write may not fit: sled rewrites a small item's neighbours too, at worst the entire state.
    fn must_give_way(&mut self) -> bool {
        self.db.is_some() && !self.has_space(self.machine.state_bytes())
    }

    /// Whether `bytes` of state, with sled's write amplification, fit on the disk besides the log's reserve.
    /// A shortage is logged once.
    fn has_space(&mut self, bytes: u64) -> bool {
        let needed = self.disk_free_min.saturating_add(bytes.saturating_mul(WRITE_AMPLIFICATION));
        // If the free space is unknown, try the write.
        let free = self.data_dir.free_bytes().unwrap_or(u64::MAX);
        if free < needed && !std::mem::replace(&mut self.lacks_space, true) {
            tracing::warn!(
                free,
                needed,
                "no disk space for the state database: it is disabled until space is freed; no push \
                 is affected, but a restart takes longer"
            );
        }
        free >= needed
    }
}

#[cfg(test)]
mod tests {

    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId as _;

    use super::*;
    use crate::group::change::{Batch, Mutation};
    use crate::group::{BatchHeader, GroupStore, StateLimits};
    use crate::raft::state::last_applied::LastApplied;
    use crate::raft::types::{Command, Entry, LeaderId, LogId};
    use crate::replica::tests::{id, push};
    use crate::telemetry::Metrics;
    use crate::time::clock::UnixNanos;

    /// Changes must not pile up in memory while the disk has no space for the database.
    #[test]
    fn nothing_is_buffered_without_disk_space() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = Arc::new(DataDir::lock(dir.path()).unwrap());
        let store = GroupStore::new([7; 16]);
        let machine = Arc::new(Machine::new(store, LastApplied::default(), Metrics::new()));
        let apply = |index| {
            let mutations = vec![Mutation::new(id(index), push(&index.to_string(), 1.0))];
            let header = BatchHeader::new(UnixNanos(1), StateLimits::default());
            let batch = Batch { terms: header, mutations };
            let log_id = LogId::new(LeaderId::new(1, 1).to_committed(), index);
            let payload = EntryPayload::Normal(Command::from(batch.encode()));
            machine.apply(&Entry { log_id, payload }).unwrap();
        };
        let directory = storage::Snapshots::open(&data_dir.snapshots()).unwrap();
        let mut thread = Thread {
            is_obsolete: Arc::default(),
            snapshots: Arc::new(Snapshots::new(directory, [7; 16], None)),
            db: Some(StateDb::recreate(&data_dir).unwrap()),
            data_dir,
            machine: Arc::clone(&machine),
            written_index: None,
            measured_index: None,
            overhead: 0,
            disk_free_min: u64::MAX,
            lacks_space: false,
            lacks_memory: None,
            retry_at: Instant::now(),
            up: Arc::new(AtomicBool::new(true)),
        };
        for index in 1..5 {
            apply(index);
            thread.write();
            assert!(thread.db.is_none() && thread.lacks_space);
            assert!(!thread.up.load(Ordering::Relaxed));
            assert!(!dir.path().join("state").exists());
            // Only the item that is always written.
            assert_eq!(machine.take_changes().unwrap().0.into_items().len(), 1);
        }
        (thread.disk_free_min, thread.retry_at) = (0, Instant::now());
        thread.write();
        assert!(thread.db.is_some() && thread.up.load(Ordering::Relaxed) && !thread.lacks_space);

        let (view, last_applied) = machine.view_at().unwrap();
        thread.snapshots.write(&view, &last_applied).unwrap();
        apply(5);
        let (view, last_applied) = machine.view_at().unwrap();
        std::fs::write(&thread.snapshots.write(&view, &last_applied).unwrap().path, "corrupt")
            .unwrap();
        thread.disk_free_min = u64::MAX;
        apply(6);
        thread.write();
        assert!(thread.db.is_none() && dir.path().join("state").exists(), "it is the only copy");
    }
}
