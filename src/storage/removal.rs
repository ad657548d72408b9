//! Detects that the data directory, or a part of it, was removed under a running replica.

use std::fs;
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

/// Records that `path` is gone, and returns the error for it.
pub(super) fn report(path: &Path) -> Error {
    DETECTED.store(true, Ordering::Relaxed);
    let detail = "it was removed, moved or replaced while the replica was running";
    Error::new(Kind::Missing, Subject::DataDir, Action::Read, path, detail)
}
