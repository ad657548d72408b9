//! Percent encoding and path cleaning by the rules of Go's `net/url` and `path`, because clients and
//! scripts depend on the Pushgateway's redirect targets.

use std::borrow::Cow;

use percent_encoding::{
    AsciiSet, CONTROLS, percent_decode_str, percent_encode_byte, utf8_percent_encode,
};

/// Decodes the percent encoding of a path; `None` if a percent sign lacks its two hexadecimal digits.
/// A plus sign stays a plus sign.
pub(crate) fn decode_path(raw: &str) -> Option<Cow<'_, [u8]>> {
    if !raw.contains('%') {
        return Some(raw.as_bytes().into());
    }
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    raw.split('%').skip(1).all(is_escape).then(|| percent_decode_str(raw).into())
}

/// Encodes a decoded path for a `Location` header.
pub(crate) fn encode_path(path: &[u8]) -> String {
    let mut encoded = String::with_capacity(path.len());
    for &byte in path {
        if is_plain(byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push_str(percent_encode_byte(byte));
        }
    }
    encoded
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
    const NOT_PRINTABLE: &AsciiSet = &CONTROLS.add(b' ');
    utf8_percent_encode(query, NOT_PRINTABLE).collect()
}

/// Resolves `.` and `..`, joins repeated slashes and keeps a trailing slash.
pub(crate) fn clean_path(path: &[u8]) -> Vec<u8> {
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
    clean
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_percent_encoding() {
        for (raw, expected) in [
            ("/metrics", Some(b"/metrics".to_vec())),
            ("/%6Detrics", Some(b"/metrics".to_vec())),
            ("/a%2fb", Some(b"/a/b".to_vec())),
            ("/%FF%00", Some(b"/\xff\0".to_vec())),
            ("/a+b", Some(b"/a+b".to_vec())),
            ("/é", Some("/é".as_bytes().to_vec())),
            ("/a%zz", None),
            ("/a%2", None),
            ("/a%", None),
            ("/a%+1", None),
        ] {
            assert_eq!(decode_path(raw).map(Cow::into_owned), expected, "{raw}");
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
