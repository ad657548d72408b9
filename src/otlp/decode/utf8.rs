//! Replaces bytes that are not UTF-8, so that one text does not fail a whole request.

use super::schema::{Kind, Message, REQUEST};
use crate::exposition::wire::{Fields, Wire};
use crate::otlp::Encoding;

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
