//! Parses a body of delimited protobuf.
//!
//! Lengths are untrusted. Each message is a slice of the body, and its elements are counted before
//! it is decoded, since an empty two-byte message decodes to a struct of dozens of bytes.

use std::str::from_utf8;

use bumpalo::Bump;
use prost::Message as _;
use smallvec::SmallVec;

use super::{LABEL_KEY, NAME_KEY};
use crate::exposition::alterations::Alteration;
use crate::exposition::builder::{Builder, GROWTH};
use crate::exposition::flat::{
    Family, FlatBody, Label, Series, Value, encode_number, is_utf8, to_text,
};
use crate::exposition::goquote::quote;
use crate::exposition::meter::{FOLDED_BYTES, PART_BYTES, ReserveMemory};
use crate::exposition::name::{is_legacy_label, is_legacy_metric_name};
use crate::exposition::wire::{Fields, VARINT_BYTES_MAX, Wire, contents, take_delimited};
use crate::exposition::{ParseError, ParseRules};
use crate::pb::client::{Metric, MetricFamily, MetricType};

/// The encoded key of `LabelPair.value`. Its name has the same key as the name of a family.
const VALUE_KEY: u8 = 0x12;

/// Parses a delimited protobuf body. Families are in order of first appearance; a later family
/// with the same name replaces the earlier one entirely, unless both have timestamps.
pub(crate) fn parse_protobuf(
    body: &[u8],
    rules: &ParseRules,
) -> Result<Vec<MetricFamily>, ParseError> {
    parse_protobuf_metered(body, &Bump::new(), rules, &mut |_| true).map(FlatBody::into_messages)
}

/// Like [`parse_protobuf`], but fails when `reserve` denies the memory that parsing needs.
pub(in crate::exposition) fn parse_protobuf_metered<'a>(
    body: &'a [u8],
    texts: &'a Bump,
    rules: &ParseRules,
    reserve: ReserveMemory<'_>,
) -> Result<FlatBody<'a>, ParseError> {
    let mut out = Builder::new(body.len(), texts, rules, reserve);
    let mut stream = Fields::new(body);
    while !stream.is_at_end() {
        let mut family = family(next_message(&mut stream)?, &mut out)?;
        let Some(earlier) = out.find(family.name).and_then(|at| out.body.families.get_mut(at))
        else {
            out.add_family(family)?;
            continue;
        };
        // Samples at several times must not shrink to the last, even if times are stripped.
        if [&*earlier, &family].iter().all(|it| it.series.last().is_some_and(Series::has_timestamp))
        {
            earlier.series.extend(family.series);
            continue;
        }
        if !earlier.series.is_empty() {
            out.body.alterations.add(Alteration::RepeatedFamily, family.name);
        }
        family.series.shrink_to_fit();
        *earlier = family;
    }
    Ok(out.finish())
}

fn next_message<'a>(stream: &mut Fields<'a>) -> Result<&'a [u8], ParseError> {
    let truncated = || ParseError::Syntax("unexpected EOF".to_owned());
    let Some(length) = stream.varint() else {
        let overflow = || ParseError::Syntax("proto: variable length integer overflow".to_owned());
        return Err(if stream.rest().len() < VARINT_BYTES_MAX { truncated() } else { overflow() });
    };
    stream.take(length).ok_or_else(truncated)
}

fn malformed() -> ParseError {
    ParseError::Syntax("proto: cannot parse invalid wire-format data".to_owned())
}

fn family<'a>(message: &'a [u8], out: &mut Builder<'a, '_>) -> Result<Family<'a>, ParseError> {
    // Find the name first: every error message contains it, and it may be the last field.
    let name = family_name(message, out.rules)?;
    out.body.has_utf8_names |= !is_legacy_metric_name(name);
    // A family without a type is a counter, whose number is 0.
    let series_list = SmallVec::with_capacity(out.series_capacity(out.body.families.len()));
    let mut family =
        Family { name, help: None, kind: Some(MetricType::Counter), series: series_list };
    for (number, value) in Fields::new(message) {
        match (number, value) {
            (2, Wire::Bytes(help)) => {
                family.help = Some(to_text(help, out.texts));
                out.charge_texts()?;
            }
            (3, Wire::Varint(kind)) => family.kind = Some(parse_kind(kind, name)?),
            (4, Wire::Bytes(metric)) => family.series.push(series(metric, name, out)?),
            // A known field number with another wire type is an unknown field.
            _ => {}
        }
    }
    if name.is_empty() {
        // A scrape cannot render it; the Pushgateway's scrape then returns nothing at all.
        return Err(ParseError::Syntax("metric family without a name".to_owned()));
    }
    Ok(family)
}

fn series<'a>(
    message: &'a [u8],
    family: &str,
    out: &mut Builder<'a, '_>,
) -> Result<Series, ParseError> {
    let reject = |text: String| {
        ParseError::Syntax(format!("metric family {}: {text}", quote(family.as_bytes())))
    };
    out.count_series()?;
    let first = out.body.labels.len();
    let mut rest = message;
    while out.body.labels.len() - first < out.rules.labels_max
        && let Some(label) = take_label(&mut rest)
    {
        out.body.has_utf8_names |= !is_legacy_label(label.name);
        out.body.labels.push(label);
    }
    let (value, value_bytes) = if let Some(number) = plain_number(rest) {
        (number, 0)
    } else {
        let parts = count_parts(rest);
        out.rules.check_buckets(parts)?;
        out.count_parts(parts)?;
        let more_labels = Fields::new(rest).filter(|(number, _)| *number == 1).count();
        if let Some(text) = out.rules.labels_error(out.body.labels.len() - first + more_labels) {
            return Err(reject(text));
        }
        let mut metric = Box::<Metric>::decode(rest)
            .map_err(|_| invalid_utf8_label(rest).map_or_else(malformed, reject))?;
        out.body.take_labels(&mut metric, out.texts);
        let bytes = size_of::<Metric>() + rest.len() + GROWTH * parts_bytes(&metric, parts);
        (Value::Metric(metric), bytes)
    };
    let series = Series { labels: first..out.body.labels.len(), value };
    out.charge_series(&series, value_bytes)?;
    for Label { name, value } in out.body.labels_of(&series) {
        let error = out.rules.name_error("label", name.len());
        if let Some(text) = error.or_else(|| out.rules.value_error(name, value.len())) {
            return Err(reject(text));
        }
    }
    Ok(series)
}

/// Consumes a label without copying it, if it is next, valid, and encoded as libraries do.
#[inline]
fn take_label<'a>(metric: &mut &'a [u8]) -> Option<Label<'a>> {
    let field = |bytes: &'a [u8], key| take_delimited(bytes.strip_prefix(&[key])?);
    let (pair, rest) = field(metric, LABEL_KEY)?;
    let (name, pair) = field(pair, NAME_KEY)?;
    let (value, []) = field(pair, VALUE_KEY)? else { return None };
    (is_utf8(value) && is_utf8(name)).then(|| {
        *metric = rest;
        Label { name, value }
    })
}

/// The value of a metric whose only field is a plain counter, gauge or untyped number.
#[inline]
fn plain_number(fields: &[u8]) -> Option<Value> {
    let number = f64::from_le_bytes(*fields.last_chunk()?);
    let kinds = [MetricType::Gauge, MetricType::Counter, MetricType::Untyped];
    let kind = kinds.into_iter().find(|kind| fields == encode_number(*kind, number))?;
    Some(Value::Number(kind, number))
}

/// Approximate memory of a metric's `parts` (see [`count_parts`]). Native buckets are bare numbers.
fn parts_bytes(metric: &Metric, parts: usize) -> usize {
    let Some(histogram) = &metric.histogram else { return parts * PART_BYTES };
    let deltas = histogram.negative_delta.len() + histogram.positive_delta.len();
    let native = deltas + histogram.negative_count.len() + histogram.positive_count.len();
    FOLDED_BYTES + native * size_of::<f64>() + parts.saturating_sub(native) * PART_BYTES
}

/// Returns the family's name, which may be empty. Fails if the name or any field is malformed.
fn family_name<'a>(message: &'a [u8], rules: &ParseRules) -> Result<&'a str, ParseError> {
    let mut name: &[u8] = b"";
    let mut fields = Fields::new(message);
    for (number, value) in fields.by_ref() {
        if let (1, Wire::Bytes(bytes)) = (number, value) {
            name = bytes;
        }
    }
    if !fields.is_at_end() {
        return Err(malformed());
    }
    if let Some(text) = rules.name_error("metric", name.len()) {
        return Err(ParseError::Syntax(text));
    }
    let not_utf8 = |_| format!("metric family name {} is not valid UTF-8", quote(name));
    from_utf8(name).map_err(not_utf8).map_err(ParseError::Syntax)
}

fn parse_kind(number: u64, family: &str) -> Result<MetricType, ParseError> {
    let kind = i32::try_from(number).ok().and_then(|number| MetricType::try_from(number).ok());
    kind.ok_or_else(|| {
        let name = quote(family.as_bytes());
        let number = number.cast_signed();
        ParseError::Syntax(format!("metric family {name} has the unknown type {number}"))
    })
}

/// Counts the parts of an encoded metric: quantiles, buckets, spans, exemplars and their labels,
/// and native buckets.
pub(in crate::exposition) fn count_parts(metric: &[u8]) -> usize {
    let count = |field| match field {
        (3, Wire::Bytes(counter)) => contents(counter, 2).map(fields_in).sum(),
        (4, Wire::Bytes(summary)) => contents(summary, 3).count(),
        (7, Wire::Bytes(histogram)) => Fields::new(histogram).map(count_in_histogram).sum(),
        _ => 0,
    };
    Fields::new(metric).map(count).sum()
}

/// Counts the parts (see `count_parts`) in one field of an encoded histogram.
fn count_in_histogram((number, value): (u32, Wire<'_>)) -> usize {
    match (number, value) {
        (3, Wire::Bytes(part)) => 1 + fields_in(part) + inner_fields_in(part),
        (16, Wire::Bytes(part)) => 1 + fields_in(part),
        // Packed varints: each ends with a byte whose high bit is clear.
        (10 | 13, Wire::Bytes(deltas)) => deltas.iter().filter(|byte| **byte < 0x80).count(),
        (11 | 14, Wire::Bytes(counts)) => counts.len() / size_of::<f64>(),
        (9..=14, _) => 1,
        _ => 0,
    }
}

/// Counts the length-delimited fields (messages and strings) directly in a message.
fn fields_in(message: &[u8]) -> usize {
    Fields::new(message).filter(|(_, value)| value.bytes().is_some()).count()
}

/// Counts the length-delimited fields in the submessages of a message.
fn inner_fields_in(message: &[u8]) -> usize {
    Fields::new(message).filter_map(|(_, value)| value.bytes()).map(fields_in).sum()
}

/// Returns an error message for the first label of a metric that is not valid UTF-8.
fn invalid_utf8_label(metric: &[u8]) -> Option<String> {
    contents(metric, 1).find_map(|pair| {
        let name = contents(pair, 1).last().unwrap_or_default();
        let label_value = contents(pair, 2).last().unwrap_or_default();
        if from_utf8(name).is_err() {
            return Some(format!("a label name is not utf8: {}", quote(name)));
        }
        let (name, value) = (quote(name), quote(label_value));
        from_utf8(label_value)
            .is_err()
            .then(|| format!("a label named {name} whose value is not utf8: {value}"))
    })
}
