//! The shape of a stored family: everything but its values (see [`super::packed`]).

use std::str::from_utf8;
use std::sync::Arc;

use super::footprint;
use super::labels::Labels;
use super::{Delimited, ShapeRef};
use crate::exposition::name::{is_legacy_label_name, is_legacy_metric_name};
use crate::exposition::wire::{Fields, MetricRef};
use crate::pb::client::MetricType;

/// Field number of `Metric.label`.
const METRIC_LABEL: u32 = 1;
/// A shared help text can outlive the shape whose memory includes it, so a longer one is not shared.
const SHARED_HELP_BYTES_MAX: usize = 1 << 10;

/// A validated shape. Groups with an equal shape share one, unless additions have made it large.
#[derive(Debug)]
pub(crate) struct Shape {
    pub(crate) name: Arc<str>,
    pub(crate) help: Arc<str>,
    labels: Box<[u8]>,
    pub(crate) series: u32,
    /// The shape's key in the table that shares it.
    pub(crate) hash: u32,
    pub(crate) kind: MetricType,
    standalone: bool,
    /// Whether the help text was allocated for this shape.
    owns_help: bool,
    /// Whether the metric name or an own label's name is outside the legacy character set.
    pub(crate) needs_escaping: bool,
}

impl Shape {
    /// Copies a shape; `None` unless its texts are UTF-8 and the labels of each series are sorted.
    /// Shares the allocations of `texts`, a name and a help text, where they are equal.
    pub(crate) fn new(
        shape: ShapeRef<'_>,
        hash: u32,
        texts: Option<(&Arc<str>, &Arc<str>)>,
    ) -> Option<Shape> {
        let shared = |text: &[u8], other: Option<&Arc<str>>| match other {
            Some(other) if other.as_bytes() == text => Some(Arc::clone(other)),
            _ if text.is_empty() => Some(Arc::default()),
            _ => from_utf8(text).ok().map(Arc::from),
        };
        let (name, help) = texts.unzip();
        let name = shared(shape.name, name)?;
        let help = shared(shape.help, help)?;
        let owns_help = Arc::strong_count(&help) == 1 || help.len() > SHARED_HELP_BYTES_MAX;
        let mut series = 0_u32;
        let mut is_legacy = is_legacy_metric_name(&name);
        let mut all_series = shape.series();
        for labels in &mut all_series {
            is_legacy &= check_labels(labels)?;
            series = series.checked_add(1)?;
        }
        let ShapeRef { kind, standalone, labels, .. } = shape;
        all_series.rest.is_empty().then(|| {
            let labels = labels.into();
            let needs_escaping = !is_legacy;
            Shape { name, help, labels, series, hash, kind, standalone, owns_help, needs_escaping }
        })
    }

    /// Gives a shape more series, whose labels have been validated as part of the shape `from`.
    /// `labels` are those of all `series`.
    pub(crate) fn extended(self, from: &Shape, labels: Vec<u8>, series: u32) -> Shape {
        let needs_escaping = self.needs_escaping || from.needs_escaping;
        Shape { labels: labels.into(), series, needs_escaping, ..self }
    }

    /// The help text, if other shapes may share it.
    pub(crate) fn shareable_help(&self) -> Option<&Arc<str>> {
        Some(&self.help).filter(|help| help.len() <= SHARED_HELP_BYTES_MAX)
    }

    /// Its memory, without the name.
    pub(crate) fn memory(&self) -> u64 {
        let help = if self.owns_help { footprint::shared(self.help.len()) } else { 0 };
        footprint::SHAPE_BYTES + footprint::allocation(self.labels.len()) + help
    }

    pub(crate) fn as_ref(&self) -> ShapeRef<'_> {
        let (name, help) = (self.name.as_bytes(), self.help.as_bytes());
        ShapeRef { kind: self.kind, standalone: self.standalone, name, help, labels: &self.labels }
    }

    /// Whether `values` has a well-formed value of this type for each series, and nothing else.
    pub(crate) fn fits(&self, values: &[u8]) -> bool {
        let mut values = Delimited { rest: values };
        let is_value = |_| values.next().is_some_and(|value| is_value_of(self.kind, value));
        (0..self.series).all(is_value) && values.rest.is_empty()
    }
}

/// Returns whether all label names are legacy; `None` unless the labels are well-formed and sorted.
fn check_labels(labels: &[u8]) -> Option<bool> {
    let mut labels = Labels { rest: labels };
    let mut before = None;
    let mut is_legacy = true;
    for label in &mut labels {
        from_utf8(label.value).ok()?;
        is_legacy &= is_legacy_label_name(from_utf8(label.name).ok()?);
        if before.replace(label.name) >= Some(label.name) {
            return None;
        }
    }
    labels.rest.is_empty().then_some(is_legacy)
}

/// Whether `value` is well-formed as the value fields of one series of this type.
#[inline]
pub(crate) fn is_value_of(kind: MetricType, value: &[u8]) -> bool {
    let metric = MetricRef::from_body(value);
    let mut fields = Fields::new(value);
    metric.bare_number(kind).is_some()
        || fields.all(|(number, _)| number != METRIC_LABEL)
            && fields.is_at_end()
            && metric.value(kind).is_some()
}
