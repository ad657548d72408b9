//! A reloaded YAML file with a list of rules by job pattern: the TTL rules and the limits per job.

use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::pattern::JobPattern;
use crate::reload::{FileError, Reloaded, list, with_path};
use crate::telemetry::Metrics;

/// One rule of a file.
pub(in crate::http) trait JobRule:
    DeserializeOwned + Send + Sync + 'static
{
    /// The jobs that the rule is for.
    fn job(&self) -> &JobPattern;

    /// Why the rule is invalid, if it is.
    fn error(&self) -> Option<&'static str> {
        None
    }
}

/// One version of a file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, bound = "R: DeserializeOwned")]
pub(in crate::http) struct Rules<R> {
    #[serde(default = "Vec::new", deserialize_with = "list")]
    rules: Vec<R>,
}

impl<R: JobRule> Rules<R> {
    /// The rules for this job, in the order of the file.
    pub(in crate::http) fn matching<'a>(&'a self, job: &str) -> impl Iterator<Item = &'a R> {
        self.rules.iter().filter(move |rule| rule.job().matches(job))
    }

    /// Loads the file and watches it for changes. `name` is the `config` label in logs and metrics.
    pub(in crate::http) fn open(
        name: &'static str,
        path: Option<&Path>,
        metrics: &Metrics,
    ) -> Result<Option<Reloaded<Self>>, FileError> {
        let Some(path) = path.map(Path::to_owned) else { return Ok(None) };
        let file = Reloaded::open(name, move |sources, _| {
            let file: Rules<R> = sources.yaml(&path)?;
            if sources.previous_text(&path).trim().is_empty() {
                sources.warn(with_path(&path)("is empty, so no rule applies"));
            }
            for (rule, number) in file.rules.iter().zip(1_usize..) {
                let describe = |what: &str| with_path(&path)(format!("rule {number} {what}"));
                if let Some(error) = rule.error() {
                    return Err(describe(error));
                }
                if rule.job().looks_like_regex() {
                    sources.warn(describe(
                        "has a job pattern that looks like a regular expression, but only * is \
                         special; write ci-* instead of ci-.*",
                    ));
                }
            }
            Ok(file)
        })?;
        file.watch(metrics, |_, _| {});
        Ok(Some(file))
    }
}
