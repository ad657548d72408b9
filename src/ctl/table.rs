//! Formats output as aligned tables or JSON, with control characters escaped.

use serde_json::Value;

use crate::os::escape;

/// Formats rows as aligned columns under a header.
pub(crate) fn columns(header: &[&str], rows: &[Vec<String>]) -> String {
    let header = header.iter().map(|name| (*name).to_owned()).collect();
    aligned(std::iter::once(&header).chain(rows))
}

/// Formats name-value pairs as two aligned columns.
pub(crate) fn pairs(pairs: &[(&str, String)]) -> String {
    let rows: Vec<Vec<String>> =
        pairs.iter().map(|(name, value)| vec![(*name).to_owned(), value.clone()]).collect();
    aligned(rows.iter())
}

fn aligned<'a>(rows: impl Iterator<Item = &'a Vec<String>> + Clone) -> String {
    let mut widths: Vec<usize> = Vec::new();
    for row in rows.clone() {
        widths.resize(widths.len().max(row.len()), 0);
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(escape::line(cell).chars().count());
        }
    }
    let mut text = String::new();
    for row in rows {
        let cells =
            row.iter().zip(&widths).map(|(cell, width)| format!("{:width$}", escape::line(cell)));
        text.push_str(cells.collect::<Vec<_>>().join("  ").trim_end());
        text.push('\n');
    }
    text
}

/// Pretty-prints JSON, with a final newline.
pub(crate) fn json(value: &Value) -> String {
    escape::lines(&format!("{value:#}\n")).into_owned()
}

/// Adds fields to a JSON object.
pub(crate) fn with_fields<const N: usize>(mut object: Value, more: [(&str, Value); N]) -> Value {
    if let Value::Object(fields) = &mut object {
        fields.extend(more.map(|(name, value)| (name.to_owned(), value)));
    }
    object
}

/// Formats a value for a table or a message; a missing or empty one is shown as `-`.
pub(crate) fn cell(value: Option<impl ToString>) -> String {
    let text = value.map(|value| value.to_string()).filter(|text| !text.is_empty());
    text.unwrap_or_else(|| "-".to_owned())
}

pub(super) fn yes_no(value: bool) -> String {
    if value { "yes" } else { "no" }.to_owned()
}

/// Replaces an empty text with `-`.
pub(crate) fn or_dash(text: &str) -> String {
    cell(Some(text))
}
