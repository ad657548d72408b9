//! Reads the state of a running replica, linearizably or within a staleness limit.

use std::time::Duration;

use tokio::time::Instant;

use super::running::Running;
use crate::group::View;
use crate::instrument::fault_injection::{self, Bug};
use crate::raft::{ReadIndex, Unavailable};
use crate::telemetry::trace::Span;

/// How fresh a read has to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Consistency {
    /// Not older than any change acknowledged before the read began.
    Linearizable,
    /// The local state, if it is at most this old.
    Stale(Duration),
}

/// The result of a read: an immutable view of the state, and its position in the log.
pub(crate) struct ReadResult {
    pub(crate) view: View,
    /// The last log index applied to the view.
    pub(crate) index: u64,
    /// The term of the leader that confirmed the read; for a stale read, the latest known term.
    pub(crate) term: u64,
    /// Upper bound on the age of a stale read; `None`: the read is linearizable.
    pub(crate) age: Option<Duration>,
}

/// Reads the state with the requested consistency.
pub(super) async fn read(
    running: &Running,
    consistency: Consistency,
    deadline: Instant,
) -> Result<ReadResult, Unavailable> {
    let Consistency::Stale(max) = consistency else {
        return read_local(running, catch_up(running, deadline).await?, None);
    };
    let age = running.raft.staleness();
    if age.is_some_and(|age| age <= max) {
        return read_local(running, running.raft.status().term, age);
    }
    // The limit may be shorter than the time between two heartbeats of a healthy leader.
    let started = Instant::now();
    let timeout = running.raft.timing.election;
    if age.is_some_and(|age| may_have_healthy_leader(age, timeout))
        && let Ok(term) = catch_up(running, deadline.min(started + timeout)).await
    {
        return read_local(running, term, Some(Duration::ZERO));
    }
    Err(Unavailable::TooStale { age, max })
}

/// A stale read of age 0. Waits for the leader only briefly, and not at all if the leader is silent.
pub(super) async fn refresh(running: &Running, deadline: Instant) -> Option<ReadResult> {
    let timeout = running.raft.timing.election;
    running.raft.leaderless_for().filter(|silence| may_have_healthy_leader(*silence, timeout))?;
    let term = catch_up(running, deadline.min(Instant::now() + 4 * timeout)).await.ok()?;
    read_local(running, term, Some(Duration::ZERO)).ok()
}

/// Whether a state of this age is normal under an idle leader. A heartbeat reports the quorum of the
/// one before, so the age reaches two idle intervals, up to an election timeout, plus any delay.
fn may_have_healthy_leader(age: Duration, election_timeout: Duration) -> bool {
    age <= 2 * election_timeout
}

/// Waits until this replica has applied every acknowledged change, and returns the leader's term.
async fn catch_up(running: &Running, deadline: Instant) -> Result<u64, Unavailable> {
    // Injected bug: read the local state without asking the leader.
    if fault_injection::bug(Bug::LocalRead) {
        return Ok(running.raft.status().term);
    }
    let ReadIndex { index, term } = running.engine.reader.read_index(deadline).await?;
    running.health.outcomes.record_read();
    let span = Span::child_of_current("wait for apply");
    span.set_log_id(index, term);
    span.end(running.raft.wait_for_applied(index, deadline).await)?;
    Ok(term)
}

fn read_local(
    running: &Running,
    term: u64,
    age: Option<Duration>,
) -> Result<ReadResult, Unavailable> {
    let (view, last_applied) =
        running.raft.machine.view_at().ok_or_else(Unavailable::installing)?;
    Ok(ReadResult { view, index: last_applied.index().unwrap_or(0), term, age })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_asked_while_an_idle_heartbeat_is_slightly_late() {
        let ms = Duration::from_millis;
        let (idle_interval, election_timeout) = (ms(100), ms(200));
        assert!(may_have_healthy_leader(2 * idle_interval + ms(80), election_timeout));
        assert!(!may_have_healthy_leader(ms(1000), election_timeout));
    }
}
