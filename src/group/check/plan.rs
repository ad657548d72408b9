//! Computes the effect of a push before the state is changed.

use std::sync::Arc;

use super::inspect;
use super::inspect::Inspection;
use crate::group::change::{PushMode, PushedFamily};
use crate::group::model::{
    Group, GroupingKey, Hashes, SeriesHasher, StoredFamily, TIME_FAMILIES, family_bytes,
    is_time_family, time_bytes,
};
use crate::group::state::Families;
use crate::pb::client::MetricType;

/// The families that a push would store and remove in its group.
#[derive(Debug)]
pub(crate) struct Plan<'a> {
    pub(crate) key: &'a GroupingKey,
    /// The existing group, if any.
    pub(crate) group: Option<Arc<Group>>,
    /// The families to store, sorted by name.
    pub(crate) pushed: Vec<PlannedFamily<'a>>,
    /// The stored families to remove without replacement, sorted by name.
    pub(crate) removed: Vec<Arc<StoredFamily>>,
}

/// One pushed family, with what the state already holds under its name.
#[derive(Debug)]
pub(crate) struct PlannedFamily<'a> {
    pub(crate) family: &'a PushedFamily,
    /// The group's current family of this name.
    pub(crate) replaced: Option<Arc<StoredFamily>>,
    pub(crate) inspection: Inspection,
    /// The type of this name in other groups, if any has it.
    pub(crate) kind_of_others: Option<MetricType>,
    /// The name and help text that are already stored, for sharing their allocations.
    pub(crate) texts: Option<(Arc<str>, Arc<str>)>,
    /// Computes the fingerprints of the family's series.
    pub(crate) series_hasher: SeriesHasher,
}

impl<'a> Plan<'a> {
    /// Plans a push; `None` if it is malformed (not the output of [`crate::group::sanitize`]).
    pub(crate) fn new(
        hashes: &Hashes,
        stored: &Families,
        group: Option<Arc<Group>>,
        key: &'a GroupingKey,
        mode: PushMode,
        families: &'a [PushedFamily],
    ) -> Option<Self> {
        if !families.is_sorted_by(|a, b| a.name < b.name) {
            return None;
        }
        let pushed = families
            .iter()
            .map(|family| PlannedFamily::new(hashes, stored, group.as_deref(), family))
            .collect::<Option<Vec<_>>>()?;
        let is_pushed = |name: &str| families.binary_search_by(|f| (*f.name).cmp(name)).is_ok();
        let mut removed = Vec::new();
        if let (PushMode::Replace, Some(group)) = (mode, &group) {
            let old = group.families.iter().filter(|old| !is_time_family(&old.name));
            removed.extend(old.filter(|old| !is_pushed(&old.name)).cloned());
        }
        Some(Plan { key, group, pushed, removed })
    }

    /// Also removes this family if the push lacks it, even for a `POST`.
    pub(crate) fn remove_unless_pushed(&mut self, name: &str) {
        if !self.displaces(name) {
            self.removed.extend(self.group.as_ref().and_then(|group| group.family(name)).cloned());
        }
    }

    /// The pushed family with this name.
    pub(crate) fn pushed(&self, name: &str) -> Option<&PlannedFamily<'a>> {
        let at = self.pushed.binary_search_by(|p| (*p.family.name).cmp(name)).ok()?;
        self.pushed.get(at)
    }

    /// Whether the group has a family of this name which this push removes or replaces.
    pub(crate) fn displaces(&self, name: &str) -> bool {
        self.pushed(name).is_some_and(|pushed| pushed.replaced.is_some())
            || self.removed.binary_search_by(|old| (*old.name).cmp(name)).is_ok()
    }

    /// How the push changes the size of the state.
    pub(crate) fn growth(&self) -> Growth {
        let mut growth = match self.group {
            Some(_) => Growth::default(),
            None => Growth::for_new_group(self.key),
        };
        for pushed in &self.pushed {
            let PushedFamily { name, help, metrics, .. } = pushed.family;
            growth.series.added += u64::from(pushed.inspection.series);
            growth.bytes.added += family_bytes(name, help, metrics.len());
        }
        let replaced = self.pushed.iter().filter_map(|p| p.replaced.as_ref());
        for old in replaced.chain(&self.removed) {
            growth.series.removed += u64::from(old.series);
            growth.bytes.removed += old.state_bytes();
        }
        growth
    }
}

/// The change in the number of groups, series and bytes of the state.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Growth {
    pub(crate) groups: Delta,
    pub(crate) series: Delta,
    pub(crate) bytes: Delta,
}

/// Amounts added and removed.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Delta {
    pub(crate) added: u64,
    pub(crate) removed: u64,
}

impl Growth {
    /// The growth from a new group that has only the two push time families.
    pub(crate) fn for_new_group(key: &GroupingKey) -> Growth {
        let added = |added| Delta { added, removed: 0 };
        Growth {
            groups: added(1),
            series: added(TIME_FAMILIES.len() as u64),
            bytes: added(time_bytes(key)),
        }
    }
}

impl<'a> PlannedFamily<'a> {
    /// The name and help text, sharing the stored allocations where equal, as they usually are.
    pub(crate) fn shared_texts(&self) -> (Arc<str>, Arc<str>) {
        let Some((name, help)) = &self.texts else {
            return (Arc::from(&*self.family.name), Arc::from(&*self.family.help));
        };
        let same = **help == *self.family.help;
        let help = if same { Arc::clone(help) } else { Arc::from(&*self.family.help) };
        (Arc::clone(name), help)
    }

    fn new(
        hashes: &Hashes,
        stored: &Families,
        group: Option<&Group>,
        family: &'a PushedFamily,
    ) -> Option<Self> {
        if family.name.is_empty() || is_time_family(&family.name) {
            return None;
        }
        let replaced = group.and_then(|group| group.family(&family.name)).map(Arc::clone);
        let series_hasher = hashes.series(&family.name);
        let old = replaced.as_deref();
        let inspection = inspect(&family.name, family.kind, &family.metrics, &series_hasher, old)?;
        let entry = stored.get(&family.name);
        let in_group = usize::from(replaced.is_some());
        let kind_of_others = entry.filter(|entry| entry.members.len() > in_group).map(|e| e.kind);
        let texts = entry.and_then(|entry| {
            let first = || entry.members.iter().next().map(|first| &first.family);
            let sample = replaced.as_ref().or_else(first)?;
            Some((Arc::clone(&entry.name), Arc::clone(&sample.help)))
        });
        Some(PlannedFamily { family, replaced, inspection, kind_of_others, texts, series_hasher })
    }
}
