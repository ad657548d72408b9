//! YAML parsing with errors that name the line and key, but never a value.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_saphyr::Error;

use crate::limits::CONFIG_FILE_BYTES_MAX;

const DEPTH_MAX: usize = 64;
/// Longer keys are omitted from errors, because they are more likely misplaced secrets.
const KEY_BYTES_SHOWN: usize = 30;
const UNQUOTED: &str = "a value that starts with `*` or `&` must be quoted, as in ['*']";

pub(super) fn parse<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    if let Some(line) = second_document_line(text) {
        return Err(format!("line {line}: more than one YAML document; remove the `---` above it"));
    }
    // The default budget rejects files that are well within the size limit.
    let budget = serde_saphyr::budget! {
        max_depth: DEPTH_MAX,
        max_events: 2 * CONFIG_FILE_BYTES_MAX,
        max_nodes: CONFIG_FILE_BYTES_MAX,
        max_aliases: CONFIG_FILE_BYTES_MAX,
        max_merge_keys: CONFIG_FILE_BYTES_MAX,
        enforce_alias_anchor_ratio: false,
    };
    let options = serde_saphyr::options! { budget: budget };
    let document = serde_saphyr::from_str_with_options::<Option<T>>(first_document(text), options);
    let value = document.and_then(|value| value.map_or_else(|| serde_saphyr::from_str("{}"), Ok));
    value.map_err(|error| {
        let description = describe(&error);
        let Some(line) = error.location().map(|at| at.line()) else { return description };
        let lines: Vec<_> = (1..=line).zip(text.lines()).collect();
        let content = lines.last().filter(|(number, _)| *number == line);
        let message = match content.and_then(|(_, content)| key_in_line(content)) {
            Some(key) if !description.contains(&format!("`{key}`")) => {
                format!("line {line}, at `{key}`: {description}")
            }
            _ => format!("line {line}: {description}"),
        };
        // The parser may notice a mistake only in the next line.
        let mut suspects = lines.iter().rev().filter(|(_, content)| !is_blank(content)).take(2);
        match suspects.find_map(|(number, content)| Some((number, common_mistake(content)?))) {
            Some((number, mistake)) => format!("{message}; line {number} {mistake}"),
            None => message,
        }
    })
}

/// Deserializes a list whose value or entries may have been deleted or commented out.
pub(crate) fn list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    Ok(Option::<Vec<Option<T>>>::deserialize(from)?.into_iter().flatten().flatten().collect())
}

/// `text` without its last line, if it is `previous` cut off within a value.
pub(super) fn without_truncated_line<'a>(text: &'a str, previous: &str) -> Option<&'a str> {
    let next = previous.strip_prefix(text)?.chars().next()?;
    let (complete, last) = text.split_at(text.rfind('\n').map_or(0, |at| at + 1));
    let is_in_comment = is_blank(last) || last.contains(" #");
    let is_in_word = !next.is_whitespace() && !last.ends_with(char::is_whitespace);
    (is_in_word && !is_in_comment).then_some(complete)
}

/// The number of the first line with content after the first document.
pub(super) fn second_document_line(text: &str) -> Option<usize> {
    let mut rest = (1..).zip(text.lines()).skip(first_document(text).lines().count());
    rest.find(|(_, content)| !is_blank(content)).map(|(line, _)| line)
}

fn is_blank(line: &str) -> bool {
    matches!(line.split('#').next().map(str::trim), Some("" | "---" | "..."))
}

/// Describes a mistake in `line` that the parser's errors do not name, and its remedy.
fn common_mistake(line: &str) -> Option<&'static str> {
    let lacks_space = |(key, value): (&str, &str)| {
        is_plain_key(key) && value.starts_with(|first: char| !first.is_whitespace())
    };
    if line.trim_start_matches(' ').starts_with('\t') {
        Some("is indented with a tab: use spaces")
    } else if line.contains(['\u{a0}', '\u{200b}', '\u{feff}']) {
        Some("has an invisible character, such as a no-break space or byte order mark: retype it")
    } else if line.trim_start().split_once(':').is_some_and(lacks_space) {
        Some("needs a space after the colon")
    } else {
        None
    }
}

pub(super) fn first_document(text: &str) -> &str {
    let mut length = 0;
    let mut has_content = false;
    for line in text.split_inclusive('\n') {
        if has_content && matches!(line.split([' ', '\t', '\n']).next(), Some("---" | "...")) {
            break;
        }
        has_content |= line.trim_start().starts_with(|first| !matches!(first, '#' | '%'));
        length += line.len();
    }
    text.split_at(length).0
}

/// The key of a `key: value` line, if it is safe to quote in an error.
fn key_in_line(line: &str) -> Option<&str> {
    let (key, _) = line.trim_start_matches([' ', '-']).split_once(':')?;
    is_plain_key(key).then_some(key)
}

/// Whether `text` is short and simple enough to be quoted in an error.
fn is_plain_key(text: &str) -> bool {
    (1..=KEY_BYTES_SHOWN).contains(&text.len())
        && text.chars().all(|c| c.is_alphanumeric() || "_-.@".contains(c))
}

fn describe(error: &Error) -> String {
    let named = |key: &str| if is_plain_key(key) { format!(" `{key}`") } else { String::new() };
    match error.without_snippet() {
        Error::AliasError { error, .. } => describe(error),
        Error::ExternalMessage { msg, .. } if msg.contains("anchor or alias") => {
            UNQUOTED.to_owned()
        }
        // Messages from our own `Deserialize` implementations and from the scanner.
        Error::Message { msg, .. } | Error::ExternalMessage { msg, .. } => msg.clone(),
        Error::SerdeUnknownField { field, expected, .. } => {
            format!("unknown key{}; expected one of {}", named(field), expected.join(", "))
        }
        Error::SerdeUnknownVariant { variant, expected, .. } => {
            format!("unknown value{}; expected one of {}", named(variant), expected.join(", "))
        }
        Error::SerdeMissingField { field, .. } => format!("the key `{field}` is missing"),
        Error::DuplicateMappingKey { key, .. } => {
            format!(
                "duplicate key{}; merge the two, or remove one",
                named(key.as_deref().unwrap_or_default())
            )
        }
        Error::SerdeInvalidType { expected, .. }
        | Error::SerdeInvalidValue { expected, .. }
        | Error::SerdeInvalidLength { expected, .. } => format!("expected {expected}"),
        Error::Unexpected { expected, .. } | Error::InvalidScalar { ty: expected, .. } => {
            let kind = match *expected {
                kind if kind.starts_with("mapping") => "a mapping (key: value)",
                kind if kind.starts_with("sequence") => "a list",
                kind if kind.starts_with("bool") => "true or false",
                "u8" | "u16" | "u32" | "u64" | "usize" | "i32" | "i64" => "an integer",
                kind => kind,
            };
            format!("expected {kind}")
        }
        Error::NullIntoString { .. } => "a value is missing".to_owned(),
        Error::UnknownAnchor { .. } => UNQUOTED.to_owned(),
        Error::Budget { .. } | Error::AliasReplayLimitExceeded { .. } => {
            format!("more than {DEPTH_MAX} levels of nesting, or too many anchors and aliases")
        }
        _ => "invalid YAML or unexpected structure".to_owned(),
    }
}
