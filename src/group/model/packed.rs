//! Packed families: the compact form of a push, with what rarely changes apart from the values.
//!
//! A family's *shape* is its type, name, help text and the own labels of its series (see
//! [`super::labels`]). Most pushes repeat the shapes of their group, and many groups have equal shapes.
//! With `[x]` for `x` after its length as a varint:
//!
//! ```text
//! shapes   for each family: type byte, [name], [help], [for each series: [own labels]]
//! values   for each family: [for each series: [the fields of its Metric that follow the labels]]
//! ```
//!
//! Log entries and state items of format 4 hold these bytes.

use bytes::Bytes;

use super::footprint::Size;
use super::labels::{Labels, merge, strip};
use super::{GroupingKey, Note, decode_kind, kind_number};
use crate::exposition::wire::{
    METRIC_KEY, MetricsIter, put_delimited, put_varint, take_delimited, varint_len,
};
use crate::pb::client::MetricType;

/// Set in the type byte if the series imply no labels. No request leads to that, but a
/// [`crate::group::change::PushedFamily`] may have any labels.
const STANDALONE: u8 = 0x80;

/// The families of a push in packed form, sorted by name.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct PackedFamilies {
    pub(crate) shapes: Bytes,
    pub(crate) values: Bytes,
    series: usize,
    families: usize,
}

/// A borrowed shape. Its texts and labels are not validated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShapeRef<'a> {
    pub(crate) kind: MetricType,
    /// Whether the series have only their own labels.
    pub(crate) standalone: bool,
    pub(crate) name: &'a [u8],
    pub(crate) help: &'a [u8],
    /// The own labels of each series, length-delimited.
    pub(crate) labels: &'a [u8],
}

/// One packed family.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FamilyRef<'a> {
    pub(crate) shape: ShapeRef<'a>,
    /// The value fields of each series, length-delimited.
    pub(crate) values: &'a [u8],
}

impl PackedFamilies {
    /// Wraps the two encoded parts, without validating them.
    pub(crate) fn new(shapes: Bytes, values: Bytes) -> PackedFamilies {
        let counts = Delimited { rest: &values }.map(|rest| Delimited { rest }.count());
        let (families, series) =
            counts.fold((0, 0), |(families, sum), it| (families + 1, sum + it));
        PackedFamilies { shapes, values, series, families }
    }

    pub(crate) fn size(&self, key: &GroupingKey) -> Size {
        Size {
            families: self.families as u64,
            series: self.series as u64,
            packed: (self.shapes.len() + self.values.len()) as u64,
            unpacked: self.unpacked_len(key) as u64,
        }
    }

    /// Estimates the length of the families with all labels of the group `key`; never much too low.
    pub(crate) fn unpacked_len(&self, key: &GroupingKey) -> usize {
        /// The keys and lengths that a series, or a family of one series, has only when it is unpacked.
        const FRAMING_BYTES: usize = 8;
        let added = self.series.saturating_mul(key.implied_labels().len() + FRAMING_BYTES);
        added.saturating_add(self.shapes.len() + self.values.len())
    }

    /// The families in order; `None` if the bytes are malformed.
    pub(crate) fn list(&self) -> Option<Vec<FamilyRef<'_>>> {
        // A vector that grows costs more than counting.
        let mut families = Vec::with_capacity(Delimited { rest: &self.values }.count());
        let mut shapes = &*self.shapes;
        let mut values = Delimited { rest: &self.values };
        while let Some((first, rest)) = shapes.split_first() {
            let kind = decode_kind((first & !STANDALONE).into())?;
            let standalone = first & STANDALONE != 0;
            let (name, rest) = take_delimited(rest)?;
            let (help, rest) = take_delimited(rest)?;
            let (labels, rest) = take_delimited(rest)?;
            let shape = ShapeRef { kind, standalone, name, help, labels };
            families.push(FamilyRef { shape, values: values.next()? });
            shapes = rest;
        }
        values.rest.is_empty().then_some(families)
    }
}

impl<'a> ShapeRef<'a> {
    /// The labels that the group with this key implies for these series.
    pub(crate) fn implied<'k>(&self, key: &'k GroupingKey) -> &'k [u8] {
        if self.standalone { &[] } else { key.implied_labels() }
    }

    /// The own labels of each series.
    #[inline]
    pub(crate) fn series(&self) -> Delimited<'a> {
        Delimited { rest: self.labels }
    }
}

impl<'a> FamilyRef<'a> {
    /// The own labels and the value fields of each series, without its note.
    #[inline]
    pub(crate) fn series(&self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> + use<'a> {
        self.shape.series().zip(Delimited { rest: self.values }.map(|it| Note::split(it).1))
    }

    /// The series as encoded metrics (see [`crate::exposition::wire`]), with all their labels.
    pub(crate) fn unpack(&self, key: &GroupingKey) -> Vec<u8> {
        let mut metrics = Vec::with_capacity(self.metrics_len(key));
        self.unpack_into(key, &mut metrics);
        metrics
    }

    /// Like [`FamilyRef::unpack`], but appends to `out`.
    pub(crate) fn unpack_into(&self, key: &GroupingKey, out: &mut Vec<u8>) {
        let implied = self.shape.implied(key);
        for series in self.series() {
            unpack_series(series, implied, out);
        }
    }

    /// The length of what [`FamilyRef::unpack`] returns.
    pub(crate) fn metrics_len(&self, key: &GroupingKey) -> usize {
        self.series().map(|series| series_len(series, self.shape.implied(key))).sum()
    }
}

/// The length of what [`unpack_series`] appends.
#[inline]
pub(super) fn series_len((own, value): (&[u8], &[u8]), implied: &[u8]) -> usize {
    let mut len = value.len();
    merge(own, implied, |label| len += label.field.len());
    1 + varint_len(len) + len
}

/// Appends one series, given its own labels and its value, as an encoded metric.
#[inline]
pub(crate) fn unpack_series((own, value): (&[u8], &[u8]), implied: &[u8], out: &mut Vec<u8>) {
    // The length is known beforehand, unless an own label replaces an implied one.
    let start = out.len();
    let len = own.len() + implied.len() + value.len();
    out.push(METRIC_KEY);
    put_varint(out, len);
    let body = out.len();
    merge(own, implied, |label| out.extend_from_slice(label.field));
    out.extend_from_slice(value);
    if out.len() - body != len {
        let mut prefix = Vec::new();
        put_varint(&mut prefix, out.len() - body);
        out.splice(start + 1..body, prefix);
    }
}

/// Iterates over length-delimited byte strings.
#[derive(Debug, Clone, Default)]
pub(crate) struct Delimited<'a> {
    /// The unread bytes.
    pub(crate) rest: &'a [u8],
}

impl<'a> Iterator for Delimited<'a> {
    type Item = &'a [u8];

    #[inline]
    fn next(&mut self) -> Option<&'a [u8]> {
        let (item, rest) = take_delimited(self.rest)?;
        self.rest = rest;
        Some(item)
    }
}

/// Builds [`PackedFamilies`] from families that are added in the order of their names.
#[derive(Debug, Default)]
pub(crate) struct Packer {
    shapes: Vec<u8>,
    values: Vec<u8>,
}

impl Packer {
    /// A packer with capacity for these many bytes of shapes and values.
    pub(crate) fn with_capacity(shapes: usize, values: usize) -> Packer {
        Packer { shapes: Vec::with_capacity(shapes), values: Vec::with_capacity(values) }
    }

    /// Adds a packed family.
    #[inline]
    pub(crate) fn add(&mut self, FamilyRef { shape, values }: FamilyRef<'_>) {
        let kind = u8::try_from(kind_number(shape.kind)).unwrap_or_default();
        self.shapes.push(if shape.standalone { kind | STANDALONE } else { kind });
        for part in [shape.name, shape.help, shape.labels] {
            put_delimited(&mut self.shapes, part);
        }
        put_delimited(&mut self.values, values);
    }

    /// Adds a family of encoded metrics that have all their labels; `None` if they are malformed.
    pub(crate) fn add_metrics(
        &mut self,
        key: &GroupingKey,
        (name, help, kind): (&str, &str, MetricType),
        metrics: &[u8],
    ) -> Option<()> {
        let stripped = split_metrics(metrics, Some(key.implied_labels()));
        let standalone = stripped.is_none();
        let (labels, values) = stripped.or_else(|| split_metrics(metrics, None))?;
        let (name, help) = (name.as_bytes(), help.as_bytes());
        let shape = ShapeRef { kind, standalone, name, help, labels: &labels };
        self.add(FamilyRef { shape, values: &values });
        Some(())
    }

    pub(crate) fn finish(self) -> PackedFamilies {
        PackedFamilies::new(self.shapes.into(), self.values.into())
    }
}

/// Splits encoded metrics into their labels, without the `implied` ones, and their values.
fn split_metrics(metrics: &[u8], implied: Option<&[u8]>) -> Option<(Vec<u8>, Vec<u8>)> {
    let mut labels = Vec::new();
    let mut values = Vec::new();
    let mut own = Vec::new();
    let mut metrics = MetricsIter::new(metrics);
    for metric in &mut metrics {
        let mut fields = Labels { rest: metric.body() };
        fields.by_ref().for_each(drop);
        let all = metric.body().get(..metric.body().len() - fields.rest.len())?;
        own.clear();
        match implied {
            Some(implied) => strip(all, implied, &mut own).then_some(())?,
            None => own.extend_from_slice(all),
        }
        put_delimited(&mut labels, &own);
        put_delimited(&mut values, fields.rest);
    }
    metrics.is_at_end().then_some((labels, values))
}
