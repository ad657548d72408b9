//! Counts the memory that a body unfolds to while it is parsed.

use crate::exposition::ParseError;
use crate::pb::client::{Bucket, Histogram, LabelPair};

/// Says whether parsing may take so many bytes in all, beside the body.
pub type Room<'a> = &'a mut dyn FnMut(usize) -> bool;

/// What is taken between two questions, so that most pushes never ask.
const STEP_BYTES: usize = 64 << 10;
/// A label without its texts: its place in a list, and what an allocator adds to two short texts.
pub(super) const LABEL_BYTES: usize = size_of::<LabelPair>() + 32;
/// A bucket or a quantile.
pub(super) const PART_BYTES: usize = size_of::<Bucket>();
/// What a metric has beside its parts, if it can have any.
pub(super) const FOLDED_BYTES: usize = size_of::<Histogram>();

/// About how much one parser holds.
pub(super) struct Meter<'a> {
    room: Room<'a>,
    taken: usize,
    granted: usize,
}

impl<'a> Meter<'a> {
    pub(super) fn new(room: Room<'a>) -> Meter<'a> {
        Meter { room, taken: 0, granted: 0 }
    }

    /// Counts so many bytes more.
    pub(super) fn take(&mut self, bytes: usize) -> Result<(), ParseError> {
        self.taken = self.taken.saturating_add(bytes);
        if self.taken - self.granted < STEP_BYTES {
            return Ok(());
        }
        self.granted = self.taken;
        if (self.room)(self.taken) { Ok(()) } else { Err(ParseError::NoRoom) }
    }
}
