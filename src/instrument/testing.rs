//! Helpers for tests that depend on the whole process, such as its memory budget.

use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;

use super::peak_memory::{ALL_ALLOCATED, ALL_PEAK};

/// Repeats the current test in a process of its own, unless it has one.
pub(crate) fn ran_in_own_process() -> bool {
    if std::env::args().any(|it| it == "--exact") {
        return false;
    }
    let (program, thread) = (std::env::current_exe().unwrap(), std::thread::current());
    let arguments = ["--include-ignored", "--exact", thread.name().unwrap()];
    let output = Command::new(program).args(arguments).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
    true
}

/// The most that all threads have allocated while `work` ran.
pub(crate) fn peak_of_process(work: impl FnOnce()) -> usize {
    ALL_ALLOCATED.store(0, Relaxed);
    ALL_PEAK.store(0, Relaxed);
    work();
    ALL_PEAK.swap(-1, Relaxed).cast_unsigned()
}
