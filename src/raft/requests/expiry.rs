//! Expires groups and evicts writers through log entries of the leader, so that no replica acts on its
//! own clock or memory.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::proposer::Proposer;
use crate::group::change::Change;
use crate::limits::EXPIRED_AT_ONCE;
use crate::raft::leader::view::Leader;
use crate::raft::peers::core::Core;
use crate::raft::runtime::blocking;
use crate::time::clock::UnixNanos;

const INTERVAL: Duration = Duration::from_millis(250);
/// In baselines.
const EVICTED_AT_ONCE: u32 = 4000;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Proposes the expiry of groups while this replica is the leader.
pub(in crate::raft) async fn run(core: Arc<Core>, proposer: Proposer) {
    let mut ticks = core.ticks.every(INTERVAL);
    loop {
        while let Some(change) = eviction(&core)
            && proposer.propose_internal(change, Instant::now() + PROPOSE_TIMEOUT).await.is_ok()
            && due(&core).is_none()
        {}
        let Some(until) = due(&core) else {
            let mut applied = core.machine.applied();
            let last = core.machine.last_applied().index_and_term().0;
            let next_entry = async { applied.wait_for(|it| *it > Some(last)).await.is_ok() };
            tokio::select! {
                biased;
                _tick = ticks.tick() => {}
                // New writers can fill a small memory between two ticks.
                true = next_entry, if percent_full(&core).is_some() => sleep(INTERVAL / 25).await,
            }
            continue;
        };
        let room = core.capacity().for_entries();
        let most = || core.machine.with_store(|it| it.expirable(until, EXPIRED_AT_ONCE, room));
        let change = Change::Expire { until, most: blocking::in_place(most).unwrap_or(1) };
        let result = proposer.propose_internal(change, Instant::now() + PROPOSE_TIMEOUT).await;
        // Work off a backlog at once; otherwise pause, so that several expiries share an entry.
        if result.is_err() || !is_due(&core, until) {
            ticks.tick().await;
        }
    }
}

/// How full the memory is, if this replica leads, and baselines take more than an eighth of it.
fn percent_full(core: &Core) -> Option<u64> {
    let capacity = matches!(core.current(), Leader::Local(_)).then(|| core.capacity())?;
    (capacity.state.writers > capacity.total() / 8).then(|| capacity.percent())
}

/// The change that frees baselines, if memory is short. Writers that are probably gone go before the alert
/// on memory fires, and the others before pushes are rejected.
fn eviction(core: &Core) -> Option<Change> {
    let idle = match percent_full(core)? {
        ..75 => return None,
        75..90 => Duration::from_hours(24),
        90.. => Duration::ZERO,
    };
    let until = core.time_lower_bound()?.minus(idle);
    let is_due = || core.machine.with_store(|it| it.evictable_writer(until).is_some());
    blocking::in_place(is_due)?.then_some(Change::EvictWriters { until, most: EVICTED_AT_ONCE })
}

/// Whether any group has expired by `now`.
fn is_due(core: &Core, now: UnixNanos) -> bool {
    core.machine.next_deadline().is_some_and(|at| at <= now)
}

/// The agreed time, if this replica is the leader and a group has expired.
fn due(core: &Core) -> Option<UnixNanos> {
    let now = core.time_lower_bound().filter(|now| is_due(core, *now))?;
    matches!(core.current(), Leader::Local(_)).then_some(now)
}
