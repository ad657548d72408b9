//! Enforces the limits that a log entry carries: those on single jobs, and those that all jobs share.

use crate::exposition::goquote::quote;
use crate::group::change::{BatchHeader, JobLimit};
use crate::group::check::Growth;
use crate::group::model::{Claim, Shared, shorten};
use crate::group::state::GroupStore;
use crate::limits::USAGE_NAME_BYTES_MAX;

impl GroupStore {
    /// Returns an error text if `growth` exceeds a limit. What does not grow passes even above a limit.
    pub(super) fn exceeded_limit(
        &self,
        BatchHeader { limits, .. }: BatchHeader,
        growth: &Growth<'_>,
    ) -> Option<String> {
        let exceeded = |(limit, max): (Shared, u64)| {
            let (delta, unit) = match limit {
                Shared::Groups => (growth.groups, "groups"),
                Shared::Series => (growth.series, "series"),
                _ => (growth.bytes, "bytes"),
            };
            let used = self.totals.of(limit);
            let margin = max.checked_div(limits.margin_parts).unwrap_or(0);
            let count = delta.exceeding(used, max - margin)?;
            let update = growth.update();
            let held = self.jobs.held(growth.job, limit, used, update);
            let claim = Claim { held, growth: count - used, update };
            // Other files can shrink a volume below what is stored. Small jobs then share one margin.
            let is_small = |bytes| bytes <= margin / 3;
            let own = self.jobs.get(growth.job).map_or(0, |job| job.bytes) + claim.growth;
            let used = if limit == Shared::Volume && used > max && is_small(own) {
                let small = self.jobs.iter().map(|job| job.bytes).filter(|it| is_small(*it));
                let mut counted = small.take_while(|_| update.is_none());
                let add = |sum: u64, bytes| Some(sum + bytes).filter(|sum| *sum <= max);
                counted.try_fold(max - margin, add).unwrap_or(max)
            } else {
                used
            };
            (!claim.fits(used, max, margin)).then(|| describe(limit, unit, count, max))
        };
        self.exceeded_job_limit(growth).or_else(|| limits.list().find_map(exceeded))
    }

    /// Returns an error text if `growth` exceeds a limit that the current entry has for its job.
    fn exceeded_job_limit(&self, growth: &Growth<'_>) -> Option<String> {
        let quota = self.job_limits.as_ref()?.get(growth.job)?;
        let usage = self.jobs.get(growth.job);
        let (groups, series) = usage.map_or((0, 0), |job| (job.groups, job.series));
        let checks = [
            ("groups", groups, growth.groups, &quota.groups),
            ("series", series, growth.series, &quota.series),
        ];
        checks.into_iter().find_map(|(what, current, delta, limit)| {
            let JobLimit { max, rule } = limit;
            let count = delta.exceeding(current, *max)?;
            let source = match rule {
                Some(rule) => format!("the rule for {} in --limits.config.file", quoted(rule)),
                None => format!("--limits.{what}-per-job"),
            };
            Some(format!(
                "{count} {what} would be more than the limit of {max} for the job {}, which has \
                 {current} ({source})",
                quoted(growth.job)
            ))
        })
    }
}

fn quoted(name: &str) -> String {
    quote(shorten(name, USAGE_NAME_BYTES_MAX).as_bytes())
}

/// Outcomes are part of the digest, so released formats fix the text for a flag that is exceeded.
fn describe(limit: Shared, unit: &str, count: u64, max: u64) -> String {
    let source = match limit {
        Shared::Volume => "the data volume, less --limits.disk-free-bytes".to_owned(),
        _ => format!("--limits.{}", limit.name()),
    };
    if count > max {
        return format!("{count} {unit} would be more than the limit of {max} ({source})");
    }
    format!(
        "{count} {unit} would be too near the limit of {max} ({source}); the rest is kept for \
         small jobs that exist, see `quorumgate ctl usage`"
    )
}
