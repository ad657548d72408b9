//! The handle to a running Raft: its status, and the operations that other modules may call.

pub(super) mod contact;
pub(super) mod election_timer;
pub(crate) mod leader;
pub(crate) mod operations;

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use tokio::time::Instant;

use self::contact::ContactHistory;
use self::election_timer::ElectionTimer;
use super::error::{Error, Unavailable, raft_error};
use super::network::followers::{Followers, quorum_age};
use super::state::machine::Machine;
use super::state::store::Openraft;
use super::status::Status;
use super::types::{LogId, Membership, StoredMembership};
use crate::peers::{PeerPool, Timing};
use crate::runtime::Ticks;

/// One run of Raft. It holds no open file, because a request may outlive the run.
pub(crate) struct Raft {
    /// The node id of this replica.
    pub(crate) me: u64,
    pub(crate) machine: Arc<Machine>,
    pub(crate) timing: Timing,
    pub(crate) ticks: Ticks,
    pub(super) inner: Openraft,
    pub(super) peers: Arc<PeerPool>,
    pub(super) followers: Arc<Followers>,
    pub(super) election_timer: ElectionTimer,
    pub(super) contact: ContactHistory,
}

impl Raft {
    /// The status, with the newest leader that has called: a stalled disk keeps openraft from noticing it.
    pub(crate) fn status(&self) -> Status {
        let mut status = Status::new(&self.inner.metrics().borrow_watched(), self.timing);
        let newer = self.election_timer.newest_leader().map(|vote| vote.leader_id);
        if let Some(newer) = newer.filter(|it| it.term > status.term) {
            (status.leader, status.term) = (Some(newer.node_id), newer.term);
        }
        status
    }

    /// The membership of the status, at a lower cost.
    pub(crate) fn membership(&self) -> Arc<StoredMembership> {
        Arc::clone(&self.inner.server_metrics().borrow_watched().membership_config)
    }

    /// The id of the last entry in the log or the applied state.
    pub(crate) fn last_log(&self) -> Option<LogId> {
        self.inner.data_metrics().borrow_watched().last_log
    }

    /// Whether this replica has applied all entries of earlier leaders.
    pub(crate) fn is_current(&self) -> bool {
        let metrics = self.inner.metrics();
        let metrics = metrics.borrow_watched();
        contact::commit_known_to(&metrics.vote, metrics.last_applied).is_some()
    }

    /// Waits until `holds` is true of the leader and the committed membership. Fails if Raft stops.
    pub(crate) async fn wait_until(
        &self,
        holds: impl Fn(Option<u64>, &Membership) -> bool + Send,
    ) -> Result<(), Error> {
        let mut metrics = self.inner.server_metrics();
        let reached = metrics.wait_until(move |it| {
            holds(it.current_leader, it.committed_membership_config.membership())
        });
        reached.await.map(drop).map_err(raft_error)
    }

    /// Waits until everything up to `index` is applied.
    pub(crate) async fn wait_for_applied(
        &self,
        index: u64,
        deadline: Instant,
    ) -> Result<(), Unavailable> {
        let mut applied = self.machine.applied();
        let reached = applied.wait_for(|applied| *applied >= Some(index));
        match tokio::time::timeout_at(deadline, reached).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(Unavailable::ShuttingDown),
            Err(_) => {
                let text = "this replica did not catch up with the leader in time";
                Err(Unavailable::NoQuorum(text.to_owned()))
            }
        }
    }

    /// An upper bound on the age of the applied state; `None` if unknown.
    pub(crate) fn staleness(&self) -> Option<Duration> {
        let vote = self.status().vote;
        let applied = self.machine.last_applied();
        // Entries that earlier leaders acknowledged precede a new leader's first entry. Until that is
        // applied, the leader is only as fresh as it was as a follower.
        let known_commit = contact::commit_known_to(&vote, applied.log_id);
        let quorum_age = self.quorum_age().filter(|_| known_commit.is_some());
        quorum_age.or_else(|| self.contact.fresh_at(applied.index()).map(|at| at.elapsed()))
    }

    /// Time since a quorum last acknowledged any leader; `None` if not since the start.
    pub(crate) fn leaderless_for(&self) -> Option<Duration> {
        self.quorum_age().or_else(|| self.contact.newest().map(|last| last.at.elapsed()))
    }

    /// Time since a quorum last acknowledged this replica as the leader; `None` if it is no leader.
    fn quorum_age(&self) -> Option<Duration> {
        let status = Some(self.status()).filter(Status::is_leader)?;
        let acked = || quorum_age(&self.inner.metrics().borrow_watched());
        status.is_only_voter().then_some(Duration::ZERO).or_else(acked)
    }

    #[cfg(test)]
    pub(crate) fn openraft(&self) -> &Openraft {
        &self.inner
    }
}
