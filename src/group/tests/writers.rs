//! Cumulative writers. Entries are one second apart, and the writer `n` starts at `n` ns.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;

use super::additions::{add, addition_of, ttl};
use super::persistence::{assert_same, restore};
use super::*;
use crate::group::combine::tests::seeded;
use crate::group::{
    AddMode, Addition, Item, RemarkKind, Rule, Source, Sources, WriterId, WriterLimits, stable_hash,
};

/// An addition whose series all have this rule and writer.
pub(super) fn from_writer(push: &Change, rule: Rule, writer: u8, is_export: bool) -> Addition {
    let mut addition = addition_of(push, AddMode::Add, &[rule]);
    let mut series = Vec::new();
    for family in addition.families.list().unwrap() {
        let name = stable_hash(writer.into(), family.shape.name);
        series.extend(
            family
                .shape
                .series()
                .map(|own| Source { stream: stable_hash(name, own), ..Source::default() }),
        );
    }
    let writers = vec![WriterId { started: UnixNanos(writer.into()), hash: 7 }];
    addition.sources = Some(Sources { writers, series, is_export, ..Sources::default() });
    addition
}

pub(super) fn sum_within(path: &str, writer: u8, body: &str, limits: WriterLimits) -> Change {
    let mut addition = from_writer(&post(path, body), Rule::Cumulative, writer, false);
    addition.sources.as_mut().unwrap().limits = limits;
    Change::Addition(addition.into())
}

pub(super) fn sum(path: &str, writer: u8, body: &str) -> Change {
    sum_within(path, writer, body, WriterLimits::default())
}

/// Series of the counter `c`, with each of these numbers as the label `n`.
pub(super) fn counters(numbers: impl IntoIterator<Item = usize>, value: u64) -> String {
    let lines: Vec<_> = numbers.into_iter().map(|n| format!("c{{n=\"{n}\"}} {value}\n")).collect();
    format!("# TYPE c counter\n{}", lines.concat())
}

pub(super) fn counter(value: u64) -> String {
    format!("# TYPE c counter\nc {value}\n")
}

/// The histogram `h`, whose sum is twice its count.
pub(super) fn histogram(buckets: &[(u8, u8)], count: u8) -> String {
    let lines: Vec<_> =
        buckets.iter().map(|(le, count)| format!("h_bucket{{le=\"{le}\"}} {count}\n")).collect();
    format!("# TYPE h histogram\n{}h_sum {}\nh_count {count}\n", lines.concat(), 2 * count)
}

impl Fixture {
    /// Applies a change that must succeed. Returns the samples, and the kinds and counts of the remarks.
    pub(super) fn step(&mut self, change: Change) -> String {
        assert_eq!(self.apply(change), Outcome::Applied);
        assert_same(&self.store, &restore(self.store.view().items()).unwrap());
        self.shown_with_remarks()
    }

    pub(super) fn shown_with_remarks(&self) -> String {
        let remarks = self.store.report.remarks.iter().flat_map(|it| &it.1);
        let remarks: Vec<_> =
            remarks.map(|it| format!(" ({:?} {})", it.kind(), it.count)).collect();
        self.shown().replace("h_bucket", "") + &remarks.concat()
    }
}

#[test]
fn a_counter_grows_by_the_increase_of_each_writer() {
    let mut fixture = Fixture::with([add("j", &counter(10))]);
    for (writer, value, expected) in [
        (1, 3, "c 13"),
        (1, 5, "c 15"),
        (1, 5, "c 15"),
        (1, 4, "c 15 (Late 1)"),
        (2, 5, "c 20"),
        (1, 6, "c 21"),
    ] {
        assert_eq!(fixture.step(sum("j", writer, &counter(value))), expected);
    }
    fixture.apply(delete("j"));
    assert_eq!(fixture.step(sum("j", 1, &counter(7))), "c 7");
}

#[test]
fn only_a_newer_created_time_starts_a_new_baseline() {
    use BatchFormat::{V5, V6};
    let mut fixture = Fixture::new();
    for (format, created, value, expected) in [
        (V5, 1, 3, "c 3"),
        (V5, 2, 3, "c 3"),
        (V6, 5, 3, "c 3"),
        (V6, 6, 1, "c 4"),
        (V6, 6, 1, "c 4"),
        (V6, 5, 9, "c 4 (Late 1)"),
        (V6, 0, 2, "c 5"),
        (V6, 7, 2, "c 7"),
    ] {
        let mut addition = from_writer(&post("j", &counter(value)), Rule::Cumulative, 1, false);
        (fixture.format, addition.sources.as_mut().unwrap().series[0].created) = (format, created);
        assert_eq!(fixture.step(Change::Addition(addition.into())), expected);
    }
}

#[test]
fn the_group_with_the_most_baselines_loses_them_first() {
    let limits = WriterLimits { baselines: 4, ..WriterLimits::default() };
    let push = |path, writer| sum_within(path, writer, &counter(1), limits);
    let mut fixture =
        Fixture::with([push("quiet", 0)].into_iter().chain((1..6).map(|it| push("busy", it))));
    let mut left_after = |seconds: i64, most| {
        fixture.step(Change::EvictWriters { until: UnixNanos(seconds * SECOND), most });
        fixture
            .store
            .groups
            .iter()
            .flat_map(|it| it.writers())
            .map(|it| it.id.started.0)
            .collect::<Vec<_>>()
    };
    assert_eq!(left_after(3, 9), [3, 4, 5, 0]);
    assert_eq!(left_after(9, 1), [4, 5, 0]);
    assert_eq!(left_after(9, 9), [5, 0]);
}

#[test]
fn many_small_groups_cost_only_their_own_job_its_baselines() {
    let limits = WriterLimits { baselines: 7, ..WriterLimits::default() };
    let push = |path: &str, series, value| sum_within(path, 1, &counters(0..series, value), limits);
    let busy = (0..9).map(|it| push(&format!("busy/i={it}"), 1, 1));
    let mut fixture = Fixture::with([push("quiet", 3, 1)].into_iter().chain(busy));
    for change in [push("busy", 2, 1), push("busy", 2, 2), push("quiet", 3, 2)] {
        assert!(!fixture.step(change).contains("Uncounted"));
    }
}

#[test]
fn a_crowd_of_job_names_loses_its_own_baselines_from_format_7_on() {
    let limits = WriterLimits { baselines: 40, ..WriterLimits::default() };
    let push = |job: &str, series, value| sum_within(job, 1, &counters(0..series, value), limits);
    let names: [fn(u8) -> String; 5] = [
        |n| format!("ci-{n}"),
        |n| format!("build17{n}"),
        |n| format!("k8s-ci-{:08x}-{n:04x}-run", u32::from(n) * 7919),
        |n| format!("ci_{}_{n}", "x".repeat(1 + usize::from(n))),
        |n| format!("é{n}"),
    ];
    for (name, format) in names.iter().flat_map(|it| [(it, BatchFormat::V6), (it, BatchFormat::V7)])
    {
        let mut fixture = Fixture { format, ..Fixture::new() };
        fixture.step(push("k8s-billing", 13, 1));
        (0..40).for_each(|n| drop(fixture.apply(push(&name(n), 2, 1))));
        let is_forgotten = fixture.step(push("k8s-billing", 13, 2)).contains("Uncounted");
        assert_eq!(is_forgotten, format == BatchFormat::V6, "{}", name(1));
    }
}

#[test]
fn a_growing_job_does_not_displace_a_fleet_of_similar_names() {
    let limits = WriterLimits { baselines: 40, ..WriterLimits::default() };
    let push = |job: &str, writer, value| sum_within(job, writer, &counter(value), limits);
    // Its clock is behind; its writers share an old start, or a recent one; each starts as it pushes.
    let starts: [fn(i64) -> i64; 4] = [|now| now, |_| 0, |_| 37 * SECOND, |now| now * SECOND];
    for start in starts {
        let mut fixture = Fixture::with((0..36).map(|n| push(&format!("shard-{n}"), 0, 1)));
        for writer in 1..40 {
            let at = start(fixture.next.cast_signed());
            fixture.apply(started(push("busy", writer, 1), at));
        }
        assert!(!fixture.step(push("shard-0", 0, 2)).contains("Uncounted"));
    }
}

#[test]
fn a_rollout_beside_a_crowd_displaces_no_running_writer() {
    let limits = WriterLimits { baselines: 40, ..WriterLimits::default() };
    let push = |job: &str, writer, value| sum_within(job, writer, &counter(value), limits);
    let mut fixture = Fixture::with((0..8).map(|writer| push("billing", writer, 1)));
    (0..70).for_each(|n| drop(fixture.apply(push(&format!("ci-{n}"), 0, 1))));
    let start = fixture.next.cast_signed() * SECOND;
    let new = (8..12).map(|writer| started(push("billing", writer, 1), start));
    let old = |value| (0..8).map(move |writer| push("billing", writer, value));
    for change in old(2).chain(new).chain(old(3)) {
        assert!(!fixture.step(change).contains("Uncounted"));
    }
}

#[test]
fn writers_that_start_together_beside_a_crowd_lose_at_most_their_own_growth() {
    let limits = WriterLimits { baselines: 40, ..WriterLimits::default() };
    let push = |job: &str, writer, value| sum_within(job, writer, &counter(value), limits);
    // Only an hour of silence tells a crowd from a fleet. The last job's clock is ahead.
    for (pause, ahead, expected) in [(3600, 0, 0), (0, 0, 9), (0, 600, 9)] {
        let mut fixture = Fixture::with((0..40).map(|n| push(&format!("ci-{n}"), 0, 1)));
        fixture.next += pause;
        let start = (fixture.next + ahead).cast_signed() * SECOND;
        let pushes = (1..5).flat_map(|value| (0..12).map(move |it| push("billing", it, value)));
        let losses =
            pushes.filter(|it| fixture.step(started(it.clone(), start)).contains("Uncounted 1"));
        assert_eq!(losses.count(), expected, "{pause} {ahead}");
    }
}

/// The push of a writer that has this start time, and keeps its identity.
fn started(push: Change, nanos: i64) -> Change {
    let Change::Addition(mut push) = push else { panic!("no addition") };
    let id = &mut Arc::make_mut(&mut push).sources.as_mut().unwrap().writers[0];
    *id = WriterId { started: UnixNanos(nanos), hash: id.started.0.cast_unsigned() };
    Change::Addition(push)
}

#[test]
fn a_corrected_clock_changes_the_age_of_a_group() {
    let mut fixture = Fixture { next: 1_000_000, ..Fixture::new() };
    for job in ["a", "b", "c"] {
        fixture.step(sum(job, 1, &counter(1)));
    }
    let push = Mutation::new(id(0), sum("c", 1, &counter(2)));
    let batch = Batch::new(UnixNanos(SECOND), StateLimits::default(), vec![push]);
    fixture.store.apply_entry(fixture.next, &batch);
    assert_eq!(fixture.store.view().groups().last().unwrap().created_at(), UnixNanos(SECOND));
    assert_index(&fixture.store);
}

#[test]
fn exited_writers_do_not_displace_a_live_group() {
    let limits = WriterLimits { baselines: 16, ..WriterLimits::default() };
    let push = |path: &str, writer, value| sum_within(path, writer, &counters(0..2, value), limits);
    for (exited, live_writers, pause) in [("job", 1, 0), ("job", 2, 86_400), ("live/i=", 2, 86_400)]
    {
        let once = |n| sum_within(&format!("{exited}{n}"), 0, &counter(1), limits);
        let mut fixture = Fixture::with((0..16).map(once));
        fixture.next += pause;
        for (value, writer) in
            (1..4).flat_map(|value| (1..=live_writers).map(move |it| (value, it)))
        {
            let shown = fixture.step(push("live", writer, value));
            assert!(!shown.contains("Uncounted"), "{exited}: {shown}");
        }
    }
}

#[test]
fn a_busy_job_spares_a_monthly_writer() {
    let limits = WriterLimits { baselines: 4, ..WriterLimits::default() };
    let push = |path, writer, value| sum_within(path, writer, &counter(value), limits);
    let mut fixture = Fixture::with([push("monthly", 0, 1)]);
    fixture.next += 30 * 86_400;
    (1..9).for_each(|writer| drop(fixture.step(push("busy", writer, 1))));
    let shown = fixture.step(push("monthly", 0, 3));
    assert!(shown.ends_with("job=monthly} 3"), "{shown}");
}

#[test]
fn lack_of_memory_spares_the_last_writer_of_a_group_for_a_day() {
    let small = (1..4).map(|writer| sum("j/i=small", writer, &counter(1)));
    let mut fixture = Fixture::with([sum("j", 0, &counters(0..9, 1))].into_iter().chain(small));
    for (pause, left) in [(0, 10), (86_400, 1)] {
        fixture.next += pause;
        fixture.step(sum("j/i=small", 3, &counter(1)));
        fixture.step(Change::EvictWriters { until: UnixNanos(i64::MAX), most: 99 });
        assert_eq!(fixture.store.totals.baselines, left);
    }
}

#[test]
fn a_rejected_push_moves_no_baseline() {
    let mut fixture = Fixture::with([sum("j", 1, &counter(1)), put("k", "d 1\n")]);
    fixture.assert_rejects(sum("j", 1, &(counter(5) + "# TYPE d counter\nd 1\n")), "is not a");
    fixture.apply(delete("k"));
    let full = StateLimits { bytes: fixture.store.view().state_bytes(), ..StateLimits::default() };
    assert!(matches!(fixture.apply_within(sum("j", 2, &counter(2)), full), Outcome::OverLimit(_)));
    assert_eq!(fixture.step(sum("j", 1, &counter(5))), "c 5");
    assert_eq!(fixture.step(sum("j", 2, &counter(2))), "c 7");
}

#[test]
fn the_count_of_a_histogram_or_summary_decides() {
    let mut fixture = Fixture::with([add("j", &histogram(&[(1, 10)], 10))]);
    for (buckets, count, expected) in [
        (&[(1, 1)][..], 2, "{le=1} 11; {le=+Inf} 12; h_sum 24; h_count 12"),
        (&[(1, 4)], 6, "{le=1} 14; {le=+Inf} 16; h_sum 32; h_count 16"),
        (&[(1, 5)], 5, "{le=1} 14; {le=+Inf} 16; h_sum 32; h_count 16 (Late 1)"),
        (&[(1, 4), (2, 7)], 7, "{le=1} 14; {le=2} 15; {le=+Inf} 17; h_sum 34; h_count 17"),
        (
            &[(1, 0), (2, 8)],
            8,
            "{le=1} 14; {le=2} 15; {le=+Inf} 17; h_sum 34; h_count 17 (Uncounted 1)",
        ),
        (&[(1, 1), (2, 9)], 9, "{le=1} 15; {le=2} 16; {le=+Inf} 18; h_sum 36; h_count 18"),
    ] {
        assert_eq!(fixture.step(sum("j", 1, &histogram(buckets, count))), expected);
    }
    let summary =
        |total, count| sum("j", 1, &format!("# TYPE s summary\ns_sum {total}\ns_count {count}\n"));
    let mut fixture = Fixture::with([summary(5, 1)]);
    assert_eq!(fixture.step(summary(-2, 3)), "s_sum -2; s_count 3");
    assert_eq!(fixture.step(summary(-7, 3)), "s_sum -2; s_count 3 (Late 1)");
    assert_eq!(fixture.step(summary(9, 2)), "s_sum -2; s_count 3 (Late 1)");
}

#[test]
fn an_expired_series_keeps_its_baselines() {
    let mut fixture = Fixture::with([sum("j", 1, &counter(5)).scheduled(ttl(1)), add("j", "")]);
    assert_eq!(fixture.step(add("j", "")), "");
    assert_eq!(fixture.step(sum("j", 1, &counter(7))), "c 2");
}

#[test]
fn a_forgotten_writer_only_sets_the_baseline_of_each_series() {
    let limits = WriterLimits { retention: Duration::from_secs(10), baselines: 0 };
    let push = |writer, series: &[usize], value| {
        sum_within("j", writer, &counters(series.iter().copied(), value), limits)
    };
    let mut fixture = Fixture::with([push(5, &[1, 2], 3), push(1, &[1], 1)]);
    let until = fixture.store.next_deadline().unwrap();
    assert_eq!(until, UnixNanos(11 * SECOND));
    for (change, expected) in [
        (Change::Expire { until, most: 9 }, "c{n=1} 4; c{n=2} 3"),
        (push(5, &[1], 4), "c{n=1} 4; c{n=2} 3 (Uncounted 1)"),
        // The client may have missed the warning.
        (push(5, &[1], 4), "c{n=1} 4; c{n=2} 3 (Uncounted 0)"),
        (push(5, &[1, 2], 5), "c{n=1} 5; c{n=2} 3 (Uncounted 1)"),
        (push(5, &[1, 2], 6), "c{n=1} 6; c{n=2} 4"),
        (push(5, &[1, 2], 6), "c{n=1} 6; c{n=2} 4"),
        (push(1, &[2], 1), "c{n=1} 6; c{n=2} 5"),
        (push(4, &[2], 1), "c{n=1} 6; c{n=2} 6"),
        (push(5, &[3], 2), "c{n=1} 6; c{n=2} 6; c{n=3} 2"),
    ] {
        assert_eq!(fixture.step(change), expected);
    }
}

#[test]
fn format_5_forgets_the_longest_idle_writer_of_any_group() {
    let limits = WriterLimits { baselines: 2, ..WriterLimits::default() };
    let pushes = [("j", 3), ("k", 9), ("j", 3), ("j", 1)].into_iter().zip(1..);
    let mutations = pushes.map(|((job, writer), n)| {
        Mutation::new(id(n), sum_within(job, writer, &counter(1), limits))
    });
    let mut store = GroupStore::new(HASH_KEY);
    let mut batch = Batch::new(UnixNanos(SECOND), StateLimits::default(), mutations.collect());
    batch.terms.format = BatchFormat::V5;
    store.apply_entry(1, &batch);
    assert_eq!(store.view().jobs().map(|job| job.baselines).collect::<Vec<_>>(), [2, 0]);
}

#[test]
fn a_writer_that_alone_exceeds_the_limit_displaces_no_other() {
    let limits = WriterLimits { baselines: 3, ..WriterLimits::default() };
    let mut fixture = Fixture::with([sum("k", 1, &counter(1)), sum("j", 2, &counters(0..2, 1))]);
    let outcome = fixture.apply(sum_within("j", 2, &counters(1..4, 2), limits));
    assert!(matches!(outcome, Outcome::OverLimit(it) if it.contains("--limits.writer-series")));
    assert_eq!(fixture.store.totals.writers, 2);
}

#[test]
fn a_retry_gets_the_remarks_of_the_first_attempt_also_after_a_restore() {
    let fixture = Fixture::with([sum("j", 1, &counter(5)), sum("j", 1, &counter(4))]);
    let mut restored = restore(fixture.store.view().items()).unwrap();
    let retry = Mutation::new(id(2), Change::Wipe);
    restored
        .apply_entry(3, &Batch::new(UnixNanos(3 * SECOND), StateLimits::default(), vec![retry]));
    assert_eq!(restored.report.remarks[0].1[0].kind(), RemarkKind::Late);
}

#[test]
fn imported_totals_may_include_any_running_writer() {
    let import = put("j", &counter(50)).into_import(true, true);
    let mut fixture = Fixture::with([sum("j", 1, &counter(5)), import]);
    assert_eq!(fixture.step(sum("j", 1, &counter(20))), "c 50 (Uncounted 1)");
    assert_eq!(fixture.step(sum("j", 2, &counter(30))), "c 50 (Uncounted 1)");
    assert_eq!(fixture.step(sum("j", 2, &counter(31))), "c 51");
}

#[test]
fn a_restore_detects_a_missing_repeated_or_altered_writer() {
    let mut items: Vec<_> =
        Fixture::with([sum("j", 1, &counter(5))]).store.view().items().collect();
    let writer = items.extract_if(.., |item| item.key[0] == b'w').next().unwrap();
    let mut value = writer.value.to_vec();
    *value.last_mut().unwrap() ^= 1;
    let altered = Item { value: value.into(), ..writer.clone() };
    let restores = |more: Vec<Item>| restore([items.clone(), more].concat()).is_ok();
    assert_eq!(
        [vec![writer.clone()], vec![], vec![writer; 2], vec![altered]].map(restores),
        [true, false, false, false]
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 30, ..seeded() })]

    /// The model is a list of writers, the longest idle first. Each has one counter.
    #[test]
    #[ignore = "slow"]
    fn totals_match_a_model_and_the_state_database(
        steps in prop::collection::vec((0..2_usize, 1..6_u8, 0..20_u64, 0..12_u8), 1..40),
        limit in 1..8_usize,
    ) {
        let limits = WriterLimits { retention: Duration::from_hours(1), baselines: limit as u64 };
        let (mut fixture, mut database) = (Fixture::new(), BTreeMap::new());
        let (mut totals, mut forgotten, mut known) = ([None; 2], [0_u8; 2], Vec::<(usize, u8, u64)>::new());
        for (group, writer, value, event) in steps {
            let job = ["j", "k"][group];
            fixture.hash_key = (event == 1).then_some([9; 16]);
            if event == 0 {
                fixture.apply(delete(job));
                known.retain(|it| it.0 != group);
                (totals[group], forgotten[group]) = (None, 0);
            }
            let mutation = Mutation::new(id(0), sum_within(job, writer, &counter(value), limits));
            let encoded = Batch::new(UnixNanos(0), StateLimits::default(), vec![mutation]).encode();
            fixture.apply(Batch::decode(encoded).unwrap().mutations.remove(0).change);
            let baseline = known.extract_if(.., |it| (it.0, it.1) == (group, writer)).next();
            let baseline = baseline.map_or(if forgotten[group] & 1 << writer == 0 { 0 } else { value }, |it| it.2);
            *totals[group].get_or_insert(0) += value.saturating_sub(baseline);
            known.push((group, writer, value.max(baseline)));
            if known.len() > limit {
                let is_largest = |group| 2 * known.iter().filter(|it| it.0 == group).count() >= known.len();
                let first = known.iter().position(|it| is_largest(it.0)).unwrap();
                let (group, writer, _) = known.remove(first);
                forgotten[group] |= 1 << writer;
            }
            let view = fixture.store.view();
            let shown = samples(&view).into_iter().map(|it| it.rsplit(' ').next().unwrap().parse::<u64>().unwrap());
            prop_assert!(shown.eq(totals.into_iter().flatten()));
            prop_assert!(view.jobs().map(|it| it.bytes).eq(view.groups().map(crate::group::Group::bytes)));
            if event % 3 == 0 {
                database.extend(fixture.store.take_dirty().into_items());
                let items = database.iter().filter_map(|(key, value)| Some(Item::new(key.clone(), value.clone()?)));
                assert_same(&fixture.store, &restore(items).unwrap());
            }
        }
    }
}

#[test]
fn an_unused_bound_stays_for_a_day_from_format_7_on() {
    for (format, idle, stays) in [
        (BatchFormat::V6, 90_000, true),
        (BatchFormat::V7, 86_000, true),
        (BatchFormat::V7, 86_500, false),
    ] {
        let mut fixture = Fixture { format, ..Fixture::new() };
        fixture.step(sum("j", 1, &histogram(&[(5, 1)], 1)));
        fixture.step(sum("j", 2, &histogram(&[(9, 1)], 1)));
        fixture.next += idle;
        assert_eq!(fixture.step(sum("j", 3, &histogram(&[(9, 1)], 1))).contains("le=5"), stays);
    }
}
