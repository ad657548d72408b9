//! Regular expressions that mean the same to every version, and match in bounded memory.
//!
//! What `\pL` or `(?i)` stand for changes with Unicode. So the log has each class of characters spelt out,
//! and a replica that applies it needs no table.

use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::{self, NFA, WhichCaptures};
use regex_automata::util::syntax;
use regex_automata::{Anchored, Input};
use regex_syntax::ast::parse::ParserBuilder;
use regex_syntax::hir::translate::TranslatorBuilder;
use regex_syntax::hir::{Capture, Hir, HirKind, Look, Repetition};

use super::allowance::Allowance;
use super::dialect;
use crate::limits::{
    EXPRESSION_BYTES_MAX, EXPRESSION_CACHE_BYTES, EXPRESSION_DEPTH_MAX, EXPRESSION_SMALL_BYTES,
};

/// An expression as text. Only [`Expression::compile`] takes memory worth mentioning.
#[derive(Debug, Clone)]
pub(super) struct Expression {
    spelt_out: String,
    /// In how many states a match may be at once; 0 for an expression from the log.
    states: usize,
    /// Bytes of the longest value that it can match.
    longest: usize,
}

/// An expression that is ready to match.
pub(super) struct Compiled {
    dfa: DFA,
    cache: Cache,
}

impl Expression {
    /// Parses an expression in the syntax of Prometheus.
    pub(super) fn new(text: &str, allowance: &mut Allowance) -> Result<Expression, String> {
        let text = &dialect::translate(text)?;
        let typed = ParserBuilder::new().nest_limit(EXPRESSION_DEPTH_MAX).build().parse(text);
        let typed = typed.map_err(|error| error.kind().to_string())?;
        allowance.take(&typed)?;
        let mut translator = TranslatorBuilder::new().dot_matches_new_line(true).build();
        let hir = translator.translate(text, &typed).map_err(|error| error.kind().to_string())?;
        if hir.properties().look_set().contains_word_unicode() {
            return Err(r"write the boundary of a word as (?-u:\b)".to_owned());
        }
        let spelt_out = spell_out(&hir);
        let fits = |bytes| nfa(&spelt_out, bytes, EXPRESSION_DEPTH_MAX).is_some();
        if !fits(EXPRESSION_SMALL_BYTES) {
            allowance.take_large()?;
            if !fits(EXPRESSION_BYTES_MAX) {
                return Err(r"it is too large; [a-z] is far smaller than \pL".to_owned());
            }
        }
        let longest = hir.properties().maximum_len().unwrap_or(usize::MAX);
        Ok(Expression { spelt_out, states: states(&hir), longest })
    }

    /// Matches exactly these texts, in one step for each byte.
    pub(super) fn any_of<'a>(texts: impl Iterator<Item = &'a str>) -> Expression {
        let hir = Hir::alternation(texts.map(|text| Hir::literal(text.as_bytes())).collect());
        Expression { spelt_out: spell_out(&hir), states: 1, longest: usize::MAX }
    }

    /// `None`: no version would have written it.
    pub(super) fn of_log(spelt_out: String) -> Option<Expression> {
        compile(&spelt_out)?;
        Some(Expression { spelt_out, states: 0, longest: usize::MAX })
    }

    pub(super) fn spelt_out(&self) -> &str {
        &self.spelt_out
    }

    pub(super) fn compile(&self) -> Compiled {
        compile(&self.spelt_out).expect("it was compiled when it was read")
    }

    /// Steps for each byte of a value, at worst.
    pub(super) fn states(&self) -> usize {
        self.states
    }

    /// Steps that matching this text takes at worst.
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

/// The limits are generous: what one version has accepted, no other may reject.
fn compile(spelt_out: &str) -> Option<Compiled> {
    let nfa = nfa(spelt_out, 16 * EXPRESSION_BYTES_MAX, 16 * EXPRESSION_DEPTH_MAX)?;
    let config =
        DFA::config().cache_capacity(EXPRESSION_CACHE_BYTES).skip_cache_capacity_check(true);
    let dfa = DFA::builder().configure(config).build_from_nfa(nfa).ok()?;
    Some(Compiled { cache: dfa.create_cache(), dfa })
}

/// Groups never capture: matching would need memory for each of them in each state.
fn nfa(spelt_out: &str, bytes_max: usize, depth_max: u32) -> Option<NFA> {
    let config =
        thompson::Config::new().which_captures(WhichCaptures::None).nfa_size_limit(Some(bytes_max));
    let syntax = syntax::Config::new().nest_limit(depth_max);
    NFA::compiler().configure(config).syntax(syntax).build(spelt_out).ok()
}

/// Its length with every counted repetition written out.
fn states(hir: &Hir) -> usize {
    match hir.kind() {
        HirKind::Repetition(Repetition { min, max, sub, .. }) => {
            states(sub).saturating_mul(max.unwrap_or(*min).max(1) as usize)
        }
        HirKind::Literal(literal) => literal.0.len(),
        other => other.subs().iter().map(states).fold(1, usize::saturating_add),
    }
}

/// Anchored at both ends, and without captures, for which replicas of format 3 would need much memory.
fn spell_out(hir: &Hir) -> String {
    let whole = Hir::concat(vec![Hir::look(Look::Start), bracketed(hir), Hir::look(Look::End)]);
    // No literal is mistaken for a group: its parenthesis would be escaped, and so would its question mark.
    whole.to_string().replace("(?P<repeated>", "(?:")
}

/// Drops all groups, and puts a repeated repetition into one named `repeated`: without parentheses,
/// `(?:a+)?` would be printed as `a+?`.
fn bracketed(hir: &Hir) -> Hir {
    let all = |parts: &[Hir]| parts.iter().map(bracketed).collect();
    match hir.kind() {
        HirKind::Repetition(repetition) => {
            let mut sub = bracketed(&repetition.sub);
            if matches!(sub.kind(), HirKind::Repetition(_)) {
                sub = Hir::capture(Capture {
                    index: 1,
                    name: Some("repeated".into()),
                    sub: Box::new(sub),
                });
            }
            Hir::repetition(Repetition { sub: Box::new(sub), ..*repetition })
        }
        HirKind::Capture(capture) => bracketed(&capture.sub),
        HirKind::Concat(parts) => Hir::concat(all(parts)),
        HirKind::Alternation(parts) => Hir::alternation(all(parts)),
        HirKind::Empty | HirKind::Literal(_) | HirKind::Class(_) | HirKind::Look(_) => hir.clone(),
    }
}

impl PartialEq for Expression {
    fn eq(&self, other: &Self) -> bool {
        self.spelt_out == other.spelt_out
    }
}
