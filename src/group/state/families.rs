//! Indexes the groups by the metric names that they have.
//!
//! The index refers to groups by slot and holds no values, so a push that changes only values leaves it
//! alone.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry as MapEntry;
use std::ops::{Add as _, Sub as _};
use std::sync::Arc;

use super::Groups;
use super::members::{CHUNK_WEIGHT, FamilyMember, Members, Owner, opens_chunk};
use crate::group::chunked::{Chunk, Chunked, Entry, Hint, Keyed};
use crate::group::model::footprint;
use crate::group::model::{Group, GroupFamily, Hashes, Kinds, SUFFIXES, Slot, suffix_collision};
use crate::group::render_cache::RenderCache;
use crate::pb::client::MetricType;

/// How many families of loaded groups are collected before they are added to their names.
const BATCH_MEMBERS: usize = 16 << 10;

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

    /// Adds sorted members that are new.
    fn extend(&mut self, members: Vec<FamilyMember>, groups: &Groups) {
        for member in &members {
            self.add(member);
        }
        self.members.extend(members, groups);
    }

    fn add(&mut self, member: &FamilyMember) {
        self.weight += u64::from(member.weight());
        self.escaped += u32::from(member.needs_escaping());
        self.kinds = self.kinds.with(member.kind());
    }

    fn put(
        &mut self,
        member: FamilyMember,
        hint: &mut Hint,
        order: impl Fn(&FamilyMember) -> Ordering,
    ) {
        self.add(&member);
        if let Some(old) = self.members.insert(member, hint, order) {
            self.subtract(&old);
        }
    }

    fn subtract(&mut self, member: &FamilyMember) {
        self.weight -= u64::from(member.weight());
        self.escaped -= u32::from(member.needs_escaping());
        self.kinds = self.kinds.without(member.kind());
    }
}

impl Keyed for Arc<FamilyEntry> {
    type Key = str;

    fn key(&self) -> &str {
        &self.name
    }
}

impl Entry for Arc<FamilyEntry> {
    type Cache = RenderCache;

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
    /// The names of one job mostly have the same members, so a group has the same place in each.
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
    /// family's shape or weight. The other members are in `groups`.
    pub(crate) fn put(
        &mut self,
        hashes: &Hashes,
        groups: &Groups,
        family: &GroupFamily,
        owner: Owner<'_>,
    ) {
        self.insert(groups, family, owner, || hashes.mark(family.name().as_bytes()));
    }

    /// Adds all families of these new groups, which are sorted. It visits each name once for many groups.
    pub(crate) fn put_all(&mut self, hashes: &Hashes, groups: &Groups, new: &[Arc<Group>]) {
        let mut new = new.iter().peekable();
        while new.peek().is_some() {
            let mut lists = BTreeMap::<&str, Vec<FamilyMember>>::new();
            let mut count = 0;
            while let Some(group) = new.next_if(|_| count < BATCH_MEMBERS) {
                count += group.families.len();
                let owner = Owner::of(group);
                for family in group.families.iter() {
                    match lists.entry(family.name()) {
                        MapEntry::Occupied(list) => {
                            list.into_mut().push(FamilyMember::new(family, owner));
                        }
                        MapEntry::Vacant(list) => {
                            self.put(hashes, groups, family, owner);
                            list.insert(Vec::new());
                        }
                    }
                }
            }
            for (name, members) in lists.into_iter().filter(|(_, members)| !members.is_empty()) {
                let extend =
                    |entry: &mut _| self.sums.change(entry, |it| it.extend(members, groups));
                let kinds = self.list.modify(name, extend);
                self.update_collisions(name, kinds.unwrap_or_default());
            }
        }
    }

    /// Like [`Families::put`], for a family that the state with `source` and `groups` has.
    pub(super) fn put_from(
        &mut self,
        (source, groups): (&Families, &Groups),
        family: &GroupFamily,
        group: &Group,
    ) {
        let name_mark = || source.get(family.name()).map_or(0, |entry| entry.mark);
        self.insert(groups, family, Owner::of(group), name_mark);
    }

    fn insert(
        &mut self,
        groups: &Groups,
        family: &GroupFamily,
        owner: Owner<'_>,
        name_mark: impl Fn() -> u32,
    ) {
        let shape = &family.shape;
        let member = || FamilyMember::new(family, owner);
        let order = owner.order(|slot| groups.key_at(slot));
        let found = self.list.modify_after(&shape.name, &mut self.name_hint, |entry| {
            self.sums.change(entry, |entry| {
                entry.put(member(), &mut self.member_hint, &order);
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
            entry.put(member(), &mut self.member_hint, &order);
            self.sums.count(&entry, u64::add);
            self.list.insert(Arc::new(entry));
        }
        self.update_collisions(&shape.name, found.unwrap_or([None, Some(shape.kind)]));
    }

    /// Removes one group from the members of a name. `order` is its [`Owner::order`].
    pub(crate) fn remove(&mut self, name: &str, order: impl Fn(&FamilyMember) -> Ordering) {
        let kinds = self.list.modify_after(name, &mut self.name_hint, |entry| {
            if entry.members.len() == 1 && entry.members.iter().all(|it| order(it).is_eq()) {
                return [entry.kinds.widest(), None];
            }
            self.sums.change(entry, |entry| {
                if let Some(old) =
                    entry.members.list_mut().remove_near(&mut self.member_hint, order)
                {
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
