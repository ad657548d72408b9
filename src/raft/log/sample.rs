//! A fingerprint of a log entry, which peers compare with their committed entry at that index.
//!
//! The log id is not enough: a leader restored from an old copy of its disk can lead the same term again.

use std::io;

use openraft::EntryPayload;

use super::store::{entry_at, known_committed};
use crate::raft::types::{Entry, LogId};
use crate::storage::RaftLog;

/// The bytes of a batch that are hashed. They identify it, since they hold its time and first request.
const PREFIX_BYTES: usize = 1024;
/// How many entries back a batch is searched for; other kinds of entries are rare.
const LOOKBACK_MAX: u64 = 32;

/// The fingerprint of an entry that holds a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sample {
    pub(crate) id: LogId,
    /// The CRC-32 of the first [`PREFIX_BYTES`] of the batch; 0 matches any.
    pub(crate) crc: u32,
}

impl Sample {
    pub(super) fn from_entry(entry: &Entry) -> Option<Sample> {
        let EntryPayload::Normal(command) = &entry.payload else { return None };
        let prefix = command.0.slice(..command.0.len().min(PREFIX_BYTES));
        Some(Sample { id: entry.log_id, crc: crc32fast::hash(&prefix) })
    }

    /// Samples the newest batch that is known to be committed. May read from disk.
    pub(crate) fn newest(log: &RaftLog) -> io::Result<Option<Sample>> {
        known_committed(log)?.map_or(Ok(None), |committed| Sample::up_to(log, committed.index))
    }

    /// Samples the newest batch up to the index `last`.
    pub(crate) fn up_to(log: &RaftLog, last: u64) -> io::Result<Option<Sample>> {
        for index in (last.saturating_sub(LOOKBACK_MAX)..=last).rev() {
            let Some(entry) = entry_at(log, index)? else { break };
            if let Some(sample) = Sample::from_entry(&entry) {
                return Ok(Some(sample));
            }
        }
        Ok(None)
    }

    /// Whether `log` has committed a different entry at this sample's index.
    pub(crate) fn is_contradicted_by(&self, log: &RaftLog) -> io::Result<bool> {
        if known_committed(log)?.is_none_or(|committed| committed.index < self.id.index) {
            return Ok(false);
        }
        let here = entry_at(log, self.id.index)?;
        let differs = |entry: &Entry| self.crc != 0 && Sample::from_entry(entry) != Some(*self);
        Ok(here.is_some_and(|entry| entry.log_id != self.id || differs(&entry)))
    }
}
