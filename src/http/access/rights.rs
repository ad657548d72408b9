//! What a principal is granted, and what a request requires.

use std::fmt;

use crate::http::jobs::pattern::JobPattern;

/// An action that a rule of `--auth.config.file` can allow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verb {
    Push,
    Delete,
    Read,
    Admin,
}

/// Allows each of `verbs` on each job that matches one of `jobs`. Only a grant without `push` and
/// `delete` has no `jobs`.
#[derive(Debug)]
pub(super) struct Grant {
    pub(super) verbs: Vec<Verb>,
    pub(super) jobs: Vec<JobPattern>,
}

/// The permission that a request requires: a verb, and the job if it concerns only one.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RequiredAccess {
    pub(crate) verb: Verb,
    pub(crate) job: Option<String>,
}

impl Grant {
    /// Whether this grant allows `verb` on `job`. Without a job, only the verb is checked.
    pub(super) fn covers(&self, verb: Verb, job: Option<&str>) -> bool {
        self.verbs.contains(&verb)
            && job.is_none_or(|job| self.jobs.iter().any(|pattern| pattern.matches(job)))
    }

    pub(super) fn covers_all_jobs(&self) -> bool {
        self.jobs.is_empty() || self.jobs.iter().any(JobPattern::matches_all)
    }

    /// Warns where rule number `rule` means something other than it appears to.
    pub(super) fn warn_if_misleading(&self, rule: usize) {
        if self.verbs.contains(&Verb::Read) && !self.covers_all_jobs() {
            tracing::warn!(
                rule,
                "a rule's jobs do not limit read, which covers all jobs; move read to a rule \
                 without jobs in --auth.config.file"
            );
        }
        if self.verbs.contains(&Verb::Admin) && !self.covers_all_jobs() {
            tracing::warn!(
                rule,
                "a rule's jobs do not limit admin, except that it cannot wipe or copy all jobs; \
                 move admin to a rule without jobs in --auth.config.file"
            );
        }
        for (pattern, err) in self.jobs.iter().filter_map(|it| Some((it, it.mistake()?))) {
            tracing::warn!(
                rule, %pattern, %err,
                "a job pattern in --auth.config.file may not work as intended"
            );
        }
    }
}

impl fmt::Display for RequiredAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.verb {
            Verb::Push => "push",
            Verb::Delete => "delete",
            Verb::Read => "read",
            Verb::Admin => "act as admin",
        })?;
        self.job.as_ref().map_or(Ok(()), |job| write!(f, " the job {job:?}"))
    }
}
