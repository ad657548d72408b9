//! The only place that says raft-engine: one region, entries, and the hard state in one key.
//!
//! How raft-engine works decides how it is used here:
//! - It has no way to drop entries from the end. The hard state, written with every batch, says where
//!   the log ends; what the engine still has beyond it is never looked at and is overwritten in time.
//! - Its compaction of old files, which versions up to 0.2.0 used, can forget that entries were purged.
//!   The hard state says where the log begins, too.
//! - That compaction writes what is still needed again before it deletes anything, which can take the
//!   last space of a disk. Here files are deleted once nothing in them is needed, and nothing is moved.
//! - Its block cache is one per *thread*, keyed by file number and offset, but not by engine. So an
//!   engine's entries are only ever read by the one reader thread that belongs to it.
//! - Its `sync` does nothing without something to write; a sync is asked for with a batch.
//! - Recycling of files is off, so that purging gives space back, and what follows the end of a file
//!   cannot be an older record.
//! - Compression is off: entries are written once and mostly read from memory, and the time would
//!   lie on the path of every push.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use protobuf::well_known_types::BytesValue;
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize, RecoveryMode};

use super::super::codec::Fields;
use super::super::error::{Error, Kind, Subject, Verb};
use super::super::fsutil;
use super::super::hard_state::HardState;
use super::super::panics::{self, Scope};
use super::Record;
use super::files::Files;

const REGION: u64 = 1;
const HARD_STATE: &[u8] = b"hard-state";
/// Bytes of records up to which the engine's buffer is used again for the next batch.
const BUFFER_KEPT_MAX: usize = 1 << 20;
/// Bytes of entries that were moved by a compaction from which on their files are worth deleting, once
/// none of them is needed.
const MOVED_MIN: u64 = 1 << 20;
/// Free space that the file takes which has to take their place.
const MOVED_ROOM: u64 = 4 << 20;
/// How raft-engine calls their files.
const MOVED: &str = "rewrite";
/// The index and the checksum before each record's bytes.
const PREFIX_BYTES: usize = 8 + 4;

/// An open engine.
pub(super) struct LogEngine {
    engine: Engine<Files>,
    files: Arc<Files>,
    dir: PathBuf,
    /// One past the last entry that a compaction may have moved; 0 if there are none to care about.
    moved_end: AtomicU64,
    /// An fsync has failed, or the files are gone.
    broken: AtomicBool,
}

/// A batch that failed.
pub(super) struct Failure {
    pub(super) cause: io::Error,
    /// An fsync has failed or the files are gone: the engine must not be asked for anything more.
    pub(super) fatal: bool,
}

/// Why an entry was not read.
pub(super) struct Unreadable {
    pub(super) detail: String,
    /// The system did not give its bytes, as when a disk behind a network is away; another time it may.
    pub(super) withheld: bool,
}

impl<T: Into<String>> From<T> for Unreadable {
    fn from(detail: T) -> Unreadable {
        Unreadable { detail: detail.into(), withheld: false }
    }
}

/// Tells raft-engine where in a message the index is.
struct Entries;

impl MessageExt for Entries {
    type Entry = BytesValue;

    fn index(entry: &BytesValue) -> u64 {
        Fields(&entry.value).u64().unwrap_or(u64::MAX)
    }
}

/// Changes that are written together or not at all.
#[derive(Default)]
pub(super) struct Batch {
    items: LogBatch,
    /// Records not yet handed over: consecutive ones go in one piece.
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

    /// The entries that follow may begin at any index, instead of continuing those before.
    pub(super) fn break_sequence(&mut self) -> io::Result<()> {
        let added = self.items.add_entries::<Entries>(REGION, &self.entries);
        self.entries.clear();
        added.map_err(|e| to_io(&e))
    }

    pub(super) fn purge(&mut self, first: u64) -> io::Result<()> {
        self.break_sequence()?;
        self.items.add_command(REGION, Command::Compact { index: first });
        Ok(())
    }

    pub(super) fn hard_state(&mut self, state: &HardState) -> io::Result<()> {
        self.break_sequence()?;
        self.items.put(REGION, HARD_STATE.to_vec(), state.encode()).map_err(|e| to_io(&e))
    }
}

impl LogEngine {
    /// Opens the files in `dir`, which must exist. A torn end of the newest file is cut off, as
    /// after a crash; the caller finds out whether that was more than a crash explains.
    pub(super) fn open(dir: &Path, file_bytes: u64) -> Result<LogEngine, Error> {
        let damaged = |why: &dyn std::fmt::Display| {
            let detail = format!("it cannot be opened, so nothing tells where it ended: {why}");
            Err(Error::damaged(Subject::RaftLog, dir, detail))
        };
        let Some(name) = dir.to_str() else {
            let cause = io::Error::new(io::ErrorKind::InvalidInput, "the path is not UTF-8");
            return Err(Error::io(Subject::RaftLog, Verb::Open, dir, &cause));
        };
        let config = Config {
            dir: name.to_owned(),
            recovery_mode: RecoveryMode::TolerateTailCorruption,
            recovery_threads: 1,
            batch_compression_threshold: ReadableSize(0),
            target_file_size: ReadableSize(file_bytes),
            purge_threshold: ReadableSize(file_bytes),
            enable_log_recycle: false,
            ..Config::default()
        };
        let files = Arc::new(Files::default());
        let engine = match panics::catching(Scope::RaftEngine, || {
            Engine::open_with_file_system(config, Arc::clone(&files))
        }) {
            Ok(Ok(engine)) => engine,
            Ok(Err(e)) if e.to_string().contains("another instance") => {
                return Err(Error::new(Kind::InUse, Subject::RaftLog, Verb::Open, dir, e));
            }
            // Cutting a file that is not the newest fails with this error: it is opened to be read.
            Ok(Err(raft_engine::Error::Io(e))) if e.kind() != io::ErrorKind::InvalidInput => {
                return Err(Error::io(Subject::RaftLog, Verb::Open, dir, &e));
            }
            Ok(Err(e)) => return damaged(&e),
            Err(panic) => return damaged(&panic),
        };
        fsutil::sync_dir(dir).map_err(|e| Error::io(Subject::RaftLog, Verb::Sync, dir, &e))?;
        let moved = moved_bytes(dir);
        let moved = moved.map_err(|e| Error::io(Subject::RaftLog, Verb::Read, dir, &e))?;
        let moved_end = match engine.last_index(REGION) {
            _ if moved < MOVED_MIN => 0,
            last => last.unwrap_or(0).saturating_add(1),
        };
        let (dir, moved_end) = (dir.to_path_buf(), moved_end.into());
        Ok(LogEngine { engine, files, dir, moved_end, broken: false.into() })
    }

    /// The hard state of the newest batch, or `None` when none was ever written.
    pub(super) fn hard_state(&self) -> Result<Option<HardState>, Error> {
        let damaged = |detail| Error::damaged(Subject::RaftLog, &self.dir, detail);
        match self.engine.get(REGION, HARD_STATE) {
            Some(encoded) => HardState::decode(&encoded)
                .map(Some)
                .ok_or_else(|| damaged("the vote and the ends of the log are unreadable")),
            None if self.engine.last_index(REGION).is_some() => {
                Err(damaged("there are entries but no vote and no ends of the log"))
            }
            None => Ok(None),
        }
    }

    /// Writes a batch; with `sync` it is durable when this returns.
    pub(super) fn write(&self, batch: &mut Batch, sync: bool) -> Result<(), Failure> {
        let large = batch.bytes > BUFFER_KEPT_MAX;
        (batch.records, batch.bytes) = (0, 0);
        let written = self.changing(|| self.engine.write(&mut batch.items, sync));
        if large {
            batch.items = LogBatch::default();
        }
        written?;
        // As bad as a failed fsync: the batch must not be reported as durable.
        self.files.check_newest().map_err(|gone| self.give_up(io::Error::other(gone)))
    }

    /// Fails if a file of the log was removed, moved or replaced.
    pub(super) fn check_in_place(&self) -> Result<(), Error> {
        self.files.check_all()
    }

    /// Reads and checks one entry. Only for the reader thread.
    pub(super) fn read(&self, index: u64) -> Result<Record, Unreadable> {
        let read = || self.engine.get_entry::<Entries>(REGION, index);
        let entry = panics::catching(Scope::Thread, read)?.map_err(|e| {
            let withheld = matches!(&e, raft_engine::Error::Io(_));
            Unreadable { detail: e.to_string(), withheld }
        })?;
        let value = entry.ok_or("it is missing")?.value;
        let mut fields = Fields(&value);
        let (found, sum) = fields.u64().zip(fields.u32()).ok_or("it is too short")?;
        if found != index {
            return Err(format!("entry {found} is in its place").into());
        }
        if checksum(index, fields.0) != sum {
            return Err("its checksum does not fit".into());
        }
        Ok(Record { index, bytes: Bytes::from(value).slice(PREFIX_BYTES..) })
    }

    /// Deletes the files of which nothing is needed any more. One caller at a time; entries may be
    /// written meanwhile.
    pub(super) fn reclaim(&self) -> Result<(), Failure> {
        let io = |cause| Failure { cause, fatal: false };
        let purger = self.engine.purge_manager();
        self.changing(|| {
            // It moves the entries of the files up to this one, and there is none before the first.
            purger.must_rewrite_append_queue(Some(0), None);
            Ok(())
        })?;
        let moved_end = self.moved_end.load(Ordering::Relaxed);
        let needed = self.engine.first_index(REGION).is_some_and(|first| first < moved_end);
        if moved_end > 0 && !needed && fsutil::free_bytes(&self.dir).map_err(io)? >= MOVED_ROOM {
            self.changing(|| {
                purger.must_rewrite_rewrite_queue();
                Ok(())
            })?;
            self.moved_end.store(0, Ordering::Relaxed);
        }
        self.files.delete_stale().map_err(io)
    }

    /// Whether an fsync has failed, after which the engine must not be used any more.
    pub(super) fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Relaxed)
    }

    /// Runs something that may sync. The panic of a failed sync is to end the process, so it is only
    /// answered here where no hook does that. raft-engine also panics when it creates a file in a directory
    /// that is gone: that panic is tolerated and becomes an error.
    fn changing<T>(&self, work: impl FnOnce() -> raft_engine::Result<T>) -> Result<T, Failure> {
        let files = Arc::clone(&self.files);
        match panics::catching_if(move || files.check_all().is_err(), work) {
            Ok(result) => result.map_err(|e| Failure { cause: to_io(&e), fatal: false }),
            Err(why) => {
                Err(self.give_up(io::Error::other(format!("the log's engine gave up: {why}"))))
            }
        }
    }

    fn give_up(&self, cause: io::Error) -> Failure {
        self.broken.store(true, Ordering::Relaxed);
        Failure { cause, fatal: true }
    }

    /// An error about an entry.
    pub(super) fn unread_entry(&self, index: u64, why: &Unreadable) -> Error {
        let kind = if why.withheld { Kind::Io } else { Kind::Damaged };
        let detail = format_args!("entry {index}: {}", why.detail);
        Error::new(kind, Subject::RaftLog, Verb::Read, &self.dir, detail)
    }

    /// An error about the whole log.
    pub(super) fn failed(&self, verb: Verb, cause: &io::Error) -> Error {
        Error::io(Subject::RaftLog, verb, &self.dir, cause)
    }
}

/// What a compaction has moved.
fn moved_bytes(dir: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|extension| extension == MOVED) {
            bytes += entry.metadata()?.len();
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
        // Asked to try again, as raft-engine does after it made room in vain: the disk is full.
        raft_engine::Error::TryAgain(text) => {
            io::Error::new(io::ErrorKind::StorageFull, text.clone())
        }
        other => io::Error::other(other.to_string()),
    }
}
