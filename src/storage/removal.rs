//! Detects that the data directory, or a part of it, was removed under a running replica.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use super::error::{Action, Error, Kind, Subject};

static DETECTED: AtomicBool = AtomicBool::new(false);

/// Whether something was found missing, and no [`super::check_present`] has passed since.
pub(crate) fn removal_detected() -> bool {
    DETECTED.load(Ordering::Relaxed)
}

/// Resets [`removal_detected`].
pub(super) fn clear() {
    DETECTED.store(false, Ordering::Relaxed);
}

/// Fails if `path` does not exist. Any other error does not prove that it is gone, and is ignored.
pub(super) fn check_exists(path: &Path) -> Result<(), Error> {
    if fs::exists(path).unwrap_or(true) { Ok(()) } else { Err(report(path)) }
}

/// Like [`check_exists`], but also fails if `path` now names something other than the open `file`.
pub(super) fn check_same(file: &File, path: &Path) -> Result<(), Error> {
    match (file.metadata(), fs::metadata(path)) {
        (Ok(open), Ok(named)) if (open.dev(), open.ino()) != (named.dev(), named.ino()) => {
            Err(report(path))
        }
        (_, Err(e)) if e.kind() == io::ErrorKind::NotFound => Err(report(path)),
        _ => Ok(()),
    }
}

/// Records that `path` is gone, and returns the error for it.
fn report(path: &Path) -> Error {
    DETECTED.store(true, Ordering::Relaxed);
    let detail = "it was removed, moved or replaced while the replica was running";
    Error::new(Kind::Missing, Subject::DataDir, Action::Read, path, detail)
}
