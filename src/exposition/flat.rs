//! A parsed body: a few lists that borrow from its bytes, instead of a tree of strings.
//!
//! Both parsers build this form, and a push is checked and packed from it. It converts to and from the
//! [`MetricFamily`] messages of the public functions.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::Range;

use bumpalo::Bump;
use smallvec::SmallVec;

use crate::exposition::alterations::Alterations;
use crate::exposition::name::{is_legacy_label_name, is_legacy_metric_name};
use crate::exposition::wire::value_field;
use crate::pb::client::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType, Untyped};

/// The length of an encoded [`Value::Number`].
pub(crate) const NUMBER_BYTES: usize = 11;

/// Owns the texts that a [`FlatBody`] cannot borrow from the body.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// Those with escapes or invalid UTF-8.
    pub(super) texts: Bump,
    /// The entire body, if it had to be normalized.
    pub(crate) normalized: OnceCell<Vec<u8>>,
}

/// The contents of a body.
#[derive(Debug, Default)]
pub(crate) struct FlatBody<'a> {
    /// In order of first appearance, each name once.
    pub(crate) families: Vec<Family<'a>>,
    pub(crate) labels: Vec<Label<'a>>,
    /// Whether a metric or label name may be outside the legacy character set.
    pub(crate) has_utf8_names: bool,
    /// Where the families differ from what was sent.
    pub(crate) alterations: Alterations,
    /// The approximate bytes of memory that parsing has allocated.
    pub(crate) memory: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Family<'a> {
    pub(crate) name: &'a str,
    pub(crate) help: Option<&'a str>,
    /// `None` in text, until a TYPE line or a sample sets it.
    pub(crate) kind: Option<MetricType>,
    /// Most families of a batch job have one.
    pub(crate) series: SmallVec<[Series; 1]>,
}

#[derive(Debug)]
pub(crate) struct Series {
    /// A range of [`FlatBody::labels`] that no other series shares.
    pub(crate) labels: Range<usize>,
    pub(crate) value: Value,
}

/// A label, unescaped. Both texts are UTF-8.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Label<'a> {
    pub(crate) name: &'a [u8],
    pub(crate) value: &'a [u8],
}

/// All of a metric but its labels.
#[derive(Debug, Clone)]
pub(crate) enum Value {
    /// A counter, gauge or untyped value and nothing else.
    Number(MetricType, f64),
    Metric(Box<Metric>),
}

impl<'a> FlatBody<'a> {
    #[inline]
    pub(crate) fn labels_of(&self, series: &Series) -> &[Label<'a>] {
        self.labels.get(series.labels.clone()).unwrap_or_default()
    }

    pub(crate) fn series(&self) -> impl Iterator<Item = &Series> {
        self.families.iter().flat_map(|family| &family.series)
    }

    /// Moves the labels of a decoded metric to the end of the list.
    pub(super) fn take_labels(&mut self, metric: &mut Metric, texts: &'a Bump) {
        for pair in std::mem::take(&mut metric.label) {
            self.has_utf8_names |= !is_legacy_label_name(pair.name());
            let [name, value] =
                [pair.name(), pair.value()].map(|it| texts.alloc_str(it).as_bytes());
            self.labels.push(Label { name, value });
        }
    }

    /// Converts messages. If a name repeats, the last family wins.
    pub(crate) fn from_messages(families: Vec<MetricFamily>, copies: &'a Copies) -> FlatBody<'a> {
        let by_name: BTreeMap<String, MetricFamily> =
            families.into_iter().map(|family| (family.name().to_owned(), family)).collect();
        let mut body = FlatBody::default();
        for (name, family) in by_name {
            let kind = Some(family.r#type());
            let to_series = |mut metric: Metric| {
                let first = body.labels.len();
                body.take_labels(&mut metric, &copies.texts);
                Series { labels: first..body.labels.len(), value: Value::Metric(metric.into()) }
            };
            let series = family.metric.into_iter().map(to_series).collect();
            let help = family.help.map(|help| &*copies.texts.alloc_str(&help));
            body.has_utf8_names |= !is_legacy_metric_name(&name);
            body.families.push(Family { name: copies.texts.alloc_str(&name), help, kind, series });
        }
        body
    }

    pub(crate) fn into_messages(mut self) -> Vec<MetricFamily> {
        let families = std::mem::take(&mut self.families);
        let to_metric = |series: Series| {
            let label = self.labels_of(&series).iter().copied().map(Label::to_pair).collect();
            Metric { label, ..series.value.into_metric() }
        };
        let to_message = |Family { name, help, kind, series }| MetricFamily {
            name: Some(str::to_owned(name)),
            help: help.map(str::to_owned),
            r#type: kind.map(i32::from),
            metric: series.into_iter().map(to_metric).collect(),
        };
        families.into_iter().map(to_message).collect()
    }
}

impl Family<'_> {
    #[inline]
    pub(crate) fn kind(&self) -> MetricType {
        self.kind.unwrap_or(MetricType::Untyped)
    }
}

impl Series {
    #[inline]
    pub(crate) fn has_timestamp(&self) -> bool {
        self.value.metric().is_some_and(|metric| metric.timestamp_ms.is_some())
    }
}

impl Label<'_> {
    pub(crate) fn to_pair(self) -> LabelPair {
        let [name, value] =
            [self.name, self.value].map(|text| Some(String::from_utf8_lossy(text).into_owned()));
        LabelPair { name, value }
    }
}

impl Value {
    /// The metric, if the value is more than a number.
    #[inline]
    pub(crate) fn metric(&self) -> Option<&Metric> {
        if let Value::Metric(metric) = self { Some(metric) } else { None }
    }

    /// The metric, to which a number is converted first.
    #[inline]
    pub(crate) fn metric_mut(&mut self) -> &mut Metric {
        match self {
            Value::Metric(metric) => metric,
            Value::Number(..) => {
                *self = Value::Metric(self.clone().into_metric().into());
                self.metric_mut()
            }
        }
    }

    pub(crate) fn into_metric(self) -> Metric {
        let (kind, value) = match self {
            Value::Metric(metric) => return *metric,
            Value::Number(kind, number) => (kind, Some(number)),
        };
        let mut metric = Metric::default();
        match kind {
            MetricType::Counter => metric.counter = Some(Counter { value, ..Counter::default() }),
            MetricType::Gauge => metric.gauge = Some(Gauge { value }),
            _ => metric.untyped = Some(Untyped { value }),
        }
        metric
    }
}

/// Encodes a [`Value::Number`] as a field of `Metric`: a message of 9 bytes, whose field 1 is a double.
#[inline]
pub(crate) fn encode_number(kind: MetricType, number: f64) -> [u8; NUMBER_BYTES] {
    let mut field = [value_field(kind) << 3 | 2, 9, 0x09, 0, 0, 0, 0, 0, 0, 0, 0];
    let [_, _, _, bits @ ..] = &mut field;
    *bits = number.to_le_bytes();
    field
}

#[inline]
pub(super) fn is_utf8(bytes: &[u8]) -> bool {
    bytes.is_ascii() || str::from_utf8(bytes).is_ok()
}

/// Converts a help text. The Pushgateway accepts any bytes there, but an exposition must be UTF-8.
#[inline]
pub(super) fn to_text<'a>(bytes: &'a [u8], texts: &'a Bump) -> &'a str {
    str::from_utf8(bytes).unwrap_or_else(|_| texts.alloc_str(&String::from_utf8_lossy(bytes)))
}
