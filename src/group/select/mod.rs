//! Groups by their labels and their age.
//!
//! Selectors are those of Prometheus, held against grouping keys: a label that is missing is empty, and
//! a regular expression must match a whole value.

mod allowance;
mod expression;
mod parse;
#[cfg(test)]
mod tests;

use crate::clock::UnixNanos;
use crate::group::key::{GroupingKey, JOB};
use crate::group::stored::Group;
use crate::pb::v1;
use expression::Expression;

/// Which groups are meant.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Selection {
    /// One of them must match, if there are any.
    pub selectors: Vec<Selector>,
    /// Only groups without a push, refused or not, since then.
    pub before: Option<UnixNanos>,
}

/// Conditions on labels, all of which must hold.
#[derive(Debug, Clone, PartialEq)]
pub struct Selector(Vec<Matcher>);

#[derive(Debug, Clone, PartialEq)]
struct Matcher {
    label: String,
    negated: bool,
    value: Value,
}

#[derive(Debug, Clone, PartialEq)]
enum Value {
    Exact(String),
    Like(Expression),
}

impl Selection {
    /// Whether this group is among them.
    pub fn has(&self, group: &Group) -> bool {
        self.before.is_none_or(|before| group.last_push_at() < before)
            && (self.selectors.is_empty() || self.selectors.iter().any(|s| s.matches(group.key())))
    }

    /// How many steps its regular expressions take for this key at worst: a match cannot be interrupted.
    pub fn steps(&self, key: &GroupingKey) -> usize {
        self.selectors.iter().map(|one| one.steps(key)).fold(0, usize::saturating_add)
    }

    pub(super) fn to_pb(&self) -> v1::Selection {
        let matcher = |Matcher { label, negated, value }: &Matcher| {
            let (value, is_expression) = match value {
                Value::Exact(text) => (text.clone(), false),
                Value::Like(expression) => (expression.spelt_out().to_owned(), true),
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
                Value::Like(Expression::of_log(&value)?)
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
    pub(crate) fn matches(&self, key: &GroupingKey) -> bool {
        self.0.iter().all(|matcher| matcher.takes(key.get(&matcher.label).unwrap_or_default()))
    }

    fn steps(&self, key: &GroupingKey) -> usize {
        let mut steps = 0_usize;
        for matcher in &self.0 {
            let text = key.get(&matcher.label).unwrap_or_default();
            match &matcher.value {
                Value::Like(expression) => steps = steps.saturating_add(expression.steps(text)),
                Value::Exact(_) if matcher.takes(text) => {}
                Value::Exact(_) => break,
            }
        }
        steps
    }

    /// Whether it asks for no label to have a value, as when a script's variable was not set.
    pub fn is_open(&self) -> bool {
        self.0.iter().all(|matcher| matcher.takes(""))
    }

    /// The only job that it can match, if it names one.
    pub fn job(&self) -> Option<&str> {
        self.0.iter().find_map(|matcher| match &matcher.value {
            Value::Exact(job) if matcher.label == JOB && !matcher.negated => Some(&**job),
            Value::Exact(_) | Value::Like(_) => None,
        })
    }
}

impl Matcher {
    fn takes(&self, text: &str) -> bool {
        let fits = match &self.value {
            Value::Exact(exact) => exact == text,
            Value::Like(expression) => expression.matches(text),
        };
        fits != self.negated
    }
}
