//! Replaces bytes that are not UTF-8, so that one text does not fail a whole request.

use std::borrow::Cow;

use super::schema::{Kind, Message, REQUEST};
use crate::exposition::ParseError;
use crate::exposition::wire::{Fields, Wire};
use crate::otlp::Encoding;
use crate::otlp::budget::Budget;

/// A copy of the body with `?` for each such byte, which keeps all lengths. A protobuf body must have
/// passed the limit on nesting.
pub(super) fn repaired(body: &[u8], encoding: Encoding) -> Vec<u8> {
    let mut copy = body.to_vec();
    let mut repair = |text: &[u8]| {
        let invalid = text.utf8_chunks().flat_map(|chunk| chunk.invalid());
        for at in invalid.filter_map(|byte| body.element_offset(byte)) {
            *copy.get_mut(at).expect("the copy has the same length") = b'?';
        }
    };
    match encoding {
        Encoding::Json => repair(body),
        Encoding::Protobuf => for_each_text(body, &REQUEST, &mut repair),
    }
    copy
}

fn for_each_text(bytes: &[u8], message: &Message, visit: &mut impl FnMut(&[u8])) {
    for (number, value) in Fields::new(bytes) {
        let kind = message.0.iter().find(|field| field.number == number).map(|field| field.kind);
        match (kind, value) {
            (Some(Kind::Message(inner)), Wire::Bytes(bytes)) => for_each_text(bytes, inner, visit),
            (Some(Kind::Text), Wire::Bytes(text)) => visit(text),
            _ => {}
        }
    }
}

/// Replaces the escape of half a surrogate pair by that of U+FFFD, as Go's decoders do. JavaScript writes
/// one for a string that was truncated within an emoji, and `serde_json` would reject the whole request.
pub(super) fn without_lone_surrogates<'a>(
    body: &'a [u8],
    budget: &mut Budget<'_>,
) -> Result<Cow<'a, [u8]>, ParseError> {
    const REPLACEMENT: &[u8] = br"\ufffd";
    let escaped_at = |at: usize| {
        let digits = body.get(at..at + REPLACEMENT.len())?.strip_prefix(br"\u")?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    };
    let mut result = Cow::Borrowed(body);
    let mut at = 0;
    while let Some(skipped) = body.get(at..).and_then(|rest| memchr::memchr(b'\\', rest)) {
        at += skipped;
        let end = at + REPLACEMENT.len();
        at = match (escaped_at(at), escaped_at(end)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => end + REPLACEMENT.len(),
            (Some(0xd800..=0xdfff), _) => {
                if matches!(result, Cow::Borrowed(_)) {
                    budget.reserve(body.len())?;
                }
                if let Some(escape) = result.to_mut().get_mut(at..end) {
                    escape.copy_from_slice(REPLACEMENT);
                }
                end
            }
            _ => at + 2,
        };
    }
    Ok(result)
}
