//! The configured limits per job: `--limits.config.file`, or else the `--limits.*-per-job` flags.
//!
//! The leader's limits travel in each log entry. Other replicas use theirs only for reporting.

use std::sync::Arc;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::rules::{JobRule, Rules};
use crate::group::job_pattern::JobPattern;
use crate::group::{JobLimit, JobQuota, JobUsage};
use crate::reload::Reloaded;
use crate::settings::Settings;
use crate::telemetry::Metrics;
use crate::write::QuotaLookup;

/// What a limit counts.
#[derive(Debug, Clone, Copy)]
pub(in crate::http) enum Resource {
    Groups,
    Series,
}

impl Resource {
    pub(in crate::http) const ALL: [Resource; 2] = [Resource::Groups, Resource::Series];

    /// Its key in a rule, and its value of the label `limit`.
    pub(in crate::http) fn name(self) -> &'static str {
        self.pick("groups", "series")
    }

    pub(in crate::http) fn used_by(self, job: &JobUsage) -> u64 {
        self.pick(job.groups, job.series)
    }

    fn pick<T>(self, groups: T, series: T) -> T {
        match self {
            Resource::Groups => groups,
            Resource::Series => series,
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    job: JobPattern,
    #[serde(default, deserialize_with = "count")]
    groups: Option<u64>,
    #[serde(default, deserialize_with = "count")]
    series: Option<u64>,
}

impl JobRule for Rule {
    fn job(&self) -> &JobPattern {
        &self.job
    }

    fn keys(&self) -> Vec<&'static str> {
        let is_set = |resource: &Resource| resource.pick(self.groups, self.series).is_some();
        Resource::ALL.into_iter().filter(is_set).map(Resource::name).collect()
    }

    fn error(&self) -> Option<&'static str> {
        self.groups.or(self.series).is_none().then_some("sets no limit; add `series` or `groups`")
    }
}

/// Reads a whole number, or `unlimited` as 0. `10.000` is ambiguous, so it is an error.
fn count<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    let text = String::deserialize(from)?;
    if text.trim().eq_ignore_ascii_case("unlimited") {
        return Ok(Some(0));
    }
    let hint = "expected a whole number such as 10000, or `unlimited`";
    text.trim().replace('_', "").parse().map(Some).map_err(|_| D::Error::custom(hint))
}

/// The flags and the file. Clones share the file.
#[derive(Debug, Clone, Default)]
pub(crate) struct JobLimitRules {
    groups: u64,
    series: u64,
    file: Option<Reloaded<Rules<Rule>>>,
}

impl JobLimitRules {
    /// Loads the file, if there is one, and watches it for changes.
    pub(crate) fn open(settings: &Settings, metrics: &Metrics) -> Result<JobLimitRules, String> {
        let file = Rules::open("limits", settings.limits_config_file.as_deref(), metrics);
        Ok(JobLimitRules {
            groups: settings.limits.groups_per_job,
            series: settings.limits.series_per_job,
            file: file.map_err(|error| format!("{error} (--limits.config.file)"))?,
        })
    }

    /// The limits as they are now; `None` if no flag sets one and there is no file.
    pub(in crate::http) fn current(&self) -> Option<CurrentLimits> {
        let JobLimitRules { groups, series, .. } = *self;
        let rules = self.file.as_ref().map(Reloaded::current);
        let has_limits = groups > 0 || series > 0 || rules.is_some();
        has_limits.then_some(CurrentLimits { groups, series, rules })
    }

    /// The function with which a leader resolves limits; `None` if there can be none.
    pub(crate) fn lookup(&self) -> Option<QuotaLookup> {
        self.current()?;
        let rules = self.clone();
        Some(Arc::new(move |job: &str| rules.current().map(|it| it.quota(job)).unwrap_or_default()))
    }
}

/// The flags, and one version of the file.
pub(in crate::http) struct CurrentLimits {
    groups: u64,
    series: u64,
    rules: Option<Arc<Rules<Rule>>>,
}

impl CurrentLimits {
    /// The limit of this job; `None` if it is unlimited.
    pub(in crate::http) fn max(&self, job: &str, resource: Resource) -> Option<u64> {
        Some(self.resolve(job, resource).0).filter(|max| *max > 0)
    }

    fn quota(&self, job: &str) -> JobQuota {
        let [groups, series] = Resource::ALL.map(|resource| {
            let (max, rule) = self.resolve(job, resource);
            JobLimit { max, rule: rule.map(JobPattern::to_string) }
        });
        JobQuota { groups, series }
    }

    /// The value and pattern of the first matching rule that sets this limit, or else the flag's value.
    fn resolve(&self, job: &str, resource: Resource) -> (u64, Option<&JobPattern>) {
        let mut matching = self.rules.iter().flat_map(|rules| rules.matching(job));
        matching
            .find_map(|(rule, _)| Some((resource.pick(rule.groups, rule.series)?, Some(&rule.job))))
            .unwrap_or_else(|| (resource.pick(self.groups, self.series), None))
    }
}
