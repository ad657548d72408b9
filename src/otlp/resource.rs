//! Translates the resources of one addition: chooses the type and the rule of each metric, and walks its points.

use std::time::Duration;

use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::{AggregationTemporality, Metric};

use super::budget::{Budget, COPIES};
use super::bundle::{Bundle, attributes, metrics};
use super::decode::point_error;
use super::families::{Families, Family};
use super::grouping::default_name_warning;
use super::labels::Labeler;
use super::names::family_of;
use super::origin::Origin;
use super::rejection::{Reason, Rejections};
use super::series::Row;
use super::values::{Header, recorded_points};
use super::{Options, Resource};
use crate::exposition::ParseError;
use crate::exposition::name::bound_label;
use crate::group::change::Change;
use crate::group::{BatchFormat, GroupingKey, PushRules, Rule, counts_running_tasks};
use crate::limits::WRITER_START_AHEAD_MAX;
use crate::pb::client::MetricType;

/// The memory of a family, apart from its texts and series.
const FAMILY_BYTES: usize = 256;
/// A point that is further ahead has a wrong time, which must not block the points that follow it.
const POINT_AHEAD_MAX: Duration = Duration::from_mins(15);

pub(super) fn translate(
    Bundle { position, key, resources }: Bundle<'_>,
    options: &Options,
    budget: &mut Budget<'_>,
) -> Result<Resource, ParseError> {
    let points = || resources.iter().flat_map(|it| metrics(it)).flat_map(recorded_points);
    let has_time = points().any(|point| point.header().time > 0);
    let empty = Resource { position, count: resources.len(), has_time, ..Resource::default() };
    let key = match key {
        Ok(key) => key,
        Err(reason) => {
            let rejected = points().count() as u64;
            let reason = (rejected > 0).then_some(reason);
            return Ok(Resource { rejected, reason, ..empty });
        }
    };
    let mut translator = Translator {
        options,
        key: &key,
        labeler: Labeler::new(&key, &options.rules),
        families: Families::default(),
        rejections: Rejections::default(),
        has_time,
        is_micrometer: None,
    };
    for (order, resource) in resources.iter().enumerate() {
        let origin = Origin::of_resource(order, attributes(resource));
        let sdk = attributes(resource).iter().find(|it| it.key == "telemetry.sdk.name");
        translator.is_micrometer = sdk
            .and_then(|it| it.value.as_ref()?.value.as_ref())
            .map(|it| matches!(it, Value::StringValue(name) if name == "io.micrometer"));
        for scope in &resource.scope_metrics {
            let origin = origin.map(|it| it.with_scope(scope));
            for metric in &scope.metrics {
                translator.add_metric(metric, origin.map(|it| it.with_metric(metric)), budget)?;
            }
        }
    }
    let Translator { families, mut rejections, has_time, .. } = translator;
    let points = families.points() + rejections.points;
    let change = if points > rejections.points {
        let addition = families.finish(&key, options, &mut rejections, budget)?;
        Some(Change::Addition(addition.into()))
    } else {
        let failed = |reason| Change::FailedPush { key: key.clone(), reason, schedule: None };
        rejections.reason.clone().map(failed)
    };
    let Rejections { points: rejected, reason, warning } = rejections;
    let warnings = warning.into_iter().chain(default_name_warning(&key)).collect();
    let accepted = points - rejected;
    Ok(Resource { key: Some(key), change, accepted, rejected, reason, warnings, has_time, ..empty })
}

/// Checks what the points of all types have.
fn check(header: &Header<'_>, needs_start: bool, options: &Options) -> Result<(), Reason> {
    if let Some(error) = point_error(header.flags, header.attributes) {
        return Err(error.to_owned().into());
    }
    options.rules.check_buckets(header.buckets).map_err(|error| error.to_string())?;
    match i64::try_from(header.start) {
        _ if !needs_start => Ok(()),
        Ok(0) => Err("a cumulative point has no start time; set startTimeUnixNano".into()),
        Ok(start) if start <= options.now.plus(WRITER_START_AHEAD_MAX).0 => Ok(()),
        _ => Err("a start time is more than an hour ahead; correct the client's clock".into()),
    }
}

/// The family that the points of a metric go to, and their rule.
struct Target<'a> {
    metric: &'a Metric,
    /// The translated name.
    name: String,
    kind: MetricType,
    rule: Rule,
    is_delta: bool,
}

struct Translator<'a> {
    options: &'a Options,
    key: &'a GroupingKey,
    labeler: Labeler<'a>,
    families: Families<'a>,
    rejections: Rejections,
    has_time: bool,
    /// Whether the current resource is from that library; `None` if it names none.
    is_micrometer: Option<bool>,
}

impl<'a> Translator<'a> {
    fn add_metric(
        &mut self,
        metric: &'a Metric,
        origin: Origin,
        budget: &mut Budget<'_>,
    ) -> Result<(), ParseError> {
        let Some(data) = &metric.data else { return Ok(()) };
        let texts = metric.name.len() + metric.unit.len() + metric.description.len();
        budget.reserve(FAMILY_BYTES + COPIES * texts)?;
        let points = recorded_points(metric).count();
        match self.target(metric, data) {
            Ok(target) => self.add_points(target, origin, points, budget)?,
            Err(reason) => self.rejections.add(points as u64, &metric.name, &reason),
        }
        Ok(())
    }

    /// Fails if all points of the metric must be rejected.
    fn target(&self, metric: &'a Metric, data: &Data) -> Result<Target<'a>, Reason> {
        let (name, kind) = family_of(metric);
        let temporality = match data {
            Data::Gauge(_) | Data::Summary(_) => AggregationTemporality::Cumulative.into(),
            Data::Sum(it) => it.aggregation_temporality,
            Data::Histogram(it) => it.aggregation_temporality,
            Data::ExponentialHistogram(it) => it.aggregation_temporality,
        };
        let is_delta = temporality == i32::from(AggregationTemporality::Delta);
        let rule = match AggregationTemporality::try_from(temporality) {
            // Micrometer declares the current number of running tasks a delta, with ever new start times.
            Ok(AggregationTemporality::Delta)
                if self.is_micrometer == Some(true)
                    && counts_running_tasks(kind, name.as_bytes()) =>
            {
                if self.options.format >= BatchFormat::V7 {
                    Rule::Cumulative
                } else {
                    Rule::Replace
                }
            }
            Ok(AggregationTemporality::Delta) => Rule::Sum,
            Ok(AggregationTemporality::Cumulative)
                if self.options.sum_cumulative && kind != MetricType::Gauge =>
            {
                Rule::Cumulative
            }
            Ok(AggregationTemporality::Cumulative) => Rule::Latest,
            _ => return Err("the temporality is neither delta nor cumulative".into()),
        };
        // Only a suffix would be left, so different metrics would share a name such as `total`.
        if !metric.name.contains(|c: char| c.is_ascii_alphanumeric()) {
            return Err("its name has no ASCII letter or digit; rename it".into());
        }
        let Options { rules, own, .. } = self.options;
        let push_rules = PushRules { labels_max: rules.labels_max, own };
        let error = rules.name_error("metric", name.len());
        match error.or_else(|| self.families.conflict(&name, kind, &push_rules)) {
            Some(error) => Err(error.into()),
            None => Ok(Target { metric, name, kind, rule, is_delta }),
        }
    }

    /// Converts the valid points, and rejects the others.
    fn add_points(
        &mut self,
        Target { metric, name, kind, rule, is_delta }: Target<'a>,
        origin: Origin,
        points: usize,
        budget: &mut Budget<'_>,
    ) -> Result<(), ParseError> {
        budget.reserve(3 * size_of::<Row<'_>>() * points)?;
        let mut rows = Vec::with_capacity(points);
        let bytes = &mut self.families.bytes;
        let bound = bound_label(kind);
        let (implied_bytes, key_bytes) = (self.key.implied_labels().len(), self.key.text_bytes());
        let is_total = matches!(rule, Rule::Cumulative | Rule::Latest) && kind != MetricType::Gauge;
        // OpenTelemetry's own SDKs have no such timers.
        let may_fall = kind != MetricType::Gauge
            && self.is_micrometer != Some(false)
            && counts_running_tasks(kind, name.as_bytes());
        // Unlike that of a gauge, its start time tells processes apart.
        let is_up_down = !is_total && !is_delta && matches!(metric.data, Some(Data::Sum(_)));
        // An instance runs once at a time, so its tasks replace those of its earlier processes.
        let ends_at_restart = may_fall
            && origin.has_instance_id
            && rule == Rule::Cumulative
            && self.options.format >= BatchFormat::V7;
        let latest = self.options.now.plus(POINT_AHEAD_MAX).0.cast_unsigned();
        for point in recorded_points(metric) {
            let header = point.header();
            // Only the start time of a delta differs between exports.
            self.has_time |= is_delta && header.start > 0;
            // Micrometer reports an unavailable source so.
            if rule.adds() && header.total.is_nan() {
                continue;
            }
            let start = bytes.len();
            let lines = check(&header, rule == Rule::Cumulative && !is_delta, self.options)
                .and_then(|()| Ok(point.put_value(kind, rule, may_fall, bytes)?));
            let value = start..bytes.len();
            let labeled = |lines| Ok((lines, self.labeler.put(header.attributes, bound, bytes)?));
            match lines.and_then(labeled) {
                Ok((lines, label_bytes)) => {
                    budget.count_exposed(name.len() + label_bytes + key_bytes, lines)?;
                    budget.reserve(COPIES * (bytes.len() - start) + 2 * implied_bytes)?;
                    let start = if is_delta || ends_at_restart { 0 } else { header.start };
                    let stream =
                        if is_total { origin.stable.stream(start, header.attributes) } else { 0 };
                    let labels = value.end..bytes.len();
                    let mut origin = origin;
                    if is_up_down && self.options.format >= BatchFormat::V7 {
                        origin.of_gauges = origin.of_gauges.started(start);
                    }
                    let time = if header.time <= latest { header.time } else { 0 };
                    rows.push(Row {
                        labels,
                        value,
                        rule,
                        may_fall,
                        stream,
                        start,
                        time,
                        origin,
                        point,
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
