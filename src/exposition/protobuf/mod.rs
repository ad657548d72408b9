//! Delimited protobuf: a stream of `MetricFamily` messages, each prefixed with a varint length.
//!
//! A scrape writes each family's header and then copies its stored metrics (see
//! [`crate::exposition::wire`]). Metrics are re-encoded only if a label name needs escaping, or as
//! `histograms` describes.

pub(crate) mod histograms;
mod parse;

use std::borrow::Cow;

use prost::encoding::{encode_varint, encoded_len_varint, message};

pub(crate) use self::parse::parse_protobuf;
use crate::exposition::name::Escaping;
use crate::exposition::prototext::FamilyHeader;
use crate::exposition::wire::{Fields, MetricRef, MetricsIter, put_delimited, write_metric};
use crate::pb::client::LabelPair;
pub(super) use parse::{count_parts, parse_protobuf_metered};

/// Encoded keys of the fields of `MetricFamily`.
const NAME_KEY: u8 = 0x0a;
const HELP_KEY: u8 = 0x12;
const TYPE_KEY: u8 = 0x18;
/// Field number of `Metric.label`, and its encoded key.
const METRIC_LABEL: u32 = 1;
const LABEL_KEY: u8 = 0x0a;

/// Writes one delimited family of stored metrics, its names escaped.
pub(crate) fn write_delimited(
    out: &mut Vec<u8>,
    header: FamilyHeader<'_>,
    metrics: &[u8],
    escaping: Escaping,
) {
    let metrics = escape_metrics(metrics, escaping);
    write_delimited_header(out, header, metrics.len(), escaping);
    out.extend_from_slice(&metrics);
}

/// Writes the length prefix and header of a delimited family. The caller then appends
/// `metrics_bytes` bytes of stored metrics, already escaped.
pub(crate) fn write_delimited_header(
    out: &mut Vec<u8>,
    header: FamilyHeader<'_>,
    metrics_bytes: usize,
    escaping: Escaping,
) {
    let name = escaping.escape(header.name);
    let kind = u64::from(i32::from(header.kind).cast_unsigned());
    let mut length = text_field_len(&name) + 1 + encoded_len_varint(kind) + metrics_bytes;
    if !header.help.is_empty() {
        length += text_field_len(header.help);
    }
    encode_varint(length as u64, out);
    write_text_field(out, NAME_KEY, &name);
    if !header.help.is_empty() {
        write_text_field(out, HELP_KEY, header.help);
    }
    out.push(TYPE_KEY);
    encode_varint(kind, out);
}

fn text_field_len(text: &str) -> usize {
    1 + encoded_len_varint(text.len() as u64) + text.len()
}

fn write_text_field(out: &mut Vec<u8>, key: u8, text: &str) {
    out.push(key);
    put_delimited(out, text.as_bytes());
}

/// Stored metrics with their label names escaped.
pub(crate) fn escape_metrics(metrics: &[u8], escaping: Escaping) -> Cow<'_, [u8]> {
    let changes = MetricsIter::new(metrics)
        .any(|metric| metric.labels().any(|(name, _)| escaping.changes_label(name)));
    if !changes {
        return Cow::Borrowed(metrics);
    }
    let mut out = Vec::with_capacity(metrics.len());
    let mut body = Vec::new();
    for metric in MetricsIter::new(metrics) {
        body.clear();
        escape_metric(&mut body, metric, escaping);
        write_metric(&mut out, &body);
    }
    Cow::Owned(out)
}

/// Copies the fields of an encoded metric, escaping its label names.
fn escape_metric(out: &mut Vec<u8>, metric: MetricRef<'_>, escaping: Escaping) {
    let mut labels = metric.labels();
    let mut fields = Fields::new(metric.body());
    while let Some((number, _, field)) = fields.next_encoded() {
        let label = if number == METRIC_LABEL { labels.next() } else { None };
        match label.filter(|(name, _)| escaping.changes_label(name)) {
            Some((name, value)) => {
                let name = Some(escaping.escape_label(name).into_owned());
                let pair = LabelPair { name, value: Some(value.to_owned()) };
                message::encode(METRIC_LABEL, &pair, out);
            }
            None => out.extend_from_slice(field),
        }
    }
}

#[cfg(test)]
mod tests;
