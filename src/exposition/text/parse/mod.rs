//! Parses a body in the text format 0.0.4 or `OpenMetrics`.
//!
//! The parser follows the Pushgateway's byte by byte, so that the same input gives the same error
//! text and line number. A line in braces without a metric name, on which the Pushgateway crashes
//! or adds the sample to an unrelated family, is rejected. Of what the Pushgateway rejects, it
//! accepts the syntax of `OpenMetrics`, and repeated HELP and TYPE lines that agree.

#![expect(clippy::inline_always, reason = "calls for each token make parsing a fifth slower")]

mod altered;
mod exemplar;
mod families;
mod labels;
mod lexer;
mod openmetrics;
mod repeat;
mod value;

use std::borrow::Cow;
use std::str::from_utf8;

use bumpalo::Bump;

use self::families::{Families, Position, Target};
use self::lexer::{Keyword, Lexer, LineError, LineResult, Name, NameKind, UnknownEscape};
use self::repeat::{BoundLine, Braces};
use self::value::{Number, parse_kind};
use crate::exposition::builder::Builder;
use crate::exposition::flat::{FlatBody, to_text};
use crate::exposition::float::parse_float_bytes;
use crate::exposition::goquote::quote;
use crate::exposition::meter::ReserveMemory;
use crate::exposition::name::is_metric_name;
use crate::exposition::{ParseError, ParseOptions, ParseRules};
use crate::pb::client::{MetricFamily, MetricType};

/// Parses a body. The families are in order of first appearance; those without samples are left out.
pub(crate) fn parse_text(body: &[u8], rules: &ParseRules) -> Result<Vec<MetricFamily>, ParseError> {
    let texts = Bump::new();
    let parsed = parse_text_metered(body, &texts, rules, ParseOptions::default(), &mut |_| true);
    parsed.map(FlatBody::into_messages).map_err(|failure| failure.error)
}

/// A parse error and the number of its line.
pub(in crate::exposition) struct ParseFailure {
    pub(in crate::exposition) line: usize,
    pub(in crate::exposition) error: ParseError,
}

/// Like [`parse_text`], but fails when `reserve` denies the memory that parsing needs.
pub(in crate::exposition) fn parse_text_metered<'a>(
    body: &'a [u8],
    texts: &'a Bump,
    rules: &ParseRules,
    options: ParseOptions,
    reserve: ReserveMemory<'_>,
) -> Result<FlatBody<'a>, ParseFailure> {
    let has_eof = openmetrics::ends_with_eof(body);
    let mut parser = Parser {
        lexer: Lexer::new(body, texts),
        rules,
        unknown_escape: if has_eof { UnknownEscape::Literal } else { UnknownEscape::Invalid },
        is_utf8: from_utf8(body).is_ok(),
        allows_seconds: has_eof || options.strip_timestamps,
        families: Families::new(
            Builder::new(body.len(), texts, rules, reserve),
            options.openmetrics,
        ),
        first_label: 0,
        bound: None,
        previous: None,
        braces: Braces::default(),
        last_name: &[],
        current: None,
    };
    let mut line = 1;
    let failure = |error: LineError, line| ParseFailure { line, error: error.in_line(line) };
    while parser.line().map_err(|error| failure(error, line))? {
        line += 1;
    }
    parser.families.join_parts().map_err(|error| failure(error, line))?;
    let parsed = parser.families.finish();
    exemplar::check_limit(&parsed, rules).map_err(|error| ParseFailure { line, error })?;
    Ok(parsed)
}

struct Parser<'a, 'r> {
    lexer: Lexer<'a>,
    rules: &'r ParseRules,
    unknown_escape: UnknownEscape,
    /// Whether the entire body is UTF-8. Tokens end at ASCII bytes, so each of them then is, too.
    is_utf8: bool,
    /// Whether a timestamp may be a float, as the seconds of `OpenMetrics` are.
    allows_seconds: bool,
    families: Families<'a, 'r>,
    /// Where the labels of the current line, except `quantile` or `le`, begin in the body's list.
    first_label: usize,
    /// The number in the `quantile` or `le` label of the current line.
    bound: Option<f64>,
    /// The previous line, if it has such a label.
    previous: Option<BoundLine<'a>>,
    braces: Braces<'a>,
    /// The last resolved name, cached because the lines of a family are usually adjacent. A name
    /// always resolves to the same target.
    last_name: &'a [u8],
    /// The target of `last_name`. Errors name this family, even on a line that has no name yet.
    current: Option<Target>,
}

impl<'a> Parser<'a, '_> {
    /// Parses one line; returns false at the end of the body.
    fn line(&mut self) -> LineResult<bool> {
        self.lexer.skip_blanks();
        if let Some(BoundLine { around_bound, target, position }) = self.previous
            && self.next_bound(around_bound).is_some()
        {
            let number = self.number(target)?;
            self.families.add_part(position, number)?;
            return self.end_of_sample(target, position).map(|()| true);
        }
        self.previous = None;
        match self.lexer.peek_or_end() {
            None => return Ok(false),
            Some(b'\n') => self.lexer.bump(),
            Some(b'#') => {
                self.lexer.bump();
                self.comment()?;
                self.families.out.charge_texts()?;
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

    /// Whether the line names the family itself, and not a part such as its `_sum`.
    fn names_family(&self, target: Target) -> bool {
        self.last_name == self.families.get(target.family).name.as_bytes()
    }

    fn help(&mut self, target: Target) -> LineResult<()> {
        let help = self.lexer.help(self.unknown_escape);
        let Some(first) = self.families.get(target.family).help else {
            self.families.get_mut(target.family).help =
                Some(to_text(help?, self.families.out.texts));
            return Ok(());
        };
        let is_equal = help.is_ok_and(|help| String::from_utf8_lossy(help) == first);
        if is_equal && self.names_family(target) {
            return Ok(());
        }
        Err(self.family_error("second HELP line for metric name"))
    }

    fn kind(&mut self, target: Target) -> LineResult<()> {
        let declared = self.declared_kind();
        let Some(first) = self.families.get(target.family).kind else {
            let (kind, is_info) = declared?;
            self.families.get_mut(target.family).kind = Some(kind);
            if is_info {
                self.families.infos.insert(target.family);
            }
            return Ok(());
        };
        let first = (first, self.families.infos.contains(&target.family));
        if declared.is_ok_and(|declared| declared == first) && self.names_family(target) {
            return Ok(());
        }
        let name = quote(self.families.get(target.family).name.as_bytes());
        let text = format!("second TYPE line for metric name {name}");
        Err((text + ", or TYPE reported after samples").into())
    }

    /// Parses the rest of a TYPE line. Returns the type, and whether it is `info`.
    fn declared_kind(&mut self) -> LineResult<(MetricType, bool)> {
        let word = self.lexer.rest_of_line()?;
        if let Some(kind) = parse_kind(word) {
            return Ok((kind, false));
        }
        let word = without_backslashes(word);
        if word.eq_ignore_ascii_case(b"info") {
            return Ok((MetricType::Gauge, true));
        }
        let unknown = || format!("unknown metric type {}", quote(&word));
        Ok((parse_kind(&word).ok_or_else(unknown)?, false))
    }

    /// Parses a sample line.
    fn sample(&mut self) -> LineResult<()> {
        let start = self.lexer.clone();
        self.first_label = self.families.out.body.labels.len();
        self.bound = None;
        let (target, around_bound) = if self.lexer.skip(b"{") {
            self.labels(&start, None)?
        } else {
            let name = self.lexer.name(NameKind::Metric)?;
            if name.bytes.is_empty() {
                return Err("invalid metric name".to_owned().into());
            }
            let target = self.resolve(name)?;
            self.families.infer_kind(target.family);
            self.lexer.skip_blanks();
            if self.lexer.skip(b"{") { self.labels(&start, Some(target))? } else { (target, None) }
        };
        let number = self.number(target)?;
        let position = self.families.add(target.family, self.first_label, number)?;
        self.previous =
            around_bound.map(|around_bound| BoundLine { around_bound, target, position });
        self.end_of_sample(target, position)
    }

    /// Validates a metric name and resolves it to its family.
    fn resolve(&mut self, name: Name<'a>) -> LineResult<Target> {
        if let Some(target) = self.current.filter(|_| self.last_name == name.bytes) {
            return Ok(target);
        }
        if let Some(error) = self.rules.name_error("metric", name.bytes.len()) {
            return Err(error.into());
        }
        let is_valid = |text: &&str| name.is_plain || is_metric_name(text, self.rules.utf8_names);
        let Some(text) = from_utf8(name.bytes).ok().filter(is_valid) else {
            return Err(format!("invalid metric name {}", quote(name.bytes)).into());
        };
        self.families.out.body.has_utf8_names |= !name.is_plain;
        let target = self.families.resolve(text)?;
        self.current = Some(target);
        self.last_name = name.bytes;
        Ok(target)
    }

    /// Parses the value of a sample.
    #[inline(always)]
    fn number(&mut self, target: Target) -> LineResult<Number> {
        self.lexer.skip_blanks();
        let token = self.lexer.until_whitespace()?;
        let Some(value) = parse_float_bytes(token) else {
            return Err(format!("expected float as value, got {}", quote(token)).into());
        };
        Ok(Number { value, role: target.role, bound: self.bound })
    }

    /// Parses the optional timestamp and exemplar, through the end of the line.
    #[inline]
    fn end_of_sample(&mut self, target: Target, position: Position) -> LineResult<()> {
        if self.lexer.skip(b"\n") { Ok(()) } else { self.timestamp_and_exemplar(target, position) }
    }

    #[cold]
    fn timestamp_and_exemplar(&mut self, target: Target, position: Position) -> LineResult<()> {
        if self.exemplar(target, position)? {
            return Ok(());
        }
        self.lexer.skip_blanks();
        let token = self.lexer.until_whitespace()?;
        let Some(timestamp_ms) = self.timestamp(token) else {
            return Err(format!("expected integer as timestamp, got {}", quote(token)).into());
        };
        self.families.metric_mut(position)?.timestamp_ms = Some(timestamp_ms);
        if self.exemplar(target, position)? {
            return Ok(());
        }
        let rest = without_backslashes(self.lexer.rest_of_line()?);
        if rest.is_empty() {
            return Ok(());
        }
        Err(format!("spurious string after timestamp: {}", quote(&rest)).into())
    }

    /// Parses a timestamp. An integer counts as milliseconds even in `OpenMetrics`: no push stores it.
    #[expect(clippy::cast_possible_truncation, reason = "saturation is intended")]
    fn timestamp(&self, token: &[u8]) -> Option<i64> {
        from_utf8(token).ok()?.parse().ok().or_else(|| {
            let seconds = parse_float_bytes(token).filter(|it| it.is_finite())?;
            self.allows_seconds.then_some((seconds * 1e3) as i64)
        })
    }

    /// Builds an error that names this line's family, or the previous one if it is not known yet.
    fn family_error(&self, what: &str) -> LineError {
        let name = self.current.map_or("", |target| self.families.get(target.family).name);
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
