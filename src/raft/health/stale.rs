//! Readiness for stale reads, which keeps a survivor in service while its cluster has no quorum.
//!
//! Rollouts wait for readiness, so the exception is narrow. A replica only knows the age of its state once
//! it has caught up with a leader in this process: one that was restarted, is fenced or has no state is
//! not ready. Nor is one that lags behind while it reaches a quorum, because the others serve then.

use std::time::Duration;

use crate::raft::error::Unavailable;
use crate::raft::replica::Replica;
use crate::telemetry::Trouble;

use super::ready::{Health, check};
use super::troubles;

/// The checks that a stale read does not depend on.
const WAIVED: [&str; 4] = ["leader", "caught-up", "disk", "audit"];

impl Replica {
    /// Like [`Replica::health`], but without a quorum the replica stays ready while its state is at most
    /// `max` old.
    pub(crate) fn health_for_stale_reads(&self, max: Duration) -> Health {
        let mut health = self.health();
        let Ok(running) = self.running() else { return health };
        if health.ready.iter().all(|check| check.ok) {
            return health;
        }
        let found = troubles(&running, None, &self.state());
        let has = |trouble| found.iter().any(|finding| finding.trouble == trouble);
        if !has(Trouble::NoQuorum) || has(Trouble::Disagrees) {
            return health;
        }
        let staleness = match running.staleness() {
            Some(age) if age <= max => {
                Ok(format!("no quorum; the state is at most {} s old", age.as_secs() + 1))
            }
            age => Err(format!("no quorum; {}", Unavailable::TooStale { age, max })),
        };
        health.ready.retain(|check| !WAIVED.contains(&check.name));
        health.ready.push(check("staleness", staleness));
        health
    }
}
