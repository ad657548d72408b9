//! Orders the cumulative writers of all groups by their last push, and encodes them as items.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use prost::Message as _;
use prost::encoding::{WireType, encode_key};

use super::group_items::item_key;
use super::groups::GroupMemory;
use crate::exposition::wire::{Fields, put_delimited};
use crate::group::model::{Baseline, Group, GroupingKey, Writer, WriterId};
use crate::pb::internal::v1;
use crate::time::clock::UnixNanos;

pub(super) const WRITER: u8 = b'w';
/// The field `StoredWriter.values`. The generated code would make an allocation for each value.
const VALUES: u32 = 5;

/// The number of baselines of a group or a job, and the writer that it forgets first.
type Rank = (Reverse<u64>, Idle);

/// All writers, the longest idle first. Derived from the groups and not persisted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct WriterQueue {
    all: BTreeSet<Idle>,
    by_group: BTreeSet<Idle<true>>,
    /// For each job: the number of its baselines, and the ranks of its groups.
    jobs: BTreeMap<Box<str>, (u64, BTreeSet<Rank>)>,
    /// The ranks of the jobs.
    largest: BTreeSet<Rank>,
    /// By [`Writer::work`].
    large: BTreeSet<(u64, Idle)>,
}

impl WriterQueue {
    pub(crate) fn insert(&mut self, writer: Arc<Writer>) {
        let work = writer.work(&[]);
        if work >> 10 >= GroupMemory::LARGE_WRITE_KIB_MIN.into() {
            self.large.insert((work, Idle(Arc::clone(&writer))));
        }
        self.by_group.insert(Idle(Arc::clone(&writer)));
        self.all.insert(Idle(writer));
    }

    pub(crate) fn remove(&mut self, writer: &Arc<Writer>) {
        let idle = Idle(Arc::clone(writer));
        self.by_group.remove(&Idle(Arc::clone(writer)));
        self.all.remove(&idle);
        if !self.large.is_empty() {
            self.large.remove(&(writer.work(&[]), idle));
        }
    }

    /// A group must be unranked while its writers change.
    pub(crate) fn set_ranked(&mut self, group: &Group, is_ranked: bool) {
        let Some(rank @ (Reverse(count), _)) = self.rank_of(group) else { return };
        let job = group.key.job();
        let (job, (mut total, mut groups)) =
            self.jobs.remove_entry(job).unwrap_or_else(|| (job.into(), Default::default()));
        if let Some((_, first)) = groups.first() {
            self.largest.remove(&(Reverse(total), first.clone()));
        }
        if is_ranked {
            total += count;
            groups.insert(rank);
        } else {
            total -= count;
            groups.remove(&rank);
        }
        if let Some((_, first)) = groups.first() {
            self.largest.insert((Reverse(total), first.clone()));
            self.jobs.insert(job, (total, groups));
        }
    }

    fn rank_of(&self, group: &Group) -> Option<Rank> {
        let mut start = Writer::new(Arc::clone(&group.key), group.writers().next()?.id, false);
        start.pushed_at = UnixNanos(i64::MIN);
        let Idle(oldest) = self.by_group.range(Idle(start.into())..).next()?;
        Some((Reverse(group.writers.as_ref()?.baselines), Idle(Arc::clone(oldest))))
    }

    /// The longest idle writer of the largest group of the largest job, by their baselines. If that writer
    /// has made the last push, another group of the job goes first: its writers may be gone.
    pub(crate) fn first_of_largest(&self) -> Option<&Arc<Writer>> {
        let ((_, Idle(first)), last) = (self.largest.first()?, self.last()?.pushed_at);
        let mut of_job = self.jobs.get(first.key.job())?.1.iter().take(2).map(|(_, it)| &it.0);
        of_job.find(|it| it.pushed_at < last).or(Some(first))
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

/// A writer, ordered by the time of its last push, but first by its group if `BY_GROUP`.
#[derive(Debug, Clone)]
struct Idle<const BY_GROUP: bool = false>(Arc<Writer>);

impl<const BY_GROUP: bool> Ord for Idle<BY_GROUP> {
    fn cmp(&self, Idle(other): &Self) -> Ordering {
        if BY_GROUP && !Arc::ptr_eq(&self.0.key, &other.key) && self.0.key != other.key {
            return self.0.key.cmp(&other.key);
        }
        (self.0.pushed_at, self.0.id, &self.0.key).cmp(&(other.pushed_at, other.id, &other.key))
    }
}

impl<const BY_GROUP: bool> PartialOrd for Idle<BY_GROUP> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<const BY_GROUP: bool> PartialEq for Idle<BY_GROUP> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl<const BY_GROUP: bool> Eq for Idle<BY_GROUP> {}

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
