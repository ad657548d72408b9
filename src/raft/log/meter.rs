//! Counts the bytes written to the log.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::telemetry::Metrics;

/// Bytes written to the log by this process, plus those not covered by a snapshot when it started.
#[derive(Debug, Default)]
pub(in crate::raft) struct LogMeter {
    bytes: AtomicU64,
}

impl LogMeter {
    pub(in crate::raft) fn set_initial(&self, bytes: u64) {
        self.bytes.store(bytes, Ordering::Relaxed);
    }

    pub(in crate::raft) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// The callback that the log runs after each fsync, with its duration, records and bytes.
    pub(in crate::raft) fn observer(
        self: &Arc<Self>,
        metrics: &Metrics,
    ) -> Box<dyn Fn(Duration, usize, usize) + Send + Sync> {
        let (meter, metrics) = (Arc::clone(self), metrics.clone());
        Box::new(move |took, records, bytes| {
            meter.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
            metrics.observe_log_fsync(took);
            if records > 0 {
                metrics.observe_log_append(records);
            }
        })
    }
}
