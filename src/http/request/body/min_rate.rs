//! Limits on how slowly, and in how many frames, a body may arrive.

use std::time::Duration;

use tokio::time::Instant;

use crate::limits::{BODY_FRAME_BYTES_MIN, BODY_FRAMES_FREE};

/// Enforces a minimum upload rate. The client may lag by `allowance`, and cannot save up more.
#[derive(Debug)]
pub(super) struct MinRate {
    per_byte: Duration,
    allowance: Duration,
    /// The deadline for the next frame.
    pub(super) due: Instant,
}

impl MinRate {
    pub(super) fn from_now(bytes_per_second: u32, allowance: Duration) -> MinRate {
        let per_byte = Duration::from_secs(1) / bytes_per_second;
        MinRate { per_byte, allowance, due: Instant::now() + allowance }
    }

    /// Extends the deadline for `bytes` received.
    pub(super) fn advance(&mut self, bytes: usize) {
        let earned = self.per_byte * u32::try_from(bytes).unwrap_or(u32::MAX);
        // A pause of this process does not count against the client.
        let now = Instant::now();
        self.due = (self.due.max(now) + earned).min(now + self.allowance);
    }
}

/// Whether a body has too many frames for its size. A frame costs as much as hundreds of bytes.
pub(super) fn is_fragmented(frames: usize, bytes: usize) -> bool {
    frames > BODY_FRAMES_FREE + bytes / BODY_FRAME_BYTES_MIN
}
