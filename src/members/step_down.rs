//! A leader that cannot do its work transfers leadership to a voter that can, so that one disk or
//! one replica's links do not stop all pushes.

use std::sync::Arc;
use std::time::Duration;

use super::transfer::{Cause, LeaderTransfer};
use crate::peers::MONITOR_INTERVAL;
use crate::quorum::Evidence;
use crate::raft::DiskSpace;

/// Pause after an attempt, whether or not it succeeded.
const PAUSE: Duration = Duration::from_secs(5);
/// How much later the other voters may report a stall that began on all of them together.
const REPORT_DELAY: Duration = Duration::from_secs(2);

/// Watches the leader's disk and links.
pub(crate) async fn run(transfer: Arc<LeaderTransfer>, space: Arc<DiskSpace>) {
    let LeaderTransfer { raft, observer, table, .. } = &*transfer;
    let mut ticks = raft.ticks.every(MONITOR_INTERVAL);
    let mut waited = Duration::ZERO;
    loop {
        ticks.tick().await;
        let status = raft.status();
        if !status.is_leader() {
            waited = Duration::ZERO;
            continue;
        }
        let quorum = observer.quorum(&status);
        let better =
            transfer.successor(&status, &quorum, |it| quorum.reason_to_step_down(it).is_some());
        let fault = better.and_then(|id| quorum.reason_to_step_down(quorum.member(id)?));
        waited = if fault.is_some() { waited + MONITOR_INTERVAL } else { Duration::ZERO };
        let has_space = |it: &Evidence| table.can_accept_pushes(it.id) && quorum.can_take_over(it);
        let due = better.zip(fault).filter(|_| waited > REPORT_DELAY);
        let (successor, cause) = if let Some((successor, fault)) = due {
            tracing::warn!(cause = fault.text(), "cannot lead; transferring leadership");
            (successor, Cause::Fault)
        } else if let Some(successor) =
            space.is_low().then(|| transfer.successor(&status, &quorum, has_space)).flatten()
        {
            tracing::warn!(free = space.free(), "low on disk space; transferring leadership");
            (successor, Cause::Disk)
        } else {
            continue;
        };
        if let Err(err) = transfer.transfer_to(successor, cause).await {
            tracing::warn!(err = %err, "leadership transfer failed");
        }
        tokio::time::sleep(PAUSE).await;
    }
}
