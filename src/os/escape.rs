//! Escapes the characters with which a pushed name could forge, hide or reorder lines of output.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Whether `c` is a C0 or C1 control, DEL, a line or paragraph separator, or a bidirectional control.
pub(crate) fn is_control(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Replaces every control with its JSON escape, such as `\u001b`, so that the text stays on one line.
pub(crate) fn line(text: &str) -> Cow<'_, str> {
    replace(text, is_control)
}

/// Like [`line()`], but keeps newlines. Serialized JSON still decodes to the same values, because it has
/// other controls only inside strings.
pub(crate) fn lines(text: &str) -> Cow<'_, str> {
    replace(text, |c| c != '\n' && is_control(c))
}

fn replace(text: &str, is_escaped: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&is_escaped) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if is_escaped(c) {
            write!(escaped, "\\u{:04x}", u32::from(c)).expect("a String grows");
        } else {
            escaped.push(c);
        }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_controls_are_escaped() {
        let text = "é\u{1b}\n\u{7f}\u{9b}\u{2029}\u{202e}\u{2066} 日本\u{200d}\\";
        assert_eq!(line(text), "é\\u001b\\u000a\\u007f\\u009b\\u2029\\u202e\\u2066 日本\u{200d}\\");
        assert_eq!(lines("a\r\n\u{85}"), "a\\u000d\n\\u0085");
    }

    #[test]
    fn escaped_json_decodes_to_the_same_value() {
        let text: String = ('\0'..'\u{2100}').flat_map(|c| ['\\', c]).collect();
        let value = serde_json::json!({ &text: [&text] });
        let escaped = lines(&format!("{value:#}")).into_owned();
        assert!(!escaped.contains(|c| c != '\n' && is_control(c)));
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
    }
}
