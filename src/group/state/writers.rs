//! Orders the cumulative writers of all groups by their last push, and encodes them as items.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use prost::Message as _;
use prost::encoding::{WireType, encode_key};

use super::group_items::item_key;
use super::groups::GroupMemory;
use crate::exposition::wire::{Fields, put_delimited};
use crate::group::model::{Baseline, GroupingKey, Writer, WriterId};
use crate::pb::internal::v1;
use crate::time::clock::UnixNanos;

pub(super) const WRITER: u8 = b'w';
/// The field `StoredWriter.values`. The generated code would make an allocation for each value.
const VALUES: u32 = 5;

/// All writers, the longest idle first. Derived from the groups and not persisted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct WriterQueue {
    all: BTreeSet<Idle>,
    /// By [`Writer::work`].
    large: BTreeSet<(u64, Idle)>,
}

impl WriterQueue {
    pub(crate) fn insert(&mut self, writer: Arc<Writer>) {
        let work = writer.work(&[]);
        if work >> 10 >= GroupMemory::LARGE_WRITE_KIB_MIN.into() {
            self.large.insert((work, Idle(Arc::clone(&writer))));
        }
        self.all.insert(Idle(writer));
    }

    pub(crate) fn remove(&mut self, writer: &Arc<Writer>) {
        let idle = Idle(Arc::clone(writer));
        self.all.remove(&idle);
        if !self.large.is_empty() {
            self.large.remove(&(writer.work(&[]), idle));
        }
    }

    pub(crate) fn first(&self) -> Option<&Arc<Writer>> {
        self.all.first().map(|it| &it.0)
    }

    pub(crate) fn last(&self) -> Option<&Arc<Writer>> {
        self.all.last().map(|it| &it.0)
    }

    pub(super) fn largest_work(&self) -> u64 {
        self.large.last().map_or(0, |(work, _)| *work)
    }
}

/// A writer, ordered by the time of its last push.
#[derive(Debug, Clone)]
struct Idle(Arc<Writer>);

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
        values: Vec::new(),
    };
    let rest = writer.baselines().iter().map(|it| it.encoded_len() - size_of_val(&it.stream));
    let mut out = Vec::with_capacity(value.encoded_len() + rest.sum::<usize>());
    value.encode(&mut out).expect("a vector grows");
    drop(value);
    for baseline in writer.baselines() {
        encode_key(VALUES, WireType::LengthDelimited, &mut out);
        put_delimited(&mut out, &baseline.value);
    }
    out
}

/// Decodes an item, given its key without the first byte.
pub(super) fn decode_writer(key: &[u8], value: &[u8]) -> Option<Writer> {
    let (key, id) = GroupingKey::read_canonical(key)?;
    let (mut fields, mut value) = (Fields::new(value), v1::StoredWriter::default());
    let mut values = Vec::new();
    while !fields.is_at_end() {
        match fields.next_encoded()? {
            (VALUES, wire, _) => values.push(wire.bytes()?),
            (.., encoded) => value.merge(encoded).ok()?,
        }
    }
    if value.streams.len() != values.len() || !value.streams.is_sorted_by(|a, b| a < b) {
        return None;
    }
    let mut writer = Writer::new(key.into(), WriterId::from_bytes(id)?, value.may_be_forgotten);
    writer.pushed_at = UnixNanos(value.pushed_at_nanos);
    writer.has_gap = value.has_gap;
    let baseline = |(stream, value): (u64, &[u8])| Baseline { stream, value: value.into() };
    writer.set_baselines(value.streams.into_iter().zip(values).map(baseline).collect(), |_| {});
    Some(writer)
}
