//! Normalizes a text body by removing what editors and shells add. Line numbers are preserved.

use memchr::{memchr, memrchr};

/// The UTF-8 byte-order mark. It can start any line, since files are concatenated with `cat`.
const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

/// Upper bound on the size of the result of [`normalize`], plus one newline.
pub(super) fn bytes_needed(body: &[u8]) -> usize {
    let is_wide = matches!(body, [0xff | 0xfe | 0, ..]);
    // Two bytes of UTF-16 are up to three of UTF-8.
    body.len() + if is_wide { body.len() / 2 } else { 0 } + 1
}

/// Converts the body to UTF-8, and removes byte-order marks and each line's trailing CR, spaces and
/// tabs. Fails with a cause if the body is not valid in the encoding of its byte-order mark.
pub(crate) fn normalize(body: &[u8]) -> Result<Vec<u8>, String> {
    let mut text = Vec::with_capacity(bytes_needed(body));
    match body {
        [0xff, 0xfe, 0, 0, rest @ ..] => utf32(rest, u32::from_le_bytes, &mut text)?,
        [0, 0, 0xfe, 0xff, rest @ ..] => utf32(rest, u32::from_be_bytes, &mut text)?,
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes, &mut text)?,
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes, &mut text)?,
        _ => text.extend_from_slice(body),
    }
    trim_lines(&mut text);
    Ok(text)
}

/// Whether the last line lacks its newline and is not a comment.
pub(crate) fn ends_within_sample(text: &[u8]) -> bool {
    let start = memrchr(b'\n', text).map_or(0, |at| at + 1);
    !matches!(text.get(start..).unwrap_or_default().trim_ascii_start(), [] | [b'#', ..])
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16, out: &mut Vec<u8>) -> Result<(), String> {
    let (units, rest) = bytes.as_chunks();
    let characters = char::decode_utf16(units.iter().copied().map(unit)).map(Result::ok);
    write("UTF-16", characters.chain(rest.first().map(|_| None)), out)
}

fn utf32(bytes: &[u8], unit: fn([u8; 4]) -> u32, out: &mut Vec<u8>) -> Result<(), String> {
    let (units, rest) = bytes.as_chunks();
    let characters = units.iter().copied().map(unit).map(char::from_u32);
    write("UTF-32", characters.chain(rest.first().map(|_| None)), out)
}

/// Appends decoded characters as UTF-8. Fails at the first `None`, which marks invalid input.
fn write(
    encoding: &str,
    characters: impl Iterator<Item = Option<char>>,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let mut line = 1;
    for character in characters {
        let Some(character) = character else {
            return Err(format!(
                "the body begins as {encoding} and is truncated or corrupt in line {line}; save it as \
                 UTF-8, and with curl use --data-binary"
            ));
        };
        line += usize::from(character == '\n');
        out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
    }
    Ok(())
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
