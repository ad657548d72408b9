//! raft-engine's way to its files: the system's, with a look at what is written and synced.

use std::collections::{BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};

use parking_lot::Mutex;
use raft_engine::env::{DefaultFileSystem, FileSystem, Handle, Permission, WriteExt};

use super::super::error::Error;
use super::super::{fsutil, removal};
use crate::instrument::fault_injection::{self, Bug};

type SystemHandle = <DefaultFileSystem as FileSystem>::Handle;
type SystemWriter = <DefaultFileSystem as FileSystem>::Writer;

/// How raft-engine calls the files that entries are appended to.
const APPENDED: &str = "raftlog";

/// The files of the log.
#[derive(Default)]
pub(super) struct Files {
    /// The newest one that entries are appended to, and its name.
    newest: Mutex<Option<(Arc<File>, PathBuf)>>,
    /// Those that raft-engine has opened and still needs.
    needed: Mutex<BTreeSet<PathBuf>>,
    /// Those that raft-engine does not need any more, oldest first.
    stale: Mutex<VecDeque<PathBuf>>,
}

/// An open file of the log.
pub(super) struct LogFile {
    system: Arc<SystemHandle>,
    /// To read from: the errors of the system's handle do not say what went wrong.
    content: Arc<File>,
    path: PathBuf,
    /// The error of the last read that failed; 0 if none has.
    unread: AtomicI32,
}

/// Reads one.
pub(super) struct LogFileReader {
    file: Arc<LogFile>,
    at: u64,
}

/// Writes one.
pub(super) struct LogFileWriter {
    system: SystemWriter,
    file: Arc<LogFile>,
    at: u64,
}

impl Files {
    fn opened(&self, system: SystemHandle, path: &Path) -> io::Result<LogFile> {
        let (content, path) = (Arc::new(File::open(path)?), path.to_path_buf());
        if path.extension().is_some_and(|extension| extension == APPENDED) {
            *self.newest.lock() = Some((Arc::clone(&content), path.clone()));
        }
        self.needed.lock().insert(path.clone());
        Ok(LogFile { system: Arc::new(system), content, path, unread: AtomicI32::new(0) })
    }

    /// Fails if the path of the file that is appended to no longer leads to that file. A sync of it would
    /// still succeed, and the next start would not find the entries.
    pub(super) fn check_newest(&self) -> Result<(), Error> {
        let Some((file, path)) = self.newest.lock().clone() else { return Ok(()) };
        match (file.metadata(), fs::metadata(&path)) {
            (Ok(open), Ok(named)) if (open.dev(), open.ino()) != (named.dev(), named.ino()) => {
                Err(removal::report(&path))
            }
            (_, Err(e)) if e.kind() == io::ErrorKind::NotFound => Err(removal::report(&path)),
            // Any other error does not prove that it is gone.
            _ => Ok(()),
        }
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

    /// Deletes what raft-engine does not need any more. What fails is tried again the next time, before
    /// anything newer: a gap between the files would hide those before it from the next start.
    pub(super) fn delete_stale(&self) -> io::Result<()> {
        let next = || self.stale.lock().front().cloned();
        while let Some(path) = next() {
            match fs::remove_file(&path) {
                Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
                _ => drop(self.stale.lock().pop_front()),
            }
        }
        Ok(())
    }
}

impl FileSystem for Files {
    type Handle = LogFile;
    type Reader = LogFileReader;
    type Writer = LogFileWriter;

    fn create<P: AsRef<Path>>(&self, path: P) -> io::Result<LogFile> {
        let path = path.as_ref();
        self.opened(DefaultFileSystem.create(path)?, path)
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> io::Result<LogFile> {
        let path = path.as_ref();
        fsutil::forget_cached(path)?;
        self.opened(DefaultFileSystem.open(path, permission)?, path)
    }

    /// Only notes it: raft-engine asks once, holds up others meanwhile, and gives up what follows if it
    /// fails.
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
        Ok(LogFileReader { file, at: 0 })
    }

    fn new_writer(&self, file: Arc<LogFile>) -> io::Result<LogFileWriter> {
        let system = DefaultFileSystem.new_writer(Arc::clone(&file.system))?;
        Ok(LogFileWriter { system, file, at: 0 })
    }
}

impl Handle for LogFile {
    /// raft-engine cuts off what it could not read, as if a crash had torn it. What the disk did not
    /// give may be there the next time.
    fn truncate(&self, offset: usize) -> io::Result<()> {
        match self.unread.load(Ordering::Relaxed) {
            0 => self.system.truncate(offset),
            errno => {
                let cause = io::Error::from_raw_os_error(errno);
                let name = self.path.file_name().unwrap_or_default().display();
                let why =
                    format!("{name} could not be read, and nothing of it was cut off: {cause}");
                Err(io::Error::new(cause.kind(), why))
            }
        }
    }

    fn file_size(&self) -> io::Result<usize> {
        self.system.file_size()
    }

    fn sync(&self) -> io::Result<()> {
        if fault_injection::bug(Bug::BareSledFlush) {
            return Ok(());
        }
        match fsutil::synced(&self.path, || self.system.sync()) {
            Err(_) if fault_injection::bug(Bug::FsyncErrorIgnored) => Ok(()),
            synced => synced,
        }
    }
}

impl Read for LogFileReader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = fsutil::reading(&self.file.path)
            .and_then(|()| self.file.content.read_at(into, self.at))
            .inspect_err(|err| {
                if err.kind() != io::ErrorKind::Interrupted {
                    let errno = err.raw_os_error().unwrap_or(rustix::io::Errno::IO.raw_os_error());
                    self.file.unread.store(errno, Ordering::Relaxed);
                }
            })?;
        self.at += read as u64;
        Ok(read)
    }
}

impl Seek for LogFileReader {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let SeekFrom::Start(at) = to else {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "only from the start"));
        };
        self.at = at;
        Ok(at)
    }
}

impl Write for LogFileWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        fsutil::writing(&self.file.path, self.at, bytes.len(), || Ok(Vec::new()))?;
        let written = self.system.write(bytes)?;
        self.at += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.system.flush()
    }
}

impl Seek for LogFileWriter {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.at = self.system.seek(to)?;
        Ok(self.at)
    }
}

impl WriteExt for LogFileWriter {
    fn truncate(&mut self, offset: usize) -> io::Result<()> {
        self.system.truncate(offset)?;
        self.at = offset as u64;
        Ok(())
    }

    fn allocate(&mut self, offset: usize, size: usize) -> io::Result<()> {
        self.system.allocate(offset, size)
    }
}
