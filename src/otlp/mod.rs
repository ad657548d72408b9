//! Translates OTLP metrics into additions: one change of one group for each resource.
//!
//! `decode` reads both encodings within the limits. `resource` then walks the points: `grouping` finds
//! their group, `names` and `labels` follow Prometheus's default translation, `values` converts them,
//! and `families` collects them. An invalid point is rejected alone; only the limits on the size of a
//! request fail all of it.
//!
//! Memory and time are bounded by the body size and the limits. No error text has a sample value.
//!
//! This module is pure: it must not read a clock, a file, a random number or the environment, spawn
//! or log, and its output must not depend on the order of a hash map.

mod attribute;
mod budget;
mod decode;
mod exemplars;
mod families;
mod grouping;
mod labels;
mod names;
mod rejection;
mod resource;
mod response;
mod values;

use crate::exposition::{ParseError, ParseRules, ReserveMemory};
use crate::group::{AddLimits, Change, GroupingKey};
use crate::pb::client::MetricType;

use budget::Budget;
pub(crate) use grouping::GroupBy;
pub(crate) use response::{status_body, success_body};

/// The encoding of a request and its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encoding {
    Protobuf,
    Json,
}

/// The settings of the translation.
#[derive(Debug, Clone)]
pub(crate) struct Options {
    /// `--otlp.group-by`.
    pub(crate) group_by: GroupBy,
    /// The limits of pushes. Translated names are always in the legacy character set.
    pub(crate) rules: ParseRules,
    /// `--limits.decoded-body-bytes`, which also bounds the names and labels that a scrape repeats.
    pub(crate) decoded_bytes_max: usize,
    /// The self-metrics that a family may not collide with, sorted by name.
    pub(crate) own: &'static [(&'static str, MetricType)],
    /// The limits on the result of an addition.
    pub(crate) limits: AddLimits,
}

/// The translation of one resource.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Resource {
    /// Its position in the request, from 0.
    pub(crate) position: usize,
    /// `None` if the resource has no valid group, for example without a service name.
    pub(crate) key: Option<GroupingKey>,
    /// An addition, or a failed push if all points are rejected. `None` without a key or without points.
    pub(crate) change: Option<Change>,
    /// The data points in the addition. Points without a recorded value are in neither count.
    pub(crate) accepted: u64,
    pub(crate) rejected: u64,
    /// Why the first rejected point was rejected; `None` if there is none.
    pub(crate) reason: Option<String>,
}

/// Translates a decompressed `ExportMetricsServiceRequest`. Returns all its resources, in order.
///
/// `reserve` is asked for the memory of the work and of the result, excluding the body. An error
/// rejects the request as a whole.
pub(crate) fn translate(
    body: &[u8],
    encoding: Encoding,
    options: &Options,
    reserve: ReserveMemory<'_>,
) -> Result<Vec<Resource>, ParseError> {
    let mut budget = Budget::new(&options.rules, options.decoded_bytes_max, reserve);
    let resources = decode::request(body, encoding, &mut budget)?.into_iter().enumerate();
    resources.map(|(at, it)| resource::translate(at, &it, options, &mut budget)).collect()
}

#[cfg(test)]
mod tests;
