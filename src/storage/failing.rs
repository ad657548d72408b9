//! Injects read errors in tests, without changing the files.

use std::io;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

/// Global rather than thread-local, because raft-engine reads on its own threads.
static FAULTS: Mutex<Vec<ReadFault>> = Mutex::new(Vec::new());

struct ReadFault {
    dir: PathBuf,
    /// Number of reads that succeed first.
    after: u64,
    /// Number of reads that fail after those.
    times: u64,
}

/// Makes `times` reads under `dir` fail, after `after` successful ones.
pub(crate) fn fail_reads(dir: &Path, after: u64, times: u64) {
    FAULTS.lock().push(ReadFault { dir: dir.to_path_buf(), after, times });
}

/// Removes the faults for `dir`. Returns whether any injected failures were still pending.
pub(crate) fn clear_faults(dir: &Path) -> bool {
    let mut faults = FAULTS.lock();
    let before = faults.len();
    faults.retain(|fault| fault.dir != dir);
    faults.len() < before
}

/// Hook before each read of a file. Fails if a fault is due.
pub(super) fn before_read(path: &Path) -> io::Result<()> {
    let mut faults = FAULTS.lock();
    let Some(at) = faults.iter().position(|fault| path.starts_with(&fault.dir)) else {
        return Ok(());
    };
    let fault = &mut faults[at];
    if fault.after > 0 {
        fault.after -= 1;
        return Ok(());
    }
    fault.times -= 1;
    if fault.times == 0 {
        faults.remove(at);
    }
    Err(rustix::io::Errno::IO.into())
}
