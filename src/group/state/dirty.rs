//! Which items changed since they were last taken for writing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::model::key::GroupingKey;
use crate::group::model::stored::Group;
use crate::group::model::times::is_time_family;
use crate::group::state::items::{
    family_key, family_value, group_key, group_value, meta_item, recent_key, recent_value,
};
use crate::group::state::view::View;

/// Names of changed items. Changing one twice takes no more room than once.
#[derive(Debug, Clone, Default)]
pub(crate) struct DirtyNames {
    groups: BTreeMap<Arc<GroupingKey>, BTreeSet<Arc<str>>>,
    /// Groups that were removed in one pass. Listing their items is left to whoever takes the changes.
    removed: Vec<Arc<Group>>,
    recent: BTreeSet<u64>,
}

impl DirtyNames {
    /// Notes a change of the group and returns where to note its families.
    pub(crate) fn group(&mut self, key: &Arc<GroupingKey>) -> &mut BTreeSet<Arc<str>> {
        self.groups.entry(Arc::clone(key)).or_default()
    }

    pub(crate) fn removed(&mut self, groups: Vec<Arc<Group>>) {
        self.removed.extend(groups);
    }

    pub(crate) fn recent(&mut self, index: u64) {
        self.recent.insert(index);
    }
}

/// The items that changed, not encoded yet: so taking them holds up nobody.
#[derive(Debug)]
pub struct Dirty {
    names: DirtyNames,
    now: View,
}

impl Dirty {
    pub(crate) fn new(names: DirtyNames, now: View) -> Self {
        Dirty { names, now }
    }

    /// The state that the changes lead to, for writing all of it.
    pub(crate) fn into_view(self) -> View {
        self.now
    }

    /// About how many of the items belong to groups that were removed in one pass.
    pub(crate) fn removed_in_bulk(&self) -> usize {
        self.names.removed.iter().map(|group| group.families.len()).sum()
    }

    /// Keys and values of the changed items, None for an item that is gone. The last one, always
    /// there, is the item about the state as a whole.
    pub fn into_items(mut self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        for group in std::mem::take(&mut self.names.removed) {
            let names = group.families.iter().map(|family| Arc::clone(&family.name));
            self.names.group(&group.key).extend(names.filter(|name| !is_time_family(name)));
        }
        let mut items = Vec::new();
        for (key, names) in &self.names.groups {
            let group = self.now.group(key);
            items.push((group_key(key), group.map(group_value)));
            for name in names {
                let family = group.and_then(|group| group.family(name));
                items.push((family_key(key, name), family.map(|family| family_value(family))));
            }
        }
        for index in &self.names.recent {
            let recent = self.now.recent().get(index);
            items.push((recent_key(*index), recent.map(|recent| recent_value(recent))));
        }
        let meta = meta_item(self.now.totals());
        items.push((meta.key.into(), Some(meta.value.into())));
        items
    }
}
