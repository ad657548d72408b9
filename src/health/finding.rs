//! One health condition, as every signal shows it.

use std::fmt;

use crate::fencing::{Mismatch, messages};
use crate::storage::ReplicaRef;
use crate::telemetry::HealthIssue;

/// One health issue with its description and remedy, which every health signal shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) issue: HealthIssue,
    pub(crate) text: String,
    /// What the operator should do; empty if `text` includes that.
    pub(crate) remedy: String,
}

impl Finding {
    /// The finding for recently seen replicas of other clusters, if there are any.
    pub(crate) fn from_foreign(replicas: &[(ReplicaRef, Mismatch)]) -> Option<Finding> {
        let (text, remedy) = messages::describe_foreign(replicas);
        (!replicas.is_empty()).then(|| Finding::new(HealthIssue::ForeignReplica, text, remedy))
    }

    pub(crate) fn new(
        issue: HealthIssue,
        text: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Finding {
        Finding { issue, text: text.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        if self.remedy.is_empty() { Ok(()) } else { write!(f, "; {}", self.remedy) }
    }
}
