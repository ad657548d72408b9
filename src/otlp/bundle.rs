//! Chooses the resources that become one addition, so that their group is rewritten only once.
//!
//! The choice depends neither on the time nor on the state, because a retry must get the same request ids.

use std::collections::BTreeMap;

use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::metrics::v1::{Metric, ResourceMetrics};
use prost::Message as _;

use super::Options;
use super::budget::{Budget, COPIES};
use super::origin::type_bit;
use super::values::recorded_points;
use crate::exposition::ParseError;
use crate::group::{BatchFormat, GroupingKey};
use crate::limits::ENTRY_BYTES_MAX;

/// The memory of a resource's result, apart from its texts and series.
const RESOURCE_BYTES: usize = 2048;
/// What a point adds to a log entry, apart from its labels and buckets.
const POINT_BYTES: usize = 64;
/// Bounds the estimated size of several resources. Escapes and spans can make it several times too low.
const BUNDLE_BYTES_MAX: usize = ENTRY_BYTES_MAX / 16;

/// Resources of one group, in the order of the request.
pub(super) struct Bundle<'a> {
    /// That of the first resource.
    pub(super) position: usize,
    /// The group, or why there is none.
    pub(super) key: Result<GroupingKey, String>,
    pub(super) resources: Vec<&'a ResourceMetrics>,
}

/// What the earlier resources of a group have left.
#[derive(Default)]
struct Earlier<'a> {
    /// The [`type_bit`]s of each metric name.
    types: BTreeMap<&'a str, u8>,
    /// The index and size of the last bundle that has these types, and of the last that has others. During
    /// a rollout that changes a type, only the state machine knows which of them it can store.
    open: [Option<(usize, usize)>; 2],
}

impl<'a> Earlier<'a> {
    /// The index of the bundle for a resource; `new` if it starts one.
    fn choose(&mut self, resource: &'a ResourceMetrics, key: &GroupingKey, new: usize) -> usize {
        let has_other_type =
            |it: &Metric| self.types.get(&*it.name).is_some_and(|bits| bits & type_bit(it) == 0);
        let [same, other] = &mut self.open;
        let open = if metrics(resource).any(has_other_type) {
            other
        } else {
            metrics(resource)
                .for_each(|it| *self.types.entry(&it.name).or_default() |= type_bit(it));
            same
        };
        let points = metrics(resource).flat_map(recorded_points).count();
        let bytes = resource.encoded_len() + points * (key.implied_labels().len() + POINT_BYTES);
        let grown = open.map(|(index, before)| (index, before + bytes));
        open.insert(grown.filter(|(_, sum)| *sum <= BUNDLE_BYTES_MAX).unwrap_or((new, bytes))).0
    }
}

/// In log format 4, each resource is a bundle of its own, as on a replica that is not upgraded yet.
pub(super) fn bundles<'a>(
    resources: &'a [ResourceMetrics],
    options: &Options,
    budget: &mut Budget<'_>,
) -> Result<Vec<Bundle<'a>>, ParseError> {
    let merges = options.format >= BatchFormat::V5 && resources.len() > 1;
    let mut bundles = Vec::<Bundle<'_>>::new();
    let mut groups = BTreeMap::<GroupingKey, Earlier<'_>>::new();
    for (position, resource) in resources.iter().enumerate() {
        let key = options.group_by.key(attributes(resource), &options.rules);
        budget.reserve(
            RESOURCE_BYTES + 2 * COPIES * key.as_ref().map_or(0, GroupingKey::text_bytes),
        )?;
        let index =
            key.as_ref().ok().filter(|_| merges).map(|key| {
                groups.entry(key.clone()).or_default().choose(resource, key, bundles.len())
            });
        match index.and_then(|index| bundles.get_mut(index)) {
            Some(bundle) => bundle.resources.push(resource),
            None => bundles.push(Bundle { position, key, resources: vec![resource] }),
        }
    }
    Ok(bundles)
}

pub(super) fn attributes(resource: &ResourceMetrics) -> &[KeyValue] {
    resource.resource.as_ref().map(|it| &*it.attributes).unwrap_or_default()
}

pub(super) fn metrics(resource: &ResourceMetrics) -> impl Iterator<Item = &Metric> {
    resource.scope_metrics.iter().flat_map(|scope| &scope.metrics)
}
