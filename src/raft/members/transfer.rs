//! Leadership transfer.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use crate::raft::peers::followers::{ALIVE_FOR, is_member_alive, time_since_ack};
use crate::raft::peers::table::PeerTable;
use crate::raft::state::store::Raft;
use crate::raft::types::{Metrics, name_of};
use crate::telemetry::trace::{Span, key};

use super::error::MembershipError::{self, Permanent, Retryable};
use super::lag::lag_reason;

/// How long a successor may take to become the leader.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// Why leadership is transferred.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::raft) enum Cause {
    Requested,
    Shutdown,
    Removal,
    Disk,
    /// Another replica started the transfer; its log has the reason.
    Remote,
}

impl Cause {
    pub(in crate::raft) fn text(self) -> &'static str {
        match self {
            Cause::Requested => "handed over: on request",
            Cause::Shutdown => "handed over: the leader shuts down",
            Cause::Removal => "handed over: the leader is to be removed",
            Cause::Disk => "handed over: the leader is low on disk space",
            Cause::Remote => "handed over",
        }
    }
}

/// Transfers this replica's leadership, and remembers the latest transfer. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct LeaderTransfer {
    raft: Raft,
    me: u64,
    peer_table: Arc<PeerTable>,
    /// The last term whose leader transferred leadership, and why.
    last: Arc<Mutex<Option<(u64, Cause)>>>,
}

impl LeaderTransfer {
    pub(in crate::raft) fn new(raft: Raft, me: u64, peer_table: Arc<PeerTable>) -> LeaderTransfer {
        LeaderTransfer { raft, me, peer_table, last: Arc::default() }
    }

    /// Records that the leader of `term`, another replica, is transferring leadership.
    pub(in crate::raft) fn record_remote(&self, term: u64) {
        self.record(term, Cause::Remote);
    }

    fn record(&self, term: u64, cause: Cause) {
        let mut last = self.last.lock();
        if last.is_none_or(|(recorded, _)| recorded < term) {
            *last = Some((term, cause));
        }
    }

    /// Why leadership was transferred in `term` or later, if it was.
    pub(in crate::raft) fn cause_since(&self, term: u64) -> Option<Cause> {
        let last = *self.last.lock();
        last.filter(|(recorded, _)| *recorded >= term).map(|(_, cause)| cause)
    }

    /// Whether a member is low on disk space: as the leader it would reject pushes, or soon step down.
    fn is_low_on_disk(&self, id: u64) -> bool {
        self.peer_table.report(id).is_ok_and(|report| report.disk_short)
    }

    fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow_watched().clone()
    }

    /// If this replica is the leader, transfers leadership to the most up-to-date voter, preferring those
    /// with enough disk space.
    pub(in crate::raft) async fn transfer(&self, cause: Cause) -> Result<(), MembershipError> {
        if self.metrics().current_leader != Some(self.me) {
            return Ok(());
        }
        let best =
            self.successor_with_space().or_else(|| self.successor(|id| !self.is_low_on_disk(id)));
        match best.or_else(|| self.successor(|_| true)) {
            Some(id) => self.transfer_to(id, cause).await,
            None => {
                Err(Permanent("no other voter is alive; see `quorumgate ctl status`".to_owned()))
            }
        }
    }

    /// The most up-to-date other voter that is alive, ready and has enough disk space; `None` if there is
    /// none, or this replica is not the leader.
    pub(super) fn successor_with_space(&self) -> Option<u64> {
        self.successor(|id| self.peer_table.can_accept_pushes(id))
    }

    /// The most up-to-date other voter that is alive and satisfies `fits`.
    fn successor(&self, fits: impl Fn(u64) -> bool) -> Option<u64> {
        let (metrics, me) = (self.metrics(), self.me);
        let voters: BTreeSet<u64> = metrics.membership_config.membership().voter_ids().collect();
        // Only a leader knows what is replicated.
        let matched = metrics.replication.iter().flatten();
        matched
            .filter(|(id, _)| **id != me && voters.contains(id) && is_member_alive(&metrics, **id))
            .filter(|(id, _)| fits(**id))
            .max_by_key(|(_, matched)| matched.map(|id| id.index))
            .map(|(id, _)| *id)
    }

    /// Transfers leadership to exactly this voter. It must be caught up, since writes pause until it is.
    pub(super) async fn transfer_to_exactly(
        &self,
        metrics: &Metrics,
        to: u64,
    ) -> Result<(), MembershipError> {
        let name = name_of(metrics, to);
        let can_catch_up =
            to != self.me && !self.is_low_on_disk(to) && is_member_alive(metrics, to);
        if let Some(lag) = lag_reason(metrics, to).filter(|_| can_catch_up) {
            return Err(Retryable(format!("{name} cannot become the leader yet: {lag}")));
        }
        self.transfer_to(to, Cause::Requested).await?;
        let other = self.metrics().current_leader.filter(|leader| *leader != to);
        let Some(other) = other else { return Ok(()) };
        Err(Retryable(format!("{} became the leader, not {name}", name_of(metrics, other))))
    }

    /// Transfers leadership to this voter. Also succeeds if another voter wins the election.
    pub(super) async fn transfer_to(&self, to: u64, cause: Cause) -> Result<(), MembershipError> {
        let metrics = self.metrics();
        let name = name_of(&metrics, to);
        if to == self.me {
            return Ok(());
        }
        if !metrics.membership_config.membership().voter_ids().any(|id| id == to) {
            return Err(Permanent(format!("{name} is not a voter; see `quorumgate ctl status`")));
        }
        match time_since_ack(&metrics, to) {
            Some(silence) if silence < ALIVE_FOR => {}
            Some(_) => return Err(Permanent(format!("{name} does not respond"))),
            // This replica has only just become the leader.
            None => return Err(Retryable(format!("{name} has not responded yet; retry shortly"))),
        }
        // A leader that must step down accepts any successor.
        if cause == Cause::Requested && self.is_low_on_disk(to) {
            return Err(Permanent(format!(
                "the disk of {name} is nearly full, and a leader needs space for all pushes: free \
                 some space there"
            )));
        }
        self.record(metrics.current_term, cause);
        tracing::info!(to = name, reason = cause.text(), "transferring leadership");
        let span = Span::always_sampled("hand over lead");
        if let Some(successor) = metrics.membership_config.membership().get_node(&to) {
            span.set_text(key::PEER, &successor.name).set_number(key::TERM, metrics.current_term);
        }
        span.end(self.transfer_and_wait(to, &name).await)
    }

    /// Starts the transfer, and waits until another replica is the leader.
    async fn transfer_and_wait(&self, to: u64, name: &str) -> Result<(), MembershipError> {
        self.raft.trigger().transfer_leader(to).await.map_err(|err| Retryable(err.to_string()))?;
        let deadline = Instant::now() + TRANSFER_TIMEOUT;
        let mut server = self.raft.server_metrics();
        while server.borrow_watched().current_leader.is_none_or(|id| id == self.me) {
            let changed = timeout_at(deadline, server.changed()).await;
            let late = |_| Retryable(format!("{name} did not become the leader in time"));
            changed.map_err(late)?.map_err(|err| Retryable(err.to_string()))?;
        }
        Ok(())
    }
}
