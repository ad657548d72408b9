//! New content for a storage folder: made beside the old, and put in its place once it is complete.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::error::{Error, Kind, Subject, Verb};
use super::folder::{CONTENT, Folder};
use super::fsutil;

/// Where new content is made before it takes the place of the old.
pub(super) const NEW_CONTENT: &str = "new-content";
/// Stands in there from the beginning. Whatever else has that name is somebody's own.
const OURS: &str = "UNFINISHED";

fn failed(verb: Verb, path: &Path) -> impl Fn(io::Error) -> Error {
    move |err| Error::io(Subject::Folder, verb, path, &err)
}

impl Folder {
    fn new_content_path(&self) -> PathBuf {
        self.path().join(NEW_CONTENT)
    }

    /// An empty folder within this one, for content that is to take the place of what is here.
    pub(crate) fn new_content(&self) -> Result<Folder, Error> {
        self.check_movable()?;
        // Of a command that was cut short.
        self.drop_new_content()?;
        let path = self.new_content_path();
        if path.exists() {
            let detail = "somebody has put it where new content is made";
            return Err(Error::new(Kind::InTheWay, Subject::Folder, Verb::Write, &path, detail));
        }
        let new = Folder::lock(&path)?;
        fsutil::replace_file(&path.join(OURS), b"").map_err(failed(Verb::Write, &path))?;
        Ok(new)
    }

    /// Takes over the complete content that was made in [`Folder::new_content`], once nothing else is
    /// here any more. Cut short, it is completed by [`Folder::identity`].
    pub(crate) fn take_over(&self, new: Folder) -> Result<(), Error> {
        drop(new);
        self.finish_taking_over()
    }

    /// Completes what a process that died before or in [`Folder::take_over`] had begun: content that
    /// has an identity is complete.
    pub(super) fn resume_taking_over(&self) -> Result<(), Error> {
        // One that cannot be looked up is not missing.
        let is_there = |path: PathBuf| fs::exists(&path).map_err(failed(Verb::Read, &path));
        let here = is_there(self.path().join("IDENTITY"))?;
        let waits = is_there(self.new_content_path().join("IDENTITY"))?;
        if waits && !here { self.finish_taking_over() } else { Ok(()) }
    }

    fn finish_taking_over(&self) -> Result<(), Error> {
        let (path, new) = (self.path(), self.new_content_path());
        for name in CONTENT {
            let (from, to) = (new.join(name), path.join(name));
            if fs::exists(&from).map_err(failed(Verb::Read, &from))? {
                fsutil::sync_dir(path).map_err(failed(Verb::Write, path))?;
                fs::rename(&from, &to).map_err(failed(Verb::Write, &to))?;
            }
        }
        fsutil::sync_dir(path).map_err(failed(Verb::Write, path))?;
        self.drop_new_content()
    }

    /// Removes new content that was never taken over, and never will be.
    pub(crate) fn drop_new_content(&self) -> Result<(), Error> {
        let path = self.new_content_path();
        if !is_ours(&path).map_err(failed(Verb::Read, &path))? {
            return Ok(());
        }
        match fs::remove_dir_all(&path) {
            Err(err) if err.kind() != ErrorKind::NotFound => Err(failed(Verb::Write, &path)(err)),
            _ => Ok(()),
        }
    }
}

/// Whether new content was made there, or nothing that anybody could miss.
fn is_ours(path: &Path) -> io::Result<bool> {
    if path.join(OURS).exists() {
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
        // Cut short before it could say so.
        if name != "LOCK" && name != "UNFINISHED.tmp" {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::Identity;

    fn new_identity() -> Identity {
        Identity { cluster: [1; 16], node: 5, name: "a".into() }
    }

    #[test]
    fn new_content_takes_the_place_of_the_old() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        folder.initialise(&new_identity()).unwrap();
        fs::write(folder.raft_log().join("old"), b"x").unwrap();
        // Left by one that was cut short.
        folder.new_content().unwrap().initialise(&new_identity()).unwrap();
        let (new, other) = (folder.new_content().unwrap(), Identity { node: 6, ..new_identity() });
        assert_eq!(new.identity().unwrap(), None);
        new.initialise(&other).unwrap();
        assert_eq!(folder.identity().unwrap(), Some(new_identity()), "not yet");
        let aside = folder.set_aside().unwrap();
        // Cut short in the middle, and completed by a start.
        fs::rename(new.raft_log(), folder.raft_log()).unwrap();
        assert_eq!(folder.identity().unwrap(), Some(other));
        drop(new);
        let new = folder.new_content().unwrap();
        new.initialise(&new_identity()).unwrap();
        folder.set_aside().unwrap();
        folder.take_over(new).unwrap();
        assert_eq!(folder.identity().unwrap(), Some(new_identity()));
        assert!(aside.join("raft-log/old").exists() && !folder.raft_log().join("old").exists());
        assert!(!dir.path().join(NEW_CONTENT).exists());
    }

    #[test]
    fn what_somebody_has_put_there_stays() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        folder.initialise(&new_identity()).unwrap();
        let path = dir.path().join(NEW_CONTENT);
        for name in ["thesis.txt", "IDENTITY"] {
            fs::create_dir(&path).unwrap();
            fs::write(path.join(name), "mine").unwrap();
            folder.drop_new_content().unwrap();
            let refused = folder.new_content().unwrap_err();
            assert!(refused.to_string().contains("somebody has put it"), "{refused}");
            assert_eq!(fs::read(path.join(name)).unwrap(), b"mine");
            fs::remove_dir_all(&path).unwrap();
        }
        fs::write(&path, "a file").unwrap();
        folder.drop_new_content().unwrap();
        assert_eq!(folder.new_content().unwrap_err().kind, Kind::InTheWay);
        assert_eq!(fs::read(&path).unwrap(), b"a file");
        fs::remove_file(&path).unwrap();
        // One that was cut short before it was marked.
        fs::create_dir(&path).unwrap();
        fs::write(path.join("LOCK"), "").unwrap();
        folder.drop_new_content().unwrap();
        assert!(!path.exists());
    }

    #[test]
    #[ignore = "needs root"]
    fn nothing_moves_where_a_part_cannot() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Folder::lock(dir.path()).unwrap();
        folder.initialise(&new_identity()).unwrap();
        fs::create_dir(folder.snapshots()).unwrap();
        let at = folder.snapshots().display().to_string();
        let run = |program: &str, words: &[&str]| {
            assert!(std::process::Command::new(program).args(words).status().unwrap().success());
        };
        // The second is of the same file system.
        for mount in [&["-t", "tmpfs", "none", &at][..], &["--bind", &at, &at]] {
            run("mount", mount);
            let (aside, new) = (folder.set_aside(), folder.new_content().map(drop));
            run("umount", &[&at]);
            for refused in [aside.map(drop).unwrap_err(), new.unwrap_err()] {
                assert_eq!(refused.kind, Kind::InTheWay, "{refused}");
                assert!(
                    refused.to_string().contains("snapshots: it is a mount point"),
                    "{refused}"
                );
            }
            assert_eq!(folder.identity().unwrap(), Some(new_identity()));
        }
        folder.set_aside().unwrap();
    }
}
