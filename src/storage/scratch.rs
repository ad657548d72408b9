//! A copy of a storage folder that is only to be read: raft-engine and sled write to whatever they open.

use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use tempfile::TempDir;

use super::error::{Error, Kind, Subject, Verb};
use super::folder::{CONTENT, MOVING, in_use};
use super::new_content::NEW_CONTENT;

/// Nothing of ours lies deeper, and links may go round in circles.
const DEPTH_MAX: usize = 4;

/// The copies that there are.
static COPIES: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// Removes all copies, for a process that is about to end by a signal.
pub(crate) fn drop_scratch() {
    for path in COPIES.lock().iter() {
        // Out of the way of whoever still writes there.
        let away = path.with_extension("gone");
        let _left = fs::rename(path, &away).and_then(|()| fs::remove_dir_all(away));
    }
}

/// Keeps replicas off a folder for as long as the file is held, and writes nothing. One without a lock
/// has no replica either.
pub(crate) fn hold_still(folder: &Path) -> Result<Option<File>, Error> {
    let failed = |err| Error::io(Subject::Folder, Verb::Open, folder, &err);
    let file = match File::open(folder.join("LOCK")) {
        Err(err) if err.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(failed)?,
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(in_use(folder)),
        Err(TryLockError::Error(err)) => Err(failed(err)),
    }
}

/// The copy; removed when dropped.
pub(crate) struct Scratch(TempDir);

impl Scratch {
    /// Copies a folder to that for temporary files, or else to one within itself: a container may be
    /// able to write nowhere but to its volume.
    pub(crate) fn of(folder: &Path) -> Result<Scratch, Error> {
        let temporary = std::env::temp_dir();
        Scratch::within(&temporary, folder).or_else(|err| {
            Scratch::within(folder, folder).map_err(|_| {
                let place = temporary.display();
                let detail = format!(
                    "a copy is read in its place, and none can be made in {place} (TMPDIR): {err}"
                );
                Error::new(Kind::Io, Subject::Folder, Verb::Read, folder, detail)
            })
        })
    }

    fn within(place: &Path, folder: &Path) -> io::Result<Scratch> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("quorumgate-copy-").permissions(Permissions::from_mode(0o700));
        let scratch = Scratch(builder.tempdir_in(place)?);
        COPIES.lock().push(scratch.path().to_path_buf());
        for entry in fs::read_dir(folder)? {
            let name = entry?.file_name();
            let (from, to) = (folder.join(&name), scratch.path().join(&name));
            if CONTENT.iter().chain(&[MOVING, NEW_CONTENT]).any(|ours| name == *ours) {
                copy(&from, &to, DEPTH_MAX)?;
            } else if name.as_encoded_bytes().starts_with(b"set-aside") {
                // A move that was cut short is completed there.
                fs::create_dir(to)?;
            }
        }
        Ok(scratch)
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        COPIES.lock().retain(|path| path != self.path());
    }
}

/// Follows links and leaves modes behind: the copy is written to, and must not lead back.
fn copy(from: &Path, to: &Path, depth: usize) -> io::Result<()> {
    let named = |err: io::Error| io::Error::new(err.kind(), format!("{}: {err}", from.display()));
    let found = fs::metadata(from).map_err(named)?;
    if found.is_file() {
        io::copy(&mut File::open(from).map_err(named)?, &mut File::create(to)?).map_err(named)?;
    } else if found.is_dir() && depth > 0 && !from.ends_with("lost+found") {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from).map_err(named)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name), depth - 1)?;
        }
    }
    Ok(())
}
