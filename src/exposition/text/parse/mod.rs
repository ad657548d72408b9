//! Parses a body in the text format 0.0.4.
//!
//! The parser follows the Pushgateway's byte by byte, so that the same input gives the same error
//! text and line number. A line in braces without a metric name, on which the Pushgateway crashes
//! or adds the sample to an unrelated family, is rejected.

mod altered;
mod families;
mod labels;
mod lexer;
mod scan;
mod value;

use std::borrow::Cow;
use std::str::from_utf8;

use self::families::{Families, Labels, Sample, Target};
use self::lexer::{Keyword, Lexer, LineError, LineResult, Name, NameKind};
pub(in crate::exposition) use self::scan::scan_text;
use self::value::parse_kind;
use crate::exposition::alterations::Alterations;
use crate::exposition::float::parse_float_bytes;
use crate::exposition::goquote::quote;
use crate::exposition::meter::{Meter, ReserveMemory};
use crate::exposition::name::is_metric_name;
use crate::exposition::{ParseError, ParseRules};
use crate::pb::client::MetricFamily;

/// Parses a body. The families are in order of first appearance; those without samples are left out.
pub fn parse_text(body: &[u8], rules: &ParseRules) -> Result<Vec<MetricFamily>, ParseError> {
    parse_text_metered(body, rules, &mut |_| true, &mut Alterations::default())
        .map_err(|failure| failure.error)
}

/// A parse error and the number of its line.
pub(in crate::exposition) struct ParseFailure {
    pub(in crate::exposition) line: usize,
    pub(in crate::exposition) error: ParseError,
}

/// Like [`parse_text`], but fails when `reserve` denies the memory that parsing needs.
pub(in crate::exposition) fn parse_text_metered(
    body: &[u8],
    rules: &ParseRules,
    reserve: ReserveMemory<'_>,
    alterations: &mut Alterations,
) -> Result<Vec<MetricFamily>, ParseFailure> {
    let mut parser = Parser {
        lexer: Lexer::new(body),
        rules,
        families: Families::new(rules, Meter::new(reserve), alterations),
        labels: Vec::new(),
        bound: None,
        last_name: Cow::Borrowed(&[]),
        current: None,
    };
    let mut line = 1;
    while parser.line().map_err(|error| ParseFailure { line, error: error.in_line(line) })? {
        line += 1;
    }
    Ok(parser.families.finish())
}

struct Parser<'a, 'r> {
    lexer: Lexer<'a>,
    rules: &'r ParseRules,
    families: Families<'r>,
    /// The labels of the current line, except `quantile` or `le`. Reused between lines.
    labels: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    /// The number in the `quantile` or `le` label of the current line.
    bound: Option<f64>,
    /// The last resolved name, cached because the lines of a family are usually adjacent. A name
    /// always resolves to the same target.
    last_name: Cow<'a, [u8]>,
    /// The target of `last_name`. Errors name this family, even on a line that has no name yet.
    current: Option<Target>,
}

impl<'a> Parser<'a, '_> {
    /// Parses one line; returns false at the end of the body.
    fn line(&mut self) -> LineResult<bool> {
        self.labels.clear();
        self.bound = None;
        self.lexer.skip_blanks();
        match self.lexer.peek_or_end() {
            None => return Ok(false),
            Some(b'\n') => self.lexer.bump(),
            Some(b'#') => {
                self.lexer.bump();
                self.comment()?;
            }
            Some(b'{') => {
                self.lexer.bump();
                let target = self.labels(None)?;
                self.value(target)?;
            }
            Some(_) => self.sample()?,
        }
        Ok(true)
    }

    /// Parses a HELP, TYPE or comment line after its `#`.
    fn comment(&mut self) -> LineResult<()> {
        let Some((keyword, name)) = self.lexer.comment()? else { return Ok(()) };
        let target = self.resolve(name)?;
        self.lexer.skip_blanks();
        if self.lexer.peek()? == b'\n' {
            self.lexer.bump();
            return Ok(());
        }
        match keyword {
            Keyword::Help => self.help(target),
            Keyword::Type => self.kind(target),
        }
    }

    fn help(&mut self, target: Target) -> LineResult<()> {
        if self.families.has_help(target) {
            let name = quote(self.families.name(target).as_bytes());
            return Err(format!("second HELP line for metric name {name}").into());
        }
        let help = self.lexer.help()?;
        self.families.set_help(target, &help)
    }

    fn kind(&mut self, target: Target) -> LineResult<()> {
        if self.families.kind(target).is_some() {
            let name = quote(self.families.name(target).as_bytes());
            let text = format!("second TYPE line for metric name {name}");
            return Err((text + ", or TYPE reported after samples").into());
        }
        let word = without_backslashes(self.lexer.rest_of_line()?);
        let kind =
            parse_kind(&word).ok_or_else(|| format!("unknown metric type {}", quote(&word)))?;
        self.families.set_kind(target, kind);
        Ok(())
    }

    /// Reads a line that begins with a metric name.
    fn sample(&mut self) -> LineResult<()> {
        let name = self.lexer.name(NameKind::Metric)?;
        if name.bytes.is_empty() {
            return Err("invalid metric name".to_owned().into());
        }
        let target = self.resolve(name)?;
        self.families.default_to_untyped(target);
        self.lexer.skip_blanks();
        if self.lexer.peek()? == b'{' {
            self.lexer.bump();
            self.labels(Some(target))?;
        }
        self.value(target)
    }

    /// Validates a metric name and resolves it to its family.
    fn resolve(&mut self, name: Name<'a>) -> LineResult<Target> {
        if let Some(target) = self.current.filter(|_| self.last_name == name.bytes) {
            return Ok(target);
        }
        if let Some(error) = self.rules.name_error("metric", name.bytes.len()) {
            return Err(error.into());
        }
        let valid = from_utf8(&name.bytes)
            .ok()
            .filter(|text| name.is_plain || is_metric_name(text, self.rules.utf8_names));
        let Some(text) = valid else {
            return Err(format!("invalid metric name {}", quote(&name.bytes)).into());
        };
        let target = self.families.resolve(text)?;
        self.current = Some(target);
        self.last_name = name.bytes;
        Ok(target)
    }

    /// Parses the value and the optional timestamp, through the end of the line.
    fn value(&mut self, target: Target) -> LineResult<()> {
        self.lexer.skip_blanks();
        let token = self.lexer.until_whitespace()?;
        let Some(value) = parse_float_bytes(token) else {
            return Err(format!("expected float as value, got {}", quote(token)).into());
        };
        let labels: &Labels<'_> = &self.labels;
        let position = self.families.add(&Sample { target, labels, bound: self.bound, value })?;
        if self.lexer.peek()? == b'\n' {
            self.lexer.bump();
            return Ok(());
        }
        self.lexer.skip_blanks();
        let token = self.lexer.until_whitespace()?;
        let Some(timestamp_ms) = from_utf8(token).ok().and_then(|text| text.parse().ok()) else {
            return Err(format!("expected integer as timestamp, got {}", quote(token)).into());
        };
        self.families.set_timestamp(position, timestamp_ms);
        let rest = without_backslashes(self.lexer.rest_of_line()?);
        if rest.is_empty() {
            return Ok(());
        }
        Err(format!("spurious string after timestamp: {}", quote(&rest)).into())
    }

    /// Builds an error that names this line's family, or the previous one if it is not known yet.
    fn family_error(&self, what: &str) -> LineError {
        let name = self.current.map_or("", |target| self.families.name(target));
        format!("{what} {}", quote(name.as_bytes())).into()
    }
}

/// Drops backslashes, as the Pushgateway does where there are no escapes. Clients may rely on it.
fn without_backslashes(bytes: &[u8]) -> Cow<'_, [u8]> {
    if memchr::memchr(b'\\', bytes).is_none() {
        return Cow::Borrowed(bytes);
    }
    bytes.iter().copied().filter(|byte| *byte != b'\\').collect()
}

#[cfg(test)]
mod tests;
