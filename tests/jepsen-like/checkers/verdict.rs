//! The results of checkers.

use std::fmt;

/// One checker's result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Verdict {
    /// The name of the checker, such as `order_by_index`.
    pub(crate) property: &'static str,
    pub(crate) result: Finding,
}

/// The result of a check. `Skipped` is not a pass: the run does not exercise the property.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Finding {
    Pass,
    /// The property was violated; holds a counterexample.
    Fail(String),
    /// The check ran out of budget or lacked data.
    Undecided(String),
    Skipped(String),
}

impl Verdict {
    /// Whether this verdict fails the run.
    pub(crate) fn is_bad(&self) -> bool {
        matches!(self.result, Finding::Fail(_) | Finding::Undecided(_))
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (word, text) = match &self.result {
            Finding::Pass => ("pass", ""),
            Finding::Fail(text) => ("FAIL", text.as_str()),
            Finding::Undecided(text) => ("UNDECIDED", text.as_str()),
            Finding::Skipped(text) => ("skipped", text.as_str()),
        };
        write!(f, "{:<22} {word}", self.property)?;
        if text.is_empty() { Ok(()) } else { write!(f, ": {text}") }
    }
}
