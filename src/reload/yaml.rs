//! YAML, with errors that name line and key but never a value.

use serde::de::DeserializeOwned;
use serde_saphyr::Error;

/// What is longer is more likely a secret that has slipped to where keys stand.
const KEY_BYTES_SHOWN: usize = 30;

pub(super) fn parse<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    let first = first_document(text);
    let is_blank =
        |line: &str| matches!(line.split('#').next().map(str::trim), Some("" | "---" | "..."));
    let mut rest = (1..).zip(text.lines()).skip(first.lines().count());
    if let Some((line, _)) = rest.find(|(_, content)| !is_blank(content)) {
        return Err(format!("line {line}: a second document; the file must be one"));
    }
    let document = serde_saphyr::from_str::<Option<T>>(first);
    let value = document.and_then(|value| value.map_or_else(|| serde_saphyr::from_str("{}"), Ok));
    value.map_err(|error| {
        let what = describe(&error);
        let Some(line) = error.location().map(|at| at.line()) else { return what };
        let content = (1..).zip(text.lines()).find(|(number, _)| *number == line);
        match content.and_then(|(_, content)| key_of(content)) {
            Some(key) if !what.contains(&format!("`{key}`")) => {
                format!("line {line}, at `{key}`: {what}")
            }
            _ => format!("line {line}: {what}"),
        }
    })
}

pub(super) fn first_document(text: &str) -> &str {
    let (mut length, mut has_begun) = (0, false);
    for line in text.split_inclusive('\n') {
        if has_begun && matches!(line.split([' ', '\t', '\n']).next(), Some("---" | "...")) {
            break;
        }
        has_begun |= line.trim_start().starts_with(|first| !matches!(first, '#' | '%'));
        length += line.len();
    }
    text.split_at(length).0
}

fn key_of(line: &str) -> Option<&str> {
    let (key, _) = line.trim_start_matches([' ', '-']).split_once(':')?;
    is_word(key).then_some(key)
}

fn is_word(text: &str) -> bool {
    (1..=KEY_BYTES_SHOWN).contains(&text.len())
        && text.chars().all(|c| c.is_alphanumeric() || "_-.@".contains(c))
}

fn describe(error: &Error) -> String {
    let named = |word: &str| if is_word(word) { format!(" `{word}`") } else { String::new() };
    match error.without_snippet() {
        Error::AliasError { error, .. } => describe(error),
        // The words of our own types, and those of the scanner.
        Error::Message { msg, .. } | Error::ExternalMessage { msg, .. } => msg.clone(),
        Error::SerdeUnknownField { field, expected, .. } => {
            format!("unknown key{}; known are {}", named(field), expected.join(", "))
        }
        Error::SerdeUnknownVariant { variant, expected, .. } => {
            format!("unknown word{}; known are {}", named(variant), expected.join(", "))
        }
        Error::SerdeMissingField { field, .. } => format!("the key `{field}` is missing"),
        Error::DuplicateMappingKey { key, .. } => {
            format!("the key{} is there twice", named(key.as_deref().unwrap_or_default()))
        }
        Error::SerdeInvalidType { expected, .. }
        | Error::SerdeInvalidValue { expected, .. }
        | Error::SerdeInvalidLength { expected, .. } => format!("expected {expected}"),
        Error::Unexpected { expected, .. } | Error::InvalidScalar { ty: expected, .. } => {
            let kind = match *expected {
                kind if kind.starts_with("mapping") => "keys with values",
                kind if kind.starts_with("sequence") => "a list",
                kind if kind.starts_with("bool") => "true or false",
                "u8" | "u16" | "u32" | "u64" | "usize" | "i32" | "i64" => "a whole number",
                kind => kind,
            };
            format!("expected {kind}")
        }
        Error::NullIntoString { .. } => "a value is missing".to_owned(),
        Error::UnknownAnchor { .. } => "what begins with `*` needs quotes".to_owned(),
        Error::Budget { .. } => "too large, or nested too deeply".to_owned(),
        _ => "not valid YAML for this file".to_owned(),
    }
}
