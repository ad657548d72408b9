//! Recognizes the bodies of other metric protocols, after they have failed to parse.

use memchr::memmem;

use crate::exposition::wire::contents;

/// The digits of a Unix time in seconds. The text format has milliseconds.
const SECONDS_DIGITS: usize = 10;

/// Diagnoses an OTLP export request, in protobuf or JSON. `head` is the start of `body`.
pub(super) fn diagnose_body(body: &[u8], head: &[u8]) -> Option<String> {
    // The path is request, resource metrics, scope metrics, metric, name.
    let name =
        [1, 2, 2, 1].into_iter().try_fold(body, |outer, field| contents(outer, field).next());
    let is_protobuf = body.starts_with(b"\n") && name.is_some();
    let hint = "this looks like OTLP; send it to /v1/metrics, which needs --otlp.enable";
    (is_protobuf || memmem::find(head, b"\"resourceMetrics\"").is_some()).then(|| hint.to_owned())
}

/// Diagnoses a line of a line-based protocol.
pub(super) fn diagnose_line(line: &str) -> Option<String> {
    let mut words = line.split_ascii_whitespace();
    let name = words.next().filter(|name| !name.starts_with('#') && !name.contains('{'))?;
    let is_number = |text: &str| text.parse::<f64>().is_ok();
    let is_statsd = || {
        let value = name.split_once('|').and_then(|(metric, _)| metric.rsplit_once(':'));
        value.is_some_and(|(_, value)| !value.is_empty())
    };
    // A quoted value is more likely a label without its braces.
    let is_field = |text: &str| {
        let value = text.split_once('=').filter(|(key, _)| !key.is_empty() && !key.contains('{'));
        value.is_some_and(|(_, value)| name.contains(',') || !value.starts_with('"'))
    };
    let protocol = match (words.next(), words.next()) {
        _ if is_statsd() => "StatsD",
        (Some(fields), _) if is_field(fields) => "the InfluxDB line protocol",
        (Some(value), Some(time))
            if name.contains(['.', ';'])
                && is_number(value)
                && is_number(time)
                && time.len() == SECONDS_DIGITS =>
        {
            "the Graphite protocol"
        }
        _ => return None,
    };
    Some(unsupported_protocol(protocol))
}

/// The cause for a request in another protocol.
pub(crate) fn unsupported_protocol(protocol: &str) -> String {
    format!("this looks like {protocol}, which is not supported; send the Prometheus text format")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistakes_in_the_text_format_are_not_other_protocols() {
        for line in [
            "my.metric 1",
            "my.metric 1 1700000000000",
            "a label=\"x\" 1",
            "a {b=c} 1",
            "a{b=\"x:1|c\"} one",
            "a = 1",
            "# TYPE=a",
        ] {
            assert_eq!(diagnose_line(line), None, "{line}");
        }
    }
}
