//! Parses a body of delimited protobuf.
//!
//! Lengths are untrusted. Each message is a slice of the body, and its elements are counted before
//! it is decoded, since an empty two-byte message decodes to a struct of dozens of bytes.

use std::collections::BTreeMap;
use std::str::from_utf8;

use prost::Message as _;

use crate::exposition::alterations::{Alteration, Alterations};
use crate::exposition::goquote::quote;
use crate::exposition::meter::{FOLDED_BYTES, LABEL_BYTES, Meter, PART_BYTES, ReserveMemory};
use crate::exposition::wire::{Fields, VARINT_BYTES_MAX, Wire};
use crate::exposition::{ParseError, ParseRules};
use crate::pb::client::{Metric, MetricFamily, MetricType};

/// Parses a delimited protobuf body. Families are in order of first appearance; a later family
/// with the same name replaces the earlier one entirely, unless both have timestamps.
pub fn parse_protobuf(body: &[u8], rules: &ParseRules) -> Result<Vec<MetricFamily>, ParseError> {
    parse_protobuf_metered(body, rules, &mut |_| true, &mut Alterations::default())
}

/// Like [`parse_protobuf`], but fails when `reserve` denies the memory that parsing needs.
pub(in crate::exposition) fn parse_protobuf_metered(
    body: &[u8],
    rules: &ParseRules,
    reserve: ReserveMemory<'_>,
    alterations: &mut Alterations,
) -> Result<Vec<MetricFamily>, ParseError> {
    let mut parser = Parser { rules, meter: Meter::new(reserve), series: 0, parts: 0 };
    let mut families: Vec<MetricFamily> = Vec::new();
    let mut by_name: BTreeMap<String, usize> = BTreeMap::new();
    let mut stream = Fields::new(body);
    while !stream.is_at_end() {
        let message = next_message(&mut stream)?;
        let family = parser.family(message)?;
        let existing = by_name.get(family.name()).copied();
        if let Some(slot) = existing.and_then(|index| families.get_mut(index)) {
            // Samples at several times must not shrink to the last, even if times are stripped.
            if has_timestamp(slot) && has_timestamp(&family) {
                slot.metric.extend(family.metric);
                continue;
            }
            if !slot.metric.is_empty() {
                alterations.add(Alteration::RepeatedFamily, family.name());
            }
            *slot = family;
        } else {
            // Families cost memory even without metrics, so they are bounded as series are.
            rules.check_series(families.len() + 1)?;
            by_name.insert(family.name().to_owned(), families.len());
            families.push(family);
        }
    }
    Ok(families)
}

fn has_timestamp(family: &MetricFamily) -> bool {
    family.metric.last().is_some_and(|metric| metric.timestamp_ms.is_some())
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

/// Decodes the families of one body, and counts their series and parts against the limits.
struct Parser<'r> {
    rules: &'r ParseRules,
    meter: Meter<'r>,
    series: usize,
    parts: usize,
}

impl Parser<'_> {
    fn family(&mut self, message: &[u8]) -> Result<MetricFamily, ParseError> {
        // Find the name first: every error message contains it, and it may be the last field.
        let name = family_name(message, self.rules)?;
        // The strings are no longer than the message, and a `Vec` starts with a capacity of four.
        self.meter.charge(size_of::<MetricFamily>() + message.len() + 3 * size_of::<Metric>())?;
        let mut family = MetricFamily {
            // A family without a type is a counter, whose number is 0.
            r#type: Some(MetricType::Counter.into()),
            ..MetricFamily::default()
        };
        for (number, value) in Fields::new(message) {
            match (number, value) {
                // The Pushgateway accepts any bytes as help, but an exposition must be UTF-8.
                (2, Wire::Bytes(help)) => {
                    family.help = Some(String::from_utf8_lossy(help).into_owned());
                }
                (3, Wire::Varint(kind)) => family.r#type = Some(parse_kind(kind, &name)?.into()),
                (4, Wire::Bytes(metric)) => family.metric.push(self.metric(metric, &name)?),
                // A known field number with another wire type is an unknown field.
                _ => {}
            }
        }
        if name.is_empty() {
            // A scrape cannot render it; the Pushgateway's scrape then returns nothing at all.
            return Err(ParseError::Syntax("metric family without a name".to_owned()));
        }
        family.name = Some(name);
        Ok(family)
    }

    fn metric(&mut self, message: &[u8], family: &str) -> Result<Metric, ParseError> {
        self.series += 1;
        self.rules.check_series(self.series)?;
        let parts = count_parts(message);
        self.rules.check_buckets(parts)?;
        self.parts = self.parts.saturating_add(parts);
        self.rules.check_parts(self.parts)?;
        let labels = Fields::new(message).filter(|(number, _)| *number == 1).count();
        let reject = |text: String| {
            ParseError::Syntax(format!("metric family {}: {text}", quote(family.as_bytes())))
        };
        if let Some(text) = self.rules.labels_error(labels) {
            return Err(reject(text));
        }
        let metric = Metric::decode(message)
            .map_err(|_| invalid_utf8_label(message).map_or_else(malformed, reject))?;
        self.meter
            .charge(size_of::<Metric>() + labels * LABEL_BYTES + parts_bytes(&metric, parts))?;
        for label in &metric.label {
            let error = self.rules.name_error("label", label.name().len());
            let error = error.or_else(|| self.rules.value_error(label.name(), label.value().len()));
            if let Some(text) = error {
                return Err(reject(text));
            }
        }
        Ok(metric)
    }
}

/// Approximate memory of a metric's `parts` (see [`count_parts`]). Native buckets are bare numbers.
fn parts_bytes(metric: &Metric, parts: usize) -> usize {
    let Some(histogram) = &metric.histogram else { return parts * PART_BYTES };
    let deltas = histogram.negative_delta.len() + histogram.positive_delta.len();
    let native = deltas + histogram.negative_count.len() + histogram.positive_count.len();
    FOLDED_BYTES + native * size_of::<f64>() + parts.saturating_sub(native) * PART_BYTES
}

/// Returns the family's name, which may be empty. Fails if the name or any field is malformed.
fn family_name(message: &[u8], rules: &ParseRules) -> Result<String, ParseError> {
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
    from_utf8(name).map(str::to_owned).map_err(not_utf8).map_err(ParseError::Syntax)
}

pub(super) fn parse_kind(number: u64, family: &str) -> Result<MetricType, ParseError> {
    let kind = i32::try_from(number).ok().and_then(|number| MetricType::try_from(number).ok());
    kind.ok_or_else(|| {
        let (name, number) = (quote(family.as_bytes()), number.cast_signed());
        ParseError::Syntax(format!("metric family {name} has the unknown type {number}"))
    })
}

/// Counts the parts of an encoded metric: quantiles, buckets, spans, exemplars and their labels,
/// and native buckets.
pub(in crate::exposition) fn count_parts(metric: &[u8]) -> usize {
    let count = |message: &[u8], per_field: fn(u32, &[u8]) -> usize| -> usize {
        let parts = Fields::new(message)
            .filter_map(|(number, value)| Some(per_field(number, value.bytes()?)));
        parts.sum()
    };
    Fields::new(metric)
        .filter_map(|(number, value)| Some((number, value.bytes()?)))
        .map(|(number, message)| match number {
            3 => count(message, |number, exemplar| usize::from(number == 2) * fields_in(exemplar)),
            4 => count(message, |number, _| usize::from(number == 3)),
            7 => Fields::new(message).map(count_in_histogram).sum(),
            _ => 0,
        })
        .sum()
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
    let pairs = Fields::new(metric).filter(|(number, _)| *number == 1);
    pairs.filter_map(|(_, value)| value.bytes()).find_map(|pair| {
        let (mut name, mut label_value): (&[u8], &[u8]) = (b"", b"");
        for (number, value) in Fields::new(pair) {
            match (number, value.bytes()) {
                (1, Some(bytes)) => name = bytes,
                (2, Some(bytes)) => label_value = bytes,
                _ => {}
            }
        }
        if from_utf8(name).is_err() {
            return Some(format!("a label name is not utf8: {}", quote(name)));
        }
        let (name, value) = (quote(name), quote(label_value));
        from_utf8(label_value)
            .is_err()
            .then(|| format!("a label named {name} whose value is not utf8: {value}"))
    })
}
