//! Builds a gzip body from independently compressed pieces.
//!
//! Each piece is a run of deflate blocks that has no back-references to other pieces and ends at a byte
//! boundary. So any pieces can be concatenated, and their checksums combined.
//!
//! Pieces have a few kilobytes and change often. On those, zlib's fastest level has no dynamic codes and
//! the others work on every byte, so this module has its own encoder.

mod bits;
mod block;
mod checksum;
mod huffman;
mod matcher;
#[cfg(test)]
mod tests;
mod token;

use bytes::Bytes;

use self::bits::Output;
use self::block::{Encoder, MAX_BLOCK};
use self::checksum::Checksum;
use self::matcher::Matcher;

/// Magic number, deflate, no flags, no mtime, no extra flags, unknown OS.
pub(crate) const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
/// An empty block that ends the stream.
const LAST_BLOCK: [u8; 2] = [3, 0];

/// A compressed piece.
#[derive(Debug, Clone)]
pub(crate) struct Deflated {
    pub(crate) bytes: Bytes,
    checksum: Checksum,
    /// The uncompressed length.
    len: usize,
}

/// Compresses pieces. It holds working memory, whose size does not depend on that of a piece.
#[derive(Debug, Default)]
pub(crate) struct Deflater {
    matcher: Matcher,
    encoder: Encoder,
}

impl Deflater {
    /// Compresses one piece. The same bytes always give the same piece, on every platform.
    ///
    /// It is at most 5 bytes longer than `plain` for each block of up to 65,535 bytes.
    pub(crate) fn deflate(&mut self, plain: &[u8]) -> Deflated {
        let mut out = Output::default();
        let mut len = 0;
        self.matcher.reset();
        for block in plain.chunks(MAX_BLOCK) {
            let start = len;
            len += block.len();
            let tokens = self.matcher.tokens(plain.split_at(len).0, start);
            self.encoder.write(block, tokens, &mut out);
        }
        if !out.is_aligned() {
            block::store(&[], &mut out);
        }
        let checksum = Checksum::new(crc32fast::hash(plain), len);
        Deflated { bytes: Bytes::from(out.bytes.into_boxed_slice()), checksum, len }
    }
}

/// Accumulates the checksum and length of compressed pieces, for the gzip trailer.
#[derive(Debug)]
pub(crate) struct Gzip {
    /// The CRC-32 of all pieces so far.
    crc: u32,
    len: usize,
}

impl Gzip {
    /// A stream without pieces. The caller writes [`GZIP_HEADER`] first.
    pub(crate) const EMPTY: Gzip = Gzip { crc: 0, len: 0 };

    /// Adds a piece to the checksum and length.
    pub(crate) fn add(&mut self, piece: &Deflated) {
        self.crc = piece.checksum.after(self.crc);
        self.len += piece.len;
    }

    /// Returns the final block and the gzip trailer.
    pub(crate) fn finish(self) -> Vec<u8> {
        let mut out = LAST_BLOCK.to_vec();
        out.extend_from_slice(&self.crc.to_le_bytes());
        // By definition the length modulo 2^32.
        let len = u32::try_from(self.len as u64 & u64::from(u32::MAX)).unwrap_or_default();
        out.extend_from_slice(&len.to_le_bytes());
        out
    }
}
