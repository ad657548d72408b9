//! Diagnostics for operators: the messages of commands and the log after mistakes and failures.

mod commands;
mod files;
mod joining;
mod leading;
mod starting;

use std::process::Command;

use crate::harness::process::Run;

/// Waits for the first log line that contains `part`.
fn line(run: &Run, part: &str) -> String {
    run.until_said(part).lines().find(|line| line.contains(part)).unwrap().to_owned()
}

/// Runs a command that must exit with `code`, and returns its standard error.
fn ends(code: i32, command: Command) -> String {
    let mut run = Run::start(command);
    assert_eq!(run.wait().code(), Some(code), "{}", run.stderr());
    run.stderr()
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in: {text}");
    }
}
