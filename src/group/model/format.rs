//! The formats of log entries, and the rules that each stands for.
//!
//! What applying an entry does follows from the state, the entry and its format, never from the version
//! that applies it: replicas of two versions work side by side while a cluster is upgraded. So whoever
//! changes a rule, or a text that a format keeps in the digest, makes a new format for it and leaves the
//! ones before as they are. `tests/data/released/` has entries of each with the digests that they lead
//! to.

/// The format of a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum BatchFormat {
    /// The texts of refusals, as versions up to 0.1 word them, are part of the digest up to their
    /// 256th byte.
    V1 = 1,
    /// The digest has what became of each request, but no text. Refusals show no more of a summary or
    /// histogram than its labels. An entry can bring the key of all hashes.
    V2 = 2,
    /// Pushes with deadlines, their expiry, and deletions by selector.
    V3 = 3,
    /// Imports, deletions that keep groups and bound their cost, and the announcement of a hash key.
    V4 = 4,
}

impl BatchFormat {
    /// The newest that this version knows.
    pub const NEWEST: BatchFormat = BatchFormat::V4;

    /// Its number on disk and between replicas.
    pub fn number(self) -> u32 {
        self as u32
    }

    /// The format with this number, if this version knows it.
    pub fn of_number(number: u32) -> Option<BatchFormat> {
        [BatchFormat::V1, BatchFormat::V2, BatchFormat::V3, BatchFormat::V4]
            .into_iter()
            .find(|format| format.number() == number)
    }
}

/// Keys the hashes of a state.
pub type HashKey = [u8; 16];

/// The key in these bytes.
pub(crate) fn decode_hash_key(bytes: &[u8]) -> Option<HashKey> {
    bytes.try_into().ok()
}
