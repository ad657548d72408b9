//! The health of the other members, as the peer table has it.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use crate::pb::v1;
use crate::raft::timings::{REACHABLE_AFTER_FAILURE, REACHABLE_FOR};
use crate::raft::transport::CallError;
use crate::raft::types::Membership;
use crate::storage::Known;
use crate::time::clock::UnixNanos;

use super::member::{Asked, MemberHealth, Report};
use super::table::PeerTable;

/// Clocks that differ by at most this much agree, and a smaller clock step is ignored.
pub(super) const CLOSE: Duration = Duration::from_secs(1);

pub(super) fn distance(a: UnixNanos, b: UnixNanos) -> Duration {
    a.since(b).max(b.since(a))
}

impl PeerTable {
    /// Forgets all members but for their stored durable indexes, before Raft starts.
    pub(in crate::raft) fn reset_members(&self, known: &Known) {
        let health = |index| MemberHealth { known_index: index, ..MemberHealth::default() };
        self.lock().members = known.iter().map(|(id, index)| (*id, health(*index))).collect();
    }

    /// An empty membership only means that Raft has not reported one yet.
    pub(super) fn retain_members(&self, membership: &Membership) {
        if membership.nodes().next().is_some() {
            self.lock().members.retain(|id, _| membership.get_node(id).is_some());
        }
    }

    pub(super) fn record_member(
        &self,
        id: u64,
        name: &str,
        asked: Asked,
        answer: Result<v1::IdentifyResponse, CallError>,
        committed: u64,
    ) {
        let mut entries = self.lock();
        let health = entries.members.entry(id).or_default();
        let was_reachable = health.last.is_some() && health.failure.is_none();
        health.record(asked, answer, committed);
        match &health.failure {
            Some(err) if was_reachable => {
                tracing::warn!(replica = name, err, "a replica does not answer");
            }
            None if !was_reachable => tracing::info!(replica = name, "a replica answers"),
            _ => {}
        }
    }

    /// A member's response if it is recent, else why there is none.
    pub(in crate::raft) fn report(&self, node: u64) -> Result<v1::IdentifyResponse, String> {
        let entries = self.lock();
        let health = entries.members.get(&node);
        let failure = health.and_then(|health| health.failure.clone());
        let limit = if failure.is_some() { REACHABLE_AFTER_FAILURE } else { REACHABLE_FOR };
        let last = health.and_then(|health| health.last.as_ref());
        match last.filter(|report| report.at.elapsed() < limit) {
            Some(report) => Ok(report.answer.clone()),
            None => Err(failure.unwrap_or_else(|| "not asked yet".to_owned())),
        }
    }

    /// Since when a member does not answer, or rejects the leader's entries.
    pub(in crate::raft) fn hindered_since(&self, node: u64) -> Option<Instant> {
        self.lock().members.get(&node)?.hindered_since
    }

    /// For how long a leader has committed nothing although something waits, and whether its commits are slow.
    pub(in crate::raft) fn stall_at(&self, leader: u64) -> (Duration, bool) {
        let report = self.report(leader).unwrap_or_default();
        (Duration::from_millis(report.uncommitted_ms.into()), report.commits_slowly)
    }

    /// The members that just had this replica's state at the same index.
    pub(in crate::raft) fn agreeing(&self) -> BTreeSet<u64> {
        self.compared(true)
    }

    /// Those that had another one.
    pub(in crate::raft) fn differing(&self) -> BTreeSet<u64> {
        self.compared(false)
    }

    fn compared(&self, agrees: bool) -> BTreeSet<u64> {
        let fits = |report: &Report| {
            report.answer.agrees == Some(agrees) && report.at.elapsed() < REACHABLE_FOR
        };
        let entries = self.lock();
        let found = entries.members.iter().filter(|(_, m)| m.last.as_ref().is_some_and(fits));
        found.map(|(node, _)| *node).collect()
    }

    /// Whether a member has too little free disk space for pushes.
    pub(in crate::raft) fn is_full(&self, node: u64) -> bool {
        self.report(node).is_ok_and(|report| report.disk_full)
    }

    /// The newest log format that a member supports, by its last response of any age.
    pub(in crate::raft) fn batch_format_max(&self, node: u64) -> Option<u32> {
        Some(self.lock().members.get(&node)?.last.as_ref()?.answer.batch_format_max)
    }

    /// Whether some member has reported that it does not support this format.
    pub(in crate::raft) fn knows_of_format_below(&self, format: u32) -> bool {
        let entries = self.lock();
        let mut reports = entries.members.values().flat_map(|member| &member.last);
        reports.any(|last| last.answer.batch_format_max < format)
    }

    /// Since when a member runs its version, as it reported last.
    pub(in crate::raft) fn upgraded_at(&self, node: u64) -> Option<UnixNanos> {
        self.lock().members.get(&node)?.last.as_ref()?.answer.upgraded_at_nanos.map(UnixNanos)
    }

    /// The latest such time of any member.
    pub(in crate::raft) fn latest_upgrade(&self) -> Option<UnixNanos> {
        let entries = self.lock();
        let reports = entries.members.values().flat_map(|member| &member.last);
        reports.filter_map(|last| last.answer.upgraded_at_nanos).max().map(UnixNanos)
    }

    /// What a member's clock shows at least and at most while this replica's shows `own`, extrapolated from
    /// its last response. `None` if this replica's clock has stepped since: the member's may have, too.
    pub(super) fn clock(&self, node: u64, own: UnixNanos) -> Option<(UnixNanos, UnixNanos)> {
        let entries = self.lock();
        let Report { asked, at, answer } = entries.members.get(&node)?.last.as_ref()?;
        let (reported, elapsed) = (UnixNanos(answer.clock_nanos?), asked.at.elapsed());
        let is_steady = distance(asked.wall_clock.plus(elapsed), own) <= CLOSE;
        is_steady.then(|| (reported.plus(at.elapsed()), reported.plus(elapsed)))
    }

    /// Why a member rejects pushes from clients, if it does.
    pub(in crate::raft) fn refuses(&self, node: u64) -> Option<&'static str> {
        let report = self.report(node).ok()?;
        let full = report.disk_full.then_some("its disk is nearly full");
        full.or_else(|| report.unaudited.then_some("it cannot write its audit log"))
    }

    /// Whether a member accepts requests and has free disk space.
    pub(in crate::raft) fn has_room(&self, node: u64) -> bool {
        self.report(node).is_ok_and(|it| it.ready && !it.disk_short && !it.unaudited)
    }

    /// The highest index that is known to be durable on `node` and committed.
    pub(in crate::raft) fn known_index(&self, node: u64) -> u64 {
        self.lock().members.get(&node).map_or(0, |member| member.known_index)
    }

    /// The same for all members.
    pub(in crate::raft) fn known_indexes(&self) -> Known {
        self.lock().members.iter().map(|(id, member)| (*id, member.known_index)).collect()
    }
}
