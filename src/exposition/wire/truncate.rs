//! Decodes a truncated copy of a metric, for error messages that show only its start.
//!
//! Ten million native buckets take 10 MB stored and 80 MB decoded, yet an error shows only a few.

use prost::Message as _;

use super::{Fields, MetricRef, Wire};
use crate::pb::client::Metric;

/// The protobuf type of a field, which determines how the field is truncated.
#[derive(Debug, Clone, Copy)]
enum Shape {
    Metric,
    Counter,
    Summary,
    Histogram,
    Bucket,
    Exemplar,
    /// Packed lists of varints and of doubles.
    Varints,
    Doubles,
    /// Never truncated.
    Other,
}

impl Shape {
    fn field_shape(self, number: u32) -> Shape {
        match (self, number) {
            (Shape::Metric, 3) => Shape::Counter,
            (Shape::Metric, 4) => Shape::Summary,
            (Shape::Metric, 7) => Shape::Histogram,
            (Shape::Counter, 2) | (Shape::Histogram, 16) | (Shape::Bucket, 3) => Shape::Exemplar,
            (Shape::Histogram, 3) => Shape::Bucket,
            (Shape::Histogram, 10 | 13) => Shape::Varints,
            (Shape::Histogram, 11 | 14) => Shape::Doubles,
            _ => Shape::Other,
        }
    }
}

impl MetricRef<'_> {
    /// Decodes the metric, keeping only about the first `bytes_max` encoded bytes of each list.
    pub(crate) fn decode_truncated(&self, bytes_max: usize) -> Option<Metric> {
        if self.body.len() <= bytes_max {
            return self.decode();
        }
        Metric::decode(&*truncate(Shape::Metric, self.body, bytes_max)).ok()
    }
}

/// Re-encodes a message with each of its lists truncated to about `bytes_max` bytes.
fn truncate(shape: Shape, message: &[u8], bytes_max: usize) -> Vec<u8> {
    let mut out = Vec::new();
    // Bytes kept per field number. All list fields have numbers below 32.
    let mut kept = [0_usize; 32];
    let mut fields = Fields::new(message);
    while let Some((number, value, field)) = fields.next_encoded() {
        let slot = usize::try_from(number).ok().and_then(|number| kept.get_mut(number));
        let Some(kept) = slot.filter(|kept| **kept < bytes_max) else { continue };
        *kept += field.len();
        match (value, shape.field_shape(number)) {
            (Wire::Bytes(bytes), inner) if bytes.len() > bytes_max => {
                let short = match inner {
                    Shape::Other => bytes.to_vec(),
                    Shape::Varints => varint_prefix(bytes, bytes_max).to_vec(),
                    Shape::Doubles => {
                        bytes.get(..bytes_max.next_multiple_of(8)).unwrap_or(bytes).to_vec()
                    }
                    inner => truncate(inner, bytes, bytes_max),
                };
                prost::encoding::bytes::encode(number, &short, &mut out);
            }
            _ => out.extend_from_slice(field),
        }
    }
    out
}

/// The first `bytes_min` bytes of packed varints, extended to the end of a varint.
fn varint_prefix(bytes: &[u8], bytes_min: usize) -> &[u8] {
    let rest = bytes.get(bytes_min..).unwrap_or_default();
    let more = rest.iter().position(|byte| byte & 0x80 == 0).map_or(rest.len(), |last| last + 1);
    bytes.get(..bytes_min + more).unwrap_or(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exposition::prototext::dump;
    use crate::exposition::testing::{label, labels};
    use crate::exposition::wire::{MetricsIter, encode_metrics};
    use crate::pb::client::{
        Bucket, BucketSpan, Counter, Exemplar, Histogram, LabelPair, Quantile, Summary,
    };

    /// The truncated metric gives the same error text as the full one.
    #[test]
    fn truncated_metric_has_the_same_text_prefix() {
        const BYTES: usize = 1000;
        let exemplar =
            || Exemplar { label: vec![LabelPair::default(); 30_000], ..Exemplar::default() };
        let counter = Counter { exemplar: Some(exemplar().into()), ..Counter::default() };
        let summary = Summary { quantile: vec![Quantile::default(); 30_000], ..Summary::default() };
        let bucket = Bucket { exemplar: Some(exemplar().into()), ..Bucket::default() };
        let none = Histogram::default;
        let with_histogram = |histogram: Histogram| Metric {
            histogram: Some(histogram.into()),
            ..Metric::default()
        };
        for metric in [
            Metric { counter: Some(counter), ..Metric::default() },
            Metric { summary: Some(summary.into()), ..Metric::default() },
            with_histogram(Histogram { bucket: vec![Bucket::default(); 30_000], ..none() }),
            with_histogram(Histogram { bucket: vec![bucket], ..none() }),
            with_histogram(Histogram { exemplars: vec![exemplar()], ..none() }),
            with_histogram(Histogram {
                negative_span: vec![BucketSpan::default(); 30_000],
                ..none()
            }),
            with_histogram(Histogram { positive_delta: vec![i64::MAX; 30_000], ..none() }),
            with_histogram(Histogram { negative_count: vec![0.5; 30_000], ..none() }),
            Metric { label: vec![label("a", "b"); 30_000], ..Metric::default() },
        ] {
            let metric = Metric { timestamp_ms: Some(7), ..metric };
            let stored = encode_metrics(std::slice::from_ref(&metric));
            let stored = MetricsIter::new(&stored).next().unwrap();
            let short = stored.decode_truncated(BYTES).unwrap();
            assert!(prost::Message::encoded_len(&short) < 3 * BYTES);
            let text = |metric| dump(metric, BYTES).into_bytes();
            assert_eq!(text(&short)[..BYTES], text(&metric)[..BYTES]);
        }
    }

    #[test]
    fn short_metrics_are_unchanged() {
        let metric = Metric { label: labels(&[("job", "j")]), ..Metric::default() };
        let stored = encode_metrics(std::slice::from_ref(&metric));
        let stored = MetricsIter::new(&stored).next().unwrap();
        assert_eq!(stored.decode_truncated(1000), Some(metric));
    }
}
