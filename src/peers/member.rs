//! The health record of one cluster member, built from probe results.

use tokio::time::Instant;

use super::timings::{REACHABLE_AFTER_FAILURE, REACHABLE_FOR};
use super::transport::CallError;
use super::uptime::PeerUptime;
use crate::pb::v1;
use crate::time::clock::UnixNanos;

/// When a probe was sent, by this replica's monotonic and wall clocks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProbeTime {
    pub(crate) at: Instant,
    pub(crate) wall_clock: UnixNanos,
}

/// A member's last probe response. `at` is when it was recorded.
#[derive(Debug, Clone)]
pub(super) struct Report {
    pub(super) sent: ProbeTime,
    pub(super) at: Instant,
    pub(super) response: v1::IdentifyResponse,
}

#[derive(Debug, Default)]
pub(super) struct MemberHealth {
    pub(super) last: Option<Report>,
    /// Why the last probe failed, if it did.
    pub(super) failure: Option<CallError>,
    /// Since when the member has been unreachable or unable to accept the leader's entries.
    pub(super) failing_since: Option<Instant>,
    /// The highest log index that is known to be committed and durable on the member.
    pub(super) known_index: u64,
    /// Its last reported memory limit, which this replica also remembers across restarts.
    pub(super) memory_limit: Option<u64>,
    pub(super) uptime: Option<PeerUptime>,
}

impl MemberHealth {
    /// The last response, unless it is so old that the member counts as unreachable.
    pub(super) fn recent(&self) -> Option<&v1::IdentifyResponse> {
        let limit = if self.failure.is_some() { REACHABLE_AFTER_FAILURE } else { REACHABLE_FOR };
        self.last.as_ref().filter(|it| it.at.elapsed() < limit).map(|it| &it.response)
    }

    /// Records a probe result. `committed` is this replica's commit index.
    pub(super) fn record(
        &mut self,
        sent: ProbeTime,
        response: Result<v1::IdentifyResponse, CallError>,
        committed: u64,
    ) {
        let now = Instant::now();
        match response {
            Ok(response) => {
                self.memory_limit = response.memory_limit;
                self.known_index = self.known_index.max(response.durable_index.min(committed));
                let is_new = self.failure.take().is_some() || self.failing_since.is_none();
                self.failing_since = match response.cannot_follow.is_empty() {
                    true => None,
                    false if is_new => Some(now),
                    false => self.failing_since,
                };
                self.last = Some(Report { sent, at: now, response });
            }
            Err(err) => {
                if self.failure.replace(err).is_none() {
                    self.failing_since = Some(self.last.as_ref().map_or(now, |last| last.at));
                }
            }
        }
    }
}
