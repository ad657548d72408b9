//! How fast a body has to come, and in how many pieces it may.

use std::time::Duration;

use tokio::time::Instant;

use crate::limits::{BODY_FRAME_BYTES_MIN, BODY_FRAMES_FREE};

/// A rate that a sender may fall behind by so much, and get ahead of by no more.
#[derive(Debug)]
pub(super) struct Pace {
    per_byte: Duration,
    patience: Duration,
    /// When the next piece must have come.
    pub(super) due: Instant,
}

impl Pace {
    pub(super) fn from_now(bytes_per_second: u32, patience: Duration) -> Pace {
        let per_byte = Duration::from_secs(1) / bytes_per_second;
        Pace { per_byte, patience, due: Instant::now() + patience }
    }

    /// Notes that so many bytes have come.
    pub(super) fn advance(&mut self, bytes: usize) {
        let earned = self.per_byte * u32::try_from(bytes).unwrap_or(u32::MAX);
        // No time is lost in which this process stood still.
        let now = Instant::now();
        self.due = (self.due.max(now) + earned).min(now + self.patience);
    }
}

/// Whether these are too many frames for so few bytes: a frame costs as much as hundreds of bytes do.
pub(super) fn is_crumbled(frames: usize, bytes: usize) -> bool {
    frames > BODY_FRAMES_FREE + bytes / BODY_FRAME_BYTES_MIN
}
