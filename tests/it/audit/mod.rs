//! The audit log: `lines` and `deletions` test its content, `disk` its rotation and write failures.

mod deletions;
mod disk;
mod lines;

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};

const FLAG: &str = "--audit.log=audit.log";

/// Starts a server with an audit log. `prepare` is called with the log's path first.
fn audited(flags: &[&str], prepare: impl FnOnce(&Path)) -> (Server, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("audit.log");
    prepare(&log);
    (Server::start_in(dir.path(), &[&[FLAG], flags].concat()).with_temp_dir(dir), log)
}

/// The lines of requests written so far.
fn read(log: &Path) -> Vec<Value> {
    read_all(log).into_iter().filter(|line| line["verb"] != "deleted").collect()
}

/// The complete lines written so far, each of which must be JSON.
fn read_all(log: &Path) -> Vec<Value> {
    let text = String::from_utf8_lossy(&std::fs::read(log).unwrap_or_default()).into_owned();
    let complete = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
    complete.map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Waits for the line of the request with this zero-based index.
pub(crate) fn line(log: &Path, number: usize) -> Value {
    eventually(WAIT_TIMEOUT, "a line of the audit log", || read(log).into_iter().nth(number))
}

#[track_caller]
fn assert_has(line: &Value, fields: &Value) {
    for (name, value) in fields.as_object().unwrap() {
        assert_eq!(&line[name], value, "{name} of {line}");
    }
}
