//! What a leader knows about its followers: their acknowledgements, and who needs a snapshot.
//!
//! openraft delays a purge for as long as the entries are being sent to a member, however slow.
//! [`Followers::set_purged_index`] switches such members to a snapshot.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::Instant as _;
use parking_lot::Mutex;

use crate::raft::types::{Metrics, is_majority};

/// The quorum age that a leader reports until a quorum has acknowledged it.
pub(crate) const QUORUM_AGE_UNKNOWN: u32 = u32::MAX;

/// The state that a leader's append streams share.
#[derive(Default)]
pub(crate) struct Followers {
    /// The index up to which the log is purged, or about to be.
    purged: AtomicU64,
    /// The size of the largest append since [`Followers::take_largest_append`].
    largest_append: AtomicU64,
    /// How long each member's latest heartbeat took.
    round_trips: Mutex<BTreeMap<u64, Duration>>,
}

impl Followers {
    pub(super) fn record_round_trip(&self, id: u64, time: Duration) {
        self.round_trips.lock().insert(id, time);
    }

    /// Whether this replica is a leader that a quorum has acknowledged within `lease`. An acknowledgement
    /// is one round trip old when it arrives, and the next one takes another, so these do not count.
    pub(in crate::raft) fn has_quorum(&self, metrics: &Metrics, lease: Duration) -> bool {
        let limit = |id| lease + 2 * self.round_trips.lock().get(&id).copied().unwrap_or_default();
        let is_timely =
            |id| id == metrics.id || time_since_ack(metrics, id).is_some_and(|age| age < limit(id));
        quorum_age(metrics).is_some_and(|age| {
            age < lease || is_majority(metrics.membership_config.membership(), is_timely)
        })
    }

    pub(super) fn record_append(&self, bytes: u64) {
        self.largest_append.fetch_max(bytes, Ordering::Relaxed);
    }

    pub(in crate::raft) fn take_largest_append(&self) -> u64 {
        self.largest_append.swap(0, Ordering::Relaxed)
    }

    /// Records that the log is purged up to `index`, even if members lack some of those entries.
    pub(in crate::raft) fn set_purged_index(&self, index: u64) {
        self.purged.fetch_max(index, Ordering::Relaxed);
    }

    /// Whether a member whose log ends at `index` needs a snapshot.
    pub(super) fn needs_snapshot(&self, index: u64) -> bool {
        index < self.purged.load(Ordering::Relaxed)
    }
}

/// Time since a quorum last acknowledged this leader; `None` if none has since its election.
pub(in crate::raft) fn quorum_age(metrics: &Metrics) -> Option<Duration> {
    let acked = metrics.last_quorum_acked?;
    let is_alone = metrics.membership_config.voter_ids().eq([metrics.id]);
    Some(if is_alone { Duration::ZERO } else { acked.elapsed() })
}

/// Time since a member last acknowledged a heartbeat of this leader; `None` if it never has.
pub(in crate::raft) fn time_since_ack(metrics: &Metrics, id: u64) -> Option<Duration> {
    let acked_at = metrics.heartbeat.as_ref()?.get(&id)?.as_ref()?;
    Some(acked_at.elapsed())
}
