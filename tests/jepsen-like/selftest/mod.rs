//! Self-tests of the checkers: simulated valid histories must pass all of them, and each mutation must
//! be caught by the checkers listed for it.

mod audits;
mod counters;
mod evidence;
mod failover;
mod faults;
mod health_signals;
mod memory;
mod mutate;
mod operator;
mod oracle;
mod pauses;
mod plain;
mod simulate;
mod sweeps;
mod writers;

use std::cell::Cell;
use std::time::Instant;

use proptest::strategy::Strategy;
use proptest::test_runner::{Config, TestCaseError, TestError, TestRunner};

use crate::checkers::{self, Evidence, Finding, Verdict};
use crate::history::History;
use mutate::Mutation;
use simulate::{Script, Style, scripts, simulate};

/// Why a test failed.
type Failed = String;

const LEGAL_CASES: u32 = 64;
const BROKEN_CASES: u32 = 48;

/// A counter that a property closure can increment.
#[derive(Default)]
struct Count(Cell<u32>);

impl Count {
    fn add(&self) {
        self.0.set(self.0.get() + 1);
    }

    fn get(&self) -> u32 {
        self.0.get()
    }
}

/// Checks a property on `cases` generated inputs.
fn check_property<S: Strategy>(
    cases: u32,
    inputs: &S,
    property: impl Fn(&S::Value) -> Result<(), Failed>,
) -> Result<(), Failed> {
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    let property = |input: S::Value| property(&input).map_err(TestCaseError::fail);
    TestRunner::new(config).run(inputs, property).map_err(|err| match err {
        TestError::Abort(reason) => reason.to_string(),
        TestError::Fail(reason, input) => format!("{reason}\nfor {input:?}"),
    })
}

fn verdict_of(history: &History, evidence: &Evidence, property: &str) -> Finding {
    let verdicts = checkers::check_all(history, evidence);
    let found = verdicts.into_iter().find(|verdict| verdict.property == property);
    found.map_or_else(|| Finding::Fail("no such checker".to_owned()), |verdict| verdict.result)
}

/// Valid histories pass every checker.
fn legal(style: Style) -> Result<(), Failed> {
    check_property(LEGAL_CASES, &scripts(style), passes)
}

fn passes(script: &Script) -> Result<(), Failed> {
    let (history, evidence) = simulate(script);
    let evidence = Evidence { status_samples: evidence::valid_samples(), ..evidence };
    let verdicts = checkers::check_all(&history, &evidence);
    let bad: Vec<String> =
        verdicts.iter().filter(|verdict| verdict.is_bad()).map(Verdict::to_string).collect();
    if bad.is_empty() { Ok(()) } else { Err(bad.join("\n")) }
}

/// Long histories with a realistic share of indeterminate operations are decided too.
fn long() -> Result<(), Failed> {
    for style in [Style::Puts, Style::Mix, Style::Failures, Style::Wipes] {
        let (clients, ops_per_client, groups) = (8, 200, 8);
        let (unknown, repeated, relayed) = (2, 5, 5);
        let seed = 7;
        passes(&Script {
            style,
            seed,
            clients,
            ops_per_client,
            groups,
            unknown,
            repeated,
            relayed,
        })?;
    }
    Ok(())
}

/// With many clients on one group and mostly retry indexes, a search would never finish; groups with
/// only PUTs are decided without one.
fn crowded() -> Result<(), Failed> {
    passes(&Script {
        style: Style::Puts,
        seed: 7,
        clients: 30,
        ops_per_client: 60,
        groups: 1,
        unknown: 10,
        repeated: 0,
        relayed: 60,
    })
}

/// A mutation, and the checkers that must catch it.
struct Broken {
    name: &'static str,
    style: Style,
    mutation: Mutation,
    caught_by: &'static [&'static str],
}

const fn broken(
    name: &'static str,
    style: Style,
    mutation: Mutation,
    caught_by: &'static [&'static str],
) -> Broken {
    Broken { name, style, mutation, caught_by }
}

/// `zones` decides groups with only PUTs, and `linearizable` the others.
const BLACK_BOX: &str = "zones or linearizable";

static BROKEN: [Broken; 71] = [
    broken("stale_read", Style::Puts, mutate::stale_read, &["order_by_index", "zones"]),
    broken("stale_read_of_a_mix", Style::Mix, mutate::stale_read, &["order_by_index", BLACK_BOX]),
    broken("old_read", Style::Puts, mutate::old_read, &["order_by_index", "zones"]),
    broken("old_read_of_a_mix", Style::Mix, mutate::old_read, &["order_by_index", BLACK_BOX]),
    broken("lost_push", Style::Puts, mutate::lost_push, &["no_lost_push", "order_by_index"]),
    broken(
        "lost_push_of_a_mix",
        Style::Mix,
        mutate::lost_push,
        &["no_lost_push", "order_by_index"],
    ),
    broken("lost_group", Style::Puts, mutate::lost_group, &["no_lost_push", "zones"]),
    broken("resurrected", Style::Puts, mutate::resurrected, &["at_most_once", "zones"]),
    broken("resurrected_delete", Style::Mix, mutate::resurrected, &["at_most_once", BLACK_BOX]),
    broken(
        "resurrected_by_wipe",
        Style::Wipes,
        mutate::resurrected,
        &["at_most_once", "order_by_index"],
    ),
    broken("phantom", Style::Mix, mutate::phantom, &["no_phantom", "order_by_index"]),
    broken("torn", Style::Mix, mutate::torn, &["no_phantom"]),
    broken("rejected_but_applied", Style::Puts, mutate::rejected_but_applied, &["no_phantom"]),
    broken("forked_bytes", Style::Mix, mutate::forked, &["same_bytes"]),
    broken(
        "read_index_decreases",
        Style::Mix,
        mutate::read_index_decreases,
        &["monotone_reads", "order_by_index"],
    ),
    broken("reordered", Style::Mix, mutate::reordered, &["order_by_index"]),
    broken("half_applied", Style::Mix, mutate::half_applied, &["order_by_index", BLACK_BOX]),
    broken("half_wiped", Style::Wipes, mutate::half_wiped, &["order_by_index", BLACK_BOX]),
    broken("own_time", Style::Puts, mutate::own_time, &["push_times"]),
    broken("wrong_clock", Style::Mix, mutate::wrong_clock, &["push_times"]),
    broken("frozen_times", Style::Mix, mutate::frozen_times, &["push_times"]),
    broken("forgotten_failure", Style::Failures, mutate::forgotten_failure, &["push_times"]),
    broken("two_terms", Style::Mix, mutate::two_terms, &["no_phantom"]),
    broken("other_digest", Style::Puts, evidence::other_digest, &["same_digest"]),
    broken("slow_healing", Style::Puts, evidence::slow_healing, &["heals"]),
    broken("no_push_after_healing", Style::Puts, evidence::no_push_after_healing, &["heals"]),
    broken("no_final_read", Style::Puts, evidence::no_final_read, &["heals"]),
    broken(
        "success_without_majority",
        Style::Puts,
        evidence::success_without_majority,
        &["minority"],
    ),
    broken(
        "hanging_without_majority",
        Style::Puts,
        evidence::hanging_without_majority,
        &["minority"],
    ),
    broken(
        "wrong_status_without_majority",
        Style::Puts,
        evidence::wrong_status_without_majority,
        &["minority"],
    ),
    broken("limit_without_majority", Style::Puts, evidence::limit_without_majority, &["minority"]),
    broken(
        "late_error_without_majority",
        Style::Puts,
        evidence::late_error_without_majority,
        &["minority"],
    ),
    broken(
        "no_response_without_majority",
        Style::Puts,
        evidence::no_response_without_majority,
        &["minority"],
    ),
    broken(
        "leak_of_memory",
        Style::Puts,
        |run| evidence::leak(run, |used| used.rss_bytes *= 5),
        &["resources"],
    ),
    broken(
        "leak_of_descriptors",
        Style::Puts,
        |run| evidence::leak(run, |used| used.fds *= 10),
        &["resources"],
    ),
    broken(
        "leak_of_threads",
        Style::Puts,
        |run| evidence::leak(run, |used| used.threads *= 20),
        &["resources"],
    ),
    broken(
        "leak_of_log",
        Style::Puts,
        |run| evidence::leak(run, |used| used.log_bytes *= 200),
        &["resources"],
    ),
    broken("vote_regresses", Style::Puts, evidence::vote_regresses, &["raft_order"]),
    broken("applied_falls", Style::Puts, evidence::applied_falls, &["raft_order"]),
    broken("compacted_too_far", Style::Puts, evidence::compacted_too_far, &["raft_order"]),
    broken(
        "compacted_but_not_applied",
        Style::Puts,
        evidence::compacted_but_not_applied,
        &["raft_order"],
    ),
    broken("forgotten_vote", Style::Puts, evidence::forgotten_vote, &["raft_order"]),
    broken("committed_and_missing", Style::Puts, evidence::committed_and_missing, &["raft_order"]),
    broken("snapshot_falls", Style::Puts, evidence::snapshot_falls, &["raft_order"]),
    broken("temporary_fork", Style::Puts, evidence::temporary_fork, &["same_digest"]),
    broken(
        "cut_off_without_requests",
        Style::Puts,
        evidence::cut_off_without_requests,
        &["coverage"],
    ),
    broken("flapping", Style::Puts, evidence::flapping, &["coverage"]),
    broken("missed_failpoint", Style::Puts, evidence::missed_failpoint, &["coverage"]),
    broken("stall_with_a_majority", Style::Puts, evidence::stall_with_a_majority, &["coverage"]),
    broken("stuck", Style::Puts, evidence::stuck, &["coverage"]),
    broken("unreadable", Style::Puts, evidence::unreadable, &["coverage"]),
    broken("unrecorded", Style::Puts, evidence::unrecorded, &["coverage"]),
    broken("unexpected_response", Style::Mix, evidence::unexpected_response, &["valid_responses"]),
    broken("idle", Style::Puts, evidence::idle, &["coverage"]),
    broken("silent_alert", Style::Puts, health_signals::silent_alert, &["health_signals"]),
    broken(
        "outage_taken_for_local",
        Style::Puts,
        health_signals::outage_taken_for_local,
        &["health_signals"],
    ),
    broken(
        "outage_taken_for_lag",
        Style::Puts,
        health_signals::outage_taken_for_lag,
        &["health_signals"],
    ),
    broken(
        "stall_with_late_alert",
        Style::Puts,
        health_signals::stall_with_late_alert,
        &["health_signals"],
    ),
    broken(
        "stall_without_alert",
        Style::Puts,
        health_signals::stall_without_alert,
        &["health_signals"],
    ),
    broken("silent_status", Style::Puts, health_signals::silent_status, &["health_signals"]),
    broken(
        "ready_while_pushes_fail",
        Style::Puts,
        health_signals::ready_while_pushes_fail,
        &["health_signals"],
    ),
    broken(
        "ready_without_a_quorum",
        Style::Puts,
        health_signals::ready_without_a_quorum,
        &["health_signals"],
    ),
    broken("lasting_alert", Style::Puts, health_signals::lasting_alert, &["health_signals"]),
    broken(
        "never_ready_again",
        Style::Puts,
        health_signals::never_ready_again,
        &["health_signals"],
    ),
    broken(
        "ready_with_a_full_disk",
        Style::Puts,
        health_signals::ready_with_a_full_disk,
        &["health_signals"],
    ),
    broken(
        "different_final_states",
        Style::Puts,
        operator::different_final_states,
        &["convergence"],
    ),
    broken("one_sided_push", Style::Puts, operator::one_sided_push, &["convergence"]),
    broken(
        "intact_but_unavailable",
        Style::Puts,
        operator::intact_but_unavailable,
        &["convergence"],
    ),
    broken("split_brain", Style::Puts, operator::split_brain, &["one_cluster"]),
    broken("no_remedy", Style::Puts, operator::no_remedy, &["recovery_hint"]),
    broken("lost_with_one_disk", Style::Puts, operator::lost_with_one_disk, &["no_lost_push"]),
];

impl Broken {
    fn is_caught(&self) -> Result<(), Failed> {
        let applied = Count::default();
        check_property(BROKEN_CASES, &scripts(self.style), |script| {
            let Some((history, evidence)) = (self.mutation)(&simulate(script)) else {
                return Ok(());
            };
            applied.add();
            let verdicts = checkers::check_all(&history, &evidence);
            let failed = |name: &str| {
                let mut fails = verdicts.iter().filter(|v| matches!(v.result, Finding::Fail(_)));
                fails.any(|verdict| verdict.property == name)
            };
            if let Some(names) =
                self.caught_by.iter().find(|names| !names.split(" or ").any(failed))
            {
                return Err(format!("{names} did not catch the mutation"));
            }
            Ok(())
        })?;
        if applied.get() < BROKEN_CASES / 8 {
            let (few, all) = (applied.get(), BROKEN_CASES);
            return Err(format!("the mutation applied to only {few} of {all} histories"));
        }
        Ok(())
    }
}

/// A named test.
struct Test {
    name: String,
    run: Box<dyn Fn() -> Result<(), Failed>>,
}

fn all() -> Vec<Test> {
    let test = |name: &str, run: fn() -> Result<(), Failed>| Test {
        name: name.to_owned(),
        run: Box::new(run),
    };
    let mut tests = vec![
        test("legal::puts", || legal(Style::Puts)),
        test("legal::mix", || legal(Style::Mix)),
        test("legal::failures", || legal(Style::Failures)),
        test("legal::wipes", || legal(Style::Wipes)),
        test("legal::long", long),
        test("legal::crowded", crowded),
        test("legal::counters", counters::legal),
        test("caught::too_few_additions", counters::too_few),
        test("counters::mixed_versions", counters::mixed_versions),
        test("counters::operator", counters::operator),
        test("legal::writers", writers::legal),
        test("writers::each_violation_is_caught", writers::each_violation_is_caught),
        test("writers::operator", writers::operator),
        test("caught::too_few_cumulative_pushes", writers::too_few),
        test("oracle::search", oracle::search),
        test("oracle::zones", oracle::zones),
        test("plain::files", plain::files),
        test("plain::bugs", plain::bugs),
        test("plain::kinds", plain::kinds),
        test("plain::outcomes", plain::outcomes),
        test("plain::scrapes", plain::scrapes),
        test("faults::schedules", faults::schedules),
        test("faults::minorities", faults::minorities),
        test("faults::checksums", faults::checksums),
        test("faults::leaders", faults::leaders),
        test("faults::corruption", faults::corruption),
        test("faults::panics", faults::panics),
        test("faults::disk_rejections", faults::disk_rejections),
        test("sweeps::each_fault_is_named", sweeps::each_fault_is_named),
        test("audits::each_violation_is_caught", audits::each_violation_is_caught),
        test("failover::terms", failover::terms),
        test("failover::writes", failover::writes),
        test("pauses::late_writes", pauses::late_writes),
        test("memory::reports", memory::reports),
        test("memory::too_large", memory::too_large),
        test("health_signals::valid", health_signals::valid),
        test("operator::excused", || {
            check_property(BROKEN_CASES, &scripts(Style::Puts), operator::excused)
        }),
    ];
    tests.extend(BROKEN.iter().map(|broken| Test {
        name: format!("caught::{}", broken.name),
        run: Box::new(|| broken.is_caught()),
    }));
    tests.extend(counters::BAD.map(|bad| Test {
        name: format!("caught::{}", bad.0),
        run: Box::new(move || counters::is_caught(bad)),
    }));
    tests
}

/// Flags of libtest that are followed by a value.
const WITH_VALUE: [&str; 6] =
    ["--skip", "--test-threads", "--format", "--color", "--logfile", "--report-time"];

/// Runs the self-tests selected by libtest-style arguments. Returns whether all passed.
#[expect(clippy::print_stdout, reason = "a test runner reports on the standard output")]
pub(crate) fn run(args: &[String]) -> bool {
    let mut tests = all();
    let (mut filters, mut skipped) = (Vec::new(), Vec::new());
    let mut rest = args.iter();
    while let Some(arg) = rest.next() {
        match arg.as_str() {
            "--skip" => skipped.extend(rest.next()),
            flag if WITH_VALUE.contains(&flag) => drop(rest.next()),
            flag if flag.starts_with('-') => {}
            _ => filters.push(arg),
        }
    }
    let exact = args.iter().any(|arg| arg == "--exact");
    let matches = |name: &str, filter: &&String| {
        if exact { name == filter.as_str() } else { name.contains(filter.as_str()) }
    };
    let count = tests.len();
    tests.retain(|test| {
        (filters.is_empty() || filters.iter().any(|filter| matches(&test.name, filter)))
            && !skipped.iter().any(|filter| matches(&test.name, filter))
    });
    if args.iter().any(|arg| arg == "--list") {
        for test in &tests {
            println!("{}: test", test.name);
        }
        return true;
    }
    println!("\nrunning {} tests", tests.len());
    let start = Instant::now();
    let mut failed = Vec::new();
    for test in &tests {
        match (test.run)() {
            Ok(()) => println!("test {} ... ok", test.name),
            Err(text) => {
                println!("test {} ... FAILED", test.name);
                failed.push((&test.name, text));
            }
        }
    }
    for (name, text) in &failed {
        println!("\n---- {name} ----\n{text}");
    }
    let word = if failed.is_empty() { "ok" } else { "FAILED" };
    println!(
        "\ntest result: {word}. {} passed; {} failed; 0 ignored; 0 measured; {} filtered out; \
         finished in {:.2}s\n",
        tests.len() - failed.len(),
        failed.len(),
        count - tests.len(),
        start.elapsed().as_secs_f64()
    );
    failed.is_empty()
}
