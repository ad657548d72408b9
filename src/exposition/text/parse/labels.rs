//! Parses the braces of a sample line: labels and, in the quoted syntax, the metric name.

use std::borrow::Cow;
use std::str::from_utf8;

use super::Parser;
use super::families::Target;
use super::lexer::{LineResult, Name, NameKind};
use crate::exposition::float::parse_float;
use crate::exposition::goquote::{quote, quote_byte};
use crate::exposition::name::{bound_label, is_label_name};

/// The reserved label name for the metric name.
const METRIC_NAME_LABEL: &str = "__name__";

impl<'a> Parser<'a, '_> {
    /// Parses from after the opening brace through the closing one. If `named_before` is `None`,
    /// the braces must contain the metric name.
    pub(super) fn labels(&mut self, named_before: Option<Target>) -> LineResult<Target> {
        let mut target = named_before;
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
            if self.lexer.peek()? == b'=' {
                self.lexer.bump();
                self.label(name, target)?;
            } else {
                target = Some(self.name_in_braces(name, named_before.is_some(), target)?);
            }
            // The next byte is a comma or the closing brace.
            if self.lexer.peek()? == b',' {
                self.lexer.bump();
            }
        }
        self.lexer.bump();
        let target = target.ok_or_else(|| "invalid metric name".to_owned())?;
        if named_before.is_none() {
            self.extract_bound(target)?;
        }
        Ok(target)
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
        self.families.infer_kind(target);
        Ok(target)
    }

    /// Parses a label from after its `=` up to the next comma or closing brace.
    pub(super) fn label(&mut self, name: Name<'a>, target: Option<Target>) -> LineResult<()> {
        let name = self.label_name(name)?;
        let is_bound = target.is_some_and(|target| self.bound_label(target) == Some(&*name));
        if !is_bound && self.labels.iter().any(|(other, _)| *other == name) {
            return Err(self.family_error("duplicate label names for metric"));
        }
        let value = self.label_value(&name)?;
        if is_bound {
            self.bound = parse_bound(&name, &value)?;
        }
        self.lexer.skip_blanks();
        if !matches!(self.lexer.peek()?, b',' | b'}') {
            let value = quote(value.as_bytes());
            return Err(format!("unexpected end of label value {value}").into());
        }
        if !is_bound {
            self.labels.push((name, value));
            if let Some(error) = self.rules.labels_error(self.labels.len()) {
                return Err(error.into());
            }
        }
        Ok(())
    }

    fn label_name(&self, name: Name<'a>) -> LineResult<Cow<'a, str>> {
        if let Some(error) = self.rules.name_error("label", name.bytes.len()) {
            return Err(error.into());
        }
        if *name.bytes == *METRIC_NAME_LABEL.as_bytes() {
            return Err(format!("label name \"{METRIC_NAME_LABEL}\" is reserved").into());
        }
        into_utf8(name.bytes)
            .and_then(|text| {
                let is_valid = name.is_plain || is_label_name(&text, self.rules.utf8_names);
                if is_valid { Ok(text) } else { Err(text.into_owned().into_bytes()) }
            })
            .map_err(|bytes| format!("invalid label name {}", quote(&bytes)).into())
    }

    fn label_value(&mut self, label: &str) -> LineResult<Cow<'a, str>> {
        self.lexer.skip_blanks();
        let first = self.lexer.peek()?;
        if first != b'"' {
            let found = quote_byte(first);
            return Err(format!("expected '\"' at start of label value, found {found}").into());
        }
        self.lexer.bump();
        let value = into_utf8(self.lexer.label_value(self.unknown_escape)?)
            .map_err(|bytes| format!("invalid label value {}", quote(&bytes)))?;
        match self.rules.value_error(label, value.len()) {
            Some(error) => Err(error.into()),
            None => Ok(value),
        }
    }

    /// The label that holds a bound in this family.
    fn bound_label(&self, target: Target) -> Option<&'static str> {
        bound_label(self.families.kind(target)?)
    }

    /// Moves the bound out of the labels that were parsed before the metric name was known.
    fn extract_bound(&mut self, target: Target) -> LineResult<()> {
        let Some(bound_label) = self.bound_label(target) else { return Ok(()) };
        if let Some(at) = self.labels.iter().position(|(name, _)| name == bound_label) {
            let (name, value) = self.labels.remove(at);
            let bound = parse_bound(&name, &value)?;
            self.bound = self.bound.or(bound);
        }
        Ok(())
    }
}

/// Converts bytes to a string, or returns them if they are not UTF-8.
fn into_utf8(bytes: Cow<'_, [u8]>) -> Result<Cow<'_, str>, Vec<u8>> {
    match bytes {
        Cow::Borrowed(bytes) => from_utf8(bytes).map(Cow::Borrowed).map_err(|_| bytes.to_vec()),
        Cow::Owned(bytes) => {
            String::from_utf8(bytes).map(Cow::Owned).map_err(std::string::FromUtf8Error::into_bytes)
        }
    }
}

/// Parses a `quantile` or `le` value. `NaN` gives `None`, and the line's value is then ignored.
fn parse_bound(label: &str, value: &str) -> LineResult<Option<f64>> {
    let Some(bound) = parse_float(value) else {
        let value = quote(value.as_bytes());
        return Err(format!("expected float as value for '{label}' label, got {value}").into());
    };
    Ok(Some(bound).filter(|bound| !bound.is_nan()))
}
