//! The files of the state database: sled's directory, the flush mark and the `state.opening` marker.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::super::DataDir;
use super::super::error::{Action, Error, Kind, Subject};
use super::super::fsutil::{self, if_found};
use super::super::slots::SlotFile;
use crate::os::private;

/// Free space below which sled is not opened. It writes when it opens, and may hang if that fails.
const OPEN_FREE_BYTES_MIN: u64 = 2 << 20;

/// The paths of the state database, and the file operations that sled does not provide.
#[derive(Debug, Clone)]
pub(super) struct Files {
    parent: PathBuf,
    state: PathBuf,
    mark: PathBuf,
    opening: PathBuf,
    /// Blob files are written once, so each is synced once.
    synced_blobs: BTreeSet<OsString>,
}

impl Files {
    pub(super) fn new(data_dir: &DataDir) -> Files {
        let parent = data_dir.path().to_path_buf();
        let state = data_dir.state();
        let mark = parent.join("state-mark");
        let opening = parent.join("state.opening");
        Files { parent, state, mark, opening, synced_blobs: BTreeSet::new() }
    }

    pub(super) fn dir(&self) -> &Path {
        &self.state
    }

    pub(super) fn error(&self, action: Action, detail: &str) -> Error {
        Error::new(Kind::Io, Subject::State, action, &self.state, detail)
    }

    pub(super) fn io(&self, action: Action) -> impl Fn(io::Error) -> Error + Copy {
        Error::wrap(Subject::State, action, &self.state)
    }

    pub(super) fn check_space(&self) -> Result<(), Error> {
        if fsutil::free_bytes(&self.parent).is_ok_and(|free| free < OPEN_FREE_BYTES_MIN) {
            return Err(self.io(Action::Open)(rustix::io::Errno::NOSPC.into()));
        }
        Ok(())
    }

    /// Reads every file. sled takes a read error for the end of its log, and erases what follows.
    pub(super) fn read_all(&self) -> io::Result<()> {
        fsutil::for_each_file(&self.state, |path| {
            fsutil::before_read(path)?;
            io::copy(&mut File::open(path)?, &mut io::sink()).map(drop)
        })
    }

    /// Whether neither the directory nor the flush mark exists.
    pub(super) fn is_new(&self) -> Result<bool, Error> {
        let exists = fs::exists(&self.state).and_then(|state| Ok(state || fs::exists(&self.mark)?));
        Ok(!exists.map_err(self.io(Action::Open))?)
    }

    pub(super) fn create_mark(&self) -> Result<(), Error> {
        SlotFile::create(&self.mark, Subject::State, &[])
    }

    /// Opens the flush mark, and returns it with the number of the last flushed write.
    pub(super) fn open_mark(&self) -> Result<(SlotFile, u64), Error> {
        let (mark, latest) = SlotFile::open(&self.mark, Subject::State)?;
        Ok((mark, latest.sequence))
    }

    /// Whether a process died inside `guard_open`, and left `state.opening` behind.
    pub(super) fn last_open_failed(&self) -> bool {
        self.opening.exists()
    }

    pub(super) fn clear_open_marker(&self) -> Result<(), Error> {
        if_found(fs::remove_file(&self.opening)).map(drop).map_err(self.io(Action::Open))
    }

    /// Runs `work`, which opens sled and may abort or hang: the next start then finds the marker file.
    pub(super) fn guard_open<T>(&self, work: impl FnOnce() -> T) -> Result<T, Error> {
        private::create_file(&self.opening).map_err(self.io(Action::Open))?;
        let result = work();
        self.clear_open_marker()?;
        Ok(result)
    }

    /// Moves the database to `state.damaged-N` for inspection, and deletes older such directories.
    pub(super) fn quarantine(&self) -> Result<(), Error> {
        let io = self.io(Action::Write);
        let older = self.list_quarantined().map_err(io)?;
        let number = older.iter().map(|(number, _)| *number).max().unwrap_or(0) + 1;
        let target = self.state.with_extension(format!("damaged-{number}"));
        if if_found(fs::rename(&self.state, target)).map_err(io)?.is_none() {
            return Ok(());
        }
        fsutil::sync_dir(&self.parent).map_err(io)?;
        for (_, path) in older {
            // A failure only wastes space.
            drop(fs::remove_dir_all(path));
        }
        Ok(())
    }

    /// Deletes the database.
    pub(super) fn remove(&self) -> Result<(), Error> {
        let io = self.io(Action::Write);
        // Truncate first: a failed database is never closed, so its open files would keep their space.
        fsutil::for_each_file(&self.state, |path| {
            File::options().write(true).open(path)?.set_len(0)
        })
        .map_err(io)?;
        if_found(fs::remove_dir_all(&self.state)).map_err(io)?;
        fsutil::sync_dir(&self.parent).map_err(io)?;
        if_found(fs::remove_file(&self.mark)).map(drop).map_err(io)
    }

    fn list_quarantined(&self) -> io::Result<Vec<(u64, PathBuf)>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.parent)? {
            let entry = entry?;
            let name = entry.file_name();
            let number = name.to_str().and_then(|n| n.strip_prefix("state.damaged-"));
            if let Some(number) = number.and_then(|n| n.parse().ok()) {
                found.push((number, entry.path()));
            }
        }
        Ok(found)
    }

    /// Syncs the directories of sled's files, which sled never does.
    pub(super) fn sync_dirs(&self) -> Result<(), Error> {
        let sync = || {
            fsutil::sync_dir(&self.state.join("blobs"))?;
            fsutil::sync_dir(&self.state)?;
            fsutil::sync_dir(&self.parent)
        };
        sync().map_err(self.io(Action::Sync))
    }

    /// Syncs sled's files, which its own flush does not.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        for entry in fs::read_dir(&self.state)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                sync_data(&entry.path())?;
            }
        }
        let blobs = self.state.join("blobs");
        let mut present = BTreeSet::new();
        for entry in fs::read_dir(&blobs)? {
            let entry = entry?;
            if !self.synced_blobs.contains(&entry.file_name()) {
                sync_data(&entry.path())?;
            }
            present.insert(entry.file_name());
        }
        if present != self.synced_blobs {
            fsutil::sync_dir(&blobs)?;
            self.synced_blobs = present;
        }
        fsutil::sync_dir(&self.state)
    }
}

/// Syncs a file, unless sled has removed it in the meantime.
fn sync_data(path: &Path) -> io::Result<()> {
    if_found(File::open(path))?.map_or(Ok(()), |file| file.sync_data())
}
