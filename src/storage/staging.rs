//! Replaces a data directory's content: the new content is staged in a subdirectory, then moved up.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::data_dir::{CONTENT, DataDir, read_error, write_error};
use super::error::Error;
use super::fsutil;

pub(super) const STAGING_DIR: &str = "new-content";
/// Marks a staging directory as created by this program. A foreign directory is never removed.
const STAGING_MARKER: &str = "UNFINISHED";

impl DataDir {
    fn staging_path(&self) -> PathBuf {
        self.path().join(STAGING_DIR)
    }

    /// Creates and locks an empty staging directory inside this one.
    pub(crate) fn create_staging(&self) -> Result<DataDir, Error> {
        self.check_movable()?;
        // Remove what an interrupted command left behind.
        self.remove_staging()?;
        let path = self.staging_path();
        if path.exists() {
            let detail = "this path is needed for staging, but quorumgate did not create it";
            return Err(Error::obstructed(&path, detail));
        }
        let new = DataDir::lock(&path)?;
        fsutil::replace_file(&path.join(STAGING_MARKER), b"").map_err(write_error(&path))?;
        Ok(new)
    }

    /// Moves the content of [`DataDir::create_staging`] into this directory, whose old content must
    /// have been set aside. After a crash, [`DataDir::identity`] completes the move.
    pub(crate) fn commit_staging(&self, new: DataDir) -> Result<(), Error> {
        drop(new);
        self.move_staged_content()
    }

    /// Turns the content of [`DataDir::create_staging`] into a set-aside directory that raises the alert.
    pub(crate) fn keep_staging_as_diverged(&self, staged: DataDir) -> Result<PathBuf, Error> {
        drop(staged);
        let (staging, target) = (self.staging_path(), self.next_set_aside());
        DataDir::keep_as_diverged(&staging)?;
        fsutil::rename(&staging, &target).map_err(write_error(&target))?;
        Ok(target)
    }

    /// Completes a [`DataDir::commit_staging`] that a crash interrupted or prevented. Staged content
    /// is complete if it has an `IDENTITY` file.
    pub(super) fn resume_staging_commit(&self) -> Result<(), Error> {
        // A failed lookup is an error, not a missing file.
        let exists = |path: PathBuf| fs::exists(&path).map_err(read_error(&path));
        let has_identity = exists(self.path().join("IDENTITY"))?;
        let is_staged = exists(self.staging_path().join("IDENTITY"))?;
        if is_staged && !has_identity { self.move_staged_content() } else { Ok(()) }
    }

    fn move_staged_content(&self) -> Result<(), Error> {
        let (path, new) = (self.path(), self.staging_path());
        for name in CONTENT {
            let (from, to) = (new.join(name), path.join(name));
            if fs::exists(&from).map_err(read_error(&from))? {
                fsutil::sync_dir(path).map_err(write_error(path))?;
                fs::rename(&from, &to).map_err(write_error(&to))?;
            }
        }
        fsutil::sync_dir(path).map_err(write_error(path))?;
        self.remove_staging()
    }

    /// Removes the staging directory, unless it is foreign.
    pub(crate) fn remove_staging(&self) -> Result<(), Error> {
        let path = self.staging_path();
        if is_ours(&path).map_err(read_error(&path))? {
            fsutil::if_found(fs::remove_dir_all(&path)).map_err(write_error(&path))?;
        }
        Ok(())
    }
}

/// Whether `path` is a staging directory of ours, or holds nothing of value.
fn is_ours(path: &Path) -> io::Result<bool> {
    if path.join(STAGING_MARKER).exists() {
        return Ok(true);
    }
    let entries = match fs::read_dir(path) {
        Err(err) if matches!(err.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            return Ok(false);
        }
        entries => entries?,
    };
    for entry in entries {
        let name = entry?.file_name();
        // A crash before the marker was written leaves only these files.
        if name != "LOCK" && name != "UNFINISHED.tmp" {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::{Identity, Kind};

    fn new_identity() -> Identity {
        Identity { cluster: [1; 16], node: 5, name: "a".into() }
    }

    #[test]
    fn staged_content_replaces_the_old() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        data_dir.initialise(&new_identity()).unwrap();
        fs::write(data_dir.raft_log().join("old"), b"x").unwrap();
        // Left by an interrupted command.
        data_dir.create_staging().unwrap().initialise(&new_identity()).unwrap();
        let (new, other) =
            (data_dir.create_staging().unwrap(), Identity { node: 6, ..new_identity() });
        assert_eq!(new.identity().unwrap(), None);
        new.initialise(&other).unwrap();
        assert_eq!(data_dir.identity().unwrap(), Some(new_identity()), "not yet");
        let aside = data_dir.set_aside().unwrap();
        // Crash in the middle of the move; the next start completes it.
        fs::rename(new.raft_log(), data_dir.raft_log()).unwrap();
        assert_eq!(data_dir.identity().unwrap(), Some(other));
        drop(new);
        let new = data_dir.create_staging().unwrap();
        new.initialise(&new_identity()).unwrap();
        data_dir.set_aside().unwrap();
        data_dir.commit_staging(new).unwrap();
        assert_eq!(data_dir.identity().unwrap(), Some(new_identity()));
        assert!(aside.join("raft-log/old").exists() && !data_dir.raft_log().join("old").exists());
        assert!(!dir.path().join(STAGING_DIR).exists());
    }

    #[test]
    fn foreign_files_are_kept() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        data_dir.initialise(&new_identity()).unwrap();
        let path = dir.path().join(STAGING_DIR);
        for name in ["thesis.txt", "IDENTITY"] {
            fs::create_dir(&path).unwrap();
            fs::write(path.join(name), "mine").unwrap();
            data_dir.remove_staging().unwrap();
            let error = data_dir.create_staging().unwrap_err();
            assert!(error.to_string().contains("quorumgate did not create it"), "{error}");
            assert_eq!(fs::read(path.join(name)).unwrap(), b"mine");
            fs::remove_dir_all(&path).unwrap();
        }
        fs::write(&path, "a file").unwrap();
        data_dir.remove_staging().unwrap();
        assert_eq!(data_dir.create_staging().unwrap_err().kind, Kind::Obstructed);
        assert_eq!(fs::read(&path).unwrap(), b"a file");
        fs::remove_file(&path).unwrap();
        // A staging directory whose creation was interrupted before the marker was written.
        fs::create_dir(&path).unwrap();
        fs::write(path.join("LOCK"), "").unwrap();
        data_dir.remove_staging().unwrap();
        assert!(!path.exists());
    }

    #[test]
    #[ignore = "needs root"]
    fn a_mount_point_prevents_any_move() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        data_dir.initialise(&new_identity()).unwrap();
        fs::create_dir(data_dir.snapshots()).unwrap();
        let at = data_dir.snapshots().display().to_string();
        let run = |program: &str, args: &[&str]| {
            assert!(std::process::Command::new(program).args(args).status().unwrap().success());
        };
        // The second is a bind mount within the same file system.
        for mount in [&["-t", "tmpfs", "none", &at][..], &["--bind", &at, &at]] {
            run("mount", mount);
            let (aside, new) = (data_dir.set_aside(), data_dir.create_staging().map(drop));
            run("umount", &[&at]);
            for error in [aside.map(drop).unwrap_err(), new.unwrap_err()] {
                assert_eq!(error.kind, Kind::Obstructed, "{error}");
                assert!(error.to_string().contains("snapshots: it is a mount point"), "{error}");
            }
            assert_eq!(data_dir.identity().unwrap(), Some(new_identity()));
        }
        data_dir.set_aside().unwrap();
    }
}
