//! Turns a push to `/add`, `/set` or `/sum` into an [`Addition`], and rejects the values that cannot be
//! added to anything.
//!
//! Values stay as they were pushed. `combine` sorts the buckets and sets the created time.

mod choice;
mod repair;

pub(crate) use self::choice::is_run_result;
use self::choice::{Chooser, asked_rule, created_times, has_created_times};
use super::rules::SeriesError;
use super::running_tasks::counts_running_tasks;
use super::{ParsedPush, PushRules};
use crate::exposition::alterations::{Alteration, Alterations};
use crate::exposition::flat::{Label, Series, Value};
use crate::exposition::wire::{MetricRef, MetricsIter, put_delimited};
use crate::group::change::{AddLimits, AddMode, Addition, Change, Source, Sources, WriterLimits};
use crate::group::combine;
use crate::group::model::{
    BatchFormat, FamilyRef, GroupingKey, PackedFamilies, Packer, Reasons, Rule, ShapeRef, WriterId,
    encoded_metric_reason, stable_hash,
};
use crate::pb::client::MetricType::{Counter, Untyped};

/// The label with which a client chooses the rule of a series. It is never stored.
const CLEARMODE: &str = "clearmode";

/// How the receiving replica treats a push to `/add` or `/set`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AddOptions {
    /// Whether the series are added or replaced.
    pub(crate) mode: AddMode,
    /// `--add.gauges=sum`: whether gauges without a `clearmode` are added.
    pub(crate) sum_gauges: bool,
    /// The limits on the result.
    pub(crate) limits: AddLimits,
    /// The log format whose rules a push to `/sum` can rely on.
    pub(crate) format: BatchFormat,
}

impl ParsedPush<'_> {
    /// Returns a [`Change::Addition`], or a [`Change::FailedPush`] if the push is invalid.
    /// A push to `/sum` has a `writer`.
    pub(crate) fn into_addition(
        mut self,
        options: &AddOptions,
        writer: Option<(WriterId, WriterLimits)>,
        rules: &PushRules<'_>,
        alterations: &mut Alterations,
    ) -> Change {
        if self.key.get(CLEARMODE).is_some() {
            let reason =
                "clearmode cannot be a grouping label here; move it from the path to the series";
            return self.into_failure(reason.to_owned());
        }
        if writer.is_some() {
            self.body.families.iter_mut().for_each(repair::repair);
            if alterations.lost_bucket.is_none() {
                alterations.allow(Alteration::SampleWithoutBound);
            }
        }
        self.body.families.retain(|family| !family.series.is_empty());
        let mut reasons = Reasons::default();
        let (families, asked) = self
            .pack(rules, &mut reasons, &|series, labels| normalize(series, labels, options.mode));
        match reasons.into_text() {
            Some(reason) => self.into_failure(reason),
            None => addition(self.key, families, &asked, Chooser { options, writer, alterations }),
        }
    }
}

/// Removes `clearmode` and the quantiles that are not stored. Returns the rule that the series asks for.
fn normalize(
    series: &mut Series,
    labels: &mut [Label<'_>],
    mode: AddMode,
) -> Result<Option<Rule>, SeriesError> {
    if let (Value::Metric(metric), AddMode::Add) = (&mut series.value, mode)
        && let Some(summary) = &mut metric.summary
    {
        summary.quantile.clear();
    }
    let mut found = labels.iter().enumerate().filter(|(_, it)| it.name == CLEARMODE.as_bytes());
    let Some((at, label)) = found.next() else { return Ok(None) };
    if found.next().is_some() {
        return Err(SeriesError::RepeatedLabel(CLEARMODE.to_owned()));
    }
    let asked = asked_rule(label.value, mode)?;
    labels.swap(0, at);
    series.labels.start += 1;
    Ok(asked)
}

/// Builds the addition, or the failure. `asked` has a rule for each series, or is empty.
fn addition(
    key: GroupingKey,
    families: PackedFamilies,
    mut asked: &[Option<Rule>],
    mut chooser: Chooser<'_>,
) -> Change {
    let Some(list) = families.list() else {
        let reason = "the pushed metrics are malformed".to_owned();
        return Change::FailedPush { key, reason, schedule: None };
    };
    let AddOptions { mode, limits, .. } = *chooser.options;
    let mut rules = Vec::with_capacity(asked.len());
    let mut reasons = Reasons::default();
    let mut scratch = Vec::new();
    for family in &list {
        let count = family.shape.series().count();
        let asked = asked.split_off(..count).unwrap_or_default();
        if mode == AddMode::Add && has_created_times(family, &list) {
            rules.resize(rules.len() + count, None);
            continue;
        }
        let is_deleted = asked.contains(&Some(Rule::Delete));
        let is_total = chooser.is_total(family.shape, &list);
        let mut unpacked = None;
        for (at, series @ (_, value)) in family.series().enumerate() {
            let mut reject = |what: &str| {
                reasons.add(|| {
                    let metrics = unpacked.get_or_insert_with(|| family.unpack(&key));
                    let metric = MetricsIter::new(metrics).nth(at);
                    let metric = metric.unwrap_or_else(|| MetricRef::from_body(value));
                    let name = String::from_utf8_lossy(family.shape.name);
                    encoded_metric_reason(&name, metric, what, BatchFormat::NEWEST)
                });
            };
            match chooser.rule(family.shape, is_total, series, asked.get(at).copied().flatten()) {
                Err(error) => reject(&error.to_string()),
                Ok(None) => rules.push(None),
                Ok(Some(rule)) if is_deleted && rule != Rule::Delete => {
                    reject(&SeriesError::PushedAndDeleted.to_string());
                }
                Ok(Some(rule)) => {
                    let is_sum =
                        family.shape.kind == Untyped && family.shape.name.ends_with(b"_sum");
                    // A sum of observations can be negative.
                    let checked = if is_sum && rule.adds() { Rule::Sum } else { rule };
                    match combine::check(family.shape.kind, checked, value, &mut scratch) {
                        Ok(()) => rules.push(Some(rule)),
                        Err(error) => reject(error.text()),
                    }
                }
            }
        }
    }
    if let Some(reason) = reasons.into_text() {
        return Change::FailedPush { key, reason, schedule: None };
    }
    let sources = chooser.writer.map(|(writer, limits)| {
        let series = streams(writer, &list, &rules);
        Sources { writers: vec![writer], series, is_export: false, limits }
    });
    let families =
        if rules.contains(&None) { without_skipped(&families, &list, &rules) } else { families };
    let rules = rules.into_iter().flatten().collect();
    let (schedule, mixed_types, age_ms) = Default::default();
    let addition =
        Addition { key, mode, families, rules, limits, schedule, sources, age_ms, mixed_types };
    Change::Addition(addition.into())
}

/// Gives a writer's stream for the labels of a series. The hashes are stored, so they must never change.
fn streams_of(shape: ShapeRef<'_>, writer: WriterId) -> impl Fn(&[u8]) -> u64 {
    let of_writer = stable_hash(0, writer.to_bytes().as_flattened());
    // A counter and its untyped form are one total.
    let kind = if shape.kind == Untyped { Counter } else { shape.kind };
    let of_family = stable_hash(of_writer ^ kind as u64, shape.name);
    move |labels| stable_hash(of_family, labels)
}

/// The source of each series that has a rule.
fn streams(writer: WriterId, list: &[FamilyRef<'_>], rules: &[Option<Rule>]) -> Vec<Source> {
    let mut sources = Vec::with_capacity(rules.len());
    let mut rules = rules.iter();
    for family @ FamilyRef { shape, .. } in list {
        let mut times = None;
        let is_timer = counts_running_tasks(shape.kind, shape.name);
        let stream_of = streams_of(*shape, writer);
        sources.extend(family.series().zip(&mut rules).filter_map(|((labels, value), rule)| {
            if (*rule)? != Rule::Cumulative {
                return Some(Source::default());
            }
            let of_sample = || times.get_or_insert_with(|| created_times(*shape, list))(labels);
            let created =
                combine::created_time(shape.kind, value).or_else(of_sample).map_or(0, f64::to_bits);
            Some(Source {
                stream: stream_of(labels),
                created,
                // Running tasks have no created time.
                may_fall: is_timer && created == 0,
                ..Source::default()
            })
        }));
    }
    sources
}

/// Packs the series that have a rule. `list` has the families of `all`.
fn without_skipped(
    all: &PackedFamilies,
    list: &[FamilyRef<'_>],
    rules: &[Option<Rule>],
) -> PackedFamilies {
    let mut packer = Packer::with_capacity(all.shapes.len(), all.values.len());
    let (mut labels, mut values) = (Vec::new(), Vec::new());
    let mut rules = rules.iter();
    for family in list {
        labels.clear();
        values.clear();
        for ((own, value), _) in family.series().zip(&mut rules).filter(|it| it.1.is_some()) {
            put_delimited(&mut labels, own);
            put_delimited(&mut values, value);
        }
        if !values.is_empty() {
            let shape = ShapeRef { labels: &labels, ..family.shape };
            packer.add(FamilyRef { shape, values: &values });
        }
    }
    packer.finish()
}

#[cfg(test)]
mod tests;
