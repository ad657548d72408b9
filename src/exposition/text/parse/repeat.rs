//! Skips the parts of a sample line that repeat an earlier line, and so have been checked already.

use super::Parser;
use super::families::{Position, Target};
use super::lexer::Lexer;
use crate::exposition::flat::Label;
use crate::exposition::float::parse_float_bytes;

/// A line through its closing brace, before and after the quoted value of `quantile` or `le`.
pub(super) type AroundBound<'a> = [&'a [u8]; 2];

/// A line of a bucket or quantile. The next line usually differs only in its bound and its value.
#[derive(Clone, Copy)]
pub(super) struct BoundLine<'a> {
    pub(super) around_bound: AroundBound<'a>,
    pub(super) target: Target,
    pub(super) position: Position,
}

/// The text within the last braces, without their quoted values. The next ones usually have the same.
#[derive(Default)]
pub(super) struct Braces<'a> {
    /// The text before each value, and the name of its label.
    pub(super) labels: Vec<[&'a [u8]; 2]>,
    /// The text after the last value. `None` if the braces also had a bound or a metric name.
    pub(super) end: Option<&'a [u8]>,
}

impl<'a> Parser<'a, '_> {
    /// Consumes the name and braces of a line if they differ from these only in a valid bound.
    #[inline]
    pub(super) fn next_bound(&mut self, [before, after]: AroundBound<'a>) -> Option<()> {
        let mut ahead = self.lexer.clone();
        let bound = self.value_after(before, &mut ahead).filter(|_| ahead.skip(after))?;
        self.bound = Some(parse_float_bytes(bound).filter(|bound| !bound.is_nan())?);
        self.lexer = ahead;
        Some(())
    }

    /// Consumes the rest of the braces if they differ from the last ones only in valid values.
    #[inline]
    pub(super) fn next_braces(&mut self) -> bool {
        let Some(end) = self.braces.end.filter(|_| self.is_utf8) else { return false };
        let mut ahead = self.lexer.clone();
        for &[before, name] in &self.braces.labels {
            let Some(value) = self.value_after(before, &mut ahead) else { break };
            self.families.out.body.labels.push(Label { name, value });
        }
        let is_same = self.line_labels().len() == self.braces.labels.len() && ahead.skip(end);
        if is_same {
            self.lexer = ahead;
        } else {
            self.families.out.body.labels.truncate(self.first_label);
        }
        is_same
    }

    /// Consumes `before`, and a quoted value that has no escapes and is within the limit.
    #[inline(always)]
    fn value_after(&self, before: &[u8], ahead: &mut Lexer<'a>) -> Option<&'a [u8]> {
        (ahead.skip(before) && ahead.skip(b"\"")).then_some(())?;
        let value = ahead.quoted_text();
        (value.len() <= self.rules.value_bytes_max && ahead.skip(b"\"")).then_some(value)
    }
}
