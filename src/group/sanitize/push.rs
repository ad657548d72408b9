//! A parsed push with its grouping key and its size.

use super::PushRules;
use super::names::is_valid_key;
use super::pack::{Packing, Prepare, ROW_BYTES};
use crate::exposition::flat::{Family, FlatBody, NUMBER_BYTES, Series, Value};
use crate::group::change::{Change, Push, PushMode};
use crate::group::model::{
    GroupingKey, JOB, PackedFamilies, Packer, Reasons, TIME_FAMILIES, is_time_family,
};
use crate::pb::client::{Metric, MetricType};

const TIMESTAMPS: &str = "pushed metrics must not have timestamps";
/// Room for a length prefix, which is enough for 256 MiB.
const PREFIX_BYTES: usize = 4;

/// A push that has not been checked yet.
#[derive(Debug)]
pub(crate) struct ParsedPush<'a> {
    pub(crate) key: GroupingKey,
    pub(crate) body: FlatBody<'a>,
    pub(crate) series: usize,
    /// The bytes of pushed and grouping labels in a text scrape. It repeats them on every line, so this
    /// can far exceed the size of the body.
    pub(crate) label_bytes: usize,
    has_timestamp: bool,
    /// Upper bounds for the two parts of [`PackedFamilies`].
    shapes_bytes: usize,
    values_bytes: usize,
}

impl<'a> ParsedPush<'a> {
    pub(crate) fn new(key: GroupingKey, body: FlatBody<'a>) -> Self {
        let mut push = ParsedPush {
            key,
            body,
            series: 0,
            label_bytes: 0,
            has_timestamp: false,
            shapes_bytes: 0,
            values_bytes: 0,
        };
        let key_bytes = push.key.text_bytes();
        for Family { name, help, series, .. } in &push.body.families {
            push.series += series.len();
            push.shapes_bytes += name.len() + help.map_or(0, str::len) + 3 * PREFIX_BYTES;
            push.values_bytes += PREFIX_BYTES;
            for series in series {
                push.has_timestamp |= series.has_timestamp();
                let labels = push.body.labels_of(series);
                let texts: usize = labels.iter().map(|it| it.name.len() + it.value.len()).sum();
                // Each label has three keys and three lengths, which are longer for long texts.
                push.shapes_bytes += PREFIX_BYTES + 6 * labels.len() + texts + texts / 32;
                let (lines, value_bytes) =
                    series.value.metric().map_or((1, 1 + NUMBER_BYTES), |it| {
                        (lines(it), PREFIX_BYTES + prost::Message::encoded_len(it))
                    });
                push.values_bytes += value_bytes;
                let exposed = (texts + key_bytes).saturating_mul(lines);
                push.label_bytes = push.label_bytes.saturating_add(exposed);
            }
        }
        push
    }

    /// The memory of the parsed form and of packing it: the output, and for its largest family a copy in
    /// lists that double, and the space to sort it.
    pub(crate) fn memory(&self) -> usize {
        let largest = self.body.families.iter().map(|it| it.series.len()).max().unwrap_or(0);
        self.body.memory + 3 * (self.shapes_bytes + self.values_bytes) + largest * ROW_BYTES
    }

    /// The first pushed `job` label that names another job than the key. An empty value names none.
    pub(crate) fn other_job(&self) -> Option<&[u8]> {
        let labels = self.body.series().flat_map(|series| self.body.labels_of(series));
        let mut jobs = labels.filter(|it| it.name == JOB.as_bytes()).map(|it| it.value);
        jobs.find(|job| !job.is_empty() && *job != self.key.job().as_bytes())
    }

    /// Returns a [`Change::Push`], or a [`Change::FailedPush`] if the push is invalid.
    pub(crate) fn into_change(mut self, mode: PushMode, rules: &PushRules<'_>) -> Change {
        let mut reasons = Reasons::default();
        let (families, _) = self.pack(rules, &mut reasons, &|_, _| Ok(()));
        match reasons.into_text() {
            Some(reason) => self.into_failure(reason),
            None => Push::new(self.key, mode, families).into(),
        }
    }

    pub(crate) fn into_failure(self, reason: String) -> Change {
        Change::FailedPush { key: self.key, reason, schedule: None }
    }

    /// Takes the families, and packs them unless it adds to `reasons`. Also returns what `prepare` has
    /// returned for each series, in the packed order.
    pub(super) fn pack<T: Copy>(
        &mut self,
        rules: &PushRules<'_>,
        reasons: &mut Reasons,
        prepare: Prepare<'_, T>,
    ) -> (PackedFamilies, Vec<T>) {
        if self.has_timestamp {
            reasons.add(|| TIMESTAMPS.to_owned());
            return Default::default();
        }
        let mut families = std::mem::take(&mut self.body.families);
        families.retain(|family| !is_time_family(family.name));
        if !is_valid_key(&self.key) {
            // The push time series would carry the invalid labels, even if the push is empty.
            families.extend(TIME_FAMILIES.map(time_family));
        }
        let mut by_name: Vec<_> = families.iter_mut().collect();
        by_name.sort_by(|a, b| a.name.cmp(b.name));
        let mut packer = Packer::with_capacity(self.shapes_bytes, self.values_bytes);
        let mut packing = Packing::new(&self.key, &mut self.body, rules);
        for family in by_name {
            packing.add(family, &mut packer, reasons, prepare);
        }
        (packer.finish(), packing.notes)
    }
}

/// The most lines that a metric has in the text format.
fn lines(metric: &Metric) -> usize {
    let quantiles = metric.summary.as_ref().map_or(0, |summary| summary.quantile.len() + 2);
    let buckets = metric.histogram.as_ref().map_or(0, |histogram| histogram.bucket.len() + 3);
    (quantiles + buckets).max(1)
}

/// A stand-in for a push time family, so that the labels of an invalid key are reported.
fn time_family(name: &str) -> Family<'_> {
    let series =
        smallvec::smallvec![Series { labels: 0..0, value: Value::Number(MetricType::Gauge, 0.0) }];
    Family { name, help: None, kind: Some(MetricType::Gauge), series }
}
