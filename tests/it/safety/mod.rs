//! Commands that remove members or data print their plan, reject likely mistakes, and act on the cluster
//! that the operator named.

mod empty_backups;
mod endpoint;
mod files;
mod members;

use crate::ctl::{ctl_fails, ctl_ok};

/// The output of a `ctl` command line that must succeed.
fn succeeds(line: &str) -> String {
    ctl_ok(&line.split(' ').collect::<Vec<_>>())
}

/// The error of a `ctl` command line that must exit with 1.
fn fails_with_error(line: &str) -> String {
    ctl_fails(1, &line.split(' ').collect::<Vec<_>>())
}

/// Asserts that the output has these parts, however its columns are aligned.
#[track_caller]
fn assert_shows(output: &str, parts: &[&str]) {
    let words = output.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words.contains(part), "{part:?} is missing in:\n{output}");
    }
}
