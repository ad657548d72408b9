//! The job that fills a shared limit is the one that stops.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::additions::{add, numbered};
use super::writers::{counters, sum, sum_within};
use super::*;
use crate::group::{Filler, Shared, WriterLimits};

/// A way in which a job grows with each push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Growth {
    Groups,
    Series,
    AddedSeries,
    Writers,
    Buckets,
    LabelLength,
    JobNames(Names),
    /// Each new name pushes again a few runs later.
    JobNamesTwice(Names),
    RejectedGroups,
}

/// How a script names the job of each run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Names {
    Digits,
    PodSuffix,
    Letters,
    Words,
    OneWord,
    /// Hexadecimal digits in the first word.
    Glued,
    Commit,
    /// Pairs of words, as Docker names its containers.
    Unrelated,
}

const NAMES: [Names; 8] = {
    use Names::*;
    [Digits, PodSuffix, Letters, Words, OneWord, Glued, Commit, Unrelated]
};

pub(super) fn spell(n: usize, alphabet: &str, length: u32) -> String {
    let letter = |at| alphabet.as_bytes()[n / alphabet.len().pow(at) % alphabet.len()];
    (0..length).map(|at| char::from(letter(at))).collect()
}

impl Names {
    fn of(self, n: usize) -> String {
        match self {
            Names::Digits => format!("runaway-{:x}-{n}", n * 7919),
            Names::PodSuffix => {
                format!("runaway-{}", spell(n * 7919, "bcdfghjklmnpqrstvwxz2456789", 5))
            }
            Names::Letters => format!("runaway-{}", spell(n, "abeiou", 7)),
            Names::Words => format!("runaway-fix{}-{}", "e".repeat(n % 9), spell(n, "aeiou", 7)),
            Names::OneWord => spell(n, "abeiou", 9),
            Names::Glued => format!("runaway{}", spell(n * 99_999_937, "0123456789abcdef", 8)),
            Names::Commit => format!("{}-build", spell(n * 99_999_937, "0123456789abcdef", 7)),
            Names::Unrelated => format!("{}_bell", spell(n, "aeiou", 7)),
        }
    }
}

impl Growth {
    /// The push that grows it by `step`, after steps that add up to `n`.
    fn push(self, step: usize, n: usize) -> Change {
        let group = format!("runaway/run={n}");
        match self {
            Growth::Groups => put(&group, &numbered(0..step)),
            Growth::Series => put("runaway", &numbered(0..n + step)),
            Growth::AddedSeries => add("runaway", &counters(n..n + step, 1)),
            Growth::Writers => sum(&group, 1, &counters(0..step, 1)),
            Growth::Buckets => {
                let buckets = (0..(n + step) * 30).map(|le| format!("h_bucket{{le=\"{le}\"}} 1\n"));
                put("runaway", &format!("# TYPE h histogram\n{}", buckets.collect::<String>()))
            }
            Growth::LabelLength => {
                put("runaway", &format!("m{{a=\"{}\"}} 1\n", "x".repeat((n + step) * 300)))
            }
            Growth::JobNames(names) | Growth::JobNamesTwice(names) => {
                put(&names.of(n), &numbered(0..step))
            }
            Growth::RejectedGroups => put(&group, "# TYPE small counter\nsmall 1\n"),
        }
    }

    /// The limits that it reaches.
    fn fills(self) -> Vec<Shared> {
        let all = [Shared::Volume, Shared::StateBytes, Shared::Series, Shared::Groups];
        let count = match self {
            Growth::Buckets | Growth::LabelLength => 2,
            Growth::Series | Growth::AddedSeries => 3,
            _ => 4,
        };
        all[..count].to_vec()
    }
}

fn only(limit: Shared) -> StateLimits {
    let none = StateLimits { margin_parts: 16, ..StateLimits::default() };
    match limit {
        Shared::Groups => StateLimits { groups: 200, ..none },
        Shared::Series => StateLimits { series: 600, ..none },
        Shared::StateBytes => StateLimits { bytes: 100_000, ..none },
        _ => StateLimits { volume: 100_000, ..none },
    }
}

fn runaways() -> impl Strategy<Value = (Growth, Shared)> {
    use Growth::*;
    let alone = [Groups, Series, AddedSeries, Writers, Buckets, LabelLength, RejectedGroups];
    // These limits hold too few names for the crowds in which only some ids are evident.
    let twice = [Names::Digits, Names::Letters, Names::Words, Names::OneWord].map(JobNamesTwice);
    prop::sample::select([&alone[..], &NAMES.map(JobNames), &twice].concat())
        .prop_flat_map(|it| (Just(it), prop::sample::select(it.fills())))
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::with_cases(64)
    })]

    #[test]
    fn a_small_job_gets_every_push_through((growth, limit) in runaways(), step in 3_usize..30) {
        let small = || put("small", "# TYPE small gauge\nsmall 1\n");
        let (mut fixture, limits) = (Fixture::with([small()]), only(limit));
        let mut n = 0;
        // As a real job does, it then takes what is left with smaller pushes.
        for step in [step, 1] {
            loop {
                let before = fixture.store.totals.of(limit);
                let outcome = fixture.apply_within(growth.push(step, n), limits);
                prop_assert_eq!(fixture.apply_within(small(), limits), Outcome::Applied);
                if outcome != Outcome::Applied && fixture.store.totals.of(limit) == before {
                    break;
                }
                n += step;
            }
        }
        if matches!(growth, Growth::JobNamesTwice(_)) {
            let names: Vec<_> = fixture.store.view().jobs().map(|it| it.job().to_owned()).collect();
            for name in names.iter().filter(|it| *it != "small") {
                fixture.apply_within(put(&format!("{name}/stage=2"), ""), limits);
            }
        }
        let (view, (_, max)) = (fixture.store.view(), limits.list().next().unwrap());
        prop_assert!((90..=99).contains(&(view.totals.of(limit) * 100 / max)));
        let names = match growth {
            Growth::JobNames(names) | Growth::JobNamesTwice(names) => Some(names),
            _ => None,
        };
        let filler = match names {
            None | Some(Names::Glued) => "runaway",
            Some(Names::OneWord | Names::Commit | Names::Unrelated) => "",
            Some(_) => "runaway-",
        };
        let Filler { name, jobs, .. } = view.filler(limit, 0).unwrap();
        prop_assert!(name.starts_with(filler) && (jobs > 1) == names.is_some(), "{}", name);

        let mut apply = |change| fixture.apply_within(change, limits);
        if names.is_none() {
            prop_assert_eq!(apply(put("new", "new 1\n")), Outcome::Applied);
        }
        prop_assert_eq!(apply(post("small", "more 1\n")), Outcome::Applied);
        prop_assert_eq!(apply(put("small/i=2", "")), Outcome::Applied);
    }

    #[test]
    fn other_jobs_keep_their_baselines(
        names in prop::option::of(prop::sample::select(&NAMES[..])),
        has_groups: bool,
        step in 1_usize..4,
        own in 1_usize..25,
    ) {
        let limits = WriterLimits { baselines: 150, ..WriterLimits::default() };
        let push = |path: &str, writer, series, value| {
            sum_within(path, writer, &counters(0..series, value), limits)
        };
        // Only an evident id tells a crowd from a job with the same first word.
        let has_id = matches!(names, None | Some(Names::Digits));
        let others = ["pgsql-billing", if has_id { "runaway-main" } else { "team-a" }];
        let mut fixture = Fixture::with(others.map(|job| push(job, 1, own, 1)));
        for n in 0..200 / step {
            let (path, writer) = match names {
                Some(names) => (names.of(n), 1),
                None if has_groups => (format!("runaway/run={n}"), 1),
                None => ("runaway".to_owned(), u8::try_from(n).unwrap()),
            };
            prop_assert_eq!(fixture.apply(push(&path, writer, step, 1)), Outcome::Applied);
        }
        prop_assert!(fixture.store.totals.baselines <= 150);
        for job in others {
            // A second process of the job starts, and takes room from the runaway as well.
            fixture.apply(push(job, 2, 3, 1));
            prop_assert!(!fixture.step(push(job, 1, own, 2)).contains("Uncounted"), "{}", job);
        }
    }
}

#[test]
fn a_crowd_with_only_some_evident_ids_leaves_the_margin() {
    let limits = StateLimits { series: 3000, ..only(Shared::Series) };
    let others = ["backup", "httpd", "pgsql-backup", "route53-sync"];
    for names in [Names::PodSuffix, Names::Glued, Names::Commit] {
        let mut fixture = Fixture::with(others.map(|job| put(job, &numbered(0..8))));
        let mut apply = |change| fixture.apply_within(change, limits) == Outcome::Applied;
        let runs = (0..400).take_while(|n| apply(put(&names.of(*n), &numbered(0..8)))).count();
        assert!((0..runs).filter(|n| apply(post(&names.of(*n), "more 1\n"))).count() < 30);
        assert!(others.iter().all(|job| apply(post(job, "more 1\n"))), "{names:?}");
    }
}

#[test]
fn unrelated_job_names_displace_neither_an_older_job_nor_one_that_keeps_pushing() {
    let limits = WriterLimits { baselines: 120, ..WriterLimits::default() };
    let push = |job: &str, series, value| sum_within(job, 1, &counters(0..series, value), limits);
    let mut fixture = Fixture::with([push("silent", 50, 1)]);
    for n in 0..300 {
        fixture.apply(push(&Names::Unrelated.of(n), 1, 1));
        if n >= 100 && n % 25 == 0 {
            assert!(!fixture.step(push("later", 1, n as u64)).contains("Uncounted"), "{n}");
        }
    }
    assert!(!fixture.step(push("silent", 50, 2)).contains("Uncounted"));
}

#[test]
fn older_jobs_may_outnumber_the_unrelated_names_and_a_slow_young_one_loses_only_once() {
    let limits = WriterLimits { baselines: 150, ..WriterLimits::default() };
    let push = |job: &str, series, value| sum_within(job, 1, &counters(0..series, value), limits);
    let older = |value| (0..50).map(move |n| push(&Names::Unrelated.of(n), 1, value));
    let (mut fixture, mut losses) = (Fixture::with(older(1)), 0);
    for n in 50..200 {
        fixture.apply(push(&Names::Unrelated.of(n), 5, 1));
        if n >= 100 && n % 20 == 0 {
            losses += usize::from(fixture.step(push("slow", 1, n as u64)).contains("Uncounted"));
        }
    }
    assert_eq!(losses, 1);
    assert!(older(2).all(|it| !fixture.step(it).contains("Uncounted")));
}

#[test]
fn a_large_writer_that_grows_does_not_displace_many_small_jobs() {
    let limits = WriterLimits { baselines: 120, ..WriterLimits::default() };
    let push = |job: &str, series, value| sum_within(job, 1, &counters(0..series, value), limits);
    let name = |n| format!("{}_bell", spell(n, "aeiou", 3));
    let mut fixture = Fixture::with((0..40).map(|n| push(&name(n), 2, 1)));
    fixture.apply(push("runaway", 45, 1));
    assert!(!fixture.step(push(&name(0), 2, 2)).contains("Uncounted"));
}

#[test]
fn live_writers_that_grow_beside_a_crowd_do_not_displace_each_other() {
    let limits = WriterLimits { baselines: 200, ..WriterLimits::default() };
    let push = |job: &str, writer, series, value| {
        sum_within(job, writer, &counters(0..series, value), limits)
    };
    let mut fixture = Fixture::with((1..6).map(|writer| push("billing", writer, 4, 1)));
    (0..100).for_each(|n| drop(fixture.apply(push(&format!("ci-{n}"), 1, 2, 1))));
    for (value, writer) in (2..5).flat_map(|value| (1..6).map(move |it| (value, it))) {
        assert!(!fixture.step(push("billing", writer, 5, value)).contains("Uncounted"));
    }
}

#[test]
fn longer_labels_stop_before_new_jobs_even_beside_larger_jobs() {
    let limits = only(Shared::StateBytes);
    let labels = |bytes| format!("m{{a=\"{}\"}} 1\n", "x".repeat(bytes));
    let mut fixture = Fixture::with([put("other", &labels(55_000))]);
    let mut apply = |change| fixture.apply_within(change, limits) == Outcome::Applied;
    assert!((150..300).any(|n| !apply(put("runaway", &labels(n * 200)))));
    assert!(apply(put("new", "new 1\n")));
}

#[test]
fn small_jobs_share_one_margin_on_a_volume_that_has_shrunk() {
    let mut fixture = Fixture::with([put("large", &numbered(0..9000)), put("small", "a 1\n")]);
    let before = fixture.store.totals.state_bytes;
    let limits = StateLimits { volume: before / 4 * 3, ..only(Shared::Volume) };
    let mut apply = |change| fixture.apply_within(change, limits) == Outcome::Applied;
    assert!(!apply(post("large", "more 1\n")) && apply(put("new", "more 1\n")));
    assert!((0..100).any(|n| !apply(put(&format!("ci-{n}"), "more 1\n"))));
    assert!(apply(post("small", "more 1\n")));
    assert!(fixture.store.totals.state_bytes < before + limits.volume / 16);
}

#[test]
fn the_filler_is_one_job_or_a_crowd() {
    let crowd = |name: fn(usize) -> String| (0..30).map(|n| (name(n), 1)).collect::<Vec<_>>();
    let with =
        |name: &str, groups, others: Vec<_>| [vec![(name.to_owned(), groups)], others].concat();
    for (jobs, name, count, percent) in [
        (with("team-a", 30, with("team-b", 25, vec![])), "team-a", 1, 52),
        (with("ci-release", 18, crowd(|n| format!("ci-{}-{n}", "x".repeat(n)))), "ci-", 30, 60),
        (with("shard-99", 68, crowd(|n| format!("shard-{n}"))), "shard-99", 1, 68),
        (with("web01", 18, crowd(|n| format!("build1799{n:02}"))), "build", 30, 60),
        (crowd(|n| format!("{:08x}-deploy", n * 99_999_937)), "", 30, 93),
        (crowd(|n| format!("ci-a{}", "x".repeat(n))), "ci-", 30, 93),
        (["a", "b", "c"].map(|it| (format!("team-{it}"), 6)).to_vec(), "team-c", 1, 30),
        (crowd(|n| format!("{}_bell", spell(n, "aeiou", 3))), "", 31, 100),
        (crowd(|n| format!("é{n}")), "é", 30, 93),
    ] {
        let groups = jobs.iter().map(|(job, groups)| (job.as_str(), *groups)).chain([("other", 2)]);
        let paths =
            groups.flat_map(|(job, groups)| (0..groups).map(move |n| format!("{job}/i={n}")));
        let view = Fixture::with(paths.map(|path| put(&path, ""))).store.view();
        assert_eq!(view.filler(Shared::Groups, 0), Some(Filler { name, jobs: count, percent }));
    }
    assert_eq!(Fixture::new().store.view().filler(Shared::Groups, 0), None);
}

#[test]
fn the_memory_that_is_kept_for_the_largest_push_counts_for_its_job() {
    let many = (0..20).map(|n| put(&format!("many/i={n}"), &numbered(0..1000)));
    let view = Fixture::with(many.chain([put("single", &numbered(0..9000))])).store.view();
    let name = |reserved_percent| view.filler(Shared::Memory, reserved_percent).unwrap().name;
    assert_eq!([name(0), name(60)], ["many", "single"]);
}
