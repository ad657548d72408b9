//! The samples that `OpenMetrics` names differently from their family: `_info`, `_total`,
//! `_created`, `_gsum` and `_gcount`.
//!
//! In the text format 0.0.4 they are valid as untyped metrics, so all but `_info`, whose type that
//! format lacks, need `--push.openmetrics`.

use prost_types::Timestamp;

use super::families::{Families, INDEXED_BYTES, Position, Target};
use super::lexer::LineResult;
use super::value::Role;
use crate::exposition::alterations::Alteration;
use crate::exposition::flat::Series;
use crate::pb::client::{Metric, MetricType};

/// Whether the last line of a body is `# EOF`.
pub(super) fn ends_with_eof(body: &[u8]) -> bool {
    body.trim_ascii_end().ends_with(b"\n# EOF")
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

impl Families<'_, '_> {
    /// The family with this name, if it has this type.
    fn find_of_kind(&self, name: &str, kind: MetricType) -> Option<usize> {
        self.out.find(name).filter(|family| self.get(*family).kind == Some(kind))
    }

    /// The family whose TYPE and HELP lines describe the samples `name`, which have none.
    pub(super) fn declaring_family(&self, name: &str) -> Option<(usize, MetricType)> {
        if let Some(stem) = name.strip_suffix("_info") {
            let family = self.out.find(stem).filter(|family| self.infos.contains(family))?;
            return Some((family, MetricType::Gauge));
        }
        let stem = name.strip_suffix("_total").filter(|_| self.openmetrics)?;
        Some((self.find_of_kind(stem, MetricType::Counter)?, MetricType::Counter))
    }

    /// Resolves the sum or count of a gauge histogram.
    pub(super) fn gauge_histogram_part(&self, name: &str) -> Option<Target> {
        let (stem, role) = match self.openmetrics.then(|| name.rsplit_once('_'))?? {
            (stem, "gsum") => (stem, Role::Sum),
            (stem, "gcount") => (stem, Role::Count),
            _ => return None,
        };
        Some(Target { family: self.find_of_kind(stem, MetricType::GaugeHistogram)?, role })
    }

    /// At the end of the body, moves help texts and created times to the samples that they describe.
    pub(super) fn join_parts(&mut self) -> LineResult<()> {
        for pair in &self.declared_by {
            if let Ok([family, declaring]) = self.out.body.families.get_disjoint_mut(*pair)
                && family.help.is_none()
                && declaring.series.is_empty()
            {
                family.help = declaring.help.take();
            }
        }
        for index in 0..self.out.body.families.len() {
            let family = self.get(index);
            if family.kind() != MetricType::Untyped || family.series.is_empty() {
                continue;
            }
            if let Some(owner) = self.owner_of_created(family.name) {
                self.move_created(index, owner)?;
            } else if let Some(alteration) = self.lost_meaning(family.name) {
                self.alter(index, alteration);
            }
        }
        Ok(())
    }

    /// The family whose created times are the untyped samples `name`, if there is one.
    fn owner_of_created(&self, name: &str) -> Option<usize> {
        let stem = name.strip_suffix("_created").filter(|_| self.openmetrics)?;
        let owner = self.out.find(stem)?;
        match self.get(owner).kind? {
            MetricType::Counter => Some(self.out.find(&format!("{stem}_total")).unwrap_or(owner)),
            MetricType::Summary | MetricType::Histogram => Some(owner),
            _ => None,
        }
    }

    /// A sample that matches no series, or is not a time, stays a series of its own.
    fn move_created(&mut self, created: usize, owner: usize) -> LineResult<()> {
        let find = |families: &Self, like: &Series| {
            families.find_series(owner, families.out.body.labels_of(like))
        };
        for series in 0..self.get(owner).series.len() {
            let at = Position { family: owner, series };
            // Duplicates, which are rejected later, would make the index slow.
            if find(self, self.series(at)).is_none() {
                self.out.charge(INDEXED_BYTES)?;
                self.index(at);
            }
        }
        for sample in std::mem::take(&mut self.get_mut(created).series) {
            let metric = find(self, &sample).map(|at| self.metric_mut(at)).transpose()?;
            let moved = metric.and_then(|it| set_created(it, &sample.value.clone().into_metric()));
            if moved.is_none() {
                self.get_mut(created).series.push(sample);
            }
        }
        Ok(())
    }

    /// How the untyped samples `name` differ from what they mean in `OpenMetrics`, if they do.
    fn lost_meaning(&self, name: &str) -> Option<Alteration> {
        let (stem, suffix) = name.rsplit_once('_')?;
        let (kind, alteration) = match suffix {
            "total" => (MetricType::Counter, Alteration::UntypedCounter),
            "gsum" | "gcount" => {
                (MetricType::GaugeHistogram, Alteration::UntypedGaugeHistogramPart)
            }
            _ => return None,
        };
        self.find_of_kind(stem, kind).map(|_| alteration)
    }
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
