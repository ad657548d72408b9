//! The protobuf text format, used for two scrape encodings and for metrics in error messages.
//!
//! Go randomizes the whitespace of this format per build, so that clients cannot rely on it. Here
//! it is fixed: fields are separated by one space in scrapes and by two in error messages.

use prost_types::Timestamp;

use crate::exposition::float::{write_float_signed_zero, write_integer, write_signed_integer};
use crate::exposition::name::Escaping;
use crate::pb::client::{
    Bucket, BucketSpan, Exemplar, Histogram, LabelPair, Metric, MetricType, Summary,
};

/// How the fields of a message are laid out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// One line per field.
    Multiline,
    /// One line per family, one space between fields.
    Compact,
    /// One line, two spaces between fields, as in the Pushgateway's error messages.
    Wide,
}

/// The metadata of a metric family.
#[derive(Debug, Clone, Copy)]
pub struct FamilyHeader<'a> {
    /// The family's name, not escaped.
    pub name: &'a str,
    /// The help text; empty means none.
    pub help: &'a str,
    /// The metric type.
    pub kind: MetricType,
}

/// Writes the header of a family. The caller then writes the metrics and the final newline.
pub fn write_header(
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
    writer.word("type", header.kind.as_str_name());
}

/// Writes one stored metric of the family whose header was written before.
pub fn write_metric(out: &mut Vec<u8>, layout: Layout, metric: &Metric, escaping: Escaping) {
    let mut writer = Writer { is_first: false, ..Writer::new(out, layout, escaping) };
    writer.message("metric", |writer| writer.metric(metric));
}

/// Formats a metric for an error message: `{ label:{name:"job"  value:"j"}  untyped:{value:2}}`.
/// Output stops shortly after `bytes_max` bytes, and only that prefix is exact: the full text of a
/// metric from a small push can exceed the available memory.
pub fn dump(metric: &Metric, bytes_max: usize) -> String {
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

    /// Calls `write` for each part, until `bytes_max` is reached.
    fn each<T>(&mut self, parts: &[T], mut write: impl FnMut(&mut Writer<'a>, &T)) {
        for part in parts {
            if self.remaining() == 0 {
                return;
            }
            write(self, part);
        }
    }

    /// Starts a field: writes the indentation or separator, the name and the colon.
    fn begin(&mut self, field: &str) {
        let separator: &[u8] = match self.layout {
            Layout::Multiline => {
                self.indent();
                b""
            }
            _ if self.is_first => b"",
            Layout::Compact => b" ",
            Layout::Wide => b"  ",
        };
        self.out.extend_from_slice(separator);
        self.out.extend_from_slice(field.as_bytes());
        self.out.push(b':');
        if self.layout == Layout::Multiline {
            self.out.push(b' ');
        }
        self.is_first = false;
    }

    fn end(&mut self) {
        if self.layout == Layout::Multiline {
            self.out.push(b'\n');
        }
    }

    fn indent(&mut self) {
        self.out.extend(std::iter::repeat_n(b' ', 2 * self.depth));
    }

    fn message(&mut self, field: &str, write: impl FnOnce(&mut Writer<'_>)) {
        self.begin(field);
        self.out.push(b'{');
        let opened_at = self.out.len();
        self.end();
        let content_at = self.out.len();
        let (layout, escaping, depth) = (self.layout, self.escaping, self.depth + 1);
        let (out, bytes_max) = (&mut *self.out, self.bytes_max);
        write(&mut Writer { out, layout, escaping, depth, is_first: true, bytes_max });
        if self.out.len() == content_at {
            self.out.truncate(opened_at);
        } else if self.layout == Layout::Multiline {
            self.indent();
        }
        self.out.push(b'}');
        self.end();
    }

    /// Writes a field with an unquoted value, such as an enum variant.
    fn word(&mut self, field: &str, word: &str) {
        self.begin(field);
        self.out.extend_from_slice(word.as_bytes());
        self.end();
    }

    fn text(&mut self, field: &str, text: &str) {
        self.begin(field);
        // Escaping never shortens a character, so truncating first is safe.
        let end = text.floor_char_boundary(self.remaining().min(text.len()));
        write_string(self.out, text.get(..end).unwrap_or_default());
        self.end();
    }

    fn double(&mut self, field: &str, value: Option<f64>) {
        let Some(value) = value else { return };
        self.begin(field);
        if value.is_nan() {
            self.out.extend_from_slice(b"nan");
        } else if value.is_infinite() {
            self.out.extend_from_slice(if value > 0.0 { b"inf" } else { b"-inf" });
        } else {
            write_float_signed_zero(self.out, value);
        }
        self.end();
    }

    fn unsigned(&mut self, field: &str, value: Option<u64>) {
        let Some(value) = value else { return };
        self.begin(field);
        write_integer(self.out, value);
        self.end();
    }

    fn signed(&mut self, field: &str, value: Option<i64>) {
        let Some(value) = value else { return };
        self.begin(field);
        write_signed_integer(self.out, value);
        self.end();
    }

    // Fields are written in the order of the `.proto` definition, as Go prints them.

    fn metric(&mut self, metric: &Metric) {
        let escaping = self.escaping;
        self.each(&metric.label, |writer, label| {
            writer.message("label", |writer| writer.label(label, escaping));
        });
        if let Some(gauge) = &metric.gauge {
            self.message("gauge", |writer| writer.double("value", gauge.value));
        }
        if let Some(counter) = &metric.counter {
            self.message("counter", |writer| {
                writer.double("value", counter.value);
                if let Some(exemplar) = counter.exemplar.as_ref() {
                    writer.message("exemplar", |writer| writer.exemplar(exemplar));
                }
                writer.time("created_timestamp", counter.created_timestamp.as_ref());
            });
        }
        if let Some(summary) = &metric.summary {
            self.message("summary", |writer| writer.summary(summary));
        }
        if let Some(untyped) = &metric.untyped {
            self.message("untyped", |writer| writer.double("value", untyped.value));
        }
        if let Some(histogram) = &metric.histogram {
            self.message("histogram", |writer| writer.histogram(histogram));
        }
        self.signed("timestamp_ms", metric.timestamp_ms);
    }

    fn label(&mut self, label: &LabelPair, escaping: Escaping) {
        if let Some(name) = &label.name {
            self.text("name", &escaping.escape_label(name));
        }
        if let Some(value) = &label.value {
            self.text("value", value);
        }
    }

    fn summary(&mut self, summary: &Summary) {
        self.unsigned("sample_count", summary.sample_count);
        self.double("sample_sum", summary.sample_sum);
        self.each(&summary.quantile, |writer, quantile| {
            writer.message("quantile", |writer| {
                writer.double("quantile", quantile.quantile);
                writer.double("value", quantile.value);
            });
        });
        self.time("created_timestamp", summary.created_timestamp.as_ref());
    }

    fn histogram(&mut self, histogram: &Histogram) {
        self.unsigned("sample_count", histogram.sample_count);
        self.double("sample_count_float", histogram.sample_count_float);
        self.double("sample_sum", histogram.sample_sum);
        self.each(&histogram.bucket, |writer, bucket| {
            writer.message("bucket", |writer| writer.bucket(bucket));
        });
        self.time("created_timestamp", histogram.created_timestamp.as_ref());
        self.signed("schema", histogram.schema.map(i64::from));
        self.double("zero_threshold", histogram.zero_threshold);
        self.unsigned("zero_count", histogram.zero_count);
        self.double("zero_count_float", histogram.zero_count_float);
        self.spans("negative_span", &histogram.negative_span);
        self.each(&histogram.negative_delta, |writer, delta| {
            writer.signed("negative_delta", Some(*delta));
        });
        self.each(&histogram.negative_count, |writer, count| {
            writer.double("negative_count", Some(*count));
        });
        self.spans("positive_span", &histogram.positive_span);
        self.each(&histogram.positive_delta, |writer, delta| {
            writer.signed("positive_delta", Some(*delta));
        });
        self.each(&histogram.positive_count, |writer, count| {
            writer.double("positive_count", Some(*count));
        });
        self.each(&histogram.exemplars, |writer, exemplar| {
            writer.message("exemplars", |writer| writer.exemplar(exemplar));
        });
    }

    fn bucket(&mut self, bucket: &Bucket) {
        self.unsigned("cumulative_count", bucket.cumulative_count);
        self.double("cumulative_count_float", bucket.cumulative_count_float);
        self.double("upper_bound", bucket.upper_bound);
        if let Some(exemplar) = bucket.exemplar.as_ref() {
            self.message("exemplar", |writer| writer.exemplar(exemplar));
        }
    }

    fn spans(&mut self, field: &str, spans: &[BucketSpan]) {
        self.each(spans, |writer, span| {
            writer.message(field, |writer| {
                writer.signed("offset", span.offset.map(i64::from));
                writer.unsigned("length", span.length.map(u64::from));
            });
        });
    }

    fn exemplar(&mut self, exemplar: &Exemplar) {
        self.each(&exemplar.label, |writer, label| {
            writer.message("label", |writer| writer.label(label, Escaping::AllowUtf8));
        });
        self.double("value", exemplar.value);
        self.time("timestamp", exemplar.timestamp.as_ref());
    }

    fn time(&mut self, field: &str, time: Option<&Timestamp>) {
        let Some(time) = time else { return };
        self.message(field, |writer| {
            // Both are proto3 fields, so zero is omitted.
            writer.signed("seconds", Some(time.seconds).filter(|seconds| *seconds != 0));
            writer.signed("nanos", Some(i64::from(time.nanos)).filter(|nanos| *nanos != 0));
        });
    }
}

/// Writes a quoted string: control characters escaped, other text as it is.
fn write_string(out: &mut Vec<u8>, text: &str) {
    out.push(b'"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend_from_slice(&[b'\\', u8::try_from(character).unwrap_or(b'?')]),
            '\n' => out.extend_from_slice(b"\\n"),
            '\r' => out.extend_from_slice(b"\\r"),
            '\t' => out.extend_from_slice(b"\\t"),
            '\0'..='\x1f' | '\x7f' => write_hex(out, "\\x", u32::from(character), 2),
            '\u{80}'..='\u{9f}' => write_hex(out, "\\u", u32::from(character), 4),
            _ => out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    out.push(b'"');
}

fn write_hex(out: &mut Vec<u8>, prefix: &str, code: u32, digits: usize) {
    out.extend_from_slice(format!("{prefix}{code:0digits$x}").as_bytes());
}

#[cfg(test)]
mod tests;
