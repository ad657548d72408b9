//! A reloaded YAML file with a list of rules by job pattern: the TTL rules and the limits per job.

use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::index::PatternIndex;
use crate::group::job_pattern::JobPattern;
use crate::reload::{FileError, Reloaded, list, with_path};
use crate::telemetry::Metrics;

/// Warnings that are logged for one version of a file.
const WARNINGS_MAX: usize = 20;

/// One rule of a file.
pub(in crate::http) trait JobRule:
    DeserializeOwned + Send + Sync + 'static
{
    /// The jobs that the rule is for.
    fn job(&self) -> &JobPattern;

    /// The keys that the rule sets. For each key, the first matching rule that sets it applies.
    fn keys(&self) -> Vec<&'static str>;

    /// Why the rule is invalid, if it is.
    fn error(&self) -> Option<&'static str> {
        None
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, bound = "R: DeserializeOwned")]
struct RawRules<R> {
    #[serde(default = "Vec::new", deserialize_with = "list")]
    rules: Vec<R>,
}

/// One version of a file.
#[derive(Debug)]
pub(in crate::http) struct Rules<R> {
    rules: Vec<R>,
    index: PatternIndex,
}

impl<R: JobRule> Rules<R> {
    /// The rules for this job with their numbers, in the order of the file.
    pub(in crate::http) fn matching<'a>(
        &'a self,
        job: &str,
    ) -> impl Iterator<Item = (&'a R, usize)> {
        let candidates = self.index.candidates(job).into_iter();
        let numbered = candidates.filter_map(|at| Some((self.rules.get(at)?, at + 1)));
        numbered.filter(move |(rule, _)| rule.job().matches(job))
    }

    /// Why a rule cannot apply as it was meant, if so.
    fn warning(&self, rule: &R, number: usize) -> Option<String> {
        if let Some(mistake) = rule.job().mistake() {
            return Some(format!("rule {number} has a job pattern that {mistake}"));
        }
        // Only a star matches a star, so a pattern that matches another's text has all of its jobs.
        let mut above = self.matching(rule.job().as_str()).filter(|(_, other)| *other < number);
        above.find_map(|(wider, other)| {
            let key = rule.keys().into_iter().find(|key| wider.keys().contains(key))?;
            Some(format!(
                "`{key}` of rule {number} never applies, because rule {other} matches its jobs \
                 first; put exceptions above general rules"
            ))
        })
    }

    /// Loads the file and watches it for changes. `name` is the `config` label in logs and metrics.
    pub(in crate::http) fn open(
        name: &'static str,
        path: Option<&Path>,
        metrics: &Metrics,
    ) -> Result<Option<Reloaded<Self>>, FileError> {
        let Some(path) = path.map(Path::to_owned) else { return Ok(None) };
        let file = Reloaded::open(name, move |sources, _| {
            let RawRules::<R> { rules } = sources.yaml(&path)?;
            let index = PatternIndex::new(rules.iter().map(R::job));
            let file = Rules { rules, index };
            if sources.previous_text(&path).trim().is_empty() {
                sources.warn(with_path(&path)("is empty, so no rule applies"));
            }
            let numbered = || file.rules.iter().zip(1_usize..);
            for (rule, number) in numbered() {
                if let Some(error) = rule.error() {
                    return Err(with_path(&path)(format!("rule {number} {error}")));
                }
            }
            let warnings = numbered().filter_map(|(rule, number)| file.warning(rule, number));
            for warning in warnings.take(WARNINGS_MAX) {
                sources.warn(with_path(&path)(warning));
            }
            Ok(file)
        })?;
        file.watch(metrics, |_, _| {});
        Ok(Some(file))
    }
}
