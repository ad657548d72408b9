//! What a principal is granted, and what a request requires.

use std::fmt;

use super::scope::Scope;

/// An action that a rule of `--auth.config.file` can allow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verb {
    Push,
    Delete,
    Read,
    Admin,
}

/// Allows each of `verbs` on the groups in `scope`.
#[derive(Debug)]
pub(super) struct Grant {
    pub(super) verbs: Vec<Verb>,
    pub(super) scope: Scope,
    /// Whether the rule has labels, claims or `restrict_read`. Only then does `scope` limit `read`.
    pub(super) isolates: bool,
}

/// The permission that a request requires: a verb, and the job if it concerns only one.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RequiredAccess {
    pub(crate) verb: Verb,
    pub(crate) job: Option<String>,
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
