//! Which leaders wrote which parts of the log, so that logs can be compared after their compaction.

use std::collections::BTreeSet;

const MARKS_MAX: usize = 64;

/// The term, the leader's node id and the index of a log entry.
pub(crate) type EntryId = [u64; 3];

/// The committed entries on both sides of the latest leader changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LeaderMarks(pub(super) BTreeSet<EntryId>);

impl LeaderMarks {
    pub(crate) fn add(&mut self, entries: impl IntoIterator<Item = EntryId>) {
        self.0.extend(entries);
        while self.0.len() > MARKS_MAX {
            self.0.pop_first();
        }
    }

    pub(crate) fn merge(mut self, other: &LeaderMarks) -> LeaderMarks {
        self.add(other.0.iter().copied());
        self
    }

    /// The marks of the log up to `last`. In a copy of a running replica, they may be ahead of the log.
    pub(crate) fn up_to(mut self, last: EntryId) -> LeaderMarks {
        self.0.retain(|mark| *mark <= last && !entries_conflict(*mark, last));
        self
    }

    /// Whether an entry cannot be in this log, which is committed up to `last`.
    pub(crate) fn contradict(&self, last: Option<EntryId>, entry: EntryId) -> bool {
        self.0.iter().chain(&last).any(|mark| entries_conflict(*mark, entry))
    }
}

/// Whether no log has both entries: a later leader's entries have higher indexes.
pub(crate) fn entries_conflict(a: EntryId, b: EntryId) -> bool {
    a.cmp(&b) != a[2].cmp(&b[2])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_of_another_leader_is_contradicted() {
        let marks = LeaderMarks([[2, 7, 10], [3, 5, 11]].into());
        let contradict = |entry| marks.contradict(Some([3, 5, 90]), entry);
        let possible = [[1, 9, 4], [2, 7, 10], [3, 5, 11], [3, 5, 95], [3, 6, 91]];
        assert_eq!(possible.map(contradict), [false; 5]);
        assert_eq!([[2, 7, 11], [2, 7, 95], [3, 5, 10], [3, 6, 40]].map(contradict), [true; 4]);
    }

    #[test]
    fn marks_beyond_the_log_are_dropped() {
        let marks = LeaderMarks([[2, 7, 10], [3, 5, 11]].into());
        let kept = [[2, 7, 9], [2, 7, 12], [3, 5, 11]].map(|it| marks.clone().up_to(it).0.len());
        assert_eq!(kept, [0, 1, 2]);
    }
}
