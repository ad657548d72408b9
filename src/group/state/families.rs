//! Indexes the groups by the metric names that they have.
//!
//! The index refers to groups by slot and holds no values, so a push that changes only values leaves it
//! alone.

use std::ops::{Add as _, Sub as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use super::Groups;
use crate::group::chunked::{Chunk, Chunked, Entry, Hint};
use crate::group::model::footprint;
use crate::group::model::{
    Group, GroupFamily, GroupingKey, Hashes, Kinds, SUFFIXES, Slot, decode_kind, suffix_collision,
};
use crate::group::render_cache::RenderCache;
use crate::pb::client::MetricType;

/// The weight of a part of a chunk: the bytes of its packed values, about 12 per sample line. A part is
/// the unit of rendering and compression: smaller parts mean less work after a change, larger ones
/// compress better.
const PART_WEIGHT: u16 = 24 * 12;
/// The average weight of a chunk.
const CHUNK_WEIGHT: u16 = 2 * PART_WEIGHT;
/// The average number of groups in a chunk or a part, at least: most repetition is between groups.
const MEMBERS_MIN: u16 = 8;
/// The bytes of packed values from which one group's family is a chunk of its own.
const OWN_CHUNK_BYTES: usize = 16 << 10;

/// The weight of one group's family. It is 0 only if the family has no series.
pub(crate) fn weight(values: &[u8]) -> u16 {
    match u16::try_from(values.len()) {
        Ok(bytes) if values.len() < OWN_CHUNK_BYTES => bytes.min(CHUNK_WEIGHT / MEMBERS_MIN),
        _ => CHUNK_WEIGHT,
    }
}

/// Whether an entry with this hash and weight starts a chunk. The probability is proportional to the
/// weight, so chunks average [`CHUNK_WEIGHT`] whatever the size of their entries.
fn opens_chunk(mark: u32, weight: u64) -> bool {
    u64::from(mark % u32::from(CHUNK_WEIGHT)) < weight
}

/// Splits the members of a chunk into parts of equal length. The lengths of chunks vary widely, and a
/// change is most likely to hit a long one.
pub(crate) fn parts(members: &[FamilyMember]) -> impl Iterator<Item = &[FamilyMember]> {
    let weights = members.iter().map(|it| usize::from(it.weight().min(PART_WEIGHT / MEMBERS_MIN)));
    let count = (weights.sum::<usize>() + usize::from(PART_WEIGHT / 2)) / usize::from(PART_WEIGHT);
    members.chunks(members.len().div_ceil(count.max(1)).max(1))
}

/// The group of a family that is added to the index.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Owner<'g> {
    pub(crate) key: &'g Arc<GroupingKey>,
    pub(crate) slot: Slot,
    /// The hash of the key that decides chunk boundaries.
    pub(crate) mark: u32,
}

/// One group that has a metric name.
#[derive(Debug)]
pub(crate) struct FamilyMember {
    pub(crate) key: Arc<GroupingKey>,
    pub(crate) slot: Slot,
    /// Where the family was last found among those of the group.
    position: AtomicU16,
    /// The weight, the type and two flags. They are packed because a deletion may copy all members.
    bits: u16,
}

impl FamilyMember {
    const KIND: u16 = 1 << 11;
    const OPENS_CHUNK: u16 = 1 << 14;
    const NEEDS_ESCAPING: u16 = 1 << 15;

    fn new(family: &GroupFamily, Owner { key, slot, mark }: Owner<'_>) -> FamilyMember {
        let weight = weight(family.content.values());
        let bits = weight
            + Self::KIND * family.kind() as u16
            + Self::OPENS_CHUNK * u16::from(opens_chunk(mark, weight.into()))
            + Self::NEEDS_ESCAPING * u16::from(family.needs_escaping(key));
        FamilyMember { key: Arc::clone(key), slot, position: AtomicU16::new(0), bits }
    }

    pub(crate) fn weight(&self) -> u16 {
        self.bits % Self::KIND
    }

    pub(crate) fn kind(&self) -> MetricType {
        decode_kind((self.bits % Self::OPENS_CHUNK / Self::KIND).into()).unwrap_or_default()
    }

    /// Whether a metric or label name is outside the legacy character set.
    pub(crate) fn needs_escaping(&self) -> bool {
        self.bits & Self::NEEDS_ESCAPING != 0
    }

    /// The member's family, given its name and the groups of the same state.
    #[inline]
    pub(crate) fn family<'g>(&self, name: &str, groups: &'g Groups) -> Option<&'g GroupFamily> {
        let group = groups.at(self.slot)?;
        let guess = self.position.load(Ordering::Relaxed) as usize;
        let position = group.position(name.as_bytes(), guess)?;
        if position != guess {
            self.position.store(u16::try_from(position).unwrap_or(0), Ordering::Relaxed);
        }
        group.families.get(position)
    }
}

impl Clone for FamilyMember {
    fn clone(&self) -> Self {
        let position = AtomicU16::new(self.position.load(Ordering::Relaxed));
        FamilyMember { key: Arc::clone(&self.key), position, ..*self }
    }
}

impl Entry for FamilyMember {
    type Key = GroupingKey;
    type Cache = RenderCache;

    fn key(&self) -> &GroupingKey {
        &self.key
    }

    fn opens_chunk(&self) -> bool {
        self.bits & Self::OPENS_CHUNK != 0
    }

    fn fills_chunk(&self) -> bool {
        self.weight() == CHUNK_WEIGHT
    }
}

/// The groups that have a metric name. Many names have only one, and a list would double their memory.
#[derive(Debug, Clone)]
pub(crate) enum Members {
    /// It is too small for a cache of its own.
    One(FamilyMember),
    List(Chunked<FamilyMember>),
}

impl Members {
    pub(crate) fn len(&self) -> usize {
        match self {
            Members::One(_) => 1,
            Members::List(list) => list.len(),
        }
    }

    /// None unless there is a list, which a large family always has.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &Chunk<FamilyMember>> {
        let list = if let Members::List(list) = self { Some(list) } else { None };
        list.into_iter().flat_map(Chunked::chunks)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &FamilyMember> {
        let one = if let Members::One(one) = self { Some(one) } else { None };
        one.into_iter().chain(self.chunks().flat_map(Chunk::entries))
    }

    /// Returns the member that it replaces.
    fn insert(&mut self, member: FamilyMember, hint: &mut Hint) -> Option<FamilyMember> {
        match self {
            Members::List(list) => list.insert_near(member, hint),
            Members::One(one) if one.key == member.key && !member.fills_chunk() => {
                Some(std::mem::replace(one, member))
            }
            Members::One(one) => {
                *self = Members::List(Chunked::from_sorted([one.clone()]));
                self.insert(member, hint)
            }
        }
    }

    /// Removes one of several members.
    fn remove(&mut self, key: &GroupingKey) -> Option<FamilyMember> {
        if let Members::List(list) = self { list.remove(key) } else { None }
    }
}

/// One metric name: its types, and the groups that have series of it.
#[derive(Debug, Clone)]
pub(crate) struct FamilyEntry {
    pub(crate) name: Arc<str>,
    /// The help text of a current or former member, whose allocation new shapes can share.
    pub(crate) some_help: Arc<str>,
    pub(crate) kinds: Kinds,
    /// Whether it shares sample names with another metric, as a summary `x` does with `x_count`.
    pub(crate) collides: bool,
    /// Sorted by grouping key; never empty.
    pub(crate) members: Members,
    /// The sum of the members' weights.
    pub(crate) weight: u64,
    /// Number of members with a metric or label name that needs escaping.
    escaped: u32,
    /// The hash of the name that decides chunk boundaries.
    mark: u32,
}

impl FamilyEntry {
    /// Whether the family is large enough for its members to be rendered and cached chunk by chunk.
    pub(crate) fn is_large(&self) -> bool {
        self.weight >= CHUNK_WEIGHT.into()
    }

    /// Whether a metric or label name is outside the legacy character set.
    pub(crate) fn needs_escaping(&self) -> bool {
        self.escaped > 0
    }

    pub(crate) fn has_several_kinds(&self) -> bool {
        self.kinds.iter().nth(1).is_some()
    }

    /// Its memory, without that of each member.
    pub(crate) fn memory(&self) -> u64 {
        footprint::name(&self.name) + self.lists() * footprint::LIST_BYTES
    }

    fn lists(&self) -> u64 {
        matches!(self.members, Members::List(_)).into()
    }

    fn put(&mut self, member: FamilyMember, hint: &mut Hint) {
        self.weight += u64::from(member.weight());
        self.escaped += u32::from(member.needs_escaping());
        self.kinds = self.kinds.with(member.kind());
        if let Some(old) = self.members.insert(member, hint) {
            self.subtract(&old);
        }
    }

    fn subtract(&mut self, member: &FamilyMember) {
        self.weight -= u64::from(member.weight());
        self.escaped -= u32::from(member.needs_escaping());
        self.kinds = self.kinds.without(member.kind());
    }
}

impl Entry for Arc<FamilyEntry> {
    type Key = str;
    type Cache = RenderCache;

    fn key(&self) -> &str {
        &self.name
    }

    fn opens_chunk(&self) -> bool {
        opens_chunk(self.mark, self.weight)
    }

    fn fills_chunk(&self) -> bool {
        self.is_large()
    }
}

/// All metric names.
#[derive(Debug, Clone, Default)]
pub(crate) struct Families {
    list: Chunked<Arc<FamilyEntry>>,
    /// The names of one job mostly have the same members, so a new group has the same place in each.
    member_hint: Hint,
    /// The families of a group are put and removed in the order of their names.
    name_hint: Hint,
    pub(crate) sums: Sums,
}

/// Sums over all entries.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Sums {
    /// Their memory, without that of their members.
    pub(super) memory: u64,
    /// Those whose members are a list.
    pub(super) lists: u64,
    /// Those that have several types, or collide.
    pub(crate) mixed: u64,
}

impl Sums {
    fn count(&mut self, entry: &FamilyEntry, operator: impl Fn(u64, u64) -> u64) {
        self.memory = operator(self.memory, entry.memory());
        self.lists = operator(self.lists, entry.lists());
        self.mixed = operator(self.mixed, (entry.collides || entry.has_several_kinds()).into());
    }

    /// Changes an entry. Returns its widest type before and after.
    fn change(
        &mut self,
        entry: &mut Arc<FamilyEntry>,
        change: impl FnOnce(&mut FamilyEntry),
    ) -> [Option<MetricType>; 2] {
        let before = entry.kinds.widest();
        self.count(entry, u64::sub);
        change(Arc::make_mut(entry));
        self.count(entry, u64::add);
        [before, entry.kinds.widest()]
    }
}

impl Families {
    pub(crate) fn get(&self, name: &str) -> Option<&Arc<FamilyEntry>> {
        self.list.get(name)
    }

    /// The entries, sorted by name.
    pub(crate) fn list(&self) -> &Chunked<Arc<FamilyEntry>> {
        &self.list
    }

    /// The render caches of all chunks.
    pub(crate) fn caches(&self) -> impl Iterator<Item = &RenderCache> {
        self.list.chunks().flat_map(|chunk| {
            let large = chunk.entries().iter().filter(|family| family.is_large());
            let members = large.flat_map(|family| family.members.chunks());
            members.map(Chunk::cache).chain([chunk.cache()])
        })
    }

    /// The size of all render caches in bytes. Visits every chunk.
    pub(crate) fn cache_bytes(&self) -> usize {
        self.caches().map(RenderCache::bytes).sum()
    }

    /// Adds the group of `family` to the members of its name, or updates it after a change of the
    /// family's shape or weight.
    pub(crate) fn put(&mut self, hashes: &Hashes, family: &GroupFamily, owner: Owner<'_>) {
        self.insert(family, owner, || hashes.mark(family.name().as_bytes()));
    }

    /// Like [`Families::put`], for a family that `source` has.
    pub(super) fn put_from(&mut self, source: &Families, family: &GroupFamily, group: &Group) {
        let name_mark = || source.get(family.name()).map_or(0, |entry| entry.mark);
        self.insert(
            family,
            Owner { key: &group.key, slot: group.slot, mark: group.mark },
            name_mark,
        );
    }

    fn insert(&mut self, family: &GroupFamily, owner: Owner<'_>, name_mark: impl Fn() -> u32) {
        let shape = &family.shape;
        let member = || FamilyMember::new(family, owner);
        let found = self.list.modify_after(&shape.name, &mut self.name_hint, |entry| {
            self.sums.change(entry, |entry| {
                entry.put(member(), &mut self.member_hint);
                if let Some(help) =
                    shape.shareable_help().filter(|it| !Arc::ptr_eq(&entry.some_help, it))
                {
                    entry.some_help = Arc::clone(help);
                }
            })
        });
        if found.is_none() {
            let blank = FamilyMember { bits: 0, ..member() };
            let mut entry = FamilyEntry {
                name: Arc::clone(&shape.name),
                some_help: shape.shareable_help().cloned().unwrap_or_default(),
                kinds: Kinds::default().with(blank.kind()),
                collides: false,
                members: Members::One(blank),
                weight: 0,
                escaped: 0,
                mark: name_mark(),
            };
            entry.put(member(), &mut self.member_hint);
            self.sums.count(&entry, u64::add);
            self.list.insert(Arc::new(entry));
        }
        self.update_collisions(&shape.name, found.unwrap_or([None, Some(shape.kind)]));
    }

    /// Removes one group from the members of a name.
    pub(crate) fn remove(&mut self, name: &str, key: &GroupingKey) {
        let kinds = self.list.modify_after(name, &mut self.name_hint, |entry| {
            if entry.members.len() == 1 && entry.members.iter().all(|it| *it.key == *key) {
                return [entry.kinds.widest(), None];
            }
            self.sums.change(entry, |entry| {
                if let Some(old) = entry.members.remove(key) {
                    entry.subtract(&old);
                }
            })
        });
        if let Some([_, None]) = kinds
            && let Some(entry) = self.list.remove(name)
        {
            self.sums.count(&entry, u64::sub);
        }
        self.update_collisions(name, kinds.unwrap_or_default());
    }

    /// Updates a name whose widest type may have changed, and the names that can collide with it.
    fn update_collisions(&mut self, name: &str, kinds @ [before, after]: [Option<MetricType>; 2]) {
        let has_suffixes = |kind| matches!(kind, Some(MetricType::Summary | MetricType::Histogram));
        for suffix in SUFFIXES.into_iter().filter(|_| before != after) {
            let longer = kinds.into_iter().any(has_suffixes).then(|| [name, suffix].concat());
            for other in name.strip_suffix(suffix).into_iter().chain(longer.as_deref()) {
                if self.get(other).is_some() {
                    self.update_collision(other);
                    self.update_collision(name);
                }
            }
        }
    }

    fn update_collision(&mut self, name: &str) {
        let kind_of = |name: &str| self.get(name)?.kinds.widest();
        let collides = kind_of(name).and_then(|it| suffix_collision(name, it, kind_of)).is_some();
        self.list.modify(name, |entry| self.sums.change(entry, |it| it.collides = collides));
    }

    /// Keeps only the groups in these slots. Unchanged entries keep their render caches.
    pub(crate) fn retain(&mut self, keep: impl Fn(Slot) -> bool) {
        let retained = |entry: &Arc<FamilyEntry>| {
            if entry.members.iter().all(|member| keep(member.slot)) {
                return Some(Arc::clone(entry));
            }
            entry.members.iter().find(|member| keep(member.slot))?;
            let mut rest = FamilyEntry::clone(entry);
            entry.members.iter().filter(|it| !keep(it.slot)).for_each(|it| rest.subtract(it));
            let kept = entry.members.iter().filter(|it| keep(it.slot));
            rest.members = Members::List(Chunked::from_sorted(kept.cloned()));
            Some(Arc::new(rest))
        };
        self.list = Chunked::from_sorted(self.list.iter().filter_map(retained));
        self.sums = Sums::default();
        self.list.iter().for_each(|entry| self.sums.count(entry, u64::add));
        for entry in self.list.clone().iter().filter(|it| it.collides) {
            self.update_collision(&entry.name);
        }
    }
}
