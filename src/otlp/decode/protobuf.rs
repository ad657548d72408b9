//! Counts the elements of a protobuf body, without allocating.

use super::schema::{FIELDS_MAX, Kind, Message, REQUEST};
use crate::exposition::ParseError;
use crate::exposition::wire::{Fields, Wire};
use crate::otlp::budget::Budget;

/// Fails if the decoded body would exceed a limit.
pub(super) fn count(body: &[u8], budget: &mut Budget<'_>) -> Result<(), ParseError> {
    count_message(body, &REQUEST, 0, budget)
}

fn count_message(
    bytes: &[u8],
    message: &Message,
    depth: usize,
    budget: &mut Budget<'_>,
) -> Result<(), ParseError> {
    let mut fields = Fields::new(bytes);
    let mut lengths = [0; FIELDS_MAX];
    for (number, value) in &mut fields {
        let mut known = message.0.iter().zip(&mut lengths);
        let Some((field, len)) = known.find(|(field, _)| field.number == number) else { continue };
        let (more, text_bytes) = match (field.kind, value) {
            (Kind::Message(inner), Wire::Bytes(bytes)) => {
                count_message(bytes, inner, field.depth_within(depth)?, budget)?;
                (1, 0)
            }
            (Kind::Text | Kind::Bytes | Kind::Id, Wire::Bytes(text)) => (1, text.len()),
            (Kind::Double | Kind::Fixed64, Wire::Bytes(packed)) => (packed.len().div_ceil(8), 0),
            // Each varint ends with a byte whose high bit is clear.
            (_, Wire::Bytes(packed)) => (packed.iter().filter(|byte| **byte < 0x80).count(), 0),
            _ => (1, 0),
        };
        if field.is_repeated() || text_bytes > 0 {
            field.count((*len, more), text_bytes, budget)?;
            *len += more;
        }
    }
    if fields.is_at_end() {
        return Ok(());
    }
    Err(ParseError::Syntax(
        "the body is not a protobuf ExportMetricsServiceRequest, or is truncated; check \
         Content-Type and Content-Encoding"
            .to_owned(),
    ))
}
