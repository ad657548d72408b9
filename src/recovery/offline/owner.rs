//! Fixes file ownership in a data directory. Commands often run as root, and servers do not.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Path, PathBuf};

/// On drop, gives all files in a directory that this process's user owns to the directory's owner.
/// Create it first, so that it drops last. A missing directory takes the owner of its parent.
pub(super) struct ChownGuard {
    dir: PathBuf,
    user: u32,
    group: u32,
}

impl ChownGuard {
    /// Returns `None` if this process's user already owns the directory, or the owner is unknown.
    pub(super) fn new(dir: &Path) -> Option<ChownGuard> {
        let absolute = std::path::absolute(dir).ok()?;
        let found = absolute.ancestors().find_map(|path| fs::metadata(path).ok())?;
        let (user, group) = (found.uid(), found.gid());
        let is_other = user != rustix::process::geteuid().as_raw();
        is_other.then_some(ChownGuard { dir: absolute, user, group })
    }

    /// Changes the owner of one file or directory, if this process's user owns it.
    fn chown_one(&self, path: &Path, found: &Metadata) -> io::Result<()> {
        // Skip hard-linked files: another link may be outside the directory.
        let is_only_here = found.is_dir() || (found.is_file() && found.nlink() == 1);
        if is_only_here && found.uid() == rustix::process::geteuid().as_raw() {
            lchown(path, Some(self.user), Some(self.group))?;
        }
        Ok(())
    }

    fn chown_all(&self, path: &Path) -> io::Result<()> {
        let found = match fs::symlink_metadata(path) {
            Err(err) if err.kind() == io::ErrorKind::NotFound => return Ok(()),
            found => found?,
        };
        if found.is_dir() {
            for entry in fs::read_dir(path)? {
                self.chown_all(&entry?.path())?;
            }
        }
        self.chown_one(path, &found)
    }
}

impl Drop for ChownGuard {
    fn drop(&mut self) {
        if let Err(err) = self.chown_all(&self.dir) {
            tracing::warn!(
                err = %err,
                path = %self.dir.display(),
                user = self.user,
                "cannot change the owner of the new files; chown them to the owner of the data \
                 directory, or the server may be unable to use them"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs root"]
    fn files_created_by_root_get_the_owner_of_the_directory() {
        let home = tempfile::tempdir().unwrap();
        let at = |name: &str| home.path().join(name);
        std::os::unix::fs::chown(home.path(), Some(1234), Some(1235)).unwrap();
        fs::write(at("elsewhere"), "").unwrap();
        let data = at("data");
        let owner = ChownGuard::new(&data).unwrap();
        fs::create_dir_all(data.join("inner")).unwrap();
        fs::write(data.join("inner/file"), "").unwrap();
        fs::write(data.join("third"), "").unwrap();
        std::os::unix::fs::chown(data.join("third"), Some(77), None).unwrap();
        fs::hard_link(at("elsewhere"), data.join("linked")).unwrap();
        std::os::unix::fs::symlink(at("elsewhere"), data.join("link")).unwrap();
        drop(owner);
        let owner_of = |path: &Path| {
            let found = fs::metadata(path).unwrap();
            (found.uid(), found.gid())
        };
        for name in ["", "inner", "inner/file"] {
            assert_eq!(owner_of(&data.join(name)), (1234, 1235), "{name}");
        }
        assert_eq!(owner_of(&data.join("third")).0, 77);
        assert_eq!(owner_of(&at("elsewhere")).0, 0);
        assert!(ChownGuard::new(Path::new("/")).is_none(), "already owned by root");
    }
}
