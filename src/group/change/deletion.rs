//! A deletion by selector as format 4 has it: it can keep groups, and its cost is bounded.

use std::collections::BTreeSet;

use crate::group::model::stored::Group;
use crate::group::select::Selection;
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
    pub(crate) tried_until: UnixNanos,
    /// Bytes of label values of later groups that the regular expressions may read.
    pub(crate) untried_bytes_max: u64,
}

impl Deletion {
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
