//! Parses selectors such as `{job="backup",instance=~"db-.*"}`, with or without the braces.

use std::str::Chars;

use super::budget::RegexBudget;
use super::error::SelectorError::{self, Syntax};
use super::expression::Expression;
use super::{Matcher, Selector, Value};
use crate::limits::SELECTION_BYTES_MAX;

const QUOTES: [char; 3] = ['"', '\'', '`'];

impl Selector {
    /// Parses the selectors of one request, which share the size and regex limits.
    pub(crate) fn parse_all(texts: &[&str]) -> Result<Vec<Selector>, String> {
        if texts.iter().map(|text| text.len()).sum::<usize>() > SELECTION_BYTES_MAX {
            return Err(format!("selectors may have at most {SELECTION_BYTES_MAX} bytes in total"));
        }
        let mut parser = Parser { rest: "", budget: RegexBudget::default() };
        let parse = |text| {
            parser.rest = text;
            let shown = str::replace(text, char::is_control, " ");
            parser.selector().map_err(|why| format!("invalid selector `{shown}`: {why}"))
        };
        texts.iter().copied().map(parse).collect()
    }
}

struct Parser<'a> {
    rest: &'a str,
    budget: RegexBudget,
}

impl Parser<'_> {
    fn eat(&mut self, operator: &str) -> bool {
        self.rest = self.rest.trim_start();
        self.rest.strip_prefix(operator).map(|rest| self.rest = rest.trim_start()).is_some()
    }

    fn selector(&mut self) -> Result<Selector, SelectorError> {
        let end = if self.eat("{") { "}" } else { "" };
        let mut matchers = Vec::new();
        while self.rest.trim() != end || (end.is_empty() && matchers.is_empty()) {
            matchers.push(self.matcher()?);
            if !self.eat(",") && self.rest.trim() != end {
                return Err(Syntax(match end {
                    "" => "a comma or the end must follow a value",
                    _ => "a comma or a } at the end must follow a value",
                }));
            }
        }
        Ok(Selector(matchers))
    }

    fn matcher(&mut self) -> Result<Matcher, SelectorError> {
        let label = if self.rest.starts_with(QUOTES) { self.text()? } else { self.word() };
        let operator = ["=~", "!~", "!=", "="].into_iter().find(|operator| self.eat(operator));
        let Some(operator) = operator.filter(|_| !label.is_empty() && label != "__name__") else {
            return Err(Syntax(
                r#"expected grouping labels and no metric name, as in {job="backup",instance=~"db-.*"}"#,
            ));
        };
        let text = self.text()?;
        let value = if operator.ends_with('~') {
            let parsed = Expression::new(&text, &mut self.budget);
            Value::Regex(parsed.map_err(|cause| SelectorError::Expression { text, cause })?)
        } else {
            Value::Exact(text)
        };
        Ok(Matcher { label, negated: operator.starts_with('!'), value })
    }

    /// Consumes an unquoted label name, which may be empty.
    fn word(&mut self) -> String {
        let end = self.rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let (word, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        word.to_owned()
    }

    /// Consumes a quoted string, and returns it unescaped.
    fn text(&mut self) -> Result<String, SelectorError> {
        let mut chars = self.rest.chars();
        let delimiter = chars.next().filter(|c| QUOTES.contains(c));
        let delimiter =
            delimiter.ok_or(Syntax("a value needs quotes, which the shell may have removed"))?;
        let mut text = String::new();
        loop {
            match chars.next().ok_or(Syntax("a quote is not closed"))? {
                c if c == delimiter => break,
                '\\' if delimiter != '`' => {
                    let unknown = Syntax(r"unknown escape: write \\ for a backslash");
                    text.push(escaped(&mut chars).ok_or(unknown)?);
                }
                c => text.push(c),
            }
        }
        self.rest = chars.as_str();
        Ok(text)
    }
}

/// Decodes the Go escape sequence that follows a backslash.
fn escaped(chars: &mut Chars<'_>) -> Option<char> {
    let letter = chars.next()?;
    let mut number = |digits: usize| {
        let more = |sum: u32, _| Some(sum * 16 + chars.next()?.to_digit(16)?);
        char::from_u32((0..digits).try_fold(0, more)?)
    };
    match letter {
        '\\' | '"' | '\'' => Some(letter),
        'x' => number(2).filter(char::is_ascii),
        'u' => number(4),
        'U' => number(8),
        // They follow each other in ASCII.
        _ => ('\x07'..='\r').nth("abtnvfr".find(letter)?),
    }
}
