//! Deletion by selector, which can exempt groups, and its cost is bounded.

use std::collections::BTreeSet;

use crate::group::model::Group;
use crate::group::select::Selection;
use crate::pb::v1;
use crate::time::clock::UnixNanos;

/// A request to delete the groups that match a selection.
///
/// The proposer first times the selection in a dry run on a view, and proposes it only if it is fast
/// enough. Groups created after the dry run have a separate matching budget.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Deletion {
    /// The groups to delete, unless they are exempt.
    pub(crate) selection: Selection,
    /// Whether to keep groups that have their own TTL or expect a push.
    pub(crate) keep_scheduled: bool,
    /// Jobs whose groups are kept.
    pub(crate) keep_jobs: BTreeSet<String>,
    /// The dry run covered the groups created up to this time.
    pub(crate) tried_until: UnixNanos,
    /// The most label value bytes that regular expressions may read in groups created later.
    pub(crate) untried_bytes_max: u64,
    /// The bytes that they could read in the dry run.
    pub(crate) tried_bytes: Option<u64>,
}

impl Deletion {
    /// Whether a selected group is exempt from deletion.
    pub(crate) fn keeps(&self, group: &Group) -> bool {
        (self.keep_scheduled && group.is_scheduled()) || self.keep_jobs.contains(group.key().job())
    }

    pub(super) fn to_pb(&self) -> v1::Deletion {
        v1::Deletion {
            selection: Some(self.selection.to_pb()),
            keep_scheduled: self.keep_scheduled,
            keep_jobs: self.keep_jobs.iter().cloned().collect(),
            tried_until_nanos: self.tried_until.0,
            untried_bytes_max: self.untried_bytes_max,
            tried_bytes: self.tried_bytes,
        }
    }

    pub(super) fn from_pb(pb: v1::Deletion) -> Option<Deletion> {
        Some(Deletion {
            selection: Selection::from_pb(pb.selection?)?,
            keep_scheduled: pb.keep_scheduled,
            keep_jobs: pb.keep_jobs.into_iter().collect(),
            tried_until: UnixNanos(pb.tried_until_nanos),
            untried_bytes_max: pb.untried_bytes_max,
            tried_bytes: pb.tried_bytes,
        })
    }
}
