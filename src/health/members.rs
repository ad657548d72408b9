//! The members of the cluster as one replica sees them.

use crate::quorum::{Evidence, Fault};
use crate::time::clock::{UnixNanos, rfc3339};

/// A member's Raft role.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Role {
    Leader,
    #[default]
    Follower,
    Learner,
}

/// The status of one member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MemberStatus {
    pub(crate) name: String,
    pub(crate) id: u64,
    pub(crate) address: String,
    pub(crate) role: Role,
    pub(crate) voter: bool,
    /// Whether the member responds.
    pub(crate) reachable: bool,
    /// Why the member does not count as up.
    pub(crate) fault: Option<Fault>,
    /// `None`: this replica does not run Raft.
    pub(crate) evidence: Option<Evidence>,
    /// Since when the member has not been following, if known.
    pub(crate) since: Option<UnixNanos>,
    /// Why it is not reachable, does not follow, or does not vote.
    pub(crate) detail: String,
    /// The highest log index that the member is known to have.
    pub(crate) match_index: Option<u64>,
    /// How many of the leader's log entries the member lacks.
    pub(crate) lag: Option<u64>,
    /// The member's applied index and state digest; `None`: not reported.
    pub(crate) applied: Option<(u64, u128)>,
    pub(crate) version: String,
    /// Empty if it is unknown.
    pub(crate) tls_mode: String,
}

impl MemberStatus {
    /// Whether the member can make log entries durable, and exchange them with the leader.
    pub(crate) fn follows(&self) -> bool {
        self.fault.is_none()
    }

    /// Describes why the member does not follow the leader, and since when.
    pub(super) fn describe_problem(&self) -> String {
        let since = self.since.map(|at| format!(" since {}", rfc3339_seconds(at)));
        let since = since.unwrap_or_default();
        let what = match self.fault {
            Some(fault) if fault.is_latent() => "degraded",
            _ if self.reachable => "not replicating",
            _ => "no response",
        };
        format!("{}: {what}{since}: {}", self.name, self.detail)
    }
}

/// Formats a time as RFC 3339, truncated to seconds.
pub(super) fn rfc3339_seconds(UnixNanos(nanos): UnixNanos) -> String {
    rfc3339(UnixNanos(nanos - nanos.rem_euclid(1_000_000_000)))
}
