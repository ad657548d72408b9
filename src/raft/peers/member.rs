//! What the probes of one member have found.

use tokio::time::Instant;

use crate::pb::v1;
use crate::raft::transport::CallError;
use crate::time::clock::UnixNanos;

/// When a member was probed, by both of this replica's clocks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Asked {
    pub(super) at: Instant,
    pub(super) wall_clock: UnixNanos,
}

/// A member's last response.
#[derive(Debug, Clone)]
pub(super) struct Report {
    pub(super) asked: Asked,
    pub(super) at: Instant,
    pub(super) answer: v1::IdentifyResponse,
}

#[derive(Debug, Default)]
pub(super) struct MemberHealth {
    pub(super) last: Option<Report>,
    /// Why its last probe failed.
    pub(super) failure: Option<String>,
    /// Since when it does not answer, or rejects the leader's entries.
    pub(super) hindered_since: Option<Instant>,
    /// The highest log index that is known to be durable there and committed.
    pub(super) known_index: u64,
}

impl MemberHealth {
    pub(super) fn record(
        &mut self,
        asked: Asked,
        answer: Result<v1::IdentifyResponse, CallError>,
        committed: u64,
    ) {
        let now = Instant::now();
        match answer {
            Ok(answer) => {
                self.known_index = self.known_index.max(answer.durable_index.min(committed));
                let is_new = self.failure.take().is_some() || self.hindered_since.is_none();
                self.hindered_since = match answer.cannot_follow.is_empty() {
                    true => None,
                    false if is_new => Some(now),
                    false => self.hindered_since,
                };
                self.last = Some(Report { asked, at: now, answer });
            }
            Err(err) => {
                if self.failure.replace(err.to_string()).is_none() {
                    self.hindered_since = Some(self.last.as_ref().map_or(now, |last| last.at));
                }
            }
        }
    }
}
