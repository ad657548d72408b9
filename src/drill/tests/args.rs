//! Flags, usage errors and the help text.

use std::ffi::OsString;

use super::{ms, settings};
use crate::ctl::Environment;
use crate::drill::args::{Invocation, parse};
use crate::drill::fault::{Fault, Target};
use crate::drill::help::EXAMPLES;
use crate::drill::run;
use crate::drill::settings::all_flags;

#[test]
fn the_endpoint_variable_applies_without_endpoint_and_local() {
    let environment = [("QUORUMGATE_ENDPOINT".into(), "a:1,b:2".into())].into_iter().collect();
    for (line, count) in [("drill", 2), ("drill --endpoint c:3", 1), ("drill --local 3", 0)] {
        let parsed = parse(line.split(' ').map(OsString::from), &environment);
        assert!(
            matches!(parsed, Ok(Invocation::Run(drill)) if drill.endpoints.len() == count),
            "{line}"
        );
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
    for example in EXAMPLES {
        settings(example);
    }
}

#[test]
fn bad_usage_is_one_line_and_code_2() {
    for (line, part) in [
        ("drill now", "unexpected \"now\""),
        ("drill --nope", "unknown flag \"--nope\""),
        ("drill --round 2", "(did you mean \"--rounds\"?)"),
        ("drill -html x", "\"-html\" (did you mean \"--html\"?)"),
        ("drill --local 2", "must be 3, 5 or 7"),
        ("drill --local 3 --endpoint a:1", "either --local or --endpoint"),
        ("drill --fault kill", "--fault kill needs --local"),
        ("drill --fault nope", "must be one of transfer, manual"),
        ("drill --local 3 --fault manual", "is for a live cluster"),
        ("drill --fault command", "needs --fault-command"),
        ("drill --heal-command x", "needs --fault-command"),
        ("drill --may-go-unnoticed", "needs --fault-command"),
        ("drill --fault-command x --fault transfer", "either --fault or --fault-command"),
        ("drill --fault-command=", "must not be empty"),
        ("drill --rate 0", "from 1 to 5000"),
        ("drill --rate 5000 --wait 1h", "lower one of them"),
        ("drill --duration 500ms", "must be at least 1s"),
        ("drill --timeout 5", "missing unit"),
        ("drill --rounds", "needs a value: N"),
        ("drill --target me", "must be leader or follower"),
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
fn help_lists_every_flag() {
    let result = run(["drill", "--help"].into_iter().map(OsString::from), &Environment::default());
    assert_eq!((result.code, result.err.as_str()), (0, ""));
    for flag in all_flags() {
        assert!(result.out.contains(flag.name), "{}", flag.name);
    }
    for example in EXAMPLES {
        assert!(result.out.contains(example), "{example}");
    }
    assert!(result.out.lines().all(|line| line.len() <= 80), "{}", result.out);
}
