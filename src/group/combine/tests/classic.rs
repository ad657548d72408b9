//! Classic histograms.

use super::*;
use crate::group::combine::histogram::{add_decoded, equal_bounds};
use crate::pb::client::Bucket;

const INF: f64 = f64::INFINITY;

pub(super) fn classic(count: u64, buckets: &[(f64, u64)]) -> Histogram {
    let bucket = |&(bound, count): &(f64, u64)| Bucket {
        upper_bound: Some(bound),
        cumulative_count: Some(count),
        ..Bucket::default()
    };
    Histogram {
        sample_count: Some(count),
        sample_sum: Some(0.0),
        bucket: buckets.iter().map(bucket).collect(),
        ..Histogram::default()
    }
}

fn parsed(lines: &str) -> Histogram {
    *metric(&format!("# TYPE h histogram\n{lines}")).histogram.unwrap()
}

#[test]
fn a_side_without_a_bound_contributes_its_next_lower_bucket() {
    let stored = classic(6, &[(1.0, 4), (5.0, 6), (INF, 6)]);
    let pushed = classic(3, &[(2.0, 1), (5.0, 2), (INF, 3)]);
    assert_eq!(add(&stored, &pushed), classic(9, &[(1.0, 4), (2.0, 5), (5.0, 8), (INF, 9)]));
}

#[test]
fn bounds_are_sorted_completed_and_compared_as_numbers() {
    let stored = parsed("h_bucket{le=\"10\"} 2\nh_bucket{le=\"-0\"} 1\nh_count 3\nh_sum 1\n");
    let pushed = parsed(
        "h_bucket{le=\"1e1\"} 2\nh_bucket{le=\"0.0\"} 1\nh_bucket{le=\"-Inf\"} 0\nh_count 2\nh_sum -3\n",
    );
    let expected = classic(5, &[(-INF, 0), (0.0, 2), (10.0, 4), (INF, 5)]);
    assert_eq!(add(&stored, &pushed), Histogram { sample_sum: Some(-2.0), ..expected });
    assert_eq!(add(&classic(1, &[]), &classic(2, &[])), classic(3, &[(INF, 3)]));
}

#[test]
fn unsound_histograms_are_rejected_or_restart() {
    let sound = classic(2, &[(1.0, 1), (2.0, 2), (INF, 2)]);
    for (unsound, expected) in [
        (classic(2, &[(1.0, 2), (2.0, 1), (INF, 2)]), "has more at le=\"1\" than at le=\"2\""),
        (classic(3, &[(1.0, 1), (2.0, 2), (INF, 2)]), "has less at le=\"+Inf\" than its count"),
        (classic(2, &[(1.0, 1), (2.0, 2), (INF, 3)]), "has more at le=\"+Inf\" than its count"),
        (classic(1, &[(1.0, 1), (2.0, 2)]), "has more at le=\"2\" than its count"),
        (classic(2, &[(f64::NAN, 1)]), "le=\"NaN\""),
        (classic(2, &[(0.0, 1), (-0.0, 1)]), "le=\"0\" twice"),
        (classic(1 << 63, &[]), "invalid count"),
        (parsed("h_bucket{le=\"1\"} NaN\nh_count 1\n"), "has an invalid count at le=\"1\""),
        (parsed("h_count +Inf\n"), "invalid count"),
        (Histogram { sample_count_float: Some(-1.0), ..sound.clone() }, "invalid count"),
        (Histogram { sample_sum: Some(INF), ..sound.clone() }, "has the sum +Inf"),
        (Histogram { sample_sum: Some(f64::NAN), ..sound.clone() }, "has the sum NaN"),
    ] {
        assert_unsound(&unsound, &sound, expected);
    }
}

#[test]
fn counts_and_sums_do_not_overflow() {
    for (large, expected) in [
        (classic(1 << 62, &[]), "count exceed 2^63-1"),
        (Histogram { sample_count_float: Some(5e18), ..classic(0, &[]) }, "count exceed 2^63-1"),
        (Histogram { sample_sum: Some(1e308), ..classic(1, &[]) }, "sum infinite"),
    ] {
        assert!(invalid(add_within(Some(&large), &large, 0)).contains(expected), "{expected}");
    }
}

#[test]
fn one_float_count_makes_all_counts_floats() {
    let floats = parsed("h_bucket{le=\"1\"} 0.5\nh_bucket{le=\"+Inf\"} 1\nh_count 1\nh_sum 0\n");
    let expected = parsed(
        "h_bucket{le=\"0\"} 0\nh_bucket{le=\"1\"} 1.5\nh_bucket{le=\"+Inf\"} 3\nh_count 3\nh_sum 0\n",
    );
    let integers = classic(2, &[(0.0, 0), (1.0, 1)]);
    assert_eq!((add(&floats, &integers), add(&integers, &floats)), (expected.clone(), expected));
}

#[test]
fn the_bucket_limit_stops_only_growth() {
    let (stored, other) = (classic(1, &[(1.0, 1), (2.0, 1)]), classic(1, &[(3.0, 1)]));
    assert_eq!(add_within(Some(&stored), &other, 4).unwrap().bucket.len(), 4);
    let Err(CombineError::OverLimit(text)) = add_within(Some(&stored), &other, 3) else { panic!() };
    assert!(text.contains("4 buckets, 3 are allowed (--limits.buckets-per-series)"), "{text}");
    assert!(matches!(add_within(None, &stored, 2), Err(CombineError::OverLimit(_))));
    assert_eq!(add_within(Some(&stored), &classic(1, &[(2.0, 1)]), 1).unwrap().bucket.len(), 3);
}

#[test]
fn a_bucket_keeps_its_exemplar_until_another_is_pushed() {
    let with_exemplars = |buckets: &[(f64, Option<f64>)]| {
        let mut histogram = classic(0, &buckets.iter().map(|it| (it.0, 0)).collect::<Vec<_>>());
        for (bucket, (_, value)) in histogram.bucket.iter_mut().zip(buckets) {
            bucket.exemplar = value.map(|value| Box::new(exemplar(value)));
        }
        histogram
    };
    let stored = with_exemplars(&[(1.0, Some(0.1)), (3.0, Some(2.1)), (INF, Some(7.0))]);
    let pushed = with_exemplars(&[(1.0, None), (2.0, None), (3.0, Some(2.9))]);
    let expected = [(1.0, Some(0.1)), (2.0, None), (3.0, Some(2.9)), (INF, Some(7.0))];
    assert_eq!(add(&stored, &pushed), with_exemplars(&expected));
}

/// Some of the bounds 0 to 7, in any order, and observations from 0 to 9.
fn observed() -> impl Strategy<Value = (Vec<u8>, Vec<u8>)> {
    let bounds = prop::sample::subsequence((0..8).collect::<Vec<u8>>(), 0..=8).prop_shuffle();
    (bounds, prop::collection::vec(0..10_u8, 0..12))
}

fn histogram_of((bounds, values): &(Vec<u8>, Vec<u8>)) -> Histogram {
    let within = |bound: u8| values.iter().filter(|value| **value <= bound).count() as u64;
    let buckets: Vec<_> = bounds.iter().map(|bound| (f64::from(*bound), within(*bound))).collect();
    let sample_sum = Some(values.iter().fold(0.0, |sum, value| sum + f64::from(*value)));
    Histogram { sample_sum, ..classic(values.len() as u64, &buckets) }
}

fn count_at(histogram: &Histogram, bound: f64) -> Option<u64> {
    histogram.bucket.iter().find(|it| it.upper_bound == Some(bound))?.cumulative_count
}

/// A histogram with the bounds 0 and 2, which is often sound.
fn almost_usual() -> impl Strategy<Value = Histogram> {
    (0..3_u64, 0..3_u64, 0..200_u64, any::<[bool; 3]>(), 0..30).prop_map(
        |(low, middle, high, [has_infinity, has_exemplar, has_time], flaw)| {
            let count = low + middle + high;
            let mut h = classic(count, &[(0.0, low), (2.0, low + middle), (INF, count)]);
            h.bucket[1].exemplar = has_exemplar.then(|| Box::new(exemplar(f64::from(flaw))));
            h.created_timestamp = CLIENT_TIME.filter(|_| has_time);
            h.bucket.truncate(2 + usize::from(has_infinity));
            match flaw {
                0 => h.bucket.reverse(),
                1 => h.bucket[0].upper_bound = Some(-0.0),
                2 => h.bucket[1].upper_bound = Some(3.0),
                3 => h.bucket[0].cumulative_count = Some(2),
                4 => h.sample_count = Some(count + 1),
                5 => h.sample_count = Some(1 << 62),
                6 => h.sample_sum = Some(1e308),
                7 => h.sample_sum = Some(-0.0),
                8 => h.zero_threshold = Some(0.5),
                9 => h.bucket[0].cumulative_count_float = Some(0.5),
                10 => h.sample_count_float = Some(300.5),
                11 => h.bucket.push(h.bucket[1].clone()),
                _ => {}
            }
            h
        },
    )
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn sums_are_exact_at_shared_bounds_and_never_fall(
        pushes in prop::collection::vec(observed(), 1..5),
    ) {
        let mut total = classic(0, &[]);
        for push in &pushes {
            let next = add(&total, &histogram_of(push));
            prop_assert!(next.bucket.is_sorted_by(|a, b| a.upper_bound < b.upper_bound));
            prop_assert!(next.bucket.is_sorted_by_key(Bucket::cumulative_count));
            for old in &total.bucket {
                prop_assert!(count_at(&next, old.upper_bound()) >= old.cumulative_count);
            }
            total = next;
        }
        let values = pushes.iter().flat_map(|(_, values)| values.clone()).collect();
        let exact = histogram_of(&((0..8).collect(), values));
        prop_assert_eq!((total.sample_count, total.sample_sum), (exact.sample_count, exact.sample_sum));
        prop_assert_eq!(count_at(&total, INF), exact.sample_count);
        for bound in 0..8 {
            let sides = pushes.iter().filter(|(bounds, _)| bounds.contains(&bound)).count();
            let (found, exact) = (count_at(&total, bound.into()), count_at(&exact, bound.into()));
            prop_assert_eq!(found.is_some(), sides > 0);
            prop_assert!(found == exact || sides < pushes.len() && found < exact);
        }
    }

    #[test]
    fn sums_do_not_depend_on_the_order(pushes in [observed(), observed(), observed()]) {
        let [a, b, c] = pushes.each_ref().map(histogram_of);
        prop_assert_eq!(add(&add(&a, &b), &c), add(&add(&c, &a), &b));
        prop_assert_eq!(add(&a, &b), add(&b, &a));
    }

    #[test]
    fn the_fast_route_agrees_with_the_general_one(
        stored in prop::option::weighted(0.8, almost_usual()),
        pushed in almost_usual(),
        limit in 2..5_usize,
    ) {
        let (stored, pushed) = (stored.map(|it| it.encode_to_vec()), pushed.encode_to_vec());
        let (mut fast, mut general) = (Vec::new(), Vec::new());
        if equal_bounds::add(stored.as_deref(), &pushed, limit, &mut fast).is_some() {
            let origin = add_decoded(stored.as_deref(), &pushed, limit, None, &mut general);
            prop_assert_eq!((origin, general), (Ok(Origin::of(stored.as_ref())), fast));
        }
    }
}
