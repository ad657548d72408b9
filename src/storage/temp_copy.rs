//! Temporary copies of a data directory, for read-only use: raft-engine and sled write to what they open.

use std::fs::{self, File, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use tempfile::TempDir;

use super::data_dir::{CONTENT, MOVING, in_use};
use super::error::{Action, Error, Kind, Subject};
use super::fsutil::if_found;
use super::staging::STAGING_DIR;

/// No file of a replica lies deeper. The limit guards against symlink loops.
const DEPTH_MAX: usize = 4;

/// Paths of the existing copies.
static COPIES: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// Removes all copies. Called before the process exits on a signal.
pub(crate) fn remove_temp_copies() {
    for path in COPIES.lock().iter() {
        // Rename first, because another thread may still be writing there.
        let renamed = path.with_extension("gone");
        let _left = fs::rename(path, &renamed).and_then(|()| fs::remove_dir_all(renamed));
    }
}

/// Takes a shared lock on a data directory without writing to it, so that no replica can start there
/// while the returned file is open. Returns `None` if there is no lock file, and hence no replica.
pub(crate) fn lock_shared(data_dir: &Path) -> Result<Option<File>, Error> {
    let failed = Error::wrap(Subject::DataDir, Action::Open, data_dir);
    let file = if_found(File::open(data_dir.join("LOCK"))).map_err(failed)?;
    let Some(file) = file else { return Ok(None) };
    match file.try_lock_shared() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(in_use(data_dir)),
        Err(TryLockError::Error(err)) => Err(failed(err)),
    }
}

/// A temporary copy of a data directory, removed on drop.
pub(crate) struct TempCopy(TempDir);

impl TempCopy {
    /// Copies a data directory to `TMPDIR`, or else to a subdirectory of itself: in a container, the
    /// volume may be the only writable location.
    pub(crate) fn create(data_dir: &Path) -> Result<TempCopy, Error> {
        let temporary = std::env::temp_dir();
        TempCopy::create_in(&temporary, data_dir).or_else(|err| {
            TempCopy::create_in(data_dir, data_dir).map_err(|_| {
                let parent = temporary.display();
                let detail = format!(
                    "cannot create the temporary copy needed to read it in {parent} (TMPDIR): {err}"
                );
                Error::new(Kind::Io, Subject::DataDir, Action::Read, data_dir, detail)
            })
        })
    }

    fn create_in(parent: &Path, data_dir: &Path) -> io::Result<TempCopy> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("quorumgate-copy-").permissions(Permissions::from_mode(0o700));
        let scratch = TempCopy(builder.tempdir_in(parent)?);
        COPIES.lock().push(scratch.path().to_path_buf());
        for entry in fs::read_dir(data_dir)? {
            let name = entry?.file_name();
            let from = data_dir.join(&name);
            let to = scratch.path().join(&name);
            if CONTENT.iter().chain(&[MOVING, STAGING_DIR]).any(|ours| name == *ours) {
                copy(&from, &to, DEPTH_MAX)?;
            } else if name.as_encoded_bytes().starts_with(b"set-aside") {
                // Create it empty, as the target of an interrupted move.
                fs::create_dir(to)?;
            }
        }
        Ok(scratch)
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for TempCopy {
    fn drop(&mut self) {
        COPIES.lock().retain(|path| path != self.path());
    }
}

/// Copies recursively. Follows symlinks and drops modes: the copy must be writable and independent.
fn copy(from: &Path, to: &Path, depth: usize) -> io::Result<()> {
    let with_path =
        |err: io::Error| io::Error::new(err.kind(), format!("{}: {err}", from.display()));
    let meta = fs::metadata(from).map_err(with_path)?;
    if meta.is_file() {
        io::copy(&mut File::open(from).map_err(with_path)?, &mut File::create(to)?)
            .map_err(with_path)?;
    } else if meta.is_dir() && depth > 0 && !from.ends_with("lost+found") {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from).map_err(with_path)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name), depth - 1)?;
        }
    }
    Ok(())
}
