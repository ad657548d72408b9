//! Removes pushed values from error texts before they reach logs, traces or the audit log.
//!
//! The client gets the Pushgateway's full text, which quotes the values, but log readers often must
//! not see them. Redaction relies on syntax (quotes, protobuf text, numbers), never on wording.

/// The protobuf text fields that hold a metric's values.
const VALUE_FIELDS: [&str; 5] = ["gauge:{", "counter:{", "untyped:{", "summary:{", "histogram:{"];

/// Redacts metric values from the reasons for a rejected push. Names and labels are kept.
pub(crate) fn without_values(reasons: &str) -> String {
    reasons.split('\n').map(reason_without_values).collect::<Vec<_>>().join("\n")
}

fn reason_without_values(reason: &str) -> String {
    let mut kept = String::new();
    let mut quoted = false;
    let mut escaped = false;
    let mut hidden_depth = 0_usize;
    let mut has_values = false;
    for c in reason.chars() {
        // The text after a metric can repeat its values, so replace numbers with `#`.
        if has_values
            && !quoted
            && hidden_depth == 0
            && c.is_ascii_digit()
            && kept.ends_with([' ', '#'])
        {
            kept.extend(kept.ends_with(' ').then_some('#'));
        } else if hidden_depth == 0 {
            kept.push(c);
        }
        match c {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            _ if quoted => {}
            '{' if hidden_depth > 0 => hidden_depth += 1,
            '{' if VALUE_FIELDS.iter().any(|field| kept.ends_with(field)) => {
                kept.push_str("...}");
                (hidden_depth, has_values) = (1, true);
            }
            '}' => hidden_depth = hidden_depth.saturating_sub(1),
            _ => {}
        }
    }
    kept
}

/// Redacts the quoted input from a parse error, since it may be any part of the pushed body.
pub(crate) fn without_quotes(error: &str) -> String {
    // Further lines hold our own explanation of the cause, and are kept.
    let (first, cause) = error.split_at(error.find('\n').unwrap_or(error.len()));
    let Some((before, rest)) = first.split_once(" \"") else { return error.to_owned() };
    let after = rest.rsplit_once('"').map_or("", |(_, after)| after);
    format!("{before} \"...\"{after}{cause}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacts_values_and_keeps_labels() {
        for (error, redacted) in [
            (
                r#"{ label:{value:"7"}  gauge:{value:42}} x"#,
                r#"{ label:{value:"7"}  gauge:{...}} x"#,
            ),
            (r#""\"gauge:{\\" untyped:{value:42}"#, r#""\"gauge:{\\" untyped:{...}"#),
            (r#"counter:{exemplar:{label:{name:"}}}"}  value:42}} x"#, "counter:{...} x"),
            ("* name: a\"b\n* summary:{sample_count:42...", "* name: a\"b\n* summary:{...}"),
            (
                "histogram:{} with 41 observations in buckets and a count of 42",
                "histogram:{...} with # observations in buckets and a count of #",
            ),
            (
                r#"gauge:{} is not utf8: " 7", any wording 42"#,
                r#"gauge:{...} is not utf8: " 7", any wording #"#,
            ),
        ] {
            assert_eq!(without_values(error), redacted);
        }
    }

    #[test]
    fn redacts_quoted_input() {
        for (error, redacted) in [
            ("line 1: got \"4,2\"\ncause: a \"comma\"", "line 1: got \"...\"\ncause: a \"comma\""),
            (r#"value "\"} 42" contains"#, r#"value "..." contains"#),
            ("expected '\"' at start", "expected '\"' at start"),
        ] {
            assert_eq!(without_quotes(error), redacted);
        }
    }
}
