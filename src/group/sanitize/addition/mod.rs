//! Turns a push to `/add` or `/set` into an [`Addition`]: chooses the rule of each series, and rejects
//! the values that cannot be added to anything.
//!
//! Values stay as they were pushed. `combine` sorts the buckets and sets the created time.

use super::rules::SeriesError;
use super::{ParsedPush, PushRules};
use crate::exposition::flat::{Label, Series, Value};
use crate::exposition::goquote::quote;
use crate::exposition::wire::{MetricRef, MetricsIter, ValueRef};
use crate::group::change::{AddLimits, AddMode, Addition, Change};
use crate::group::combine;
use crate::group::model::{
    BatchFormat, FamilyRef, GroupingKey, PUSH_OVERDUE, PackedFamilies, Packer, Reasons, Rule,
    Schedule, encoded_metric_reason,
};
use crate::pb::client::MetricType;

/// The label with which a client chooses the rule of a series. It is never stored.
const CLEARMODE: &str = "clearmode";
/// In 2001. Beside `x_total`, an untyped `x_created` below this is a count rather than a time.
const UNIX_TIME_MIN: f64 = 1e9;

/// How the receiving replica treats a push to `/add` or `/set`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddOptions {
    /// Whether the series are added or replaced.
    pub mode: AddMode,
    /// `--add.gauges=sum`: whether gauges without a `clearmode` are added.
    pub sum_gauges: bool,
    /// The limits on the result.
    pub limits: AddLimits,
}

impl AddOptions {
    /// The rule for a series of this family, given the one that its `clearmode` asks for.
    fn rule(&self, family: &FamilyRef<'_>, asked: Option<Rule>) -> Rule {
        let is_added = match family.shape.kind {
            MetricType::Gauge => self.sum_gauges,
            MetricType::GaugeHistogram => false,
            _ => true,
        };
        match asked {
            Some(Rule::ReplaceFamily) => Rule::ReplaceFamily,
            _ if family.shape.name == PUSH_OVERDUE.as_bytes() => Rule::Replace,
            None if is_run_result(family.shape.name) => Rule::Replace,
            Some(asked) => asked,
            None if is_added && self.mode == AddMode::Add => Rule::Sum,
            None => Rule::Replace,
        }
    }
}

/// Whether the metric describes the last run of a job. `quorumgate run` cannot know that `--add.jobs`
/// matches its job, and a sum of these would break the batch job alerts.
fn is_run_result(name: &[u8]) -> bool {
    matches!(
        name.strip_prefix(b"batch_job_"),
        Some(
            b"success"
                | b"exit_code"
                | b"duration_seconds"
                | b"max_duration_seconds"
                | b"last_success_timestamp_seconds"
        )
    )
}

impl ParsedPush<'_> {
    /// Returns a [`Change::Addition`], or a [`Change::FailedPush`] if the push is invalid.
    pub(crate) fn into_addition(mut self, options: &AddOptions, rules: &PushRules<'_>) -> Change {
        if self.key.get(CLEARMODE).is_some() {
            let reason =
                "clearmode cannot be a grouping label here; move it from the path to the series";
            return self.into_failure(reason.to_owned());
        }
        self.body.families.retain(|family| !family.series.is_empty());
        let mut reasons = Reasons::default();
        let (families, asked) = self
            .pack(rules, &mut reasons, &|series, labels| normalize(series, labels, options.mode));
        match reasons.into_text() {
            Some(reason) => self.into_failure(reason),
            None => addition(self.key, families, &asked, options),
        }
    }
}

/// Like [`prepare_addition`](super::prepare_addition), for the result of [`pack_body`](super::pack_body).
/// Returns `None` if the push may have a `clearmode` or is invalid.
pub fn packed_addition(
    key: &GroupingKey,
    families: PackedFamilies,
    options: &AddOptions,
) -> Option<Change> {
    let has_clearmode = key.get(CLEARMODE).is_some()
        || memchr::memmem::find(&families.shapes, CLEARMODE.as_bytes()).is_some();
    let change = (!has_clearmode).then(|| addition(key.clone(), families, &[], options));
    change.filter(|change| matches!(change, Change::Addition(_)))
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

/// The rule that a `clearmode` names. As for Prometheus, an empty label is no label.
fn asked_rule(word: &[u8], mode: AddMode) -> Result<Option<Rule>, SeriesError> {
    let rule = match word {
        b"" => return Ok(None),
        b"replace" => return Ok(Some(Rule::Replace)),
        b"family" | b"info" => return Ok(Some(Rule::ReplaceFamily)),
        b"sum" | b"aggregate" => Rule::Sum,
        b"min" => Rule::Min,
        b"max" => Rule::Max,
        _ => return Err(SeriesError::UnknownClearmode(quote(word))),
    };
    match mode {
        AddMode::Add => Ok(Some(rule)),
        AddMode::Set => Err(SeriesError::ClearmodeAdds(quote(word))),
    }
}

/// Builds the addition, or the failure. `asked` has a rule for each series, or is empty.
fn addition(
    key: GroupingKey,
    families: PackedFamilies,
    asked: &[Option<Rule>],
    options: &AddOptions,
) -> Change {
    let Some(list) = families.list() else {
        let reason = "the pushed metrics are malformed".to_owned();
        return Change::FailedPush { key, reason, schedule: None };
    };
    let is_dropped =
        |family: &FamilyRef<'_>| options.mode == AddMode::Add && has_created_times(family, &list);
    let mut rules = Vec::new();
    let mut reasons = Reasons::default();
    let mut scratch = Vec::new();
    let mut asked = asked.iter().copied();
    let mut has_dropped = false;
    for family in &list {
        let is_kept = !is_dropped(family);
        let mut unpacked = None;
        has_dropped |= !is_kept;
        for (at, (_, value)) in family.series().enumerate() {
            let rule = options.rule(family, asked.next().flatten());
            if !is_kept {
                continue;
            }
            rules.push(rule);
            if let Err(error) = combine::check(family.shape.kind, rule, value, &mut scratch) {
                reasons.add(|| {
                    let metrics = unpacked.get_or_insert_with(|| family.unpack(&key));
                    let metric = MetricsIter::new(metrics).nth(at);
                    let metric = metric.unwrap_or_else(|| MetricRef::from_body(value));
                    let name = String::from_utf8_lossy(family.shape.name);
                    encoded_metric_reason(&name, metric, error.text(), BatchFormat::NEWEST)
                });
            }
        }
    }
    if let Some(reason) = reasons.into_text() {
        return Change::FailedPush { key, reason, schedule: None };
    }
    let kept = has_dropped.then(|| {
        let mut packer = Packer::with_capacity(families.shapes.len(), families.values.len());
        list.iter().filter(|family| !is_dropped(family)).for_each(|family| packer.add(*family));
        packer.finish()
    });
    Change::Addition(Box::new(Addition {
        key,
        mode: options.mode,
        families: kept.unwrap_or(families),
        rules,
        limits: options.limits,
        schedule: Schedule::default(),
        sources: None,
    }))
}

/// Whether a family `x_created` has the client's created times of another one in `all`, which is sorted.
fn has_created_times(family: &FamilyRef<'_>, all: &[FamilyRef<'_>]) -> bool {
    use MetricType::{Counter, Gauge, Histogram, Summary, Untyped};
    let Some(stem) = family.shape.name.strip_suffix(b"_created") else { return false };
    let kind_of = |name: &[u8]| {
        let at = all.binary_search_by(|other| other.shape.name.cmp(name)).ok()?;
        Some(all.get(at)?.shape.kind)
    };
    let total = kind_of(&[stem, b"_total"].concat());
    let has_owner = matches!(kind_of(stem), Some(Counter | Summary | Histogram));
    let is_time = |(_, value)| {
        let value = MetricRef::from_body(value).value(Untyped);
        matches!(value, Some(ValueRef::Number(seconds)) if seconds >= UNIX_TIME_MIN)
    };
    match family.shape.kind {
        Gauge => has_owner || total == Some(Counter),
        // OpenMetrics without `--push.openmetrics`, which also leaves its counters untyped.
        Untyped => {
            has_owner || matches!(total, Some(Counter | Untyped)) && family.series().all(is_time)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests;
