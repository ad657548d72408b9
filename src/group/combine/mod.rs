//! The arithmetic of additions: combines the pushed value of one series with the stored one.
//!
//! Values are the fields of a `Metric` that follow its labels. A stored value that could not have been
//! added itself is *unsound*, and its series restarts. Only ordinary pushes and replacements store one.
//!
//! Results are part of the digest, so changing one needs a new log format. They must be equal on all
//! platforms: use only operations that IEEE 754 defines exactly, and never produce a `NaN`.

mod cumulative;
mod error;
mod fields;
mod histogram;
mod number;
mod summary;
mod totals;

use crate::exposition::flat::{NUMBER_BYTES, encode_number};
use crate::exposition::wire::value_field;
use crate::group::change::AddMode;
use crate::group::model::Rule;
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

pub(crate) use cumulative::{
    Progress, baseline, difference, increase, is_behind, is_below, remainder, with_finite_sum,
};
pub(crate) use error::CombineError;
pub(crate) use fields::Origin;
use fields::{copy_except, last_field, put_bytes, put_message, put_time};
pub(crate) use histogram::Upkeep;

const NO_TOTAL: &str =
    "is not a valid total of a counter; push a finite number that is not negative, or a gauge";

/// What all series of an addition share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Context {
    /// The created time of new series.
    pub(crate) at: UnixNanos,
    /// With [`AddMode::Set`], a replacement is stored exactly as it was pushed.
    pub(crate) mode: AddMode,
    /// The most buckets that a histogram may grow to; 0 means unlimited.
    pub(crate) buckets_max: u64,
}

/// Appends the new value of a series to `out`, or nothing if it fails. `stored` is `None` for a new series.
pub(crate) fn combine(
    kind: MetricType,
    rule: Rule,
    stored: Option<&[u8]>,
    pushed: &[u8],
    context: &Context,
    out: &mut Vec<u8>,
) -> Result<(), CombineError> {
    combine_with(kind, rule, (stored, pushed), context, None, out).map(drop)
}

/// Like [`combine`]. With `upkeep`, histograms follow the rules of log format 5.
pub(crate) fn combine_with(
    kind: MetricType,
    rule: Rule,
    (stored, pushed): (Option<&[u8]>, &[u8]),
    context: &Context,
    upkeep: Option<&mut Upkeep<'_>>,
    out: &mut Vec<u8>,
) -> Result<Origin, CombineError> {
    let is_plain = matches!(kind, MetricType::Gauge | MetricType::Untyped);
    if replaces(rule) && (is_plain || context.mode == AddMode::Set) {
        out.extend_from_slice(pushed);
        return Ok(Origin::of(stored.as_ref()));
    }
    let field = value_field(kind);
    let start = out.len();
    let stored = stored.and_then(|stored| last_field(stored, field));
    let pushed = last_field(pushed, field).ok_or_else(CombineError::malformed)?;
    let result = put_message(out, field, |out| {
        let origin = combine_messages(kind, rule, (stored, pushed), context, upkeep, out)?;
        // A gauge histogram has this field too, but may fall.
        let Some(field) = created_field(kind).filter(|_| kind != MetricType::GaugeHistogram) else {
            return Ok(origin);
        };
        // A series that began without a created time gets none: it was not zero now.
        if origin == Origin::New {
            put_time(out, field, context.at);
        } else if let Some(created) = stored.and_then(|stored| last_field(stored, field)) {
            put_bytes(out, field, created);
        }
        Ok(origin)
    });
    result.inspect_err(|_| out.truncate(start))
}

/// Fails if [`combine`] would reject this value whatever is stored.
pub(crate) fn check(
    kind: MetricType,
    rule: Rule,
    pushed: &[u8],
    scratch: &mut Vec<u8>,
) -> Result<(), CombineError> {
    if replaces(rule) || rule == Rule::Delete {
        return Ok(());
    }
    let applied = if rule == Rule::Cumulative { Rule::Sum } else { rule };
    let finite = (rule == Rule::Cumulative).then(|| with_finite_sum(kind, pushed, None)).flatten();
    let pushed = finite.as_deref().unwrap_or(pushed);
    let is_plain = matches!(kind, MetricType::Gauge | MetricType::Untyped);
    let is_counter = |it| number::subtract(it, it, scratch).is_some();
    if rule == Rule::Cumulative
        && is_plain
        && !last_field(pushed, value_field(kind)).is_some_and(is_counter)
    {
        return Err(CombineError::invalid(NO_TOTAL));
    }
    scratch.clear();
    let context = Context { at: UnixNanos(0), mode: AddMode::Add, buckets_max: 0 };
    combine(kind, applied, None, pushed, &context, scratch).map_err(|err| match (kind, rule) {
        (MetricType::Counter, Rule::Cumulative) => CombineError::invalid(NO_TOTAL),
        _ => err,
    })
}

/// If the value is a counter and `kind` is untyped, or the reverse, returns it with the type `kind`.
#[inline]
pub(crate) fn retyped(kind: MetricType, value: &[u8]) -> Option<[u8; NUMBER_BYTES]> {
    let other = match kind {
        MetricType::Counter => MetricType::Untyped,
        MetricType::Untyped => MetricType::Counter,
        _ => return None,
    };
    value.first().filter(|key| **key >> 3 == value_field(other))?;
    Some(encode_number(kind, number::value(last_field(value, value_field(other))?)))
}

/// The number in an untyped value.
pub(crate) fn untyped_number(value: &[u8]) -> f64 {
    last_field(value, value_field(MetricType::Untyped)).map_or(0.0, number::value)
}

fn replaces(rule: Rule) -> bool {
    matches!(rule, Rule::Replace | Rule::ReplaceFamily | Rule::Latest)
}

/// Combines two messages of the type `kind`, and writes all fields of the result but its created time.
fn combine_messages(
    kind: MetricType,
    rule: Rule,
    (stored, pushed): (Option<&[u8]>, &[u8]),
    context: &Context,
    upkeep: Option<&mut Upkeep<'_>>,
    out: &mut Vec<u8>,
) -> Result<Origin, CombineError> {
    use MetricType::{Counter, Gauge, GaugeHistogram, Histogram, Summary, Untyped};
    match (kind, rule) {
        (_, Rule::Cumulative | Rule::Delete) => Err(CombineError::malformed()),
        (_, Rule::Replace | Rule::ReplaceFamily | Rule::Latest) => {
            copy_except(out, pushed, created_field(kind));
            Ok(Origin::of(stored.as_ref()))
        }
        (Counter | Gauge | Untyped, _) => number::combine(kind, rule, stored, pushed, out),
        (Summary, Rule::Sum) => summary::add(stored, pushed, out),
        (Histogram | GaugeHistogram, Rule::Sum) => {
            histogram::add(stored, pushed, context.buckets_max, upkeep, out)
        }
        (_, Rule::Min | Rule::Max) => Err(CombineError::invalid(
            "has no minimum or maximum, because it is not a single number; remove clearmode to add \
             it, or use clearmode=\"replace\"",
        )),
    }
}

/// The created time of a value, in Unix seconds.
pub(crate) fn created_time(kind: MetricType, value: &[u8]) -> Option<f64> {
    let time = last_field(last_field(value, value_field(kind))?, created_field(kind)?)?;
    let time: prost_types::Timestamp = prost::Message::decode(time).ok()?;
    Some(
        std::time::Duration::new(time.seconds.try_into().ok()?, time.nanos.try_into().ok()?)
            .as_secs_f64(),
    )
}

/// The number of the field `created_timestamp` in a message of this type.
fn created_field(kind: MetricType) -> Option<u8> {
    match kind {
        MetricType::Counter => Some(3),
        MetricType::Summary => Some(4),
        MetricType::Histogram | MetricType::GaugeHistogram => Some(15),
        MetricType::Gauge | MetricType::Untyped => None,
    }
}

#[cfg(test)]
pub(super) mod tests;
