//! Who asks.

use std::fmt;
use std::sync::Arc;

use super::rights::{Grant, Verb};
use crate::group::Selector;
use crate::http::answer::denial::Denial;
use crate::http::job_pattern::JobPattern;

pub(super) const ANONYMOUS: &str = "anonymous";

/// Who has been proven to ask if there is a guard. No two are shown alike.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Principal {
    /// Also whoever has shown wrong credentials.
    #[default]
    Anonymous,
    /// One of `--auth.config.file`.
    Named(Arc<str>),
    /// A user of `--web.config.file` who belongs to none of those.
    User(String),
    /// The first name of a verified certificate that belongs to none of those.
    Certificate(String),
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Principal::Anonymous => f.write_str(ANONYMOUS),
            Principal::Named(name) => f.write_str(name),
            Principal::User(name) => write!(f, "user:{name}"),
            Principal::Certificate(name) => write!(f, "certificate:{name}"),
        }
    }
}

/// A principal with its rights.
#[derive(Debug, Clone, Default)]
pub(crate) struct Caller {
    pub(crate) principal: Principal,
    /// None without `--auth.config.file`: who gets in may do everything.
    pub(super) grants: Option<Arc<[Arc<Grant>]>>,
}

impl Caller {
    pub(super) fn may(&self, verb: Verb, job: Option<&str>) -> bool {
        self.has(|grant| grant.covers(verb, job))
    }

    fn has(&self, fits: impl Fn(&Grant) -> bool) -> bool {
        self.grants.as_ref().is_none_or(|grants| grants.iter().any(|grant| fits(grant)))
    }

    /// Judged by the selectors alone: what they match is known only when the entry is applied.
    pub(crate) fn check_deletion(&self, selectors: &[Selector]) -> Result<(), Denial> {
        let every = JobPattern::new("*");
        let is_own =
            |one: &Selector| one.job().is_some_and(|job| self.may(Verb::Delete, Some(job)));
        if self.has(|grant| grant.verbs.contains(&Verb::Delete) && grant.jobs.contains(&every))
            || (!selectors.is_empty() && selectors.iter().all(is_own))
        {
            return Ok(());
        }
        Err(Denial::Forbidden(format!(
            "{} may delete only some jobs, and each selector must name one of them as job=\"NAME\"",
            self.principal
        )))
    }
}
