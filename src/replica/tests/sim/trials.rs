//! Checks that the simulator detects each injected bug in the layers that it covers.

use std::process::Command;

use crate::instrument::fault_injection::Bug;

const SAFETY_TEST: &str = "replica::tests::sim::invariants_hold_under_random_faults";
const HEALTH_TEST: &str =
    "replica::tests::sim::partial::availability_and_truth_hold_under_partial_faults";
const EXIT_TEST: &str = "replica::tests::sim::exit::a_live_leader_keeps_its_term";
/// A bug that survives this many schedules counts as undetected.
const SCHEDULES_MAX: u64 = 3000;

const HEALTH_BUGS: &[Bug] = &[Bug::HeartbeatWaitsForDisk, Bug::DiskStallIgnored];
const SAFETY_BUGS: &[Bug] = &[
    Bug::LocalRead,
    Bug::AckBeforeFsync,
    Bug::BareSledFlush,
    Bug::VoteNotStored,
    Bug::NoDedupe,
    Bug::RetryAddsTwice,
    Bug::ForgottenWriterCounts,
    Bug::ApplyLocalTime,
    Bug::SnapshotForgets,
    Bug::LeaseRead,
    Bug::WipedNodeVotes,
    Bug::PurgeBeforeSnapshot,
];

#[test]
#[expect(clippy::print_stderr, reason = "how fast each was noticed is the result")]
fn each_deliberate_bug_is_noticed() {
    let mut unnoticed = Vec::new();
    let tests = [
        (SAFETY_TEST, SAFETY_BUGS),
        (HEALTH_TEST, HEALTH_BUGS),
        (EXIT_TEST, &[Bug::ResetMeansExit]),
    ];
    for (test, bug) in tests.iter().flat_map(|(test, bugs)| bugs.iter().map(move |bug| (test, bug)))
    {
        let run = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", test, "--include-ignored", "--nocapture"])
            .env("QUORUMGATE_BUG", bug.name())
            .env("SIM_SEEDS", SCHEDULES_MAX.to_string())
            .env("RUST_BACKTRACE", "0")
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&run.stderr);
        let lines = || stderr.lines();
        let when = lines().rev().find(|line| line.starts_with("after "));
        let why = lines().skip_while(|line| *line != "--- broken:").nth(1);
        match (when, why) {
            (Some(when), Some(why)) => eprintln!("{}: {when}: {why}", bug.name()),
            _ => unnoticed.push(bug.name()),
        }
    }
    assert!(unnoticed.is_empty(), "not noticed: {unnoticed:?}");
}
