//! Applies deletions by selector.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::group::change::{BatchHeader, Deletion};
use crate::group::model::{BatchFormat, Group, Outcome, RequestId};
use crate::group::select::Selection;
use crate::group::state::{GroupStore, Groups, Removal, RemovalCause, View};
use crate::limits::SELECTION_UNTRIED_STEPS_MAX;
use crate::time::clock::UnixNanos;

impl Deletion {
    /// Creates a deletion that keeps none of the selected groups. `tried_on` is the view used for
    /// the selection's dry run.
    pub(crate) fn new(selection: Selection, tried_on: &View) -> Deletion {
        Deletion {
            untried_bytes_max: (SELECTION_UNTRIED_STEPS_MAX / selection.steps_per_byte()) as u64,
            tried_bytes: Some(bytes_read(&selection, &tried_on.groups, |_| false).0),
            selection,
            keep_scheduled: false,
            keep_jobs: BTreeSet::new(),
            tried_until: tried_on.last_at(),
        }
    }
}

/// How many bytes the regular expressions read in all groups, and in those whose creation time counts.
fn bytes_read(
    selection: &Selection,
    groups: &Groups,
    counts: impl Fn(UnixNanos) -> bool,
) -> (u64, u64) {
    let read = groups.candidates(selection).take_while(|_| selection.has_expressions());
    read.fold((0, 0), |(all, counted), group| {
        let bytes = selection.bytes_read(group.key()) as u64;
        (all + bytes, counted + if counts(group.created_at()) { bytes } else { 0 })
    })
}

impl GroupStore {
    /// Applies a deletion, unless the groups created since its dry run exceed the matching budget.
    pub(super) fn delete_groups(
        &mut self,
        id: RequestId,
        header: BatchHeader,
        deletion: &Deletion,
    ) -> Outcome {
        // A creation time in the future came from a wrong clock, before the dry run.
        let is_untried = |at| deletion.tried_until < at && at <= header.at;
        let (all, mut bytes) = bytes_read(&deletion.selection, &self.groups, is_untried);
        // An import can create a group with an earlier time.
        if let Some(tried) = deletion.tried_bytes.filter(|_| header.format >= BatchFormat::V6) {
            bytes = bytes.max(all.saturating_sub(tried));
        }
        if bytes > deletion.untried_bytes_max {
            return Outcome::OverLimit(
                "nothing was deleted: matching the groups that were created meanwhile could take too \
                 long; try again, or make the regular expressions simpler"
                    .to_owned(),
            );
        }
        self.delete_selected(id, RemovalCause::Selector, &deletion.selection, |group| {
            deletion.keeps(group)
        })
    }

    /// Deletes the selected groups, except those for which `keeps` returns true.
    pub(super) fn delete_selected(
        &mut self,
        id: RequestId,
        cause: RemovalCause,
        selection: &Selection,
        keeps: impl Fn(&Group) -> bool,
    ) -> Outcome {
        let candidates = self.groups.candidates(selection).filter(|it| !keeps(it));
        let found = selection.find(candidates, || true).expect("nothing stops the search");
        let keys = self.groups.in_order(selection, &found).map(|it| Arc::clone(it.0)).collect();
        self.report.removals.push(Removal { id, cause, keys });
        self.remove(found.iter().filter_map(|it| self.groups.at(it.slot)).cloned().collect());
        Outcome::Applied
    }
}
