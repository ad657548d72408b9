//! Orders the cumulative writers of all groups by their last push, and encodes them as items.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;
use prost::encoding::{WireType, encode_key};

use super::group_items::item_key;
use super::groups::GroupMemory;
use crate::exposition::wire::{Fields, put_delimited};
use crate::group::model::{Baseline, BatchFormat, Crowd, Group, GroupingKey, Writer, WriterId};
use crate::pb::v1;
use crate::time::clock::UnixNanos;

pub(super) const WRITER: u8 = b'w';
/// The field `StoredWriter.values`. The generated code would make an allocation for each value.
const VALUES: u32 = 5;

/// The number of baselines of a group or a job, and the writer that it forgets first.
type Rank = (Reverse<u64>, Idle);

/// The groups with writers of one job, or of one crowd of jobs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Holder {
    baselines: u64,
    /// Only counted for a crowd.
    jobs: usize,
    largest: BTreeSet<Rank>,
    /// The longest idle writer of each group.
    idle: BTreeSet<Idle>,
}

impl Holder {
    fn rank(&self, jobs_min: usize) -> Option<Rank> {
        let (_, first) = self.largest.first().filter(|_| self.jobs >= jobs_min)?;
        Some((Reverse(self.baselines), first.clone()))
    }

    fn set(&mut self, group @ (Reverse(count), first): &Rank, is_ranked: bool) {
        if is_ranked {
            self.baselines += count;
            self.idle.insert(first.clone());
            self.largest.insert(group.clone());
        } else {
            self.baselines -= count;
            self.idle.remove(first);
            self.largest.remove(group);
        }
    }
}

/// Holders by their names, and by their ranks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Ranking {
    by_name: BTreeMap<Box<str>, Holder>,
    ranks: BTreeSet<Rank>,
}

impl Ranking {
    /// Changes the holder `name`, which has a rank from `jobs_min` on.
    fn update(&mut self, name: &str, jobs_min: usize, change: impl FnOnce(&mut Holder)) {
        let (name, mut holder) =
            self.by_name.remove_entry(name).unwrap_or_else(|| (name.into(), Holder::default()));
        if let Some(before) = holder.rank(jobs_min) {
            self.ranks.remove(&before);
        }
        change(&mut holder);
        self.ranks.extend(holder.rank(jobs_min));
        if !holder.idle.is_empty() {
            self.by_name.insert(name, holder);
        }
    }

    /// The name of a job of the largest holder.
    fn first_job(&self) -> Option<&str> {
        Some(self.ranks.first()?.1.0.key.job())
    }
}

/// How likely a writer has exited, judged by the last push of any writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Activity {
    IdleForADay,
    Recent,
    LastPush,
}

/// All writers, the longest idle first. Derived from the groups and not persisted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct WriterQueue {
    by_group: BTreeSet<Idle<true>>,
    /// The first and the last writer of each group.
    ends: BTreeSet<Idle>,
    jobs: Ranking,
    /// By [`crowd_name`].
    crowds: Ranking,
    baselines: u64,
    /// By [`Writer::work`].
    large: BTreeSet<(u64, Idle)>,
}

impl WriterQueue {
    pub(crate) fn insert(&mut self, writer: Arc<Writer>) {
        let work = writer.work(&[]);
        if work >> 10 >= GroupMemory::LARGE_WRITE_KIB_MIN.into() {
            self.large.insert((work, Idle(Arc::clone(&writer))));
        }
        self.by_group.insert(Idle(writer));
    }

    pub(crate) fn remove(&mut self, writer: &Arc<Writer>) {
        self.by_group.remove(&Idle(Arc::clone(writer)));
        if !self.large.is_empty() {
            self.large.remove(&(writer.work(&[]), Idle(Arc::clone(writer))));
        }
    }

    /// A group must be unranked while its writers change. Meanwhile, no query returns them.
    pub(crate) fn set_ranked(&mut self, group: &Group, is_ranked: bool) {
        let Some([first, last]) = self.ends_of(group) else { return };
        let count = group.baseline_count();
        let rank = (Reverse(count), first.clone());
        let (crowd, jobs_before) = (Crowd::of(group.key.job()), self.jobs.by_name.len());
        self.jobs.update(group.key.job(), 0, |job| job.set(&rank, is_ranked));
        self.crowds.update(&crowd_name(crowd), crowd.names_min(), |crowd| {
            crowd.set(&rank, is_ranked);
            crowd.jobs = crowd.jobs + self.jobs.by_name.len() - jobs_before;
        });
        if is_ranked {
            self.baselines += count;
            self.ends.extend([first, last]);
        } else {
            self.baselines -= count;
            self.ends.remove(&first);
            self.ends.remove(&last);
        }
    }

    /// The first and the last writer of a group, which may be the same.
    fn ends_of(&self, group: &Group) -> Option<[Idle; 2]> {
        group.writers().next()?;
        let [start, end] = [(i64::MIN, u64::MIN), (i64::MAX, u64::MAX)].map(|(nanos, hash)| {
            let id = WriterId { started: UnixNanos(nanos), hash };
            let mut bound = Writer::new(Arc::clone(&group.key), id, false);
            bound.pushed_at = UnixNanos(nanos);
            Idle(Arc::new(bound))
        });
        let mut writers = self.by_group.range(start..=end);
        let first = writers.next()?;
        Some([first, writers.next_back().unwrap_or(first)].map(|it| Idle(Arc::clone(&it.0))))
    }

    fn largest_job(&self) -> Option<&Holder> {
        self.jobs.by_name.get(self.jobs.first_job()?)
    }

    /// Whether the largest job grows by one run after another: the last push came from a writer of it that has
    /// started since its next loss last pushed. It must have over a sixteenth of all baselines, and four
    /// times that loss. Writers that run side by side never count, or each return would displace the next.
    fn is_runaway(&self) -> bool {
        self.jobs.ranks.first().zip(self.last()).is_some_and(
            |((Reverse(own), Idle(loss)), last)| {
                last.key.job() == loss.key.job()
                    && last.id.started > loss.pushed_at
                    && *own > self.baselines / 16
                    && loss.baselines().len() as u64 <= own / 4
            },
        )
    }

    /// From format 7 on: the largest crowd, if it is larger than the largest job even without that job. Beside
    /// a [runaway](Self::is_runaway), it is more likely a fleet.
    fn filling_crowd(&self, format: BatchFormat) -> Option<&Holder> {
        let (name, job) = (Crowd::of(self.crowds.first_job()?), self.jobs.first_job()?);
        let crowd = self.crowds.by_name.get(&*crowd_name(name))?;
        let own = self.largest_job()?.baselines;
        let others = crowd.baselines - if Crowd::of(job) == name { own } else { 0 };
        (format >= BatchFormat::V7 && others > own && !self.is_runaway()).then_some(crowd)
    }

    /// The longest idle writer of each group of the job or crowd with the most baselines, the largest group
    /// first.
    pub(crate) fn of_filler(&self, format: BatchFormat) -> impl Iterator<Item = &Arc<Writer>> {
        let filler = self.filling_crowd(format).or_else(|| self.largest_job());
        filler.into_iter().flat_map(|it| &it.largest).map(|(_, it)| &it.0)
    }

    /// The writer to forget next: the longest idle one of a [crowd](Self::filling_crowd), or else that of the
    /// largest group of the largest job. So that exited writers cannot displace a live group, the longest
    /// idle one of that job takes precedence if it is less [active](Activity). So does the longest idle of
    /// all, unless that job has over a quarter of all baselines. From format 7 on, that writer also stands in
    /// for a crowd if many other jobs, whose names may have nothing in common, have most of the baselines:
    /// three quarters, if the largest job has pushed last.
    pub(crate) fn next_to_evict(&self, format: BatchFormat) -> Option<&Arc<Writer>> {
        let job = self.largest_job()?;
        let of_job = [job.largest.first().map(|it| &it.1), job.idle.first()];
        let of_all = self.ends.first().filter(|_| job.baselines <= self.baselines / 4);
        let has_pushed = self.jobs.first_job()? == self.last()?.key.job();
        let has_many_others = format >= BatchFormat::V7
            && self.jobs.by_name.len() > 32
            && job.baselines < self.baselines / if has_pushed { 4 } else { 2 }
            && !self.is_runaway();
        let of_crowd = self.filling_crowd(format).and_then(|it| it.idle.first());
        let of_crowd = of_crowd.or_else(|| self.ends.first().filter(|_| has_many_others));
        let candidates = [of_crowd].into_iter().chain(of_job).chain([of_all]).flatten();
        candidates.map(|it| &it.0).min_by_key(|it| self.activity(it))
    }

    pub(crate) fn activity(&self, writer: &Writer) -> Activity {
        match self.last().map_or(writer.pushed_at, |it| it.pushed_at) {
            last if writer.pushed_at >= last => Activity::LastPush,
            last if writer.pushed_at > last.minus(Duration::from_hours(24)) => Activity::Recent,
            _ => Activity::IdleForADay,
        }
    }

    pub(crate) fn first(&self) -> Option<&Arc<Writer>> {
        self.ends.first().map(|it| &it.0)
    }

    pub(crate) fn last(&self) -> Option<&Arc<Writer>> {
        self.ends.last().map(|it| &it.0)
    }

    /// The memory of the holders. Each has two tree nodes, however few groups it has.
    pub(super) fn memory(&self) -> u64 {
        (self.jobs.by_name.len() + self.crowds.by_name.len()) as u64 * 520
    }

    pub(super) fn largest_work(&self) -> u64 {
        self.large.last().map_or(0, |(work, _)| *work)
    }
}

fn crowd_name(Crowd { prefix, has_id, length }: Crowd<'_>) -> String {
    format!("{}{length} {prefix}", u8::from(has_id))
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
    writer
        .set_baselines(value.streams.into_iter().zip(values).map(baseline).collect(), &mut |_| {});
    Some(writer)
}
