//! The `BALLAST` file: disk space that is held back for votes, deletes and metadata on a full disk.
//!
//! It is released in small steps, because the process that filled the disk may take what is left over.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use super::error::is_disk_full;
use crate::os::private;

const NAME: &str = "BALLAST";
/// The full size: enough for thousands of deletes.
pub(crate) const BALLAST_BYTES: u64 = 4 << 20;
const STEP_BYTES: u64 = 32 << 10;

/// Creates the file, empty, if it is missing.
pub(super) fn create(data_dir: &Path) -> io::Result<()> {
    let path = data_dir.join(NAME);
    private::file_options(&path).open(&path).map(drop)
}

/// Grows the file to its full size, if that takes at most half of the free space.
pub(super) fn refill(data_dir: &Path, free: impl FnOnce() -> io::Result<u64>) -> io::Result<()> {
    let path = data_dir.join(NAME);
    if fs::metadata(&path)?.blocks() < BALLAST_BYTES / 512 && free()? >= 2 * BALLAST_BYTES {
        let file = File::options().write(true).open(path)?;
        rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, BALLAST_BYTES)?;
    }
    Ok(())
}

/// Repeats `write`, which must not sync, while the disk is full and ballast can be released.
/// `entry` is any direct child of the data directory.
pub(super) fn retry<T>(entry: &Path, mut write: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        match write() {
            Err(e) if is_disk_full(&e) && release(&entry.with_file_name(NAME)).unwrap_or(false) => {
            }
            result => return result,
        }
    }
}

/// Frees one step. Returns whether anything was left.
fn release(path: &Path) -> io::Result<bool> {
    let file = File::options().write(true).open(path)?;
    let len = file.metadata()?.len();
    if len > 0 {
        file.set_len(len.saturating_sub(STEP_BYTES))?;
        // A journaling file system reuses the blocks only after a commit.
        file.sync_all()?;
    }
    Ok(len > 0)
}
