//! Finds the parsed values that scrapes will not show, although the push is accepted.

use crate::exposition::alterations::Alteration;
use crate::exposition::flat::FlatBody;
use crate::exposition::protobuf::histograms::{has_overflowing_spans, is_contradictory};
use crate::group::model::{PUSH_OVERDUE, is_time_family};
use crate::pb::client::Metric;

/// Records what is dropped from the families after parsing.
pub(crate) fn find_alterations(FlatBody { families, alterations, .. }: &mut FlatBody<'_>) {
    for family in families.iter().filter(|family| !family.series.is_empty()) {
        let of_metrics = family.series.iter().filter_map(|it| of_metric(it.value.metric()?));
        for alteration in of_name(family.name).into_iter().chain(of_metrics) {
            alterations.add(alteration, family.name);
        }
    }
}

/// The alteration of a family that the gateway sets itself.
fn of_name(name: &str) -> Option<Alteration> {
    if is_time_family(name) {
        return Some(Alteration::PushTime);
    }
    (name == PUSH_OVERDUE).then_some(Alteration::PushOverdue)
}

fn of_metric(metric: &Metric) -> Option<Alteration> {
    let values = [
        metric.counter.is_some(),
        metric.gauge.is_some(),
        metric.untyped.is_some(),
        metric.summary.is_some(),
        metric.histogram.is_some(),
    ];
    if values.into_iter().filter(|is_set| *is_set).count() > 1 {
        return Some(Alteration::ValueOfOtherType);
    }
    let histogram = metric.histogram.as_ref()?;
    if has_overflowing_spans(histogram) {
        return Some(Alteration::OverflowingSpans);
    }
    is_contradictory(histogram).then_some(Alteration::Contradictory)
}
