//! Whether what clients were told is true: the committed log is applied to a model that is as simple
//! as can be, and to the store itself, and every answer is held against both.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::EntryPayload;

use super::clients::{Groups, Shown, Told, What, name, shown};
use super::monitor::Record;
use crate::group::{Batch, Change, GroupStore, Mutation, Outcome, RequestId, Schedule};
use crate::raft::types::convert;
use crate::time::clock::UnixNanos;

/// A failure is later than the success that it follows by at least this.
const FAILURE_AFTER_SUCCESS_NANOS: i64 = 1_000;

/// Clocks that are further apart are not both right.
const MINUTE: i64 = 60_000_000_000;

/// A time that was noted earlier, unless the clock was wrong.
fn as_read(noted: i64, now: i64) -> i64 {
    if noted - now > MINUTE { now } else { noted }
}

impl Shown {
    fn renew(&mut self, schedule: Schedule, now: UnixNanos) {
        self.ttl = schedule.ttl.or(self.ttl);
        let ttl = self.ttl.unwrap_or(schedule.ttl_by_rule);
        let from = match (self.ttl, self.expected) {
            (None, Some((_, by, _))) => now.max(UnixNanos(by)),
            _ => now,
        };
        self.expires = (!ttl.is_zero()).then(|| from.plus(ttl).0);
    }

    /// What was delivered lives as long as it would without the header of a refused push, or longer.
    fn renew_by_failure(&mut self, schedule: Schedule, now: UnixNanos) {
        self.renew(Schedule { ttl: None, ..schedule }, now);
        let shortens =
            |ttl: Duration| !ttl.is_zero() && self.expires.is_none_or(|at| now.plus(ttl).0 < at);
        if self.succeeded.is_none() || !schedule.ttl.is_some_and(shortens) {
            self.renew(schedule, now);
        }
    }

    /// Corrects what a wrong clock has set.
    fn correct(&mut self, now: i64) {
        for time in [&mut self.succeeded, &mut self.failed].into_iter().flatten() {
            *time = as_read(*time, now);
        }
    }
}

/// The model.
#[derive(Default)]
struct Model {
    groups: Groups,
    last_at: i64,
    /// At which entry each request took effect, and what became of it.
    done: BTreeMap<RequestId, (u64, Outcome)>,
}

impl Model {
    fn apply(&mut self, index: u64, batch: &Batch) {
        self.last_at = batch.terms.at.0.max(as_read(self.last_at, batch.terms.at.0));
        for Mutation { id, change } in &batch.mutations {
            if !self.done.contains_key(id) {
                let outcome = self.change(change, batch.terms.agreed_at.unwrap_or(batch.terms.at));
                self.done.insert(*id, (index, outcome));
            }
        }
    }

    fn change(&mut self, change: &Change, now: UnixNanos) -> Outcome {
        let schedule = change.schedule().copied().unwrap_or_default();
        let at = self.last_at;
        match change {
            Change::Push { key, families, .. } => {
                let group = self.groups.entry(name(key)).or_default();
                group.correct(at);
                let before = group.expected.map(|(every, ..)| every);
                let every = schedule.expect_every.or(before).filter(|every| !every.is_zero());
                group.expected = every.map(|every| (every, now.plus(every).0, false));
                group.renew(schedule, now);
                group.metrics = families.first().map(|family| family.metrics.clone());
                group.succeeded = Some(at.max(group.failed.unwrap_or(at)));
                Outcome::Applied
            }
            Change::FailedPush { key, reason, .. } => {
                let group = self.groups.entry(name(key)).or_default();
                group.correct(at);
                group.renew_by_failure(schedule, now);
                let after = group.succeeded.unwrap_or(0) + FAILURE_AFTER_SUCCESS_NANOS;
                group.failed = Some(at.max(after));
                Outcome::Rejected(reason.clone())
            }
            Change::Delete { key } => {
                self.groups.remove(&name(key));
                Outcome::Applied
            }
            Change::DeleteSelected(selection) => {
                let before = selection.before.map_or(i64::MAX, |at| at.0);
                self.groups.retain(|name, group| {
                    !name.ends_with(['1', '2']) || group.succeeded.max(group.failed) >= Some(before)
                });
                Outcome::Applied
            }
            // There are never more groups than one entry may take.
            Change::Expire { until, .. } => {
                self.groups.retain(|_, group| group.expires.is_none_or(|at| at > until.0));
                for (_, by, overdue) in self.groups.values_mut().flat_map(|it| &mut it.expected) {
                    *overdue |= *by <= until.0;
                }
                Outcome::Applied
            }
            Change::Wipe => {
                self.groups.clear();
                Outcome::Applied
            }
            Change::Upgrade | Change::AnnounceHashKey(_) => Outcome::Applied,
            other => panic!("no client asks for {other:?}"),
        }
    }
}

/// What is wrong, if anything is.
pub(super) fn of(record: &Record, told: &[Told]) -> Vec<String> {
    let mut wrong = Vec::new();
    in_real_time(told, &mut wrong);
    let last = record.entries.keys().next_back().copied().unwrap_or(0);
    let mut reads: BTreeMap<u64, Vec<&Told>> = BTreeMap::new();
    for one in told.iter().filter(|one| matches!(one.what, What::Read { .. })) {
        reads.entry(one.index).or_default().push(one);
    }
    let mut seen: BTreeMap<u64, Vec<(u128, &str)>> = BTreeMap::new();
    for ((index, digest), at) in &record.digests {
        seen.entry(*index).or_default().push((*digest, at));
    }
    let (mut model, mut store) = (Model::default(), GroupStore::new(record.cluster));
    for index in 0..=last {
        let Some(bytes) = record.entries.get(&index) else {
            wrong.push(format!("entry {index} was never seen: the run proves nothing"));
            return wrong;
        };
        let entry = convert::decode_entry(bytes.clone()).unwrap();
        if let EntryPayload::Normal(command) = entry.payload {
            let batch = Batch::decode(command.0).unwrap();
            model.apply(index, &batch);
            store.apply(index, &batch);
        }
        let digest = store.view().digest();
        for (found, at) in seen.remove(&index).unwrap_or_default() {
            if found != digest {
                wrong.push(format!("{at} has another state at entry {index}"));
            }
        }
        for read in reads.remove(&index).unwrap_or_default() {
            check_read(read, &model.groups, digest, &mut wrong);
        }
    }
    if reads.keys().next().is_some() || seen.keys().next().is_some() {
        wrong.push("something was seen beyond all that was committed".to_owned());
    }
    differences(&model.groups, &shown(&store.view()), "the store, in the end,", &mut wrong);
    for one in told {
        check_push(one, &model.done, &mut wrong);
    }
    wrong
}

/// What ended before something else began speaks for no later entry.
fn in_real_time(told: &[Told], wrong: &mut Vec<String>) {
    let mut by_begin: Vec<&Told> = told.iter().collect();
    by_begin.sort_by_key(|one| one.begun);
    let mut by_end: Vec<&Told> = told.iter().collect();
    by_end.sort_by_key(|one| one.ended);
    let (mut ended, mut newest) = (by_end.into_iter().peekable(), 0);
    for one in by_begin {
        while let Some(before) = ended.next_if(|before| before.ended < one.begun) {
            newest = newest.max(before.index);
        }
        if one.index < newest {
            let what = match &one.what {
                What::Read { at, .. } => format!("a read at {at}"),
                What::Pushed { .. } => "a push".to_owned(),
            };
            wrong.push(format!("{what} speaks for entry {}, after one for {newest}", one.index));
        }
    }
}

fn check_read(read: &Told, model: &Groups, digest: u128, wrong: &mut Vec<String>) {
    let What::Read { at, groups, digest: found } = &read.what else { return };
    differences(model, groups, &format!("a read at {at}, entry {},", read.index), wrong);
    if *found != digest {
        wrong.push(format!("a read at {at} has another digest at entry {}", read.index));
    }
}

fn differences(expected: &Groups, found: &Groups, who: &str, wrong: &mut Vec<String>) {
    if expected == found {
        return;
    }
    let names = expected.keys().chain(found.keys());
    let none = Shown::default();
    for name in names {
        let (expected, found) =
            (expected.get(name).unwrap_or(&none), found.get(name).unwrap_or(&none));
        if expected != found {
            wrong.push(format!("{who} shows {name} as {found:?}, it should be {expected:?}"));
            return;
        }
    }
}

fn check_push(told: &Told, done: &BTreeMap<RequestId, (u64, Outcome)>, wrong: &mut Vec<String>) {
    let What::Pushed { id, outcome } = &told.what else { return };
    match done.get(id) {
        None => wrong.push(format!("the push {:?} was acknowledged and is lost", &id.0[..8])),
        Some((index, _)) if *index > told.index => {
            wrong.push(format!("a push was acknowledged for entry {}, it is {index}", told.index));
        }
        Some((_, expected)) if expected != outcome => {
            wrong.push(format!("a push was told {outcome:?}, it was {expected:?}"));
        }
        Some(_) => {}
    }
}
