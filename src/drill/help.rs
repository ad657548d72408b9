//! The documentation of `drill`, derived from the table of flags.

use super::settings::all_flags;
use crate::cli::manual::Manual;
use crate::ctl::credentials::VARIABLES_HELP;
use crate::ctl::help::{examples, flags, render};

const ABOUT: &str = "\
Rehearse a failover: push and scrape at a steady rate, take a replica down or transfer leadership, \
and report the impact on clients and which health signal detects the fault first. Every push \
writes a unique value to its own group (job quorumgate_drill, deleted at the end). After each \
round, every endpoint is checked for every acknowledged push.";

/// Example command lines, without the name of the binary.
pub(super) const EXAMPLES: &[&str] = &[
    "drill --local 3 --fault kill --rounds 10 --html drill.html",
    "drill --endpoint gate-1:9091,gate-2:9091,gate-3:9091",
    "drill --endpoint http://gate:9091 --fault manual --wait 5m",
    "drill --local 3 --fault all --json drill.json --max-gap 1s",
];

const FAULT_COMMAND_EXAMPLE: &str = r#"drill --endpoint http://gate:9091 \
  --fault-command 'kubectl delete pod "$QUORUMGATE_DRILL_LEADER" --force' \
  --max-failed 100 --wait 5m --quiet --json drill.json"#;

const EXIT_CODES: &[&str] = &[
    "passed",
    "failed: a threshold was exceeded, a consistency check failed,\n\
     or a round after the first could not be run",
    "bad usage, or the drill could not be run",
];

/// The content of the help text and of the man page.
pub(crate) fn manual() -> Manual {
    Manual {
        words: "drill",
        arguments: "[<flags>]".to_owned(),
        description: ABOUT,
        commands: Vec::new(),
        flags: flags(all_flags().into_iter()),
        environment: VARIABLES_HELP,
        examples: [examples(EXAMPLES), examples(&[FAULT_COMMAND_EXAMPLE])].concat(),
        exit_codes: EXIT_CODES,
    }
}

/// Renders the help text.
pub(super) fn text() -> String {
    render(&manual())
}
