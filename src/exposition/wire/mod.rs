//! The compact stored form of a family's metrics, and a zero-copy reader for it.
//!
//! The stored form is the concatenated `metric` fields of an encoded `MetricFamily`. A protobuf
//! scrape copies it unchanged, and text is rendered from it without allocating.
//!
//! Bytes are validated before they are stored. On malformed bytes the reader stops iterating; it
//! never panics or reads outside its slice.

mod fields;
mod truncate;

use prost::Message as _;
use prost::encoding::{encode_varint, encoded_len_varint};

pub(crate) use self::fields::{
    Fields, VARINT_BYTES_MAX, Wire, put_delimited, put_varint, take_delimited, varint_len,
};
use crate::pb::client::{Metric, MetricType};

/// Field number of `MetricFamily.metric`.
pub(crate) const FAMILY_METRIC: u32 = 4;
/// Field number of `Metric.timestamp_ms`.
const METRIC_TIMESTAMP: u32 = 6;
/// The encoded key of `MetricFamily.metric`: number 4, length-delimited.
pub(crate) const METRIC_KEY: u8 = 0x22;

/// Encodes metrics into the stored form, in the order given.
pub(crate) fn encode_metrics(metrics: &[Metric]) -> Vec<u8> {
    let lengths: Vec<usize> = metrics.iter().map(Metric::encoded_len).collect();
    let capacity = lengths.iter().map(|len| 1 + encoded_len_varint(*len as u64) + len).sum();
    let mut out = Vec::with_capacity(capacity);
    for (metric, length) in metrics.iter().zip(lengths) {
        out.push(METRIC_KEY);
        encode_varint(length as u64, &mut out);
        metric.encode_raw(&mut out);
    }
    out
}

/// Appends one metric to a stored form, given its encoded message.
pub(crate) fn write_metric(out: &mut Vec<u8>, body: &[u8]) {
    out.push(METRIC_KEY);
    put_delimited(out, body);
}

/// Iterates over the metrics of a stored form.
#[derive(Debug, Clone)]
pub(crate) struct MetricsIter<'a> {
    fields: Fields<'a>,
}

impl<'a> MetricsIter<'a> {
    /// Reads what [`encode_metrics`] wrote.
    pub(crate) fn new(metrics: &'a [u8]) -> Self {
        MetricsIter { fields: Fields::new(metrics) }
    }

    /// Whether every byte has been read. False after the last metric means corrupt bytes.
    pub(crate) fn is_at_end(&self) -> bool {
        self.fields.is_at_end()
    }
}

impl<'a> Iterator for MetricsIter<'a> {
    type Item = MetricRef<'a>;

    fn next(&mut self) -> Option<MetricRef<'a>> {
        let mut ahead = self.fields.clone();
        let (FAMILY_METRIC, Wire::Bytes(body)) = ahead.next()? else {
            return None;
        };
        self.fields = ahead;
        Some(MetricRef { body })
    }
}

/// One stored metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MetricRef<'a> {
    body: &'a [u8],
}

impl<'a> MetricRef<'a> {
    /// A metric from its encoded message, without key and length.
    pub(crate) fn from_body(body: &'a [u8]) -> Self {
        MetricRef { body }
    }

    /// The encoded `Metric` message.
    pub(crate) fn body(&self) -> &'a [u8] {
        self.body
    }

    /// Names and values of the labels, in stored order.
    pub(crate) fn labels(&self) -> LabelsIter<'a> {
        LabelsIter { fields: Fields::new(self.body) }
    }

    /// The value, if the metric holds one of this kind.
    pub(crate) fn value(&self, kind: MetricType) -> Option<ValueRef<'a>> {
        self.value_and_timestamp(kind).0
    }

    /// The value of a counter, gauge or untyped metric that consists of nothing else, or of a counter
    /// that has only a created time besides: the usual cases.
    #[inline]
    pub(crate) fn bare_number(&self, kind: MetricType) -> Option<f64> {
        // The key and length of the value message, and the key of its first field.
        let [key, len @ 0..0x80, 0x09, fields @ ..] = self.body else { return None };
        let (number, rest) = fields.split_first_chunk()?;
        let is_bare = match (kind, rest) {
            (MetricType::Gauge | MetricType::Counter | MetricType::Untyped, []) => true,
            (MetricType::Counter, [0x1a, len, created @ ..]) => usize::from(*len) == created.len(),
            _ => false,
        };
        let is_value = *key == value_field(kind) << 3 | 2 && usize::from(*len) == 1 + fields.len();
        (is_bare && is_value).then(|| f64::from_le_bytes(*number))
    }

    /// Reads the value and the timestamp in one pass, for rendering.
    #[inline]
    pub(crate) fn value_and_timestamp(
        &self,
        kind: MetricType,
    ) -> (Option<ValueRef<'a>>, Option<i64>) {
        if let Some(number) = self.bare_number(kind) {
            return (Some(ValueRef::Number(number)), None);
        }
        let mut message = None;
        let mut timestamp = None;
        for (number, value) in Fields::new(self.body) {
            if number == u32::from(value_field(kind)) {
                message = value.bytes();
            } else if number == METRIC_TIMESTAMP {
                timestamp = value.unsigned();
            }
        }
        let value = message.map(|message| match kind {
            MetricType::Gauge | MetricType::Counter | MetricType::Untyped => {
                ValueRef::Number(double_field(message, 1).unwrap_or_default())
            }
            MetricType::Summary => ValueRef::Summary(SummaryRef { message }),
            MetricType::Histogram | MetricType::GaugeHistogram => {
                ValueRef::Histogram(HistogramRef { message })
            }
        });
        (value, timestamp.map(u64::cast_signed))
    }

    /// Decodes the full metric; `None` if it is malformed.
    pub(crate) fn decode(&self) -> Option<Metric> {
        Metric::decode(self.body).ok()
    }
}

/// The number of the field of `Metric` that holds a value of this kind.
#[inline]
pub(crate) fn value_field(kind: MetricType) -> u8 {
    match kind {
        MetricType::Gauge => 2,
        MetricType::Counter => 3,
        MetricType::Summary => 4,
        MetricType::Untyped => 5,
        MetricType::Histogram | MetricType::GaugeHistogram => 7,
    }
}

/// The last occurrence of a field, which is the one that protobuf decoders use.
#[inline]
fn last_field(message: &[u8], field: u32) -> Option<Wire<'_>> {
    Fields::new(message).filter(|(number, _)| *number == field).last().map(|(_, value)| value)
}

/// The contents of each length-delimited field with this number.
#[inline]
pub(crate) fn contents(message: &[u8], field: u32) -> impl Iterator<Item = &[u8]> {
    Fields::new(message).filter(move |(number, _)| *number == field).filter_map(|it| it.1.bytes())
}

fn double_field(message: &[u8], number: u32) -> Option<f64> {
    last_field(message, number)?.double()
}

/// Iterates over the labels of a metric.
#[derive(Debug, Clone)]
pub(crate) struct LabelsIter<'a> {
    fields: Fields<'a>,
}

impl<'a> Iterator for LabelsIter<'a> {
    type Item = (&'a str, &'a str);

    #[inline]
    fn next(&mut self) -> Option<(&'a str, &'a str)> {
        let pair = loop {
            if let (1, value) = self.fields.next()? {
                break value.bytes()?;
            }
        };
        let mut name = "";
        let mut label_value = "";
        for (number, value) in Fields::new(pair) {
            match number {
                1 => name = value.text()?,
                2 => label_value = value.text()?,
                _ => {}
            }
        }
        Some((name, label_value))
    }
}

/// The value of a metric.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ValueRef<'a> {
    /// A counter, gauge or untyped value; 0 if missing.
    Number(f64),
    /// A summary.
    Summary(SummaryRef<'a>),
    /// A histogram or gauge histogram.
    Histogram(HistogramRef<'a>),
}

impl ValueRef<'_> {
    /// Visits the lines of the text format: each with its suffix, its `quantile` or `le` label, and its value.
    #[inline]
    pub(crate) fn for_each_sample(
        self,
        mut visit: impl FnMut(&str, Option<(&'static str, f64)>, f64),
    ) {
        let (sum, count) = match self {
            ValueRef::Number(number) => return visit("", None, number),
            ValueRef::Summary(summary) => {
                for (quantile, value) in summary.quantiles() {
                    visit("", Some(("quantile", quantile)), value);
                }
                (summary.sum(), Count::Integer(summary.count()).as_f64())
            }
            ValueRef::Histogram(histogram) => {
                let (count, mut infinity_seen) = (histogram.count().as_f64(), false);
                for (bound, cumulative) in histogram.buckets() {
                    visit("_bucket", Some(("le", bound)), cumulative.as_f64());
                    infinity_seen |= bound == f64::INFINITY;
                }
                if !infinity_seen {
                    visit("_bucket", Some(("le", f64::INFINITY)), count);
                }
                (histogram.sum(), count)
            }
        };
        visit("_sum", None, sum);
        visit("_count", None, count);
    }
}

/// A count of observations: an integer, except in float histograms.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Count {
    /// An integer count.
    Integer(u64),
    /// The count of a float histogram.
    Float(f64),
}

impl Count {
    /// A non-zero float overrides the integer. A zero float is ignored, since both may be set.
    pub(crate) fn new(integer: Option<u64>, float: Option<f64>) -> Count {
        match float {
            Some(float) if float != 0.0 => Count::Float(float),
            _ => Count::Integer(integer.unwrap_or_default()),
        }
    }

    /// The count as a double, as the text format renders it.
    #[expect(clippy::cast_precision_loss, reason = "the text format has only doubles")]
    pub(crate) fn as_f64(self) -> f64 {
        match self {
            Count::Integer(count) => count as f64,
            Count::Float(count) => count,
        }
    }
}

/// A stored summary.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SummaryRef<'a> {
    message: &'a [u8],
}

impl<'a> SummaryRef<'a> {
    /// Number of observations.
    pub(crate) fn count(&self) -> u64 {
        last_field(self.message, 1).and_then(Wire::unsigned).unwrap_or_default()
    }

    /// Sum of the observations.
    pub(crate) fn sum(&self) -> f64 {
        double_field(self.message, 2).unwrap_or_default()
    }

    /// Quantiles and their values, in stored order.
    pub(crate) fn quantiles(&self) -> impl Iterator<Item = (f64, f64)> + use<'a> {
        Fields::new(self.message).filter(|(number, _)| *number == 3).map_while(|(_, value)| {
            let mut quantile = 0.0;
            let mut quantile_value = 0.0;
            for (number, value) in Fields::new(value.bytes()?) {
                match number {
                    1 => quantile = value.double()?,
                    2 => quantile_value = value.double()?,
                    _ => {}
                }
            }
            Some((quantile, quantile_value))
        })
    }
}

/// The classic part of a stored histogram. Use [`MetricRef::decode`] for native buckets.
#[derive(Debug, Clone, Copy)]
pub(crate) struct HistogramRef<'a> {
    message: &'a [u8],
}

impl<'a> HistogramRef<'a> {
    /// Number of observations.
    pub(crate) fn count(&self) -> Count {
        let integer = last_field(self.message, 1).and_then(Wire::unsigned);
        Count::new(integer, double_field(self.message, 4))
    }

    /// Sum of the observations.
    pub(crate) fn sum(&self) -> f64 {
        double_field(self.message, 2).unwrap_or_default()
    }

    /// Upper bounds and cumulative counts of the classic buckets, in stored order.
    pub(crate) fn buckets(&self) -> impl Iterator<Item = (f64, Count)> + use<'a> {
        Fields::new(self.message).filter(|(number, _)| *number == 3).map_while(|(_, value)| {
            let mut bound = 0.0;
            let mut integer = None;
            let mut float = None;
            for (number, value) in Fields::new(value.bytes()?) {
                match number {
                    1 => integer = value.unsigned(),
                    2 => bound = value.double()?,
                    4 => float = value.double(),
                    _ => {}
                }
            }
            Some((bound, Count::new(integer, float)))
        })
    }

    /// Whether the histogram has native (sparse) buckets.
    pub(crate) fn has_spans(&self) -> bool {
        Fields::new(self.message).any(|(number, _)| matches!(number, 9 | 12))
    }
}

#[cfg(test)]
mod tests;
