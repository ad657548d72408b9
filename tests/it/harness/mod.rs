//! What the integration tests share: real processes, a raw HTTP client, and the machinery of the
//! comparison with the original (cases as data, bodies, normal forms).
//!
//! Nothing here knows what quorumgate should answer; that is for the tests and their data.

pub(crate) mod body;
pub(crate) mod cases;
pub(crate) mod cluster;
pub(crate) mod http;
pub(crate) mod json;
pub(crate) mod keyring;
pub(crate) mod links;
pub(crate) mod netns;
pub(crate) mod normal;
pub(crate) mod process;
pub(crate) mod prometheus;
pub(crate) mod proto;
pub(crate) mod site;
pub(crate) mod tunnel;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Mutex;

use crate::support::tools;
pub(crate) use crate::support::{deps, say, wait_for as eventually};

/// A program that a test needs. If it is absent, the caller skips what needs it, and this reports that.
pub(crate) fn dependency(path: &str) -> Option<PathBuf> {
    let full = deps().join(path);
    if full.exists() {
        return Some(full);
    }
    lacks(path.split('/').next().unwrap());
    None
}

/// Whether the system has a program that a test needs; without it, as for a `dependency`.
pub(crate) fn installed(program: &str) -> bool {
    let found = tools::installed(program);
    if !found {
        lacks(program);
    }
    found
}

fn lacks(what: &str) {
    skip(&format!("the checks that run {what}, which `make test-deps` installs"));
}

/// Reports that this test leaves out some or all of its checks. `scripts/test` counts these lines.
pub(crate) fn skip(reason: &str) {
    static REPORTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let test = std::thread::current().name().unwrap_or("unnamed").to_owned();
    let line = format!("SKIPPED {test}: {reason}");
    if REPORTED.lock().unwrap().insert(line.clone()) {
        say(&line);
    }
}

/// The library that gives a process another clock; without it, as for a `dependency`.
pub(crate) fn faketime() -> Option<PathBuf> {
    let architectures = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    let mut libraries = architectures.map(|it| it.path().join("faketime/libfaketimeMT.so.1"));
    let found = libraries.find(|library| library.exists());
    if found.is_none() {
        lacks("libfaketime");
    }
    found
}
