//! What a principal may do, and what a route asks for.

use std::fmt;

use crate::http::job_pattern::JobPattern;
use crate::http::request::path::decoded_job;
use crate::http::router::{Decision, GroupVerb, Route};

#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Verb {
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
pub(super) struct Need {
    pub(super) verb: Verb,
    pub(super) job: Option<String>,
}

impl Grant {
    pub(super) fn covers(&self, verb: Verb, job: Option<&str>) -> bool {
        self.verbs.contains(&verb)
            && job.is_none_or(|job| self.jobs.iter().any(|pattern| pattern.matches(job)))
    }
}

impl Need {
    /// Nothing for what neither shows nor changes what is stored.
    pub(super) fn of(decision: &Decision) -> Option<Need> {
        let Decision::Handle(route) = decision else { return None };
        // No arm for the rest: a new route must say what it needs.
        let verb = match route {
            Route::Group(group) => {
                let verb = match group.verb {
                    GroupVerb::Put | GroupVerb::Post => Verb::Push,
                    GroupVerb::Delete => Verb::Delete,
                };
                // As the handler reads it, which changes nothing for a job that is not text.
                let job = decoded_job(group).unwrap_or_default();
                return Some(Need { verb, job: Some(String::from_utf8_lossy(&job).into_owned()) });
            }
            // Its handler asks for the jobs, once it has read the selectors.
            Route::ApiDeleteGroups => Verb::Delete,
            Route::Scrape
            | Route::OwnMetrics
            | Route::StatusPage
            | Route::ApiStatus
            | Route::ApiMetrics
            | Route::ApiCluster
            | Route::ApiGroups
            | Route::ApiUsage => Verb::Read,
            Route::Quit | Route::ApiSnapshot | Route::ApiMember(_) | Route::ApiWipe => Verb::Admin,
            Route::Healthy
            | Route::Ready
            | Route::QuitHelp
            | Route::StaticFile
            | Route::Pprof
            | Route::ApiGroupsOptions
            | Route::ApiOptions => return None,
        };
        Some(Need { verb, job: None })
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
