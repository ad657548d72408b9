//! Diagnoses wrong quotes and backslashes in a line that has failed to parse.

const UNESCAPED: &str =
    r#"in a label value or help text, escape a backslash as \\ and a quote as \""#;
const UNQUOTED: &str = "a label value needs plain double quotes; if the shell removes or escapes \
                        them, send a file: curl --data-binary @FILE";
const QUOTED_LINE: &str =
    "the line is in quotes, which the echo of cmd.exe sends as they are; remove them";

pub(super) fn diagnose_line(line: &str) -> Option<&'static str> {
    let line = line.trim_start();
    let is_in = |quote| line.starts_with(quote) && line.ends_with(quote);
    if (is_in('"') || is_in('\'')) && line.contains(' ') {
        return Some(QUOTED_LINE);
    }
    // Without the valid escapes, every backslash is wrong, and every quote is a delimiter.
    let plain = line.replace(r"\\", "_").replace(r"\n", "_").replace(r#"\""#, "_");
    if let Some(comment) = plain.strip_prefix('#') {
        let is_help = comment.trim_start().starts_with("HELP");
        return (is_help && comment.contains('\\')).then_some(UNESCAPED);
    }
    let (_, mut rest) = plain.split_once('{')?;
    loop {
        let (_, value) = rest.split_once('=')?;
        let Some(value) = value.trim_start().strip_prefix('"') else {
            return value.contains('}').then_some(UNQUOTED);
        };
        let Some((value, after)) = value.split_once('"') else {
            return (value.contains('}') && line.contains('\\')).then_some(UNESCAPED);
        };
        if value.contains('\\') || has_stray_quote(after) {
            return Some(UNESCAPED);
        }
        rest = after;
    }
}

/// Whether the next quote among the labels opens neither a value nor a name.
fn has_stray_quote(after_value: &str) -> bool {
    let between = after_value.split_once('"').map(|(between, _)| between.trim());
    between.is_some_and(|text| !text.contains('=') && text != "," && !text.starts_with('}'))
}
