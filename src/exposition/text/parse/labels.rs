//! Parses the braces of a sample line: labels and, in the quoted syntax, the metric name.

use super::Parser;
use super::families::Target;
use super::lexer::{Lexer, LineResult, Name, NameKind};
use super::repeat::AroundBound;
use crate::exposition::flat::{Label, is_utf8};
use crate::exposition::float::parse_float_bytes;
use crate::exposition::goquote::{quote, quote_byte};
use crate::exposition::name::{bound_label, is_label_name};

/// The reserved label name for the metric name.
const METRIC_NAME_LABEL: &str = "__name__";

impl<'a> Parser<'a, '_> {
    /// Parses from after the opening brace through the closing one. If `named_before` is `None`,
    /// the braces must contain the metric name.
    pub(super) fn labels(
        &mut self,
        line: &Lexer<'a>,
        named_before: Option<Target>,
    ) -> LineResult<(Target, Option<AroundBound<'a>>)> {
        let mut target = named_before;
        let mut bound_label = target.and_then(|target| self.bound_label(target));
        let has_only_labels = named_before.is_some() && bound_label.is_none();
        if let Some(target) = named_before.filter(|_| has_only_labels && self.next_braces()) {
            return Ok((target, None));
        }
        self.braces.labels.clear();
        let mut after_value = self.lexer.clone();
        let mut at_bound = None;
        loop {
            self.lexer.skip_blanks();
            if self.lexer.peek()? == b'}' {
                break;
            }
            let name = self.lexer.name(NameKind::Label)?;
            if name.bytes.is_empty() {
                return Err(self.family_error("invalid label name for metric"));
            }
            self.lexer.skip_blanks();
            if self.lexer.peek()? != b'=' {
                let named = self.name_in_braces(name, named_before.is_some(), target)?;
                (target, bound_label) = (Some(named), self.bound_label(named));
            } else if bound_label == Some(name.bytes) {
                self.lexer.bump();
                let before = self.lexer.since(line);
                self.bound(name)?;
                at_bound = Some((before, self.lexer.clone()));
            } else {
                self.lexer.bump();
                self.braces.labels.push([self.lexer.since(&after_value), name.bytes]);
                self.label(name)?;
                after_value = self.lexer.clone();
            }
            // The next byte is a comma or the closing brace.
            self.lexer.skip(b",");
        }
        self.lexer.bump();
        self.braces.end = has_only_labels.then(|| self.lexer.since(&after_value));
        let target = target.ok_or_else(|| "invalid metric name".to_owned())?;
        if let Some(bound_label) = bound_label.filter(|_| named_before.is_none()) {
            self.extract_bound(bound_label)?;
        }
        Ok((target, at_bound.map(|(before, end)| [before, self.lexer.since(&end)])))
    }

    /// Handles a name in braces that has no value: it is the metric name, unless the line has one.
    fn name_in_braces(
        &mut self,
        name: Name<'a>,
        is_named_before: bool,
        named_here: Option<Target>,
    ) -> LineResult<Target> {
        let next = self.lexer.peek()?;
        if is_named_before {
            let found = quote_byte(next);
            return Err(format!("expected '=' after label name, found {found}").into());
        }
        if named_here.is_some() {
            return Err(self.family_error("multiple metric names for metric"));
        }
        if !matches!(next, b',' | b'}') {
            return Err(format!("unexpected end of metric name {}", quote_byte(next)).into());
        }
        let target = self.resolve(name)?;
        self.families.infer_kind(target.family);
        Ok(target)
    }

    /// Parses a label from after its `=` up to the next comma or closing brace.
    #[inline(always)]
    pub(super) fn label(&mut self, name: Name<'a>) -> LineResult<()> {
        let name = self.label_name(name)?;
        if self.line_labels().iter().any(|other| other.name == name) {
            return Err(self.family_error("duplicate label names for metric"));
        }
        let value = self.label_value(name)?;
        self.end_of_label(value)?;
        self.families.out.body.labels.push(Label { name, value });
        self.rules.labels_error(self.line_labels().len()).map_or(Ok(()), |error| Err(error.into()))
    }

    /// Like [`Parser::label`], for `quantile` or `le`.
    fn bound(&mut self, name: Name<'a>) -> LineResult<()> {
        let name = self.label_name(name)?;
        let value = self.label_value(name)?;
        self.bound = parse_bound(name, value)?;
        self.end_of_label(value)
    }

    #[inline(always)]
    fn label_name(&mut self, name: Name<'a>) -> LineResult<&'a [u8]> {
        if let Some(error) = self.rules.name_error("label", name.bytes.len()) {
            return Err(error.into());
        }
        if name.bytes == METRIC_NAME_LABEL.as_bytes() {
            return Err(format!("label name \"{METRIC_NAME_LABEL}\" is reserved").into());
        }
        if !name.is_plain {
            let text = str::from_utf8(name.bytes);
            if !text.is_ok_and(|text| is_label_name(text, self.rules.utf8_names)) {
                return Err(format!("invalid label name {}", quote(name.bytes)).into());
            }
            self.families.out.body.has_utf8_names = true;
        }
        Ok(name.bytes)
    }

    #[inline(always)]
    fn label_value(&mut self, label: &[u8]) -> LineResult<&'a [u8]> {
        self.lexer.skip_blanks();
        let first = self.lexer.peek()?;
        if first != b'"' {
            let found = quote_byte(first);
            return Err(format!("expected '\"' at start of label value, found {found}").into());
        }
        self.lexer.bump();
        let value = self.lexer.label_value(self.unknown_escape)?;
        if !self.is_utf8 && !is_utf8(value) {
            return Err(format!("invalid label value {}", quote(value)).into());
        }
        self.rules.value_error(label, value.len()).map_or(Ok(value), |error| Err(error.into()))
    }

    #[inline(always)]
    fn end_of_label(&mut self, value: &[u8]) -> LineResult<()> {
        self.lexer.skip_blanks();
        if matches!(self.lexer.peek()?, b',' | b'}') {
            return Ok(());
        }
        Err(format!("unexpected end of label value {}", quote(value)).into())
    }

    /// The labels of the current line so far.
    #[inline]
    pub(super) fn line_labels(&self) -> &[Label<'a>] {
        self.families.out.body.labels.get(self.first_label..).unwrap_or_default()
    }

    /// The label that holds a bound in this family.
    fn bound_label(&self, target: Target) -> Option<&'static [u8]> {
        bound_label(self.families.get(target.family).kind?).map(str::as_bytes)
    }

    /// Moves the bound out of the labels that were parsed before the metric name was known.
    fn extract_bound(&mut self, bound_label: &[u8]) -> LineResult<()> {
        if let Some(at) = self.line_labels().iter().position(|label| label.name == bound_label) {
            let label = self.families.out.body.labels.remove(self.first_label + at);
            let bound = parse_bound(bound_label, label.value)?;
            self.bound = self.bound.or(bound);
        }
        Ok(())
    }
}

/// Parses a `quantile` or `le` value. `NaN` gives `None`, and the line's value is then ignored.
fn parse_bound(label: &[u8], value: &[u8]) -> LineResult<Option<f64>> {
    let Some(bound) = parse_float_bytes(value) else {
        let label = label.escape_ascii();
        return Err(
            format!("expected float as value for '{label}' label, got {}", quote(value)).into()
        );
    };
    Ok(Some(bound).filter(|bound| !bound.is_nan()))
}
