//! Tracks which persisted items have changed since the last write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::View;
use super::items::{
    family_key, family_value, group_key, group_value, meta_item, recent_key, recent_value,
};
use crate::group::model::{Group, GroupingKey, is_time_family};

/// The keys of changed items. An item that changes twice is recorded once.
#[derive(Debug, Clone, Default)]
pub(crate) struct DirtyKeys {
    groups: BTreeMap<Arc<GroupingKey>, BTreeSet<Arc<str>>>,
    /// Groups removed in bulk. [`Dirty::into_items`] lists their items later, off the apply path.
    removed: Vec<Arc<Group>>,
    recent: BTreeSet<u64>,
}

impl DirtyKeys {
    /// Marks a group as changed, and returns the set of its changed family names.
    pub(crate) fn mark_group(&mut self, key: &Arc<GroupingKey>) -> &mut BTreeSet<Arc<str>> {
        self.groups.entry(Arc::clone(key)).or_default()
    }

    pub(crate) fn mark_removed(&mut self, groups: Vec<Arc<Group>>) {
        self.removed.extend(groups);
    }

    /// Marks the deduplication window's entry for this log index as changed.
    pub(crate) fn mark_recent(&mut self, index: u64) {
        self.recent.insert(index);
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

    /// Estimates how many of the items belong to groups that were removed in bulk.
    pub(crate) fn removed_in_bulk(&self) -> usize {
        self.keys.removed.iter().map(|group| group.families.len()).sum()
    }

    /// Encodes the changed items as keys and values, with `None` for a deleted item. The last item is
    /// always the state's metadata.
    pub fn into_items(mut self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        for group in std::mem::take(&mut self.keys.removed) {
            let names = group.families.iter().map(|family| Arc::clone(&family.name));
            self.keys.mark_group(&group.key).extend(names.filter(|name| !is_time_family(name)));
        }
        let mut items = Vec::new();
        for (key, names) in &self.keys.groups {
            let group = self.view.group(key);
            items.push((group_key(key), group.map(group_value)));
            for name in names {
                let family = group.and_then(|group| group.family(name));
                items.push((family_key(key, name), family.map(|family| family_value(family))));
            }
        }
        for index in &self.keys.recent {
            let recent = self.view.recent.get(index);
            items.push((recent_key(*index), recent.map(|recent| recent_value(recent))));
        }
        let meta = meta_item(&self.view.totals);
        items.push((meta.key.into(), Some(meta.value.into())));
        items
    }
}
