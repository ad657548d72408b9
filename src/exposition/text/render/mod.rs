//! Renders stored families as text.
//!
//! A family is a header and its samples. The caller selects and sorts the families.

use std::borrow::Cow;
use std::ops::Range;

use crate::exposition::float::{write_float, write_signed_integer};
use crate::exposition::name::{Escaping, is_legacy_label_name, is_legacy_metric_name};
use crate::exposition::wire::{MetricRef, MetricsIter};
use crate::pb::client::MetricType;

/// Writes the `# HELP` line, if there is help, and the `# TYPE` line.
pub(crate) fn write_header(
    out: &mut Vec<u8>,
    name: &str,
    help: &str,
    kind: MetricType,
    escaping: Escaping,
) {
    write_help(out, name, help, escaping);
    out.extend_from_slice(b"# TYPE ");
    write_family_name(out, name, escaping);
    out.push(b' ');
    out.extend_from_slice(kind_word(kind).as_bytes());
    out.push(b'\n');
}

pub(crate) fn write_help(out: &mut Vec<u8>, name: &str, help: &str, escaping: Escaping) {
    if !help.is_empty() {
        out.extend_from_slice(b"# HELP ");
        write_family_name(out, name, escaping);
        out.push(b' ');
        write_escaped_help(out, help);
        out.push(b'\n');
    }
}

/// The type name for a `# TYPE` line. The format has no gauge histograms; they become histograms.
pub(crate) fn kind_word(kind: MetricType) -> &'static str {
    match kind {
        MetricType::Counter => "counter",
        MetricType::Gauge => "gauge",
        MetricType::Summary => "summary",
        MetricType::Untyped => "untyped",
        MetricType::Histogram | MetricType::GaugeHistogram => "histogram",
    }
}

/// Writes the sample lines of stored metrics (see [`crate::exposition::wire`]) in stored order.
///
/// A metric without a value of the family's kind has no line.
pub(crate) fn write_samples(
    out: &mut Vec<u8>,
    name: &str,
    kind: MetricType,
    metrics: &[u8],
    escaping: Escaping,
) {
    let writer = SampleWriter::new(name, kind, escaping);
    for metric in MetricsIter::new(metrics) {
        writer.write(out, metric, |labels| {
            for (name, value) in metric.labels() {
                labels.write(name.as_bytes(), value.as_bytes(), is_legacy_label_name(name));
            }
        });
    }
}

/// A buffer that may pass on its content, and so become empty, each time that it is asked for.
pub(crate) trait Output {
    fn buffer(&mut self) -> &mut Vec<u8>;

    /// Whether further output is discarded.
    fn is_aborted(&self) -> bool {
        false
    }
}

impl Output for Vec<u8> {
    fn buffer(&mut self) -> &mut Vec<u8> {
        self
    }
}

/// Writes the sample lines of one family.
pub(crate) struct SampleWriter<'a> {
    name: Cow<'a, str>,
    /// Whether the name must be quoted inside the braces.
    quoted: bool,
    pub(crate) kind: MetricType,
    escaping: Escaping,
}

impl<'a> SampleWriter<'a> {
    pub(crate) fn new(name: &'a str, kind: MetricType, escaping: Escaping) -> Self {
        let name = escaping.escape(name);
        SampleWriter { quoted: !is_legacy_metric_name(&name), name, kind, escaping }
    }

    /// Writes the lines for the value of `metric`, with the labels that `labels` writes.
    #[inline]
    pub(crate) fn write(
        &self,
        out: &mut impl Output,
        metric: MetricRef<'_>,
        labels: impl Fn(&mut LabelWriter<'_>),
    ) {
        let (Some(value), timestamp_ms) = metric.value_and_timestamp(self.kind) else { return };
        let mut lines =
            Lines { out, family: self, write_labels: labels, timestamp_ms, labels: None };
        value.for_each_sample(|suffix, bound, value| lines.write(suffix, bound, value));
    }
}

/// Writes the labels of one line.
pub(crate) struct LabelWriter<'a> {
    out: &'a mut Vec<u8>,
    /// The byte before the next label.
    separator: u8,
    escaping: Escaping,
}

impl LabelWriter<'_> {
    /// Writes a label in UTF-8. `is_legacy` may be true only if the name is in the legacy character set.
    #[inline]
    pub(crate) fn write(&mut self, name: &[u8], value: &[u8], is_legacy: bool) {
        self.out.push(std::mem::replace(&mut self.separator, b','));
        if is_legacy {
            self.out.extend_from_slice(name);
        } else {
            let name = String::from_utf8_lossy(name);
            let name = self.escaping.escape_label(&name);
            write_name(self.out, &name, is_legacy_label_name(&name));
        }
        self.out.extend_from_slice(b"=\"");
        write_escaped_value(self.out, value);
        self.out.push(b'"');
    }
}

/// Writes the lines of one metric.
struct Lines<'a, O, L> {
    out: &'a mut O,
    family: &'a SampleWriter<'a>,
    write_labels: L,
    timestamp_ms: Option<i64>,
    /// The range of `out` that holds this metric's rendered labels; later lines copy it.
    labels: Option<Range<usize>>,
}

impl<O: Output, L: Fn(&mut LabelWriter<'_>)> Lines<'_, O, L> {
    /// Writes one sample line; `bound` is its `quantile` or `le` label.
    fn write(&mut self, suffix: &str, bound: Option<(&str, f64)>, value: f64) {
        let out = self.out.buffer();
        let has_earlier_lines = !out.is_empty();
        let mut separator = b'{';
        if self.family.quoted {
            out.extend_from_slice(b"{\"");
            write_escaped_value(out, self.family.name.as_bytes());
            out.extend_from_slice(suffix.as_bytes());
            out.push(b'"');
            separator = b',';
        } else {
            out.extend_from_slice(self.family.name.as_bytes());
            if !suffix.is_empty() {
                out.extend_from_slice(suffix.as_bytes());
            }
        }
        let start = out.len();
        match self.labels.clone().filter(|_| has_earlier_lines) {
            Some(labels) => out.extend_from_within(labels),
            None => (self.write_labels)(&mut LabelWriter {
                out,
                separator,
                escaping: self.family.escaping,
            }),
        }
        self.labels = Some(start..out.len());
        if out.len() > start {
            separator = b',';
        }
        if let Some((label, bound)) = bound {
            out.push(separator);
            out.extend_from_slice(label.as_bytes());
            out.extend_from_slice(b"=\"");
            write_float(out, bound);
            out.push(b'"');
            separator = b',';
        }
        if separator == b',' {
            out.push(b'}');
        }
        out.push(b' ');
        write_float(out, value);
        if let Some(timestamp_ms) = self.timestamp_ms {
            out.push(b' ');
            write_signed_integer(out, timestamp_ms);
        }
        out.push(b'\n');
    }
}

/// Writes a family name, quoted if it is outside the legacy character set after escaping.
fn write_family_name(out: &mut Vec<u8>, name: &str, escaping: Escaping) {
    let name = escaping.escape(name);
    write_name(out, &name, is_legacy_metric_name(&name));
}

fn write_name(out: &mut Vec<u8>, name: &str, is_legacy: bool) {
    if is_legacy {
        out.extend_from_slice(name.as_bytes());
    } else {
        out.push(b'"');
        write_escaped_value(out, name.as_bytes());
        out.push(b'"');
    }
}

/// Writes a label value or quoted name: backslash, quote and newline are escaped, nothing else.
#[inline]
fn write_escaped_value(out: &mut Vec<u8>, text: &[u8]) {
    // Most values are short, and a branch-free loop checks them faster than a call to a search.
    if !text.iter().fold(false, |found, byte| found | matches!(byte, b'\\' | b'"' | b'\n')) {
        return out.extend_from_slice(text);
    }
    write_escaped(out, text, |rest| memchr::memchr3(b'\\', b'"', b'\n', rest));
}

fn write_escaped_help(out: &mut Vec<u8>, text: &str) {
    write_escaped(out, text.as_bytes(), |rest| memchr::memchr2(b'\\', b'\n', rest));
}

fn write_escaped(out: &mut Vec<u8>, mut rest: &[u8], find: impl Fn(&[u8]) -> Option<usize>) {
    while let Some((plain, [special, after @ ..])) =
        find(rest).and_then(|at| rest.split_at_checked(at))
    {
        out.extend_from_slice(plain);
        out.push(b'\\');
        out.push(if *special == b'\n' { b'n' } else { *special });
        rest = after;
    }
    out.extend_from_slice(rest);
}

#[cfg(test)]
mod tests;
