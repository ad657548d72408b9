//! The main intervals and timeouts of probing, start-up and fencing.

use std::time::Duration;

/// Interval between probes while Raft is not running.
pub(crate) const DISCOVERY_INTERVAL: Duration = Duration::from_millis(250);
/// Interval between probes while Raft is running.
pub(crate) const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between probes while a request waits for their result.
pub(crate) const URGENT_PROBE_INTERVAL: Duration = Duration::from_millis(50);
/// Probe timeout while Raft is running. Below the interval, so that probes do not overlap.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_millis(800);
/// Timeout per round trip of a probe on a new connection.
pub(crate) const ROUND_TRIP_TIMEOUT: Duration = Duration::from_millis(500);
/// On every nth probe, a healthy replica resolves names, compares logs and stores peer indexes.
pub(crate) const FULL_PROBE_EVERY: u64 = 5;

/// A member is unreachable once its last response is older than this.
pub(crate) const REACHABLE_FOR: Duration = Duration::from_millis(2500);
/// Replaces `REACHABLE_FOR` for a member whose last probe failed.
pub(crate) const REACHABLE_AFTER_FAILURE: Duration = Duration::from_secs(1);
/// A replica of another cluster is reported for this long after the last contact.
pub(crate) const FOREIGN_FOR: Duration = Duration::from_secs(15);

/// Every replica that knows this replica's address probes it within this time.
pub(crate) const CALL_WAIT: Duration = Duration::from_secs(3);
/// How long a starting replica waits for an unresponsive peer that could take precedence.
pub(crate) const SILENCE_WAIT: Duration = Duration::from_secs(10);

/// A leader counts as live if a quorum has acknowledged it within this time, or four election timeouts.
pub(crate) const LEADER_WITHIN: Duration = Duration::from_secs(5);
/// A leader's report can mark a log as outdated only within this time, or one election timeout.
pub(crate) const CURRENT_LEADER_WITHIN: Duration = Duration::from_secs(1);

/// How often the progress of the disk and of the links is sampled.
pub(crate) const MONITOR_INTERVAL: Duration = Duration::from_millis(250);
/// A disk has stalled once a write or a read takes this long.
pub(crate) const DISK_TIMEOUT: Duration = Duration::from_secs(5);
/// Replaces `DISK_TIMEOUT` as the longest time without a commit, if a member has a slow disk. Starting
/// a new log file takes three fsyncs.
pub(crate) const SLOW_DISK_COMMIT_TIMEOUT: Duration = Duration::from_millis(7500);
/// Interval between the checks of a working link.
pub(crate) const LINK_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout of one link check.
pub(crate) const LINK_CHECK_TIMEOUT: Duration = Duration::from_millis(950);
/// A member lags once it takes this long to acknowledge an entry.
pub(crate) const LAG_TIMEOUT: Duration = Duration::from_secs(6);
/// Replaces `LAG_TIMEOUT` for a slow disk. An entry that starts a new log file waits for four fsyncs.
pub(crate) const SLOW_DISK_LAG_TIMEOUT: Duration = Duration::from_millis(13_500);

/// Interval between join requests.
pub(crate) const JOIN_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout of a request to join or to change the target voter count.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// A joining replica gives up when no member of the cluster has responded for this long.
pub(crate) const JOIN_GIVE_UP: Duration = Duration::from_secs(30);
/// A removed replica rejoins after this time. A scale-down stops it sooner.
pub(crate) const REJOIN_AFTER: Duration = Duration::from_mins(5);

/// The timing of leader failure detection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Timing {
    /// The interval between the leader's heartbeats.
    pub(crate) heartbeat: Duration,
    /// The election timeout. A follower starts an election after a random 1.5 to 2 times this without
    /// a heartbeat, so that followers do not all start at once.
    pub(crate) election: Duration,
}

impl Timing {
    /// How long a heartbeat keeps a follower from voting, and its acknowledgement lets the leader
    /// append. It expires before the first candidate asks for votes. No read depends on it.
    pub(crate) fn lease(self) -> Duration {
        self.election * 7 / 5
    }

    /// How long a member may be silent before the leader reports that: as long as the leader may be.
    pub(crate) fn silence(self) -> Duration {
        self.election * 2
    }

    /// The age up to which a heartbeat or its acknowledgement shows that the sender is alive. Between idle
    /// replicas, that age reaches one election timeout.
    pub(crate) fn alive_for(self) -> Duration {
        (self.election * 2).max(Duration::from_secs(2))
    }

    /// How long a ready replica may lack a leader, or lag behind it. Longer than an election.
    pub(crate) fn ready_for(self) -> Duration {
        (self.election * 4).max(Duration::from_secs(5))
    }

    /// How long the response to a heartbeat still counts.
    pub(crate) fn heartbeat_timeout(self) -> Duration {
        self.election * 4
    }
}
