//! Orders the cumulative writers of all groups by their last push, and encodes them as items.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;

use super::group_items::item_key;
use crate::group::model::{Baseline, GroupingKey, Writer, WriterId};
use crate::pb::internal::v1;
use crate::time::clock::UnixNanos;

pub(super) const WRITER: u8 = b'w';

/// All writers, the longest idle first. Derived from the groups and not persisted.
pub(crate) type WriterQueue = BTreeSet<Idle>;

/// A writer, ordered by the time of its last push.
#[derive(Debug, Clone)]
pub(crate) struct Idle(pub(crate) Arc<Writer>);

impl Ord for Idle {
    fn cmp(&self, Idle(other): &Idle) -> Ordering {
        (self.0.pushed_at, self.0.id, &self.0.key).cmp(&(other.pushed_at, other.id, &other.key))
    }
}

impl PartialOrd for Idle {
    fn partial_cmp(&self, other: &Idle) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Idle {
    fn eq(&self, other: &Idle) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Idle {}

pub(super) fn writer_key(key: &GroupingKey, id: WriterId) -> Vec<u8> {
    item_key(WRITER, key, id.to_bytes().as_flattened())
}

pub(super) fn writer_value(writer: &Writer) -> Vec<u8> {
    let value = v1::StoredWriter {
        pushed_at_nanos: writer.pushed_at.0,
        may_be_forgotten: writer.may_be_forgotten,
        has_gap: writer.has_gap,
        streams: writer.baselines().iter().map(|it| it.stream).collect(),
        values: writer.baselines().iter().map(|it| Bytes::copy_from_slice(&it.value)).collect(),
    };
    value.encode_to_vec()
}

/// Decodes an item, given its key without the first byte.
pub(super) fn decode_writer(key: &[u8], value: &[u8]) -> Option<Writer> {
    let (key, id) = GroupingKey::read_canonical(key)?;
    let value = v1::StoredWriter::decode(value).ok()?;
    if value.streams.len() != value.values.len() || !value.streams.is_sorted_by(|a, b| a < b) {
        return None;
    }
    let mut writer = Writer::new(key.into(), WriterId::from_bytes(id)?, value.may_be_forgotten);
    writer.pushed_at = UnixNanos(value.pushed_at_nanos);
    writer.has_gap = value.has_gap;
    let baseline = |(stream, value): (u64, Bytes)| Baseline { stream, value: (*value).into() };
    writer
        .set_baselines(value.streams.into_iter().zip(value.values).map(baseline).collect(), |_| {});
    Some(writer)
}
