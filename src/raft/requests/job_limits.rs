//! Adds the leader's limits on single jobs to each log entry, so that all replicas enforce the same ones.
//!
//! They are the entry's last mutation, and cover only the jobs that the entry changes.

use std::sync::Arc;

use crate::group::change::Mutation;
use crate::group::{BatchFormat, JobLimits, JobQuota};
use crate::raft::runtime::log_throttle::LogThrottle;

/// Returns the limits that are currently configured for a job. It must not block.
pub(crate) type QuotaLookup = Arc<dyn Fn(&str) -> JobQuota + Send + Sync>;

/// Resolves the limits for the jobs of an entry.
pub(in crate::raft) struct JobLimiter {
    /// `None` if no limits are configured.
    lookup: Option<QuotaLookup>,
    log_throttle: LogThrottle,
}

impl JobLimiter {
    pub(in crate::raft) fn new(lookup: Option<QuotaLookup>) -> JobLimiter {
        JobLimiter { lookup, log_throttle: LogThrottle::default() }
    }

    /// The mutation to append to an entry; `None` if its jobs are unlimited, or its format has no limits.
    pub(super) fn for_entry(
        &self,
        format: BatchFormat,
        mutations: &[&Mutation],
    ) -> Option<Mutation> {
        let limits = JobLimits::for_entry(mutations.iter().copied(), self.lookup.as_deref()?)?;
        if limits.change.format() <= format {
            return Some(limits);
        }
        if self.log_throttle.is_due("upgrade") {
            tracing::warn!(
                log_format = format.number(),
                "limits per job are not enforced until the upgrade has ended; see `quorumgate ctl \
                 status`"
            );
        }
        None
    }
}
