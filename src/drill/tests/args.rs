//! Flags, usage errors and the help text.

use std::ffi::OsString;

use super::{ms, settings};
use crate::ctl::Environment;
use crate::drill::args::parse;
use crate::drill::fault::{Fault, Target};
use crate::drill::run;

#[test]
fn the_endpoint_variable_applies_without_endpoint_and_local() {
    let environment = [("QUORUMGATE_ENDPOINT".into(), "a:1,b:2".into())].into_iter().collect();
    for (line, count) in [("drill", 2), ("drill --endpoint c:3", 1), ("drill --local 3", 0)] {
        let parsed = parse(line.split(' ').map(OsString::from), &environment);
        assert_eq!(parsed.unwrap().endpoints.len(), count, "{line}");
    }
}

#[test]
fn reads_flags() {
    let drill = settings("drill");
    assert_eq!((drill.faults.as_slice(), drill.endpoints.len()), (&[Fault::Transfer][..], 1));
    let drill = settings("drill --local 5 --rate=10 --target follower -q");
    assert_eq!((drill.local, drill.load.rate, drill.quiet), (Some(5), 10, true));
    assert_eq!((drill.faults.as_slice(), drill.target), (&[Fault::Kill][..], Target::Follower));
    assert!(drill.endpoints.is_empty());
    assert_eq!(settings("drill --local 3 --fault all").faults, Fault::LOCAL);
    let drill = settings("drill --endpoint a:1,b:2 --fault-command ./cut --heal-command ./join");
    assert_eq!((drill.faults.as_slice(), drill.endpoints.len()), (&[Fault::Command][..], 2));
    let drill = settings("drill --max-gap 1s --max-p99=50ms --max-failed 3 --max-missing 1");
    assert_eq!((drill.thresholds.gap, drill.thresholds.p99), (ms(1000), Some(ms(50))));
}

#[test]
fn bad_usage_is_one_line_and_code_2() {
    for (line, part) in [
        ("drill now", "unexpected argument 'now'"),
        ("drill --nope", "unexpected argument '--nope'"),
        ("drill --round 2", "a similar argument exists: '--rounds'"),
        ("drill -html x", "unexpected argument '-h'"),
        ("drill --local 2", "possible values: 3, 5, 7"),
        ("drill --local 3 --endpoint a:1", "either --local or --endpoint"),
        ("drill --fault kill", "--fault kill needs --local"),
        ("drill --fault nope", "must be one of transfer, manual"),
        ("drill --local 3 --fault manual", "is for a live cluster"),
        ("drill --fault command", "needs --fault-command"),
        ("drill --heal-command x", "needs --fault-command"),
        ("drill --may-go-unnoticed", "needs --fault-command"),
        ("drill --fault-command x --fault transfer", "either --fault or --fault-command"),
        ("drill --fault-command=", "must not be empty"),
        ("drill --max-failed 101%", "0% to 100%"),
        ("drill --rate 0", "not in 1..=5000"),
        ("drill --rate 5000 --wait 1h", "lower one of them"),
        ("drill --duration 500ms", "must be at least 1s"),
        ("drill --timeout 5", "missing unit"),
        ("drill --rounds", "a value is required for '--rounds <N>'"),
        ("drill --target me", "possible values: leader, follower"),
        ("drill --replica-flag --x", "--replica-flag needs --local"),
        ("drill --json /nowhere/at/all", "cannot write /nowhere/at/all"),
    ] {
        let result = run(line.split_whitespace().map(OsString::from), &Environment::default());
        assert_eq!((result.out.as_str(), result.code), ("", 2), "{line}");
        let err = result.err;
        assert!(err.starts_with("quorumgate: error: ") && err.contains(part), "{line}: {err}");
        assert_eq!(err.lines().count(), 1, "{line}: {err}");
    }
}

#[test]
fn the_examples_of_the_help_are_valid() {
    let help =
        run(["drill", "--help"].into_iter().map(OsString::from), &Environment::default()).out;
    let examples = help.lines().filter_map(|line| line.strip_prefix("  quorumgate "));
    let drills: Vec<_> = examples.map(|line| settings(line.trim_end_matches('\\'))).collect();
    assert_eq!(drills.len(), 5);
}
