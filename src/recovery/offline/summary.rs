//! Summaries of a stored state, for display to the operator.

use std::path::PathBuf;

use crate::group::View;
use crate::raft::{LastApplied, Member};

/// A summary of the state in a snapshot file or data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StateSummary {
    /// `None` if the file has no cluster id. Its digest was then not verified.
    pub(crate) cluster: Option<[u8; 16]>,
    /// The index of the last applied log entry.
    pub(crate) index: u64,
    pub(crate) term: u64,
    pub(crate) members: Vec<MemberSummary>,
    pub(crate) groups: u64,
    pub(crate) series: u64,
    pub(crate) digest: u128,
}

/// A cluster member, as recorded in the summarized state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MemberSummary {
    pub(crate) name: String,
    pub(crate) id: u64,
    pub(crate) address: String,
    pub(crate) voter: bool,
}

impl StateSummary {
    pub(super) fn new(view: &View, last_applied: &LastApplied, cluster: Option<[u8; 16]>) -> Self {
        let membership = last_applied.membership.membership();
        let summarize = |(&id, member): (&u64, &Member)| {
            let Member { name, address, .. } = member.clone();
            MemberSummary { name, id, address, voter: membership.voter_ids().any(|it| it == id) }
        };
        let mut members: Vec<_> = membership.nodes().map(summarize).collect();
        members.sort_by(|a, b| (&a.name, a.id).cmp(&(&b.name, b.id)));
        let (index, term) = last_applied.index_and_term();
        let (groups, series) = (view.group_count(), view.series_count());
        StateSummary { cluster, index, term, members, groups, series, digest: view.digest() }
    }
}

/// A replica created by a restore, recovery or import: the only member of a new cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NewReplica {
    pub(super) cluster: [u8; 16],
    pub(crate) node: u64,
    pub(crate) name: String,
    /// The replica's initial state.
    pub(crate) summary: StateSummary,
    /// Where the previous content of the data directory was moved, if there was any.
    pub(crate) set_aside: Option<PathBuf>,
}
