//! Reads the Pushgateway's persistence file as a list of changes, to migrate its groups.
//!
//! The parser never panics, whatever the input. A corrupt file is rejected, never read in part. Each
//! group keeps its push times. Groups and families that cannot be migrated are reported and skipped,
//! and do not block the rest.
//!
//! This module must never read or write a file itself.

mod gob;

use prost::Message as _;
use prost::encoding::encode_varint;

use crate::exposition::{ParseRules, parse_protobuf};
use crate::group::change::Change;
use crate::group::sanitize::prepare_push;
use crate::group::{
    GroupingKey, PUSH_FAILURE_TIME, PUSH_TIME, PushMode, PushRules, drop_repeated_bounds,
    is_valid_key,
};
use crate::pb::client::{Gauge, MetricFamily};
use crate::time::clock::UnixNanos;

/// The name of the Go type that the file describes first.
const TYPE_NAME: &[u8] = b"GroupingKeyToMetricGroup";
/// The type name occurs within this many bytes of the start.
const TYPE_NAME_WITHIN: usize = 64;

/// The error for a persistence file that is corrupt, truncated or of another kind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("corrupt or not a Pushgateway persistence file: {what} at byte {at}")]
pub(crate) struct CorruptFile {
    what: &'static str,
    at: usize,
}

/// The contents of a persistence file, as changes that recreate them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Contents {
    /// The changes with their times, oldest first.
    pub(crate) changes: Vec<(UnixNanos, Change)>,
    /// Descriptions of the groups and families that cannot be migrated, with the reasons.
    pub(crate) left_out: Vec<String>,
}

/// Whether `head` is the start of a Pushgateway persistence file.
pub(crate) fn is_persistence_file(head: &[u8]) -> bool {
    let head = head.get(..TYPE_NAME_WITHIN).unwrap_or(head);
    head.windows(TYPE_NAME.len()).any(|window| window == TYPE_NAME)
}

/// Parses a complete persistence file.
pub(crate) fn parse(file: &[u8], rules: &PushRules<'_>) -> Result<Contents, CorruptFile> {
    let mut contents = Contents::default();
    for group in gob::groups(file)? {
        match decode_key(&group) {
            Ok(key) => contents.add_group(&key, &group, rules)?,
            Err(why) => contents.left_out.push(why),
        }
    }
    contents.changes.sort_by_key(|(at, _)| *at);
    Ok(contents)
}

fn decode_key(group: &gob::Group<'_>) -> Result<GroupingKey, String> {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).ok();
    let labels = group.labels.iter().map(|(name, value)| Some((text(name)?, text(value)?)));
    let labels = labels.collect::<Option<Vec<_>>>().ok_or("a group whose labels are not UTF-8")?;
    let key = GroupingKey::new(labels);
    let is_valid = is_valid_key(&key);
    if is_valid { Ok(key) } else { Err(format!("the group {key:?}: its label names are invalid")) }
}

impl Contents {
    /// Adds the changes that recreate a group: one push per family, so that an invalid family does not
    /// affect the others, and the last successful and failed pushes.
    fn add_group(
        &mut self,
        key: &GroupingKey,
        group: &gob::Group<'_>,
        rules: &PushRules<'_>,
    ) -> Result<(), CorruptFile> {
        let failed = || {
            let reason = "as the Pushgateway has stored it".to_owned();
            Change::FailedPush { key: key.clone(), reason, schedule: None }
        };
        let succeeded = || prepare_push(key.clone(), PushMode::Merge, Vec::new(), rules);
        for stored in &group.families {
            let corrupt = |what| CorruptFile { what, at: stored.end };
            let family = match decode_family(stored.message) {
                Ok(family) if family.name().as_bytes() == stored.name => family,
                Ok(_) => return Err(corrupt("a family's name does not match its key")),
                Err(_) if MetricFamily::decode(stored.message).is_err() => {
                    return Err(corrupt("a family cannot be decoded"));
                }
                Err(why) => {
                    let name = String::from_utf8_lossy(stored.name);
                    self.left_out.push(format!("the family {name:?} of the group {key:?}: {why}"));
                    continue;
                }
            };
            let is_oldest = || {
                let mut others = group.families.iter().filter(|other| other.name != stored.name);
                others.all(|other| other.at > stored.at)
            };
            let change = match (family.name(), has_time(&family)) {
                // A time of 0 was written by the group's first push, which had the opposite outcome.
                // Replay that push only if no other family records it.
                (PUSH_TIME | PUSH_FAILURE_TIME, false) if !is_oldest() => continue,
                (PUSH_TIME, true) | (PUSH_FAILURE_TIME, false) => succeeded(),
                (PUSH_TIME, false) | (PUSH_FAILURE_TIME, true) => failed(),
                _ => match prepare_push(key.clone(), PushMode::Merge, vec![family], rules) {
                    Change::FailedPush { reason, .. } => {
                        self.left_out.push(format!("a family of the group {key:?}: {reason}"));
                        continue;
                    }
                    change => change,
                },
            };
            self.changes.push((stored.at, change));
        }
        Ok(())
    }
}

/// Whether a push time family has a non-zero value.
fn has_time(time: &MetricFamily) -> bool {
    let gauges = time.metric.iter().filter_map(|metric| metric.gauge.as_ref());
    gauges.map(Gauge::value).any(|seconds| seconds > 0.0)
}

/// Validates and decodes one encoded family, and drops its duplicate quantiles and buckets.
fn decode_family(message: &[u8]) -> Result<MetricFamily, String> {
    let mut delimited = Vec::with_capacity(message.len() + 10);
    encode_varint(message.len() as u64, &mut delimited);
    delimited.extend_from_slice(message);
    let families = parse_protobuf(&delimited, &ParseRules::UNLIMITED);
    let mut family = families.map_err(|err| err.to_string())?.pop().ok_or("it is empty")?;
    family.metric.iter_mut().for_each(drop_repeated_bounds);
    Ok(family)
}

#[cfg(test)]
mod tests;
