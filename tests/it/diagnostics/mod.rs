//! Diagnostics for operators: the messages of commands and the log after mistakes and failures.

mod commands;
mod files;
mod joining;
mod leadership;
mod settings;
mod startup;
mod wrong_port;

use std::process::Command;

use crate::harness::process::LoggedProcess;

/// Waits for the first log line that contains `part`.
fn wait_for_line(run: &LoggedProcess, part: &str) -> String {
    run.wait_for_log(part).lines().find(|line| line.contains(part)).unwrap().to_owned()
}

/// Runs a command that must exit with `code`, and returns its standard error.
fn expect_exit(code: i32, command: Command) -> String {
    let mut run = LoggedProcess::start(command);
    assert_eq!(run.wait().code(), Some(code), "{}", run.stderr());
    run.stderr()
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in: {text}");
    }
}
