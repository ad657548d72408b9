//! Generates random sequences of changes over few names, so that they conflict often.

use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;

use super::{RULES, id, key, post};
use crate::group::{
    Batch, BatchFormat, BatchHeader, Change, Deletion, GroupStore, GroupingKey, Import, Mutation,
    PushMode, Schedule, Selection, Selector, StateLimits, is_valid_key, prepare_push,
};
use crate::pb::client::{
    Bucket, Gauge, Histogram, LabelPair, Metric, MetricFamily, MetricType, Quantile, Summary,
    Untyped,
};
use crate::time::clock::UnixNanos;

fn pick<T: Clone + std::fmt::Debug + 'static>(
    from: &'static [T],
) -> impl Strategy<Value = T> + Clone {
    (0..from.len()).prop_map(|i| from[i].clone())
}

pub(crate) fn grouping_key() -> impl Strategy<Value = GroupingKey> {
    pick(&[
        "a",
        "b",
        "c",
        "a/instance=",
        "a/instance=x",
        "b/z=1",
        "b/z=2",
        "c/instance=x/z=1",
        "a-b/ü=é",
        "b/quantile=0.5",
        "c/le=1",
        "a/__x=1",
        "a/x.y=1/x-y=2",
        "b/--name--=1",
    ])
    .prop_map(key)
}

fn label() -> impl Strategy<Value = LabelPair> {
    let name = pick(&["k", "l", "k", "l", "job", "instance", "z", "a.b", "a-b", "__r", "quantile"]);
    (name, pick(&["", "1", "x", "\"\\\n"])).prop_map(|(name, value)| LabelPair {
        name: Some(name.to_owned()),
        value: Some(value.to_owned()),
    })
}

fn metric(kind: MetricType) -> impl Strategy<Value = Metric> {
    let timestamp = prop_oneof![60 => Just(None), 1 => Just(Some(5))];
    (vec(label(), 0..3), 0..1000_u32, timestamp, prop::bool::weighted(0.99)).prop_map(
        move |(label, number, timestamp_ms, right_kind)| {
            let value = f64::from(number) / 8.0;
            let mut metric = Metric { label, timestamp_ms, ..Metric::default() };
            match if right_kind { kind } else { MetricType::Untyped } {
                MetricType::Counter => {
                    metric.counter.get_or_insert_default().value = Some(value);
                }
                MetricType::Gauge => metric.gauge = Some(Gauge { value: Some(value) }),
                MetricType::Untyped => metric.untyped = Some(Untyped { value: Some(value) }),
                MetricType::Summary => {
                    let quantile = Quantile { quantile: Some(0.5), value: Some(value) };
                    let summary = Summary { quantile: vec![quantile], ..Summary::default() };
                    metric.summary =
                        Some(Summary { sample_count: Some(u64::from(number)), ..summary }.into());
                }
                MetricType::Histogram | MetricType::GaugeHistogram => {
                    let bucket = Bucket {
                        upper_bound: Some(1.0),
                        cumulative_count: Some(u64::from(number)),
                        ..Bucket::default()
                    };
                    let histogram = Histogram { bucket: vec![bucket], ..Histogram::default() };
                    metric.histogram = Some(
                        Histogram { sample_count: Some(u64::from(number)), ..histogram }.into(),
                    );
                }
            }
            metric
        },
    )
}

fn family() -> impl Strategy<Value = MetricFamily> {
    let name = pick(&[
        "m",
        "m",
        "n",
        "o",
        "p",
        "m_count",
        "m_sum",
        "m_bucket",
        "n_count",
        "foo.bar",
        "push_time_seconds",
        "q0",
        "q1",
        "q2",
        "q3",
        "q4",
        "q5",
    ]);
    let kind = pick(&[
        MetricType::Untyped,
        MetricType::Untyped,
        MetricType::Untyped,
        MetricType::Untyped,
        MetricType::Gauge,
        MetricType::Counter,
        MetricType::Summary,
        MetricType::Histogram,
        MetricType::GaugeHistogram,
    ]);
    let help = pick(&[None, Some("help"), Some("other\nhelp")]);
    let size = prop_oneof![20 => 0..5_usize, 1 => 60..120_usize];
    (name, kind, help, size).prop_flat_map(|(name, mut kind, help, size)| {
        // The text format shows gauge histograms as histograms, but as in the Pushgateway they are exempt
        // from suffix collisions. Strict parsers cannot read such output back.
        if kind == MetricType::GaugeHistogram && !name.starts_with('q') {
            kind = MetricType::Histogram;
        }
        // Multiple metrics need distinguishing labels.
        vec(metric(kind), size).prop_map(move |mut metric| {
            if metric.len() > 5 {
                for (number, metric) in metric.iter_mut().enumerate() {
                    metric.timestamp_ms = None;
                    metric.label = vec![LabelPair {
                        name: Some("number".to_owned()),
                        value: Some(number.to_string().repeat(20)),
                    }];
                }
            }
            MetricFamily {
                name: Some(name.to_owned()),
                help: help.map(str::to_owned),
                r#type: Some(kind.into()),
                metric,
            }
        })
    })
}

const START: i64 = 1_700_000_000_000_000_000;

/// A time within the span of the batches, or far beyond it.
fn moment() -> impl Strategy<Value = UnixNanos> + Clone {
    prop_oneof![0..40_i64, Just(9999)].prop_map(|steps| UnixNanos(START + steps * 300_000_000))
}

fn schedule() -> impl Strategy<Value = Schedule> {
    let time =
        || prop::option::weighted(0.25, pick(&[0, 300, 6000]).prop_map(Duration::from_millis));
    (time(), time(), time()).prop_map(|(ttl, rule, expect_every)| Schedule {
        ttl,
        ttl_by_rule: rule.unwrap_or_default(),
        expect_every,
    })
}

pub(crate) fn import() -> impl Strategy<Value = Import> {
    let key = pick(&["a", "b", "c", "a/instance=", "b/z=1"]).prop_map(key);
    (key, vec(family(), 0..3), schedule(), any::<bool>()).prop_map(
        |(key, families, schedule, replace)| {
            let families = match prepare_push(key.clone(), PushMode::Replace, families, &RULES) {
                Change::Push { families, .. } => families,
                _ => Vec::new(),
            };
            Import { key, families, schedule, replace }
        },
    )
}

pub(crate) fn change() -> impl Strategy<Value = Change> {
    let mode = pick(&[PushMode::Replace, PushMode::Merge, PushMode::Merge]);
    let push = (grouping_key(), mode, vec(family(), 0..4)).prop_map(|(key, mode, families)| {
        match prepare_push(key, mode, families, &RULES) {
            // Rejected by the receiving replica.
            Change::FailedPush { key, .. } if !is_valid_key(&key) => Change::Delete { key },
            change => change,
        }
    });
    let selection =
        (pick(&[r#"job="a""#, r#"z=~"1|2""#, r#"job!="b""#]), prop::option::of(moment())).prop_map(
            |(text, before)| Selection { selectors: Selector::parse_all(&[text]).unwrap(), before },
        );
    let deletion = (selection.clone(), any::<bool>(), prop::option::of(pick(&["a", "c"])))
        .prop_map(|(selection, keep_scheduled, keep_job)| {
            let mut deletion = Deletion::new(selection, &GroupStore::new([0; 16]).view());
            deletion.keep_scheduled = keep_scheduled;
            deletion.keep_jobs.extend(keep_job.map(str::to_owned));
            Change::DeleteGroups(deletion.into())
        });
    // Most other pushes are rejected, and so set no expected push.
    let valid = pick(&["a", "b/z=1", "c"]).prop_map(|path| post(path, ""));
    let push = prop_oneof![3 => push, 1 => valid];
    prop_oneof![
        30 => (push, schedule()).prop_map(|(push, schedule)| push.scheduled(schedule)),
        4 => (moment(), 1..4_u32).prop_map(|(until, most)| Change::Expire { until, most }),
        1 => selection.prop_map(Change::DeleteSelected),
        3 => grouping_key().prop_map(|key| Change::Delete { key }),
        1 => Just(Change::Wipe),
        2 => deletion,
        4 => import().prop_map(|import| Change::Import(import.into())),
        1 => prop_oneof![Just(Change::Upgrade), Just(Change::AnnounceHashKey([2; 16]))],
    ]
}

/// Batches with occasional duplicate request ids and backward clock steps.
pub(crate) fn batches(len: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Batch>> {
    let mutation =
        (0..200_u64, change()).prop_map(|(number, change)| Mutation { id: id(number), change });
    let limit = || pick(&[0, 0, 0, 0, 3, 20]);
    let limits = (limit(), limit(), pick(&[0, 0, 0, 0, 2000, 8000]))
        .prop_map(|(groups, series, bytes)| StateLimits { groups, series, bytes });
    // Steps of 300 ms, and occasionally of two minutes.
    let step = prop_oneof![20 => -1_i64..5, 1 => pick(&[-400, 400])];
    let format_and_key = pick(&[
        (BatchFormat::V1, None),
        (BatchFormat::V2, None),
        (BatchFormat::V2, Some([1; 16])),
        (BatchFormat::V3, Some([2; 16])),
        (BatchFormat::V4, None),
    ]);
    let batch = (step, limits, format_and_key, vec(mutation, 0..5));
    vec(batch, len).prop_map(|batches| {
        let mut at = START;
        let batch = |(step, limits, (format, hash_key), mutations)| {
            at += step * 300_000_000;
            let agreed_at = (step == 4).then_some(UnixNanos(START));
            Batch {
                terms: BatchHeader { format, hash_key, at: UnixNanos(at), agreed_at, limits },
                mutations,
            }
        };
        batches.into_iter().map(batch).collect()
    })
}
