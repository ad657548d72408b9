//! What commands and the log tell an operator who has mixed something up, or wants to know what happened.

mod commands;
mod files;
mod joining;
mod leading;
mod starting;

use std::process::Command;

use crate::harness::process::Run;

/// The first line that has this part, once there is one.
fn line(run: &Run, part: &str) -> String {
    run.until_said(part).lines().find(|line| line.contains(part)).unwrap().to_owned()
}

/// What a command says that must end with this code.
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
