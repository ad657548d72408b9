//! Decompresses request bodies, and enforces the size limits while doing so.
//!
//! Clients see the error messages, so they match those of the Pushgateway's Go libraries.

use crate::exposition::ReserveMemory;

pub(crate) mod gzip;
pub(crate) mod snappy;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DecodeError {
    /// The body is not valid in its encoding. Holds the message for the client.
    Corrupt(String),
    /// The decompressed body would exceed the size limit.
    TooLarge,
    /// The memory budget for bodies is exhausted.
    Exhausted,
}

type DecodeResult = Result<Vec<u8>, DecodeError>;

fn corrupt(text: &str) -> DecodeError {
    DecodeError::Corrupt(text.to_owned())
}

const UNEXPECTED_EOF: &str = "unexpected EOF";

/// The output buffer. It grows in steps, within the size limit and the memory budget.
struct Output<'a> {
    bytes: Vec<u8>,
    bytes_max: usize,
    /// The size of the compressed body, which is reserved too.
    encoded_len: usize,
    reserve: ReserveMemory<'a>,
}

const GROWTH_BYTES_MIN: usize = 16 << 10;

impl<'a> Output<'a> {
    fn new(encoded_len: usize, bytes_max: usize, reserve: ReserveMemory<'a>) -> Output<'a> {
        Output { bytes: Vec::new(), bytes_max, encoded_len, reserve }
    }

    /// Ensures spare capacity. Allows one byte over the limit, to detect that it is exceeded.
    fn reserve(&mut self) -> Result<(), DecodeError> {
        if self.bytes.len() > self.bytes_max {
            return Err(DecodeError::TooLarge);
        }
        if self.bytes.len() < self.bytes.capacity() {
            return Ok(());
        }
        let size = self.bytes.len().saturating_mul(2).max(GROWTH_BYTES_MIN);
        let size = size.min(self.bytes_max.saturating_add(1));
        let total = self.encoded_len.saturating_add(size);
        if !(self.reserve)(total) {
            return Err(DecodeError::Exhausted);
        }
        self.bytes.reserve_exact(size - self.bytes.len());
        Ok(())
    }

    fn finish(self) -> DecodeResult {
        if self.bytes.len() > self.bytes_max { Err(DecodeError::TooLarge) } else { Ok(self.bytes) }
    }
}
