//! Tests the suite itself by injecting known bugs into the product.
//!
//! Each bug has a scenario that triggers it, which runs with new seeds until a checker detects the bug
//! or time runs out. As a control, the scenario must then pass without the bug.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::failpoints;
use crate::nemesis::Fault;
use crate::nemesis::operator::OperatorAction;
use crate::nemesis::partition::Split;
use crate::nemesis::targets::{Role, Selector};
use crate::plans;
use crate::print_line;
use crate::random::{Random, fresh_seed};
use crate::run::{self, End};
use crate::schedule::{Schedule, Step};
use crate::workload::Kind;

/// Time limit for detecting one bug.
const TIME_LIMIT: Duration = Duration::from_mins(4);
const SECONDS: u64 = 12;
/// Operations per second for bugs that affect only in-flight requests.
const HIGH_RATE: u32 = 200;
/// Snapshot interval in entries, short enough that log compaction outruns the state database, which
/// would otherwise make the snapshot unnecessary.
const SHORT_SNAPSHOT_INTERVAL: u32 = 5;

/// The fault schedule of a scenario.
#[derive(Clone, Copy)]
enum Faults {
    /// Generated from the plan with this name.
    Plan(&'static str),
    /// Written by hand.
    Steps(fn(&mut Random) -> Vec<Step>),
}

struct Scenario {
    bug: &'static str,
    /// The checkers whose property the bug violates; at least one of them must fail.
    breaks: &'static [&'static str],
    kind: Kind,
    seconds: u64,
    ops_per_second: Option<u32>,
    snapshot_entries: Option<u32>,
    faults: Faults,
}

/// The checkers that detect stale reads.
const STALE_READS: &[&str] = &["order_by_index", "zones", "monotone_reads", "minority"];
/// The checkers that detect lost acknowledged writes.
const LOST_WRITES: &[&str] = &["no_lost_push", "order_by_index", "zones"];
/// The checkers that detect replicas diverging on the same log.
const DIVERGENCE: &[&str] = &["same_bytes", "same_digest", "push_times"];

const fn scenario(
    bug: &'static str,
    breaks: &'static [&'static str],
    kind: Kind,
    faults: Faults,
) -> Scenario {
    Scenario {
        bug,
        breaks,
        kind,
        seconds: SECONDS,
        ops_per_second: None,
        snapshot_entries: None,
        faults,
    }
}

/// One scenario for each bug described in `src/instrument/fault_injection.rs`.
const SCENARIOS: [Scenario; 21] = [
    scenario("local-read", STALE_READS, Kind::Puts, Faults::Plan("isolate-any")),
    Scenario {
        bug: "ack-before-fsync",
        breaks: LOST_WRITES,
        kind: Kind::Set,
        seconds: SECONDS,
        ops_per_second: Some(HIGH_RATE),
        snapshot_entries: None,
        faults: Faults::Steps(cut_while_syncing),
    },
    scenario("bare-sled-flush", LOST_WRITES, Kind::Set, Faults::Plan("power-cut-all")),
    scenario("vote-not-stored", &["raft_order"], Kind::Puts, Faults::Steps(restarted_candidates)),
    scenario(
        "no-dedupe",
        &["at_most_once", "order_by_index", "linearizable"],
        Kind::Retries,
        Faults::Plan("kill-leader"),
    ),
    scenario("retry-adds-twice", &["counters"], Kind::Puts, Faults::Plan("kill-leader")),
    scenario("forgotten-writer-counts", &["writers"], Kind::Puts, Faults::Plan("kill-leader")),
    scenario("apply-local-time", DIVERGENCE, Kind::Puts, Faults::Plan("transfer")),
    scenario("hash-order", DIVERGENCE, Kind::Puts, Faults::Plan("transfer")),
    scenario("snapshot-forgets", DIVERGENCE, Kind::Inconsistent, Faults::Plan("wipe")),
    scenario("lease-read", STALE_READS, Kind::Puts, Faults::Plan("pause-leader")),
    scenario(
        "wiped-node-votes",
        &["no_lost_push", "order_by_index", "no_phantom", "same_digest"],
        Kind::Set,
        Faults::Steps(wiped_beside_a_laggard),
    ),
    Scenario {
        bug: "fsync-error-ignored",
        breaks: LOST_WRITES,
        kind: Kind::Set,
        seconds: SECONDS,
        ops_per_second: Some(HIGH_RATE),
        // The bug is in the log. A failed fsync of a snapshot would stop the replicas before the power cut.
        snapshot_entries: Some(100_000),
        faults: Faults::Steps(failing_then_cut),
    },
    Scenario {
        bug: "purge-before-snapshot",
        breaks: &["heals"],
        kind: Kind::Set,
        seconds: SECONDS,
        ops_per_second: Some(HIGH_RATE),
        snapshot_entries: Some(SHORT_SNAPSHOT_INTERVAL),
        faults: Faults::Plan("power-cut-all"),
    },
    Scenario {
        // `one_cluster` gives two clusters 12 s to notice each other.
        seconds: 26,
        ..scenario(
            "rivals-ignored",
            &["one_cluster"],
            Kind::Set,
            Faults::Steps(recovered_beside_the_others),
        )
    },
    scenario("silent-signs", &["health_signals"], Kind::Puts, Faults::Steps(without_a_quorum)),
    scenario(
        "heartbeat-waits-for-disk",
        &["availability"],
        Kind::Mix,
        Faults::Plan("partial-slow-sync"),
    ),
    scenario("disk-stall-ignored", &["diagnosis"], Kind::Mix, Faults::Plan("partial-hung-sync")),
    scenario("reset-means-exit", &["stable_term"], Kind::Puts, Faults::Plan("reset-connections")),
    scenario("leader-memory-only", &["memory"], Kind::Set, Faults::Plan("runaway-small-voter")),
    scenario("pauses-ignored", &["no_late_write"], Kind::Set, Faults::Steps(long_pauses)),
];

fn at(at_ms: u64, for_ms: u64, fault: Fault) -> Step {
    Step { at_ms, for_ms, fault }
}

fn select(role: Role) -> Selector {
    Selector { role, draw: 0 }
}

/// Cuts the power everywhere during slow fsyncs, while much data is not yet durable.
fn cut_while_syncing(random: &mut Random) -> Vec<Step> {
    let mut steps = Vec::new();
    for start in [2500, 8000] {
        let slow = Fault::SlowSync { target: select(Role::All), milliseconds: 120 };
        steps.push(at(start, 2200, slow));
        let cut = start + random.between(900, 1900);
        steps.push(at(cut, 300, Fault::PowerCut { target: select(Role::All) }));
    }
    steps
}

/// Pauses a follower and then the leader, for longer than their clients wait.
fn long_pauses(_: &mut Random) -> Vec<Step> {
    vec![
        at(2000, 2500, Fault::Pause { target: select(Role::Follower) }),
        at(7000, 2500, Fault::Pause { target: select(Role::Leader) }),
    ]
}

/// Isolates all replicas so that they become candidates, then restarts them.
fn restarted_candidates(random: &mut Random) -> Vec<Step> {
    let mut steps = Vec::new();
    for start in [2500, 7500] {
        let split = Fault::Partition { split: Split::All, draw: 0 };
        steps.push(at(start, 3000, split));
        let kill = start + random.between(1500, 2500);
        steps.push(at(kill, 100, Fault::Kill { target: select(Role::All) }));
    }
    steps
}

/// A lagging replica returns when a second has lost its disk and the only up-to-date one is down.
/// The first two must not form a quorum.
fn wiped_beside_a_laggard(_: &mut Random) -> Vec<Step> {
    vec![
        at(3000, 3200, Fault::Kill { target: select(Role::Number(0)) }),
        at(6000, 100, Fault::Wipe { target: select(Role::Number(1)) }),
        at(6001, 4000, Fault::Kill { target: select(Role::Number(2)) }),
    ]
}

/// Fails fsync, then cuts the power. A replica that ignored the error loses acknowledged data; one
/// that exited at once does not.
fn failing_then_cut(random: &mut Random) -> Vec<Step> {
    let cut = random.between(3250, 3450);
    vec![
        at(3000, 1500, Fault::SyncError { target: select(Role::All) }),
        at(cut, 500, Fault::PowerCut { target: select(Role::All) }),
    ]
}

/// Recovers one disk as a new cluster while the old cluster keeps running.
fn recovered_beside_the_others(random: &mut Random) -> Vec<Step> {
    let on = vec![usize::try_from(random.below(3)).unwrap()];
    vec![
        at(3000, 500, Fault::Operate { action: OperatorAction::Recover, on, draw: 0 }),
        at(
            6000,
            18_000,
            Fault::Operate { action: OperatorAction::Rest, on: vec![0, 1, 2], draw: 0 },
        ),
    ]
}

/// Kills a majority for long enough that the remaining replica must report the outage.
fn without_a_quorum(_: &mut Random) -> Vec<Step> {
    vec![at(2500, 9000, Fault::Kill { target: select(Role::Majority) })]
}

impl Scenario {
    fn schedule(&self, seed: u64, bug: Option<&str>) -> Result<Schedule, String> {
        let (name, steps) = match self.faults {
            Faults::Plan(name) => (name, None),
            Faults::Steps(steps) => ("kill-any", Some(steps(&mut Random::new(seed)))),
        };
        let plan = plans::named(name).ok_or_else(|| format!("unknown nemesis {name}"))?;
        let mut schedule = Schedule::new(plan, self.kind, seed, self.seconds, plan.replicas);
        if let Some(steps) = steps {
            schedule.nemesis = format!("for-{}", self.bug);
            schedule.steps = steps;
        }
        schedule.operations_per_second =
            self.ops_per_second.unwrap_or(schedule.operations_per_second);
        schedule.snapshot_entries = self.snapshot_entries;
        schedule.bug = bug.map(str::to_owned);
        Ok(schedule)
    }

    /// Runs the scenario until the bug is detected or time runs out.
    fn detect(&self, random: &mut Random) -> Result<Row, String> {
        let start = Instant::now();
        let mut row =
            Row { bug: self.bug, caught_by: BTreeSet::new(), runs: 0, took: Duration::ZERO };
        while !self.is_detected(&row.caught_by) && start.elapsed() < TIME_LIMIT {
            let report = run::run(&self.schedule(random.next() >> 32, Some(self.bug))?);
            row.runs += 1;
            row.took = start.elapsed();
            row.caught_by = report.caught_by();
        }
        if !self.is_detected(&row.caught_by) {
            print_line(&format!(
                "detected by {:?}, but by none of {:?}",
                row.caught_by, self.breaks
            ));
            row.caught_by.clear();
        }
        print_line(&row.line());
        Ok(row)
    }

    /// Whether one of the expected checkers detected the bug.
    fn is_detected(&self, caught_by: &BTreeSet<String>) -> bool {
        self.breaks.iter().any(|property| caught_by.contains(*property))
    }

    /// Whether the scenario passes without the bug, in as many runs as detection took.
    fn is_clean(&self, runs: u32, random: &mut Random) -> Result<bool, String> {
        for _ in 0..runs.max(1) {
            if run::run(&self.schedule(random.next() >> 32, None)?).end() == End::Failed {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The result for one bug.
struct Row {
    bug: &'static str,
    caught_by: BTreeSet<String>,
    runs: u32,
    took: Duration,
}

impl Row {
    fn line(&self) -> String {
        let Row { bug, caught_by, runs, took } = self;
        let by: Vec<&str> = caught_by.iter().map(String::as_str).collect();
        let by = if by.is_empty() { "NOT CAUGHT".to_owned() } else { by.join(", ") };
        format!("{bug:<22} {:>6.1} {runs:>5}  {by}", took.as_secs_f64())
    }
}

/// An error message for the first name that is not a known bug.
pub(crate) fn find_unknown(bugs: &[String]) -> Option<String> {
    let names = SCENARIOS.map(|scenario| scenario.bug);
    let name = bugs.iter().find(|bug| !names.contains(&bug.as_str()))?;
    Some(format!("unknown bug {name}; choose from {}", names.join(", ")))
}

/// Injects the named bugs, or all. Returns whether all were detected and the control runs passed.
pub(crate) fn run_all(only: &[String], seed: Option<u64>) -> bool {
    if !failpoints::ENABLED {
        print_line(&format!("the ledger needs {}", failpoints::FEATURE));
        return false;
    }
    if let Some(why) = find_unknown(only) {
        print_line(&why);
        return false;
    }
    let wanted = |scenario: &&Scenario| only.is_empty() || only.iter().any(|o| o == scenario.bug);
    let scenarios: Vec<&Scenario> = SCENARIOS.iter().filter(wanted).collect();
    let seed = seed.unwrap_or_else(fresh_seed);
    print_line(&format!("seed {seed}"));
    let mut random = Random::new(seed);
    let mut rows = Vec::new();
    let mut problems = Vec::new();
    for scenario in &scenarios {
        print_line(&format!("--- {}", scenario.bug));
        match scenario.detect(&mut random) {
            Ok(row) => rows.push(row),
            Err(why) => problems.push(format!("{}: {why}", scenario.bug)),
        }
    }
    for scenario in scenarios {
        print_line(&format!("--- control: the scenario of {} without the bug", scenario.bug));
        let runs = rows.iter().find(|row| row.bug == scenario.bug).map_or(1, |row| row.runs);
        match scenario.is_clean(runs, &mut random) {
            Ok(true) => {}
            Ok(false) => {
                problems.push(format!("the scenario of {} fails without the bug", scenario.bug));
            }
            Err(why) => problems.push(format!("{}: {why}", scenario.bug)),
        }
    }
    print_line(&format!("{:<22} {:>6} {:>5}  caught by", "bug", "s", "runs"));
    for row in &rows {
        print_line(&row.line());
    }
    for text in &problems {
        print_line(&format!("FAILED: {text}"));
    }
    let missed = rows.iter().filter(|row| row.caught_by.is_empty()).count();
    print_line(&format!(
        "{} caught, {missed} missed, {} problems",
        rows.len() - missed,
        problems.len()
    ));
    missed == 0 && problems.is_empty()
}
