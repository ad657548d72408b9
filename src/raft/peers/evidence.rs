//! Collects what this replica knows about the members into a [`Quorum`].

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::core::Core;
use super::followers::time_since_ack;
use crate::quorum::{Evidence, Fault, Quorum};
use crate::raft::transport::Lane;
use crate::raft::types::{Member, Metrics};

impl Core {
    pub(in crate::raft) fn quorum(&self, metrics: &Metrics) -> Quorum {
        let membership = metrics.membership_config.membership();
        let evidence = |(&id, member): (&u64, &Member)| {
            let own = if id == self.me {
                self.own_evidence(metrics)
            } else {
                self.peer_evidence(metrics, id, member)
            };
            let link = |(&other, _)| Some((other, self.peer_table.links.between(id, other)?));
            let links = membership.nodes().filter_map(link).collect();
            let is_voter = membership.voter_ids().any(|voter| voter == id);
            Evidence {
                id,
                is_voter,
                links,
                is_unsteady: self.history.lock().is_unsteady(id),
                ..own
            }
        };
        Quorum {
            leader: metrics.current_leader,
            members: membership.nodes().map(evidence).collect(),
        }
    }

    /// This replica's faults, the worst first: a disk that is only full can still help with deletes.
    pub(in crate::raft) fn own_faults(&self, metrics: &Metrics) -> impl Iterator<Item = Fault> {
        let stopped = metrics.running_state.is_err().then_some(Fault::Stopped);
        let full = self.disk_space.check_replicated(0).is_err().then_some(Fault::Space);
        let slow = self.disk.is_too_slow().then_some(Fault::DiskSlow);
        [stopped, self.disk.fault(), full, slow].into_iter().flatten()
    }

    fn own_evidence(&self, metrics: &Metrics) -> Evidence {
        Evidence {
            fault: self.own_faults(metrics).next(),
            last_ack: Some(Duration::ZERO),
            is_full: self.disk_space.check().is_err(),
            is_stopping: self.is_stopping.load(Ordering::Relaxed),
            ..Evidence::default()
        }
    }

    fn peer_evidence(&self, metrics: &Metrics, id: u64, member: &Member) -> Evidence {
        let last_ack = time_since_ack(metrics, id);
        let acked_at = last_ack.and_then(|age| Instant::now().checked_sub(age));
        let reported = self.peer_table.evidence(id, acked_at);
        let is_silent = reported.as_ref().is_none_or(|it| it.fault == Some(Fault::Unreachable));
        let mut evidence = Evidence { last_ack, ..reported.unwrap_or_default() };
        // On a lossy link, probes can time out while heartbeats or forwarded pushes get responses.
        let forwards = || {
            metrics.current_leader != Some(self.me)
                && self.peers.has_just_responded(id, &member.address, Lane::Log)
        };
        if is_silent {
            evidence.fault = (!evidence.is_alive() && !forwards())
                .then(|| self.peers.why_silent(&member.address));
        }
        evidence
    }

    /// How long a member has not responded to this leader; `None`: it responds.
    pub(in crate::raft) fn down_for(&self, id: u64) -> Option<Duration> {
        self.history.lock().silent_since(id).map(|at| Instant::from_std(at).elapsed())
    }
}
