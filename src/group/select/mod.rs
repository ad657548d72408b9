//! Selects groups by their labels and their age.
//!
//! Selectors are Prometheus selectors, matched against grouping keys: a missing label is empty, and a
//! regular expression must match the entire value.

mod budget;
mod dialect;
mod error;
mod expression;
mod parse;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::Deref;

use crate::group::model::{Group, GroupingKey, JOB};
use crate::pb::v1;
use crate::time::clock::UnixNanos;
use expression::Expression;

/// A filter on groups: label selectors and a minimum age.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Selection {
    /// A group must match at least one selector. An empty list matches all groups.
    pub(crate) selectors: Vec<Selector>,
    /// Selects only groups whose last push, successful or failed, was before this time.
    pub(crate) before: Option<UnixNanos>,
}

/// A list of label matchers, all of which must match.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Selector(Vec<Matcher>);

#[derive(Debug, Clone, PartialEq)]
struct Matcher {
    label: String,
    negated: bool,
    value: Value,
}

#[derive(Debug, Clone, PartialEq)]
enum Value {
    Exact(String),
    Regex(Expression),
}

impl Selection {
    /// Whether the group is selected. Compiles the regular expressions on each call: for more than one
    /// group, use [`Selection::find`].
    #[cfg(any(test, fuzzing))]
    pub(crate) fn has(&self, group: &Group) -> bool {
        self.find([group], || true).is_some_and(|found| !found.is_empty())
    }

    /// Returns the selected groups in their input order, or `None` if `may_continue`, which is called
    /// before each match, returns false.
    ///
    /// Only one regular expression is compiled at a time, so memory does not grow with their number.
    pub(crate) fn find<G: Deref<Target = Group>>(
        &self,
        groups: impl IntoIterator<Item = G>,
        mut may_continue: impl FnMut() -> bool,
    ) -> Option<Vec<G>> {
        let is_old = |group: &G| self.before.is_none_or(|before| group.last_push_at() < before);
        let old = groups.into_iter().filter(is_old);
        let mut groups: Vec<_> = old.map(|group| (group, self.selectors.is_empty())).collect();
        for selector in &self.selectors {
            let mut candidates: Vec<_> = groups.iter_mut().filter(|(_, found)| !found).collect();
            for matcher in selector.cheapest_first() {
                if candidates.is_empty() {
                    break;
                }
                let mut accepts = matcher.compile();
                let mut stopped = false;
                candidates.retain(|(group, _)| {
                    stopped = stopped || !may_continue();
                    !stopped && accepts(matcher.value_in(group.key()))
                });
                if stopped {
                    return None;
                }
            }
            for (_, found) in candidates {
                *found = true;
            }
        }
        Some(groups.into_iter().filter_map(|(group, found)| found.then_some(group)).collect())
    }

    /// The jobs that can match, sorted. A single `None` stands for all of them.
    pub(super) fn jobs(&self) -> BTreeSet<Option<&str>> {
        let jobs: BTreeSet<_> = self.selectors.iter().map(|it| it.exact(JOB)).collect();
        if jobs.first().is_some_and(Option::is_some) { jobs } else { [None].into() }
    }

    /// The worst-case number of regex steps for this key. Needed because a match cannot be interrupted.
    pub(crate) fn steps(&self, key: &GroupingKey) -> usize {
        let steps = self.expressions_for(key).map(|(expression, text)| expression.steps(text));
        steps.fold(0, usize::saturating_add)
    }

    /// Whether it only compares a few labels of each group, so that no other selection is much faster.
    pub(crate) fn is_simple(&self) -> bool {
        self.matchers().count() <= 4 && !self.has_expressions()
    }

    pub(crate) fn has_expressions(&self) -> bool {
        self.matchers().any(|it| it.expression().is_some())
    }

    fn matchers(&self) -> impl Iterator<Item = &Matcher> {
        self.selectors.iter().flat_map(|selector| &selector.0)
    }

    /// The most bytes of this key that the regular expressions read.
    pub(super) fn bytes_read(&self, key: &GroupingKey) -> usize {
        self.expressions_for(key).map(|(_, text)| text.len()).sum()
    }

    /// The worst-case number of regex steps per byte read; at least 1.
    pub(super) fn steps_per_byte(&self) -> usize {
        self.matchers().filter_map(Matcher::expression).map(Expression::states).fold(1, usize::max)
    }

    /// The regular expressions that may be matched against this key, each with the value that it reads.
    fn expressions_for<'a>(
        &'a self,
        key: &'a GroupingKey,
    ) -> impl Iterator<Item = (&'a Expression, &'a str)> {
        let is_reached = |selector: &&Selector| {
            let mut exact = selector.0.iter().filter(|matcher| matcher.expression().is_none());
            exact.all(|matcher| matcher.compile()(matcher.value_in(key)))
        };
        let matchers = self.selectors.iter().filter(is_reached).flat_map(|selector| &selector.0);
        matchers.filter_map(|matcher| Some((matcher.expression()?, matcher.value_in(key))))
    }

    pub(super) fn to_pb(&self) -> v1::Selection {
        let matcher = |Matcher { label, negated, value }: &Matcher| {
            let (value, is_expression) = match value {
                Value::Exact(text) => (text.clone(), false),
                Value::Regex(expression) => (expression.expanded().to_owned(), true),
            };
            v1::Matcher { label: label.clone(), negated: *negated, value, is_expression }
        };
        let selector = |one: &Selector| v1::Selector { all: one.0.iter().map(matcher).collect() };
        let any = self.selectors.iter().map(selector).collect();
        v1::Selection { any, before_nanos: self.before.map(|at| at.0) }
    }

    pub(super) fn from_pb(pb: v1::Selection) -> Option<Selection> {
        let matcher = |v1::Matcher { label, negated, value, is_expression }| {
            let value = if is_expression {
                Value::Regex(Expression::from_log(value)?)
            } else {
                Value::Exact(value)
            };
            Some(Matcher { label, negated, value })
        };
        let selector =
            |pb: v1::Selector| pb.all.into_iter().map(matcher).collect::<Option<_>>().map(Selector);
        let selectors = pb.any.into_iter().map(selector).collect::<Option<_>>()?;
        Some(Selection { selectors, before: pb.before_nanos.map(UnixNanos) })
    }
}

impl Selector {
    /// Compiles a regular expression into a predicate that matches as `=~` does.
    pub(crate) fn compile_regex(
        text: &str,
    ) -> Result<impl FnMut(&str) -> bool + use<>, impl std::error::Error + use<>> {
        Expression::new(text, &mut budget::RegexBudget::default()).map(|expression| {
            let mut compiled = expression.compile();
            move |value: &str| compiled.matches(value)
        })
    }

    #[cfg(test)]
    pub(crate) fn matches(&self, key: &GroupingKey) -> bool {
        self.0.iter().all(|matcher| matcher.compile()(matcher.value_in(key)))
    }

    fn cheapest_first(&self) -> impl Iterator<Item = &Matcher> {
        let exact = self.0.iter().filter(|matcher| matcher.expression().is_none());
        exact.chain(self.0.iter().filter(|matcher| matcher.expression().is_some()))
    }

    /// Whether the selector matches a key without labels, as when a script's variable was unset.
    pub(crate) fn is_unconstrained(&self) -> bool {
        self.cheapest_first().all(|matcher| matcher.compile()(""))
    }

    /// The value that the selector requires of a label by an exact match, if any.
    pub(crate) fn exact(&self, label: &str) -> Option<&str> {
        self.0.iter().find_map(|matcher| match &matcher.value {
            Value::Exact(text) if matcher.label == label && !matcher.negated => Some(&**text),
            Value::Exact(_) | Value::Regex(_) => None,
        })
    }
}

impl Matcher {
    fn value_in<'a>(&self, key: &'a GroupingKey) -> &'a str {
        key.get(&self.label).unwrap_or_default()
    }

    fn expression(&self) -> Option<&Expression> {
        match &self.value {
            Value::Regex(expression) => Some(expression),
            Value::Exact(_) => None,
        }
    }

    /// Compiles the matcher into a predicate on label values.
    fn compile(&self) -> impl FnMut(&str) -> bool {
        let mut compiled = self.expression().map(|expression| Box::new(expression.compile()));
        move |text| {
            let is_equal = matches!(&self.value, Value::Exact(exact) if exact == text);
            compiled.as_mut().map_or(is_equal, |compiled| compiled.matches(text)) != self.negated
        }
    }
}
