//! Constants and checks of the snapshot file format.

use siphasher::sip128::SipHasher13;

use crate::storage::codec;

pub(super) const MAGIC: &[u8; 8] = b"QG-SNAP\x01";
/// The prefix that the magic has in every format version.
pub(super) const MAGIC_STEM: &[u8; 7] = b"QG-SNAP";
pub(super) const BLOCK: u8 = 1;
pub(super) const FOOTER: u8 = 2;
pub(super) const BLOCK_BYTES_MAX: usize = 256 << 10;
pub(super) const META_BYTES_MAX: usize = 64 << 10;
/// Magic, index, term and length of meta.
pub(super) const HEADER_BYTES: usize = 8 + 8 + 8 + 4;
/// Kind and length.
pub(super) const BLOCK_HEADER_BYTES: usize = 1 + 4;
/// Items, bytes and hash.
pub(super) const FOOTER_BYTES: usize = 8 + 8 + 16;

/// Size of the complete footer, with its kind byte and checksum.
pub(crate) const SNAPSHOT_END_BYTES: usize = 1 + FOOTER_BYTES + 4;

/// Whether `head` is the start of a snapshot file of any format version.
pub(crate) fn is_snapshot_start(head: &[u8]) -> bool {
    head.starts_with(MAGIC_STEM)
}

/// Whether `end`, the last bytes of a file, is a valid footer, so that the file is not truncated.
pub(crate) fn is_snapshot_end(end: &[u8]) -> bool {
    let is_footer = end.len() == SNAPSHOT_END_BYTES && end.first() == Some(&FOOTER);
    is_footer && codec::verify_checksum(end).is_some()
}

/// The hash over an entire file. It detects accidental corruption only, so its key is arbitrary.
pub(super) fn file_hasher() -> SipHasher13 {
    SipHasher13::new_with_key(b"quorumgate-files")
}
