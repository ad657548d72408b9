//! Checks the series of each family, sorts them, and packs them.

use std::ops::Range;

use prost::encoding::message::encode;

use super::layout::Layout;
use super::rules::{PushRules, SeriesError};
use super::{bounds, names, native};
use crate::exposition::flat::{Family, FlatBody, Label, Series, Value, encode_number};
use crate::exposition::name::bound_label;
use crate::exposition::wire::{put_delimited, put_varint};
use crate::group::model::labels::{label_len, put_label};
use crate::group::model::{FamilyRef, GroupingKey, Packer, Reasons, ShapeRef, metric_reason};
use crate::limits::REFUSAL_REASONS_MAX;
use crate::pb::client::{Metric, MetricType};

/// The first capacity of a buffer, which is enough for most families.
const FIRST_BYTES: usize = 1024;
const RANGE: &str = "the range was taken from this list";

/// Changes a series, given with its labels, before it is checked. Returns a note to keep with it.
pub(super) type Prepare<'f, T> =
    &'f dyn Fn(&mut Series, &mut [Label<'_>]) -> Result<T, SeriesError>;

/// The memory of a series while its family is sorted, with the scratch space for that.
pub(super) const ROW_BYTES: usize = 2 * size_of::<Row<u8>>();

/// Packs the families of one push. Its lists are reused between families.
pub(super) struct Packing<'p, 'a, T> {
    body: &'p mut FlatBody<'a>,
    rules: &'p PushRules<'p>,
    layout: Layout<'p, 'a>,
    rows: Vec<Row<T>>,
    /// The own labels of the current series.
    own: Vec<Label<'a>>,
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
    /// The [`Layout::generation`] of its labels.
    layout: u32,
    /// Its own labels in the body, sorted by name.
    labels: Range<usize>,
    /// A range of [`Packing::values`].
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
            own: Vec::new(),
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
        self.rows.reserve_exact(family.series.len());
        self.values.clear();
        let mut errors = Vec::new();
        for (at, series) in family.series.iter_mut().enumerate() {
            match self.check(at, series, kind, prepare) {
                Ok(row) => self.rows.push(row),
                Err(error) if errors.len() < REFUSAL_REASONS_MAX => errors.push((at, error)),
                // Further errors are only counted, and their texts may be long.
                Err(_) => errors.push((at, SeriesError::Repeated)),
            }
        }
        self.sort_rows(|row| errors.push((row.at, SeriesError::Repeated)));
        if errors.is_empty() {
            let [labels, values] = self.encode_rows();
            let name = name.as_bytes();
            let help = help.unwrap_or_default().as_bytes();
            let shape = ShapeRef { kind, standalone: false, name, help, labels };
            return packer.add(FamilyRef { shape, values });
        }
        errors.sort_by_key(|(at, _)| *at);
        for (at, error) in errors {
            let Some(series) = family.series.get(at) else { continue };
            reasons.add(|| {
                let pushed = self.body.labels_of(series);
                self.layout.arrange(pushed, bound_label(kind));
                let label = self.layout.all(pushed).map(Label::to_pair).collect();
                let metric = Metric { label, ..series.value.clone().into_metric() };
                metric_reason(name, &metric, &error.to_string())
            });
        }
    }

    /// Checks a series on its own. If it is valid, encodes its value and keeps only its own labels.
    #[inline]
    fn check(
        &mut self,
        at: usize,
        series: &mut Series,
        kind: MetricType,
        prepare: Prepare<'_, T>,
    ) -> Result<Row<T>, SeriesError> {
        let note = prepare(series, self.body.labels.get_mut(series.labels.clone()).expect(RANGE))?;
        let start = self.values.len();
        if put_value(&mut self.values, kind, &series.value).is_none() {
            return Err(SeriesError::OtherType(kind));
        }
        let pushed = self.body.labels.get_mut(series.labels.clone()).expect(RANGE);
        self.layout.arrange(pushed, bound_label(kind));
        if let Some(error) = &self.layout.error {
            return Err(error.clone());
        }
        series.value.metric().map_or(Ok(()), |metric| check_value(kind, metric))?;
        self.own.clear();
        self.own.extend(self.layout.own(pushed));
        pushed.iter_mut().zip(&self.own).for_each(|(slot, label)| *slot = *label);
        series.labels.end = series.labels.start + self.own.len();
        let layout = self.layout.generation;
        Ok(Row { at, layout, labels: series.labels.clone(), value: start..self.values.len(), note })
    }

    /// Sorts the rows. Among series with equal labels, all but the first pushed are `repeated`.
    fn sort_rows(&mut self, mut repeated: impl FnMut(&Row<T>)) {
        let order = |a: &Row<T>, b: &Row<T>| {
            let own = [a, b].map(|row| part(&self.body.labels, &row.labels));
            self.layout.compare(own, a.layout == b.layout)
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
            let own = part(&self.body.labels, &row.labels).iter();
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
    list.get(range.clone()).expect(RANGE)
}

/// Checks that the buckets or quantiles of a metric are consistent.
fn check_value(kind: MetricType, metric: &Metric) -> Result<(), SeriesError> {
    let is_histogram = matches!(kind, MetricType::Histogram | MetricType::GaugeHistogram);
    let histogram = metric.histogram.as_deref().filter(|_| is_histogram);
    if let Some(text) = histogram.and_then(native::error) {
        return Err(SeriesError::NativeHistogram(text));
    }
    bounds::check(kind, metric)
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
