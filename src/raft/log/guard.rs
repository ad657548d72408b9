//! Keeps a leader from overwriting entries that may be the only copy of acknowledged pushes.

use std::sync::OnceLock;

use super::sample::Sample;
use super::store::entry_at;
use crate::raft::types::{AppendRequest, Entry};
use crate::runtime::blocking;
use crate::storage::RaftLog;

/// How another log differs from this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Conflict {
    /// Raft would truncate this log.
    OtherId,
    /// A leader has led its term twice, so Raft would take different entries for the same.
    SameId,
}

#[derive(Debug, Default)]
pub(crate) struct LogGuard {
    /// The index of the last entry to guard.
    pub(crate) last: OnceLock<u64>,
    /// Once this is set, Raft must stop.
    pub(crate) conflict: OnceLock<Conflict>,
}

impl LogGuard {
    /// Whether a leader's request conflicts with a guarded entry that is not `applied` yet.
    pub(crate) fn rejects(
        &self,
        request: &AppendRequest,
        log: &RaftLog,
        applied: impl Fn() -> u64,
    ) -> bool {
        let conflict = self.last.get().and_then(|last| {
            let entry = request.entries.iter().rfind(|it| it.log_id.index <= *last);
            let id = entry.map(|it| it.log_id).or(request.prev_log_id);
            let id = id.filter(|id| id.index <= *last && id.index > applied())?;
            let own = blocking::in_place(|| entry_at(log, id.index)).ok()??;
            let other_id = (own.log_id != id).then_some(Conflict::OtherId);
            let differs = |it: &&Entry| Sample::from_entry(it) != Sample::from_entry(&own);
            other_id.or_else(|| entry.filter(differs).map(|_| Conflict::SameId))
        });
        conflict.map(|it| self.conflict.get_or_init(|| it)).is_some()
    }
}
