//! Regular expressions that have the same meaning in every version, and match in bounded memory.
//!
//! The meaning of `\pL` or `(?i)` depends on the Unicode version. So the log stores each character class
//! expanded to ranges, and a replica needs no Unicode tables to apply it.

use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::{self, NFA, WhichCaptures};
use regex_automata::util::syntax;
use regex_automata::{Anchored, Input};
use regex_syntax::ast::parse::ParserBuilder;
use regex_syntax::hir::translate::TranslatorBuilder;
use regex_syntax::hir::{Capture, Hir, HirKind, Look, Repetition};

use super::budget::RegexBudget;
use super::dialect;
use super::error::ExpressionError;
use crate::limits::{
    EXPRESSION_BYTES_MAX, EXPRESSION_CACHE_BYTES, EXPRESSION_DEPTH_MAX, EXPRESSION_SMALL_BYTES,
};

/// A regular expression in expanded text form. It is small until [`Expression::compile`] is called.
#[derive(Debug, Clone)]
pub(super) struct Expression {
    expanded: String,
    /// The most NFA states that can be active at once; 0 for an expression read from the log.
    states: usize,
    /// The length in bytes of the longest possible match.
    longest: usize,
}

/// A compiled expression: a lazy DFA with its cache.
pub(super) struct Compiled {
    dfa: DFA,
    cache: Cache,
}

impl Expression {
    /// Parses an expression in the syntax of Prometheus.
    pub(super) fn new(text: &str, budget: &mut RegexBudget) -> Result<Expression, ExpressionError> {
        let text = &dialect::translate(text)?;
        let parsed = ParserBuilder::new().nest_limit(EXPRESSION_DEPTH_MAX).build().parse(text);
        let parsed = parsed.map_err(|error| ExpressionError::Parse(error.kind().clone()))?;
        budget.charge(&parsed)?;
        let mut translator = TranslatorBuilder::new().dot_matches_new_line(true).build();
        let hir = translator.translate(text, &parsed);
        let hir = hir.map_err(|error| ExpressionError::Translate(error.kind().clone()))?;
        if hir.properties().look_set().contains_word_unicode() {
            return Err(ExpressionError::WordBoundary);
        }
        let expanded = expand(&hir);
        let fits = |bytes| nfa(&expanded, bytes, EXPRESSION_DEPTH_MAX).is_some();
        if !fits(EXPRESSION_SMALL_BYTES) {
            budget.charge_large()?;
            if !fits(EXPRESSION_BYTES_MAX) {
                return Err(ExpressionError::TooLarge);
            }
        }
        let longest = hir.properties().maximum_len().unwrap_or(usize::MAX);
        Ok(Expression { expanded, states: states(&hir), longest })
    }

    /// Reads an expanded expression from the log; `None` if it does not compile.
    pub(super) fn from_log(expanded: String) -> Option<Expression> {
        compile(&expanded)?;
        Some(Expression { expanded, states: 0, longest: usize::MAX })
    }

    pub(super) fn expanded(&self) -> &str {
        &self.expanded
    }

    pub(super) fn compile(&self) -> Compiled {
        compile(&self.expanded).expect("it was compiled when it was read")
    }

    /// The worst-case number of steps per byte of input.
    pub(super) fn states(&self) -> usize {
        self.states
    }

    /// The worst-case number of steps to match `text`.
    pub(super) fn steps(&self, text: &str) -> usize {
        self.states.saturating_mul(text.len().min(self.longest))
    }
}

impl Compiled {
    pub(super) fn matches(&mut self, text: &str) -> bool {
        let input = Input::new(text).anchored(Anchored::Yes).earliest(true);
        let found = self.dfa.try_search_fwd(&mut self.cache, &input);
        found.expect("a lazy DFA without quit bytes or a clear limit never gives up").is_some()
    }
}

/// Compiles with generous limits, so that no version rejects what another has accepted.
fn compile(expanded: &str) -> Option<Compiled> {
    let nfa = nfa(expanded, 16 * EXPRESSION_BYTES_MAX, 16 * EXPRESSION_DEPTH_MAX)?;
    let config =
        DFA::config().cache_capacity(EXPRESSION_CACHE_BYTES).skip_cache_capacity_check(true);
    let dfa = DFA::builder().configure(config).build_from_nfa(nfa).ok()?;
    Some(Compiled { cache: dfa.create_cache(), dfa })
}

/// Builds an NFA without captures, which would need memory per group and state.
fn nfa(expanded: &str, bytes_max: usize, depth_max: u32) -> Option<NFA> {
    let config =
        thompson::Config::new().which_captures(WhichCaptures::None).nfa_size_limit(Some(bytes_max));
    let syntax = syntax::Config::new().nest_limit(depth_max);
    NFA::compiler().configure(config).syntax(syntax).build(expanded).ok()
}

/// Estimates the number of NFA states: the pattern's length with counted repetitions unrolled.
fn states(hir: &Hir) -> usize {
    match hir.kind() {
        HirKind::Repetition(Repetition { min, max, sub, .. }) => {
            states(sub).saturating_mul(max.unwrap_or(*min).max(1) as usize)
        }
        HirKind::Literal(literal) => literal.0.len(),
        other => other.subs().iter().map(states).fold(1, usize::saturating_add),
    }
}

/// Prints the expression anchored and without captures.
fn expand(hir: &Hir) -> String {
    let anchored =
        Hir::concat(vec![Hir::look(Look::Start), strip_captures(hir), Hir::look(Look::End)]);
    // The replacement cannot hit a literal, whose parenthesis and question mark would be escaped.
    anchored.to_string().replace("(?P<repeated>", "(?:")
}

/// Removes all capture groups, and wraps a nested repetition in a group named `repeated`: without
/// parentheses, `(?:a+)?` would be printed as `a+?`.
fn strip_captures(hir: &Hir) -> Hir {
    let all = |parts: &[Hir]| parts.iter().map(strip_captures).collect();
    match hir.kind() {
        HirKind::Repetition(repetition) => {
            let mut sub = strip_captures(&repetition.sub);
            if matches!(sub.kind(), HirKind::Repetition(_)) {
                sub = Hir::capture(Capture {
                    index: 1,
                    name: Some("repeated".into()),
                    sub: Box::new(sub),
                });
            }
            Hir::repetition(Repetition { sub: Box::new(sub), ..*repetition })
        }
        HirKind::Capture(capture) => strip_captures(&capture.sub),
        HirKind::Concat(parts) => Hir::concat(all(parts)),
        HirKind::Alternation(parts) => Hir::alternation(all(parts)),
        HirKind::Empty | HirKind::Literal(_) | HirKind::Class(_) | HirKind::Look(_) => hir.clone(),
    }
}

impl PartialEq for Expression {
    fn eq(&self, other: &Self) -> bool {
        self.expanded == other.expanded
    }
}
