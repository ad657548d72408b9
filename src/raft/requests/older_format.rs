//! Changes of a newer format while an older one is written: as the same change in older terms, or not at all.

use tokio::time::{Instant, timeout_at};

use super::attempt::{Attempt, Fate};
use super::committer::Committer;
use super::waiting::{Applied, Waiting};
use crate::group::{BatchFormat, Change, Import, Schedule, Terms};
use crate::raft::error::Unavailable;
use crate::raft::leader::view::Leader;
use crate::raft::runtime::blocking;
use crate::raft::types::LogId;

/// Rewrites a change for this format, or answers that it has to wait for the upgrade. An import stays as
/// it is on the leader, which has [`Committer::write_with_imports`] for it.
pub(super) fn fit(
    mut one: Waiting,
    format: BatchFormat,
    leader: &Leader,
    why: &str,
) -> Option<Waiting> {
    let change = &mut one.mutation.change;
    // A client that has asked for no TTL goes without the operator's rule.
    if format < BatchFormat::V3 && change.schedule().is_some_and(|it| !it.is_asked_for()) {
        change.set_schedule(Schedule::default());
    }
    let needed = match change {
        _ if change.format() <= format => format,
        Change::Import(import) if matches!(leader, Leader::Here(_)) => import.to_push().format(),
        Change::DeleteGroups(deletion) if format >= BatchFormat::V3 && !deletion.keeps_any() => {
            *change = Change::DeleteSelected(deletion.selection.clone());
            format
        }
        _ => change.format(),
    };
    if needed <= format {
        return Some(one);
    }
    one.decide(Err(Unavailable::NotUpgraded(why.to_owned())));
    None
}

pub(super) fn import_of(one: &Waiting) -> Option<&Import> {
    match &one.mutation.change {
        Change::Import(import) => Some(import),
        _ => None,
    }
}

impl Committer {
    /// Writes a batch with imports in a format that has none.
    ///
    /// The leader holds back all other entries, lets its state machine decide on each import, and writes
    /// the result as the very next entry of its term. So no push can come between decision and effect.
    pub(super) async fn write_with_imports(
        &self,
        terms: Terms,
        waiting: &[&Waiting],
        deadline: Instant,
    ) -> Attempt {
        let Ok(_alone) = timeout_at(deadline, self.log_access.write()).await else {
            return Attempt::again(waiting.len(), false, "the log does not keep up");
        };
        // Written even if it is empty: once it is applied, so is everything proposed before it.
        let others: Vec<_> = waiting.iter().copied().filter(|w| import_of(w).is_none()).collect();
        let (first, mut last) = self.write(terms, &others, deadline).await;
        let (mut of_others, mut detail) = (first.fates.into_iter(), first.detail);
        let mut fates = Vec::with_capacity(waiting.len());
        for one in waiting {
            match (import_of(one), last) {
                (None, _) => fates.extend(of_others.next()),
                (Some(_), None) => fates.push(Fate::Again { proposed: false }),
                (Some(import), Some(after)) => {
                    let (mut attempt, written) =
                        self.write_import(terms, one, import, after, deadline).await;
                    fates.extend(attempt.fates.pop());
                    (last, detail) = (written, attempt.detail);
                }
            }
        }
        Attempt { fates, detail }
    }

    /// The last fate is that of the import. With it comes the last entry that is known to be applied.
    async fn write_import(
        &self,
        terms: Terms,
        one: &Waiting,
        import: &Import,
        after: LogId,
        deadline: Instant,
    ) -> (Attempt, Option<LogId>) {
        let decide = || self.machine.import_in_older_format(terms, one.mutation.id, import);
        match blocking::in_place(decide) {
            Ok((terms, mutations)) => {
                let mutations: Vec<_> = mutations.iter().collect();
                self.append(terms, &mutations, &[one], Some(after), deadline).await
            }
            Err(outcome) => {
                let applied = Applied { outcome, index: after.index, term: after.leader_id.term };
                let fates = vec![Fate::Decided(Ok(applied))];
                (Attempt { fates, detail: String::new() }, Some(after))
            }
        }
    }
}
