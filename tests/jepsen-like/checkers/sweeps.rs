//! Expiry and deletion by selector are never early, and are atomic, replicated and permanent.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::{Evidence, Finding};
use crate::history::sweeps::{GroupId, SweepAction, SweepOp};

pub(super) const NAME: &str = "sweeps";
/// Replicas cannot detect a clock skew below 1 s.
const CLOCKS_APART: u64 = 1_100_000_000;

pub(super) fn check(case: &Case<'_>) -> Finding {
    if case.evidence.sweeps.is_empty() {
        return Finding::Skipped("the workload sets no TTLs".to_owned());
    }
    Model::new(case.evidence).check().map_or_else(Finding::Fail, |()| Finding::Pass)
}

type List<'a> = (&'a SweepOp, &'a BTreeSet<GroupId>);

#[derive(Default)]
struct Model<'a> {
    pushes: BTreeMap<GroupId, Vec<&'a SweepOp>>,
    ttls: BTreeMap<GroupId, u64>,
    deletes: BTreeMap<u64, &'a SweepOp>,
    /// Sorted by log index.
    lists: Vec<List<'a>>,
    /// How early a group may expire; `None` if a majority of clocks may have been wrong at once.
    slack: Option<u64>,
}

fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise()) }
}

/// Whether `first` definitely took effect before `second`.
fn precedes(first: &SweepOp, second: &SweepOp) -> bool {
    first.index.is_some() && first.returned < second.called
}

impl<'a> Model<'a> {
    fn new(evidence: &'a Evidence) -> Model<'a> {
        // The nemesis shifts the leader's clock, so without a leader change only one clock is wrong.
        let is_sure = evidence.clock_skew <= CLOCKS_APART || evidence.leader_changes == 0;
        let slack = is_sure.then(|| CLOCKS_APART.min(2 * evidence.clock_skew));
        let mut model = Model { slack, ..Model::default() };
        for op in &evidence.sweeps {
            match op.action {
                SweepAction::Push(group, ttl) => {
                    model.pushes.entry(group).or_default().push(op);
                    model.ttls.extend(ttl.map(|ttl| (group, ttl)));
                }
                SweepAction::Delete(batch) => _ = model.deletes.insert(batch, op),
                SweepAction::List | SweepAction::LastList => {
                    model.lists.extend(op.listed.iter().map(|it| (op, it)));
                }
            }
        }
        model.lists.sort_by_key(|(op, _)| op.index);
        model
    }

    fn check(&self) -> Result<(), String> {
        for (batch, op) in &self.deletes {
            op.listed.iter().try_for_each(|deleted| self.deletion(*batch, op, deleted))?;
        }
        self.lists.iter().try_for_each(|list| self.list(*list))?;
        self.lists.windows(2).try_for_each(|pair| self.step(pair[0], pair[1]))?;
        let expired =
            self.lists.iter().flat_map(|list| list.1).any(|it| self.ttls.contains_key(it));
        let deleted =
            self.deletes.values().flat_map(|op| &op.listed).any(|deleted| deleted.len() > 1);
        let ended = self.lists.iter().any(|(op, _)| op.action == SweepAction::LastList);
        ensure(expired && deleted && ended, || {
            "too few operations succeeded to prove anything".to_owned()
        })
    }

    /// Whether the group must exist at the time of `at`, unless it was deleted.
    fn is_alive(&self, group: GroupId, at: &SweepOp) -> bool {
        let lasts = |push: &SweepOp, ttl| {
            self.slack.is_some_and(|slack| at.returned + slack < push.called + ttl)
        };
        let keeps = |push: &&SweepOp| {
            precedes(push, at) && self.ttls.get(&group).is_none_or(|ttl| lasts(push, ttl))
        };
        self.pushes[&group].iter().any(keeps)
    }

    /// Whether all pushes of the group definitely precede `at`.
    fn is_settled(&self, group: GroupId, at: &SweepOp) -> bool {
        self.pushes.get(&group).into_iter().flatten().all(|push| precedes(push, at))
    }

    fn batch(&self, batch: u64) -> impl Iterator<Item = GroupId> {
        self.pushes.range((batch, 0)..(batch + 1, 0)).map(|(group, _)| *group)
    }

    fn deletion(
        &self,
        batch: u64,
        op: &SweepOp,
        deleted: &BTreeSet<GroupId>,
    ) -> Result<(), String> {
        ensure(deleted.iter().all(|it| it.0 == batch), || {
            format!("deleted more than the selector matches: {op:?}")
        })?;
        let unlisted = self.batch(batch).find(|it| self.is_alive(*it, op) && !deleted.contains(it));
        ensure(unlisted.is_none(), || format!("{unlisted:?} is not listed as deleted: {op:?}"))
    }

    fn list(&self, (op, listed): List<'_>) -> Result<(), String> {
        for group in self.pushes.keys().copied() {
            let wrong = |what: &str| format!("{group:?} {what} at index {:?}", op.index);
            let delete = self.deletes.get(&group.0).filter(|delete| delete.called < op.returned);
            if !listed.contains(&group) {
                ensure(delete.is_some() || !self.is_alive(group, op), || wrong("expired early"))?;
                continue;
            }
            let is_due = op.action == SweepAction::LastList
                && self.slack.is_some()
                && self.ttls.contains_key(&group);
            ensure(!is_due, || wrong("has still not expired"))?;
            if let Some(delete) = delete.filter(|delete| self.is_settled(group, delete)) {
                ensure(!precedes(delete, op), || wrong("survived its deletion"))?;
                let is_complete =
                    self.batch(group.0).all(|it| listed.contains(&it) || !self.is_alive(it, op));
                ensure(is_complete, || wrong("survived a partial deletion"))?;
            }
        }
        Ok(())
    }

    fn step(&self, (first, before): List<'_>, (next, after): List<'_>) -> Result<(), String> {
        let at = next.index;
        ensure(first.index != at || before == after, || {
            format!("two lists differ at index {at:?}")
        })?;
        let back = after.difference(before).find(|group| self.is_settled(**group, first));
        ensure(back.is_none(), || format!("{back:?} reappeared at index {at:?}"))
    }
}
