//! Selectors as people write them: `{job="backup",instance=~"db-.*"}`, with or without the braces.

use std::str::Chars;

use super::allowance::Allowance;
use super::expression::Expression;
use super::{Matcher, Selector, Value};
use crate::exposition::goquote::quote;
use crate::limits::SELECTION_BYTES_MAX;

const QUOTES: [char; 3] = ['"', '\'', '`'];

impl Selector {
    /// Reads those of one request, which share their limits.
    pub fn parse_all(texts: &[&str]) -> Result<Vec<Selector>, String> {
        if texts.iter().map(|text| text.len()).sum::<usize>() > SELECTION_BYTES_MAX {
            return Err(format!("selectors may have {SELECTION_BYTES_MAX} bytes together"));
        }
        let mut parser = Parser { rest: "", allowance: Allowance::default() };
        let one = |text| {
            parser.rest = text;
            let shown = str::replace(text, char::is_control, " ");
            parser.selector().map_err(|why| format!("invalid selector `{shown}`: {why}"))
        };
        texts.iter().copied().map(one).collect()
    }
}

struct Parser<'a> {
    rest: &'a str,
    allowance: Allowance,
}

impl Parser<'_> {
    fn take(&mut self, sign: &str) -> bool {
        self.rest = self.rest.trim_start();
        self.rest.strip_prefix(sign).map(|rest| self.rest = rest.trim_start()).is_some()
    }

    fn selector(&mut self) -> Result<Selector, String> {
        let end = if self.take("{") { "}" } else { "" };
        let mut matchers = Vec::new();
        while self.rest.trim() != end || (end.is_empty() && matchers.is_empty()) {
            matchers.push(self.matcher()?);
            if !self.take(",") && self.rest.trim() != end {
                let end = if end.is_empty() { "the end" } else { "a } at the end" };
                return Err(format!("a comma or {end} must follow a value"));
            }
        }
        Ok(Selector(matchers))
    }

    fn matcher(&mut self) -> Result<Matcher, String> {
        let label = if self.rest.starts_with(QUOTES) { self.text()? } else { self.word() };
        let sign = ["=~", "!~", "!=", "="].into_iter().find(|sign| self.take(sign));
        let Some(sign) = sign.filter(|_| !label.is_empty() && label != "__name__") else {
            let example = r#"{job="backup",instance=~"db-.*"}"#;
            return Err(format!("name labels of the grouping key and no metric, as in {example}"));
        };
        let text = self.text()?;
        let value = if sign.ends_with('~') { self.expression(&text)? } else { Value::Exact(text) };
        Ok(Matcher { label, negated: sign.starts_with('!'), value })
    }

    fn expression(&mut self, text: &str) -> Result<Value, String> {
        let wrong = |why| format!("regular expression {}: {why}", quote(text.as_bytes()));
        Expression::new(text, &mut self.allowance).map(Value::Like).map_err(wrong)
    }

    fn word(&mut self) -> String {
        let end = self.rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let (word, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        word.to_owned()
    }

    fn text(&mut self) -> Result<String, String> {
        let mut chars = self.rest.chars();
        let opened = chars.next().filter(|c| QUOTES.contains(c));
        let opened = opened.ok_or("a value needs quotes, which a shell may have taken away")?;
        let mut text = String::new();
        loop {
            match chars.next().ok_or("a quote is not closed")? {
                c if c == opened => break,
                '\\' if opened != '`' => text
                    .push(escaped(&mut chars).ok_or(r"unknown escape: write \\ for a backslash")?),
                c => text.push(c),
            }
        }
        self.rest = chars.as_str();
        Ok(text)
    }
}

/// What follows a backslash, as Go quotes it.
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
