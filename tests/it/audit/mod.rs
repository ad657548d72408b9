//! The audit log: `lines` has what it says, `disk` how it is rotated and what happens when it fails.

mod disk;
mod lines;

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::harness::eventually;
use crate::harness::process::{PATIENCE, Server};

const FLAG: &str = "--audit.log=audit.log";

/// A gateway and its log, which `prepare` may put something in the place of.
fn audited(flags: &[&str], prepare: impl FnOnce(&Path)) -> (Server, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("audit.log");
    prepare(&log);
    (Server::gate_in(folder.path(), &[&[FLAG], flags].concat()).keeping(folder), log)
}

/// The whole lines so far, each of which must be JSON.
fn read(log: &Path) -> Vec<Value> {
    let text = String::from_utf8_lossy(&std::fs::read(log).unwrap_or_default()).into_owned();
    let whole = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
    whole.map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The line of this number, from 0, once it is there.
pub(crate) fn line(log: &Path, number: usize) -> Value {
    eventually(PATIENCE, "a line of the audit log", || read(log).into_iter().nth(number))
}

#[track_caller]
fn assert_has(line: &Value, fields: &Value) {
    for (name, value) in fields.as_object().unwrap() {
        assert_eq!(&line[name], value, "{name} of {line}");
    }
}
