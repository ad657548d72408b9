//! Regular expressions that mean the same to every version.
//!
//! What `\w` or `(?i)` stand for changes with Unicode. So the log has each class of characters spelt out,
//! and a replica that applies it needs no table.

use regex::{Regex, RegexBuilder};
use regex_syntax::hir::{Capture, Hir, HirKind, Look, Repetition};
use regex_syntax::{Error, ParserBuilder};

use crate::limits::{EXPRESSION_BYTES_MAX, EXPRESSION_DEPTH_MAX};

#[derive(Debug, Clone)]
pub(super) struct Expression(Regex);

impl Expression {
    /// As somebody has typed it.
    pub(super) fn new(text: &str) -> Result<Expression, String> {
        let parsed = ParserBuilder::new()
            .nest_limit(EXPRESSION_DEPTH_MAX)
            .dot_matches_new_line(true)
            .build()
            .parse(text);
        let hir = parsed.map_err(|error| match error {
            Error::Parse(error) => error.kind().to_string(),
            Error::Translate(error) => error.kind().to_string(),
            other => other.to_string(),
        })?;
        if hir.properties().look_set().contains_word_unicode() {
            return Err(r"write the boundary of a word as (?-u:\b)".to_owned());
        }
        let whole =
            Hir::concat(vec![Hir::look(Look::Start), bracketed(&hir), Hir::look(Look::End)]);
        let built = Expression::within(&whole.to_string(), 1);
        built.ok_or_else(|| r"it is too large; [a-z0-9_] is far smaller than \w".to_owned())
    }

    /// With room to spare: what one version has taken, no other may refuse.
    pub(super) fn of_log(spelt_out: &str) -> Option<Expression> {
        Expression::within(spelt_out, 16)
    }

    fn within(spelt_out: &str, limits: u8) -> Option<Expression> {
        let mut builder = RegexBuilder::new(spelt_out);
        builder.size_limit(usize::from(limits) * EXPRESSION_BYTES_MAX);
        builder.nest_limit(u32::from(limits) * EXPRESSION_DEPTH_MAX).build().ok().map(Expression)
    }

    pub(super) fn spelt_out(&self) -> &str {
        self.0.as_str()
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        self.0.is_match(text)
    }
}

/// What is repeated gets brackets: else `(?:a+)?` would be written as `a+?`, which means another thing.
fn bracketed(hir: &Hir) -> Hir {
    let all = |parts: &[Hir]| parts.iter().map(bracketed).collect();
    match hir.kind() {
        HirKind::Repetition(repetition) => {
            let sub = Box::new(bracketed(&repetition.sub));
            let sub = Box::new(Hir::capture(Capture { index: 1, name: None, sub }));
            Hir::repetition(Repetition { sub, ..*repetition })
        }
        HirKind::Capture(capture) => bracketed(&capture.sub),
        HirKind::Concat(parts) => Hir::concat(all(parts)),
        HirKind::Alternation(parts) => Hir::alternation(all(parts)),
        HirKind::Empty | HirKind::Literal(_) | HirKind::Class(_) | HirKind::Look(_) => hir.clone(),
    }
}

impl PartialEq for Expression {
    fn eq(&self, other: &Self) -> bool {
        self.spelt_out() == other.spelt_out()
    }
}
