//! What a principal may do, and what a route asks for.

use std::fmt;

use crate::http::job_pattern::JobPattern;

#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verb {
    Push,
    Delete,
    Read,
    Admin,
}

/// Each of the verbs, for each of the jobs.
#[derive(Debug)]
pub(super) struct Grant {
    pub(super) verbs: Vec<Verb>,
    pub(super) jobs: Vec<JobPattern>,
}

/// What a request must be allowed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Need {
    pub(crate) verb: Verb,
    pub(crate) job: Option<String>,
}

impl Grant {
    pub(super) fn covers(&self, verb: Verb, job: Option<&str>) -> bool {
        self.verbs.contains(&verb)
            && job.is_none_or(|job| self.jobs.iter().any(|pattern| pattern.matches(job)))
    }
}

impl fmt::Display for Need {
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
