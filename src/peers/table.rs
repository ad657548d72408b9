//! The last report of each member of the running Raft.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::links::Links;
use super::member::{MemberHealth, ProbeTime, Report};
use super::timings::REACHABLE_FOR;
use super::transport::CallError;
use super::uptime::{PeerUptime, Uptime};
use crate::pb::v1;
use crate::quorum::{Evidence, Fault};
use crate::storage::PeerDurableIndexes;
use crate::time::clock::UnixNanos;

/// Clocks that differ by at most this much agree, and a smaller clock step is ignored.
pub(crate) const CLOCK_TOLERANCE: Duration = Duration::from_secs(1);

/// The absolute difference between two times.
pub(crate) fn distance(a: UnixNanos, b: UnixNanos) -> Duration {
    a.since(b).max(b.since(a))
}

/// What this replica knows of the other members.
#[derive(Default)]
pub(crate) struct PeerTable {
    /// By node id.
    members: Mutex<BTreeMap<u64, MemberHealth>>,
    probe_request: Notify,
    pub(crate) links: Links,
    pub(crate) uptime: Uptime,
}

impl PeerTable {
    /// Records the uptime in a member's response, which must have just arrived.
    pub(crate) fn record_uptime(&self, node: u64, response: &v1::IdentifyResponse) {
        let (process, at) = (response.process, Instant::now());
        let uptime = response.uptime_ms.map(|ms| PeerUptime { process, ms, at });
        self.members.lock().entry(node).or_default().uptime = uptime;
    }

    /// The deadlines on a member's clock; `None` if it has not reported its uptime.
    pub(crate) fn deadlines_for(
        &self,
        node: u64,
        deadlines: impl Iterator<Item = Instant>,
    ) -> Option<v1::ProposeDeadlines> {
        let uptime = self.members.lock().get(&node)?.uptime?;
        let uptime_ms = deadlines.map(|deadline| uptime.ms_at(deadline)).collect();
        Some(v1::ProposeDeadlines { process: uptime.process, uptime_ms })
    }

    /// Requests that the next round of probes starts early.
    pub(crate) fn request_probe(&self) {
        self.probe_request.notify_one();
    }

    pub(crate) async fn probe_requested(&self) {
        self.probe_request.notified().await;
    }

    /// Resets the member records to their persisted durable indexes and memory limits.
    /// Called before Raft starts.
    pub(crate) fn reset_members(&self, known: &PeerDurableIndexes, limits: &[(u64, u64)]) {
        let health = |index| MemberHealth { known_index: index, ..MemberHealth::default() };
        let mut members = self.members.lock();
        *members = known.iter().map(|(id, index)| (*id, health(*index))).collect();
        for (id, limit) in limits {
            members.entry(*id).or_default().memory_limit = Some(*limit);
        }
    }

    /// The node id and the last reported memory limit of each member that has one.
    pub(crate) fn memory_limits(&self) -> Vec<(u64, u64)> {
        self.members.lock().iter().filter_map(|(id, it)| Some((*id, it.memory_limit?))).collect()
    }

    /// A member's last reported memory limit, and its measured capacity if that is recent.
    pub(crate) fn memory_of(&self, node: u64) -> (Option<u64>, Option<u64>) {
        let members = self.members.lock();
        let Some(member) = members.get(&node) else { return (None, None) };
        (member.memory_limit, member.recent().and_then(|it| it.measured_capacity))
    }

    /// Drops the records of removed members.
    pub(crate) fn retain_members(&self, is_member: impl Fn(u64) -> bool) {
        self.members.lock().retain(|id, _| is_member(*id));
    }

    /// Records the result of probing a member, and logs changes of its reachability.
    pub(crate) fn record_member(
        &self,
        id: u64,
        name: &str,
        sent: ProbeTime,
        response: Result<v1::IdentifyResponse, CallError>,
        committed: u64,
    ) {
        let mut members = self.members.lock();
        let health = members.entry(id).or_default();
        let was_reachable = health.last.is_some() && health.failure.is_none();
        health.record(sent, response, committed);
        match &health.failure {
            Some(err) if was_reachable => {
                tracing::warn!(replica = name, %err, "replica is unreachable");
            }
            None if !was_reachable => tracing::info!(replica = name, "replica is reachable"),
            _ => {}
        }
    }

    /// A member's last probe response if it is recent, or else the reason why there is none.
    pub(crate) fn report(&self, node: u64) -> Result<v1::IdentifyResponse, String> {
        let members = self.members.lock();
        let health = members.get(&node);
        let failure = health.and_then(|health| health.failure.as_ref());
        let recent = health.and_then(MemberHealth::recent).cloned();
        recent
            .ok_or_else(|| failure.map_or_else(|| "not probed yet".to_owned(), ToString::to_string))
    }

    /// What a member has reported. It has acknowledged the heartbeat that was sent at `acked_at`.
    pub(crate) fn evidence(&self, node: u64, acked_at: Option<Instant>) -> Option<Evidence> {
        let members = self.members.lock();
        let member = members.get(&node)?;
        let Report { sent, response, .. } = member.last.as_ref()?;
        // Only a running Raft reports a clock. One that is starting has its incarnation already.
        let has_started_since = response.clock_nanos.is_none() && acked_at > Some(sent.at);
        let fault = Fault::from_report(response).filter(|_| !has_started_since);
        Some(Evidence {
            fault: member.recent().map_or(Some(Fault::Unreachable), |_| fault),
            is_full: response.disk_full,
            is_stopping: response.stopping_since_nanos.is_some(),
            ..Evidence::default()
        })
    }

    /// Whether the recent response of any member meets this condition.
    pub(crate) fn any_reports(&self, condition: fn(&v1::IdentifyResponse) -> bool) -> bool {
        self.members.lock().values().filter_map(MemberHealth::recent).any(condition)
    }

    /// The least `large_job_bytes` in the recent responses of the members.
    pub(crate) fn large_job_bytes(&self) -> Option<u64> {
        self.members.lock().values().filter_map(|it| it.recent()?.large_job_bytes).min()
    }

    /// Whether a member has responded to a probe that was sent at `since` or later.
    pub(crate) fn has_responded_since(&self, node: u64, since: Instant) -> bool {
        let members = self.members.lock();
        let last = members.get(&node).and_then(|health| health.last.as_ref());
        last.is_some_and(|report| report.sent.at >= since)
    }

    /// Since when a member has been unreachable or unable to accept the leader's entries.
    pub(crate) fn failing_since(&self, node: u64) -> Option<Instant> {
        self.members.lock().get(&node)?.failing_since
    }

    /// The members whose state recently matched this replica's at the same log index, or else differed.
    pub(crate) fn with_agreement(&self, agrees: bool) -> BTreeSet<u64> {
        let is_match = |report: &Report| {
            report.response.agrees == Some(agrees) && report.at.elapsed() < REACHABLE_FOR
        };
        let members = self.members.lock();
        let found = members.iter().filter(|(_, m)| m.last.as_ref().is_some_and(is_match));
        found.map(|(node, _)| *node).collect()
    }

    /// Reads a member's last response, of any age.
    pub(crate) fn last<T>(&self, node: u64, read: fn(&v1::IdentifyResponse) -> T) -> Option<T> {
        Some(read(&self.members.lock().get(&node)?.last.as_ref()?.response))
    }

    /// Reads the last response of each member that has responded.
    pub(crate) fn all_last<T>(&self, read: fn(&v1::IdentifyResponse) -> T) -> Vec<T> {
        self.members.lock().values().flat_map(|it| &it.last).map(|it| read(&it.response)).collect()
    }

    /// Lower and upper bounds on a member's clock, extrapolated from its last response, when this
    /// replica's shows `now`. `None` if the local clock has stepped since: the member's may have, too.
    pub(crate) fn clock_bounds(&self, node: u64, now: UnixNanos) -> Option<(UnixNanos, UnixNanos)> {
        let members = self.members.lock();
        let Report { sent, at, response } = members.get(&node)?.last.as_ref()?;
        let reported = UnixNanos(response.clock_nanos?);
        let elapsed = sent.at.elapsed();
        let is_steady = distance(sent.wall_clock.plus(elapsed), now) <= CLOCK_TOLERANCE;
        is_steady.then(|| (reported.plus(at.elapsed()), reported.plus(elapsed)))
    }

    /// Why a member rejects pushes from clients, if it does.
    pub(crate) fn push_reject_reason(&self, node: u64) -> Option<&'static str> {
        let report = self.report(node).ok()?;
        let full = report.disk_full.then_some("its disk is nearly full");
        full.or_else(|| report.unaudited.then_some("it cannot write its audit log"))
    }

    /// Whether a member is ready, has enough free disk space, and can write its audit log.
    pub(crate) fn can_accept_pushes(&self, node: u64) -> bool {
        self.report(node).is_ok_and(|it| it.ready && !it.disk_short && !it.unaudited)
    }

    /// The highest index that is known to be durable on `node` and committed.
    pub(crate) fn known_index(&self, node: u64) -> u64 {
        self.members.lock().get(&node).map_or(0, |member| member.known_index)
    }

    /// The durable and committed index of each member.
    pub(crate) fn known_indexes(&self) -> PeerDurableIndexes {
        self.members.lock().iter().map(|(id, member)| (*id, member.known_index)).collect()
    }
}
