//! Detects the format of a pushed body from its `Content-Type`.

/// The media type of protobuf bodies and scrapes.
pub(crate) const PROTOBUF_TYPE: &str = "application/vnd.google.protobuf";
/// The `proto` parameter of that media type: the name of the protobuf message.
pub(crate) const PROTOBUF_MESSAGE: &str = "io.prometheus.client.MetricFamily";

/// The format of a pushed body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyFormat {
    /// The text format 0.0.4.
    Text,
    /// Length-delimited `MetricFamily` protobuf messages.
    Protobuf,
}

/// Returns the format for a `Content-Type`. Anything that is not clearly protobuf is text, because
/// many clients send text with an unrelated content type, or none.
pub(crate) fn body_format(content_type: Option<&str>) -> BodyFormat {
    let is_protobuf = content_type.and_then(is_delimited_protobuf) == Some(true);
    if is_protobuf { BodyFormat::Protobuf } else { BodyFormat::Text }
}

/// `None` if the content type is malformed, or names another media type, encoding or message.
fn is_delimited_protobuf(content_type: &str) -> Option<bool> {
    let type_end = content_type.find(';').unwrap_or(content_type.len());
    let (media_type, mut rest) = content_type.split_at_checked(type_end)?;
    if !media_type.trim().eq_ignore_ascii_case(PROTOBUF_TYPE) {
        return None;
    }
    let mut has_encoding = false;
    let mut has_proto = false;
    loop {
        rest = rest.trim_start();
        if rest.is_empty() || rest.trim_end() == ";" {
            return Some(has_encoding && has_proto);
        }
        let (name, after_name) = split_token(rest.strip_prefix(';')?.trim_start());
        let (value, after) = split_value(after_name.trim_start().strip_prefix('=')?.trim_start())?;
        match (name.to_ascii_lowercase().as_str(), value) {
            ("encoding", "delimited") => has_encoding = true,
            ("proto", PROTOBUF_MESSAGE) => has_proto = true,
            ("encoding" | "proto" | "", _) => return None,
            _ => {}
        }
        rest = after;
    }
}

/// The characters that RFC 2045 requires to be quoted in a parameter value.
const SPECIAL: &str = "()<>@,;:\\\"/[]?=";

/// Splits off a token, which may be empty.
fn split_token(text: &str) -> (&str, &str) {
    let ends_token = |character: char| !character.is_ascii_graphic() || SPECIAL.contains(character);
    text.split_at(text.find(ends_token).unwrap_or(text.len()))
}

/// Splits off a token or a quoted string. Escapes stay in it: no value that matters can have one.
fn split_value(text: &str) -> Option<(&str, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        return Some(split_token(text)).filter(|(token, _)| !token.is_empty());
    };
    let mut is_escaped = false;
    let is_closing = |character: char| {
        let is_closing = character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        is_closing
    };
    quoted.split_once(is_closing).filter(|(value, _)| !value.contains(['\r', '\n']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats() {
        let full = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited";
        for content_type in [
            full,
            "application/vnd.google.protobuf;encoding=delimited;proto=io.prometheus.client.MetricFamily",
            "Application/VND.google.Protobuf; ENCODING=delimited; Proto=io.prometheus.client.MetricFamily",
            " application/vnd.google.protobuf ;encoding = \"delimited\" ; x=y; proto=\"io.prometheus.client.MetricFamily\";",
            "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited; x=\"\\\"\\y\"",
        ] {
            assert_eq!(body_format(Some(content_type)), BodyFormat::Protobuf, "{content_type}");
        }
        assert_eq!(body_format(None), BodyFormat::Text);
        for content_type in [
            "",
            ";",
            "text/plain; version=0.0.4",
            "application/json",
            "application/x-www-form-urlencoded",
            "application/openmetrics-text; version=1.0.0; charset=utf-8",
            "application/vnd.google.protobuf",
            "application/vnd.google.protobuf; encoding=delimited",
            "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=text",
            "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=Delimited",
            "application/vnd.google.protobuf; proto=x; encoding=delimited",
        ] {
            assert_eq!(body_format(Some(content_type)), BodyFormat::Text, "{content_type}");
        }
        for broken in
            ["; x", "; x=", "; =y", "; x=\"y", " x=y", "; x=a b", "; encoding=text", "; é=y"]
        {
            let content_type = format!("{full}{broken}");
            assert_eq!(body_format(Some(&content_type)), BodyFormat::Text, "{content_type}");
        }
        assert_eq!(body_format(Some(&format!("{full}; encoding=delimited"))), BodyFormat::Protobuf);
    }
}
