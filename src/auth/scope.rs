//! Sets of groups, which patterns for their grouping labels define.

use std::collections::BTreeMap;
use std::fmt;

use crate::group::{GroupingKey, JOB, matches_pieces};

/// The literal texts before, between and after the wildcards of a pattern.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Pattern(pub(super) Vec<String>);

impl Pattern {
    pub(super) fn matches(&self, text: &str) -> bool {
        matches_pieces(self.0.iter().map(String::as_str), text)
    }
}

/// The groups in which each of these labels matches one of its patterns.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Scope(pub(super) BTreeMap<String, Vec<Pattern>>);

impl Scope {
    pub(super) fn is_everything(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether any group of this job can be in the scope.
    pub(super) fn admits_job(&self, job: &str) -> bool {
        self.0.get(JOB).is_none_or(|patterns| patterns.iter().any(|it| it.matches(job)))
    }

    pub(super) fn contains_key(&self, key: &GroupingKey) -> bool {
        self.contains(|name| Some(key.get(name).unwrap_or_default()))
    }

    /// Whether all groups with these labels are in the scope. `None` stands for any value. An empty
    /// label counts as absent, which only the empty pattern matches.
    pub(super) fn contains<'a>(&self, label: impl Fn(&str) -> Option<&'a str>) -> bool {
        self.0.iter().all(|(name, patterns)| match label(name) {
            Some("") => name != JOB && patterns.iter().any(|it| it.0 == [""]),
            value => value.is_some_and(|value| patterns.iter().any(|it| it.matches(value))),
        })
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let labels = self.0.iter().map(|(name, patterns)| {
            let values = patterns.iter().map(|pattern| format!("{:?}", pattern.0.join("*")));
            format!("{name}={}", values.collect::<Vec<_>>().join(" or "))
        });
        write!(f, "{{{}}}", labels.collect::<Vec<_>>().join(", "))
    }
}

/// The groups that a caller with `restrict_read` may see.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct ReadScope(pub(super) Vec<Scope>);

impl ReadScope {
    pub(crate) fn contains(&self, key: &GroupingKey) -> bool {
        self.0.iter().any(|scope| scope.contains_key(key))
    }
}
