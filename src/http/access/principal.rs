//! The identity and the grants of a request's sender.

use std::fmt;
use std::sync::Arc;

use super::rights::{Grant, Verb};
use crate::group::Selector;
use crate::http::job_pattern::JobPattern;
use crate::http::response::denial::Denial;

pub(super) const ANONYMOUS: &str = "anonymous";

/// The authenticated identity of a client. Different principals never display the same.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Principal {
    /// No credentials, or wrong ones.
    #[default]
    Anonymous,
    /// A principal defined in `--auth.config.file`.
    Named(Arc<str>),
    /// A user from `--web.config.file` that no named principal lists.
    User(String),
    /// The first name of a verified certificate that no named principal lists.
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

/// A principal with its grants.
#[derive(Debug, Clone, Default)]
pub(crate) struct Caller {
    pub(crate) principal: Principal,
    /// `None` without `--auth.config.file`: every authenticated client may then do everything.
    pub(super) grants: Option<Arc<[Arc<Grant>]>>,
}

impl Caller {
    /// Whether a grant allows `verb` on `job`. Without a job, any grant of the verb is enough.
    pub(super) fn may(&self, verb: Verb, job: Option<&str>) -> bool {
        self.has_grant(|grant| grant.covers(verb, job))
    }

    /// Whether a response may reveal anything about the stored groups.
    pub(crate) fn may_read(&self) -> bool {
        self.may(Verb::Read, None)
    }

    fn has_grant(&self, predicate: impl Fn(&Grant) -> bool) -> bool {
        self.grants.as_ref().is_none_or(|grants| grants.iter().any(|grant| predicate(grant)))
    }

    /// Authorizes a delete by its selectors, since their matches are known only when it is applied.
    pub(crate) fn check_deletion(&self, selectors: &[Selector]) -> Result<(), Denial> {
        let all_jobs = JobPattern::new("*");
        let may_delete = |job: &str| self.may(Verb::Delete, Some(job));
        let is_allowed = |selector: &Selector| selector.job().is_some_and(may_delete);
        let may_delete_all =
            |grant: &Grant| grant.verbs.contains(&Verb::Delete) && grant.jobs.contains(&all_jobs);
        if self.has_grant(may_delete_all)
            || (!selectors.is_empty() && selectors.iter().all(is_allowed))
        {
            return Ok(());
        }
        Err(Denial::Forbidden(format!(
            "{} may delete only some jobs, and each selector must name one of them as job=\"NAME\"",
            self.principal
        )))
    }
}
