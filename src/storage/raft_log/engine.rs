//! Wrapper around raft-engine: one region holds the entries, and one key holds the hard state.
//!
//! Properties of raft-engine that shape this code:
//! - It cannot truncate the tail. The hard state, written with every batch, records where the log
//!   ends; entries beyond that are ignored and eventually overwritten.
//! - Its rewrite of old files, which versions up to 0.2.0 used, can bring purged entries back. So the
//!   hard state also records where the log begins.
//! - That rewrite copies live entries before it deletes anything, which can fill the disk. This code
//!   never rewrites, and deletes a file once none of its entries is needed.
//! - Its block cache is per *thread*, keyed by file number and offset but not by engine. So each
//!   engine's entries are read only by that engine's reader thread.
//! - Its `sync` does nothing without a write, so a sync is always requested with a batch.
//! - File recycling is off, so that purging frees space and no stale record can follow a file's end.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::{fs, io};

use bytes::Bytes;
use protobuf::well_known_types::BytesValue;
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize, RecoveryMode};

use super::super::codec::FieldReader;
use super::super::error::{Action, Error, Kind, Subject, io_cause};
use super::super::fsutil;
use super::super::hard_state::HardState;
use super::super::panics::{self, Scope};
use super::Record;
use super::files::LogFileSystem;

const REGION: u64 = 1;
const HARD_STATE: &[u8] = b"hard-state";
/// The engine's write buffer is reused only after batches up to this size.
const BUFFER_REUSE_MAX: usize = 1 << 20;
/// Larger batches are compressed with LZ4. Their names and labels repeat, so they shrink to a fraction.
const COMPRESSED_BYTES_MIN: u64 = 8 << 10;
/// Minimum size of the rewrite files for them to be worth deleting once they are obsolete.
const REWRITE_BYTES_MIN: u64 = 1 << 20;
/// Free space needed for the file that replaces the rewrite files.
const REWRITE_FREE_BYTES_MIN: u64 = 4 << 20;
/// Extension of raft-engine's rewrite files.
const REWRITE_EXTENSION: &str = "rewrite";
/// The index and the checksum before each record's bytes.
const PREFIX_BYTES: usize = 8 + 4;

/// An open raft-engine instance.
pub(super) struct LogEngine {
    engine: Engine<LogFileSystem>,
    pub(super) files: Arc<LogFileSystem>,
    dir: PathBuf,
    /// One past the last entry that may be in a rewrite file; 0 if there is nothing to clean up.
    rewrite_end: AtomicU64,
    /// Set after an fsync failed or the files went missing.
    broken: AtomicBool,
}

/// A failure to write a batch or to reclaim space.
pub(super) struct Failure {
    pub(super) cause: io::Error,
    /// An fsync failed or the files are missing: the engine must not be used again.
    pub(super) fatal: bool,
}

/// Lets raft-engine extract the log index from an entry.
struct Entries;

impl MessageExt for Entries {
    type Entry = BytesValue;

    fn index(entry: &BytesValue) -> u64 {
        FieldReader(&entry.value).u64().unwrap_or(u64::MAX)
    }
}

/// Changes that are written atomically.
#[derive(Default)]
pub(super) struct Batch {
    items: LogBatch,
    /// Consecutive records that have not been added to `items` yet.
    entries: Vec<BytesValue>,
    pub(super) records: usize,
    pub(super) bytes: usize,
}

impl Batch {
    pub(super) fn append(&mut self, record: &Record) {
        let mut value = Vec::with_capacity(PREFIX_BYTES + record.bytes.len());
        value.extend_from_slice(&record.index.to_le_bytes());
        value.extend_from_slice(&checksum(record.index, &record.bytes).to_le_bytes());
        value.extend_from_slice(&record.bytes);
        self.entries.push(BytesValue { value, ..BytesValue::default() });
        self.records += 1;
        self.bytes += record.bytes.len();
    }

    /// Ends the current run of consecutive entries, so that the next entry may have any index.
    pub(super) fn break_sequence(&mut self) -> io::Result<()> {
        let added = self.items.add_entries::<Entries>(REGION, &self.entries);
        self.entries.clear();
        added.map_err(|e| to_io(&e))
    }

    /// Drops the entries below `first`.
    pub(super) fn purge(&mut self, first: u64) -> io::Result<()> {
        self.break_sequence()?;
        self.items.add_command(REGION, Command::Compact { index: first });
        Ok(())
    }

    pub(super) fn put_hard_state(&mut self, state: &HardState) -> io::Result<()> {
        self.break_sequence()?;
        self.items.put(REGION, HARD_STATE.to_vec(), state.encode()).map_err(|e| to_io(&e))
    }
}

impl LogEngine {
    /// Opens the log in `dir`, which must exist. Truncates a torn tail of the newest file; the caller
    /// must check whether that lost more than a crash explains.
    pub(super) fn open(dir: &Path, file_bytes: u64) -> Result<LogEngine, Error> {
        let corrupt = |why: &dyn std::fmt::Display| {
            let detail = format!("it cannot be opened, so its last index is unknown: {why}");
            Err(Error::corrupt(Subject::RaftLog, dir, detail))
        };
        let Some(name) = dir.to_str() else {
            let cause = io::Error::new(io::ErrorKind::InvalidInput, "the path is not UTF-8");
            return Err(Error::io(Subject::RaftLog, Action::Open, dir, &cause));
        };
        let config = Config {
            dir: name.to_owned(),
            recovery_mode: RecoveryMode::TolerateTailCorruption,
            recovery_threads: 1,
            batch_compression_threshold: ReadableSize(COMPRESSED_BYTES_MIN),
            target_file_size: ReadableSize(file_bytes),
            purge_threshold: ReadableSize(file_bytes),
            enable_log_recycle: false,
            ..Config::default()
        };
        // This also fails if a file's metadata is unreadable. raft-engine would skip that file.
        let rewritten =
            rewrite_bytes(dir).map_err(Error::wrap(Subject::RaftLog, Action::Read, dir))?;
        let files = Arc::new(LogFileSystem::default());
        let engine = match panics::catch(Scope::RaftEngine, || {
            Engine::open_with_file_system(config, Arc::clone(&files))
        }) {
            Ok(Ok(engine)) => engine,
            Ok(Err(e)) if e.to_string().contains("another instance") => {
                return Err(Error::new(Kind::InUse, Subject::RaftLog, Action::Open, dir, e));
            }
            // `InvalidInput` is corruption: raft-engine tried to truncate an older, read-only file.
            Ok(Err(raft_engine::Error::Io(e))) if e.kind() != io::ErrorKind::InvalidInput => {
                return Err(Error::io(Subject::RaftLog, Action::Open, dir, &e));
            }
            Ok(Err(e)) => return corrupt(&e),
            // raft-engine panics if it cannot start a thread, or if `fsync` or `fdatasync` fails.
            Err(panic) if io_cause(&panic).is_some() || panic.contains("sync\"") => {
                return Err(Error::new(Kind::Io, Subject::RaftLog, Action::Open, dir, panic));
            }
            Err(panic) => return corrupt(&panic),
        };
        fsutil::sync_dir(dir).map_err(Error::wrap(Subject::RaftLog, Action::Sync, dir))?;
        let rewrite_end = match engine.last_index(REGION) {
            _ if rewritten < REWRITE_BYTES_MIN => 0,
            last => last.unwrap_or(0).saturating_add(1),
        };
        let dir = dir.to_path_buf();
        let rewrite_end = rewrite_end.into();
        Ok(LogEngine { engine, files, dir, rewrite_end, broken: false.into() })
    }

    /// The hard state of the newest batch, or `None` when none was ever written.
    pub(super) fn hard_state(&self) -> Result<Option<HardState>, Error> {
        let corrupt = |detail| Error::corrupt(Subject::RaftLog, &self.dir, detail);
        match self.engine.get(REGION, HARD_STATE) {
            Some(encoded) => HardState::decode(&encoded)
                .map(Some)
                .ok_or_else(|| corrupt("its hard state (vote and index range) is unreadable")),
            None if self.engine.last_index(REGION).is_some() => {
                Err(corrupt("it has entries but no hard state (vote and index range)"))
            }
            None => Ok(None),
        }
    }

    pub(super) fn begins_after(&self, index: u64) -> bool {
        self.engine.first_index(REGION).is_none_or(|first| first > index)
    }

    /// Writes a batch; with `sync` it is durable when this returns.
    pub(super) fn write(&self, batch: &mut Batch, sync: bool) -> Result<(), Failure> {
        let large = batch.bytes > BUFFER_REUSE_MAX;
        (batch.records, batch.bytes) = (0, 0);
        let written = self.mutate(|| self.engine.write(&mut batch.items, sync));
        if large {
            batch.items = LogBatch::default();
        }
        written?;
        self.check_newest()
    }

    /// Treats a missing file like a failed fsync: a batch in it must not be reported as durable.
    pub(super) fn check_newest(&self) -> Result<(), Failure> {
        self.files.check_newest().map_err(|missing| self.mark_broken(io::Error::other(missing)))
    }

    /// Reads and verifies one entry. Only the reader thread may call this. Errors omit the index.
    pub(super) fn read(&self, index: u64) -> Result<Record, Error> {
        let corrupt = |detail: &str| Error::corrupt(Subject::RaftLog, &self.dir, detail);
        let read = panics::catch(Scope::Thread, || self.engine.get_entry::<Entries>(REGION, index));
        let entry = read.map_err(|panic| corrupt(&panic))?.map_err(|e| {
            let kind =
                if matches!(e, raft_engine::Error::Io(_)) { Kind::Io } else { Kind::Corrupt };
            Error::new(kind, Subject::RaftLog, Action::Read, &self.dir, e)
        })?;
        let value = entry.ok_or_else(|| corrupt("it is missing"))?.value;
        let mut fields = FieldReader(&value);
        let (found, sum) =
            fields.u64().zip(fields.u32()).ok_or_else(|| corrupt("it is too short"))?;
        if found != index {
            return Err(corrupt(&format!("found entry {found} instead")));
        }
        if checksum(index, fields.0) != sum {
            return Err(corrupt("checksum mismatch"));
        }
        Ok(Record { index, bytes: Bytes::from(value).slice(PREFIX_BYTES..) })
    }

    /// Deletes files that hold only purged entries. May run concurrently with writes, but not with itself.
    pub(super) fn reclaim(&self) -> Result<(), Failure> {
        let io = |cause| Failure { cause, fatal: false };
        let purger = self.engine.purge_manager();
        self.mutate(|| {
            // Rewriting up to file 0 copies nothing, because files are numbered from 1.
            purger.must_rewrite_append_queue(Some(0), None);
            Ok(())
        })?;
        let rewrite_end = self.rewrite_end.load(Ordering::Relaxed);
        let needed = self.engine.first_index(REGION).is_some_and(|first| first < rewrite_end);
        if rewrite_end > 0
            && !needed
            && fsutil::free_bytes(&self.dir).map_err(io)? >= REWRITE_FREE_BYTES_MIN
        {
            self.mutate(|| {
                purger.must_rewrite_rewrite_queue();
                Ok(())
            })?;
            self.rewrite_end.store(0, Ordering::Relaxed);
        }
        self.files.delete_stale().map_err(io)
    }

    /// Whether a fatal failure has made the engine unusable.
    pub(super) fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Relaxed)
    }

    /// Runs an engine call that may sync. A failed sync panics, and becomes a fatal error here unless the
    /// panic hook aborts first. raft-engine also panics when it creates a file in a missing directory;
    /// the hook tolerates that panic.
    fn mutate<T>(&self, work: impl FnOnce() -> raft_engine::Result<T>) -> Result<T, Failure> {
        let files = Arc::clone(&self.files);
        match panics::catch_if(move || files.check_all().is_err(), work) {
            Ok(result) => result.map_err(|e| Failure { cause: to_io(&e), fatal: false }),
            Err(why) => {
                Err(self.mark_broken(io::Error::other(format!("raft-engine panicked: {why}"))))
            }
        }
    }

    fn mark_broken(&self, cause: io::Error) -> Failure {
        self.broken.store(true, Ordering::Relaxed);
        Failure { cause, fatal: true }
    }

    pub(super) fn io_error(&self, action: Action, cause: &io::Error) -> Error {
        Error::io(Subject::RaftLog, action, &self.dir, cause)
    }
}

/// Total size of the rewrite files in `dir`.
fn rewrite_bytes(dir: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let len = entry.metadata()?.len();
        if entry.path().extension().is_some_and(|extension| extension == REWRITE_EXTENSION) {
            bytes += len;
        }
    }
    Ok(bytes)
}

fn checksum(index: u64, bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&index.to_le_bytes());
    hasher.update(bytes);
    hasher.finalize()
}

fn to_io(error: &raft_engine::Error) -> io::Error {
    match error {
        raft_engine::Error::Io(e) => io::Error::new(e.kind(), e.to_string()),
        // raft-engine returns this when the disk is full.
        raft_engine::Error::TryAgain(text) => {
            io::Error::new(io::ErrorKind::StorageFull, text.clone())
        }
        other => io::Error::other(other.to_string()),
    }
}
