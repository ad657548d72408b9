//! Removes groups from the state.
//!
//! Removing one group costs a lookup per series and family. For a large part of the state, one pass
//! over everything is many times faster. Both methods lead to the same state.

use std::sync::Arc;

use crate::group::model::{Group, Outcome, Slot};
use crate::group::state::{GroupStore, Owner};

/// Removing a family or a writer costs about as much as removing this many series.
const FAMILY_COST: u64 = 16;
/// One pass costs about as much as removing 1/`PASS_FRACTION` of the state group by group.
const PASS_FRACTION: u64 = 12;
/// Below this cost the pass is never used, since it drops the rendered text of every family it touches.
const PASS_COST_MIN: u64 = 50_000;

/// The work of removing or replacing the families of a group, counted in series.
pub(super) fn families_cost(group: &Group) -> u64 {
    group.series() + FAMILY_COST * group.families.len() as u64
}

/// The work of removing a group, counted in series.
pub(super) fn cost(group: &Group) -> u64 {
    families_cost(group) + FAMILY_COST * group.writer_count()
}

impl GroupStore {
    /// The work of removing everything group by group, counted in series.
    pub(super) fn total_cost(&self) -> u64 {
        self.totals.series
            + FAMILY_COST
                * (self.totals.family_items + 2 * self.totals.groups + self.totals.writers)
    }

    /// Removes stored groups by the cheaper method. `groups` must have no duplicates.
    pub(super) fn remove(&mut self, mut groups: Vec<Arc<Group>>) {
        let threshold = (self.total_cost() / PASS_FRACTION).max(PASS_COST_MIN);
        let mut sum = 0;
        let is_large = groups.iter().any(|group| {
            sum += cost(group);
            sum > threshold
        });
        if is_large {
            return self.remove_in_one_pass(groups);
        }
        // Each search then follows the path of the last one.
        groups.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        self.remove_one_by_one(&groups);
    }

    pub(crate) fn remove_one_by_one(&mut self, groups: &[Arc<Group>]) {
        for group in groups {
            let before = self.totals;
            self.unlink(group);
            self.update_usage(&group.key, false, &Outcome::Applied, &before);
        }
    }

    /// Removes a stored group without updating its job's usage.
    pub(super) fn unlink(&mut self, group: &Arc<Group>) {
        if group.writer_count() > 0 {
            self.dirty.mark_removed(vec![Arc::clone(group)]);
        }
        self.dirty.mark_group(group);
        self.groups.remove(group);
        group.families.iter().for_each(|family| self.drop_family(Owner::of(group), family));
        self.subtract_group(group);
    }

    pub(crate) fn remove_in_one_pass(&mut self, groups: Vec<Arc<Group>>) {
        // It is read for every series, so it must fit into the processor's cache.
        let mut is_removed = Vec::new();
        for slot in groups.iter().map(|group| group.slot as usize) {
            is_removed.resize(is_removed.len().max(slot + 1), false);
            *is_removed.get_mut(slot).expect("it was just resized") = true;
        }
        let keep = |slot: Slot| is_removed.get(slot as usize) != Some(&true);
        self.retain_usage(keep);
        self.groups.retain(keep);
        self.families.retain(keep);
        self.index.retain(keep);
        for group in &groups {
            self.subtract_group(group);
            for family in group.families.iter() {
                self.shapes.remove_user(&family.shape);
                self.totals.subtract_family(family);
            }
        }
        self.dirty.mark_removed(groups);
    }

    /// Removes a group from the queues, the counts and the digest, and frees its slot.
    fn subtract_group(&mut self, group: &Group) {
        self.deadline_queue.remove(group);
        self.group_memory.subtract(group, true);
        self.free_slots.push(group.slot);
        self.dirty.free_slot(group.slot);
        self.writer_queue.remove_group(group);
        if let Some(writers) = &group.writers {
            self.totals.subtract_writers(writers);
        }
        self.totals.aggregated -= u64::from(group.is_aggregated);
        self.totals.groups -= 1;
        self.totals.digest = self.totals.digest.minus(group.digest);
    }
}
