//! Chooses the resources that become one addition, so that their group is rewritten only once.
//!
//! The choice depends neither on the time nor on the state, because a retry must get the same request ids.

use std::collections::BTreeMap;

use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::metrics::v1::{Metric, ResourceMetrics};
use prost::Message as _;

use super::Options;
use super::budget::{Budget, COPIES};
use super::names::family_of;
use super::values::recorded_points;
use crate::exposition::ParseError;
use crate::group::{GroupingKey, suffix_collision};
use crate::limits::ENTRY_BYTES_MAX;
use crate::pb::client::MetricType;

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

/// The last bundle of a group.
#[derive(Default)]
struct Open {
    index: Option<usize>,
    bytes: usize,
    families: BTreeMap<String, MetricType>,
}

impl Open {
    /// The index of the bundle for a resource; `new` if it starts one. It does so if its families conflict
    /// with earlier ones, because only the state machine knows which of them it can store.
    fn choose(&mut self, resource: &ResourceMetrics, key: &GroupingKey, new: usize) -> usize {
        let points = metrics(resource).flat_map(recorded_points).count();
        let bytes = resource.encoded_len() + points * (key.implied_labels().len() + POINT_BYTES);
        let mut own = Open { bytes, ..Open::default() };
        for (name, kind) in metrics(resource).map(family_of) {
            if own.admits(&name, kind) {
                own.families.insert(name, kind);
            }
        }
        self.bytes += bytes;
        if self.bytes <= BUNDLE_BYTES_MAX
            && own.families.iter().all(|(name, kind)| self.admits(name, *kind))
        {
            self.families.extend(own.families);
        } else {
            *self = own;
        }
        *self.index.get_or_insert(new)
    }

    fn admits(&self, name: &str, kind: MetricType) -> bool {
        let kind_of = |name: &str| self.families.get(name).copied();
        kind_of(name)
            .map_or_else(|| suffix_collision(name, kind, kind_of).is_none(), |it| it == kind)
    }
}

pub(super) fn bundles<'a>(
    resources: &'a [ResourceMetrics],
    options: &Options,
    budget: &mut Budget<'_>,
) -> Result<Vec<Bundle<'a>>, ParseError> {
    let merges = resources.len() > 1;
    let mut bundles = Vec::<Bundle<'_>>::new();
    let mut groups = BTreeMap::<GroupingKey, Open>::new();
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
