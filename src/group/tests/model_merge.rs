//! The reference model of an addition: decodes the stored families, and sorts them again.

use std::collections::BTreeMap;

use prost::Message as _;

use super::model::Family;
use crate::exposition::wire::MetricsIter;
use crate::group::combine::{CombineError, Context, combine};
use crate::group::model::{Rule, metric_reason};
use crate::group::{Addition, BatchFormat, Outcome};
use crate::pb::client::{LabelPair, Metric};
use crate::time::clock::UnixNanos;

/// The time of an entry, that from which its TTLs count, and that before which series have expired.
#[derive(Clone, Copy)]
pub(super) struct Times {
    pub(super) at: UnixNanos,
    pub(super) now: UnixNanos,
    pub(super) expired_before: UnixNanos,
}

/// The families of a group after an addition. `Err` is the outcome if the addition fails.
pub(super) fn merge(
    before: &BTreeMap<String, Family>,
    addition: &Addition,
    times: Times,
    format: BatchFormat,
) -> Result<BTreeMap<String, Family>, Outcome> {
    let mut families = before.clone();
    families.retain(|_, it| {
        it.times.iter().chain([&it.pushed_at]).any(|at| *at >= times.expired_before)
    });
    let continues = format >= BatchFormat::V5;
    let mut rules = addition.rules.iter().copied();
    for pushed in addition.families.list().unwrap() {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        let (name, help, kind) =
            (text(pushed.shape.name), text(pushed.shape.help), pushed.shape.kind);
        let metrics = pushed.unpack(&addition.key);
        let metrics: Vec<_> = MetricsIter::new(&metrics)
            .map(|it| (it.decode().unwrap(), rules.next().unwrap()))
            .collect();
        if metrics.is_empty() {
            continue;
        }
        let replaces = metrics.iter().any(|(_, rule)| *rule == Rule::ReplaceFamily);
        let old = families
            .remove(&name)
            .or_else(|| before.get(&name).filter(|it| continues && it.kind == kind).cloned())
            .filter(|it| !it.metrics.is_empty() && (it.kind == kind || !replaces));
        if let Some(old) = old.as_ref().filter(|old| old.kind != kind) {
            return Err(Outcome::Rejected(format!(
                "gathered metric family {name} has type {} but should have {}, as in its group; \
                 DELETE the group to change the type",
                kind.as_str_name(),
                old.kind.as_str_name()
            )));
        }
        let mut series = old.as_ref().map(series_of).unwrap_or_default();
        series.retain(|(it, at)| {
            *at >= times.expired_before
                || continues && metrics.iter().any(|(pushed, _)| pushed.label == it.label)
        });
        if replaces {
            series.retain(|(it, _)| metrics.iter().any(|(pushed, _)| pushed.label == it.label));
        }
        let context =
            Context { at: times.at, mode: addition.mode, buckets_max: addition.limits.buckets };
        for (metric, rule) in metrics {
            let position = series.iter().position(|(it, _)| it.label == metric.label);
            let stored = position.map(|at| value_of(&series.remove(at).0));
            let mut value = Vec::new();
            match combine(kind, rule, stored.as_deref(), &value_of(&metric), &context, &mut value) {
                Ok(()) => series.push((
                    Metric { label: metric.label, ..Metric::decode(&*value).unwrap() },
                    times.now,
                )),
                Err(CombineError::Invalid(what)) => {
                    let shown = Metric { summary: None, histogram: None, ..metric };
                    return Err(Outcome::Rejected(metric_reason(&name, &shown, &what)));
                }
                Err(CombineError::OverLimit(what)) => {
                    panic!("no bucket limit is generated: {what}")
                }
            }
        }
        check_size(&name, series.len(), addition.limits.family_series, before)?;
        series.sort_by_cached_key(|(metric, _)| order(metric));
        let help = old.filter(|_| help.is_empty()).map_or(help, |old| old.help);
        let (metrics, series_times) = series.into_iter().unzip();
        families
            .insert(name, Family { help, kind, metrics, pushed_at: times.at, times: series_times });
    }
    Ok(families)
}

fn check_size(
    name: &str,
    count: usize,
    max: u64,
    before: &BTreeMap<String, Family>,
) -> Result<(), Outcome> {
    if max > 0 && count as u64 > max && count > before.get(name).map_or(0, |it| it.metrics.len()) {
        return Err(Outcome::OverLimit(format!(
            "{count} series of the metric {name:?} in this group would be more than the limit of \
                 {max} (--limits.series-per-added-family)"
        )));
    }
    Ok(())
}

fn series_of(family: &Family) -> Vec<(Metric, UnixNanos)> {
    let times = family.times.iter().copied().chain(std::iter::repeat(family.pushed_at));
    family.metrics.iter().cloned().zip(times).collect()
}

fn value_of(metric: &Metric) -> Vec<u8> {
    Metric { label: Vec::new(), ..metric.clone() }.encode_to_vec()
}

fn order(metric: &Metric) -> (usize, Vec<String>, Vec<String>) {
    let texts =
        |text: fn(&LabelPair) -> &str| metric.label.iter().map(|it| text(it).to_owned()).collect();
    (metric.label.len(), texts(LabelPair::value), texts(LabelPair::name))
}
