//! The replicas' flags and the timeouts of a run.

use std::time::Duration;

use crate::checkers::Guarantee;
use crate::nemesis::Fault;
use crate::schedule::Schedule;
use crate::workload::{Kind, WRITER_RETENTION};

/// Entries between snapshots; few, so that logs are compacted often and a returning replica needs one.
const SNAPSHOT_ENTRIES: u32 = 50;

/// The request timeouts of a run.
pub(super) struct Timeouts {
    pub(super) replica: Duration,
    /// Longer than a replica's timeout and its 250 ms of grace together.
    pub(super) client: Duration,
}

pub(super) fn timeouts(schedule: &Schedule, kind: Kind) -> Timeouts {
    let (replica, client) = match kind {
        _ if schedule.audited => (10_000, 11_000),
        // Four times the longest election timer.
        _ if schedule.guarantee() == Some(Guarantee::Failover) => (2000, 3000),
        // Scrapes include the runaway job.
        _ if !memory_limits(schedule).is_empty() => (4000, 5000),
        Kind::Large => (4000, 5000),
        _ => (600, 1500),
    };
    Timeouts { replica: Duration::from_millis(replica), client: Duration::from_millis(client) }
}

/// Each replica's memory limit in bytes, if the run has a runaway job.
pub(super) fn memory_limits(schedule: &Schedule) -> Vec<u64> {
    let (first_mib, others_mib) = match schedule.guarantee() {
        Some(Guarantee::Memory { first_mib, others_mib }) => (first_mib, others_mib),
        Some(Guarantee::Volume { .. }) => (512, 512),
        _ => return Vec::new(),
    };
    let limit = |number| if number == 0 { first_mib << 20 } else { others_mib << 20 };
    (0..schedule.replicas).map(limit).collect()
}

pub(super) fn flags(schedule: &Schedule, kind: Kind) -> Vec<String> {
    // Otherwise a replica with a runaway job would write snapshots without a pause.
    let factor = if memory_limits(schedule).is_empty() { 1 } else { 10 };
    let needs_log =
        schedule.steps.iter().any(|step| matches!(step.fault, Fault::SlowCatchUp { .. }));
    let factor = if needs_log { 100 } else { factor };
    let entries = schedule.snapshot_entries.unwrap_or(factor * SNAPSHOT_ENTRIES);
    let mut flags = vec![
        format!("--storage.snapshot-entries={entries}"),
        "--storage.snapshot-bytes=16MiB".to_owned(),
        "--limits.writer-series=10".to_owned(),
    ];
    // Forgetting an idle writer takes a log entry, and `reads` needs periods without any.
    if kind != Kind::Reads {
        flags.push(format!("--add.writer-retention={}ms", WRITER_RETENTION / 1_000_000));
    }
    if let Some(seconds @ 1..) = schedule.guarantee().map(Guarantee::election_seconds) {
        flags.push(format!("--cluster.heartbeat-interval={}s", seconds / 5));
        flags.push(format!("--cluster.election-timeout={seconds}s"));
    }
    // An audit checks what is promised for the default limits and timeouts.
    if !schedule.audited {
        let timeout = timeouts(schedule, kind).replica.as_millis();
        flags.extend([
            "--limits.disk-free-bytes=8MiB".to_owned(),
            format!("--limits.request-timeout={timeout}ms"),
            format!("--read.timeout={timeout}ms"),
            "--cluster.shutdown-delay=300ms".to_owned(),
        ]);
    }
    flags
}
