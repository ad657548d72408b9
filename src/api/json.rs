//! Serializes responses with the escaping of Go's `encoding/json`.

use std::io::{self, Write};

use bytes::Bytes;
use serde::{Serialize, Serializer};
use serde_json::ser::Formatter;

use super::{ErrorBody, ErrorDocument, SuccessBody};

/// Serializes a small successful response.
pub(crate) fn success(data: &impl Serialize) -> Vec<Bytes> {
    vec![to_bytes(&SuccessBody { data })]
}

/// Serializes an error response. `error_type` is a category of the Prometheus API.
pub(crate) fn error(error_type: &'static str, body: ErrorBody) -> Vec<Bytes> {
    vec![to_bytes(&ErrorDocument { error_type, body })]
}

pub(crate) fn to_bytes(body: &impl Serialize) -> Bytes {
    let mut out = Vec::new();
    write(body, &mut out).map(|()| out.into()).unwrap_or_default()
}

/// Serializes a document, a few bytes at a time.
pub(crate) fn write(body: &impl Serialize, mut out: impl Write) -> io::Result<()> {
    body.serialize(&mut serde_json::Serializer::with_formatter(&mut out, GoFormatter))?;
    out.flush()
}

/// Serializes an iterator as an array, without collecting its items first.
pub(crate) struct LazyList<I>(pub(crate) I);

impl<I: Iterator<Item: Serialize> + Clone> Serialize for LazyList<I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.clone())
    }
}

/// Also escapes `<`, `>`, `&`, U+2028 and U+2029.
struct GoFormatter;

impl Formatter for GoFormatter {
    fn write_string_fragment<W: ?Sized + Write>(
        &mut self,
        out: &mut W,
        text: &str,
    ) -> io::Result<()> {
        let mut rest = text.as_bytes();
        // U+2028 and U+2029 start with 0xe2.
        while let Some(at) = rest.iter().position(|byte| matches!(byte, b'<' | b'>' | b'&' | 0xe2))
        {
            let (plain, special) = rest.split_at(at);
            let (written, after): (&[u8], _) = match special {
                [b'<', after @ ..] => (br"\u003c", after),
                [b'>', after @ ..] => (br"\u003e", after),
                [b'&', after @ ..] => (br"\u0026", after),
                [0xe2, 0x80, 0xa8, after @ ..] => (br"\u2028", after),
                [0xe2, 0x80, 0xa9, after @ ..] => (br"\u2029", after),
                other => other.split_at(1),
            };
            out.write_all(plain)?;
            out.write_all(written)?;
            rest = after;
        }
        out.write_all(rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_as_go_does() {
        let body = success(&"<<é€…>&\u{2028}\u{2029}\"\n\u{8}\u{1f}/").concat();
        let data = r#""\u003c\u003cé€…\u003e\u0026\u2028\u2029\"\n\b\u001f/""#;
        assert_eq!(body, format!(r#"{{"status":"success","data":{data}}}"#).as_bytes());
        let text = to_bytes(&"\\\r\t\0'\u{7f}").to_vec();
        assert_eq!(text, b"\"\\\\\\r\\t\\u0000'\x7f\"");
    }

    #[test]
    fn writes_errors_and_the_status_in_the_pushgateways_key_order() {
        let body = error("bad_data", ErrorBody { error: "a<\"\u{c}".to_owned() }).concat();
        assert_eq!(body, br#"{"status":"error","errorType":"bad_data","error":"a\u003c\"\f"}"#);
        let body = success(&crate::api::ServerStatus::default()).concat();
        let data = r#"{"build_information":{},"flags":{},"start_time":""}"#;
        assert_eq!(body, format!(r#"{{"status":"success","data":{data}}}"#).as_bytes());
    }
}
