//! Checks the series of each family, sorts them, and packs them.

use std::cmp::Ordering;
use std::ops::Range;

use prost::encoding::message::encode;

use super::layout::Layout;
use super::rules::{PushRules, SeriesError};
use super::{bounds, names, native};
use crate::exposition::flat::{Family, FlatBody, Label, Series, Value, encode_number};
use crate::exposition::name::bound_label;
use crate::exposition::wire::{put_delimited, put_varint};
use crate::group::model::labels::{compare_names, label_len, put_label};
use crate::group::model::{FamilyRef, GroupingKey, Packer, Reasons, ShapeRef, metric_reason};
use crate::pb::client::{Metric, MetricType};

/// The first capacity of a buffer, which is enough for most families.
const FIRST_BYTES: usize = 1024;

/// Changes a series, given with its labels, before it is checked. Returns a note to keep with it.
pub(super) type Prepare<'f, T> =
    &'f dyn Fn(&mut Series, &mut [Label<'_>]) -> Result<T, SeriesError>;

/// The most memory that sorting a family takes, given its number of series and of pushed labels.
pub(super) fn sorting_bytes(key: &GroupingKey, series: usize, pushed_labels: usize) -> usize {
    let labels = pushed_labels + series * (key.labels().len() + 1);
    2 * series * size_of::<Row<u8>>() + 2 * labels * size_of::<(Label<'_>, bool)>()
}

/// Packs the families of one push. Its lists are reused between families.
pub(super) struct Packing<'p, 'a, T> {
    body: &'p mut FlatBody<'a>,
    rules: &'p PushRules<'p>,
    layout: Layout<'p>,
    rows: Vec<Row<T>>,
    /// The labels that each row has in its group, sorted by name, and whether each is its own.
    labels: Vec<(Label<'p>, bool)>,
    values: Vec<u8>,
    /// The two parts of a packed family.
    packed: [Vec<u8>; 2],
    /// The notes of all packed series.
    pub(super) notes: Vec<T>,
}

/// A valid series.
struct Row<T> {
    /// Its index in the pushed family.
    at: usize,
    /// Ranges of the lists in [`Packing`].
    labels: Range<usize>,
    value: Range<usize>,
    note: T,
}

impl<'p, 'a, T: Copy> Packing<'p, 'a, T> {
    pub(super) fn new(
        key: &'p GroupingKey,
        body: &'p mut FlatBody<'a>,
        rules: &'p PushRules<'p>,
    ) -> Self {
        let has_utf8_names = body.has_utf8_names || key.needs_escaping();
        Packing {
            body,
            rules,
            layout: Layout::new(key, rules.labels_max, has_utf8_names),
            rows: Vec::new(),
            labels: Vec::with_capacity(FIRST_BYTES / size_of::<Label<'_>>()),
            values: Vec::with_capacity(FIRST_BYTES),
            packed: [(); 2].map(|()| Vec::with_capacity(FIRST_BYTES)),
            notes: Vec::new(),
        }
    }

    /// Adds a family to `packer`, or its errors to `reasons`, in the order of the push.
    pub(super) fn add(
        &mut self,
        family: &mut Family<'_>,
        packer: &mut Packer,
        reasons: &mut Reasons,
        prepare: Prepare<'_, T>,
    ) {
        let Family { name, help, .. } = *family;
        let kind = family.kind();
        let name_error = || self.body.has_utf8_names.then(|| names::metric_name_error(name))?;
        if let Some(reason) = self.rules.collision(name, kind).or_else(name_error) {
            return reasons.add(|| reason);
        }
        self.rows.clear();
        self.rows.reserve(family.series.len());
        self.labels.clear();
        self.values.clear();
        let mut errors = Vec::new();
        for (at, series) in family.series.iter_mut().enumerate() {
            let pushed = self.body.labels.get_mut(series.labels.clone()).unwrap_or_default();
            let note = prepare(series, pushed);
            let first = self.labels.len();
            self.labels.extend(self.layout.merge(self.body.labels_of(series), bound_label(kind)));
            let labels = first..self.labels.len();
            let start = self.values.len();
            match note.and_then(|note| self.check(kind, &series.value).map(|()| note)) {
                Ok(note) => {
                    self.rows.push(Row { at, labels, value: start..self.values.len(), note });
                }
                Err(error) => errors.push((at, labels, error)),
            }
        }
        self.sort_rows(|row| errors.push((row.at, row.labels.clone(), SeriesError::Repeated)));
        if errors.is_empty() {
            let [labels, values] = self.encode_rows();
            let (name, help) = (name.as_bytes(), help.unwrap_or_default().as_bytes());
            let shape = ShapeRef { kind, standalone: false, name, help, labels };
            return packer.add(FamilyRef { shape, values });
        }
        errors.sort_by_key(|(at, ..)| *at);
        for (at, labels, error) in errors {
            let Some(Series { value, .. }) = family.series.get(at) else { continue };
            reasons.add(|| {
                let label = part(&self.labels, &labels).iter().map(|it| it.0.to_pair()).collect();
                let metric = Metric { label, ..value.clone().into_metric() };
                metric_reason(name, &metric, &error.to_string())
            });
        }
    }

    /// Checks the series whose labels were just merged, and encodes its value.
    #[inline]
    fn check(&mut self, kind: MetricType, value: &Value) -> Result<(), SeriesError> {
        if put_value(&mut self.values, kind, value).is_none() {
            return Err(SeriesError::OtherType(kind));
        }
        if let Some(error) = &self.layout.error {
            return Err(error.clone());
        }
        let Some(metric) = value.metric() else { return Ok(()) };
        let is_histogram = matches!(kind, MetricType::Histogram | MetricType::GaugeHistogram);
        let histogram = metric.histogram.as_deref().filter(|_| is_histogram);
        if let Some(text) = histogram.and_then(native::error) {
            return Err(SeriesError::NativeHistogram(text));
        }
        bounds::check(kind, metric)
    }

    /// Sorts the rows. Among series with equal labels, all but the first pushed are `repeated`.
    fn sort_rows(&mut self, mut repeated: impl FnMut(&Row<T>)) {
        let order = |a: &Row<T>, b: &Row<T>| {
            exposition_order(part(&self.labels, &a.labels), part(&self.labels, &b.labels))
        };
        if self.rows.is_sorted_by(|a, b| order(a, b).is_lt()) {
            return;
        }
        self.rows.sort_by(order);
        for [first, later] in self.rows.array_windows() {
            if order(first, later).is_eq() {
                repeated(later);
            }
        }
    }

    /// The own labels and the values of the rows, as a packed family has them.
    fn encode_rows(&mut self) -> &[Vec<u8>; 2] {
        self.packed.iter_mut().for_each(Vec::clear);
        let [labels, values] = &mut self.packed;
        for row in &self.rows {
            let all = part(&self.labels, &row.labels).iter();
            let own = all.filter_map(|(label, is_own)| is_own.then_some(label));
            put_varint(labels, own.clone().map(|it| label_len(it.name, it.value)).sum());
            own.for_each(|label| put_label(labels, label.name, label.value));
            put_delimited(values, part(&self.values, &row.value));
            self.notes.push(row.note);
        }
        &self.packed
    }
}

#[inline]
fn part<'l, T>(list: &'l [T], range: &Range<usize>) -> &'l [T] {
    list.get(range.clone()).unwrap_or_default()
}

/// Fewer labels first, then by label values, then by names.
#[inline]
fn exposition_order(a: &[(Label<'_>, bool)], b: &[(Label<'_>, bool)]) -> Ordering {
    let by = |text: for<'l> fn(&Label<'l>) -> &'l [u8]| {
        let texts = a.iter().zip(b).map(|(a, b)| (text(&a.0), text(&b.0)));
        // Implied labels are the same bytes.
        let mut orders =
            texts.filter(|(a, b)| !std::ptr::eq(*a, *b)).map(|(a, b)| compare_names(a, b));
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    };
    a.len().cmp(&b.len()).then_with(|| by(|it| it.value)).then_with(|| by(|it| it.name))
}

/// Appends the field of `Metric` for this type, and drops the others. `None` if the value lacks it.
#[inline]
fn put_value(out: &mut Vec<u8>, kind: MetricType, value: &Value) -> Option<()> {
    let metric = match value {
        Value::Number(own, number) => {
            return (*own == kind).then(|| out.extend_from_slice(&encode_number(kind, *number)));
        }
        Value::Metric(metric) => metric,
    };
    match kind {
        MetricType::Gauge => encode(2, metric.gauge.as_ref()?, out),
        MetricType::Counter => encode(3, metric.counter.as_ref()?, out),
        MetricType::Summary => encode(4, metric.summary.as_ref()?, out),
        MetricType::Untyped => encode(5, metric.untyped.as_ref()?, out),
        MetricType::Histogram | MetricType::GaugeHistogram => {
            encode(7, metric.histogram.as_ref()?, out);
        }
    }
    Some(())
}
