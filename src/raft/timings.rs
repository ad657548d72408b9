//! Every interval and timeout of probing, start-up and fencing. `docs/cluster.md` documents the waits.

use std::time::Duration;

/// Between two probes while Raft does not run.
pub(super) const DISCOVERY_INTERVAL: Duration = Duration::from_millis(250);
/// Between two probes while Raft runs.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Between two probes while a request waits for their result.
pub(super) const HURRIED_INTERVAL: Duration = Duration::from_millis(50);
/// For a probe while Raft runs: below the interval, so that probes do not overlap.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_millis(800);
/// For each round trip of a probe on a new connection.
pub(super) const ROUND_TRIP_TIMEOUT: Duration = Duration::from_millis(500);
/// A healthy replica resolves names, compares logs and stores its peers' indexes in one of so many probes.
pub(super) const FULL_PROBE_EVERY: u64 = 5;

/// A member whose last response is older is unreachable.
pub(super) const REACHABLE_FOR: Duration = Duration::from_millis(2500);
/// The same if its last probe failed.
pub(super) const REACHABLE_AFTER_FAILURE: Duration = Duration::from_secs(1);
/// A foreign replica is reported for this long after the last contact.
pub(super) const FOREIGN_FOR: Duration = Duration::from_secs(15);

/// Within this time every replica that knows an address has probed it.
pub(super) const CALL_WAIT: Duration = Duration::from_secs(3);
/// How long a replica waits for a peer that does not answer, where that peer could take precedence.
pub(super) const SILENCE_WAIT: Duration = Duration::from_secs(10);

/// A cluster has a leader if a quorum followed one within this time.
pub(super) const LEADER_WITHIN: Duration = Duration::from_secs(5);
/// A leader's word counts against a log only if a quorum followed it within this time.
pub(super) const CURRENT_LEADER_WITHIN: Duration = Duration::from_secs(1);

/// Between two requests to join.
pub(super) const JOIN_INTERVAL: Duration = Duration::from_millis(500);
/// For one request to join, or to change the wanted number of voters.
pub(super) const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// A joining replica gives up on a cluster of which no member has answered for this long.
pub(super) const JOIN_GIVE_UP: Duration = Duration::from_secs(30);
/// A removed replica rejoins after this time. Scaling down stops it before that.
pub(super) const REJOIN_AFTER: Duration = Duration::from_mins(5);
