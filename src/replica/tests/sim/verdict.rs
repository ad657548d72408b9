//! Checks the clients' history: replays the committed log on a minimal model and on the real store,
//! and compares every response with both.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::EntryPayload;

use super::clients::{GroupState, Groups, Operation, Response, group_states, name};
use super::counters::increment_of;
use super::monitor::Record;
use super::totals::series_and_value;
use super::writers::{Writers, push_of};
use crate::group::change::{Batch, Change, Mutation};
use crate::group::{GroupStore, Outcome, RequestId, Schedule};
use crate::raft::convert;
use crate::time::clock::UnixNanos;

/// The minimum distance of a failure time from the preceding success time.
const FAILURE_AFTER_SUCCESS_NANOS: i64 = 1_000;

/// A stored time that is further in the future than this came from a wrong clock.
const MINUTE: i64 = 60_000_000_000;

/// Returns `stored`, or `now` if `stored` is more than a minute in the future.
fn clamp_future(stored: i64, now: i64) -> i64 {
    if stored - now > MINUTE { now } else { stored }
}

impl GroupState {
    fn renew(&mut self, schedule: Schedule, now: UnixNanos) {
        self.ttl = schedule.ttl.or(self.ttl);
        let ttl = self.ttl.unwrap_or(schedule.ttl_by_rule);
        let from = match (self.ttl, self.expected) {
            (None, Some((_, by, _))) => now.max(UnixNanos(by)),
            _ => now,
        };
        self.expires = (!ttl.is_zero()).then(|| from.plus(ttl).0);
    }

    /// Renews the TTL for a rejected push, whose header must not shorten the life of stored metrics.
    fn renew_by_failure(&mut self, schedule: Schedule, now: UnixNanos) {
        self.renew(Schedule { ttl: None, ..schedule }, now);
        let shortens =
            |ttl: Duration| !ttl.is_zero() && self.expires.is_none_or(|at| now.plus(ttl).0 < at);
        if self.succeeded.is_none() || !schedule.ttl.is_some_and(shortens) {
            self.renew(schedule, now);
        }
    }

    /// Resets times that a wrong clock has set in the future.
    fn correct(&mut self, now: i64) {
        for time in [&mut self.succeeded, &mut self.failed].into_iter().flatten() {
            *time = clamp_future(*time, now);
        }
    }
}

/// A minimal reference implementation of the state machine.
#[derive(Default)]
struct Model {
    groups: Groups,
    last_at: i64,
    /// The log index at which each request took effect, and its outcome.
    done: BTreeMap<RequestId, (u64, Outcome)>,
    writers: Writers,
    /// The requests whose responses have a warning.
    warned: BTreeSet<RequestId>,
}

impl Model {
    fn apply(&mut self, index: u64, batch: &Batch) {
        self.last_at = batch.terms.at.0.max(clamp_future(self.last_at, batch.terms.at.0));
        for Mutation { id, change, .. } in batch.requests_and_limits().0 {
            if !self.done.contains_key(id) {
                let now = batch.terms.agreed_at.unwrap_or(batch.terms.at);
                let outcome = self.change(*id, change, now);
                self.done.insert(*id, (index, outcome));
            }
        }
    }

    /// The series of an addition, and by how much it grows.
    fn increase(&mut self, id: RequestId, now: i64) -> (u64, u64) {
        let Some(push) = push_of(id) else { return series_and_value(increment_of(id).unwrap()) };
        let next = self.writers.last_push().map_or(now, |last| clamp_future(last + 1, now));
        let (value, warns) = self.writers.push(push, now.max(next));
        self.warned.extend(warns.then_some(id));
        (0, value)
    }

    fn change(&mut self, id: RequestId, change: &Change, now: UnixNanos) -> Outcome {
        let schedule = change.schedule().copied().unwrap_or_default();
        let at = self.last_at;
        match change {
            Change::Push(push) => {
                let (key, families) = (&push.key, push.unpack());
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
            // No addition has a schedule, and no other change touches these groups.
            Change::Addition(_) => {
                let (series, value) = self.increase(id, now.0);
                let group = self.groups.entry(name(change.key().unwrap())).or_default();
                *group.totals.entry(series).or_default() += value;
                group.succeeded = Some(at);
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
            // The simulator never has more groups than one entry can expire.
            Change::Expire { until, .. } => {
                self.writers.expire(*until);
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

/// Returns all violations in the history.
pub(super) fn check_history(record: &Record, history: &[Operation]) -> Vec<String> {
    let mut violations = Vec::new();
    check_real_time_order(history, &mut violations);
    let last = record.entries.keys().next_back().copied().unwrap_or(0);
    let mut reads: BTreeMap<u64, Vec<&Operation>> = BTreeMap::new();
    for operation in
        history.iter().filter(|operation| matches!(operation.response, Response::Read { .. }))
    {
        reads.entry(operation.index).or_default().push(operation);
    }
    let mut seen: BTreeMap<u64, Vec<(u128, &str)>> = BTreeMap::new();
    for ((index, digest), at) in &record.digests {
        seen.entry(*index).or_default().push((*digest, at));
    }
    let (mut model, mut store) = (Model::default(), GroupStore::new(record.cluster));
    for index in 0..=last {
        let Some(bytes) = record.entries.get(&index) else {
            violations.push(format!("entry {index} was never seen: the run proves nothing"));
            return violations;
        };
        let entry = convert::decode_entry(bytes.clone()).unwrap();
        if let EntryPayload::Normal(command) = entry.payload {
            let batch = Batch::decode(command.0).unwrap();
            model.apply(index, &batch);
            store.apply_entry(index, &batch);
        }
        let digest = store.view().digest();
        for (found, at) in seen.remove(&index).unwrap_or_default() {
            if found != digest {
                violations.push(format!("{at} has another state at entry {index}"));
            }
        }
        for read in reads.remove(&index).unwrap_or_default() {
            check_read(read, &model.groups, digest, &mut violations);
        }
    }
    if reads.keys().next().is_some() || seen.keys().next().is_some() {
        violations.push("a state beyond the committed log was observed".to_owned());
    }
    compare_groups(
        &model.groups,
        &group_states(&store.view()),
        "the store, in the end,",
        &mut violations,
    );
    for operation in history {
        check_push(operation, &model, &mut violations);
    }
    violations
}

/// Checks real-time order: an operation's index is at least that of all that ended before it began.
fn check_real_time_order(history: &[Operation], violations: &mut Vec<String>) {
    let mut by_begin: Vec<&Operation> = history.iter().collect();
    by_begin.sort_by_key(|operation| operation.started);
    let mut by_end: Vec<&Operation> = history.iter().collect();
    by_end.sort_by_key(|operation| operation.ended);
    let (mut ended, mut newest) = (by_end.into_iter().peekable(), 0);
    for operation in by_begin {
        while let Some(before) = ended.next_if(|before| before.ended < operation.started) {
            newest = newest.max(before.index);
        }
        if operation.index < newest {
            let what = match &operation.response {
                Response::Read { at, .. } => format!("a read at {at}"),
                Response::Pushed { .. } => "a push".to_owned(),
            };
            violations.push(format!(
                "{what} returned index {}, after one with {newest}",
                operation.index
            ));
        }
    }
}

fn check_read(read: &Operation, model: &Groups, digest: u128, violations: &mut Vec<String>) {
    let Response::Read { at, groups, digest: found } = &read.response else { return };
    compare_groups(model, groups, &format!("a read at {at}, entry {},", read.index), violations);
    if *found != digest {
        violations.push(format!("a read at {at} has another digest at entry {}", read.index));
    }
}

fn compare_groups(expected: &Groups, found: &Groups, source: &str, violations: &mut Vec<String>) {
    if expected == found {
        return;
    }
    let names = expected.keys().chain(found.keys());
    let none = GroupState::default();
    for name in names {
        let (expected, found) =
            (expected.get(name).unwrap_or(&none), found.get(name).unwrap_or(&none));
        if expected != found {
            violations
                .push(format!("{source} shows {name} as {found:?}, it should be {expected:?}"));
            return;
        }
    }
}

fn check_push(operation: &Operation, model: &Model, violations: &mut Vec<String>) {
    let Response::Pushed { id, outcome, has_warning } = &operation.response else { return };
    match model.done.get(id) {
        None => violations.push(format!("the push {:?} was acknowledged and is lost", &id.0[..8])),
        Some((index, _)) if *index > operation.index => {
            violations.push(format!(
                "a push was acknowledged for entry {}, it is {index}",
                operation.index
            ));
        }
        Some((_, expected)) if expected != outcome => {
            violations.push(format!("a push returned {outcome:?}, expected {expected:?}"));
        }
        Some(_) if model.warned.contains(id) != *has_warning => {
            let what = if *has_warning { "has a needless" } else { "lacks its" };
            violations.push(format!("the response for entry {} {what} warning", operation.index));
        }
        Some(_) => {}
    }
}
