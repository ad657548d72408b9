//! Why a selector is invalid.

use regex_syntax::{ast, hir};

use crate::exposition::goquote::quote;

#[derive(Debug, thiserror::Error)]
pub(super) enum SelectorError {
    #[error("{0}")]
    Syntax(&'static str),
    #[error("regular expression {}: {cause}", quote(.text.as_bytes()))]
    Expression { text: String, cause: ExpressionError },
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ExpressionError {
    /// Go would reject it.
    #[error("{0}")]
    Malformed(&'static str),
    #[error("there is no class [:{0}:]")]
    UnknownClass(String),
    #[error("{0}")]
    Parse(ast::ErrorKind),
    #[error("{0}")]
    Translate(hir::ErrorKind),
    #[error(r"Unicode word boundaries are not supported; use (?-u:\b)")]
    WordBoundary,
    #[error(r"it is too large; use smaller classes, such as [a-z] for \pL")]
    TooLarge,
    #[error("a request may have at most {max} {what}")]
    OverBudget { max: usize, what: &'static str },
}
