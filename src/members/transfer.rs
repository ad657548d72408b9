//! Leadership transfer.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use super::error::MembershipError::{self, Permanent, Retryable};
use super::lag::lag_reason;
use crate::peers::PeerTable;
use crate::quorum::{Evidence, Fault, Quorum};
use crate::raft::{DiskMonitor, Observer, Raft, Status};
use crate::telemetry::trace::{Span, key};

/// How long a successor may take to become the leader, in addition to its fsyncs.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a transfer looks for a new leader that Raft has not noticed.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why leadership is transferred.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Requested,
    Shutdown,
    Removal,
    Disk,
    Fault,
    /// Another replica started the transfer; its log has the reason.
    Remote,
}

impl Cause {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Cause::Requested => "handed over: on request",
            Cause::Shutdown => "handed over: the leader shuts down",
            Cause::Removal => "handed over: the leader is to be removed",
            Cause::Disk => "handed over: the leader is low on disk space",
            Cause::Fault => "handed over: the leader's disk or links have stalled",
            Cause::Remote => "handed over",
        }
    }
}

/// Transfers this replica's leadership, and remembers the latest transfer.
pub(crate) struct LeaderTransfer {
    pub(crate) raft: Arc<Raft>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) table: Arc<PeerTable>,
    pub(crate) disk: DiskMonitor,
    /// The last term whose leader transferred leadership, and why.
    pub(crate) last: Mutex<Option<(u64, Cause)>>,
}

impl LeaderTransfer {
    /// Records that the leader of `term` is transferring leadership.
    pub(crate) fn record(&self, term: u64, cause: Cause) {
        let mut last = self.last.lock();
        if last.is_none_or(|(recorded, _)| recorded < term) {
            *last = Some((term, cause));
        }
    }

    /// Why leadership was transferred in `term` or later, if it was.
    pub(crate) fn cause_since(&self, term: u64) -> Option<Cause> {
        let last = *self.last.lock();
        last.filter(|(recorded, _)| *recorded >= term).map(|(_, cause)| cause)
    }

    /// Whether a member is low on disk space: as the leader it would reject pushes, or soon step down.
    fn is_low_on_disk(&self, id: u64) -> bool {
        self.table.report(id).is_ok_and(|report| report.disk_short)
    }

    /// If this replica is the leader, transfers leadership to the best other voter.
    pub(crate) async fn transfer(&self, cause: Cause) -> Result<(), MembershipError> {
        self.transfer_among(|_| true, cause).await
    }

    pub(super) async fn transfer_among(
        &self,
        fits: impl Fn(u64) -> bool,
        cause: Cause,
    ) -> Result<(), MembershipError> {
        let status = self.raft.status();
        if !status.is_leader() {
            return Ok(());
        }
        match self.successor(&status, &self.observer.quorum(&status), |it| fits(it.id)) {
            Some(id) => self.transfer_to(id, cause).await,
            None => {
                Err(Permanent("no other voter is alive; see `quorumgate ctl status`".to_owned()))
            }
        }
    }

    /// The best voter that `fits`. Among equals, prefers one that is ready, has space and is up to date.
    pub(super) fn successor(
        &self,
        status: &Status,
        quorum: &Quorum,
        fits: impl Fn(&Evidence) -> bool,
    ) -> Option<u64> {
        let rank =
            |id| (self.table.can_accept_pushes(id), !self.is_low_on_disk(id), status.matched(id));
        quorum.successor(|it| fits(it).then(|| rank(it.id)))
    }

    /// Transfers leadership to exactly this voter. It must be caught up, since writes pause until it is.
    pub(super) async fn transfer_to_exactly(
        &self,
        status: &Status,
        to: u64,
    ) -> Result<(), MembershipError> {
        let name = status.name_of(to);
        let can_catch_up = to != self.raft.me && !self.is_low_on_disk(to) && status.is_alive(to);
        if let Some(lag) = lag_reason(status, to).filter(|_| can_catch_up) {
            return Err(Retryable(format!("{name} cannot become the leader yet: {lag}")));
        }
        self.transfer_to(to, Cause::Requested).await?;
        let other = self.raft.status().leader.filter(|leader| *leader != to);
        let Some(other) = other else { return Ok(()) };
        Err(Retryable(format!("{} became the leader, not {name}", status.name_of(other))))
    }

    /// Transfers leadership to this voter. Also succeeds if another voter wins the election.
    pub(super) async fn transfer_to(&self, to: u64, cause: Cause) -> Result<(), MembershipError> {
        let status = self.raft.status();
        let name = status.name_of(to);
        if to == self.raft.me {
            return Ok(());
        }
        if !status.is_voter(to) {
            return Err(Permanent(format!("{name} is not a voter; see `quorumgate ctl status`")));
        }
        if !status.is_alive(to) {
            // A new leader has no acknowledgements yet, so it judges by its probes.
            let failing_for = || self.table.failing_since(to).map(|since| since.elapsed());
            return Err(match status.time_since_ack(to).or_else(failing_for) {
                Some(silence) if silence >= self.raft.timing.alive_for() => {
                    Permanent(format!("{name} does not respond"))
                }
                _ => Retryable(format!("{name} has not responded yet; retry shortly")),
            });
        }
        // A leader that must step down accepts any successor.
        if cause == Cause::Requested && self.is_low_on_disk(to) {
            return Err(Permanent(format!(
                "the disk of {name} is nearly full, and a leader needs space for all pushes: free \
                 some space there"
            )));
        }
        let quorum = self.observer.quorum(&status);
        if let Some(voter) = quorum.member(to).filter(|_| cause == Cause::Requested) {
            let rejection = |why: &str| format!("{name} cannot become the leader: {why}");
            if let Some(stall @ (Fault::DiskWrites | Fault::DiskReads | Fault::Link)) =
                quorum.fault_of(voter)
            {
                return Err(Permanent(rejection(stall.text())));
            }
            if !quorum.can_take_over(voter) {
                return Err(Retryable(rejection(quorum.fault_of(voter).map_or(
                    "it is stopping, or reaches no quorum; see `quorumgate ctl status`",
                    Fault::text,
                ))));
            }
        }
        self.record(status.term, cause);
        tracing::info!(to = name, reason = cause.text(), "transferring leadership");
        let span = Span::always_sampled("hand over lead");
        if let Some(successor) = status.members().get_node(&to) {
            span.set_text(key::PEER, &successor.name).set_number(key::TERM, status.term);
        }
        span.end(self.transfer_and_wait(to, &name).await)
    }

    /// Starts the transfer, and waits until another replica is the leader.
    async fn transfer_and_wait(&self, to: u64, name: &str) -> Result<(), MembershipError> {
        let patience = TRANSFER_TIMEOUT / 2 + 3 * self.disk.latency();
        self.raft.transfer_to(to, patience).await.map_err(Retryable)?;
        let start = Instant::now();
        loop {
            let leader = self.raft.status().leader;
            if leader.is_some_and(|id| id != self.raft.me) {
                return Ok(());
            }
            if start.elapsed() >= TRANSFER_TIMEOUT + 3 * self.disk.latency() {
                return Err(Retryable(format!("{name} did not become the leader in time")));
            }
            let _elapsed = timeout(POLL_INTERVAL, self.raft.wait_for_change(leader)).await;
        }
    }
}
