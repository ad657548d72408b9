//! A deletion by selector as format 4 has it: it can keep groups, and its cost is bounded.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::group::mutation::{Outcome, RequestId};
use crate::group::select::Selection;
use crate::group::store::GroupStore;
use crate::group::stored::Group;
use crate::group::view::View;
use crate::limits::SELECTION_UNTRIED_STEPS_MAX;
use crate::pb::v1;
use crate::time::clock::UnixNanos;

/// Which groups to delete.
///
/// The proposer times the selection on a view of the state, and proposes only what is affordable there.
/// Groups that are created between that trial and the entry get a budget of their own.
#[derive(Debug, Clone, PartialEq)]
pub struct Deletion {
    /// The candidates.
    pub selection: Selection,
    /// Whether groups stay that have a TTL of their own or expect a push.
    pub keep_scheduled: bool,
    /// Jobs whose groups stay.
    pub keep_jobs: BTreeSet<String>,
    /// The trial covered the groups that were created up to this time.
    tried_until: UnixNanos,
    /// Bytes of label values of later groups that the regular expressions may read.
    untried_bytes_max: u64,
}

impl Deletion {
    /// Deletes everything that a selection matches, which has been tried on this view.
    pub fn new(selection: Selection, tried_on: &View) -> Deletion {
        Deletion {
            untried_bytes_max: (SELECTION_UNTRIED_STEPS_MAX / selection.steps_per_byte()) as u64,
            selection,
            keep_scheduled: false,
            keep_jobs: BTreeSet::new(),
            tried_until: tried_on.last_at(),
        }
    }

    /// Whether a selected group stays.
    pub fn keeps(&self, group: &Group) -> bool {
        (self.keep_scheduled && group.is_scheduled()) || self.keep_jobs.contains(group.key().job())
    }

    /// Whether it can leave any selected group in place.
    pub(crate) fn keeps_any(&self) -> bool {
        self.keep_scheduled || !self.keep_jobs.is_empty()
    }

    pub(super) fn to_pb(&self) -> v1::Deletion {
        v1::Deletion {
            selection: Some(self.selection.to_pb()),
            keep_scheduled: self.keep_scheduled,
            keep_jobs: self.keep_jobs.iter().cloned().collect(),
            tried_until_nanos: self.tried_until.0,
            untried_bytes_max: self.untried_bytes_max,
        }
    }

    pub(super) fn from_pb(pb: v1::Deletion) -> Option<Deletion> {
        Some(Deletion {
            selection: Selection::from_pb(pb.selection?)?,
            keep_scheduled: pb.keep_scheduled,
            keep_jobs: pb.keep_jobs.into_iter().collect(),
            tried_until: UnixNanos(pb.tried_until_nanos),
            untried_bytes_max: pb.untried_bytes_max,
        })
    }
}

impl GroupStore {
    pub(super) fn delete_groups(
        &mut self,
        id: RequestId,
        now: UnixNanos,
        deletion: &Deletion,
    ) -> Outcome {
        // A group from the future was dated by a wrong clock, before the trial.
        let is_untried = |at| deletion.tried_until < at && at <= now;
        let untried = self.groups.iter().filter(|it| is_untried(it.created_at()));
        let bytes: u64 = untried.map(|it| deletion.selection.bytes_read(it.key()) as u64).sum();
        if bytes > deletion.untried_bytes_max {
            return Outcome::OverLimit(
                "nothing was deleted: matching the groups that were created meanwhile could take too \
                 long; try again, or make the regular expressions simpler"
                    .to_owned(),
            );
        }
        self.delete_selected(id, &deletion.selection, |group| deletion.keeps(group))
    }

    /// Deletes the selected groups, except those that are to be kept.
    pub(super) fn delete_selected(
        &mut self,
        id: RequestId,
        selection: &Selection,
        keeps: impl Fn(&Group) -> bool,
    ) -> Outcome {
        let candidates = self.groups.iter().filter(|group| !keeps(group)).cloned();
        let found = selection.find(candidates, || true).unwrap_or_default();
        self.swept.selected.push((id, found.iter().map(|group| Arc::clone(&group.key)).collect()));
        self.remove(found);
        Outcome::Applied
    }
}
