//! The limits on single jobs, as the leader resolves them for the jobs of one log entry.

use std::collections::BTreeMap;

use crate::pb::v1;

/// The most series or groups that a job may have.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct JobLimit {
    /// 0 means unlimited.
    pub(crate) max: u64,
    /// The job pattern of the rule that sets the limit; `None` if the flag does.
    pub(crate) rule: Option<String>,
}

/// The limits of one job.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct JobQuota {
    pub(crate) groups: JobLimit,
    pub(crate) series: JobLimit,
}

/// The limits of the jobs that a log entry can grow. Other jobs are unlimited.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct JobLimits(pub(super) BTreeMap<String, JobQuota>);

impl JobLimits {
    pub(crate) fn get(&self, job: &str) -> Option<&JobQuota> {
        self.0.get(job)
    }

    pub(super) fn to_pb(&self) -> v1::JobLimits {
        let quota = |(job, JobQuota { groups, series }): (&String, &JobQuota)| v1::JobQuota {
            job: job.clone(),
            groups_max: groups.max,
            groups_rule: groups.rule.clone(),
            series_max: series.max,
            series_rule: series.rule.clone(),
        };
        v1::JobLimits { jobs: self.0.iter().map(quota).collect() }
    }

    pub(super) fn from_pb(pb: v1::JobLimits) -> JobLimits {
        let quota = |pb: v1::JobQuota| {
            let groups = JobLimit { max: pb.groups_max, rule: pb.groups_rule };
            let series = JobLimit { max: pb.series_max, rule: pb.series_rule };
            (pb.job, JobQuota { groups, series })
        };
        JobLimits(pb.jobs.into_iter().map(quota).collect())
    }
}
