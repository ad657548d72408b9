//! Groups go by their deadlines and by selectors: not early, all at once, everywhere, and for good.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::{Evidence, Finding};
use crate::history::sweeps::{Deed, Member, Sweep};

pub(super) const NAME: &str = "sweeps";
/// A clock that is off by less than a second is not told from a right one.
const CLOCKS_APART: u64 = 1_100_000_000;

pub(super) fn check(case: &Case<'_>) -> Finding {
    if case.evidence.sweeps.is_empty() {
        return Finding::Skipped("nobody has asked for deadlines".to_owned());
    }
    Model::of(case.evidence).check().map_or_else(Finding::Fail, |()| Finding::Pass)
}

type List<'a> = (&'a Sweep, &'a BTreeSet<Member>);

#[derive(Default)]
struct Model<'a> {
    pushes: BTreeMap<Member, Vec<&'a Sweep>>,
    ttls: BTreeMap<Member, u64>,
    deletes: BTreeMap<u64, &'a Sweep>,
    /// By their indexes.
    lists: Vec<List<'a>>,
    /// How early a group may go; `None`: most clocks may have been wrong at once.
    slack: Option<u64>,
}

fn must(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise()) }
}

/// Whether the first has surely taken effect before the second.
fn precedes(first: &Sweep, second: &Sweep) -> bool {
    first.index.is_some() && first.returned < second.called
}

impl<'a> Model<'a> {
    fn of(evidence: &'a Evidence) -> Model<'a> {
        // Clocks jump at the leader, so with one leader a single one is wrong.
        let is_sure = evidence.clock_skew <= CLOCKS_APART || evidence.leader_changes == 0;
        let slack = is_sure.then(|| CLOCKS_APART.min(2 * evidence.clock_skew));
        let mut model = Model { slack, ..Model::default() };
        for op in &evidence.sweeps {
            match op.deed {
                Deed::Push(group, ttl) => {
                    model.pushes.entry(group).or_default().push(op);
                    model.ttls.extend(ttl.map(|ttl| (group, ttl)));
                }
                Deed::Delete(batch) => _ = model.deletes.insert(batch, op),
                Deed::List | Deed::LastList => {
                    model.lists.extend(op.listed.iter().map(|it| (op, it)));
                }
            }
        }
        model.lists.sort_by_key(|(op, _)| op.index);
        model
    }

    fn check(&self) -> Result<(), String> {
        for (batch, op) in &self.deletes {
            op.listed.iter().try_for_each(|went| self.deletion(*batch, op, went))?;
        }
        self.lists.iter().try_for_each(|list| self.list(*list))?;
        self.lists.windows(2).try_for_each(|pair| self.step(pair[0], pair[1]))?;
        let expired =
            self.lists.iter().flat_map(|list| list.1).any(|it| self.ttls.contains_key(it));
        let deleted = self.deletes.values().flat_map(|op| &op.listed).any(|went| went.len() > 1);
        let ended = self.lists.iter().any(|(op, _)| op.deed == Deed::LastList);
        must(expired && deleted && ended, || {
            "too little has succeeded to prove anything".to_owned()
        })
    }

    /// Whether it is there for this request unless it was deleted.
    fn is_alive(&self, group: Member, at: &Sweep) -> bool {
        let lasts = |push: &Sweep, ttl| {
            self.slack.is_some_and(|slack| at.returned + slack < push.called + ttl)
        };
        let keeps = |push: &&Sweep| {
            precedes(push, at) && self.ttls.get(&group).is_none_or(|ttl| lasts(push, ttl))
        };
        self.pushes[&group].iter().any(keeps)
    }

    /// Whether no push of it can come after this request.
    fn is_settled(&self, group: Member, at: &Sweep) -> bool {
        self.pushes.get(&group).into_iter().flatten().all(|push| precedes(push, at))
    }

    fn batch(&self, batch: u64) -> impl Iterator<Item = Member> {
        self.pushes.range((batch, 0)..(batch + 1, 0)).map(|(group, _)| *group)
    }

    fn deletion(&self, batch: u64, op: &Sweep, went: &BTreeSet<Member>) -> Result<(), String> {
        must(went.iter().all(|it| it.0 == batch), || format!("more went than matches: {op:?}"))?;
        let unlisted = self.batch(batch).find(|it| self.is_alive(*it, op) && !went.contains(it));
        must(unlisted.is_none(), || format!("{unlisted:?} is not among what went: {op:?}"))
    }

    fn list(&self, (op, there): List<'_>) -> Result<(), String> {
        for group in self.pushes.keys().copied() {
            let wrong = |what: &str| format!("{group:?} {what} at index {:?}", op.index);
            let delete = self.deletes.get(&group.0).filter(|delete| delete.called < op.returned);
            if !there.contains(&group) {
                must(delete.is_some() || !self.is_alive(group, op), || wrong("has gone early"))?;
                continue;
            }
            let is_due =
                op.deed == Deed::LastList && self.slack.is_some() && self.ttls.contains_key(&group);
            must(!is_due, || wrong("has still not expired"))?;
            if let Some(delete) = delete.filter(|delete| self.is_settled(group, delete)) {
                must(!precedes(delete, op), || wrong("has outlived its deletion"))?;
                let is_whole =
                    self.batch(group.0).all(|it| there.contains(&it) || !self.is_alive(it, op));
                must(is_whole, || wrong("is left of half a deletion"))?;
            }
        }
        Ok(())
    }

    fn step(&self, (first, before): List<'_>, (next, after): List<'_>) -> Result<(), String> {
        let at = next.index;
        must(first.index != at || before == after, || format!("two lists differ at index {at:?}"))?;
        let back = after.difference(before).find(|group| self.is_settled(**group, first));
        must(back.is_none(), || format!("{back:?} has come back at index {at:?}"))
    }
}
