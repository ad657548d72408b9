//! Bounds the stored data that applying an entry copies, however small the entry is.
//!
//! Readers keep the previous state until the entry is applied, so the copies of its changes add up.

use std::collections::BTreeSet;

use super::View;
use crate::group::change::{Addition, Change};
use crate::group::model::footprint::Footprint;
use crate::group::model::{Group, GroupFamily, PUSH_OVERDUE, WriterId};
use crate::pb::client::MetricType;

/// A smaller copy is counted each time, which costs less than remembering it.
const REMEMBERED_BYTES_MIN: u64 = 1 << 10;

/// A part of a group that is copied as a whole.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    List,
    /// The family at this position, or all of them.
    Families(Option<usize>),
    Baselines(WriterId),
}

impl Change {
    /// The most that it copies in any state with this footprint.
    pub(crate) fn copies_max(&self, state: &Footprint) -> u64 {
        let is_simple = !matches!(self, Change::Addition(_)) && !self.expects_pushes();
        if is_simple { state.largest_copy } else { state.groups }
    }

    fn expects_pushes(&self) -> bool {
        self.schedule().is_some_and(|it| it.expect_every.is_some())
    }
}

impl Addition {
    /// Reports the position and the `size` of each family of its group that it names. If the whole group
    /// is smaller than the addition, it reports only the sum, which is several times quicker.
    pub(crate) fn each_rewritten(
        &self,
        group: &Group,
        size: impl Fn(&GroupFamily) -> u64,
        mut report: impl FnMut(Option<usize>, u64),
    ) {
        let own = self.families.size(&self.key);
        let own = own.growth_alone() + own.unpacked;
        let add = |sum, family| Some(sum + size(family)).filter(|sum| *sum <= own);
        if let Some(all) = group.families.iter().try_fold(0, add) {
            return report(None, all);
        }
        let mut next = 0;
        for pushed in self.families.list().unwrap_or_default() {
            let Some(at) = group.position(pushed.shape.name, next) else { continue };
            next = at + 1;
            report(Some(at), group.families.get(at).map_or(0, &size));
        }
    }
}

impl View {
    /// The running total of what these changes copy in one entry.
    pub(crate) fn copies<'c>(&self, changes: impl Iterator<Item = &'c Change>) -> Vec<u64> {
        let (mut seen, mut total) = (BTreeSet::new(), 0);
        let totals = changes.map(|change| {
            self.each_copy(change, |group, part, bytes| {
                if bytes < REMEMBERED_BYTES_MIN || seen.insert((group.slot, part)) {
                    total += bytes;
                }
            });
            total
        });
        totals.collect()
    }

    /// Reports the size of each part that a change copies.
    fn each_copy(&self, change: &Change, mut copy: impl FnMut(&Group, Part, u64)) {
        // Other groups lose a `push_overdue` of the wrong type.
        let overdue = change.expects_pushes().then(|| self.families.get(PUSH_OVERDUE)).flatten();
        if let Some(entry) = overdue.filter(|it| !it.kinds.has(MetricType::Gauge)) {
            for group in entry.members.iter().filter_map(|it| self.groups.at(it.slot)) {
                copy(group, Part::List, group.list_bytes());
            }
        }
        let key = change.key().filter(|_| !matches!(change, Change::Delete { .. }));
        let Some(group) = key.and_then(|key| self.group(key)) else { return };
        copy(group, Part::List, group.list_bytes());
        let Change::Addition(addition) = change else { return };
        let size = |family: &GroupFamily| family.content.merge_bytes(&family.shape);
        addition.each_rewritten(group, size, |at, bytes| copy(group, Part::Families(at), bytes));
        let ids = addition.sources.iter().flat_map(|it| &it.writers);
        for writer in ids.filter_map(|id| group.writers.as_ref()?.list.get(id)) {
            copy(group, Part::Baselines(writer.id), size_of_val(writer.baselines()) as u64);
        }
    }
}
