//! Computes the effect of a push before the state is changed.

use std::collections::BTreeSet;
use std::str::from_utf8;
use std::sync::Arc;

use crate::group::change::PushMode;
use crate::group::model::{
    Content, Deadlines, Digest, FamilyRef, FamilySum, Fingerprint, Group, GroupFamily, GroupHasher,
    GroupingKey, MixedTypes, Patch, SeriesTime, Shape, ShapeRef, TIME_FAMILIES, Update,
    family_bytes, is_time_family, time_bytes,
};
use crate::group::state::{GroupMemory, GroupStore};
use crate::time::clock::UnixNanos;

/// The families that a push would store and remove in its group.
#[derive(Debug)]
pub(crate) struct Plan<'a> {
    pub(crate) key: &'a GroupingKey,
    pub(crate) hasher: GroupHasher,
    /// The existing group, if any.
    pub(crate) group: Option<Arc<Group>>,
    /// The families to store, sorted by name.
    pub(crate) pushed: Vec<PlannedFamily<'a>>,
    /// The positions of the group's families that are removed without replacement, ascending.
    pub(crate) removed: Vec<usize>,
    /// Whether the push is a `PUT`.
    pub(crate) replaces: bool,
    /// How the accounted size of the group's cumulative writers changes.
    pub(crate) writer_bytes: Delta,
    pub(crate) mixed_types: &'a MixedTypes,
}

/// One pushed family.
#[derive(Debug)]
pub(crate) struct PlannedFamily<'a> {
    /// As pushed. After an addition, `content` and the shape also have stored series.
    pub(crate) family: FamilyRef<'a>,
    /// The position of the group's current family of this name.
    pub(crate) replaced: Option<usize>,
    pub(crate) content: Content,
    pub(crate) sum: FamilySum,
    /// `None` if the replaced family has the same shape, as is the case for most pushes.
    pub(crate) new_shape: Option<NewShape>,
    /// If set, `content` has the stored values, to which this is still to be applied.
    pub(crate) patch: Option<Box<Patch>>,
}

/// A shape that a group does not have yet.
#[derive(Debug)]
pub(crate) struct NewShape {
    pub(crate) shape: Arc<Shape>,
    /// The fingerprints of the pushed series, in their order.
    pub(crate) fingerprints: Vec<Fingerprint>,
    /// The series of the replaced family that leave the index; `None` stands for all.
    pub(crate) dropped: Option<Box<[Fingerprint]>>,
}

impl<'a> Plan<'a> {
    /// Plans to store these families, each with its push time. Returns `None` if they are malformed
    /// (not the output of [`crate::group::sanitize`]).
    pub(crate) fn new(
        store: &GroupStore,
        key: &'a GroupingKey,
        mode: PushMode,
        families: impl ExactSizeIterator<Item = (FamilyRef<'a>, UnixNanos)>,
    ) -> Option<Self> {
        let mut plan = Plan::empty(store, key);
        plan.pushed.reserve_exact(families.len());
        let mut planner = Planner::new(store, key, &plan.hasher);
        let mut before = &[][..];
        for (family, at) in families {
            let name = family.shape.name;
            if name <= std::mem::replace(&mut before, name) || is_time_family(name) {
                return None;
            }
            plan.pushed.push(planner.plan(plan.group.as_deref(), family, at)?);
        }
        plan.replaces = mode == PushMode::Replace;
        if plan.replaces {
            plan.remove_others(|_| true);
        }
        Some(plan)
    }

    /// A plan that changes no family.
    pub(crate) fn empty(store: &GroupStore, key: &'a GroupingKey) -> Self {
        let hasher = store.hashes.group(key);
        let group = store.group(key).cloned();
        Plan {
            key,
            hasher,
            group,
            pushed: Vec::new(),
            removed: Vec::new(),
            replaces: false,
            writer_bytes: Delta::default(),
            mixed_types: &MixedTypes(None),
        }
    }

    /// The deadlines that the group has before the push.
    pub(crate) fn deadlines(&self) -> Deadlines {
        self.group.as_deref().map(Group::deadlines).unwrap_or_default()
    }

    /// Whether the group has been added to before the push.
    pub(crate) fn is_aggregated(&self) -> bool {
        self.group.as_deref().is_some_and(Group::is_aggregated)
    }

    /// Removes the selected families among those that the push lacks. It must remove none yet.
    pub(crate) fn remove_others(&mut self, is_selected: impl Fn(&GroupFamily) -> bool) {
        let Some(group) = &self.group else { return };
        let mut replaced = self.pushed.iter().filter_map(|it| it.replaced).peekable();
        let others = group.families.iter().enumerate();
        let others = others.filter(|(at, _)| replaced.next_if_eq(at).is_none());
        let removed = others.filter(|(_, it)| !is_time_family(it.name()) && is_selected(it));
        self.removed.extend(removed.map(|(at, _)| at));
    }

    /// Gives the pushed families these series times, if they are not empty; `None` if they do not fit.
    pub(crate) fn set_series_times<'t>(
        &mut self,
        times: impl Iterator<Item = &'t [SeriesTime]>,
    ) -> Option<()> {
        for (planned, times) in self.pushed.iter_mut().zip(times).filter(|(_, it)| !it.is_empty()) {
            let family = (planned.family, planned.content.pushed_at(), times);
            (planned.content, planned.sum) =
                Content::hashed(self.key, &self.hasher, family, &mut Vec::new())?;
        }
        Some(())
    }

    /// Also removes this family if the push lacks it, even for a `POST`.
    pub(crate) fn remove_unless_pushed(&mut self, name: &str) {
        if !self.displaces(name) {
            self.removed.extend(self.position(name));
            self.removed.sort_unstable();
        }
    }

    /// Does not store the pushed family with this name, and removes the one that it would replace.
    pub(crate) fn discard(&mut self, name: &str) {
        let discarded = self.pushed.extract_if(.., |planned| planned.name() == name);
        self.removed.extend(discarded.filter_map(|planned| planned.replaced));
        self.removed.sort_unstable();
    }

    /// The pushed family with this name.
    pub(crate) fn pushed(&self, name: &str) -> Option<&PlannedFamily<'a>> {
        let at =
            self.pushed.binary_search_by(|it| it.family.shape.name.cmp(name.as_bytes())).ok()?;
        self.pushed.get(at)
    }

    /// Whether the group has a family of this name which this push removes or replaces.
    pub(crate) fn displaces(&self, name: &str) -> bool {
        let is_displaced =
            |at| self.pushed(name).is_some() || self.removed.binary_search(&at).is_ok();
        self.position(name).is_some_and(is_displaced)
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.group.as_ref()?.position(name.as_bytes(), usize::MAX)
    }

    /// The family with this name that the group has before the push.
    pub(crate) fn stored_named(&self, name: &[u8]) -> Option<&GroupFamily> {
        self.group.as_ref()?.family(name)
    }

    pub(crate) fn stored(&self, position: usize) -> Option<&GroupFamily> {
        self.group.as_ref()?.families.get(position)
    }

    /// The shape that a pushed family gets.
    #[inline]
    pub(crate) fn shape<'p>(&'p self, planned: &'p PlannedFamily<'_>) -> Option<&'p Arc<Shape>> {
        let new = planned.new_shape.as_ref().map(|new| &new.shape);
        new.or_else(|| Some(&self.stored(planned.replaced?)?.shape))
    }

    /// The digest contribution of the families that the group has after the push.
    pub(crate) fn families_digest(&self) -> Digest {
        let pushed =
            self.pushed.iter().map(|it| it.sum.digest).fold(Digest::default(), Digest::plus);
        let replaced = self.pushed.iter().filter_map(|it| it.replaced);
        let displaced = replaced.chain(self.removed.iter().copied());
        // Most pushes displace all families, and so need none of their digests.
        let keeps_some =
            |group: &&Group| displaced.clone().count() + TIME_FAMILIES.len() < group.families.len();
        let Some(group) = self.group.as_deref().filter(keeps_some) else { return pushed };
        let scratch = &mut Vec::new();
        displaced
            .filter_map(|at| group.families.get(at))
            .map(|family| family.digest(self.key, &self.hasher, scratch))
            .fold(pushed.plus(group.digest).minus(group.own_digest(&self.hasher)), Digest::minus)
    }

    /// The memory that writing it takes.
    pub(crate) fn work(&self) -> Work {
        let (mut work, mut largest) = (Work::default(), 0);
        let copy_bytes = |at| self.stored(at).map_or(0, |it| it.content.copy_bytes(&it.shape));
        for planned @ PlannedFamily { family, content, replaced, .. } in &self.pushed {
            let Some(shape) = self.shape(planned) else { continue };
            let whole = content.size(shape).work();
            // An addition may have only some of the series.
            let portion = |part: usize, all: usize| {
                if part < all { whole.div_ceil(all as u64) * part as u64 } else { whole }
            };
            work.request += portion(family.shape.labels.len(), Shape::as_ref(shape).labels.len())
                .max(portion(family.values.len(), content.values().len()))
                .min(whole);
            work.whole += whole;
            work.copy.added += content.copy_bytes(shape);
            work.copy.removed += replaced.map_or(0, copy_bytes);
            largest = whole.max(largest);
        }
        work.copy.removed += self.removed.iter().copied().map(copy_bytes).sum::<u64>();
        Work { request: work.request.max(largest), ..work }
    }

    /// Whether it replaces or removes so much more than it writes that the group's largest push may be gone:
    /// by a byte for each KiB of that push, so that the search for the next one is rare.
    pub(crate) fn shrinks_largest_write(&self, written: u64) -> bool {
        let largest = self.group.as_ref().map_or(0, |group| group.largest_write_kib);
        let replaced = self.pushed.iter().filter_map(|it| it.replaced);
        let displaced =
            replaced.chain(self.removed.iter().copied()).filter_map(|at| self.stored(at));
        largest > GroupMemory::LARGE_WRITE_KIB_MIN
            && displaced.map(|it| it.content.size(&it.shape).work()).sum::<u64>()
                > written + u64::from(largest)
    }

    /// How the push changes the size of the state.
    pub(crate) fn growth(&self) -> Growth<'a> {
        self.growth_with(self.pushed.iter())
    }

    /// The names of as many pushed families as fit together, preferring those with few new series.
    pub(crate) fn families_that_fit(
        &self,
        fits: impl Fn(&Growth<'_>) -> bool,
    ) -> BTreeSet<Vec<u8>> {
        let mut families: Vec<_> = self.pushed.iter().collect();
        families.sort_by_key(|it| {
            let before = it.replaced.and_then(|at| self.stored(at)).map_or(0, GroupFamily::series);
            it.new_shape.as_ref().map_or(0, |new| i64::from(new.shape.series) - i64::from(before))
        });
        // Growth need not be monotonic, and `partition_point` may then differ between Rust versions.
        let mut count = 0;
        for step in (0..=families.len().max(1).ilog2()).rev().map(|bit| 1 << bit) {
            if families
                .get(..count + step)
                .is_some_and(|first| fits(&self.growth_with(first.iter().copied())))
            {
                count += step;
            }
        }
        families.iter().take(count).map(|it| it.family.shape.name.to_vec()).collect()
    }

    fn growth_with<'p>(&self, pushed: impl Iterator<Item = &'p PlannedFamily<'p>>) -> Growth<'a> {
        let mut growth = match self.group {
            Some(_) => Growth { job: self.key.job(), ..Growth::default() },
            None => Growth::for_new_group(self.key),
        };
        growth.bytes.added += self.writer_bytes.added;
        growth.bytes.removed += self.writer_bytes.removed;
        for planned @ PlannedFamily { replaced, content, sum, .. } in pushed {
            let old = replaced.and_then(|at| self.stored(at));
            if let Some(shape) = self.shape(planned) {
                let texts = shape.name.len() + shape.help.len();
                growth.series.added += u64::from(shape.series);
                growth.bytes.added +=
                    family_bytes(texts, sum.metrics_len + size_of_val(content.times()));
            }
            growth.has_new_shapes |= planned.new_shape.is_some();
            growth.subtract(old);
        }
        self.removed.iter().for_each(|at| growth.subtract(self.stored(*at)));
        growth
    }
}

impl<'a> PlannedFamily<'a> {
    /// The metric name.
    pub(crate) fn name(&self) -> &'a str {
        from_utf8(self.family.shape.name).unwrap_or_default()
    }
}

/// Plans the families of one group, in the order of their names.
pub(crate) struct Planner<'s> {
    pub(super) store: &'s GroupStore,
    pub(super) key: &'s GroupingKey,
    pub(super) hasher: &'s GroupHasher,
    /// The likely position of the next family in the group.
    next: usize,
    scratch: Vec<u8>,
}

impl<'s> Planner<'s> {
    pub(crate) fn new(
        store: &'s GroupStore,
        key: &'s GroupingKey,
        hasher: &'s GroupHasher,
    ) -> Self {
        Planner { store, key, hasher, next: 0, scratch: Vec::with_capacity(512) }
    }

    /// Plans one family; `None` if it is malformed.
    #[inline]
    pub(crate) fn plan<'a>(
        &mut self,
        group: Option<&Group>,
        family: FamilyRef<'a>,
        pushed_at: UnixNanos,
    ) -> Option<PlannedFamily<'a>> {
        let sum = self.hasher.family(self.key, family, pushed_at, &mut self.scratch);
        self.plan_hashed(group, family, pushed_at, sum)
    }

    /// Like [`Planner::plan`], given the family's sum.
    #[inline]
    pub(crate) fn plan_hashed<'a>(
        &mut self,
        group: Option<&Group>,
        family: FamilyRef<'a>,
        pushed_at: UnixNanos,
        sum: FamilySum,
    ) -> Option<PlannedFamily<'a>> {
        let (replaced, old) = self.find(group, family.shape.name);
        let new_shape = match old.filter(|old| old.packed().shape == family.shape) {
            Some(old) => old.shape.fits(family.values).then_some(None)?,
            None => Some(self.new_shape(family)?),
        };
        let content = Content::new(family.values, pushed_at, sum);
        Some(PlannedFamily { family, replaced, content, sum, new_shape, patch: None })
    }

    /// The group's family with this name, and its position.
    #[inline]
    pub(super) fn find<'g>(
        &mut self,
        group: Option<&'g Group>,
        name: &[u8],
    ) -> (Option<usize>, Option<&'g GroupFamily>) {
        let position = group.and_then(|group| group.position(name, self.next));
        self.next = position.map_or(self.next, |at| at + 1);
        (position, position.and_then(|at| group?.families.get(at)))
    }

    fn new_shape(&mut self, family: FamilyRef<'_>) -> Option<NewShape> {
        let shape = self.shared_shape(family.shape)?;
        let fingerprints = self.fingerprints(family.shape);
        let is_valid = shape.fits(family.values) && !has_duplicates(&fingerprints);
        is_valid.then_some(NewShape { shape, fingerprints, dropped: None })
    }

    /// The stored shape that equals this one, or else a copy; `None` if it is malformed.
    pub(super) fn shared_shape(&self, shape: ShapeRef<'_>) -> Option<Arc<Shape>> {
        let GroupStore { hashes, shapes, families, .. } = self.store;
        let hash = hashes.shape(shape);
        shapes.find(hash, shape).cloned().or_else(|| {
            let entry = families.get(from_utf8(shape.name).ok()?);
            let texts = entry.map(|entry| (&entry.name, &entry.some_help));
            Shape::new(shape, hash, texts).map(Arc::new)
        })
    }

    pub(super) fn fingerprints(&mut self, shape: ShapeRef<'_>) -> Vec<Fingerprint> {
        self.store.hashes.series(self.key, shape, &mut self.scratch).collect()
    }
}

pub(super) fn has_duplicates(fingerprints: &[Fingerprint]) -> bool {
    fingerprints.len() > 1 && {
        let mut sorted = fingerprints.to_vec();
        sorted.sort_unstable();
        !sorted.is_sorted_by(|a, b| a < b)
    }
}

/// The change in the number of groups, series and bytes of the state.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Growth<'a> {
    /// The job that all of the change belongs to.
    pub(crate) job: &'a str,
    pub(crate) groups: Delta,
    pub(crate) series: Delta,
    pub(crate) bytes: Delta,
    has_new_shapes: bool,
}

/// The memory that writing a plan takes for a moment.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Work {
    /// For the pushed series, or for the largest family, which is saved and scraped in one piece.
    pub(crate) request: u64,
    /// For a push with all series of the stored families.
    pub(crate) whole: u64,
    /// How [`Group::copy_bytes`] changes.
    pub(crate) copy: Delta,
}

/// Amounts added and removed.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Delta {
    pub(crate) added: u64,
    pub(crate) removed: u64,
}

impl Delta {
    /// Whether it adds at most a quarter more than it removes.
    pub(crate) fn is_slight(self) -> bool {
        self.added <= self.removed + self.removed / 4
    }

    /// The count after this change, if it is higher than `current` and than the limit `max` (0: none).
    pub(crate) fn exceeding(self, current: u64, max: u64) -> Option<u64> {
        let count = current.saturating_add(self.added).saturating_sub(self.removed);
        (self.added > self.removed && max > 0 && count > max).then_some(count)
    }
}

impl<'a> Growth<'a> {
    /// The growth from a new group that has only the two push time families.
    pub(crate) fn for_new_group(key: &'a GroupingKey) -> Self {
        let added = |added| Delta { added, removed: 0 };
        Growth {
            job: key.job(),
            groups: added(1),
            series: added(TIME_FAMILIES.len() as u64),
            bytes: added(time_bytes(key)),
            has_new_shapes: true,
        }
    }

    pub(crate) fn update(&self) -> Option<Update> {
        (self.series.added <= self.series.removed && self.bytes.is_slight())
            .then_some(if self.has_new_shapes { Update::Labels } else { Update::Values })
    }

    fn subtract(&mut self, family: Option<&GroupFamily>) {
        if let Some(family) = family {
            self.series.removed += u64::from(family.series());
            self.bytes.removed += family.state_bytes();
        }
    }
}
