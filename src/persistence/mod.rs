//! What an original Pushgateway has stored: its persistence file, read as the changes that led there.
//!
//! What it is: the way of an operator who puts quorumgate in the place of a Pushgateway and keeps
//! what jobs have pushed to that one.
//!
//! What it promises: it is total, for any bytes; a file that is not as it was written is refused, not
//! read in part; each group comes with the times of its pushes; what cannot be taken over is named, and
//! never keeps the rest from being taken over.
//!
//! What it must never do: read a file itself, or write one.

mod gob;

use prost::Message as _;
use prost::encoding::encode_varint;

use crate::exposition::{ParseRules, parse_protobuf};
use crate::group::{
    Change, GroupingKey, PUSH_FAILURE_TIME, PUSH_TIME, PushMode, PushRules, drop_repeated_bounds,
    is_showable, prepare_push,
};
use crate::pb::client::{Gauge, MetricFamily};
use crate::time::clock::UnixNanos;

/// The type that the file begins by describing.
const TYPE_NAME: &[u8] = b"GroupingKeyToMetricGroup";
/// It is named within the first so many bytes.
const TYPE_NAME_WITHIN: usize = 64;

/// Why a persistence file cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("it is no whole persistence file of a Pushgateway: {what} at byte {at}")]
pub struct Damaged {
    what: &'static str,
    at: usize,
}

/// What led to the contents of a persistence file.
#[derive(Debug, Clone, Default)]
pub struct Past {
    /// The changes with their times, in that order.
    pub changes: Vec<(UnixNanos, Change)>,
    /// Groups and families that cannot be taken over, and why.
    pub left_out: Vec<String>,
}

/// Whether a file that begins like this is a persistence file.
pub fn is_persistence_file(head: &[u8]) -> bool {
    let head = head.get(..TYPE_NAME_WITHIN).unwrap_or(head);
    head.windows(TYPE_NAME.len()).any(|window| window == TYPE_NAME)
}

/// Reads a whole persistence file.
pub fn read(file: &[u8], rules: &PushRules<'_>) -> Result<Past, Damaged> {
    let mut past = Past::default();
    for group in gob::groups(file)? {
        match key_of(&group) {
            Ok(key) => past.take_over(&key, &group, rules)?,
            Err(why) => past.left_out.push(why),
        }
    }
    past.changes.sort_by_key(|(at, _)| *at);
    Ok(past)
}

fn key_of(group: &gob::Group<'_>) -> Result<GroupingKey, String> {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec());
    let labels: Result<Vec<_>, _> = group
        .labels
        .iter()
        .map(|(name, value)| Ok::<_, std::string::FromUtf8Error>((text(name)?, text(value)?)))
        .collect();
    let labels = labels.map_err(|_| "a group whose labels are not UTF-8".to_owned())?;
    let key = GroupingKey::new(labels);
    let shown = is_showable(&key);
    if shown { Ok(key) } else { Err(format!("the group {key:?}: no scrape could show its labels")) }
}

impl Past {
    /// Adds the pushes that a group shows: one for each family, so that none has to answer for another,
    /// and the last ones that succeeded and failed.
    fn take_over(
        &mut self,
        key: &GroupingKey,
        group: &gob::Group<'_>,
        rules: &PushRules<'_>,
    ) -> Result<(), Damaged> {
        let failed = || {
            let reason = "as the Pushgateway has stored it".to_owned();
            Change::FailedPush { key: key.clone(), reason, schedule: None }
        };
        let succeeded = || prepare_push(key.clone(), PushMode::Merge, Vec::new(), rules);
        for stored in &group.families {
            let damaged = |what| Damaged { what, at: stored.end };
            let family = match family_of(stored.message) {
                Ok(family) if family.name().as_bytes() == stored.name => family,
                Ok(_) => return Err(damaged("a family has another name than its key")),
                Err(_) if MetricFamily::decode(stored.message).is_err() => {
                    return Err(damaged("a family cannot be decoded"));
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
            let change = match (family.name(), is_set(&family)) {
                // A time of 0 dates from the group's first push, which had the other outcome; it is only
                // needed where nothing else is left of that push.
                (PUSH_TIME | PUSH_FAILURE_TIME, false) if !is_oldest() => continue,
                (PUSH_TIME, true) | (PUSH_FAILURE_TIME, false) => succeeded(),
                (PUSH_TIME, false) | (PUSH_FAILURE_TIME, true) => failed(),
                _ => match prepare_push(key.clone(), PushMode::Merge, vec![family], rules) {
                    Change::FailedPush { reason, .. } => {
                        self.left_out.push(format!("of the group {key:?}: {reason}"));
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

fn is_set(time: &MetricFamily) -> bool {
    let gauges = time.metric.iter().filter_map(|metric| metric.gauge.as_ref());
    gauges.map(Gauge::value).any(|seconds| seconds > 0.0)
}

fn family_of(message: &[u8]) -> Result<MetricFamily, String> {
    let mut delimited = Vec::with_capacity(message.len() + 10);
    encode_varint(message.len() as u64, &mut delimited);
    delimited.extend_from_slice(message);
    let families =
        parse_protobuf(&delimited, &ParseRules::UNLIMITED).map_err(|err| err.to_string());
    let mut family = families?.pop().ok_or_else(|| "it is empty".to_owned())?;
    family.metric.iter_mut().for_each(drop_repeated_bounds);
    Ok(family)
}

#[cfg(test)]
mod tests;
