//! Snapshot files: the complete state at one log id, as a sequence of items.
//!
//! ```text
//! header   magic "QG-SNAP\1" | index | term | length of meta | meta | crc32 of all that
//! block    1 | length (at most 256 KiB) | that many bytes of the item stream | crc32     (repeated)
//! footer   2 | items | bytes of the item stream | hash of all preceding bytes | crc32
//! ```
//!
//! The item stream is each item's length in 32 bits followed by the item; items may span blocks.
//! Nothing follows the footer. Memory is allocated only as verified bytes arrive, so a corrupt length
//! field cannot cause a large allocation.
//!
//! A file gets its final name once it is complete and durable. The caller keeps two verified
//! snapshots and purges the log only below the older one, so the state can be rebuilt if the newer one
//! is corrupt. Only files older than both are removed; corrupt or unverified files never count as kept.

mod format;
mod reader;
#[cfg(test)]
mod tests;
mod writer;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::UNIX_EPOCH;
use std::{fs, io};

use bytes::Bytes;

pub(crate) use self::format::{SNAPSHOT_END_BYTES, is_snapshot_end, is_snapshot_start};
pub(crate) use self::writer::encode_snapshot;
use super::error::{Action, Error, Subject};
use super::{fsutil, read_with_retry, removal};
use crate::instrument::fault_injection::{self, Bug, FailPoint};
use crate::time::clock::UnixNanos;

/// The log id in a snapshot's file name.
type IndexAndTerm = (u64, u64);

/// The snapshot directory.
#[derive(Debug, Clone)]
pub(crate) struct Snapshots {
    dir: PathBuf,
    /// Number of the next temporary file.
    next_temporary: Arc<AtomicU64>,
}

/// A complete snapshot file that was just written or fully verified.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SnapshotFile {
    /// Index of the last log entry that it includes.
    pub(crate) index: u64,
    /// Term of that entry.
    pub(crate) term: u64,
    /// The caller's metadata from the header.
    pub(crate) meta: Bytes,
    pub(crate) path: PathBuf,
    /// File size.
    pub(crate) bytes: u64,
    /// When it was finished.
    pub(crate) created: UnixNanos,
}

/// The result of searching for the newest intact snapshot.
#[derive(Debug, Default)]
pub(crate) struct NewestSnapshot {
    /// The newest intact snapshot, if any.
    pub(crate) file: Option<SnapshotFile>,
    /// The errors of newer snapshots that were skipped.
    pub(crate) skipped: Vec<Error>,
}

impl Snapshots {
    /// Creates the directory if necessary, and removes temporary files of interrupted writes.
    pub(crate) fn open(dir: &Path) -> Result<Snapshots, Error> {
        let io = Error::wrap(Subject::Snapshot, Action::Open, dir);
        fsutil::create_dir(dir).map_err(io)?;
        let mut next = 0;
        for entry in fs::read_dir(dir).map_err(io)? {
            let path = entry.map_err(io)?.path();
            if path.extension().is_some_and(|extension| extension == "tmp") {
                // Do not reuse the number: the previous owner may still be writing to the file.
                let number = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok());
                next = next.max(number.map_or(0, |number: u64| number.saturating_add(1)));
                fs::remove_file(&path).map_err(io)?;
            }
        }
        Ok(Snapshots { dir: dir.to_path_buf(), next_temporary: Arc::new(next.into()) })
    }

    /// Finds the newest intact snapshot. Blocks while it verifies the entire file.
    pub(crate) fn newest(&self) -> Result<NewestSnapshot, Error> {
        let mut newest = NewestSnapshot::default();
        for (_, path) in self.list()? {
            match read_with_retry(|| SnapshotFile::verify(&path)) {
                Ok(file) if file.path == self.path_of(file.index, file.term) => {
                    newest.file = Some(file);
                    break;
                }
                Ok(file) => {
                    let index = file.index;
                    let detail =
                        format!("its name does not match its content, which is at index {index}");
                    newest.skipped.push(Error::corrupt(Subject::Snapshot, &path, detail));
                }
                Err(error) => newest.skipped.push(error),
            }
        }
        Ok(newest)
    }

    /// Lists the finished files with the log id in their name, newest first.
    fn list(&self) -> Result<Vec<(IndexAndTerm, PathBuf)>, Error> {
        let io = Error::wrap(Subject::Snapshot, Action::Read, &self.dir);
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.dir).map_err(io)? {
            let path = entry.map_err(io)?.path();
            names.extend(parse_name(&path).map(|id| (id, path)));
        }
        names.sort();
        names.reverse();
        Ok(names)
    }

    fn path_of(&self, index: u64, term: u64) -> PathBuf {
        self.dir.join(format!("{index:020}-{term:020}.snapshot"))
    }

    /// Wraps a write error. A missing directory is fatal; other errors only postpone the snapshot.
    fn write_error(&self, path: &Path, cause: &io::Error) -> Error {
        let gone = removal::check_exists(&self.dir).err();
        gone.unwrap_or_else(|| Error::io(Subject::Snapshot, Action::Write, path, cause))
    }

    /// Durably renames a finished temporary file to its final name.
    fn publish(&self, temporary: &Path, file: &SnapshotFile) -> Result<(), Error> {
        let io = |e| self.write_error(&file.path, &e);
        fault_injection::at(FailPoint::SnapshotRenameBefore).map_err(io)?;
        fsutil::rename(temporary, &file.path).map_err(io)?;
        fault_injection::at(FailPoint::SnapshotRenameAfter).map_err(io)?;
        if fault_injection::bug(Bug::PurgeBeforeSnapshot) {
            return Ok(());
        }
        fsutil::sync_dir(&self.dir).map_err(Error::wrap(Subject::Snapshot, Action::Sync, &self.dir))
    }

    /// Removes all files older than `oldest`, the oldest snapshot that is still needed.
    pub(crate) fn remove_older_than(&self, oldest: &SnapshotFile) -> Result<(), Error> {
        let older = |id: IndexAndTerm| id < (oldest.index, oldest.term);
        for (_, path) in self.list()?.into_iter().filter(|(id, _)| older(*id)) {
            let removed = fsutil::if_found(fs::remove_file(&path));
            removed.map_err(Error::wrap(Subject::Snapshot, Action::Write, &path))?;
        }
        Ok(())
    }
}

fn parse_name(path: &Path) -> Option<IndexAndTerm> {
    let name = path.file_name()?.to_str()?.strip_suffix(".snapshot")?;
    let (index, term) = name.split_once('-')?;
    Some((index.parse().ok()?, term.parse().ok()?))
}

/// Returns a file's size and modification time.
fn size_and_mtime(file: &fs::File) -> io::Result<(u64, UnixNanos)> {
    let meta = file.metadata()?;
    let since_epoch = meta.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    let created = UnixNanos(i64::try_from(since_epoch.as_nanos()).unwrap_or(i64::MAX));
    Ok((meta.len(), created))
}
