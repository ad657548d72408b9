//! Orders groups by their next deadline (expiry or an expected push), so that no scan is needed.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::group::model::{Group, GroupingKey};
use crate::time::clock::UnixNanos;

type Due = (UnixNanos, Arc<GroupingKey>);

/// The groups that have a deadline, earliest first. Derived from the groups and not persisted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct DeadlineQueue(BTreeSet<Due>);

impl DeadlineQueue {
    pub(crate) fn from_groups<'a>(groups: impl Iterator<Item = &'a Arc<Group>>) -> DeadlineQueue {
        DeadlineQueue(groups.filter_map(|group| due(group)).collect())
    }

    /// Updates the queue for a group that was created, changed or removed.
    pub(crate) fn update(&mut self, old: Option<&Group>, new: Option<&Group>) {
        if let Some(old) = old.and_then(due) {
            self.0.remove(&old);
        }
        self.0.extend(new.and_then(due));
    }

    /// Iterates over the deadlines, earliest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Due> {
        self.0.iter()
    }
}

fn due(group: &Group) -> Option<Due> {
    Some((group.deadlines.as_ref()?.next()?, Arc::clone(&group.key)))
}
