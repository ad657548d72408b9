//! Metric types: their numbers in log entries and hashes, sets of them, and the sample names they take.

use crate::exposition::goquote::quote;
use crate::pb::client::MetricType::{
    self, Counter, Gauge, GaugeHistogram, Histogram, Summary, Untyped,
};

pub(crate) const SUFFIXES: [&str; 3] = ["_count", "_sum", "_bucket"];

/// Encodes a metric type as its protobuf number.
pub(crate) fn kind_number(kind: MetricType) -> u32 {
    u32::try_from(i32::from(kind)).unwrap_or_default()
}

/// Decodes a metric type from its protobuf number.
pub(crate) fn decode_kind(number: u32) -> Option<MetricType> {
    MetricType::try_from(i32::try_from(number).ok()?).ok()
}

/// How many groups have each type for one metric name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Kinds([u32; 6]);

#[expect(clippy::indexing_slicing, reason = "there are six types")]
impl Kinds {
    pub(crate) fn with(mut self, kind: MetricType) -> Kinds {
        self.0[kind as usize] += 1;
        self
    }

    pub(crate) fn without(mut self, kind: MetricType) -> Kinds {
        self.0[kind as usize] -= 1;
        self
    }

    pub(crate) fn has(self, kind: MetricType) -> bool {
        self.0[kind as usize] > 0
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = MetricType> {
        [Histogram, Summary, GaugeHistogram, Counter, Gauge, Untyped]
            .into_iter()
            .filter(move |it| self.has(*it))
    }

    /// The type that takes the most sample names.
    pub(crate) fn widest(self) -> Option<MetricType> {
        self.iter().next()
    }

    /// The type that a group would contradict with `kind`.
    pub(crate) fn conflict(self, kind: MetricType) -> Option<MetricType> {
        self.widest().filter(|_| !self.has(kind))
    }

    /// The type under which a scrape can show all values.
    pub(crate) fn common(self) -> Option<MetricType> {
        match (self.widest()?, self.iter().nth(1)) {
            (kind, None) | (kind @ (Counter | Gauge), Some(Untyped)) => Some(kind),
            _ => None,
        }
    }
}

/// Returns an error text if a family's sample names collide with a summary or histogram, as `x_count`
/// does with a summary `x`. `present` looks up the type of an existing family.
pub(crate) fn suffix_collision(
    name: &str,
    kind: MetricType,
    present: impl Fn(&str) -> Option<MetricType>,
) -> Option<String> {
    for suffix in SUFFIXES {
        let Some(base) = name.strip_suffix(suffix).filter(|base| !base.is_empty()) else {
            continue;
        };
        let owner = match present(base) {
            Some(Summary) if suffix != "_bucket" => "summary",
            Some(Histogram) => "histogram",
            _ => continue,
        };
        return Some(format!(
            "collected metric named {} collides with previously collected {owner} named {}",
            quote(name.as_bytes()),
            quote(base.as_bytes()),
        ));
    }
    let suffixes: &[&str] = match kind {
        Summary => &["_count", "_sum"],
        Histogram => &SUFFIXES,
        _ => &[],
    };
    let mut sample_names = suffixes.iter().map(|suffix| format!("{name}{suffix}"));
    let other = sample_names.find(|other| present(other).is_some())?;
    Some(format!(
        "collected histogram or summary named {} collides with previously collected metric named {}",
        quote(name.as_bytes()),
        quote(other.as_bytes()),
    ))
}
