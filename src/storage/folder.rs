//! The storage folder: its lock, its layout and its first start.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use parking_lot::Mutex;

use super::error::{Error, Kind, Subject, Verb};
use super::hard_state::HardState;
use super::identity::{self, Identity};
use super::notes::{self, Notes};
use super::slots::Slots;
use super::witness::{self, Known};
use super::{fsutil, high_water, removal};
use crate::instrument::fault_injection::{self, Place};

/// Stands in the folder while its content is being moved aside.
pub(super) const MOVING: &str = "MOVING";

/// Everything that is moved aside, and what of it new content has. The identity is last: as long as
/// it is not there, nothing of the rest is in use.
pub(super) const CONTENT: [&str; 8] =
    ["raft-log", "high-water", "state", "state-mark", "snapshots", "WITNESS", "NOTES", "IDENTITY"];

/// Whether a replica needs this file. People keep backups in `snapshots`, where a foreign file does no harm.
pub(crate) fn is_stored(file: &Path) -> bool {
    file.ancestors().any(|part| {
        CONTENT.iter().any(|name| *name != "snapshots" && part.ends_with(name))
            && part.with_file_name("IDENTITY").exists()
    })
}

/// Numbers that the folders for what is moved aside may have.
const ASIDES_MAX: u32 = 10_000;

/// A storage folder that this process alone works on.
///
/// First start: [`Folder::lock`], [`Folder::identity`] says `None`, [`Folder::initialise`]. The
/// mark and an empty log folder are made first and the identity last, so that an identity proves
/// that they were there: if one of them is missing later, that is damage and not a new disk.
#[derive(Debug)]
pub(crate) struct Folder {
    path: PathBuf,
    /// Held for as long as the folder is in use; the lock ends with the process, however it ends.
    _lock: File,
    notes_access: Mutex<()>,
}

pub(super) fn in_use(path: &Path) -> Error {
    Error::new(Kind::InUse, Subject::Folder, Verb::Open, path, "another process holds its lock")
}

impl Folder {
    /// Takes the folder for this process, creating it if need be.
    pub(crate) fn lock(path: &Path) -> Result<Folder, Error> {
        let io = |e| {
            // Whoever reads it does not know where the process was started.
            let path = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
            Error::io(Subject::Folder, Verb::Open, &path, &e)
        };
        fsutil::create_dir(path).map_err(io)?;
        let lock_path = path.join("LOCK");
        let mut options = OpenOptions::new();
        let file = options.create(true).truncate(false).write(true).open(&lock_path).map_err(io)?;
        match file.try_lock() {
            Ok(()) => {
                Ok(Folder { path: path.to_path_buf(), _lock: file, notes_access: Mutex::default() })
            }
            Err(TryLockError::WouldBlock) => Err(in_use(path)),
            Err(TryLockError::Error(e)) => Err(io(e)),
        }
    }

    /// The folder itself.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Fails once the directory, or a part that a running replica needs, was removed or moved. The state
    /// database is not such a part: it is rebuilt.
    pub(crate) fn check_in_place(&self) -> Result<(), Error> {
        let identity = self.path.join("IDENTITY");
        [self.path.clone(), identity, self.raft_log(), self.high_water(), self.snapshots()]
            .iter()
            .try_for_each(|path| removal::check_exists(path))
    }

    /// When it was first used.
    pub(crate) fn begun(&self) -> io::Result<SystemTime> {
        fs::metadata(self.path.join("IDENTITY"))?.modified()
    }

    /// The identity, or `None` when the folder holds nothing of ours yet.
    ///
    /// A missing identity beside data is damage: taking it for a new disk would let this replica
    /// vote twice in one term.
    pub(crate) fn identity(&self) -> Result<Option<Identity>, Error> {
        self.resume_moving()?;
        self.resume_taking_over()?;
        let path = self.path.join("IDENTITY");
        if let Some(identity) = identity::read(&path)? {
            for (needed, subject) in
                [(self.high_water(), Subject::HighWater), (self.raft_log(), Subject::RaftLog)]
            {
                let there = fs::exists(&needed);
                if !there.map_err(|e| Error::io(subject, Verb::Open, &needed, &e))? {
                    return Err(Error::damaged(subject, &needed, "it is missing"));
                }
            }
            return Ok(Some(identity));
        }
        match self.data_found()? {
            None => Ok(None),
            Some(found) => {
                let detail = format!("the file is missing beside {}", found.display());
                Err(Error::damaged(Subject::Identity, &path, detail))
            }
        }
    }

    /// Makes a folder that [`Folder::identity`] found empty ready for use, durably.
    pub(crate) fn initialise(&self, identity: &Identity) -> Result<(), Error> {
        self.prepare()?;
        self.identify(identity)
    }

    /// The first half of [`Folder::initialise`]: makes an empty log, with its mark.
    pub(crate) fn prepare(&self) -> Result<(), Error> {
        high_water::create(&self.high_water())?;
        let log = self.raft_log();
        fsutil::create_dir(&log).map_err(|e| Error::io(Subject::RaftLog, Verb::Open, &log, &e))
    }

    /// Changes who the folder says it is, durably and atomically.
    pub(crate) fn identify(&self, identity: &Identity) -> Result<(), Error> {
        let io = |e| Error::io(Subject::Identity, Verb::Write, &self.path, &e);
        fault_injection::at(Place::IdentityWriteBefore).map_err(io)?;
        identity::write(&self.path.join("IDENTITY"), identity)?;
        fault_injection::at(Place::IdentityWriteAfter).map_err(io)
    }

    /// Moves everything aside, so that the folder is as new, and tells where it is now. Cut short,
    /// it is completed by [`Folder::identity`] at the next start.
    pub(crate) fn set_aside(&self) -> Result<PathBuf, Error> {
        self.check_movable()?;
        let io = |path: &Path, e| Error::io(Subject::Folder, Verb::Write, path, &e);
        let mut asides = self.asides();
        let free = asides.find(|path| !path.exists());
        let aside = free.unwrap_or_else(|| self.path.join("set-aside"));
        fsutil::create_dir(&aside).map_err(|e| io(&aside, e))?;
        let marker = self.path.join(MOVING);
        fsutil::replace_file(&marker, aside.as_os_str().as_encoded_bytes())
            .map_err(|e| io(&marker, e))?;
        self.finish_moving(&aside)?;
        Ok(aside)
    }

    /// Refuses where a part of the content cannot be moved: halfway, the rest would wait for somebody
    /// to move it by hand.
    pub(super) fn check_movable(&self) -> Result<(), Error> {
        for path in CONTENT.map(|name| self.path.join(name)) {
            let fixed = fsutil::is_mount_point(&path);
            if fixed.map_err(|e| Error::io(Subject::Folder, Verb::Read, &path, &e))? {
                let detail = "it is a mount point, which cannot be moved";
                return Err(Error::new(
                    Kind::InTheWay,
                    Subject::Folder,
                    Verb::Write,
                    &path,
                    detail,
                ));
            }
        }
        Ok(())
    }

    /// Where things may be moved aside to.
    fn asides(&self) -> impl Iterator<Item = PathBuf> {
        (1..=ASIDES_MAX).map(|number| self.path.join(format!("set-aside-{number}")))
    }

    /// Completes what a process that died in [`Folder::set_aside`] had begun.
    fn resume_moving(&self) -> Result<(), Error> {
        let marker = self.path.join(MOVING);
        let aside = match fs::read(&marker) {
            Ok(aside) => PathBuf::from(OsString::from_vec(aside)),
            Err(err) if err.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(err) => return Err(Error::io(Subject::Folder, Verb::Read, &marker, &err)),
        };
        // The folder itself may have been moved since.
        let name = aside.file_name().ok_or_else(|| {
            Error::damaged(Subject::Folder, &marker, "it does not say where the content goes")
        })?;
        self.finish_moving(&self.path.join(name))
    }

    fn finish_moving(&self, aside: &Path) -> Result<(), Error> {
        let io = |path: &Path, e| Error::io(Subject::Folder, Verb::Write, path, &e);
        // The identity goes last but one: as long as it is here, so is the marker.
        for name in CONTENT {
            let path = self.path.join(name);
            if fs::exists(&path).map_err(|e| io(&path, e))? {
                fsutil::rename(&path, &aside.join(name)).map_err(|e| io(&path, e))?;
            }
        }
        fsutil::sync_dir(aside).map_err(|e| io(aside, e))?;
        fsutil::sync_dir(&self.path).map_err(|e| io(&self.path, e))?;
        let marker = self.path.join(MOVING);
        fs::remove_file(&marker).map_err(|e| io(&marker, e))?;
        fsutil::sync_dir(&self.path).map_err(|e| io(&self.path, e))
    }

    /// What is known to be durable on other replicas.
    pub(crate) fn known(&self) -> Result<Known, Error> {
        witness::read(&self.path.join("WITNESS"))
    }

    /// Keeps what is known to be durable on other replicas.
    pub(crate) fn remember(&self, known: &Known) -> Result<(), Error> {
        witness::write(&self.path.join("WITNESS"), known)
    }

    /// What was noted of the replica that this folder belongs to.
    pub(crate) fn notes(&self, of: &Identity) -> Result<Notes, Error> {
        notes::read(&self.path.join("NOTES"), of)
    }

    /// Keeps notes of the replica that this folder belongs to.
    pub(crate) fn note(&self, of: &Identity, notes: &Notes) -> Result<(), Error> {
        notes::write(&self.path.join("NOTES"), of, notes)
    }

    /// Changes the notes. Tasks that run beside each other use this, so that none undoes another's change.
    pub(crate) fn change_notes(
        &self,
        of: &Identity,
        change: impl FnOnce(&mut Notes),
    ) -> Result<(), Error> {
        let _alone = self.notes_access.lock();
        let mut notes = self.notes(of)?;
        change(&mut notes);
        self.note(of, &notes)
    }

    /// Where the Raft log is.
    pub(crate) fn raft_log(&self) -> PathBuf {
        self.path.join("raft-log")
    }

    /// Where the high-water mark is.
    pub(crate) fn high_water(&self) -> PathBuf {
        self.path.join("high-water")
    }

    /// Where the state database is.
    pub(crate) fn state(&self) -> PathBuf {
        self.path.join("state")
    }

    /// Where the snapshots are.
    pub(crate) fn snapshots(&self) -> PathBuf {
        self.path.join("snapshots")
    }

    /// Bytes that can still be written to its file system.
    pub(crate) fn free_bytes(&self) -> Result<u64, Error> {
        fsutil::free_bytes(&self.path)
            .map_err(|e| Error::io(Subject::Folder, Verb::Read, &self.path, &e))
    }

    /// Something that only a folder in use has. What an interrupted first start leaves (a mark that
    /// never moved and an empty log folder) is not.
    fn data_found(&self) -> Result<Option<PathBuf>, Error> {
        for dir in [self.raft_log(), self.state(), self.snapshots()] {
            let found = fsutil::has_entries(&dir)
                .map_err(|e| Error::io(Subject::Folder, Verb::Read, &dir, &e))?;
            if found {
                return Ok(Some(dir));
            }
        }
        let mark = self.high_water();
        if !fs::exists(&mark).map_err(|e| Error::io(Subject::HighWater, Verb::Read, &mark, &e))? {
            return Ok(None);
        }
        let (_, latest) = Slots::open(&mark, Subject::HighWater)?;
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
    fn two_holders_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("storage");
        let first = Folder::lock(&path).unwrap();
        assert_eq!(Folder::lock(&path).unwrap_err().kind, Kind::InUse);
        drop(first);
        assert!(Folder::lock(&path).is_ok());
    }

    #[test]
    fn a_first_start_can_be_interrupted_anywhere() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        assert_eq!(folder.identity().unwrap(), None);
        high_water::create(&folder.high_water()).unwrap();
        assert_eq!(folder.identity().unwrap(), None);
        fs::create_dir(folder.raft_log()).unwrap();
        assert_eq!(folder.identity().unwrap(), None);
        fs::write(dir.path().join("IDENTITY.tmp"), b"half").unwrap();
        assert_eq!(folder.identity().unwrap(), None);
        folder.initialise(&new_identity()).unwrap();
        assert_eq!(folder.identity().unwrap(), Some(new_identity()));
    }

    #[test]
    fn a_move_that_was_cut_short_ends_where_it_began() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        let mut asides = Vec::new();
        for _ in 0..2 {
            folder.initialise(&new_identity()).unwrap();
            fs::write(folder.raft_log().join("old"), b"x").unwrap();
            asides.push(folder.set_aside().unwrap());
        }
        // Somebody has no use for the first one, and its number is taken again.
        fs::remove_dir_all(&asides[0]).unwrap();
        folder.initialise(&new_identity()).unwrap();
        fs::write(folder.raft_log().join("new"), b"x").unwrap();
        fs::create_dir(&asides[0]).unwrap();
        fs::write(dir.path().join(MOVING), asides[0].as_os_str().as_encoded_bytes()).unwrap();
        assert_eq!(folder.identity().unwrap(), None);
        assert!(asides[0].join("raft-log/new").exists() && asides[1].join("raft-log/old").exists());
        assert!(!dir.path().join(MOVING).exists());
    }

    #[test]
    fn a_missing_part_is_damage_and_not_a_new_disk() {
        let cases: [(&str, Subject); 3] = [
            ("IDENTITY", Subject::Identity),
            ("high-water", Subject::HighWater),
            ("raft-log", Subject::RaftLog),
        ];
        for (part, subject) in cases {
            let dir = tempfile::tempdir().unwrap();
            let folder = Folder::lock(dir.path()).unwrap();
            folder.initialise(&new_identity()).unwrap();
            fs::write(folder.raft_log().join("0000000000000001.raftlog"), b"x").unwrap();
            let path = dir.path().join(part);
            if path.is_dir() {
                fs::remove_dir_all(&path).unwrap();
            } else {
                fs::remove_file(&path).unwrap();
            }
            let error = folder.identity().unwrap_err();
            assert_eq!((error.kind, error.subject), (Kind::Damaged, subject), "{part}");
        }
    }
}
