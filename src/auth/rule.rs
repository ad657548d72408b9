//! The rules of `--auth.config.file`: their validation, and what they grant.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::claims::{MISTYPED, Template};
use super::principal::ANONYMOUS;
use super::rights::{Grant, Verb};
use super::scope::Scope;
use crate::group::JOB;
use crate::group::job_pattern::JobPattern;
use crate::reload::list;

type Labels = BTreeMap<String, Option<JobPattern>>;

/// A rule as it is written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RuleEntry {
    #[serde(default, deserialize_with = "list")]
    pub(super) principals: Vec<String>,
    #[serde(default, deserialize_with = "list")]
    verbs: Vec<Verb>,
    #[serde(default, deserialize_with = "list")]
    jobs: Vec<JobPattern>,
    #[serde(default, deserialize_with = "labels")]
    labels: Option<Labels>,
    #[serde(default)]
    restrict_read: bool,
}

/// Distinguishes `labels:` without a value, which is a mistake, from a rule without labels.
fn labels<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Labels>, D::Error> {
    Ok(Some(Option::deserialize(from)?.unwrap_or_default()))
}

impl RuleEntry {
    /// Whether this start of the rule `complete` lacks one of its restrictions.
    pub(super) fn is_wider_than(&self, complete: &RuleEntry) -> bool {
        self.labels != complete.labels
            || (complete.restrict_read && (!self.restrict_read || self.jobs != complete.jobs))
    }

    fn has_unrestricted_read(&self) -> bool {
        self.verbs.contains(&Verb::Read) && !self.restrict_read
    }
}

/// A valid rule.
pub(super) struct Rule {
    pub(super) entry: RuleEntry,
    /// The patterns for each required label, and for `job` unless all jobs match.
    scope: BTreeMap<String, Vec<Template>>,
}

impl Rule {
    /// In a rule that a version without tokens would accept too, `${` is part of a job's name.
    pub(super) fn new(entry: RuleEntry, is_for_tokens: bool) -> Result<Rule, &'static str> {
        let mut scope = BTreeMap::new();
        let jobs = entry.jobs.iter().map(JobPattern::as_str);
        let jobs: Vec<_> = if is_for_tokens || entry.labels.is_some() || entry.restrict_read {
            jobs.map(Template::parse).collect::<Result<_, _>>()?
        } else {
            jobs.map(Template::without_claims).collect()
        };
        if !jobs.is_empty() && !entry.jobs.iter().any(JobPattern::matches_all) {
            scope.insert(JOB.to_owned(), jobs);
        }
        for (name, value) in entry.labels.iter().flatten() {
            if name == JOB {
                return Err("labels must not contain job; use jobs");
            }
            let value = value.as_ref().map(JobPattern::as_str);
            let value = value.ok_or("each label needs a value; use '*' for any, or '' for none")?;
            scope.insert(name.clone(), vec![Template::parse(value)?]);
        }
        let rule = Rule { entry, scope };
        rule.check().map(|()| rule)
    }

    fn check(&self) -> Result<(), &'static str> {
        let RuleEntry { principals, verbs, jobs, labels, restrict_read } = &self.entry;
        let is_about_jobs = verbs.iter().any(|verb| matches!(verb, Verb::Push | Verb::Delete));
        if principals.is_empty() || verbs.is_empty() {
            Err("principals and verbs must not be empty")
        } else if labels.as_ref().is_some_and(Labels::is_empty) {
            Err("labels must not be empty")
        } else if is_about_jobs && jobs.is_empty() {
            Err("push and delete need jobs; use ['*'] for all jobs")
        } else if !is_about_jobs && !jobs.is_empty() && !restrict_read {
            Err("jobs limit only push and delete, and read if you add restrict_read: true")
        } else if *restrict_read && (self.scope.is_empty() || !verbs.contains(&Verb::Read)) {
            Err("restrict_read needs the verb read, and labels or jobs other than '*'")
        } else if self.isolates() && verbs.contains(&Verb::Admin) {
            Err("labels, claims and restrict_read cannot limit admin; give it a rule of its own")
        } else if self.isolates() && self.entry.has_unrestricted_read() {
            Err(
                "read would cover all groups; add restrict_read: true, or give it a rule of its own",
            )
        } else {
            Ok(())
        }
    }

    pub(super) fn has_claims(&self) -> bool {
        self.scope.values().flatten().any(Template::has_claims)
    }

    pub(super) fn missing_claim(&self, claims: &Value) -> Option<&str> {
        self.scope.values().flatten().find_map(|template| template.missing_claim(claims))
    }

    fn isolates(&self) -> bool {
        self.entry.labels.is_some() || self.entry.restrict_read || self.has_claims()
    }

    /// What the rule grants to a caller with these claims; `None` if it needs one that is missing.
    pub(super) fn grant(&self, claims: &Value) -> Option<Arc<Grant>> {
        let resolve = |(name, templates): (&String, &Vec<Template>)| {
            let patterns: Vec<_> = templates.iter().flat_map(|it| it.resolve(claims)).collect();
            (!patterns.is_empty()).then(|| (name.clone(), patterns))
        };
        let scope = Scope(self.scope.iter().map(resolve).collect::<Option<_>>()?);
        Some(Arc::new(Grant { verbs: self.entry.verbs.clone(), scope, isolates: self.isolates() }))
    }

    /// Warns where rule number `rule` means something other than it appears to.
    pub(super) fn warn_if_misleading(&self, rule: usize) {
        if self.entry.has_unrestricted_read() && !self.scope.is_empty() {
            tracing::warn!(
                rule,
                "a rule's jobs do not limit read, which covers all jobs; move read to a rule \
                 without jobs in --auth.config.file, or add restrict_read: true"
            );
        }
        if self.entry.verbs.contains(&Verb::Admin) && !self.scope.is_empty() {
            tracing::warn!(
                rule,
                "a rule's jobs do not limit admin, except that it cannot wipe or copy all jobs; \
                 move admin to a rule without jobs in --auth.config.file"
            );
        }
        let labels = self.entry.labels.iter().flat_map(Labels::values).flatten();
        for pattern in self.entry.jobs.iter().chain(labels.filter(|it| !it.as_str().is_empty())) {
            let template = Template::parse(pattern.as_str()).ok().filter(|_| self.has_claims());
            if let Some(err) = template.map_or_else(|| pattern.mistake(), |it| it.mistake()) {
                tracing::warn!(rule, %pattern, %err, "{MISTYPED}");
            }
        }
    }
}

/// Whether all clients may read everything, although a rule has `restrict_read`.
pub(super) fn is_restriction_void(rules: &[RuleEntry]) -> bool {
    let is_public = |rule: &RuleEntry| rule.principals.iter().any(|name| name == ANONYMOUS);
    rules.iter().any(|rule| rule.restrict_read)
        && rules.iter().any(|rule| rule.has_unrestricted_read() && is_public(rule))
}
