//! Diagnoses why a body failed to parse, for the `cause:` line. A cause never quotes the body.

use std::str::from_utf8;

use memchr::memmem;

use super::{protocol, quoting};
use crate::exposition::media::{PROTOBUF_MESSAGE, PROTOBUF_TYPE};
use crate::exposition::wire::{Fields, Wire, take_delimited};
use crate::exposition::{ParseRules, parse_text};

/// Magic bytes of compressed formats. gzip matches only a body that was already decompressed once.
const COMPRESSIONS: &[(&[u8], &str)] = &[
    (b"\x1f\x8b\x08", "gzip a second time"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"\xfd7zXZ\0", "xz"),
    (b"BZh91AY&SY", "bzip2"),
    (b"\x04\x22\x4d\x18", "lz4"),
    (b"PK\x03\x04", "zip"),
    (b"7z\xbc\xaf", "7z"),
    (b"\x78\x01", "deflate"),
    (b"\x78\x9c", "deflate"),
    (b"\x78\xda", "deflate"),
];
const DECODED: &str = "gzip and snappy are decoded";
const SEND_TEXT: &str = "send the Prometheus text format as it is: curl --data-binary @FILE";
pub(super) const POWERSHELL_LINES: &str = "PowerShell joins an array with spaces, and sends each \
    piped line as a push that can replace the previous one; end every line with a newline: \
    -Body (($lines -join \"`n\") + \"`n\")";
const SEVERAL_SAMPLES: &str = "the line has several samples; end each with a newline: in a shell \
    put the variable in double quotes, and in PowerShell use -join \"`n\"";
/// Units that tools print after a number, in lower case.
const UNITS: &str = "% ns us µs ms s sec seconds m min h b bytes k kb kib mb mib g gb gib tb tib";
/// Bytes at the start of a body that are inspected to detect its type.
const HEAD_BYTES: usize = 256;
/// Longer lines are not reparsed for diagnosis.
const REPARSE_BYTES_MAX: usize = 64 << 10;

/// Diagnoses a body whose `Content-Type` is protobuf.
pub(super) fn diagnose_protobuf(body: &[u8]) -> Option<String> {
    let is_text = body.starts_with(b"# HELP ") || body.starts_with(b"# TYPE ");
    let as_text = || "the body is text, but its Content-Type says protobuf".to_owned();
    compression(body).or_else(|| is_text.then(as_text))
}

/// Diagnoses a body that was parsed as text but has another format, such as JSON or zstd.
pub(super) fn diagnose_format(body: &[u8]) -> Option<String> {
    if is_protobuf(body) {
        return Some(format!(
            "the body is protobuf, which needs Content-Type: {PROTOBUF_TYPE}; \
             proto={PROTOBUF_MESSAGE}; encoding=delimited"
        ));
    }
    let kind = document_kind(head(body).trim_ascii_start());
    compression(body)
        .or_else(|| protocol::diagnose_body(body, head(body)))
        .or_else(|| Some(format!("the body is {}; {SEND_TEXT}", kind?)))
}

/// Diagnoses a syntax error in line `number` (from 1) of a normalized text.
pub(super) fn diagnose_line(
    text: &[u8],
    number: usize,
    rules: &ParseRules,
    from_powershell: bool,
) -> Option<String> {
    let raw = text.split_inclusive(|byte| *byte == b'\n').nth(number.checked_sub(1)?)?;
    let line = raw.strip_suffix(b"\n").unwrap_or(raw);
    let is_unterminated = line.len() == raw.len();
    encoding(line, number).or_else(|| {
        let line = from_utf8(line).ok()?;
        let is_comment = line.trim_start().starts_with('#');
        if unquoted(line).any(|(_, character)| character == '\r') {
            return Some("line ends are CR; save with LF".to_owned());
        }
        if is_comment && is_unterminated {
            return Some(missing_newline(number, from_powershell));
        }
        let short = Some(line).filter(|line| line.len() <= REPARSE_BYTES_MAX);
        confusable_character(line, number)
            .or_else(|| quoting::diagnose_line(short?).map(str::to_owned))
            .or_else(|| protocol::diagnose_line(line))
            .or_else(|| utf8_name(short?, rules))
            .or_else(|| common_mistake(line).filter(|_| !is_comment).map(str::to_owned))
            .or_else(|| is_unterminated.then(|| missing_newline(number, from_powershell)))
    })
}

fn head(bytes: &[u8]) -> &[u8] {
    bytes.get(..HEAD_BYTES).unwrap_or(bytes)
}

/// Diagnoses a body that is still compressed, by its magic bytes.
fn compression(body: &[u8]) -> Option<String> {
    let (_, name) = COMPRESSIONS.iter().find(|(start, _)| body.starts_with(start))?;
    Some(format!("the body is compressed with {name}; {DECODED}"))
}

/// Whether the body starts with a complete delimited message that has a name and then a type.
fn is_protobuf(body: &[u8]) -> bool {
    let Some((message, _)) = take_delimited(body) else { return false };
    let mut fields = Fields::new(message);
    matches!(fields.next(), Some((1, Wire::Bytes(_))))
        && fields.any(|field| matches!(field, (3, Wire::Varint(0..=5))))
}

/// Names the kind of document that `head` starts, if it is a common mistake.
fn document_kind(head: &[u8]) -> Option<&'static str> {
    let has = |part: &str| memmem::find(head, part.as_bytes()).is_some();
    let is_word = !head.iter().any(u8::is_ascii_whitespace);
    match head {
        [b'-', b'-', ..] if has("form-data") => Some("a form"),
        [b'<', ..] => Some("HTML or XML"),
        [b'H', b'T', b'T', b'P', b'/', ..] => Some("an HTTP response with its headers"),
        [b'[', rest @ ..] if matches!(rest.trim_ascii_start(), [b'{' | b'"' | b']', ..]) => {
            Some("JSON")
        }
        [b'{', rest @ ..] => {
            // A sample may begin with a brace and a quoted name, too, but no colon follows.
            let key = rest.trim_ascii_start().strip_prefix(b"\"")?;
            let after = key.split(|byte| *byte == b'"').nth(1)?;
            after.trim_ascii_start().starts_with(b":").then_some("JSON")
        }
        _ if is_word && (has("%0A") || has("%20") || has("=") && !has("{") && !has("|")) => {
            Some("a URL-encoded form")
        }
        _ if is_word && (head.ends_with(b".prom") || head.ends_with(b".txt")) => {
            Some("the name of a file")
        }
        _ => None,
    }
}

/// Diagnoses a line that is not UTF-8.
fn encoding(line: &[u8], number: usize) -> Option<String> {
    if matches!(
        line,
        [1..=255, 0, 1..=255, 0, ..]
            | [0, 1..=255, 0, 1..=255, ..]
            | [0xff, 0xfe, ..]
            | [0, 0, 0xfe, 0xff, ..]
    ) {
        return Some(format!(
            "line {number} is UTF-32, or UTF-16 in a body that does not begin with its byte-order \
             mark; save all of it as UTF-8"
        ));
    }
    let at = from_utf8(line).err()?.valid_up_to();
    if head(line).iter().any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()) {
        return Some(format!("the body is not text, and perhaps compressed; {DECODED}"));
    }
    Some(format!("line {number} is not UTF-8 at byte {}; save as UTF-8", at + 1))
}

/// The characters outside quotes, with their columns.
fn unquoted(line: &str) -> impl Iterator<Item = (usize, char)> {
    let mut quoted = false;
    let mut escaped = false;
    (1..).zip(line.chars()).filter(move |&(_, character)| {
        quoted ^= character == '"' && !escaped;
        escaped = character == '\\' && !escaped;
        !quoted
    })
}

/// Describes the first character outside quotes that is invisible or looks like another.
fn confusable_character(line: &str, number: usize) -> Option<String> {
    unquoted(line).find_map(|(column, character)| {
        let name = confusable_name(character)?;
        let code = u32::from(character);
        Some(format!("line {number} has {name} (U+{code:04X}) in column {column}"))
    })
}

/// Names a character that is invisible or looks like another.
pub(crate) fn confusable_name(character: char) -> Option<&'static str> {
    Some(match character {
        ' ' | '\t' => return None,
        '\0' => "NUL",
        '\x1a' => "Ctrl-Z",
        '\x1b' => "the escape of a colour code",
        '\u{a0}' | '\u{202f}' => "a no-break space",
        '\u{200b}' => "a zero-width space",
        '\u{feff}' => "a byte-order mark",
        '\u{ad}' | '\u{200c}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}' => {
            "an invisible character"
        }
        '\u{2018}'..='\u{201f}' => "a typographic quote",
        '\u{2010}'..='\u{2015}' | '\u{2212}' => "a typographic dash",
        _ if character.is_control() => "a control character",
        _ if character.is_whitespace() => "a typographic space",
        _ => return None,
    })
}

/// Diagnoses a name that needs `--push.enable-utf8-names`, quotes, or both.
fn utf8_name(line: &str, rules: &ParseRules) -> Option<String> {
    const FLAG: &str = "--push.enable-utf8-names allows it";
    const NOT_LEGACY: &str = "a name has characters other than a-z, A-Z, 0-9 and _";
    const QUOTES: &str = "in quotes: {\"my.metric\",\"my.label\"=\"value\"} 1";
    let terminated = format!("{line}\n");
    let parses = |utf8_names| {
        parse_text(terminated.as_bytes(), &ParseRules { utf8_names, ..rules.clone() }).is_ok()
    };
    if parses(rules.utf8_names) {
        return None;
    }
    if parses(true) {
        return Some(format!("{NOT_LEGACY}; {FLAG}"));
    }
    let bare: String = unquoted(line).map(|(_, character)| character).collect();
    let names = match bare.strip_prefix("# HELP ").or_else(|| bare.strip_prefix("# TYPE ")) {
        Some(rest) => rest.split_whitespace().next()?,
        None => bare.split_once('}').or_else(|| bare.trim_start().split_once([' ', '\t']))?.0,
    };
    let needs_quotes = |c: char| matches!(c, '.' | '-') || !c.is_ascii();
    let mut names = names.split(['{', ',']).filter_map(|pair| pair.trim().split(['=', ' ']).next());
    names.any(|name| name.contains(needs_quotes)).then(|| match rules {
        ParseRules { utf8_names: true, .. } => format!("{NOT_LEGACY}; put it {QUOTES}"),
        _ => format!("{NOT_LEGACY}; {FLAG}, {QUOTES}"),
    })
}

/// Diagnoses a sample line with a literal `\n`, a decimal comma, a unit, `=`, or further samples.
fn common_mistake(line: &str) -> Option<&'static str> {
    let value = line.rsplit([' ', '\t']).next()?;
    let is_number = |c: char| c.is_ascii_digit() || matches!(c, ',' | '.' | '-');
    let unit = value.trim_start_matches(is_number);
    let has_number = line.strip_suffix(unit)?.trim_end().ends_with(is_number);
    if value.ends_with("\\n") || value.ends_with("`n") {
        Some("a newline is spelt out as two characters, which the shell has not replaced")
    } else if value.contains(',') && value.chars().all(is_number) {
        Some("the value has a comma; write it with a decimal point, and without separators")
    } else if has_number && UNITS.split(' ').any(|it| it.eq_ignore_ascii_case(unit)) {
        Some("the value has a unit; send only the number, and put the unit in the metric's name")
    } else if line.rsplit_once('=').is_some_and(|(_, it)| it.trim().parse::<f64>().is_ok()) {
        Some("the value follows an equals sign; separate it from the name with only a space")
    } else {
        has_second_sample(line).then_some(SEVERAL_SAMPLES)
    }
}

/// Whether a number is followed by a name and more.
fn has_second_sample(line: &str) -> bool {
    let bare: String = unquoted(line).take(REPARSE_BYTES_MAX).map(|(_, it)| it).collect();
    let words: Vec<_> = bare.split_whitespace().collect();
    let is_number = |word: &str| word.parse::<f64>().is_ok();
    words
        .array_windows()
        .any(|[value, name, _]| is_number(value) && name.starts_with(char::is_alphabetic))
}

/// The names that the parser ends at a sign or a dot: `errors-404 3` is a valid sample of `errors`.
pub(super) fn split_names(text: &[u8]) -> impl Iterator<Item = &str> {
    text.split(|byte| *byte == b'\n').filter_map(|line| {
        let word = from_utf8(line).ok()?.trim_start().split([' ', '\t', '{', '#', '"']).next()?;
        word.contains(['-', '+', '.']).then_some(word)
    })
}

fn missing_newline(number: usize, from_powershell: bool) -> String {
    if from_powershell {
        return format!("the last line has no newline; {POWERSHELL_LINES}");
    }
    let what = if number == 1 {
        "the body has no newline, and curl -d joins all lines into one"
    } else {
        "the last line has no newline, so the body may be truncated"
    };
    format!("{what}; end each line with one, and use --data-binary")
}
