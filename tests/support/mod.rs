//! Code shared by `tests/it`, `tests/jepsen-like` and the benchmarks: starting servers, raw HTTP,
//! disk faults, proxies, load threads, system tools and polling.
//!
//! Each of them includes this directory with `#[path]`. Only `tests/it` uses all of it.

pub(crate) mod disk;
pub(crate) mod http;
pub(crate) mod jwt;
pub(crate) mod process;
pub(crate) mod proxy;
pub(crate) mod pushgateway;
pub(crate) mod replica;
pub(crate) mod server;
pub(crate) mod sockets;
pub(crate) mod sync;
pub(crate) mod tools;
pub(crate) mod workers;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Polling interval of `eventually` and of the proxies.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The root of the repository.
pub(crate) fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// Cargo's target directory.
pub(crate) fn target_dir() -> PathBuf {
    root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// The directory that `make test-deps` installs into.
pub(crate) fn deps() -> PathBuf {
    target_dir().join("test-deps")
}

/// Writes a line to stderr, bypassing the test runner's output capture.
pub(crate) fn print_uncaptured(line: &str) {
    // A single write does not interleave with other tests. A closed stderr is not a failure.
    drop(std::io::stderr().write_all(format!("{line}\n").as_bytes()));
}

/// All files below `dir`, recursively and sorted. Empty if `dir` does not exist.
pub(crate) fn files_below(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if path.is_dir() { found.extend(files_below(&path)) } else { found.push(path) }
    }
    found.sort();
    found
}

/// Polls until `probe` returns `Some`. Returns `None` after `limit`.
pub(crate) fn eventually<T>(limit: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + limit;
    loop {
        let found = probe();
        if found.is_some() || Instant::now() >= deadline {
            return found;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Polls until `probe` returns `Some`, and panics with `what` after `limit`.
pub(crate) fn wait_for<T>(limit: Duration, what: &str, probe: impl FnMut() -> Option<T>) -> T {
    eventually(limit, probe)
        .unwrap_or_else(|| panic!("timed out after {limit:?} waiting for {what}"))
}

/// Polls until the text that `read` returns contains `part`, and returns that text.
pub(crate) fn wait_for_text(part: &str, mut read: impl FnMut() -> String) -> String {
    wait_for(process::WAIT_TIMEOUT, part, || Some(read()).filter(|text| text.contains(part)))
}
