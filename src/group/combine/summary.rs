//! Adds summaries. Quantiles cannot be added, and are dropped.

use super::error::CombineError;
use super::fields::{Origin, put_double, put_integer};
use super::totals::{Totals, split};
use crate::exposition::wire::{Count, Fields, Wire};

/// Field numbers of `Summary`.
const COUNT: u8 = 1;
const SUM: u8 = 2;

pub(super) fn add(
    stored: Option<&[u8]>,
    pushed: &[u8],
    out: &mut Vec<u8>,
) -> Result<Origin, CombineError> {
    let stored = stored.and_then(|stored| read(stored).ok());
    write(stored.unwrap_or(Totals::EMPTY).plus(read(pushed)?)?, out);
    Ok(Origin::of(stored.as_ref()))
}

/// Writes the difference; `None`, with nothing written, if a value or the result is unsound.
pub(super) fn subtract(pushed: &[u8], baseline: &[u8], out: &mut Vec<u8>) -> Option<()> {
    write(read(pushed).ok()?.minus(read(baseline).ok()?)?, out);
    Some(())
}

fn write(Totals { count, sum }: Totals, out: &mut Vec<u8>) {
    put_integer(out, COUNT, split(count, false).0.expect("both counts are integers"));
    put_double(out, SUM, sum);
}

fn read(message: &[u8]) -> Result<Totals, CombineError> {
    let mut count = 0;
    let mut sum = 0.0;
    for (field, value) in Fields::new(message) {
        match (u8::try_from(field), value) {
            (Ok(COUNT), Wire::Varint(value)) => count = value,
            (Ok(SUM), Wire::Fixed64(bits)) => sum = f64::from_bits(bits),
            _ => {}
        }
    }
    Totals::new(Count::Integer(count), sum)
}
