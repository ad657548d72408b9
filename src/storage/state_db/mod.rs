//! The state database: the applied state as keys and values, stored in sled.
//!
//! It can always be rebuilt from a snapshot and the log, so losing it is harmless, but it must never
//! be *wrong*. On corruption, sled 0.34 panics, fails or silently drops all later data, and its `flush`
//! does not reach the disk. So each value carries a hash, and each atomic batch also writes a totals
//! record: the write's sequence number, the item count and the sum of all 128-bit item hashes. Loaded
//! data must match the totals exactly. A separate file holds the sequence number of the last
//! [`StateDb::flush`], so that a consistent but stale database is detected too.
//!
//! ```text
//! open ──► matches the totals, not older than the last flush ──► Loaded: every item
//!   ├────► I/O error ──► Err: the files stay
//!   └────► mismatch, panic, hang or kill during the last open ──► quarantine ──► Rebuild: empty
//! ```
//!
//! All calls block. Writes have a timeout, because sled's flush waits forever if one of its threads
//! failed to write. After an error, every later call fails: the caller continues without the database
//! or calls [`StateDb::recreate`].

mod checksums;
mod files;
#[cfg(test)]
mod tests;

use std::sync::mpsc::sync_channel;
use std::time::Duration;

use self::checksums::Checksums;
use self::files::Files;
use super::DataDir;
use super::error::{Action, Error, Kind, Subject, io_cause};
use super::fsutil;
use super::panics::{self, Scope};
use super::slots::SlotFile;
use crate::instrument::fault_injection::{self, Bug};
use crate::memory;
use crate::os::memory::resident;
use crate::os::private;

/// A key and its value.
pub(crate) type Item = (Vec<u8>, Vec<u8>);
/// A key and its new value, or `None` to remove it.
pub(crate) type Change = (Vec<u8>, Option<Vec<u8>>);

/// sled's page cache. It keeps far more: each of its 256 shards holds one page of any size, and evicts
/// only at every 64th access. Only closing sled frees those pages.
const CACHE_BYTES: u64 = 2 << 20;
/// The cache is worth dropping from one of this many parts of the memory limit.
const CACHE_PARTS: u64 = 128;
/// The most items in a page, and the memory of each besides its bytes.
const PAGE_ITEMS: u64 = 16;
const ITEM_OVERHEAD: usize = 160;

/// Size of a file segment and of a log buffer in sled. Used buffers are freed only 64 at a time, so
/// this bounds their memory. Larger values go to separate blob files.
const SEGMENT_BYTES: usize = 128 << 10;

/// Bytes written between two calls of [`release_blobs`].
const RELEASE_INTERVAL_BYTES: usize = 4 << 20;
/// Size of a padding value: small enough for sled to store it in a segment.
const PADDING_BYTES: usize = SEGMENT_BYTES / 8;

/// Garbage collection rounds after a write. A round frees at most a few hundred objects, and a change
/// leaves about five. A round with nothing to free takes under 1 µs.
const GARBAGE_ROUNDS_MIN: usize = 32;
const CHANGES_PER_GARBAGE_ROUND: usize = 32;

/// Number of attempts to take sled's lock, and the pause between them.
const LOCK_TRIES: u32 = 1000;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// Timeout of one sled operation.
const OPERATION_TIMEOUT: Duration = Duration::from_mins(1);
const OPEN_BYTES_PER_TIMEOUT: u64 = 256 << 20;

/// The result of opening the state database.
#[derive(Debug)]
pub(crate) enum OpenOutcome {
    /// The database is intact. It is empty at the first start.
    Loaded(StateDb),
    /// The database could not be trusted and was quarantined. The caller must rebuild the state.
    Rebuild {
        /// A new, empty database.
        db: StateDb,
        /// What was wrong with the old one, for the operator.
        reason: String,
    },
}

/// An open state database.
#[derive(Debug)]
pub(crate) struct StateDb {
    /// `None` after a failure, when the handle is leaked instead of closed.
    db: Option<sled::Db>,
    files: Files,
    mark: SlotFile,
    checksums: Checksums,
    /// Number of changes since the last [`StateDb::collect_garbage`].
    garbage: usize,
    /// Bytes written since the last [`release_blobs`].
    unreleased: usize,
    /// An estimate of sled's cache: how much the process has grown during writes since it was dropped.
    cached: u64,
    /// Why `db` is `None`.
    failure: String,
    timeout: Duration,
}

impl StateDb {
    /// Opens the database and verifies every item. Any corruption yields [`OpenOutcome::Rebuild`]; an
    /// I/O error is returned, and leaves the database in place. `visit` gets the items in the order of
    /// their keys, before it is known whether they are complete.
    pub(crate) fn open(
        data_dir: &DataDir,
        visit: &mut dyn FnMut(Item),
    ) -> Result<OpenOutcome, Error> {
        let files = Files::new(data_dir);
        let reason = match load(&files, visit) {
            Ok(db) => return Ok(OpenOutcome::Loaded(db)),
            Err(Unusable::Inaccessible(error)) => return Err(error),
            Err(Unusable::Corrupt(reason)) => reason,
        };
        files.quarantine()?;
        Ok(OpenOutcome::Rebuild { db: StateDb::create_empty(&files)?, reason })
    }

    /// Makes the next [`StateDb::open`] read the database even if a process died while opening it.
    pub(crate) fn forget_interrupted_open(data_dir: &DataDir) -> Result<(), Error> {
        Files::new(data_dir).clear_open_marker()
    }

    /// Makes the next [`StateDb::open`] accept a consistent database that lacks its newest writes.
    pub(crate) fn forget_flushes(data_dir: &DataDir) -> Result<(), Error> {
        Files::new(data_dir).create_mark()
    }

    /// The disk usage, including garbage; 0 if it is unknown.
    pub(crate) fn bytes_on_disk(&self) -> u64 {
        fsutil::bytes_on_disk(self.files.dir()).unwrap_or(0)
    }

    /// Replaces a stale or failed database with an empty one.
    pub(crate) fn recreate(data_dir: &DataDir) -> Result<StateDb, Error> {
        StateDb::discard(data_dir)?;
        StateDb::create_empty(&Files::new(data_dir))
    }

    /// Deletes the database, which must not be in use.
    pub(crate) fn discard(data_dir: &DataDir) -> Result<(), Error> {
        data_dir.check_in_place()?;
        Files::new(data_dir).remove()
    }

    fn create_empty(files: &Files) -> Result<StateDb, Error> {
        // Reset the mark only after the old database is removed, or that one would pass as current.
        files.create_mark()?;
        let created = files.guard_open(|| panics::catch(Scope::Sled, || open_empty(files)))?;
        created.unwrap_or_else(|panic| Err(files.error(Action::Open, &panic)))
    }

    fn new(db: sled::Db, files: &Files, mark: SlotFile, checksums: Checksums) -> StateDb {
        StateDb {
            db: Some(db),
            files: files.clone(),
            mark,
            checksums,
            garbage: 0,
            unreleased: 0,
            cached: u64::MAX,
            failure: String::new(),
            timeout: OPERATION_TIMEOUT,
        }
    }

    /// Applies the changes atomically. They are durable only after [`StateDb::flush`].
    pub(crate) fn write(&mut self, changes: Vec<Change>) -> Result<(), Error> {
        let mut batch = sled::Batch::default();
        let count = changes.len();
        for (key, value) in changes {
            match value {
                Some(value) => {
                    let (key, stored) = self.checksums.put(&key, &value);
                    self.unreleased += stored.len();
                    batch.insert(key, stored);
                }
                None => batch.remove(self.checksums.remove(&key)),
            }
        }
        let (key, stored) = self.checksums.finish_write();
        batch.insert(key, stored);
        let is_release_due = self.unreleased >= RELEASE_INTERVAL_BYTES;
        self.unreleased %= RELEASE_INTERVAL_BYTES;
        let before = resident();
        self.run(Action::Write, move |db| {
            db.apply_batch(batch)?;
            if is_release_due {
                release_blobs(db)?;
            }
            // Passes sled's log buffers to the kernel; until then they exist only in this process.
            db.flush()?;
            free_garbage(count);
            Ok(())
        })?;
        self.garbage += count;
        self.cached = self.cached.saturating_add(resident().saturating_sub(before));
        Ok(())
    }

    /// Frees memory that sled's threads still held after the last writes. Call it when idle; a
    /// repeated call is free.
    pub(crate) fn collect_garbage(&mut self) -> Result<(), Error> {
        match std::mem::take(&mut self.garbage) {
            0 => Ok(()),
            changes => self.run(Action::Write, move |_| {
                free_garbage(changes);
                Ok(())
            }),
        }
    }

    /// The memory that sled may need for the pages of this many changes. It reads and rewrites each as a whole.
    pub(crate) fn page_memory(&self, changes: usize) -> u64 {
        self.checksums.largest(PAGE_ITEMS * changes as u64) + 2 * self.checksums.largest(PAGE_ITEMS)
    }

    /// Frees sled's cache by opening it again, unless that would free little. It takes seconds for a
    /// database of some GiB.
    pub(crate) fn drop_cache(&mut self) -> Result<(), Error> {
        if self.cached < memory::limit().share(CACHE_PARTS, u64::MAX) {
            return Ok(());
        }
        self.reopen()
    }

    /// Like [`StateDb::drop_cache`], if the cache may have more than this many bytes.
    pub(crate) fn drop_cache_above(&mut self, bytes: u64) -> Result<(), Error> {
        if self.cached > bytes && self.bytes_on_disk() > bytes { self.reopen() } else { Ok(()) }
    }

    fn reopen(&mut self) -> Result<(), Error> {
        self.cached = 0;
        // sled reads all that was written since it was last opened.
        let steps = u32::try_from(self.bytes_on_disk() / OPEN_BYTES_PER_TIMEOUT).unwrap_or(0);
        let timeout = self.timeout * (1 + steps);
        let (old, files) = (self.db.take(), self.files.clone());
        let old = old.ok_or_else(|| self.files.error(Action::Open, &self.failure))?;
        self.db = Some(self.on_thread(Action::Open, Scope::Sled, timeout, move || {
            drop(old);
            free_garbage(0);
            open_sled(&files).map_err(|unusable| unusable.into_error(&files).to_string())
        })?);
        Ok(())
    }

    /// Makes everything written so far durable.
    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        self.run(Action::Sync, |db| db.flush().map(drop))?;
        let bare = fault_injection::bug(Bug::BareSledFlush);
        let synced = if bare { Ok(()) } else { self.files.sync() };
        let sequence = self.checksums.sequence();
        let synced = synced.and_then(|()| self.mark.write(sequence, &[]));
        let synced = synced.and_then(|()| self.mark.sync());
        synced.map_err(|e| self.fail(Action::Sync, e.to_string()))
    }

    fn run(
        &mut self,
        action: Action,
        work: impl FnOnce(&sled::Db) -> sled::Result<()> + Send + 'static,
    ) -> Result<(), Error> {
        let db = self.db.clone().ok_or_else(|| self.files.error(action, &self.failure))?;
        self.on_thread(action, Scope::Thread, self.timeout, move || {
            work(&db).map_err(|e| e.to_string())
        })
    }

    /// Runs `work` on a new thread. An error, a panic or a timeout marks the database as failed.
    fn on_thread<T: Send + 'static>(
        &mut self,
        action: Action,
        scope: Scope,
        timeout: Duration,
        work: impl FnOnce() -> Result<T, String> + Send + 'static,
    ) -> Result<T, Error> {
        let (sender, receiver) = sync_channel(1);
        let worker = move || {
            let result = panics::catch(scope, work);
            // The send fails if the caller has timed out.
            drop(sender.send(result.flatten()));
        };
        // The thread is abandoned if it hangs.
        let thread = std::thread::Builder::new().name("state-db-work".to_owned()).spawn(worker);
        let result = thread.map_err(|e| e.to_string()).and_then(|_| {
            let timed_out = |_| format!("the operation timed out after {} s", timeout.as_secs());
            receiver.recv_timeout(timeout).map_err(timed_out)?
        });
        result.map_err(|text| self.fail(action, text))
    }

    fn fail(&mut self, action: Action, text: String) -> Error {
        self.failure = text;
        // Dropping a failed sled flushes, and may panic or block forever.
        std::mem::forget(self.db.take());
        self.files.error(action, &self.failure)
    }
}

impl Drop for StateDb {
    fn drop(&mut self) {
        if let Some(db) = self.db.take() {
            drop(panics::catch(Scope::Thread, move || drop(db)));
        }
    }
}

/// Why a database cannot be used.
enum Unusable {
    /// It is corrupt, and can be quarantined and rebuilt.
    Corrupt(String),
    /// It cannot be accessed, so a rebuild would not help.
    Inaccessible(Error),
}

impl Unusable {
    fn into_error(self, files: &Files) -> Error {
        match self {
            Unusable::Inaccessible(error) => error,
            Unusable::Corrupt(text) => files.error(Action::Open, &text),
        }
    }

    /// Classifies an error or a panic message.
    fn of(files: &Files, failure: &impl ToString) -> Unusable {
        let text = failure.to_string();
        let error = io_cause(&text).map(files.io(Action::Open));
        error.map_or(Unusable::Corrupt(text), Unusable::Inaccessible)
    }
}

/// Runs `read` in `guard_open`. An interrupted open counts as corruption.
fn load(files: &Files, visit: &mut dyn FnMut(Item)) -> Result<StateDb, Unusable> {
    files.check_space().map_err(Unusable::Inaccessible)?;
    files.read_all().map_err(|e| Unusable::of(files, &e))?;
    if files.is_new().map_err(Unusable::Inaccessible)? {
        files.create_mark().map_err(Unusable::Inaccessible)?;
    } else if files.last_open_failed() {
        let reason = "the process exited or was killed while it was being opened";
        return Err(Unusable::Corrupt(reason.to_owned()));
    }
    let loaded = files.guard_open(|| panics::catch(Scope::Sled, || read(files, visit)));
    loaded.map_err(Unusable::Inaccessible)?.map_err(|panic| Unusable::of(files, &panic))?
}

/// Opens sled, then reads and verifies every item.
fn read(files: &Files, visit: &mut dyn FnMut(Item)) -> Result<StateDb, Unusable> {
    let (mark, flushed) = files.open_mark().map_err(|e| Unusable::of(files, &e))?;
    if flushed > 0 && !std::fs::exists(files.dir()).map_err(|e| Unusable::of(files, &e))? {
        return Err(Unusable::Corrupt("its directory is missing".to_owned()));
    }
    let mut checksums = Checksums::default();
    let mut next = Vec::new();
    // sled caches what it reads, so it is opened again whenever that is a good part of the process,
    // or of the free memory.
    let db = loop {
        // Not dropped on failure: that would flush, and may panic or block forever.
        let db = std::mem::ManuallyDrop::new(open_sled(files)?);
        let used = resident();
        let free = memory::limit().for_requests().saturating_sub(used);
        let mut cacheable = (free / 4).clamp(used / 128, used / 8).max(2 * CACHE_BYTES);
        for item in db.range(next.clone()..) {
            let (key, stored) = item.map_err(|e| Unusable::of(files, &e))?;
            checksums.load(&key, &stored)?.into_iter().for_each(&mut *visit);
            cacheable = cacheable.saturating_sub((key.len() + stored.len() + ITEM_OVERHEAD) as u64);
            if cacheable == 0 {
                next = [&key[..], &[0]].concat();
                break;
            }
        }
        if cacheable > 0 {
            break db;
        }
        drop(std::mem::ManuallyDrop::into_inner(db));
        free_garbage(0);
    };
    checksums.verify(flushed)?;
    files.sync_dirs().map_err(Unusable::Inaccessible)?;
    let db = std::mem::ManuallyDrop::into_inner(db);
    Ok(StateDb::new(db, files, mark, checksums))
}

/// The part of `StateDb::create_empty` that may panic: opens sled in a new directory.
fn open_empty(files: &Files) -> Result<StateDb, Error> {
    let (mark, _) = files.open_mark()?;
    let db = open_sled(files).map_err(|unusable| unusable.into_error(files))?;
    files.sync_dirs()?;
    Ok(StateDb::new(db, files, mark, Checksums::default()))
}

fn open_sled(files: &Files) -> Result<sled::Db, Unusable> {
    // sled creates its files with the default mode, so their directory must protect them.
    if !files.dir().is_dir() {
        private::create_dir(files.dir()).map_err(|e| Unusable::of(files, &e))?;
    }
    let config = sled::Config::new()
        .path(files.dir())
        .cache_capacity(CACHE_BYTES)
        .segment_size(SEGMENT_BYTES)
        .use_compression(false)
        .flush_every_ms(None);
    // A handle that this process just dropped holds the lock until sled's threads have finished an fsync.
    for _ in 0..LOCK_TRIES {
        match config.open() {
            Ok(db) => return Ok(db),
            Err(e) if e.to_string().contains("could not acquire lock") => {
                std::thread::sleep(LOCK_PAUSE);
            }
            Err(e) => return Err(Unusable::of(files, &e)),
        }
    }
    let detail = "its lock is already held";
    let error = Error::new(Kind::InUse, Subject::State, Action::Open, files.dir(), detail);
    Err(Unusable::Inaccessible(error))
}

/// Makes sled delete replaced blob files, which it does only when a segment is full. A blob takes a
/// few bytes of a segment, so this fills two with padding, in a tree that no version reads.
fn release_blobs(db: &sled::Db) -> sled::Result<()> {
    let tree = db.open_tree("padding")?;
    // sled skips a write that does not change the value.
    let mut fills = (0..=u8::MAX).take(2 * SEGMENT_BYTES / PADDING_BYTES);
    fills.try_for_each(|fill| tree.insert([0], vec![fill; PADDING_BYTES]).map(drop))
}

/// Frees old page versions after a write of `changes` changes. sled frees them only during later
/// calls, so a large write followed by none would otherwise hold many times its size in memory.
fn free_garbage(changes: usize) {
    for _ in 0..GARBAGE_ROUNDS_MIN + changes / CHANGES_PER_GARBAGE_ROUND {
        sled::pin().flush();
    }
}
