//! A replica's resource usage returns to its level before the faults.

use super::case::Case;
use super::{Finding, Usage};

pub(super) const NAME: &str = "resources";

/// Allocators retain memory, caches fill, and the workload leaves groups behind.
const RSS_FACTOR: u64 = 2;
const RSS_MORE: u64 = 96 << 20;
/// Allows for short-lived scrape and peer connections.
const FDS_MORE: u64 = 24;
/// A replica keeps the blocking threads that it has used within 10 s.
const THREADS_MORE: u64 = 128;
/// The log is kept for two snapshots, each due after 16 MiB and slow to build, and is deleted in
/// 32 MiB files.
const LOG_MORE: u64 = 128 << 20;

pub(super) fn check(case: &Case<'_>) -> Finding {
    if case.evidence.resources.is_empty() {
        return Finding::Skipped("not measured".to_owned());
    }
    for used in &case.evidence.resources {
        let mut most = allowed(used.before);
        // After a runaway job, a replica may retain memory up to its limit, which `memory` checks.
        if case.evidence.runaway.is_some() {
            most.rss_bytes = u64::MAX;
        }
        let now = used.after;
        let pairs = [
            ("bytes of memory", now.rss_bytes, most.rss_bytes),
            ("descriptors", now.fds, most.fds),
            ("threads", now.threads, most.threads),
            ("bytes of log", now.log_bytes, most.log_bytes),
        ];
        if let Some((what, now, most)) = pairs.into_iter().find(|(_, now, most)| now > most) {
            let name = &used.replica;
            return Finding::Fail(format!("{name} has {now} {what}, more than {most}"));
        }
    }
    Finding::Pass
}

impl Usage {
    pub(crate) fn has_few_more_threads_than(self, before: Usage) -> bool {
        self.threads <= allowed(before).threads
    }
}

fn allowed(before: Usage) -> Usage {
    Usage {
        rss_bytes: before.rss_bytes * RSS_FACTOR + RSS_MORE,
        fds: before.fds + FDS_MORE,
        threads: before.threads + THREADS_MORE,
        log_bytes: before.log_bytes + LOG_MORE,
    }
}
