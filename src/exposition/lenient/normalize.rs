//! Normalizes a text body by removing what editors and shells add. Line numbers are preserved.

use encoding_rs::{Encoding, UTF_8};
use memchr::{memchr, memrchr};

/// The UTF-8 byte-order mark. It can start any line, since files are concatenated with `cat`.
const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";
const CORRUPT_UTF16: &str = "the body begins as UTF-16 and is truncated or corrupt; save it as \
                             UTF-8, and with curl use --data-binary";

/// Upper bound on the size of the result of [`normalize`], plus one newline.
pub(super) fn bytes_needed(body: &[u8]) -> usize {
    let is_wide = matches!(body, [0xff | 0xfe, ..]);
    // Two bytes of UTF-16 are up to three of UTF-8.
    body.len() + if is_wide { body.len() / 2 } else { 0 } + 1
}

/// Converts UTF-16 to UTF-8, and removes byte-order marks and each line's trailing CR, spaces and
/// tabs. Fails with a cause if the body has the byte-order mark of UTF-16, but is not valid in it.
pub(crate) fn normalize(body: &[u8]) -> Result<Vec<u8>, String> {
    let mut text = match Encoding::for_bom(body) {
        Some((encoding, _)) if encoding != UTF_8 => {
            let text = encoding.decode_without_bom_handling_and_without_replacement(body);
            text.ok_or(CORRUPT_UTF16)?.into_owned().into_bytes()
        }
        // Not decoded, because a help text may have invalid UTF-8.
        _ => {
            let mut text = Vec::with_capacity(bytes_needed(body));
            text.extend_from_slice(body);
            text
        }
    };
    trim_lines(&mut text);
    Ok(text)
}

/// Whether the last line lacks its newline and is not a comment.
pub(crate) fn ends_within_sample(text: &[u8]) -> bool {
    let start = memrchr(b'\n', text).map_or(0, |at| at + 1);
    !matches!(text.get(start..).unwrap_or_default().trim_ascii_start(), [] | [b'#', ..])
}

/// Trims each line in place, to avoid a second copy of the body.
fn trim_lines(text: &mut Vec<u8>) {
    let mut read = 0;
    let mut written = 0;
    while let Some(rest) = text.get(read..) {
        let len = memchr(b'\n', rest).unwrap_or(rest.len());
        let has_newline = len < rest.len();
        let mut line = rest.get(..len).unwrap_or_default();
        while let Some(unmarked) = line.strip_prefix(UTF8_BOM) {
            line = unmarked;
        }
        let start = read + len - line.len();
        while let [front @ .., b' ' | b'\t' | b'\r'] = line {
            line = front;
        }
        let kept = line.len();
        text.copy_within(start..start + kept, written);
        written += kept;
        if has_newline && let Some(end) = text.get_mut(written) {
            *end = b'\n';
            written += 1;
        }
        read += len + 1;
    }
    text.truncate(written);
}
