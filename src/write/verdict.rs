//! The leader's decision on one change of a batch.

use super::attempt::{Applied, MutationResult};
use super::pending::PendingChange;
use crate::group::Outcome;
use crate::group::change::Mutation;
use crate::raft::Unavailable;

pub(super) enum Verdict {
    Append,
    /// It stays out of the log, for lack of free disk space or for a moment.
    Withheld(MutationResult),
    /// It stays out of the log for lack of memory. The `record` marks its group as failed instead.
    NoMemory {
        outcome: Outcome,
        record: Option<Mutation>,
    },
}

impl Verdict {
    /// The replica that has the request tries again for a while.
    pub(super) fn busy(why: &str) -> Verdict {
        Verdict::Withheld(MutationResult::Decided(Err(Unavailable::Busy(why.to_owned()))))
    }

    /// What the log entry has for the change.
    pub(super) fn logged<'a>(&'a self, change: &'a PendingChange) -> Option<&'a Mutation> {
        match self {
            Verdict::Append => Some(&change.mutation),
            Verdict::Withheld(_) => None,
            Verdict::NoMemory { record, .. } => record.as_ref(),
        }
    }

    /// The result for the client. If the change has [logged](Self::logged) anything, it takes the next
    /// result of the entry.
    pub(super) fn result(
        self,
        written: &mut impl Iterator<Item = MutationResult>,
        (index, term): (u64, u64),
    ) -> MutationResult {
        let mut next = || written.next().unwrap_or(MutationResult::Retry { proposed: true });
        let (outcome, own) = match self {
            Verdict::Append => return next(),
            Verdict::Withheld(result) => return result,
            Verdict::NoMemory { outcome, record } => (outcome, record.map(|_| next())),
        };
        let applied = match own.filter(|_| matches!(outcome, Outcome::Rejected(_))) {
            None => Applied { outcome, index, term, repeat: false, remarks: Vec::new() },
            Some(MutationResult::Decided(Ok(it))) if !it.repeat => Applied { outcome, ..it },
            // This leader may be deposed, or an earlier attempt of the push has its own result.
            Some(result) => return result,
        };
        MutationResult::Decided(Ok(applied))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::RequestId;
    use crate::group::change::Change;

    #[test]
    fn a_withheld_retry_gets_the_result_of_its_first_attempt() {
        let invalid = || Outcome::Rejected("conflict".to_owned());
        for (repeat, expected) in [(true, Outcome::Applied), (false, invalid())] {
            let record = Some(Mutation::new(RequestId([0; 16]), Change::Wipe));
            let logged = Applied {
                outcome: Outcome::Applied,
                index: 2,
                term: 1,
                repeat,
                remarks: Vec::new(),
            };
            let mut recorded = std::iter::once(MutationResult::Decided(Ok(logged)));
            let result =
                Verdict::NoMemory { outcome: invalid(), record }.result(&mut recorded, (1, 1));
            assert!(matches!(result, MutationResult::Decided(Ok(it)) if it.outcome == expected));
        }
    }
}
