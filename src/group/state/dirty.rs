//! Tracks which persisted items have changed since the last write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::View;
use super::group_items::{family_key, group_items, group_key, part_key, parts_max};
use super::items::{meta_item, recent_key, recent_value};
use super::writers::{writer_key, writer_value};
use crate::group::model::{Group, GroupingKey, Writer, WriterId};

/// What has changed. A group that changes twice is recorded once.
#[derive(Debug, Clone, Default)]
pub(crate) struct DirtyKeys {
    groups: BTreeMap<Arc<GroupingKey>, Obsolete>,
    /// Groups removed in bulk. [`Dirty::into_items`] lists their items later, off the apply path.
    removed: Vec<Arc<Group>>,
    writers: BTreeSet<(WriterId, Arc<GroupingKey>)>,
    recent: BTreeSet<u64>,
    /// Whether the persisted groups have family items, but the state's format calls for parts.
    needs_packing: bool,
}

/// The items of a changed group that may be persisted although the group does not have them any more.
#[derive(Debug, Clone, Default)]
struct Obsolete {
    /// The parts below this number.
    parts: usize,
    /// The family items with these names.
    families: BTreeSet<Arc<str>>,
}

impl DirtyKeys {
    /// Marks a group as changed. Must be called before it changes.
    pub(crate) fn mark_group(&mut self, group: &Group) {
        if !self.groups.contains_key(&*group.key) {
            let obsolete = Obsolete { parts: parts_max(group), ..Obsolete::default() };
            self.groups.insert(Arc::clone(&group.key), obsolete);
        }
    }

    /// Records that a marked group has lost a family that may have an item of its own.
    pub(crate) fn mark_dropped(&mut self, key: &GroupingKey, name: &Arc<str>) {
        if let Some(obsolete) = self.groups.get_mut(key) {
            obsolete.families.insert(Arc::clone(name));
        }
    }

    pub(crate) fn mark_writer(&mut self, writer: &Writer) {
        self.writers.insert((writer.id, Arc::clone(&writer.key)));
    }

    pub(crate) fn mark_removed(&mut self, groups: Vec<Arc<Group>>) {
        self.removed.extend(groups);
    }

    /// Marks the deduplication window's entry for this log index as changed.
    pub(crate) fn mark_recent(&mut self, index: u64) {
        self.recent.insert(index);
    }

    /// Records that all family items are to be replaced by parts.
    pub(crate) fn mark_for_packing(&mut self) {
        self.needs_packing = true;
    }

    /// Whether family items may be persisted, given whether the state's format calls for parts.
    pub(crate) fn has_family_items(&self, is_packed: bool) -> bool {
        self.needs_packing || !is_packed
    }

    /// Marks a group as changed, and all its items as possibly obsolete.
    fn mark_entirely(&mut self, group: &Group, with_families: bool) {
        let obsolete = self.groups.entry(Arc::clone(&group.key)).or_default();
        obsolete.parts = obsolete.parts.max(parts_max(group));
        let names = group.pushed_families().map(|family| Arc::clone(&family.shape.name));
        obsolete.families.extend(names.take_while(|_| with_families));
        group.writers().for_each(|writer| self.mark_writer(writer));
    }
}

/// The changed items with a view of their values. Encoding is deferred, so it does not block applying.
#[derive(Debug)]
pub struct Dirty {
    pub(super) keys: DirtyKeys,
    pub(super) view: View,
}

impl Dirty {
    /// The state after the changes, for a caller that rewrites everything.
    pub(crate) fn into_view(self) -> View {
        self.view
    }

    /// Estimates how many items are removed in bulk: with their groups, or in favour of parts.
    pub(crate) fn removed_in_bulk(&self) -> u64 {
        let with_families = self.keys.has_family_items(self.view.totals.is_packed());
        let items = |group: &Arc<Group>| {
            if with_families { group.families.len() as u64 } else { 2 + group.writer_count() }
        };
        let packed = if self.keys.needs_packing { self.view.totals.family_items } else { 0 };
        packed + self.keys.removed.iter().map(items).sum::<u64>()
    }

    /// Encodes the changed items as keys and values, with `None` for a deleted item. The last item is
    /// always the state's metadata.
    pub fn into_items(mut self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        self.encode().collect()
    }

    /// Like [`Dirty::into_items`], but encodes one item at a time. Each key occurs once.
    pub(crate) fn encode(&mut self) -> impl Iterator<Item = (Vec<u8>, Option<Vec<u8>>)> {
        let (mut keys, view) = (std::mem::take(&mut self.keys), &self.view);
        let is_packed = view.totals.is_packed();
        let with_families = keys.has_family_items(is_packed);
        for group in std::mem::take(&mut keys.removed) {
            keys.mark_entirely(&group, with_families);
        }
        if keys.needs_packing {
            view.groups().for_each(|group| keys.mark_entirely(group, true));
        }
        let meta = meta_item(&view.totals);

        let writers = keys.writers.into_iter().map(move |(id, key)| {
            let writer = view.group(&key).and_then(|group| group.writers.as_ref()?.list.get(&id));
            (writer_key(&key, id), writer.map(|writer| writer_value(writer)))
        });
        let groups = keys.groups.into_iter().flat_map(move |(key, obsolete)| {
            let parts = (0..obsolete.parts).filter(|_| is_packed).map(|part| part_key(&key, part));
            let families = obsolete.families.iter().map(|name| family_key(&key, name));
            let mut removed: BTreeSet<_> = parts.chain(families).chain([group_key(&key)]).collect();
            let mut current =
                view.group(&key).into_iter().flat_map(move |it| group_items(it, is_packed));
            std::iter::from_fn(move || {
                let Some((key, value)) = current.next() else {
                    return Some((removed.pop_first()?, None));
                };
                removed.remove(&key);
                Some((key, Some(value)))
            })
        });
        let recent = keys.recent.into_iter().map(move |index| {
            (recent_key(index), view.recent.get(&index).map(|recent| recent_value(recent)))
        });
        groups.chain(writers).chain(recent).chain([(meta.key.into(), Some(meta.value.into()))])
    }
}
