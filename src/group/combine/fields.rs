//! Reads and writes protobuf fields without allocating. Field numbers must be below 16.

use prost::encoding::encode_varint;

use crate::exposition::wire::{Fields, Wire, put_delimited, put_varint};
use crate::time::clock::UnixNanos;

/// Wire types.
const VARINT: u8 = 0;
const FIXED64: u8 = 1;
const DELIMITED: u8 = 2;

/// Which created time a written value gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The entry's: the series is new, or restarts.
    New,
    /// The stored one.
    Stored,
}

impl Origin {
    /// The origin of a value that continues from `stored`.
    pub(super) fn of<T>(stored: Option<&T>) -> Origin {
        if stored.is_some() { Origin::Stored } else { Origin::New }
    }
}

/// The contents of a length-delimited field.
#[inline]
pub(super) fn last_field(message: &[u8], field: u8) -> Option<&[u8]> {
    let found = Fields::new(message).filter(|(number, _)| *number == u32::from(field)).last();
    found.map(|(_, value)| value).and_then(Wire::bytes)
}

/// Copies the fields of a message, except those with this number.
pub(super) fn copy_except(out: &mut Vec<u8>, message: &[u8], omitted: Option<u8>) {
    let mut fields = Fields::new(message);
    while let Some((number, _, field)) = fields.next_encoded() {
        if omitted.map(u32::from) != Some(number) {
            out.extend_from_slice(field);
        }
    }
}

#[inline]
pub(super) fn put_integer(out: &mut Vec<u8>, field: u8, value: u64) {
    out.push(field << 3 | VARINT);
    encode_varint(value, out);
}

#[inline]
pub(super) fn put_double(out: &mut Vec<u8>, field: u8, value: f64) {
    out.push(field << 3 | FIXED64);
    out.extend_from_slice(&value.to_le_bytes());
}

#[inline]
pub(super) fn put_bytes(out: &mut Vec<u8>, field: u8, bytes: &[u8]) {
    out.push(field << 3 | DELIMITED);
    put_delimited(out, bytes);
}

/// Writes a message whose fields `write` appends.
#[inline]
pub(super) fn put_message<T>(
    out: &mut Vec<u8>,
    field: u8,
    write: impl FnOnce(&mut Vec<u8>) -> T,
) -> T {
    out.extend_from_slice(&[field << 3 | DELIMITED, 0]);
    let start = out.len();
    let result = write(out);
    let len = out.len() - start;
    let [low_bits, ..] = len.to_le_bytes();
    let first = out.get_mut(start - 1).expect("`write` only appends");
    *first = low_bits;
    if len >= 0x80 {
        *first |= 0x80;
        // The other bytes of the length belong before the message.
        put_varint(out, len >> 7);
        out.split_at_mut(start).1.rotate_left(len);
    }
    result
}

/// Writes a `google.protobuf.Timestamp`.
pub(super) fn put_time(out: &mut Vec<u8>, field: u8, at: UnixNanos) {
    const SECOND: i64 = 1_000_000_000;
    put_message(out, field, |out| {
        for (field, value) in [(1, at.0.div_euclid(SECOND)), (2, at.0.rem_euclid(SECOND))] {
            if value != 0 {
                put_integer(out, field, value.cast_unsigned());
            }
        }
    });
}
