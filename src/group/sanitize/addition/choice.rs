//! Chooses the rule of a pushed series, from the route, its type, its name and its `clearmode`.

use std::collections::BTreeMap;

use super::AddOptions;
use crate::exposition::alterations::{Alteration, Alterations};
use crate::exposition::goquote::quote;
use crate::exposition::wire::{MetricRef, ValueRef};
use crate::group::change::{AddMode, WriterLimits};
use crate::group::model::labels::Labels;
use crate::group::model::{BatchFormat, FamilyRef, PUSH_OVERDUE, Rule, ShapeRef, WriterId};
use crate::group::sanitize::rules::SeriesError;
use crate::group::sanitize::running_tasks::counts_running_tasks;
use crate::pb::client::MetricType::{self, Counter, Gauge, Histogram, Summary, Untyped};

/// The years 2001 to 2286, in Unix seconds.
const UNIX_TIMES: std::ops::Range<f64> = 1e9..1e10;

/// Chooses the rules of one push, and records the choices that its client may not expect.
pub(super) struct Chooser<'a> {
    pub(super) options: &'a AddOptions,
    pub(super) writer: Option<(WriterId, WriterLimits)>,
    pub(super) alterations: &'a mut Alterations,
}

impl Chooser<'_> {
    /// Whether the values of a family count something. A writer's untyped ones do if their name says so.
    /// `all` is sorted.
    pub(super) fn is_total(&self, shape: ShapeRef<'_>, all: &[FamilyRef<'_>]) -> bool {
        let ShapeRef { kind, name, .. } = shape;
        match kind {
            Counter | Histogram | Summary => true,
            _ if self.writer.is_none() || self.options.format < BatchFormat::V7 => false,
            _ if counts_running_tasks(kind, name) => true,
            Untyped => name.ends_with(b"_total") || is_untyped_part(shape, all),
            _ => false,
        }
    }

    /// The rule of a series, given the one that its `clearmode` asks for; `None` skips the series.
    pub(super) fn rule(
        &mut self,
        ShapeRef { kind, name, .. }: ShapeRef<'_>,
        is_total: bool,
        (labels, value): (&[u8], &[u8]),
        asked: Option<Rule>,
    ) -> Result<Option<Rule>, SeriesError> {
        let is_writer = self.writer.is_some();
        let rule = asked.unwrap_or(match kind {
            _ if self.options.mode == AddMode::Set => Rule::Replace,
            _ if is_total => Rule::Sum,
            Untyped if is_writer => Rule::Latest,
            Untyped => Rule::Sum,
            Gauge if self.options.sum_gauges && !is_writer => Rule::Sum,
            _ => Rule::Replace,
        });
        let is_reserved =
            name == PUSH_OVERDUE.as_bytes() || asked.is_none() && !is_total && is_run_result(name);
        let is_infinite = || number(kind, value).is_some_and(|it| !it.is_finite());
        let (rule, alteration) = match rule {
            Rule::Sum | Rule::Min | Rule::Max if is_reserved => {
                (Some(Rule::Replace), Some(Alteration::ReplacedByName))
            }
            // After one infinite observation, a sum stays so.
            Rule::Sum
                if is_writer && kind == Untyped && name.ends_with(b"_sum") && is_infinite() =>
            {
                (None, None)
            }
            // A library reports an unavailable source as NaN.
            Rule::Sum if is_writer && is_total => (
                Some(Rule::Cumulative).filter(|_| !number(kind, value).is_some_and(f64::is_nan)),
                None,
            ),
            Rule::Sum if is_writer => return Err(SeriesError::NotCumulative),
            Rule::Sum if kind == Gauge && asked.is_none() && is_infinite() => {
                (None, Some(Alteration::NotFinite))
            }
            Rule::Latest
                if self.options.format < BatchFormat::V7
                    && (name.ends_with(b"_total") || name.ends_with(b"_bucket")) =>
            {
                (Some(rule), Some(Alteration::UntypedTotal))
            }
            Rule::Delete if !labels.is_empty() => (Some(rule), Some(Alteration::DeletedAll)),
            _ => (Some(rule), None),
        };
        if let Some(alteration) = alteration {
            self.alterations.add(alteration, &String::from_utf8_lossy(name));
        }
        Ok(rule)
    }
}

/// Whether the family is the count, the sum or the buckets of an untyped histogram or summary.
fn is_untyped_part(
    shape @ ShapeRef { kind, name, .. }: ShapeRef<'_>,
    all: &[FamilyRef<'_>],
) -> bool {
    let has = |suffix: &[u8], other: &[u8]| {
        name.strip_suffix(suffix).is_some_and(|stem| find(all, &[stem, other].concat()).is_some())
    };
    let has_bound = |rest| Labels { rest }.any(|it| is_bound(it.name));
    kind == Untyped
        && (name.ends_with(b"_bucket")
            && !has(b"_bucket", b"_gcount")
            && shape.series().all(has_bound)
            || has(b"_sum", b"_count")
            || has(b"_sum", b"_bucket")
            || has(b"_count", b"_sum")
            || has(b"_count", b"_bucket"))
}

/// Whether the metric describes the last run of a job. `quorumgate run` cannot know that `--add.jobs`
/// matches its job, and a sum of these would break the batch job alerts.
pub(crate) fn is_run_result(name: &[u8]) -> bool {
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

/// The rule that a `clearmode` names. As for Prometheus, an empty label is no label.
pub(super) fn asked_rule(word: &[u8], mode: AddMode) -> Result<Option<Rule>, SeriesError> {
    let rule = match word {
        b"" => return Ok(None),
        b"replace" => return Ok(Some(Rule::Replace)),
        b"family" | b"info" => return Ok(Some(Rule::ReplaceFamily)),
        b"delete" if mode == AddMode::Set => return Ok(Some(Rule::Delete)),
        b"delete" => return Err(SeriesError::DeleteOutsideSet),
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

/// Whether a family `x_created` has the client's created times of another one in `all`, which is sorted.
pub(super) fn has_created_times(family: &FamilyRef<'_>, all: &[FamilyRef<'_>]) -> bool {
    let ShapeRef { kind, name, help, labels, .. } = family.shape;
    let Some(stem) = name.strip_suffix(b"_created") else { return false };
    let is_owner = |name: &[u8], kinds: &[MetricType]| {
        let owner = find(all, name).map(|it| it.shape);
        owner.filter(|it| kinds.contains(&it.kind)).is_some_and(|owner| match kind {
            // A library gives the gauge the series and the help text of its owner.
            Gauge => {
                owner.kind != Untyped
                    && labels == owner.labels
                    && (help.is_empty() || help == owner.help)
            }
            // OpenMetrics without `--push.openmetrics`, which also leaves its counters untyped.
            _ => kind == Untyped,
        })
    };
    let has_part = |suffix| {
        find(all, &[stem, suffix].concat()).is_some_and(|it| is_untyped_part(it.shape, all))
    };
    let is_time = |(_, value)| number(kind, value).is_some_and(|it| UNIX_TIMES.contains(&it));
    (is_owner(stem, &[Counter, Summary, Histogram])
        || is_owner(&[stem, b"_total"].concat(), &[Counter, Untyped])
        || kind == Untyped && [&b"_count"[..], b"_bucket"].into_iter().any(has_part))
        && family.series().all(is_time)
}

/// Finds the value of the `_created` sample for the labels of a series of `owner`.
pub(super) fn created_times<'a>(
    owner: ShapeRef<'_>,
    all: &[FamilyRef<'a>],
) -> impl Fn(&[u8]) -> Option<f64> + use<'a> {
    let suffixes: &[&str] = match owner.kind {
        Counter => &["_total"],
        Untyped => &["_total", "_count", "_sum", "_bucket"],
        _ => &[],
    };
    let stem = suffixes.iter().find_map(|it| owner.name.strip_suffix(it.as_bytes()));
    let family = find(all, &[stem.unwrap_or(owner.name), b"_created"].concat());
    let family = family.filter(|it| has_created_times(it, all)).into_iter();
    let times: BTreeMap<_, _> = family
        .flat_map(|it| {
            it.series().filter_map(move |(own, value)| Some((own, number(it.shape.kind, value)?)))
        })
        .collect();
    let has_bounds = !times.is_empty() && stem.is_some() && owner.name.ends_with(b"_bucket");
    move |rest| {
        let of_histogram = has_bounds.then(|| {
            let others = Labels { rest }.filter(|it| !is_bound(it.name));
            others.flat_map(|it| it.field).copied().collect::<Vec<_>>()
        });
        times.get(of_histogram.as_deref().unwrap_or(rest)).copied()
    }
}

fn is_bound(label: &[u8]) -> bool {
    matches!(label, b"le" | b"vmrange")
}

fn find<'a>(all: &[FamilyRef<'a>], name: &[u8]) -> Option<FamilyRef<'a>> {
    all.get(all.binary_search_by(|it| it.shape.name.cmp(name)).ok()?).copied()
}

fn number(kind: MetricType, value: &[u8]) -> Option<f64> {
    match MetricRef::from_body(value).value(kind)? {
        ValueRef::Number(number) => Some(number),
        _ => None,
    }
}
