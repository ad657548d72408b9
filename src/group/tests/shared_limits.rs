//! The job that fills a shared limit is the one that stops.

use proptest::prelude::*;

use super::additions::{add, numbered};
use super::writers::{counters, sum};
use super::*;
use crate::group::{Filler, Shared};

/// A way in which a job grows with each push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Growth {
    Groups,
    Series,
    AddedSeries,
    Writers,
    Buckets,
    LabelLength,
    JobNames,
    RejectedGroups,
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
            Growth::JobNames => put(&format!("runaway-{:x}", n * 7919), &numbered(0..step)),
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
        Shared::Volume | Shared::Memory => StateLimits { volume: 100_000, ..none },
    }
}

fn runaways() -> impl Strategy<Value = (Growth, Shared)> {
    use Growth::*;
    let all =
        [Groups, Series, AddedSeries, Writers, Buckets, LabelLength, JobNames, RejectedGroups];
    prop::sample::select(all.to_vec())
        .prop_flat_map(|it| (Just(it), prop::sample::select(it.fills())))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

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
        let (view, (_, max)) = (fixture.store.view(), limits.list().next().unwrap());
        prop_assert!((90..=99).contains(&(view.totals.of(limit) * 100 / max)));
        let name = if growth == Growth::JobNames { "runaway-" } else { "runaway" };
        prop_assert_eq!(view.filler(limit).unwrap().name, name);

        let mut apply = |change| fixture.apply_within(change, limits);
        if growth != Growth::JobNames {
            prop_assert_eq!(apply(put("new", "new 1\n")), Outcome::Applied);
        }
        prop_assert_eq!(apply(post("small", "more 1\n")), Outcome::Applied);
        prop_assert_eq!(apply(put("small/i=2", "")), Outcome::Applied);
    }
}

#[test]
fn only_small_jobs_grow_on_a_volume_that_has_shrunk() {
    for large_jobs in [1, 3] {
        let large = (0..large_jobs).map(|n| put(&format!("large-{n}"), &numbered(0..9000)));
        let mut fixture = Fixture::with(large.chain([put("small", "a 1\n")]));
        let volume = fixture.store.totals.state_bytes - 1;
        let limits = StateLimits { volume, ..only(Shared::Volume) };
        for (job, is_applied) in [("small", true), ("large-0", false), ("new", large_jobs == 1)] {
            let outcome = fixture.apply_within(post(job, "more 1\n"), limits);
            assert_eq!(outcome == Outcome::Applied, is_applied, "{job}: {outcome:?}");
        }
    }
}

#[test]
fn the_filler_is_one_job_or_a_crowd_with_a_common_prefix() {
    let crowd = |name: fn(usize) -> String| (0..30).map(|n| (name(n), 1)).collect::<Vec<_>>();
    for (jobs, name, count, percent) in [
        (vec![("team-a".to_owned(), 30), ("team-b".to_owned(), 25)], "team-a", 1, 46),
        (crowd(|n| format!("ci-1799{n:02}")), "ci-", 30, 75),
        (crowd(|n| format!("build1799{n:02}")), "build", 30, 75),
        (crowd(|n| format!("é{n}")), "é", 30, 75),
    ] {
        let groups =
            jobs.iter().map(|(job, groups)| (job.as_str(), *groups)).chain([("other", 10)]);
        let paths =
            groups.flat_map(|(job, groups)| (0..groups).map(move |n| format!("{job}/i={n}")));
        let view = Fixture::with(paths.map(|path| put(&path, ""))).store.view();
        assert_eq!(view.filler(Shared::Groups), Some(Filler { name, jobs: count, percent }));
    }
    assert_eq!(Fixture::new().store.view().filler(Shared::Groups), None);
}
