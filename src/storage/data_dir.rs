//! The data directory: its lock, layout and initialisation.

use std::ffi::OsString;
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use parking_lot::Mutex;

use super::error::{Action, Error, Kind, Subject};
use super::hard_state::HardState;
use super::identity::{self, Identity};
use super::slots::SlotFile;
use super::{ballast, codec, fsutil, high_water, removal};
use crate::instrument::fault_injection::{self, FailPoint};
use crate::os::private;

/// Marker file that exists while the content is being moved to a `set-aside-N` directory.
pub(super) const MOVING: &str = "MOVING";

/// The entries that hold a replica's data, in the order in which they are moved. `IDENTITY` is
/// last, because the others are not used without it.
pub(super) const CONTENT: [&str; 8] =
    ["raft-log", "high-water", "state", "state-mark", "snapshots", "WITNESS", "NOTES", "IDENTITY"];

/// Whether `file` is part of a replica's data. `snapshots` is exempt: operators keep backups there.
pub(crate) fn is_replica_file(file: &Path) -> bool {
    file.ancestors().any(|part| {
        CONTENT.iter().any(|name| *name != "snapshots" && part.ends_with(name))
            && part.with_file_name("IDENTITY").exists()
    })
}

/// Highest number of a `set-aside-N` directory.
const SET_ASIDE_MAX: u32 = 10_000;

/// A data directory that this process has locked exclusively.
///
/// On first start, [`DataDir::identity`] returns `None` and the caller runs [`DataDir::initialise`].
/// That creates the high-water mark and the log directory first and the identity last, so an identity
/// without one of them means corruption, not a new disk.
#[derive(Debug)]
pub(crate) struct DataDir {
    path: PathBuf,
    /// The directory itself, to tell it from another one at the same path.
    handle: File,
    /// The operating system releases the lock when the process exits, even after a crash.
    _lock: File,
    pub(super) metadata_lock: Mutex<()>,
}

pub(super) fn read_error(path: &Path) -> impl Fn(io::Error) -> Error {
    Error::wrap(Subject::DataDir, Action::Read, path)
}

pub(super) fn write_error(path: &Path) -> impl Fn(io::Error) -> Error {
    Error::wrap(Subject::DataDir, Action::Write, path)
}

pub(super) fn in_use(path: &Path) -> Error {
    Error::new(Kind::InUse, Subject::DataDir, Action::Open, path, "another process holds its lock")
}

impl DataDir {
    /// Locks the directory, creating it if necessary.
    pub(crate) fn lock(path: &Path) -> Result<DataDir, Error> {
        let io = |e| {
            // The operator may not know the working directory of the process.
            let path = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
            Error::io(Subject::DataDir, Action::Open, &path, &e)
        };
        fsutil::create_dir(path).map_err(io)?;
        let lock_path = path.join("LOCK");
        let file = private::file_options(&lock_path).open(&lock_path).map_err(io)?;
        file.try_lock().map_err(|err| match err {
            TryLockError::WouldBlock => in_use(path),
            TryLockError::Error(e) => io(e),
        })?;
        let handle = File::open(path).map_err(io)?;
        Ok(DataDir {
            path: path.to_path_buf(),
            handle,
            _lock: file,
            metadata_lock: Mutex::default(),
        })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Fails if the path no longer names the directory that was locked.
    pub(super) fn check_in_place(&self) -> Result<(), Error> {
        removal::check_same(&self.handle, &self.path)
    }

    /// Fails if the directory, or a part that a running replica needs, was removed or moved. The state
    /// database is not checked, because it can be rebuilt.
    pub(crate) fn check_present(&self) -> Result<(), Error> {
        self.check_in_place()?;
        [self.path.join("IDENTITY"), self.raft_log(), self.high_water(), self.snapshots()]
            .iter()
            .try_for_each(|path| removal::check_exists(path))
    }

    /// When the identity file was last written, normally at the first start.
    pub(crate) fn created_at(&self) -> io::Result<SystemTime> {
        fs::metadata(self.path.join("IDENTITY"))?.modified()
    }

    /// Completes any interrupted move, then reads the identity. Returns `None` for a new directory.
    ///
    /// Data without an identity is reported as corrupt: treating it as a new disk would let this
    /// replica vote twice in one term.
    pub(crate) fn identity(&self) -> Result<Option<Identity>, Error> {
        self.resume_moving()?;
        self.resume_staging_commit()?;
        let path = self.path.join("IDENTITY");
        if let Some(identity) = identity::read(&path)? {
            for (needed, subject) in
                [(self.high_water(), Subject::HighWater), (self.raft_log(), Subject::RaftLog)]
            {
                if !fs::exists(&needed).map_err(Error::wrap(subject, Action::Open, &needed))? {
                    return Err(Error::corrupt(subject, &needed, "it does not exist"));
                }
            }
            return Ok(Some(identity));
        }
        match self.find_data()? {
            None => Ok(None),
            Some(found) => {
                let detail = format!("the file is missing, but {} holds data", found.display());
                Err(Error::corrupt(Subject::Identity, &path, detail))
            }
        }
    }

    /// Durably creates an empty log and the identity. [`DataDir::identity`] must have returned `None`.
    pub(crate) fn initialise(&self, identity: &Identity) -> Result<(), Error> {
        self.prepare()?;
        self.write_identity(identity)
    }

    /// Creates an empty log and its high-water mark: the first step of [`DataDir::initialise`].
    pub(crate) fn prepare(&self) -> Result<(), Error> {
        high_water::create(&self.high_water())?;
        let log = self.raft_log();
        fsutil::create_dir(&log).map_err(Error::wrap(Subject::RaftLog, Action::Open, &log))
    }

    /// Replaces the identity, durably and atomically.
    pub(crate) fn write_identity(&self, identity: &Identity) -> Result<(), Error> {
        let io = Error::wrap(Subject::Identity, Action::Write, &self.path);
        fault_injection::at(FailPoint::IdentityWriteBefore).map_err(io)?;
        identity::write(&self.path.join("IDENTITY"), identity)?;
        fault_injection::at(FailPoint::IdentityWriteAfter).map_err(io)
    }

    /// Moves all content to a new `set-aside-N` directory and returns its path. After a crash,
    /// [`DataDir::identity`] completes the move at the next start.
    pub(crate) fn set_aside(&self) -> Result<PathBuf, Error> {
        self.check_movable()?;
        let target = self.next_set_aside();
        fsutil::create_dir(&target).map_err(write_error(&target))?;
        let marker = self.path.join(MOVING);
        fsutil::replace_file(&marker, target.as_os_str().as_encoded_bytes())
            .map_err(write_error(&marker))?;
        self.finish_moving(&target)?;
        Ok(target)
    }

    pub(super) fn next_set_aside(&self) -> PathBuf {
        let mut candidates = (1..=SET_ASIDE_MAX).map(|n| self.path.join(format!("set-aside-{n}")));
        let free = candidates.find(|path| fsutil::has_entries(path).is_ok_and(|is_used| !is_used));
        free.unwrap_or_else(|| self.path.join("set-aside"))
    }

    /// Fails if any entry is a mount point, which would leave a move half done.
    pub(super) fn check_movable(&self) -> Result<(), Error> {
        for path in CONTENT.map(|name| self.path.join(name)) {
            if fsutil::is_mount_point(&path).map_err(read_error(&path))? {
                return Err(Error::obstructed(&path, "it is a mount point, which cannot be moved"));
            }
        }
        Ok(())
    }

    /// Completes a [`DataDir::set_aside`] that a crash interrupted.
    fn resume_moving(&self) -> Result<(), Error> {
        let marker = self.path.join(MOVING);
        let Some(target) = self.read_file(MOVING, Subject::DataDir)? else { return Ok(()) };
        let target = PathBuf::from(OsString::from_vec(target));
        // Use only the name: the data directory itself may have been moved since.
        let detail = "it names no target directory for an interrupted move to set-aside-N";
        let corrupt = || Error::corrupt(Subject::DataDir, &marker, detail);
        let name = target.file_name().ok_or_else(corrupt)?;
        self.finish_moving(&self.path.join(name))
    }

    fn finish_moving(&self, target: &Path) -> Result<(), Error> {
        // The marker is removed last, after the identity has moved.
        for name in CONTENT {
            let path = self.path.join(name);
            if fs::exists(&path).map_err(write_error(&path))? {
                fsutil::rename(&path, &target.join(name)).map_err(write_error(&path))?;
            }
        }
        fsutil::sync_dir(target).map_err(write_error(target))?;
        fsutil::sync_dir(&self.path).map_err(write_error(&self.path))?;
        let marker = self.path.join(MOVING);
        fs::remove_file(&marker).map_err(write_error(&marker))?;
        fsutil::sync_dir(&self.path).map_err(write_error(&self.path))
    }

    /// Reads a small file of this directory; `None` if there is none.
    pub(super) fn read_file(&self, name: &str, subject: Subject) -> Result<Option<Vec<u8>>, Error> {
        let path = self.path.join(name);
        fsutil::if_found(fs::read(&path)).map_err(Error::wrap(subject, Action::Read, &path))
    }

    /// Replaces a small file with `content` and its checksum, durably and atomically.
    pub(super) fn write_checksummed(
        &self,
        name: &str,
        subject: Subject,
        mut content: Vec<u8>,
    ) -> Result<(), Error> {
        let path = self.path.join(name);
        codec::append_checksum(&mut content);
        fsutil::replace_file(&path, &content).map_err(Error::wrap(subject, Action::Write, &path))
    }

    /// Path of the Raft log.
    pub(crate) fn raft_log(&self) -> PathBuf {
        self.path.join("raft-log")
    }

    /// Path of the high-water mark, which records how far the Raft log was durable.
    pub(crate) fn high_water(&self) -> PathBuf {
        self.path.join("high-water")
    }

    /// Path of the state database.
    pub(crate) fn state(&self) -> PathBuf {
        self.path.join("state")
    }

    /// Path of the snapshot directory.
    pub(crate) fn snapshots(&self) -> PathBuf {
        self.path.join("snapshots")
    }

    /// Free space on the directory's file system.
    pub(crate) fn free_bytes(&self) -> Result<u64, Error> {
        fsutil::free_bytes(&self.path).map_err(read_error(&self.path))
    }

    /// The free space plus that of the log, the snapshots and the state database, which it can be traded for.
    pub(crate) fn volume_bytes(&self) -> io::Result<u64> {
        let free = fsutil::free_bytes(&self.path)?;
        let stores = [self.raft_log(), self.snapshots(), self.state()];
        let used: u64 = stores.iter().filter_map(|it| fsutil::bytes_on_disk(it).ok()).sum();
        // A file may have been deleted before it was counted.
        Ok(used + free.max(fsutil::free_bytes(&self.path)?))
    }

    /// Holds back some space for when the disk is full. A replica also works without it.
    pub(crate) fn create_ballast(&self) {
        drop(ballast::create(&self.path));
        self.refill_ballast();
    }

    /// Takes back the space that was released on a full disk, if there is enough now.
    pub(crate) fn refill_ballast(&self) {
        drop(ballast::refill(&self.path, || fsutil::free_bytes(&self.path)));
    }

    /// Returns a path that shows that the directory was in use. An interrupted first start leaves
    /// only an initial mark and an empty log directory, which do not count.
    fn find_data(&self) -> Result<Option<PathBuf>, Error> {
        for dir in [self.raft_log(), self.state(), self.snapshots()] {
            if fsutil::has_entries(&dir).map_err(read_error(&dir))? {
                return Ok(Some(dir));
            }
        }
        let mark = self.high_water();
        if !fs::exists(&mark).map_err(Error::wrap(Subject::HighWater, Action::Read, &mark))? {
            return Ok(None);
        }
        let (_, latest) = SlotFile::open(&mark, Subject::HighWater)?;
        let untouched =
            latest.sequence == 0 && HardState::decode(&latest.record) == Some(HardState::default());
        Ok((!untouched).then_some(mark))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_identity() -> Identity {
        Identity { cluster: [1; 16], node: 5, name: "a".into() }
    }

    #[test]
    fn second_lock_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("storage");
        let first = DataDir::lock(&path).unwrap();
        assert_eq!(DataDir::lock(&path).unwrap_err().kind, Kind::InUse);
        drop(first);
        assert!(DataDir::lock(&path).is_ok());
    }

    #[test]
    fn a_first_start_can_be_interrupted_anywhere() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        assert_eq!(data_dir.identity().unwrap(), None);
        high_water::create(&data_dir.high_water()).unwrap();
        assert_eq!(data_dir.identity().unwrap(), None);
        fs::create_dir(data_dir.raft_log()).unwrap();
        assert_eq!(data_dir.identity().unwrap(), None);
        fs::write(dir.path().join("IDENTITY.tmp"), b"half").unwrap();
        assert_eq!(data_dir.identity().unwrap(), None);
        data_dir.initialise(&new_identity()).unwrap();
        assert_eq!(data_dir.identity().unwrap(), Some(new_identity()));
    }

    #[test]
    fn interrupted_move_resumes_into_the_same_directory() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        let mut asides = Vec::new();
        for _ in 0..2 {
            data_dir.initialise(&new_identity()).unwrap();
            fs::write(data_dir.raft_log().join("old"), b"x").unwrap();
            asides.push(data_dir.set_aside().unwrap());
        }
        // The operator deletes the first one, so its number is reused.
        fs::remove_dir_all(&asides[0]).unwrap();
        data_dir.initialise(&new_identity()).unwrap();
        fs::write(data_dir.raft_log().join("new"), b"x").unwrap();
        fs::create_dir(&asides[0]).unwrap();
        fs::write(dir.path().join(MOVING), asides[0].as_os_str().as_encoded_bytes()).unwrap();
        assert_eq!(data_dir.identity().unwrap(), None);
        assert!(asides[0].join("raft-log/new").exists() && asides[1].join("raft-log/old").exists());
        assert!(!dir.path().join(MOVING).exists());
    }

    #[test]
    fn missing_part_is_corruption_not_a_new_disk() {
        let cases: [(&str, Subject); 3] = [
            ("IDENTITY", Subject::Identity),
            ("high-water", Subject::HighWater),
            ("raft-log", Subject::RaftLog),
        ];
        for (part, subject) in cases {
            let dir = tempfile::tempdir().unwrap();
            let data_dir = DataDir::lock(dir.path()).unwrap();
            data_dir.initialise(&new_identity()).unwrap();
            fs::write(data_dir.raft_log().join("0000000000000001.raftlog"), b"x").unwrap();
            let path = dir.path().join(part);
            if path.is_dir() {
                fs::remove_dir_all(&path).unwrap();
            } else {
                fs::remove_file(&path).unwrap();
            }
            let error = data_dir.identity().unwrap_err();
            assert_eq!((error.kind, error.subject), (Kind::Corrupt, subject), "{part}");
        }
    }

    #[test]
    fn a_replacement_is_detected_and_keeps_its_state_database() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("data");
        let fill = || CONTENT.map(|name| fs::create_dir_all(path.join(name)).unwrap());
        let data_dir = DataDir::lock(&path).unwrap();
        fill();
        data_dir.check_present().unwrap();
        fs::rename(&path, dir.path().join("moved")).unwrap();
        fill();
        assert_eq!(data_dir.check_present().unwrap_err().kind, Kind::Missing);
        assert_eq!(crate::storage::StateDb::discard(&data_dir).unwrap_err().kind, Kind::Missing);
        assert!(data_dir.state().exists());
    }
}
