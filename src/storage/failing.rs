//! Disks whose reads fail, for tests: once or for good, without any damage.

use std::io;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

/// Of all threads, since raft-engine reads on some of its own.
static ORDERS: Mutex<Vec<Order>> = Mutex::new(Vec::new());

struct Order {
    below: PathBuf,
    /// Reads that succeed before.
    after: u64,
    /// Reads that fail then.
    times: u64,
}

/// Has `times` reads of files below a folder fail, after so many that succeed.
pub(crate) fn reads(below: &Path, after: u64, times: u64) {
    orders().push(Order { below: below.to_path_buf(), after, times });
}

/// Lets reads below a folder succeed again; whether any that were to fail have not.
pub(crate) fn no_reads(below: &Path) -> bool {
    let mut orders = orders();
    let before = orders.len();
    orders.retain(|order| order.below != below);
    orders.len() < before
}

/// A file is about to be read.
pub(super) fn read(path: &Path) -> io::Result<()> {
    let mut orders = orders();
    let Some(at) = orders.iter().position(|order| path.starts_with(&order.below)) else {
        return Ok(());
    };
    let order = &mut orders[at];
    if order.after > 0 {
        order.after -= 1;
        return Ok(());
    }
    order.times -= 1;
    if order.times == 0 {
        orders.remove(at);
    }
    Err(rustix::io::Errno::IO.into())
}

fn orders() -> parking_lot::MutexGuard<'static, Vec<Order>> {
    ORDERS.lock()
}
