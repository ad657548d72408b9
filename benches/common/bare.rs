//! The baseline for any durable log: a bare loop of append and fdatasync.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

/// Records per second when one thread appends `batch_size` records and then syncs.
pub(crate) fn run(path: &Path, record_bytes: usize, batch_size: usize, duration: Duration) -> f64 {
    let mut file = File::options().create_new(true).append(true).open(path).unwrap();
    let records = vec![b'x'; record_bytes * batch_size];
    let started = Instant::now();
    let mut count = 0;
    while started.elapsed() < duration {
        file.write_all(&records).unwrap();
        file.sync_data().unwrap();
        count += batch_size;
    }
    let per_second = count as f64 / started.elapsed().as_secs_f64();
    std::fs::remove_file(path).unwrap();
    per_second
}
