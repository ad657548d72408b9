//! Decompresses request bodies, and enforces the size limits while doing so.
//!
//! Clients see the error messages, so they match those of the Pushgateway's Go libraries.

use std::io::{self, Read};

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

const GROWTH_BYTES_MIN: usize = 16 << 10;

/// Reads all output of `decoder`. The buffer grows in steps, within `bytes_max` and the memory
/// budget, in which the `encoded_len` bytes of the compressed body are reserved too.
fn read_limited<R: Read>(
    mut decoder: R,
    encoded_len: usize,
    bytes_max: usize,
    reserve: ReserveMemory<'_>,
    describe: impl Fn(&R, &io::Error) -> DecodeError,
) -> DecodeResult {
    let mut bytes = Vec::new();
    while bytes.len() <= bytes_max {
        // One byte over the limit, to detect that it is exceeded.
        let size = bytes.len().saturating_mul(2).max(GROWTH_BYTES_MIN);
        let size = size.min(bytes_max.saturating_add(1));
        if !reserve(encoded_len.saturating_add(size)) {
            return Err(DecodeError::Exhausted);
        }
        let spare = size - bytes.len();
        bytes.reserve_exact(spare);
        let read = decoder.by_ref().take(spare as u64).read_to_end(&mut bytes);
        if read.map_err(|error| describe(&decoder, &error))? < spare {
            return Ok(bytes);
        }
    }
    Err(DecodeError::TooLarge)
}
