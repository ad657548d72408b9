//! The protobuf text format, used for two scrape encodings and for metrics in error messages.
//!
//! Go randomizes the whitespace of this format per build, so that clients cannot rely on it. Here
//! it is fixed: fields are separated by one space in scrapes and by two in error messages.

use prost_types::Timestamp;

use crate::exposition::float::{write_float_signed_zero, write_integer, write_signed_integer};
use crate::exposition::name::Escaping;
use crate::pb::client::{
    Bucket, BucketSpan, Counter, Exemplar, Histogram, LabelPair, Metric, MetricType, Summary,
};

/// How the fields of a message are laid out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// One line per field.
    Multiline,
    /// One line per family, one space between fields.
    Compact,
    /// One line, two spaces between fields, as in the Pushgateway's error messages.
    Wide,
}

/// The metadata of a metric family.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FamilyHeader<'a> {
    /// The family's name, not escaped.
    pub(crate) name: &'a str,
    /// The help text; empty means none.
    pub(crate) help: &'a str,
    /// The metric type.
    pub(crate) kind: MetricType,
}

/// Writes the header of a family. The caller then writes the metrics and the final newline.
pub(crate) fn write_header(
    out: &mut Vec<u8>,
    layout: Layout,
    header: FamilyHeader<'_>,
    escaping: Escaping,
) {
    let mut writer = Writer::new(out, layout, escaping);
    writer.text("name", &escaping.escape(header.name));
    if !header.help.is_empty() {
        writer.text("help", header.help);
    }
    writer.field("type", Some(header.kind.as_str_name()), Writer::put);
}

/// Writes one stored metric of the family whose header was written before.
pub(crate) fn write_metric(out: &mut Vec<u8>, layout: Layout, metric: &Metric, escaping: Escaping) {
    let mut writer = Writer { is_first: false, ..Writer::new(out, layout, escaping) };
    writer.message("metric", Some(metric), Writer::metric);
}

/// Formats a metric for an error message: `{ label:{name:"job"  value:"j"}  untyped:{value:2}}`.
/// Output stops shortly after `bytes_max` bytes, and only that prefix is exact: the full text of a
/// metric from a small push can exceed the available memory.
pub(crate) fn dump(metric: &Metric, bytes_max: usize) -> String {
    let mut out = b"{ ".to_vec();
    let writer = Writer::new(&mut out, Layout::Wide, Escaping::AllowUtf8);
    Writer { bytes_max, ..writer }.metric(metric);
    out.push(b'}');
    String::from_utf8_lossy(&out).into_owned()
}

/// Writes the fields of one message.
struct Writer<'a> {
    out: &'a mut Vec<u8>,
    layout: Layout,
    escaping: Escaping,
    depth: usize,
    /// Whether no field of the current message has been written.
    is_first: bool,
    /// Once `out` reaches this length, lists and strings are truncated.
    bytes_max: usize,
}

impl<'a> Writer<'a> {
    fn new(out: &'a mut Vec<u8>, layout: Layout, escaping: Escaping) -> Self {
        Writer { out, layout, escaping, depth: 0, is_first: true, bytes_max: usize::MAX }
    }

    /// Bytes that may still be written.
    fn remaining(&self) -> usize {
        self.bytes_max.saturating_sub(self.out.len())
    }

    fn put(&mut self, text: &str) {
        self.out.extend_from_slice(text.as_bytes());
    }

    /// Calls `write` for each part, until `bytes_max` is reached.
    fn each<T>(&mut self, parts: &[T], write: impl Fn(&mut Self, &T)) {
        for part in parts {
            if self.remaining() == 0 {
                return;
            }
            write(self, part);
        }
    }

    /// Writes a field if it is set. `write` writes its value.
    fn field<T>(&mut self, name: &str, value: Option<T>, write: impl Fn(&mut Self, T)) {
        let Some(value) = value else { return };
        match self.layout {
            Layout::Multiline => self.indent(),
            _ if self.is_first => {}
            Layout::Compact => self.put(" "),
            Layout::Wide => self.put("  "),
        }
        self.put(name);
        self.put(if self.layout == Layout::Multiline { ": " } else { ":" });
        write(self, value);
        self.end_line();
        self.is_first = false;
    }

    fn end_line(&mut self) {
        if self.layout == Layout::Multiline {
            self.out.push(b'\n');
        }
    }

    fn indent(&mut self) {
        self.out.extend(std::iter::repeat_n(b' ', 2 * self.depth));
    }

    fn message<T>(&mut self, name: &str, message: Option<T>, write: impl Fn(&mut Self, T)) {
        self.field(name, message, |writer, message| {
            writer.put("{");
            let opened_at = writer.out.len();
            writer.end_line();
            writer.is_first = true;
            writer.depth += 1;
            write(writer, message);
            writer.depth -= 1;
            if writer.is_first {
                writer.out.truncate(opened_at);
            } else if writer.layout == Layout::Multiline {
                writer.indent();
            }
            writer.put("}");
        });
    }

    fn messages<T>(&mut self, name: &str, list: &[T], write: impl Fn(&mut Self, &T)) {
        self.each(list, |writer, message| writer.message(name, Some(message), &write));
    }

    fn text(&mut self, name: &str, text: &str) {
        self.field(name, Some(text), |writer, text| {
            // Escaping never shortens a character, so truncating first is safe.
            let (shown, _) = text.split_at(text.floor_char_boundary(writer.remaining()));
            writer.quoted(shown);
        });
    }

    /// Writes a quoted string: control characters escaped, other text as it is.
    fn quoted(&mut self, text: &str) {
        self.put("\"");
        for character in text.chars() {
            let code = u32::from(character);
            match character {
                '"' => self.put("\\\""),
                '\\' => self.put("\\\\"),
                '\n' => self.put("\\n"),
                '\r' => self.put("\\r"),
                '\t' => self.put("\\t"),
                '\0'..='\x1f' | '\x7f' => self.put(&format!("\\x{code:02x}")),
                '\u{80}'..='\u{9f}' => self.put(&format!("\\u{code:04x}")),
                _ => self.put(character.encode_utf8(&mut [0; 4])),
            }
        }
        self.put("\"");
    }

    fn double(&mut self, name: &str, value: Option<f64>) {
        self.field(name, value, |writer, value| match value {
            f64::INFINITY => writer.put("inf"),
            f64::NEG_INFINITY => writer.put("-inf"),
            _ if value.is_nan() => writer.put("nan"),
            _ => write_float_signed_zero(writer.out, value),
        });
    }

    fn unsigned(&mut self, name: &str, value: Option<u64>) {
        self.field(name, value, |writer, value| write_integer(writer.out, value));
    }

    fn signed(&mut self, name: &str, value: Option<i64>) {
        self.field(name, value, |writer, value| write_signed_integer(writer.out, value));
    }

    // Fields are written in the order of the `.proto` definition, as Go prints them.

    fn metric(&mut self, metric: &Metric) {
        self.labels(&metric.label, self.escaping);
        self.message("gauge", metric.gauge, |writer, gauge| writer.double("value", gauge.value));
        self.message("counter", metric.counter.as_ref(), Self::counter);
        self.message("summary", metric.summary.as_deref(), Self::summary);
        self.message("untyped", metric.untyped, |writer, it| writer.double("value", it.value));
        self.message("histogram", metric.histogram.as_deref(), Self::histogram);
        self.signed("timestamp_ms", metric.timestamp_ms);
    }

    fn labels(&mut self, labels: &[LabelPair], escaping: Escaping) {
        self.messages("label", labels, |writer, label| {
            if let Some(name) = &label.name {
                writer.text("name", &escaping.escape_label(name));
            }
            if let Some(value) = &label.value {
                writer.text("value", value);
            }
        });
    }

    fn counter(&mut self, counter: &Counter) {
        self.double("value", counter.value);
        self.message("exemplar", counter.exemplar.as_deref(), Self::exemplar);
        self.message("created_timestamp", counter.created_timestamp, Self::time);
    }

    fn summary(&mut self, summary: &Summary) {
        self.unsigned("sample_count", summary.sample_count);
        self.double("sample_sum", summary.sample_sum);
        self.messages("quantile", &summary.quantile, |writer, quantile| {
            writer.double("quantile", quantile.quantile);
            writer.double("value", quantile.value);
        });
        self.message("created_timestamp", summary.created_timestamp, Self::time);
    }

    fn histogram(&mut self, histogram: &Histogram) {
        self.unsigned("sample_count", histogram.sample_count);
        self.double("sample_count_float", histogram.sample_count_float);
        self.double("sample_sum", histogram.sample_sum);
        self.messages("bucket", &histogram.bucket, Self::bucket);
        self.message("created_timestamp", histogram.created_timestamp, Self::time);
        self.signed("schema", histogram.schema.map(i64::from));
        self.double("zero_threshold", histogram.zero_threshold);
        self.unsigned("zero_count", histogram.zero_count);
        self.double("zero_count_float", histogram.zero_count_float);
        self.messages("negative_span", &histogram.negative_span, Self::span);
        self.each(&histogram.negative_delta, |out, it| out.signed("negative_delta", Some(*it)));
        self.each(&histogram.negative_count, |out, it| out.double("negative_count", Some(*it)));
        self.messages("positive_span", &histogram.positive_span, Self::span);
        self.each(&histogram.positive_delta, |out, it| out.signed("positive_delta", Some(*it)));
        self.each(&histogram.positive_count, |out, it| out.double("positive_count", Some(*it)));
        self.messages("exemplars", &histogram.exemplars, Self::exemplar);
    }

    fn bucket(&mut self, bucket: &Bucket) {
        self.unsigned("cumulative_count", bucket.cumulative_count);
        self.double("cumulative_count_float", bucket.cumulative_count_float);
        self.double("upper_bound", bucket.upper_bound);
        self.message("exemplar", bucket.exemplar.as_deref(), Self::exemplar);
    }

    fn span(&mut self, span: &BucketSpan) {
        self.signed("offset", span.offset.map(i64::from));
        self.unsigned("length", span.length.map(u64::from));
    }

    fn exemplar(&mut self, exemplar: &Exemplar) {
        self.labels(&exemplar.label, Escaping::AllowUtf8);
        self.double("value", exemplar.value);
        self.message("timestamp", exemplar.timestamp, Self::time);
    }

    fn time(&mut self, time: Timestamp) {
        // Both are proto3 fields, so zero is omitted.
        self.signed("seconds", Some(time.seconds).filter(|seconds| *seconds != 0));
        self.signed("nanos", Some(i64::from(time.nanos)).filter(|nanos| *nanos != 0));
    }
}

#[cfg(test)]
mod tests;
