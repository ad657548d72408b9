//! Durations with Go's syntax, formatting and error texts, for compatibility with the Pushgateway's
//! flags and status page.

use std::fmt::Write as _;
use std::time::Duration;

/// Go's `time.Duration`: signed nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct GoDuration(pub(crate) i64);

/// Why a text is not a duration, in Go's words.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ParseError {
    #[error("time: invalid duration {}", go_quote(.0))]
    Invalid(String),
    #[error("time: missing unit in duration {}", go_quote(.0))]
    MissingUnit(String),
    #[error("time: unknown unit {} in duration {}", go_quote(.unit), go_quote(.text))]
    UnknownUnit { unit: String, text: String },
}

const GO_UNITS: [(&str, u64); 8] = [
    ("ns", 1),
    ("us", 1_000),
    ("\u{b5}s", 1_000),
    ("\u{3bc}s", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("m", 60_000_000_000),
    ("h", 3_600_000_000_000),
];

const DAYS_AND_WEEKS: [(&str, u64); 2] = [("d", 86_400_000_000_000), ("w", 604_800_000_000_000)];

/// Parses a duration as Go does: a sequence of decimal numbers, each with a unit up to hours.
pub(crate) fn parse_duration(text: &str) -> Result<GoDuration, ParseError> {
    parse(text, &[])
}

/// Like [`parse_duration`], but also accepts days (`d`) and weeks (`w`).
pub(crate) fn parse_duration_with_days(text: &str) -> Result<GoDuration, ParseError> {
    parse(text, &DAYS_AND_WEEKS)
}

fn parse(text: &str, more_units: &[(&str, u64)]) -> Result<GoDuration, ParseError> {
    let invalid = || ParseError::Invalid(text.to_owned());
    let negative = text.starts_with('-');
    let mut rest = text.strip_prefix(['-', '+']).unwrap_or(text);
    if rest == "0" {
        return Ok(GoDuration(0));
    }
    if rest.is_empty() {
        return Err(invalid());
    }
    let mut total = 0_u64;
    while !rest.is_empty() {
        let (whole, after) = split_while(rest, |c| c.is_ascii_digit());
        let (fraction, after) = match after.strip_prefix('.') {
            Some(after) => split_while(after, |c| c.is_ascii_digit()),
            None => ("", after),
        };
        if whole.is_empty() && fraction.is_empty() {
            return Err(invalid());
        }
        let (name, after) = split_while(after, |c| c != '.' && !c.is_ascii_digit());
        if name.is_empty() {
            return Err(ParseError::MissingUnit(text.to_owned()));
        }
        let Some((_, unit)) = GO_UNITS.iter().chain(more_units).find(|(known, _)| *known == name)
        else {
            return Err(ParseError::UnknownUnit { unit: name.to_owned(), text: text.to_owned() });
        };
        let whole: u64 = if whole.is_empty() { 0 } else { whole.parse().map_err(|_| invalid())? };
        total = whole
            .checked_mul(*unit)
            .and_then(|nanos| nanos.checked_add(fraction_of(fraction, *unit)))
            .and_then(|nanos| total.checked_add(nanos))
            .filter(|nanos| *nanos <= i64::MIN.unsigned_abs())
            .ok_or_else(invalid)?;
        rest = after;
    }
    let nanos =
        if negative { 0_i64.checked_sub_unsigned(total) } else { i64::try_from(total).ok() };
    nanos.map(GoDuration).ok_or_else(invalid)
}

/// Returns `0.digits` × `unit`, truncated to nanoseconds.
fn fraction_of(digits: &str, unit: u64) -> u64 {
    // 18 digits resolve less than a nanosecond of a week, so further ones are ignored.
    let mut value = 0_u128;
    let mut scale = 1_u128;
    for digit in digits.bytes().take(18) {
        value = value * 10 + u128::from(digit - b'0');
        scale *= 10;
    }
    u64::try_from(u128::from(unit) * value / scale).unwrap_or(0)
}

fn split_while(text: &str, accept: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !accept(c)).unwrap_or(text.len()))
}

/// Quotes as Go's `time` package does: every byte outside printable ASCII in hexadecimal.
fn go_quote(text: &str) -> String {
    let mut quoted = String::from("\"");
    for byte in text.bytes() {
        match byte {
            b'"' | b'\\' => quoted.extend(['\\', char::from(byte)]),
            b' '..=b'~' => quoted.push(char::from(byte)),
            _ => write!(quoted, "\\x{byte:02x}").expect("a String grows"),
        }
    }
    quoted.push('"');
    quoted
}

/// Formats a duration as Go does: `1h0m0s`, `1.5s`, `250ms`.
pub(crate) fn format_duration(GoDuration(nanos): GoDuration) -> String {
    const MINUTE: u64 = 60_000_000_000;
    let sign = if nanos < 0 { "-" } else { "" };
    let nanos = nanos.unsigned_abs();
    let minutes = nanos / MINUTE;
    let rest = Duration::from_nanos(nanos % MINUTE);
    // Printed exactly: the quotient is rounded once, and has at most 11 digits.
    let seconds = rest.div_duration_f64(Duration::from_secs(1));
    match (minutes / 60, minutes % 60) {
        _ if nanos == 0 => "0s".to_owned(),
        (0, 0) => format!("{sign}{rest:?}"),
        (0, minutes) => format!("{sign}{minutes}m{seconds}s"),
        (hours, minutes) => format!("{sign}{hours}h{minutes}m{seconds}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_and_formats_like_go() {
        let table = [
            ("0", "0s"),
            ("-0", "0s"),
            ("0s", "0s"),
            ("5m", "5m0s"),
            ("1h", "1h0m0s"),
            ("1h30m", "1h30m0s"),
            ("90s", "1m30s"),
            ("1.5h", "1h30m0s"),
            (".5m", "30s"),
            ("1.m", "1m0s"),
            ("+1s", "1s"),
            ("-1.5s", "-1.5s"),
            ("1h1ms", "1h0m0.001s"),
            ("100ms", "100ms"),
            ("1us", "1\u{b5}s"),
            ("1\u{b5}s", "1\u{b5}s"),
            ("1\u{3bc}s", "1\u{b5}s"),
            ("1500ns", "1.5\u{b5}s"),
            ("0.3333333333333333333h", "19m59.999999999s"),
            ("9223372036854775807ns", "2562047h47m16.854775807s"),
            ("-9223372036854775808ns", "-2562047h47m16.854775808s"),
        ];
        for (text, expect) in table {
            assert_eq!(parse_duration(text).map(format_duration).as_deref(), Ok(expect), "{text}");
        }
        let table = [
            ("", "invalid duration \"\""),
            ("-", "invalid duration \"-\""),
            ("x", "invalid duration \"x\""),
            (".s", "invalid duration \".s\""),
            ("\"", "invalid duration \"\\\"\""),
            ("5", "missing unit in duration \"5\""),
            ("-5", "missing unit in duration \"-5\""),
            ("1.5", "missing unit in duration \"1.5\""),
            ("1h x", "unknown unit \"h x\" in duration \"1h x\""),
            ("1d", "unknown unit \"d\" in duration \"1d\""),
            ("1\u{e9}", "unknown unit \"\\xc3\\xa9\" in duration \"1\\xc3\\xa9\""),
            ("9223372036854775808ns", "invalid duration \"9223372036854775808ns\""),
            ("99999999999999999999s", "invalid duration \"99999999999999999999s\""),
            ("9999999999h", "invalid duration \"9999999999h\""),
        ];
        for (text, expect) in table {
            assert_eq!(parse_duration(text).unwrap_err().to_string(), format!("time: {expect}"));
        }
    }

    proptest::proptest! {
        #[test]
        fn any_duration_round_trips(nanos: i64) {
            let duration = GoDuration(nanos);
            proptest::prop_assert_eq!(parse_duration(&format_duration(duration)), Ok(duration));
        }
    }
}
