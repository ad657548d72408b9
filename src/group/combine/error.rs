//! Why a pushed value cannot be combined with the stored one.

use crate::exposition::float::write_float;

/// The texts continue a sentence that begins with the series, and end with a remedy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CombineError {
    /// The value is invalid, alone or together with the stored one: 400.
    Invalid(String),
    /// The result would exceed a limit: 507.
    OverLimit(String),
}

impl CombineError {
    #[cold]
    pub(crate) fn invalid(text: &str) -> CombineError {
        CombineError::Invalid(text.to_owned())
    }

    /// No request leads to this: the receiving replica encodes the values.
    #[cold]
    pub(crate) fn malformed() -> CombineError {
        CombineError::invalid("has a malformed value")
    }

    /// The stored `what` cannot grow any further.
    #[cold]
    pub(super) fn overflow(what: &str, outcome: &str) -> CombineError {
        CombineError::Invalid(format!(
            "would make the stored {what} {outcome}; push less, or reset the series with a push to /set"
        ))
    }

    pub(crate) fn text(&self) -> &str {
        let (CombineError::Invalid(text) | CombineError::OverLimit(text)) = self;
        text
    }
}

/// A number as scrapes show it.
pub(super) fn shown(number: f64) -> String {
    let mut text = Vec::new();
    write_float(&mut text, number);
    String::from_utf8_lossy(&text).into_owned()
}
