//! Accounts for the memory that parsing a body allocates.

use crate::exposition::ParseError;
use crate::pb::client::{Bucket, Histogram, LabelPair};

/// Callback that reserves memory for parsing. It receives the total bytes needed so far, excluding
/// the body, and returns whether they are available.
pub(crate) type ReserveMemory<'a> = &'a mut dyn FnMut(usize) -> bool;

/// Bytes charged between two reservations, so that most pushes never need one.
const STEP_BYTES: usize = 64 << 10;
/// Overhead of a label: its list element, and allocator overhead for two short strings.
pub(super) const LABEL_BYTES: usize = size_of::<LabelPair>() + 32;
/// Size of one bucket or quantile.
pub(super) const PART_BYTES: usize = size_of::<Bucket>();
/// Size of a summary or histogram, excluding its buckets or quantiles.
pub(super) const FOLDED_BYTES: usize = size_of::<Histogram>();

/// Tracks the approximate memory use of one parser, and reserves it in steps.
pub(crate) struct Meter<'a> {
    reserve: ReserveMemory<'a>,
    used: usize,
    reserved: usize,
}

impl<'a> Meter<'a> {
    pub(crate) fn new(reserve: ReserveMemory<'a>) -> Meter<'a> {
        Meter { reserve, used: 0, reserved: 0 }
    }

    pub(super) fn used(&self) -> usize {
        self.used
    }

    /// Adds `bytes` to the total. Fails if the memory cannot be reserved.
    #[inline]
    pub(crate) fn charge(&mut self, bytes: usize) -> Result<(), ParseError> {
        self.used = self.used.saturating_add(bytes);
        if self.used - self.reserved < STEP_BYTES {
            return Ok(());
        }
        self.reserved = self.used;
        if (self.reserve)(self.used) { Ok(()) } else { Err(ParseError::NoRoom) }
    }
}
