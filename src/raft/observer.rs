//! Collects what this replica knows about the members into a [`Quorum`].

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::log::disk_monitor::DiskMonitor;
use super::log::disk_space::DiskSpace;
use super::status::Status;
use super::types::Member;
use crate::peers::{Lane, PROBE_INTERVAL, PeerPool, PeerTable};
use crate::quorum::{Ability, Evidence, Fault, History, Quorum};

/// The sources of evidence about this replica and the other members.
pub(crate) struct Observer {
    pub(super) peers: Arc<PeerPool>,
    pub(super) table: Arc<PeerTable>,
    pub(super) disk: DiskMonitor,
    pub(super) space: Arc<DiskSpace>,
    pub(super) history: Mutex<History>,
    /// While a leader has entries to commit: its commit index, and since when that has not advanced.
    pub(super) pending: Mutex<Option<(u64, Instant)>>,
    pub(crate) is_stopping: AtomicBool,
    pub(crate) started_at: Instant,
}

impl Observer {
    /// Records what changes over time. The link monitor calls this at each tick.
    pub(super) fn observe(&self, status: &Status, now: Instant) {
        let quorum = self.quorum(status);
        self.history.lock().observe(&quorum, status.me, now.into_std());
        let (mut pending, committed) = (self.pending.lock(), status.commit_index());
        let before = pending.filter(|(then, _)| *then == committed);
        let is_waiting = status.is_leader() && status.last_index > Some(committed);
        *pending = is_waiting.then(|| before.unwrap_or((committed, now)));
    }

    /// How long this leader's entries have waited without any commit.
    pub(crate) fn uncommitted(&self) -> Duration {
        self.pending.lock().map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    /// Describes why this replica cannot accept entries from a leader; empty if it can.
    pub(crate) fn follow_error(&self, status: &Status) -> String {
        let faults: Vec<_> =
            self.own_faults(status).filter(|it| !it.is_latent()).map(Fault::text).collect();
        status.failure.clone().unwrap_or_else(|| faults.join("; "))
    }

    /// Whether this replica is a voter, and the others are known to replicate no pushes without it.
    pub(crate) fn is_needed_for_quorum(&self, status: &Status) -> bool {
        let others = self.quorum(status).without(|it| it.id == status.me);
        others.voters().any(|voter| voter.id == status.me)
            && self.started_at.elapsed() > PROBE_INTERVAL
            && others.leader.is_none_or(|leader| others.support(leader) < Ability::AcceptPushes)
    }

    pub(crate) fn quorum(&self, status: &Status) -> Quorum {
        let membership = status.members();
        let evidence = |(&id, member): (&u64, &Member)| {
            let own = if id == status.me {
                self.own_evidence(status)
            } else {
                self.peer_evidence(status, id, member)
            };
            let link = |(&other, _)| Some((other, self.table.links.between(id, other)?));
            let links = membership.nodes().filter_map(link).collect();
            let is_voter = status.is_voter(id);
            Evidence {
                id,
                is_voter,
                links,
                is_unsteady: self.history.lock().is_unsteady(id),
                ..own
            }
        };
        Quorum { leader: status.leader, members: membership.nodes().map(evidence).collect() }
    }

    /// This replica's faults, the worst first: a disk that is only full can still help with deletes.
    pub(crate) fn own_faults(&self, status: &Status) -> impl Iterator<Item = Fault> {
        let stopped = status.failure.is_some().then_some(Fault::Stopped);
        let full = self.space.check_replicated(0).is_err().then_some(Fault::Space);
        let slow = self.disk.is_too_slow().then_some(Fault::DiskSlow);
        [stopped, self.disk.fault(), full, slow].into_iter().flatten()
    }

    fn own_evidence(&self, status: &Status) -> Evidence {
        Evidence {
            fault: self.own_faults(status).next(),
            last_ack: Some(Duration::ZERO),
            is_alive: true,
            is_full: self.space.check().is_err(),
            is_stopping: self.is_stopping.load(Ordering::Relaxed),
            ..Evidence::default()
        }
    }

    fn peer_evidence(&self, status: &Status, id: u64, member: &Member) -> Evidence {
        let last_ack = status.time_since_ack(id);
        let acked_at = last_ack.and_then(|age| Instant::now().checked_sub(age));
        let reported = self.table.evidence(id, acked_at);
        let is_silent = reported.as_ref().is_none_or(|it| it.fault == Some(Fault::Unreachable));
        let mut evidence =
            Evidence { last_ack, is_alive: status.is_alive(id), ..reported.unwrap_or_default() };
        // On a lossy link, probes can time out while heartbeats or forwarded pushes get responses.
        let forwards =
            || !status.is_leader() && self.peers.has_just_responded(id, &member.address, Lane::Log);
        if is_silent {
            evidence.fault =
                (!evidence.is_alive && !forwards()).then(|| self.peers.why_silent(&member.address));
        }
        evidence
    }

    /// How long a member has not responded to this leader; `None`: it responds.
    pub(crate) fn down_for(&self, id: u64) -> Option<Duration> {
        self.history.lock().silent_since(id).map(|at| Instant::from_std(at).elapsed())
    }
}
