//! The suites: a single run, the short CI suite, every nemesis, or a soak test.

use std::time::{Duration, Instant};

use crate::args::{Choice, Command};
use crate::failpoints;
use crate::ledger;
use crate::nemesis::Fault;
use crate::plans::{self, Plan};
use crate::print_line;
use crate::random::{Random, fresh_seed};
use crate::run::{self, End, Report};
use crate::schedule::Schedule;
use crate::workload::Kind;

/// The runs of the short suite: nemesis, workload, and seconds of faults.
const SHORT: [(&str, Kind, u64); 4] = [
    ("pause-leader", Kind::Reads, 24),
    ("isolate-leader", Kind::Expiry, 26),
    ("power-cut-all", Kind::Set, 24),
    ("rolling-wipe", Kind::Retries, 28),
];
/// The seed adds one of these to the short suite. They have found bugs, or are unlike the others.
const ROTATING: [(&str, Kind, u64); 8] = [
    ("kill-leader", Kind::Mix, 26),
    ("kill-any", Kind::Large, 22),
    ("halves", Kind::Reads, 24),
    ("full-disk-leader", Kind::Mix, 26),
    ("hung-disk", Kind::Inconsistent, 26),
    ("disk-stays-full", Kind::Mix, 26),
    ("delete-data-dir", Kind::Puts, 24),
    ("read-error", Kind::Set, 24),
];
const SHORT_SECONDS: u64 = 240;
/// The duration of the workload after a bootstrap crash.
const FIRST_SECONDS: u64 = 5;

pub(crate) fn make(command: Command) -> bool {
    match command {
        Command::Short { seed } => short(seed),
        Command::Each { seed, seconds } => each(seed, seconds),
        Command::Partial { seed } => partial(seed),
        Command::FirstStarts { seed } => first_starts(seed),
        Command::Soak { seed, hours, seconds } => soak(seed, hours, seconds),
        Command::Run(choice) => one(&choice),
        Command::Ledger { bugs, seed } => ledger::run_all(&bugs, seed),
        Command::Replay(path) => match Schedule::read(&path) {
            Ok(schedule) => summary(&[run::run(&schedule)]),
            Err(why) => {
                print_line(&why);
                false
            }
        },
        Command::SelfTest(_)
        | Command::Guard(_)
        | Command::Alter(_)
        | Command::List
        | Command::Check(_) => true,
    }
}

pub(crate) fn list() -> bool {
    print_line("nemeses:");
    for plan in plans::all() {
        let replicas = if plan.replicas > 3 { " (5 replicas)" } else { "" };
        print_line(&format!("  {:<19} {}{replicas}", plan.name, plan.description));
    }
    let kinds: Vec<&str> = Kind::all().map(Kind::name).collect();
    print_line(&format!("workloads: {}", kinds.join(", ")));
    true
}

fn seed_or_fresh(seed: Option<u64>) -> u64 {
    let seed = seed.unwrap_or_else(fresh_seed);
    print_line(&format!("seed {seed}"));
    seed
}

fn one(choice: &Choice) -> bool {
    let Choice { plan, kind, seed, seconds, replicas } = choice;
    let schedule = Schedule::new(plan, *kind, seed_or_fresh(*seed), *seconds, *replicas);
    summary(&[run::run(&schedule)])
}

fn short(seed: Option<u64>) -> bool {
    let seed = seed_or_fresh(seed);
    let start = Instant::now();
    let mut reports = Vec::new();
    let turn = usize::try_from(seed % ROTATING.len() as u64).unwrap();
    for (name, kind, seconds) in [ROTATING[turn]].into_iter().chain(SHORT) {
        let plan = plans::named(name).unwrap();
        reports.push(one_of_many(plan, kind, seed, seconds));
    }
    // The duration depends on the machine, so exceeding the target is only reported.
    print_line(&format!("took {} s, the target is {} s", start.elapsed().as_secs(), SHORT_SECONDS));
    summary(&reports)
}

fn each(seed: Option<u64>, seconds: u64) -> bool {
    let seed = seed_or_fresh(seed);
    let kinds: Vec<Kind> = Kind::all().collect();
    // Rotate the workloads, so that each seed pairs them differently with the nemeses.
    let shift = usize::try_from(seed % kinds.len() as u64).unwrap();
    let pairs = plans::all().into_iter().filter(|plan| plan.audits == 0).enumerate();
    let reports: Vec<Report> = pairs
        .map(|(number, plan)| {
            let kind = kinds[(number + shift) % kinds.len()];
            // A third of the runs, chosen by the seed, use five replicas.
            let many = (number as u64 + seed).is_multiple_of(3);
            let replicas = if many { 5 } else { plan.replicas };
            run::run(&Schedule::new(plan, kind, seed, seconds, replicas))
        })
        .collect();
    summary(&reports)
}

/// One run for each partial failure and cluster size.
fn partial(seed: Option<u64>) -> bool {
    let seed = seed_or_fresh(seed);
    let plans = plans::all().into_iter().filter(|plan| plan.audits > 0);
    let sizes = |plan| [3, 5].map(|size| run::run(&Schedule::new(plan, Kind::Mix, seed, 0, size)));
    summary(&plans.flat_map(sizes).collect::<Vec<_>>())
}

/// One run for each bootstrap failpoint.
fn first_starts(seed: Option<u64>) -> bool {
    let seed = seed_or_fresh(seed);
    let plan = plans::named("crash-first-start").unwrap();
    let report = |failpoint: &&str| {
        let mut schedule = Schedule::new(plan, Kind::Puts, seed, FIRST_SECONDS, plan.replicas);
        for step in &mut schedule.steps {
            step.fault = Fault::FirstStart { failpoint: (*failpoint).to_owned() };
        }
        run::run(&schedule)
    };
    summary(&failpoints::BOOTSTRAP.iter().map(report).collect::<Vec<_>>())
}

fn one_of_many(plan: &Plan, kind: Kind, seed: u64, seconds: u64) -> Report {
    run::run(&Schedule::new(plan, kind, seed, seconds, plan.replicas))
}

fn soak(seed: Option<u64>, hours: f64, seconds: u64) -> bool {
    let end = Instant::now() + Duration::from_secs_f64(hours * 3600.0);
    let mut random = Random::new(seed_or_fresh(seed));
    let kinds: Vec<Kind> = Kind::all().collect();
    let chaos = plans::named("chaos").unwrap();
    let (mut ends, mut good) = (Vec::new(), false);
    while Instant::now() < end {
        let seed = random.next() >> 32;
        // Every third run uses a single nemesis, because overlapping faults can mask bugs.
        let plan = if ends.len() % 3 == 2 { *random.pick(&plans::all()) } else { chaos };
        let kind = *random.pick(&kinds);
        let replicas = if random.percent(30) { 5 } else { plan.replicas };
        ends.push(run::run(&Schedule::new(plan, kind, seed, seconds, replicas)).end());
        good = tally(&ends);
    }
    good
}

/// Prints the table of runs. Returns whether the suite passed.
fn summary(reports: &[Report]) -> bool {
    if reports.len() > 1 {
        print_line(&Report::heading());
        for report in reports {
            print_line(&report.row());
        }
    }
    tally(&reports.iter().map(Report::end).collect::<Vec<_>>())
}

/// Prints the number of runs by result. Returns whether the suite passed.
fn tally(ends: &[End]) -> bool {
    let count = |end: End| ends.iter().filter(|one| **one == end).count();
    let (passed, failed, skipped) = (count(End::Passed), count(End::Failed), count(End::Skipped));
    print_line(&format!("{passed} passed, {failed} failed, {skipped} skipped"));
    // A skipped run proves nothing.
    failed == 0 && passed > 0
}
