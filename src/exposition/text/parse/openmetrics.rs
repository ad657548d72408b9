//! The samples that `OpenMetrics` names differently from their family: `_info`, `_total`,
//! `_created`, `_gsum` and `_gcount`.
//!
//! In the text format 0.0.4 they are valid as untyped metrics, so all but `_info`, whose type that
//! format lacks, need `--push.openmetrics`.

use std::borrow::Cow;

use hashbrown::HashTable;
use prost_types::Timestamp;

use super::families::{Families, Family, hash_labels, same_labels};
use super::lexer::LineResult;
use super::value::Role;
use crate::exposition::alterations::Alteration;
use crate::pb::client::{Metric, MetricType};

/// Whether the last line of a body is `# EOF`.
pub(super) fn ends_with_eof(body: &[u8]) -> bool {
    body.trim_ascii_end().ends_with(b"\n# EOF")
}

/// Whether an untyped metric is, in `OpenMetrics`, part of a family that 0.0.4 can declare.
/// `declared` looks up the type of a family.
pub(crate) fn is_openmetrics_part(
    name: &str,
    declared: impl Fn(&str) -> Option<MetricType>,
) -> bool {
    use MetricType::{Counter, GaugeHistogram, Histogram, Summary};
    let Some((stem, suffix)) = name.rsplit_once('_') else { return false };
    match suffix {
        "total" => declared(stem) == Some(Counter),
        "created" => matches!(declared(stem), Some(Counter | Summary | Histogram)),
        "gsum" | "gcount" => declared(stem) == Some(GaugeHistogram),
        _ => false,
    }
}

/// Converts Unix seconds, to the microsecond that a double resolves. `None` outside the years 1 to
/// 9999, which protobuf allows.
#[expect(clippy::cast_possible_truncation, reason = "the range is checked")]
pub(super) fn timestamp_of(seconds: f64) -> Option<Timestamp> {
    (-62_135_596_800.0..253_402_300_800.0).contains(&seconds).then(|| {
        let micros = ((seconds - seconds.floor()) * 1e6).round() as i32;
        let seconds = seconds.floor() as i64 + i64::from(micros / 1_000_000);
        Timestamp { seconds, nanos: micros % 1_000_000 * 1000 }
    })
}

impl Families<'_> {
    fn by_name(&self, name: &str) -> Option<(usize, &Family)> {
        let index = self.find(name)?;
        Some((index, self.list.get(index)?))
    }

    /// The family whose TYPE and HELP lines describe the samples `name`, which have none.
    pub(super) fn declaring_family(&self, name: &str) -> Option<(usize, MetricType)> {
        if let Some(stem) = name.strip_suffix("_info") {
            let (index, family) = self.by_name(stem)?;
            return family.is_info.then_some((index, MetricType::Gauge));
        }
        let stem = name.strip_suffix("_total").filter(|_| self.openmetrics)?;
        let (index, family) = self.by_name(stem)?;
        (family.kind == Some(MetricType::Counter)).then_some((index, MetricType::Counter))
    }

    /// Resolves the sum or count of a gauge histogram.
    pub(super) fn gauge_histogram_part(&self, name: &str) -> Option<(usize, Role)> {
        let (stem, role) = match name.rsplit_once('_').filter(|_| self.openmetrics)? {
            (stem, "gsum") => (stem, Role::Sum),
            (stem, "gcount") => (stem, Role::Count),
            _ => return None,
        };
        let (index, family) = self.by_name(stem)?;
        (family.kind == Some(MetricType::GaugeHistogram)).then_some((index, role))
    }

    /// At the end of the body, moves help texts and created times to the samples that they describe.
    pub(super) fn join_parts(&mut self) -> LineResult<()> {
        for index in 0..self.list.len() {
            let declaring = self.list.get(index).and_then(|family| family.declared_by);
            if let Some(Ok([family, declaring])) =
                declaring.map(|declaring| self.list.get_disjoint_mut([index, declaring]))
                && family.help.is_none()
                && declaring.metrics.is_empty()
            {
                family.help = declaring.help.take();
            }
            if let Some(owner) = self.owner_of_created(index) {
                self.move_created(index, owner)?;
            }
            self.check_untyped(index);
        }
        Ok(())
    }

    /// The family whose created times are the samples of the family at `index`, if there is one.
    fn owner_of_created(&self, index: usize) -> Option<usize> {
        let family =
            self.list.get(index).filter(|family| self.openmetrics && is_untyped(family))?;
        let stem = family.name.strip_suffix("_created")?;
        let (owner, declared) = self.by_name(stem)?;
        match declared.kind? {
            MetricType::Counter => Some(self.find(&format!("{stem}_total")).unwrap_or(owner)),
            MetricType::Summary | MetricType::Histogram => Some(owner),
            _ => None,
        }
    }

    /// A sample that matches no series, or is not a time, stays a series of its own.
    fn move_created(&mut self, created: usize, owner: usize) -> LineResult<()> {
        let Ok([created, owner]) = self.list.get_disjoint_mut([created, owner]) else {
            return Ok(());
        };
        let series = &mut owner.metrics;
        self.meter.charge(3 * size_of::<usize>() * series.len())?;
        let hash = |metric: &Metric| {
            hash_labels(metric.label.iter().map(|it| (it.name(), it.value())), &self.hasher)
        };
        let mut by_labels = HashTable::with_capacity(series.len());
        let find = |by_labels: &HashTable<usize>, series: &[Metric], metric: &Metric| {
            let labels =
                metric.label.iter().map(|it| (Cow::from(it.name()), Cow::from(it.value())));
            let labels: Vec<_> = labels.collect();
            let is_match =
                |at: &usize| series.get(*at).is_some_and(|it| same_labels(&it.label, &labels));
            by_labels.find(hash(metric), is_match).copied()
        };
        for (at, metric) in series.iter().enumerate() {
            // Duplicates, which are rejected later, would make the table slow.
            if find(&by_labels, series, metric).is_none() {
                by_labels.insert_unique(hash(metric), at, |at| series.get(*at).map_or(0, hash));
            }
        }
        created.metrics.retain(|sample| {
            let metric = find(&by_labels, series, sample).and_then(|at| series.get_mut(at));
            metric.and_then(|metric| set_created(metric, sample)).is_none()
        });
        Ok(())
    }

    /// Records it if the family at `index` has lost the meaning that it has in `OpenMetrics`.
    fn check_untyped(&mut self, index: usize) {
        let Some(family) = self.list.get(index).filter(|family| is_untyped(family)) else { return };
        let alteration = match family.name.rsplit_once('_') {
            Some((_, "total")) => Alteration::UntypedCounter,
            Some((_, "gsum" | "gcount")) => Alteration::UntypedGaugeHistogramPart,
            _ => return,
        };
        if is_openmetrics_part(&family.name, |stem| self.by_name(stem)?.1.kind) {
            self.alterations.add(alteration, &family.name);
        }
    }
}

fn is_untyped(family: &Family) -> bool {
    family.kind == Some(MetricType::Untyped) && !family.metrics.is_empty()
}

/// Makes the value of `sample` the created time of `metric`, unless that has one.
fn set_created(metric: &mut Metric, sample: &Metric) -> Option<()> {
    let created = match metric {
        Metric { counter: Some(counter), .. } => &mut counter.created_timestamp,
        Metric { summary: Some(summary), .. } => &mut summary.created_timestamp,
        Metric { histogram: Some(histogram), .. } => &mut histogram.created_timestamp,
        _ => return None,
    };
    created.is_none().then_some(())?;
    *created = Some(timestamp_of(sample.untyped?.value())?);
    // The sample's own timestamp is still rejected or stripped.
    metric.timestamp_ms = metric.timestamp_ms.or(sample.timestamp_ms);
    Some(())
}
