//! Reads `OTEL_*` variables by the specification's general rules: an empty value counts as unset,
//! and so does an invalid one, which is also reported.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::percent_decode_str;

/// The largest integer that the specification expects a variable to support.
pub(super) const INTEGER_MAX: u32 = i32::MAX.unsigned_abs();

/// A variable, or an item of its list, that has no effect.
#[derive(Debug)]
pub(in crate::telemetry) struct Ignored {
    pub(in crate::telemetry) variable: String,
    pub(in crate::telemetry) reason: String,
}

/// The `OTEL_*` variables that have not been read yet, and the problems found so far.
///
/// Each reader takes the names of one setting, in order of precedence.
pub(in crate::telemetry) struct Variables {
    unread: BTreeMap<String, String>,
    pub(in crate::telemetry) ignored: Vec<Ignored>,
}

/// The names of an exporter setting: the one for traces, then the one for all signals.
pub(super) fn otlp(suffix: &str) -> [String; 2] {
    ["TRACES_", ""].map(|signal| format!("OTEL_EXPORTER_OTLP_{signal}{suffix}"))
}

impl Variables {
    pub(in crate::telemetry) fn from_environment() -> Variables {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        Variables::new(std::env::vars_os().map(|(name, value)| (text(name), text(value))))
    }

    pub(super) fn new(all: impl IntoIterator<Item = (String, String)>) -> Variables {
        let all = all.into_iter().map(|(name, value)| (name, value.trim().to_owned()));
        let unread = all.filter(|(name, value)| name.starts_with("OTEL_") && !value.is_empty());
        Variables { unread: unread.collect(), ignored: Vec::new() }
    }

    fn ignore(&mut self, variable: &str, reason: impl Into<String>) {
        self.ignored.push(Ignored { variable: variable.to_owned(), reason: reason.into() });
    }

    /// Reports the unread variables with one of `prefixes`, unless their value is `none`.
    pub(super) fn ignore_unread(&mut self, prefixes: &[&str], reason: &str) {
        for (name, value) in std::mem::take(&mut self.unread) {
            let matches = prefixes.iter().any(|prefix| name.starts_with(prefix));
            if matches && !value.eq_ignore_ascii_case("none") {
                self.ignore(&name, reason);
            }
        }
    }

    /// Marks `names` as read, and returns those that are set, with their values.
    fn take(&mut self, names: &[impl AsRef<str>]) -> Vec<(String, String)> {
        names.iter().filter_map(|name| self.unread.remove_entry(name.as_ref())).collect()
    }

    /// The name and value of the first variable that is set.
    pub(super) fn entry(&mut self, names: &[impl AsRef<str>]) -> Option<(String, String)> {
        self.take(names).into_iter().next()
    }

    pub(super) fn text(&mut self, names: &[impl AsRef<str>]) -> Option<String> {
        self.entry(names).map(|(_, value)| value)
    }

    /// The first value that `parse` accepts. Its error is the reason for ignoring a value.
    fn parsed<T>(
        &mut self,
        names: &[impl AsRef<str>],
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<T> {
        let mut set = self.take(names).into_iter();
        set.find_map(|(name, value)| parse(&value).map_err(|why| self.ignore(&name, why)).ok())
    }

    /// Only `true` is true, in any case.
    pub(super) fn is_true(&mut self, names: &[impl AsRef<str>]) -> bool {
        let Some((name, value)) = self.entry(names) else { return false };
        let choice = choose(&value, &[("true", true), ("false", false)]);
        choice.map_err(|why| self.ignore(&name, why)).unwrap_or(false)
    }

    pub(super) fn one_of<T: Copy>(
        &mut self,
        names: &[impl AsRef<str>],
        choices: &[(&str, T)],
    ) -> Option<T> {
        self.parsed(names, |value| choose(value, choices))
    }

    /// Whether a comma-separated list enables `supported`: it does unless it has only `none`.
    pub(super) fn enables(&mut self, name: &str, supported: &str) -> bool {
        let list = self.text(&[name]).unwrap_or_default();
        let choices = items(&list).map(|item| choose(item, &[(supported, true), ("none", false)]));
        let valid = choices.filter_map(|choice| choice.map_err(|why| self.ignore(name, why)).ok());
        valid.reduce(|one, other| one || other).unwrap_or(true)
    }

    pub(super) fn number<T: FromStr + PartialOrd + Display>(
        &mut self,
        names: &[impl AsRef<str>],
        range: RangeInclusive<T>,
    ) -> Option<T> {
        self.parsed(names, |value| {
            let number = value.parse().ok().filter(|number| range.contains(number));
            let (min, max) = (range.start(), range.end());
            number.ok_or_else(|| format!("'{value}' is not a number from {min} to {max}"))
        })
    }

    pub(super) fn duration(&mut self, names: &[impl AsRef<str>], default_ms: u32) -> Duration {
        Duration::from_millis(self.number(names, 0..=INTEGER_MAX).unwrap_or(default_ms).into())
    }

    /// A duration for which 0 means no limit.
    pub(super) fn timeout(&mut self, names: &[impl AsRef<str>], default_ms: u32) -> Duration {
        let timeout = self.duration(names, default_ms);
        if timeout.is_zero() { Duration::from_millis(INTEGER_MAX.into()) } else { timeout }
    }

    /// The valid headers of a list. An invalid one is not quoted, because it may be a secret.
    pub(super) fn headers(&mut self, names: &[impl AsRef<str>]) -> HeaderMap {
        let (variable, list) = self.entry(names).unwrap_or_default();
        let mut headers = HeaderMap::new();
        for (number, item) in (1_usize..).zip(items(&list)) {
            let header = decode_pair(item).and_then(|(name, value)| {
                Some((HeaderName::try_from(name).ok()?, HeaderValue::try_from(value).ok()?))
            });
            if let Some((name, mut value)) = header {
                value.set_sensitive(true);
                headers.insert(name, value);
            } else {
                self.ignore(&variable, format!("item {number} is not a valid header {PAIR}"));
            }
        }
        headers
    }

    /// The attributes of a list; none if one of them is invalid.
    pub(super) fn attributes(&mut self, name: &str) -> Vec<(String, String)> {
        let parse = |list: &str| {
            let pair = |item| decode_pair(item).ok_or_else(|| format!("'{item}' is not {PAIR}"));
            items(list).map(pair).collect()
        };
        self.parsed(&[name], parse).unwrap_or_default()
    }
}

const PAIR: &str = "of the form name=value, in percent-encoded UTF-8";

fn choose<T: Copy>(value: &str, choices: &[(&str, T)]) -> Result<T, String> {
    let found = choices.iter().find(|(word, _)| word.eq_ignore_ascii_case(value));
    found.map(|(_, choice)| *choice).ok_or_else(|| {
        let words: Vec<_> = choices.iter().map(|(word, _)| *word).collect();
        format!("'{value}' is not supported; use one of {}", words.join(", "))
    })
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn decode_pair(item: &str) -> Option<(String, String)> {
    let decode =
        |text: &str| Some(percent_decode_str(text.trim()).decode_utf8().ok()?.into_owned());
    let (name, value) = item.split_once('=').filter(|(name, _)| !name.is_empty())?;
    Some((decode(name)?, decode(value)?))
}
