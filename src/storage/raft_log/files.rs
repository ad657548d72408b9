//! The file system that raft-engine uses: the real one, with deferred deletion, checks and test hooks.

use std::collections::{BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use raft_engine::env::{DefaultFileSystem, FileSystem, Handle, Permission, WriteExt};

use super::super::error::{Error, is_disk_full};
use super::super::{ballast, fsutil, removal};
use crate::instrument::fault_injection::{self, Bug};
use crate::os::private;

type InnerHandle = <DefaultFileSystem as FileSystem>::Handle;
type InnerWriter = <DefaultFileSystem as FileSystem>::Writer;

/// Extension of the files that raft-engine appends entries to.
const APPEND_EXTENSION: &str = "raftlog";
/// How often a write is repeated on a full disk.
const SPACE_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A [`FileSystem`] that tracks which files of the log are in use.
#[derive(Default)]
pub(super) struct LogFileSystem {
    /// The file that is currently appended to, and its path.
    newest: Mutex<Option<(Arc<File>, PathBuf)>>,
    /// Files that raft-engine has opened and still needs.
    needed: Mutex<BTreeSet<PathBuf>>,
    /// Files that wait for deletion, oldest first.
    stale: Mutex<VecDeque<PathBuf>>,
    /// The number of completed syncs, shared with the files.
    syncs: Arc<AtomicU64>,
    pub(super) space: SpaceWait,
}

/// Whether a write waits for disk space once the ballast is used up, or fails.
#[derive(Clone, Default)]
pub(super) struct SpaceWait(Arc<AtomicBool>);

impl SpaceWait {
    pub(super) fn set(&self, waits: bool) {
        self.0.store(waits, Ordering::Relaxed);
    }

    /// Runs a repeatable write to the log file at `path`.
    fn run<T>(&self, path: &Path, mut write: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        loop {
            match ballast::retry(path.parent().unwrap_or(path), &mut write) {
                Err(e) if is_disk_full(&e) && self.0.load(Ordering::Relaxed) => {
                    std::thread::sleep(SPACE_RETRY_INTERVAL);
                }
                result => return result,
            }
        }
    }
}

/// An open file of the log.
pub(super) struct LogFile {
    inner: Arc<InnerHandle>,
    /// A second handle for reads, because the errors of raft-engine's handle omit the cause.
    content: Arc<File>,
    path: PathBuf,
    /// The errno of the last failed read; 0 if none has failed.
    read_errno: AtomicI32,
    /// Whether nothing has changed since the last sync.
    is_synced: AtomicBool,
    syncs: Arc<AtomicU64>,
}

pub(super) struct LogFileReader {
    file: Arc<LogFile>,
    position: u64,
}

pub(super) struct LogFileWriter {
    inner: InnerWriter,
    space: SpaceWait,
    file: Arc<LogFile>,
    position: u64,
}

impl LogFileSystem {
    /// Wraps an opened file and records it as needed; a `.raftlog` file also becomes `newest`.
    fn track(&self, inner: InnerHandle, path: &Path) -> io::Result<LogFile> {
        let content = Arc::new(File::open(path)?);
        let path = path.to_path_buf();
        if path.extension().is_some_and(|extension| extension == APPEND_EXTENSION) {
            *self.newest.lock() = Some((Arc::clone(&content), path.clone()));
        }
        self.needed.lock().insert(path.clone());
        Ok(LogFile {
            inner: Arc::new(inner),
            content,
            path,
            read_errno: AtomicI32::new(0),
            is_synced: AtomicBool::new(false),
            syncs: Arc::clone(&self.syncs),
        })
    }

    pub(super) fn syncs(&self) -> u64 {
        self.syncs.load(Ordering::Relaxed)
    }

    /// Whether the first page of the current file can be read from the disk.
    pub(super) fn can_read_newest(&self) -> bool {
        let Some((file, _)) = self.newest.lock().clone() else { return true };
        #[cfg(target_os = "linux")]
        let _cached =
            rustix::fs::fadvise(&*file, 0, 4096.try_into().ok(), rustix::fs::Advice::DontNeed);
        file.read_at(&mut [0], 0).is_ok()
    }

    /// Fails if the current file was removed, moved or replaced. A sync would still succeed, but the
    /// next start would not find the entries.
    pub(super) fn check_newest(&self) -> Result<(), Error> {
        let Some((file, path)) = self.newest.lock().clone() else { return Ok(()) };
        removal::check_same(&file, &path)
    }

    /// Fails if any file that is still needed was removed or moved.
    pub(super) fn check_all(&self) -> Result<(), Error> {
        self.check_newest()?;
        let needed = self.needed.lock().clone();
        needed.iter().try_for_each(|path| match removal::check_exists(path) {
            // Log compaction has deleted it meanwhile.
            Err(_) if !self.needed.lock().contains(path) => Ok(()),
            checked => checked,
        })
    }

    /// Deletes stale files, oldest first, and stops at a failure to retry it next time: a gap in the
    /// sequence would hide the earlier files from the next start.
    pub(super) fn delete_stale(&self) -> io::Result<()> {
        let next = || self.stale.lock().front().cloned();
        while let Some(path) = next() {
            fsutil::if_found(fs::remove_file(&path))?;
            self.stale.lock().pop_front();
        }
        Ok(())
    }
}

impl FileSystem for LogFileSystem {
    type Handle = LogFile;
    type Reader = LogFileReader;
    type Writer = LogFileWriter;

    fn create<P: AsRef<Path>>(&self, path: P) -> io::Result<LogFile> {
        let path = path.as_ref();
        // raft-engine would make the file readable by all users.
        self.space.run(path, || private::file_options(path).open(path))?;
        self.track(DefaultFileSystem.create(path)?, path)
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> io::Result<LogFile> {
        let path = path.as_ref();
        fsutil::evict_from_page_cache(path)?;
        self.track(DefaultFileSystem.open(path, permission)?, path)
    }

    /// Only queues the file. raft-engine blocks other calls while it deletes, never retries, and
    /// skips the remaining files after a failure.
    fn delete<P: AsRef<Path>>(&self, path: P) -> io::Result<()> {
        self.needed.lock().remove(path.as_ref());
        self.stale.lock().push_back(path.as_ref().to_path_buf());
        Ok(())
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> io::Result<()> {
        self.needed.lock().remove(from.as_ref());
        fsutil::rename(from.as_ref(), to.as_ref())
    }

    fn new_reader(&self, file: Arc<LogFile>) -> io::Result<LogFileReader> {
        Ok(LogFileReader { file, position: 0 })
    }

    fn new_writer(&self, file: Arc<LogFile>) -> io::Result<LogFileWriter> {
        let inner = DefaultFileSystem.new_writer(Arc::clone(&file.inner))?;
        Ok(LogFileWriter { inner, space: self.space.clone(), file, position: 0 })
    }
}

impl Handle for LogFile {
    /// Fails if a read of this file has failed: raft-engine would truncate the unread part as a torn
    /// tail, although the read error may be temporary.
    fn truncate(&self, offset: usize) -> io::Result<()> {
        self.is_synced.store(false, Ordering::Relaxed);
        match self.read_errno.load(Ordering::Relaxed) {
            0 => self.inner.truncate(offset),
            errno => {
                let cause = io::Error::from_raw_os_error(errno);
                let name = self.path.file_name().unwrap_or_default().display();
                let why = format!("{name} could not be read, and was left unchanged: {cause}");
                Err(io::Error::new(cause.kind(), why))
            }
        }
    }

    fn file_size(&self) -> io::Result<usize> {
        self.inner.file_size()
    }

    /// raft-engine syncs a full file once more before it starts the next, which would delay an entry.
    /// It holds a lock for writes and syncs, so they never overlap.
    fn sync(&self) -> io::Result<()> {
        if self.is_synced.load(Ordering::Relaxed) || fault_injection::bug(Bug::BareSledFlush) {
            return Ok(());
        }
        let synced = fsutil::sync_with(&self.path, || self.inner.sync());
        self.syncs.fetch_add(1, Ordering::Relaxed);
        self.is_synced.store(synced.is_ok(), Ordering::Relaxed);
        match synced {
            Err(_) if fault_injection::bug(Bug::FsyncErrorIgnored) => Ok(()),
            synced => synced,
        }
    }
}

impl Read for LogFileReader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = fsutil::before_read(&self.file.path)
            .and_then(|()| self.file.content.read_at(into, self.position))
            .inspect_err(|err| {
                if err.kind() != io::ErrorKind::Interrupted {
                    let errno = err.raw_os_error().unwrap_or(rustix::io::Errno::IO.raw_os_error());
                    self.file.read_errno.store(errno, Ordering::Relaxed);
                }
            })?;
        self.position += read as u64;
        Ok(read)
    }
}

impl Seek for LogFileReader {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let SeekFrom::Start(position) = to else {
            let why = "only SeekFrom::Start is supported";
            return Err(io::Error::new(io::ErrorKind::Unsupported, why));
        };
        self.position = position;
        Ok(position)
    }
}

impl Write for LogFileWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        fsutil::before_write(&self.file.path, self.position, bytes.len(), || Ok(Vec::new()))?;
        self.file.is_synced.store(false, Ordering::Relaxed);
        // A failed write does not advance the position.
        let written = self.space.run(&self.file.path, || self.inner.write(bytes))?;
        self.position += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl Seek for LogFileWriter {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.position = self.inner.seek(to)?;
        Ok(self.position)
    }
}

impl WriteExt for LogFileWriter {
    fn truncate(&mut self, offset: usize) -> io::Result<()> {
        self.file.is_synced.store(false, Ordering::Relaxed);
        self.inner.truncate(offset)?;
        self.position = offset as u64;
        Ok(())
    }

    fn allocate(&mut self, offset: usize, size: usize) -> io::Result<()> {
        self.inner.allocate(offset, size)
    }
}
