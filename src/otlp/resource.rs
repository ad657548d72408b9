//! Translates one resource: chooses the type and the rule of each metric, and walks its points.

use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::{AggregationTemporality, Metric, ResourceMetrics};

use super::budget::Budget;
use super::families::{Families, Family, Row};
use super::labels::Labeler;
use super::names::{Naming, metric_name};
use super::rejection::{Reason, Rejections};
use super::values::Point;
use super::{Options, Resource};
use crate::exposition::ParseError;
use crate::exposition::name::bound_label;
use crate::group::{Change, GroupingKey, PushRules, Rule};
use crate::pb::client::MetricType;

/// How often the bytes of a series or a key are held until they are committed: as they are collected,
/// packed and unpacked, in buffers that double.
const COPIES: usize = 8;
/// The memory of a resource's result and of a family, apart from their texts and series.
const RESOURCE_BYTES: usize = 2048;
const FAMILY_BYTES: usize = 256;

pub(super) fn translate(
    position: usize,
    resource: &ResourceMetrics,
    options: &Options,
    budget: &mut Budget<'_>,
) -> Result<Resource, ParseError> {
    budget.reserve(RESOURCE_BYTES)?;
    let attributes = resource.resource.as_ref().map(|it| &*it.attributes).unwrap_or_default();
    let metrics = resource.scope_metrics.iter().flat_map(|scope| &scope.metrics);
    let key = match options.group_by.key(attributes, &options.rules) {
        Ok(key) => key,
        Err(reason) => {
            let rejected = metrics.map(recorded_points).sum();
            let reason = (rejected > 0).then_some(reason);
            return Ok(Resource { position, rejected, reason, ..Resource::default() });
        }
    };
    budget.reserve(2 * COPIES * key.text_bytes())?;
    let mut translator = Translator {
        options,
        key: &key,
        labeler: Labeler::new(&key, &options.rules),
        families: Families::default(),
        rejections: Rejections::default(),
    };
    for metric in metrics {
        translator.add_metric(metric, budget)?;
    }
    let Translator { families, mut rejections, .. } = translator;
    let points = families.points() + rejections.points;
    let change = if points > rejections.points {
        let addition = families.finish(&key, options.limits, &mut rejections, budget)?;
        Some(Change::Addition(addition.into()))
    } else {
        let failed = |reason| Change::FailedPush { key: key.clone(), reason, schedule: None };
        rejections.reason.clone().map(failed)
    };
    let Rejections { points: rejected, reason } = rejections;
    Ok(Resource { position, key: Some(key), change, accepted: points - rejected, rejected, reason })
}

/// The number of points that are not skipped.
fn recorded_points(metric: &Metric) -> u64 {
    fn count(points: &[impl Point]) -> u64 {
        points.iter().filter(|point| point.header().has_recorded_value()).count() as u64
    }
    match &metric.data {
        None => 0,
        Some(Data::Gauge(data)) => count(&data.data_points),
        Some(Data::Sum(data)) => count(&data.data_points),
        Some(Data::Histogram(data)) => count(&data.data_points),
        Some(Data::ExponentialHistogram(data)) => count(&data.data_points),
        Some(Data::Summary(data)) => count(&data.data_points),
    }
}

/// The family that the points of a metric go to, and their rule.
struct Target<'a> {
    metric: &'a Metric,
    /// The translated name.
    name: String,
    kind: MetricType,
    rule: Rule,
}

struct Translator<'a> {
    options: &'a Options,
    key: &'a GroupingKey,
    labeler: Labeler<'a>,
    families: Families<'a>,
    rejections: Rejections,
}

impl<'a> Translator<'a> {
    fn add_metric(
        &mut self,
        metric: &'a Metric,
        budget: &mut Budget<'_>,
    ) -> Result<(), ParseError> {
        let Some(data) = &metric.data else { return Ok(()) };
        let texts = metric.name.len() + metric.unit.len() + metric.description.len();
        budget.reserve(FAMILY_BYTES + COPIES * texts)?;
        let target = match self.target(metric, data) {
            Ok(target) => target,
            Err(reason) => {
                self.rejections.add(recorded_points(metric), &metric.name, &reason);
                return Ok(());
            }
        };
        match data {
            Data::Gauge(data) => self.add_points(&data.data_points, target, budget),
            Data::Sum(data) => self.add_points(&data.data_points, target, budget),
            Data::Histogram(data) => self.add_points(&data.data_points, target, budget),
            Data::ExponentialHistogram(data) => self.add_points(&data.data_points, target, budget),
            Data::Summary(data) => self.add_points(&data.data_points, target, budget),
        }
    }

    /// Fails if all points of the metric must be rejected.
    fn target(&self, metric: &'a Metric, data: &Data) -> Result<Target<'a>, Reason> {
        let cumulative = AggregationTemporality::Cumulative.into();
        let (kind, temporality) = match data {
            Data::Gauge(_) => (MetricType::Gauge, cumulative),
            Data::Sum(it) if it.is_monotonic => (MetricType::Counter, it.aggregation_temporality),
            Data::Sum(it) => (MetricType::Gauge, it.aggregation_temporality),
            Data::Histogram(it) => (MetricType::Histogram, it.aggregation_temporality),
            Data::ExponentialHistogram(it) => (MetricType::Histogram, it.aggregation_temporality),
            Data::Summary(_) => (MetricType::Summary, cumulative),
        };
        let naming = match data {
            Data::Gauge(_) => Naming::Gauge,
            _ if kind == MetricType::Counter => Naming::Counter,
            _ => Naming::Other,
        };
        let rule = match AggregationTemporality::try_from(temporality) {
            Ok(AggregationTemporality::Delta) => Rule::Sum,
            Ok(AggregationTemporality::Cumulative) => Rule::Replace,
            _ => return Err("the temporality is neither delta nor cumulative".into()),
        };
        // Only a suffix would be left, so different metrics would share a name such as `total`.
        if !metric.name.contains(|c: char| c.is_ascii_alphanumeric()) {
            return Err("its name has no ASCII letter or digit; rename it".into());
        }
        let name = metric_name(&metric.name, &metric.unit, naming);
        let Options { rules, own, .. } = self.options;
        let push_rules = PushRules { labels_max: rules.labels_max, own };
        let error = rules.name_error("metric", name.len());
        match error.or_else(|| self.families.conflict(&name, kind, &push_rules)) {
            Some(error) => Err(error.into()),
            None => Ok(Target { metric, name, kind, rule }),
        }
    }

    /// Converts the valid points, and rejects the others.
    fn add_points(
        &mut self,
        points: &'a [impl Point],
        Target { metric, name, kind, rule }: Target<'a>,
        budget: &mut Budget<'_>,
    ) -> Result<(), ParseError> {
        budget.reserve(3 * size_of::<Row>() * points.len())?;
        let mut rows = Vec::with_capacity(points.len());
        let bytes = &mut self.families.bytes;
        let bound = bound_label(kind);
        let implied_bytes = self.key.implied_labels().len();
        for point in points {
            let header = point.header();
            let start = bytes.len();
            if !header.has_recorded_value() {
                continue;
            }
            self.options.rules.check_buckets(header.buckets)?;
            let lines = point.put_value(kind, rule == Rule::Sum, bytes).map_err(Reason::from);
            let value = start..bytes.len();
            let labeled = |lines| Ok((lines, self.labeler.put(header.attributes, bound, bytes)?));
            match lines.and_then(labeled) {
                Ok((lines, label_bytes)) => {
                    budget
                        .count_exposed(name.len() + label_bytes + self.key.text_bytes(), lines)?;
                    budget.reserve(COPIES * (bytes.len() - start) + 2 * implied_bytes)?;
                    rows.push(Row {
                        labels: value.end..bytes.len(),
                        value,
                        rule,
                        time: header.time,
                    });
                }
                Err(reason) => {
                    bytes.truncate(start);
                    self.rejections.add(1, &metric.name, &reason);
                }
            }
        }
        self.families.add(name, Family { kind, help: &metric.description, rows });
        Ok(())
    }
}
