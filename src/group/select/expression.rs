//! Regular expressions that mean the same to every version.
//!
//! What `\w` or `(?i)` stand for changes with Unicode. So the log has each class of characters spelt out,
//! and a replica that applies it needs no table.

use regex::{Regex, RegexBuilder};
use regex_syntax::ast::parse::ParserBuilder;
use regex_syntax::hir::translate::TranslatorBuilder;
use regex_syntax::hir::{Capture, Hir, HirKind, Look, Repetition};

use super::allowance::Allowance;
use crate::limits::{EXPRESSION_BYTES_MAX, EXPRESSION_DEPTH_MAX, EXPRESSION_SMALL_BYTES};

#[derive(Debug, Clone)]
pub(super) struct Expression {
    regex: Regex,
    /// At how many places of it a match may be at once; 0 of one from the log, which is past refusing.
    places: usize,
    /// Bytes of the longest value that it can match.
    longest: usize,
}

impl Expression {
    /// As somebody has typed it.
    pub(super) fn new(text: &str, allowance: &mut Allowance) -> Result<Expression, String> {
        let typed = ParserBuilder::new().nest_limit(EXPRESSION_DEPTH_MAX).build().parse(text);
        let typed = typed.map_err(|error| error.kind().to_string())?;
        allowance.take(&typed)?;
        let mut translator = TranslatorBuilder::new().dot_matches_new_line(true).build();
        let hir = translator.translate(text, &typed).map_err(|error| error.kind().to_string())?;
        if hir.properties().look_set().contains_word_unicode() {
            return Err(r"write the boundary of a word as (?-u:\b)".to_owned());
        }
        let whole =
            Hir::concat(vec![Hir::look(Look::Start), bracketed(&hir), Hir::look(Look::End)]);
        let within = |bytes| compile(&whole.to_string(), bytes, EXPRESSION_DEPTH_MAX);
        let regex = if let Some(small) = within(EXPRESSION_SMALL_BYTES) {
            small
        } else {
            allowance.take_large()?;
            within(EXPRESSION_BYTES_MAX)
                .ok_or(r"it is too large; [a-z0-9_] is far smaller than \w")?
        };
        let longest = hir.properties().maximum_len().unwrap_or(usize::MAX);
        Ok(Expression { regex, places: places(&hir), longest })
    }

    /// With room to spare: what one version has taken, no other may refuse.
    pub(super) fn of_log(spelt_out: &str) -> Option<Expression> {
        let regex = compile(spelt_out, 16 * EXPRESSION_BYTES_MAX, 16 * EXPRESSION_DEPTH_MAX)?;
        Some(Expression { regex, places: 0, longest: usize::MAX })
    }

    pub(super) fn spelt_out(&self) -> &str {
        self.regex.as_str()
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        self.regex.is_match(text)
    }

    /// How many steps that takes at worst.
    pub(super) fn steps(&self, text: &str) -> usize {
        self.places.saturating_mul(text.len().min(self.longest))
    }
}

fn compile(spelt_out: &str, bytes_max: usize, depth_max: u32) -> Option<Regex> {
    let mut builder = RegexBuilder::new(spelt_out);
    builder.size_limit(bytes_max).nest_limit(depth_max).build().ok()
}

/// Its length with every counted repetition written out.
fn places(hir: &Hir) -> usize {
    match hir.kind() {
        HirKind::Repetition(Repetition { min, max, sub, .. }) => {
            places(sub).saturating_mul(max.unwrap_or(*min).max(1) as usize)
        }
        HirKind::Literal(literal) => literal.0.len(),
        other => other.subs().iter().map(places).fold(1, usize::saturating_add),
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
