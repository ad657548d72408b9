//! YAML parsing with errors that name the line and key, but never a value.

use serde::de::DeserializeOwned;
use serde_saphyr::Error;

/// Longer keys are omitted from errors, because they are more likely misplaced secrets.
const KEY_BYTES_SHOWN: usize = 30;

pub(super) fn parse<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    let first = first_document(text);
    let is_blank =
        |line: &str| matches!(line.split('#').next().map(str::trim), Some("" | "---" | "..."));
    let mut rest = (1..).zip(text.lines()).skip(first.lines().count());
    if let Some((line, _)) = rest.find(|(_, content)| !is_blank(content)) {
        return Err(format!("line {line}: more than one YAML document"));
    }
    let document = serde_saphyr::from_str::<Option<T>>(first);
    let value = document.and_then(|value| value.map_or_else(|| serde_saphyr::from_str("{}"), Ok));
    value.map_err(|error| {
        let description = describe(&error);
        let Some(line) = error.location().map(|at| at.line()) else { return description };
        let content = (1..).zip(text.lines()).find(|(number, _)| *number == line);
        match content.and_then(|(_, content)| key_in_line(content)) {
            Some(key) if !description.contains(&format!("`{key}`")) => {
                format!("line {line}, at `{key}`: {description}")
            }
            _ => format!("line {line}: {description}"),
        }
    })
}

pub(super) fn first_document(text: &str) -> &str {
    let (mut length, mut has_content) = (0, false);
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
            format!("duplicate key{}", named(key.as_deref().unwrap_or_default()))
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
        Error::UnknownAnchor { .. } => "a value that starts with `*` must be quoted".to_owned(),
        Error::Budget { .. } => "too large, or nested too deeply".to_owned(),
        _ => "invalid YAML or unexpected structure".to_owned(),
    }
}
