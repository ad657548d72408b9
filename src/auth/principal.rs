//! The identity and the grants of a request's sender.

use std::fmt;
use std::sync::Arc;

use super::authorization::INSUFFICIENT_SCOPE;
use super::denial::{Challenges, Denial};
use super::rights::{Grant, RequiredAccess, Verb};
use super::scope::{ReadScope, Scope};
use crate::group::{GroupingKey, Selector, shorten};

pub(super) const ANONYMOUS: &str = "anonymous";
/// A longer list of the allowed groups is truncated in a 403.
const SCOPE_BYTES_SHOWN: usize = 500;

/// The authenticated identity of a client.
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
    /// A verified JSON Web Token. `names` lists the principals that it matches, with commas.
    Token {
        names: Arc<str>,
        issuer: Arc<str>,
        subject: Option<Arc<str>>,
        /// A claim that one of its rules needs, which may explain a 403.
        missing_claim: Option<Arc<str>>,
    },
}

impl Principal {
    /// A text that differs between clients, and stays the same when a client renews its token.
    pub(crate) fn identity(&self) -> String {
        match self {
            Principal::Token { issuer, subject, .. } => {
                format!("jwt:{}:{issuer}:{}", issuer.len(), subject.as_deref().unwrap_or_default())
            }
            _ => self.to_string(),
        }
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Principal::Anonymous => f.write_str(ANONYMOUS),
            Principal::Named(name) => f.write_str(name),
            Principal::User(name) => write!(f, "user:{name}"),
            Principal::Certificate(name) => write!(f, "certificate:{name}"),
            Principal::Token { names, issuer, .. } if names.is_empty() => write!(f, "jwt:{issuer}"),
            Principal::Token { names, .. } => f.write_str(names),
        }
    }
}

/// The response to a caller that lacks a permission.
#[derive(Debug, Clone, Copy, Default)]
pub(super) enum Rejection {
    /// 401: the caller has not logged in.
    Unauthorized(Challenges),
    /// 403.
    #[default]
    Forbidden,
    /// 403 for a bearer token, which has a challenge too.
    InsufficientScope,
}

/// A principal with its grants.
#[derive(Debug, Clone, Default)]
pub(crate) struct Caller {
    pub(crate) principal: Principal,
    /// `None` without `--auth.config.file`: every authenticated client may then do everything.
    pub(super) grants: Option<Arc<[Arc<Grant>]>>,
    pub(super) rejection: Rejection,
}

impl Caller {
    /// The `sub` claim of the caller's token.
    pub(crate) fn subject(&self) -> Option<&str> {
        let Principal::Token { subject, .. } = &self.principal else { return None };
        subject.as_deref()
    }

    /// Whether a grant allows `verb` on some groups of `job`, or without a job, on any groups.
    pub(super) fn may(&self, verb: Verb, job: Option<&str>) -> bool {
        self.has_scope(verb, |scope| job.is_none_or(|job| scope.admits_job(job)))
    }

    /// Whether a response may reveal anything about all stored groups.
    pub(crate) fn may_read_all(&self) -> bool {
        self.grants.is_none() || self.grants_of(Verb::Read).any(|grant| !grant.isolates)
    }

    /// The groups that the caller may read; `None` for all.
    pub(crate) fn read_scope(&self) -> Option<ReadScope> {
        let scopes = self.grants_of(Verb::Read).map(|grant| grant.scope.clone());
        (!self.may_read_all()).then(|| ReadScope(scopes.collect()))
    }

    fn may_on_all_jobs(&self, verb: Verb) -> bool {
        self.has_scope(verb, Scope::is_everything)
    }

    fn has_scope(&self, verb: Verb, predicate: impl Fn(&Scope) -> bool) -> bool {
        self.grants.is_none() || self.grants_of(verb).any(|grant| predicate(&grant.scope))
    }

    fn grants_of(&self, verb: Verb) -> impl Iterator<Item = &Arc<Grant>> {
        let grants = self.grants.as_deref().unwrap_or_default();
        grants.iter().filter(move |grant| grant.verbs.contains(&verb))
    }

    /// Rejects the request, and lists the groups on which the caller has `verb`.
    fn deny(&self, verb: Verb, why: &str) -> Result<(), Denial> {
        let scopes: Vec<_> = self.grants_of(verb).map(|grant| grant.scope.to_string()).collect();
        let scopes = scopes.join(", ");
        let scopes = shorten(&scopes, SCOPE_BYTES_SHOWN);
        self.require(false, format_args!("{why}; its rules require the grouping labels {scopes}"))
    }

    /// Rejects the request unless `is_allowed`. In a 403, `why` follows the principal's name.
    pub(super) fn require(&self, is_allowed: bool, why: impl fmt::Display) -> Result<(), Denial> {
        let text = || match &self.principal {
            token @ Principal::Token { missing_claim: Some(claim), .. } => {
                format!(
                    "{token} {why}; a rule needs the claim {claim}, which has no text in this token"
                )
            }
            principal => format!("{principal} {why}"),
        };
        let forbidden = |challenges| Denial::Forbidden(text(), challenges);
        match self.rejection {
            _ if is_allowed => Ok(()),
            Rejection::Unauthorized(challenges) => Err(Denial::Unauthorized(challenges)),
            Rejection::Forbidden => Err(forbidden(&[])),
            Rejection::InsufficientScope => Err(forbidden(INSUFFICIENT_SCOPE)),
        }
    }

    /// Authorizes a change of the group with this key.
    pub(crate) fn check_group(&self, verb: Verb, key: &GroupingKey) -> Result<(), Denial> {
        if self.has_scope(verb, |scope| scope.contains_key(key)) {
            return Ok(());
        }
        let required = RequiredAccess { verb, job: Some(key.job().to_owned()) };
        self.require(self.may(verb, Some(key.job())), format_args!("may not {required}"))?;
        self.deny(verb, &format!("may not {required} with this grouping key"))
    }

    /// Authorizes a delete by its selectors, since their matches are known only when it is applied.
    pub(crate) fn check_deletion(&self, selectors: &[Selector]) -> Result<(), Denial> {
        let is_allowed = |selector: &Selector| {
            self.has_scope(Verb::Delete, |scope| scope.contains(|name| selector.exact(name)))
        };
        if self.may_on_all_jobs(Verb::Delete)
            || (!selectors.is_empty() && selectors.iter().all(is_allowed))
        {
            return Ok(());
        }
        self.require(
            self.grants_of(Verb::Delete).any(|grant| grant.isolates),
            "may delete only some jobs, and each selector must name one of them as job=\"NAME\"",
        )?;
        self.deny(
            Verb::Delete,
            "must name each required label in each selector, as LABEL=\"VALUE\"",
        )
    }

    /// Authorizes a read of the self-metrics, the flags or the cluster's status.
    pub(crate) fn check_read_all(&self) -> Result<(), Denial> {
        let why =
            "may read only some groups (restrict_read), and this route covers the whole gateway";
        self.require(self.may_read_all(), why)
    }

    /// Authorizes a wipe, which deletes the groups of all jobs.
    pub(crate) fn check_wipe(&self) -> Result<(), Denial> {
        self.require(
            self.may_on_all_jobs(Verb::Admin),
            "may not wipe all jobs, because its admin rule lists only some",
        )
    }

    /// Authorizes an admin request that copies the groups of all jobs: a snapshot or a new member.
    pub(crate) fn check_export(&self) -> Result<(), Denial> {
        self.require(
            self.may_on_all_jobs(Verb::Admin) || self.may_read_all(),
            "may not copy all jobs, because it may not read and its admin rule lists only some",
        )
    }
}
