//! The current leader as this replica knows it, and calls to that leader.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, stream};
use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use super::Raft;
use crate::peers::{Call, CallError, Lane, Peer, PeerPool, ResponseFuture};
use crate::raft::types::{Member, Metrics};

/// Added to the timeout of a call, for the network round trip.
const ROUND_TRIP_MARGIN: Duration = Duration::from_millis(250);

/// How long a request waits after a failed attempt, unless the leader changes.
const RETRY_PAUSE: Duration = Duration::from_millis(5);
/// How long a change waits for a new leader's first acknowledgement before an attempt is made anyway.
const FIRST_ACK_WAIT: Duration = Duration::from_millis(50);

/// The current leader.
pub(crate) enum Leader {
    /// This replica, with its node id, as far as it knows.
    Local(u64),
    /// Another replica.
    Remote(LeaderPeer),
    /// An election is due or under way.
    Unknown,
}

impl Leader {
    pub(crate) fn is_local(&self) -> bool {
        matches!(self, Leader::Local(_))
    }

    pub(crate) fn id(&self) -> Option<u64> {
        match self {
            Leader::Local(id) | Leader::Remote(LeaderPeer { id, .. }) => Some(*id),
            Leader::Unknown => None,
        }
    }
}

impl Raft {
    /// Whether this replica is a leader with a quorum, as far as it knows.
    pub(crate) fn has_quorum(&self) -> bool {
        self.followers.has_quorum(&self.inner.metrics().borrow_watched(), self.timing.lease())
    }

    pub(crate) fn leader(&self) -> Leader {
        let metrics = self.inner.server_metrics().borrow_watched().clone();
        match metrics.current_leader {
            None => Leader::Unknown,
            Some(id) if id == metrics.id => Leader::Local(id),
            Some(id) => match metrics.membership_config.membership().get_node(&id) {
                Some(member) => Leader::Remote(LeaderPeer {
                    id,
                    member: member.clone(),
                    peers: Arc::clone(&self.peers),
                }),
                None => Leader::Unknown,
            },
        }
    }

    /// Yields the leader and the term now and after each vote, until Raft stops.
    pub(crate) fn leaders(&self) -> impl Stream<Item = (Option<u64>, u64)> {
        // Unlike the metrics, the vote does not change with every entry.
        let votes = self.inner.watch_vote_progress();
        let initial = votes.get();
        stream::unfold((votes, true), move |(mut votes, is_first)| async move {
            if !is_first {
                votes.changed().await.ok()?;
            }
            let vote = votes.get();
            let leader = vote.filter(|vote| vote.committed).map(|vote| vote.leader_id.node_id);
            // The stored vote of a restarted leader still names it, although it no longer leads.
            let leader = leader.filter(|_| vote != initial || self.status().leader == leader);
            Some(((leader, vote.map_or(0, |vote| vote.leader_id.term)), (votes, false)))
        })
    }

    /// Waits until the current leader is no longer `leader`.
    pub(crate) async fn wait_for_change(&self, leader: Option<u64>) {
        let mut metrics = self.inner.server_metrics();
        if metrics.wait_until(|it| it.current_leader != leader).await.is_err() {
            // Raft has stopped; do not let the caller spin.
            std::future::pending::<()>().await;
        }
    }

    /// Waits up to `timeout` for a leader to be elected.
    pub(crate) async fn wait_for_leader(&self, timeout: Duration) {
        // The caller checks the leader again, also after a timeout.
        let _elapsed = tokio::time::timeout(timeout, self.wait_for_change(None)).await;
    }

    /// Pauses after a failed attempt at the leader `tried`. A new leader ends the pause at once.
    pub(crate) async fn pause_before_retry(&self, tried: Option<u64>) {
        let until = Instant::now() + RETRY_PAUSE;
        let _elapsed = tokio::time::timeout_at(until, self.wait_for_change(tried)).await;
        // A new leader that is not in the membership yet still counts as unknown.
        if self.leader().id() == tried {
            tokio::time::sleep_until(until).await;
        }
    }

    /// Waits briefly until a quorum has acknowledged this new leader. openraft rejects writes before that.
    pub(crate) async fn wait_for_first_ack(&self) {
        let is_new = |it: &Metrics| it.state.is_leader() && it.last_quorum_acked.is_none();
        let mut metrics = self.inner.metrics();
        let until = Instant::now() + FIRST_ACK_WAIT;
        while is_new(&metrics.borrow_watched()) {
            let Ok(Ok(())) = tokio::time::timeout_at(until, metrics.changed()).await else {
                return;
            };
        }
    }
}

/// A client for calls to a leader that is another replica.
pub(crate) struct LeaderPeer {
    pub(crate) id: u64,
    pub(crate) member: Member,
    peers: Arc<PeerPool>,
}

impl LeaderPeer {
    pub(crate) fn name(&self) -> &str {
        &self.member.name
    }

    /// Describes a failed call for a client. The error's own text may be long and advise operators.
    pub(crate) fn summarize(&self, err: &CallError) -> String {
        let what = match err {
            CallError::Unreachable(_) | CallError::NotListening(_) => "is unreachable",
            CallError::Lost(_) => "closed the connection",
            CallError::Timeout => "did not respond in time",
            CallError::Refused(_) | CallError::OlderVersion => "rejected the call",
            CallError::Failed(_) => "returned an error",
        };
        tracing::debug!(leader = self.name(), err = %err, "a call to the leader failed");
        format!("the leader {} {what}", self.name())
    }

    /// Makes the call that `send` starts. `timeout` is the time that the leader has to respond.
    pub(crate) async fn request<T>(
        &self,
        lane: Lane,
        timeout: Duration,
        send: impl FnOnce(&dyn Peer, Call) -> ResponseFuture<T>,
    ) -> Result<T, CallError> {
        let call = self.peers.call(self.id, timeout + ROUND_TRIP_MARGIN);
        let address = &self.member.address;
        self.peers.request_node(self.id, address, lane, |peer| send(peer, call)).await
    }
}
