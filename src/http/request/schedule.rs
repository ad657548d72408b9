//! The TTL and expected push interval of a group, from request headers and the operator's rules.

use std::time::Duration;

use http::HeaderMap;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use crate::group::Schedule;
use crate::group::job_pattern::JobPattern;
use crate::http::jobs::rules::{JobRule, Rules};
use crate::http::response::error::{ApiError, ApiResult};
use crate::reload::{FileError, Reloaded};
use crate::settings::Settings;
use crate::telemetry::Metrics;
use crate::time::period;

pub(crate) const TTL: &str = "X-Pushgateway-TTL";
pub(crate) const EXPECT_EVERY: &str = "X-Pushgateway-Expect-Every";

/// Parses the TTL and expect-every headers of a push.
pub(crate) fn from_headers(headers: &HeaderMap) -> ApiResult<Schedule> {
    let (ttl, expect_every) = (period_header(headers, TTL)?, period_header(headers, EXPECT_EVERY)?);
    Ok(Schedule { ttl, expect_every, ttl_by_rule: Duration::ZERO })
}

fn period_header(headers: &HeaderMap, name: &str) -> ApiResult<Option<Duration>> {
    let invalid = |why: &str| ApiError::Query(format!("the header {name} {why}"));
    let mut values = headers.get_all(name).into_iter();
    let Some(first) = values.next() else { return Ok(None) };
    if values.any(|other| other != first) {
        return Err(invalid("is given more than once, with different values"));
    }
    let period = period::parse_or_never(first.to_str().unwrap_or_default());
    period.map(Some).map_err(|why| invalid(&why.to_string()))
}

/// The TTL for pushes without a TTL header: `--ttl.config.file`, or else `--ttl.default`.
#[derive(Debug, Clone, Default)]
pub(crate) struct TtlRules {
    default: Duration,
    file: Option<Reloaded<Rules<Rule>>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    job: JobPattern,
    #[serde(deserialize_with = "ttl")]
    ttl: Duration,
}

impl JobRule for Rule {
    fn job(&self) -> &JobPattern {
        &self.job
    }

    fn keys(&self) -> Vec<&'static str> {
        vec!["ttl"]
    }
}

fn ttl<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
    let read = period::parse_or_never(&String::deserialize(from)?);
    read.map_err(|why| D::Error::custom(format!("ttl {why}")))
}

impl TtlRules {
    /// Loads the rules file, if there is one, and watches it for changes.
    pub(crate) fn open(settings: &Settings, metrics: &Metrics) -> Result<TtlRules, FileError> {
        let file = Rules::open("ttl", settings.ttl_config_file.as_deref(), metrics)?;
        Ok(TtlRules { default: settings.ttl_default, file })
    }

    /// The TTL of the first matching rule, or else the default. Zero means no expiry.
    pub(crate) fn ttl_for(&self, job: &str) -> Duration {
        self.by_rule(job).unwrap_or(self.default)
    }

    /// Whether a rule gives this job the TTL `never`.
    pub(crate) fn never_expires(&self, job: &str) -> bool {
        self.by_rule(job).is_some_and(|ttl| ttl.is_zero())
    }

    fn by_rule(&self, job: &str) -> Option<Duration> {
        self.file.as_ref()?.current().matching(job).next().map(|(rule, _)| rule.ttl)
    }
}
