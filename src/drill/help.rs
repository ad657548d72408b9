//! The text of `drill --help`, derived from the table of flags.

use super::settings::all_flags;
use crate::ctl::credentials::VARIABLES_HELP;
use crate::ctl::help::{examples, flags, wrap};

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

const FAULT_COMMAND_EXAMPLE: &str = "
  quorumgate drill --endpoint http://gate:9091 \\
    --fault-command 'kubectl delete pod \"$QUORUMGATE_DRILL_LEADER\" --force' \\
    --max-failed 100 --wait 5m --quiet --json drill.json
";

const EXIT_CODES: &str = "\
Exit codes:
  0  passed
  1  failed: a threshold was exceeded, a consistency check failed,
     or a round after the first could not be run
  2  bad usage, or the drill could not be run
";

/// Renders the help text.
pub(super) fn text() -> String {
    let mut text = "usage: quorumgate drill [<flags>]\n\n".to_owned();
    wrap(&mut text, ABOUT, 0);
    text.push_str("\nFlags:\n");
    flags(&mut text, all_flags().into_iter());
    text.push('\n');
    wrap(&mut text, VARIABLES_HELP, 0);
    examples(&mut text, EXAMPLES);
    text + FAULT_COMMAND_EXAMPLE.trim_start_matches('\n') + "\n" + EXIT_CODES
}
