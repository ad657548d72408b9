//! Retention of the `set-aside-*` directories, which hold a replica's data from before a reset.
//!
//! In a reset, a replica starts over with no data. Only redundant directories and the previous
//! `set-aside-removed` are ever deleted: any other may hold the only copy of an acknowledged push.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::data_dir::{DataDir, write_error};
use super::error::Error;
use super::fsutil;

/// Marks a directory whose content the cluster holds in full.
const REDUNDANT: &str = "REDUNDANT";
/// Marks a directory that may hold acknowledged pushes that the cluster lacks.
const DIVERGED: &str = "DIVERGED";
/// The data from before the last removal from the cluster.
const REMOVED: &str = "set-aside-removed";

/// What the set-aside directories occupy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct SetAsideUsage {
    pub(crate) directories: u64,
    /// How many of them may hold acknowledged pushes that the cluster lacks.
    pub(crate) diverged: u64,
    pub(crate) bytes: u64,
}

impl DataDir {
    /// Marks a set-aside directory as redundant, and deletes the redundant ones before it.
    pub(crate) fn keep_as_redundant(&self, set_aside_dir: &Path) -> Result<(), Error> {
        for older in self.set_aside_directories().iter().filter(|path| is_redundant(path)) {
            delete(older).map_err(write_error(older))?;
        }
        fsutil::replace_file(&set_aside_dir.join(REDUNDANT), b"")
            .map_err(write_error(set_aside_dir))
    }

    /// Marks a set-aside directory as one that an operator must look at.
    pub(crate) fn keep_as_diverged(set_aside_dir: &Path) -> Result<(), Error> {
        fsutil::replace_file(&set_aside_dir.join(DIVERGED), b"").map_err(write_error(set_aside_dir))
    }

    /// Renames a set-aside directory to `set-aside-removed`, replacing that of the previous removal.
    pub(crate) fn keep_as_removed(&self, set_aside_dir: &Path) -> Result<(), Error> {
        let path = self.path().join(REMOVED);
        fsutil::if_found(fs::remove_dir_all(&path)).map_err(write_error(&path))?;
        fsutil::rename(set_aside_dir, &path).map_err(write_error(&path))
    }

    /// How many set-aside directories only an operator may delete.
    pub(crate) fn irreplaceable_directories(&self) -> usize {
        let all = self.set_aside_directories();
        all.iter().filter(|path| !is_redundant(path) && !path.ends_with(REMOVED)).count()
    }

    /// Counts and measures the set-aside directories. Unreadable ones count as empty.
    pub(crate) fn set_aside_usage(&self) -> SetAsideUsage {
        let all = self.set_aside_directories();
        let bytes = all.iter().map(|path| fsutil::bytes_on_disk(path).unwrap_or(0)).sum();
        let diverged = all.iter().filter(|path| path.join(DIVERGED).exists()).count() as u64;
        SetAsideUsage { directories: all.len() as u64, diverged, bytes }
    }

    fn set_aside_directories(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.path()).into_iter().flatten().flatten();
        let is_set_aside = |entry: &fs::DirEntry| {
            entry.file_name().as_encoded_bytes().starts_with(b"set-aside")
                && entry.file_type().is_ok_and(|kind| kind.is_dir())
        };
        entries.filter(is_set_aside).map(|entry| entry.path()).collect()
    }
}

/// Whether a directory may be deleted. Renaming it, for example to `set-aside-1.keep`, protects it.
fn is_redundant(path: &Path) -> bool {
    let number = path.file_name().and_then(|name| name.to_str()?.strip_prefix("set-aside-"));
    number.is_some_and(|number| number.parse::<u32>().is_ok()) && path.join(REDUNDANT).exists()
}

/// Deletes a directory, and its marker after the data, so that an interrupted deletion is retried.
fn delete(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        }
    }
    fs::remove_dir_all(directory)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::Identity;

    #[test]
    fn only_older_redundant_directories_are_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        let set_aside = |content: &str| {
            data_dir.initialise(&Identity { cluster: [1; 16], node: 5, name: "a".into() }).unwrap();
            fs::write(data_dir.raft_log().join("log"), content).unwrap();
            data_dir.set_aside().unwrap()
        };
        DataDir::keep_as_diverged(&set_aside("diverged")).unwrap();
        data_dir.keep_as_removed(&set_aside("removed")).unwrap();
        let renamed = set_aside("renamed");
        data_dir.keep_as_redundant(&renamed).unwrap();
        fs::rename(&renamed, renamed.with_extension("keep")).unwrap();
        for content in ["first", "second", "third"] {
            data_dir.keep_as_redundant(&set_aside(content)).unwrap();
        }
        let content = |path: &PathBuf| fs::read_to_string(path.join("raft-log/log")).unwrap();
        let mut kept: Vec<String> = data_dir.set_aside_directories().iter().map(content).collect();
        kept.sort();
        assert_eq!(kept, ["diverged", "removed", "renamed", "third"]);
        assert_eq!(data_dir.irreplaceable_directories(), 2);
        let usage = data_dir.set_aside_usage();
        assert!(usage.directories == 4 && usage.diverged == 1 && usage.bytes > 0, "{usage:?}");
    }
}
