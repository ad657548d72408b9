//! One immutable sample of everything that health depends on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::members::MemberStatus;
use crate::fencing::Mismatch;
use crate::peers::Timing;
use crate::quorum::{Fault, Quorum};
use crate::storage::ReplicaRef;
use crate::write::{Capacity, Recent};

/// Whether the disks have enough free space for pushes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DiskState {
    Enough,
    /// This replica's disk is nearly full, but the cluster can still accept pushes.
    FullHere,
    /// No voter has enough space to lead, or too few have enough to follow.
    FullEverywhere,
}

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent observations")]
pub(crate) struct Sample {
    /// The node id of this replica.
    pub(super) me: u64,
    pub(super) timing: Timing,
    /// The fatal error, if the replica has failed.
    pub(super) failure: Option<String>,
    /// The peer that reports this replica as removed, and the remedy.
    pub(super) removed: Option<(String, String)>,
    /// Why the last request to join was rejected, if this replica is not a member yet.
    pub(super) joining: Option<String>,
    /// Whether this is a new learner that the leader is about to promote.
    pub(super) awaits_promotion: bool,
    /// Set if the replica is about to stop or be removed.
    pub(super) drain_reason: Option<&'static str>,
    /// All members as this replica sees them, itself included.
    pub(crate) members: Vec<MemberStatus>,
    pub(crate) quorum: Quorum,
    /// The term to which the leader in `quorum` belongs.
    pub(crate) term: u64,
    /// The target voter count; 0: unlimited.
    pub(crate) target_voters: usize,
    /// Time since a heartbeat or a request last showed a leader with a quorum, or else since the start.
    pub(super) silence: Duration,
    pub(super) has_seen_leader: bool,
    /// How long the leader has not responded to this follower.
    pub(super) leader_unreachable_for: Duration,
    pub(super) own: Recent,
    /// How long a change may wait before that counts as an outage.
    pub(super) commit_timeout: Duration,
    pub(super) request_timeout: Duration,
    /// Whether an entry is being applied, which may take longer than `commit_timeout`.
    pub(super) is_applying: bool,
    /// How long the leader's entries have waited without any commit.
    pub(super) uncommitted: Duration,
    /// What the leader has reported to this follower.
    pub(super) leader_is_slow: bool,
    pub(super) leader_lacks_quorum: bool,
    /// The members that have a different state at the same log index, and those that have the same.
    pub(super) differing: BTreeSet<u64>,
    pub(super) agreeing: BTreeSet<u64>,
    /// The maximum age of the local state; `None`: unknown.
    pub(crate) staleness: Option<Duration>,
    /// Whether a leader has waited too long for this replica to acknowledge an entry.
    pub(super) is_late: bool,
    pub(super) disk: DiskState,
    /// The capacity of the smallest voter, if it has a memory limit.
    pub(crate) memory: Option<Capacity>,
    /// Whether this replica rejects changes because it cannot write the audit log.
    pub(super) is_unaudited: bool,
    /// Whether only the web port requires credentials, since a reload.
    pub(super) is_peer_port_open: bool,
    /// Whether another voter is ready and has enough free disk space.
    pub(super) other_accepts_pushes: bool,
    /// The other members that reject pushes from clients, and why.
    pub(super) rejecting: BTreeMap<u64, &'static str>,
    /// Recovery instructions if the remaining disks cannot elect a leader.
    pub(super) recovery_hint: Option<String>,
    /// Recently seen replicas of other clusters.
    pub(super) foreign: Vec<(ReplicaRef, Mismatch)>,
}

impl Sample {
    pub(super) fn member(&self, id: u64) -> Option<&MemberStatus> {
        self.members.iter().find(|member| member.id == id)
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = &MemberStatus> + Clone {
        self.members.iter().filter(|member| member.voter)
    }

    /// The leader that Raft knows, however long it has been silent.
    pub(super) fn leader(&self) -> Option<&MemberStatus> {
        self.member(self.quorum.leader?)
    }

    pub(super) fn is_leader(&self) -> bool {
        self.quorum.leader == Some(self.me)
    }

    /// Why this replica does not count as up.
    pub(super) fn own_fault(&self) -> Option<Fault> {
        self.member(self.me)?.fault
    }
}
