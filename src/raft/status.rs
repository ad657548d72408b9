//! What Raft knows at one moment.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::network::followers::time_since_ack;
use super::types::{LogId, Membership, Metrics, NodeId, StoredMembership, Vote};
use crate::peers::Timing;

#[derive(Debug, Clone)]
pub(crate) struct Status {
    /// The node id of this replica.
    pub(crate) me: u64,
    pub(crate) term: u64,
    pub(crate) leader: Option<u64>,
    /// The newest vote that is on disk.
    pub(crate) vote: Vote,
    /// Why Raft has stopped, if it has.
    pub(crate) failure: Option<String>,
    pub(crate) last_index: Option<u64>,
    pub(crate) committed: Option<LogId>,
    pub(crate) applied: Option<LogId>,
    /// The newest membership in the log, which is in effect even before it is committed.
    pub(crate) membership: Arc<StoredMembership>,
    pub(crate) committed_membership: Arc<StoredMembership>,
    /// On a leader, the results of `time_since_ack` and `matched` for each member.
    followers: BTreeMap<u64, (Option<Duration>, Option<LogId>)>,
    alive_for: Duration,
}

impl Status {
    pub(super) fn new(metrics: &Metrics, timing: Timing) -> Status {
        let followers = metrics.replication.iter().flatten();
        let followers = followers.map(|(id, last)| (*id, (time_since_ack(metrics, *id), *last)));
        Status {
            me: metrics.id,
            term: metrics.current_term,
            leader: metrics.current_leader,
            vote: metrics.vote,
            failure: metrics.running_state.as_ref().err().map(ToString::to_string),
            last_index: metrics.last_log_index,
            committed: metrics.local_committed,
            applied: metrics.last_applied,
            membership: Arc::clone(&metrics.membership_config),
            committed_membership: Arc::clone(&metrics.committed_membership_config),
            followers: followers.collect(),
            alive_for: timing.alive_for(),
        }
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.leader == Some(self.me)
    }

    pub(crate) fn members(&self) -> &Membership {
        self.membership.membership()
    }

    pub(crate) fn is_voter(&self, id: u64) -> bool {
        self.members().voter_ids().any(|voter| voter == id)
    }

    pub(crate) fn is_only_voter(&self) -> bool {
        self.members().voter_ids().eq([self.me])
    }

    /// A member's name, or its node id if it is not a member.
    pub(crate) fn name_of(&self, id: u64) -> String {
        let member = self.members().get_node(&id);
        member.map_or_else(|| format!("node {}", NodeId(id)), |member| member.name.clone())
    }

    pub(crate) fn commit_index(&self) -> u64 {
        self.committed.map_or(0, |id| id.index)
    }

    /// Time since a member last acknowledged a heartbeat of this leader; `None` if it never has.
    pub(crate) fn time_since_ack(&self, id: u64) -> Option<Duration> {
        self.followers.get(&id)?.0
    }

    /// Whether a member has recently responded to this leader's heartbeats.
    pub(crate) fn is_alive(&self, id: u64) -> bool {
        self.time_since_ack(id).is_some_and(|silence| silence < self.alive_for)
    }

    /// The last log entry that this leader knows to be replicated to a member.
    pub(crate) fn matched(&self, id: u64) -> Option<LogId> {
        self.followers.get(&id)?.1
    }
}
