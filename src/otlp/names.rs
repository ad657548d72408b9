//! Metric and label names, as Prometheus 3 translates them by default.

use opentelemetry_proto::tonic::metrics::v1::Metric;
use opentelemetry_proto::tonic::metrics::v1::metric::Data;

use crate::pb::client::MetricType;

/// Units and their words. The spelling of `tibibytes` is that of Prometheus.
const UNITS: [(&str, &str); 26] = [
    ("1", ""),
    ("%", "percent"),
    ("ns", "nanoseconds"),
    ("us", "microseconds"),
    ("ms", "milliseconds"),
    ("s", "seconds"),
    ("min", "minutes"),
    ("h", "hours"),
    ("d", "days"),
    ("By", "bytes"),
    ("KBy", "kilobytes"),
    ("MBy", "megabytes"),
    ("GBy", "gigabytes"),
    ("TBy", "terabytes"),
    ("KiBy", "kibibytes"),
    ("MiBy", "mebibytes"),
    ("GiBy", "gibibytes"),
    ("TiBy", "tibibytes"),
    ("A", "amperes"),
    ("Cel", "celsius"),
    ("g", "grams"),
    ("Hz", "hertz"),
    ("J", "joules"),
    ("m", "meters"),
    ("V", "volts"),
    ("W", "watts"),
];

/// The units after a slash.
const DIVISORS: [(&str, &str); 7] = [
    ("s", "second"),
    ("m", "minute"),
    ("h", "hour"),
    ("d", "day"),
    ("w", "week"),
    ("mo", "month"),
    ("y", "year"),
];

/// The kinds of metric that are named differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Naming {
    /// A monotonic sum ends in `_total`.
    Counter,
    /// A gauge with the unit `1` ends in `_ratio`. A non-monotonic sum does not.
    Gauge,
    Other,
}

/// The name and the type of a metric's family.
pub(super) fn family_of(metric: &Metric) -> (String, MetricType) {
    let (naming, kind) = match &metric.data {
        Some(Data::Gauge(_)) | None => (Naming::Gauge, MetricType::Gauge),
        Some(Data::Sum(it)) if it.is_monotonic => (Naming::Counter, MetricType::Counter),
        Some(Data::Sum(_)) => (Naming::Other, MetricType::Gauge),
        Some(Data::Histogram(_) | Data::ExponentialHistogram(_)) => {
            (Naming::Other, MetricType::Histogram)
        }
        Some(Data::Summary(_)) => (Naming::Other, MetricType::Summary),
    };
    (metric_name(&metric.name, &metric.unit, naming), kind)
}

/// The name of a metric; empty if nothing of it is valid.
pub(super) fn metric_name(name: &str, unit: &str, naming: Naming) -> String {
    let words = name.split(|c| !is_word_char(c)).filter(|word| !word.is_empty());
    let (main, divisor) = unit.split_once('/').unwrap_or((unit, ""));
    let main = unit_word(main, &UNITS);
    let divisor = unit_word(divisor, &DIVISORS);
    let divisor = divisor.trim_end_matches('_');
    let main = match &*main {
        main if words.clone().any(|word| word == main) => "",
        main if divisor.is_empty() => main,
        main => main.trim_end_matches('_'),
    };
    let last = match naming {
        Naming::Counter => "total",
        Naming::Gauge if unit == "1" => "ratio",
        Naming::Gauge | Naming::Other => "",
    };
    let per = if divisor.is_empty() { "" } else { "per" };
    let words = words.chain([main]).filter(|word| *word != last).chain([per, divisor, last]);
    let mut out = String::with_capacity(name.len() + main.len() + divisor.len() + 16);
    for word in words.filter(|word| !word.is_empty()) {
        if !out.is_empty() || word.starts_with(|c: char| c.is_ascii_digit()) {
            out.push('_');
        }
        out.push_str(word);
    }
    out
}

fn is_word_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == ':'
}

/// One side of a unit as part of a name. An annotation in braces has none. It may end in `_`.
fn unit_word(unit: &str, table: &[(&str, &str)]) -> String {
    let unit = if unit.contains(['{', '}']) { "" } else { unit.trim() };
    let known = table.iter().find(|(symbol, _)| *symbol == unit);
    let mut out = String::new();
    for c in known.map_or(unit, |(_, word)| word).chars() {
        if is_word_char(c) {
            out.push(c);
        } else if !out.is_empty() && !out.ends_with('_') {
            out.push('_');
        }
    }
    out
}

/// Appends the label name of an attribute. It may be empty or begin with `__`.
#[inline]
pub(super) fn put_label_name(out: &mut Vec<u8>, key: &str) {
    // One underscore replaces each character, so UTF-8 continuation bytes are skipped.
    let starts = key.bytes().filter(|byte| byte & 0xc0 != 0x80);
    let name = starts.map(|byte| if byte.is_ascii_alphanumeric() { byte } else { b'_' });
    let mut first = name.clone();
    match (first.next(), first.next()) {
        (Some(b'0'..=b'9'), _) => out.extend_from_slice(b"key_"),
        (Some(b'_'), second) if second != Some(b'_') => out.extend_from_slice(b"key"),
        _ => {}
    }
    out.extend(name);
}

/// Whether a translated label name can be stored. Prometheus reserves those that begin with `__`.
#[inline]
pub(super) fn is_valid_label_name(name: &[u8]) -> bool {
    !name.is_empty() && !name.starts_with(b"__")
}
