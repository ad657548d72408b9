//! Percent encoding and path cleaning by the rules of Go's `net/url` and `path`, because clients and
//! scripts depend on the Pushgateway's redirect targets.

use std::borrow::Cow;

/// A percent sign without two hexadecimal digits after it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Malformed;

/// Decodes the percent encoding of a path. A plus sign stays a plus sign.
pub(crate) fn decode_path(raw: &str) -> Result<Vec<u8>, Malformed> {
    if !raw.contains('%') {
        return Ok(raw.into());
    }
    let mut decoded = Vec::with_capacity(raw.len());
    let mut bytes = raw.bytes();
    while let Some(byte) = bytes.next() {
        if byte == b'%' {
            let high = bytes.next().and_then(hex_value).ok_or(Malformed)?;
            let low = bytes.next().and_then(hex_value).ok_or(Malformed)?;
            decoded.push(high << 4 | low);
        } else {
            decoded.push(byte);
        }
    }
    Ok(decoded)
}

fn hex_value(digit: u8) -> Option<u8> {
    char::from(digit).to_digit(16).and_then(|value| u8::try_from(value).ok())
}

/// Encodes a decoded path for a `Location` header.
pub(crate) fn encode_path(path: &[u8]) -> String {
    encode_unless(path, is_plain)
}

/// Whether a byte of a path needs no percent encoding.
fn is_plain(byte: u8) -> bool {
    matches!(byte, b'a'..=b'z' | b'@'..=b'Z' | b'+'..=b';' | b'_' | b'~' | b'$' | b'&' | b'=')
}

/// A fast check that decoding, cleaning and encoding would leave the path unchanged. It can
/// return false for a path that they would not change.
pub(crate) fn is_canonical(raw: &str) -> bool {
    let mut previous = 0;
    raw.bytes().all(|byte| {
        let starts_segment = std::mem::replace(&mut previous, byte) == b'/';
        is_plain(byte) && !(starts_segment && matches!(byte, b'/' | b'.'))
    })
}

/// Escapes a raw query for a `Location` header: only bytes that are not printable ASCII change.
pub(crate) fn encode_query(query: &str) -> String {
    encode_unless(query.as_bytes(), |byte| byte.is_ascii_graphic())
}

fn encode_unless(bytes: &[u8], is_plain: impl Fn(u8) -> bool) -> String {
    let mut encoded = String::with_capacity(bytes.len());
    for &byte in bytes {
        if is_plain(byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push_str(percent_encoding::percent_encode_byte(byte));
        }
    }
    encoded
}

/// The parameters of a query, decoded, in their order.
pub(crate) fn query_pairs(query: &str) -> Vec<(String, String)> {
    let decode = |text: &str| {
        let text = text.replace('+', " ");
        percent_encoding::percent_decode_str(&text).decode_utf8_lossy().into_owned()
    };
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(name, value)| (decode(name), decode(value))).collect()
}

/// Resolves `.` and `..`, joins repeated slashes and keeps a trailing slash.
///
/// Borrowed when the path is clean already.
pub(crate) fn clean_path(path: &[u8]) -> Cow<'_, [u8]> {
    let mut kept: Vec<&[u8]> = Vec::new();
    for component in path.split(|&byte| byte == b'/') {
        match component {
            b"" | b"." => {}
            b".." => {
                kept.pop();
            }
            _ => kept.push(component),
        }
    }
    let mut clean = Vec::with_capacity(path.len() + 1);
    for component in &kept {
        clean.push(b'/');
        clean.extend_from_slice(component);
    }
    if kept.is_empty() || path.ends_with(b"/") {
        clean.push(b'/');
    }
    if clean == path { Cow::Borrowed(path) } else { Cow::Owned(clean) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_percent_encoding() {
        for (raw, expected) in [
            ("/metrics", Ok(b"/metrics".to_vec())),
            ("/%6Detrics", Ok(b"/metrics".to_vec())),
            ("/a%2fb", Ok(b"/a/b".to_vec())),
            ("/%FF%00", Ok(b"/\xff\0".to_vec())),
            ("/a+b", Ok(b"/a+b".to_vec())),
            ("/é", Ok("/é".as_bytes().to_vec())),
            ("/a%zz", Err(Malformed)),
            ("/a%2", Err(Malformed)),
            ("/a%", Err(Malformed)),
            ("/a%+1", Err(Malformed)),
        ] {
            assert_eq!(decode_path(raw), expected, "{raw}");
        }
    }

    #[test]
    fn encodes_what_a_path_cannot_hold() {
        for (path, expected) in [
            (&b"/metrics/job/a"[..], "/metrics/job/a"),
            (b"/metrics/job@base64/Zm9v", "/metrics/job@base64/Zm9v"),
            (b"/a b%?#\"<", "/a%20b%25%3F%23%22%3C"),
            ("/é".as_bytes(), "/%C3%A9"),
            (b"/y;z=1,2+3:4&5$", "/y;z=1,2+3:4&5$"),
            (b"/!*'()", "/%21%2A%27%28%29"),
        ] {
            assert_eq!(encode_path(path), expected);
        }
    }

    #[test]
    fn cleans_paths_and_keeps_a_trailing_slash() {
        for (path, expected) in [
            ("/", "/"),
            ("", "/"),
            ("//", "/"),
            ("/a", "/a"),
            ("/a/", "/a/"),
            ("/a//", "/a/"),
            ("/a//c", "/a/c"),
            ("/a/./c", "/a/c"),
            ("/a/x/..", "/a"),
            ("/a/x/../", "/a/"),
            ("/a/..", "/"),
            ("/../..", "/"),
            ("/a/.", "/a"),
            ("/a/...", "/a/..."),
            ("/a/..b", "/a/..b"),
        ] {
            let clean = clean_path(path.as_bytes());
            assert_eq!(std::str::from_utf8(&clean).unwrap(), expected, "{path}");
        }
    }
}
