//! Formats a log line as logfmt or JSON, starting with the keys `ts`, `level`, `caller` and `msg`.

use std::error::Error;
use std::fmt::{self, Write as _};

use tracing::field::{Field, Visit};

use super::{LogFormat, LogLevel};
use crate::os::escape;
use crate::time::clock::{UnixNanos, timestamp};

/// A log line under construction. Values are escaped, so the output is always a single line.
pub(crate) struct Line {
    format: LogFormat,
    text: String,
}

/// A field's value.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Value<'a> {
    /// A string, quoted if the format requires it.
    Text(&'a str),
    /// A number or a boolean, never quoted.
    Bare(&'a str),
}

impl Line {
    /// Starts a line with the four standard keys.
    pub(crate) fn new(
        format: LogFormat,
        at: UnixNanos,
        level: LogLevel,
        caller: &str,
        message: &str,
    ) -> Self {
        let mut line = Line { format, text: String::with_capacity(128) };
        line.field("ts", Value::Text(&format!("{:.3}", timestamp(at))));
        line.field("level", Value::Text(level.name()));
        line.field("caller", Value::Text(caller));
        line.field("msg", Value::Text(message));
        line
    }

    /// Adds `key=value`.
    pub(crate) fn field(&mut self, key: &str, value: Value<'_>) {
        match self.format {
            LogFormat::Logfmt => {
                if !self.text.is_empty() {
                    self.text.push(' ');
                }
                self.text.extend(key.chars().filter(|c| !needs_quotes(*c)));
                self.text.push('=');
                match value {
                    Value::Text(text) if text.is_empty() || text.contains(needs_quotes) => {
                        self.push_quoted(text);
                    }
                    Value::Text(text) | Value::Bare(text) => self.text.push_str(text),
                }
            }
            LogFormat::Json => {
                self.text.push(if self.text.is_empty() { '{' } else { ',' });
                self.push_quoted(key);
                self.text.push(':');
                match value {
                    Value::Text(text) => self.push_quoted(text),
                    Value::Bare(text) => self.text.push_str(text),
                }
            }
        }
    }

    /// Returns the complete line, including the newline.
    pub(crate) fn finish(mut self) -> String {
        if self.format == LogFormat::Json {
            self.text.push('}');
        }
        self.text.push('\n');
        self.text
    }

    /// Appends `text` in double quotes with JSON escapes, which logfmt parsers also accept.
    fn push_quoted(&mut self, text: &str) {
        self.text.push('"');
        for c in text.chars() {
            match c {
                '"' => self.text.push_str("\\\""),
                '\\' => self.text.push_str("\\\\"),
                '\n' => self.text.push_str("\\n"),
                '\r' => self.text.push_str("\\r"),
                '\t' => self.text.push_str("\\t"),
                c if escape::is_control(c) => {
                    write!(self.text, "\\u{:04x}", u32::from(c)).expect("a String grows");
                }
                c => self.text.push(c),
            }
        }
        self.text.push('"');
    }
}

fn needs_quotes(c: char) -> bool {
    matches!(c, '=' | '"') || c.is_whitespace() || escape::is_control(c)
}

/// Collects an event's message, and its other fields in order as (key, value, is unquoted).
#[derive(Default)]
pub(super) struct Fields {
    pub(super) message: String,
    pub(super) rest: Vec<(&'static str, String, bool)>,
}

impl Fields {
    fn add(&mut self, field: &Field, text: String, bare: bool) {
        match field.name() {
            "message" => self.message = text,
            name => self.rest.push((name.strip_prefix("r#").unwrap_or(name), text, bare)),
        }
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.add(field, format!("{value:?}"), false);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field, value.to_owned(), false);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add(field, value.to_string(), true);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add(field, value.to_string(), true);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field, value.to_string(), true);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        // JSON has no literals for infinity and NaN.
        self.add(field, value.to_string(), value.is_finite());
    }

    /// Records an error with its chain of sources, since often only the last names the real cause.
    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        let mut text = value.to_string();
        for source in std::iter::successors(value.source(), |&err| err.source()) {
            write!(text, ": {source}").expect("a String grows");
        }
        self.add(field, text, false);
    }
}
