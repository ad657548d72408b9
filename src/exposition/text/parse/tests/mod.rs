//! Shared helpers of the text parser's tests.

mod limits;
mod openmetrics;
mod properties;
mod syntax;
mod types;

use super::*;
use crate::exposition::name::Escaping;
use crate::exposition::text::render;
use crate::exposition::wire::encode_metrics;
use crate::limits::Limits;
use crate::pb::client::MetricType;

fn rules() -> ParseRules {
    ParseRules::new(&Limits::default(), false)
}

fn utf8_rules() -> ParseRules {
    ParseRules::new(&Limits::default(), true)
}

fn parse(body: impl AsRef<[u8]>) -> Vec<MetricFamily> {
    let body = body.as_ref();
    parse_text(body, &rules()).unwrap_or_else(|error| panic!("{}: {error}", body.escape_ascii()))
}

fn error_text(body: impl AsRef<[u8]>, rules: &ParseRules) -> String {
    parse_text(body.as_ref(), rules).unwrap_err().to_string()
}

/// Renders the families in the text format.
fn rendered(families: &[MetricFamily]) -> String {
    let mut out = Vec::new();
    for family in families {
        let (name, kind) = (family.name(), family.r#type());
        render::write_header(&mut out, name, family.help(), kind, Escaping::AllowUtf8);
        let metrics = encode_metrics(&family.metric);
        render::write_samples(&mut out, name, kind, &metrics, Escaping::AllowUtf8);
    }
    String::from_utf8(out).unwrap()
}

/// Checks what a body renders to, without the `# TYPE` lines.
fn check_samples(body: impl AsRef<[u8]>, samples: &str) {
    let text = rendered(&parse(body.as_ref()));
    let lines: Vec<_> = text.lines().filter(|line| !line.starts_with("# TYPE")).collect();
    assert_eq!(lines.join("\n"), samples, "{}", body.as_ref().escape_ascii());
}

fn check_errors(rows: &[(&str, &str)], rules: &ParseRules) {
    for (body, message) in rows {
        let (line, message) = match message.split_once(": ") {
            Some((line, message)) if line.parse::<usize>().is_ok() => (line, message),
            _ => ("1", *message),
        };
        let expected = format!("text format parsing error in line {line}: {message}");
        assert_eq!(error_text(body, rules), expected, "{body:?}");
    }
}
