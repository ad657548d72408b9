//! Merges the untyped buckets of histograms whose bounds differ, from log format 7 on.
//!
//! As in a typed histogram, a side that lacks a bound contributes its count at the next lower one, and a
//! bound that no writer has any more goes.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::draft::{Update, Updates};
use super::parts::stem;
use super::{MergeSettings, Pushed};
use crate::exposition::flat::encode_number;
use crate::exposition::wire::put_delimited;
use crate::group::combine::untyped_number;
use crate::group::model::labels::Labels;
use crate::group::model::{Delimited, GroupFamily, Note, Rule};
use crate::pb::client::MetricType::Untyped;

/// A pushed or stored series.
struct Bucket<'s, 'v> {
    /// Its other labels and its bound.
    place: Option<(Vec<u8>, f64)>,
    update: Update<'s>,
    pushed: Option<f64>,
    stored: Option<f64>,
    /// Its value after the push, and what that lacks.
    value: &'v [u8],
    missing: f64,
}

/// Completes the `updates` of a family. Returns the own labels of the stored buckets that go.
pub(super) fn align_buckets<'s>(
    stored: Option<&'s GroupFamily>,
    pushed: Pushed<'s>,
    updates: &mut Updates<'s>,
    settings: &MergeSettings,
) -> BTreeSet<&'s [u8]> {
    let is_summed = stem(settings.format, pushed.family.shape, "_bucket").is_some()
        && pushed.rules.iter().all(|it| matches!(it, Rule::Sum | Rule::Cumulative));
    let Some(stored) = stored.filter(|_| is_summed) else { return BTreeSet::new() };
    let is_writer = pushed.rules.contains(&Rule::Cumulative);
    let idle_before =
        if is_writer { settings.bounds_expired_before } else { settings.expired_before };

    let values = std::mem::take(&mut updates.values);
    let rows = updates.list.drain(..).zip(Delimited { rest: &values }).zip(pushed.rows());
    let of_row = rows.map(|((update, value), row)| Bucket {
        place: place(row.own),
        pushed: Some(number(row.value)),
        stored: update.from.clone().next_with(row.own).map(|it| number(it.value)),
        update,
        value,
        missing: 0.0,
    });
    let mut buckets: Vec<_> = of_row.collect();
    let labels: BTreeSet<_> = pushed.family.shape.series().collect();
    let histograms: BTreeSet<_> =
        buckets.iter().filter_map(|it| Some(it.place.clone()?.0)).collect();
    let mut rest = stored.timed_series();
    while let (from, Some(series)) = (rest.clone(), rest.next()) {
        let place = place(series.own).filter(|it| histograms.contains(&it.0));
        if place.is_some() && !labels.contains(series.own) {
            buckets.push(Bucket {
                place,
                update: Update {
                    own: series.own,
                    from,
                    pushed_at: Some(series.pushed_at),
                    is_whole: false,
                },
                pushed: None,
                stored: Some(number(series.value)),
                value: series.value,
                missing: 0.0,
            });
        }
    }

    let mut sorted: Vec<_> = buckets.iter_mut().filter(|it| it.place.is_some()).collect();
    sorted.sort_by(|a, b| a.place.partial_cmp(&b.place).expect("no bound is NaN"));
    sorted
        .chunk_by_mut(|a, b| a.place.iter().zip(&b.place).all(|(a, b)| a.0 == b.0))
        .for_each(align);

    // A new series precedes the stored one at its place.
    buckets.sort_by_key(|it| Reverse(it.update.from.labels.rest.len()));
    let mut retired = BTreeSet::new();
    for Bucket { update, value, missing, .. } in buckets {
        if update.pushed_at.is_some_and(|it| it < idle_before) {
            retired.insert(update.own);
        } else if update.pushed_at.is_none() || missing != 0.0 {
            let mut new = Vec::new();
            Note::split(value).0.write(&mut new);
            new.extend(encode_number(Untyped, number(value) + missing));
            put_delimited(&mut updates.values, &new);
            updates.list.push(update);
        }
    }
    retired
}

/// Sets `missing` in the ascending buckets of one histogram, unless a side is no complete histogram.
fn align(buckets: &mut [&mut Bucket<'_, '_>]) {
    // Prometheus adds up the spellings of a bound, such as 1 and 1.0, so they stay or go together.
    let mut bounds: Vec<_> = buckets.chunk_by_mut(|a, b| a.place == b.place).collect();
    let sum = |bound: &[&mut Bucket<'_, '_>], part: fn(&Bucket<'_, '_>) -> Option<f64>| {
        bound.iter().filter_map(|it| part(it)).reduce(|a, b| a + b)
    };
    for bound in bounds.iter_mut().filter(|it| sum(it, |it| it.pushed).is_some()) {
        for spelling in bound.iter_mut() {
            spelling.update.pushed_at = None;
        }
    }
    let Some(all) = bounds
        .last()
        .filter(|it| it.iter().all(|it| it.place.iter().all(|it| it.1 == f64::INFINITY)))
    else {
        return;
    };
    let is_complete = |part| {
        sum(all, part).is_some_and(f64::is_finite)
            && bounds.iter().filter_map(|it| sum(it, part)).is_sorted()
    };
    if !is_complete(|it| it.pushed) || !is_complete(|it| it.stored) {
        return;
    }
    // A bound that is new to a running writer has observations that are counted already.
    let is_running = !all.iter().any(|it| it.update.is_whole);
    let (mut stored, mut increase) = (0.0, 0.0);
    let mut results = Vec::with_capacity(bounds.len());
    for bound in &bounds {
        let own_stored = sum(bound, |it| it.stored);
        let own_increase =
            sum(bound, |it| it.pushed.map(|_| number(it.value) - it.stored.unwrap_or(0.0)));
        let is_new = is_running && bound.iter().any(|it| it.update.is_whole);
        stored = own_stored.unwrap_or(stored);
        increase = own_increase.filter(|_| !is_new).unwrap_or(increase);
        let missing =
            (stored - own_stored.unwrap_or(0.0)) + (increase - own_increase.unwrap_or(0.0));
        results.push((stored + increase, missing));
    }
    let mut most = f64::INFINITY;
    for (bound, (count, missing)) in bounds.into_iter().zip(results).rev() {
        // The baseline of a bound that a writer has omitted for a while is too low.
        most = most.min(count);
        if let Some(first) = bound.first_mut().filter(|_| count.is_finite()) {
            first.missing = missing + (most - count);
        }
    }
}

fn place(own: &[u8]) -> Option<(Vec<u8>, f64)> {
    let labels = || Labels { rest: own };
    let bound: f64 =
        str::from_utf8(labels().find(|it| it.name == b"le")?.value).ok()?.parse().ok()?;
    let others = labels().filter(|it| it.name != b"le").flat_map(|it| it.field);
    (!bound.is_nan()).then(|| (others.copied().collect(), bound))
}

fn number(value: &[u8]) -> f64 {
    untyped_number(Note::split(value).1)
}
