//! Dispatches each kind of change, and applies successful and failed pushes.

use std::sync::Arc;

use crate::group::apply::overdue::{self, PUSH_OVERDUE};
use crate::group::apply::usage::truncate_reason;
use crate::group::change::{BatchHeader, Change, Mutation, PushMode, PushedFamily};
use crate::group::check::{Checker, Delta, Growth, Plan, PlannedFamily, fingerprints};
use crate::group::model::{
    BatchFormat, Deadlines, Digest, FamilyMember, Group, GroupHasher, GroupTimes, GroupingKey,
    Outcome, PUSH_FAILURE_TIME, PUSH_TIME, Packed, Schedule, StoredFamily, TIME_FAMILIES,
    is_time_family, time_family, time_help,
};
use crate::group::state::GroupStore;
use crate::time::clock::UnixNanos;

/// The minimum gap between a success and a later failure, even within one batch. It exceeds the
/// resolution of the `f64` timestamps, so that an alert can see which came last.
const FAILURE_AFTER_SUCCESS_NANOS: i64 = 1_000;
const MALFORMED: &str = "malformed push";

/// Copies a group with future times clamped to `now`. Also returns the push time families to rebuild:
/// `changing`, or both if a time was clamped.
fn with_clamped_times<'a>(
    old: &Group,
    now: UnixNanos,
    changing: &'a [&'a str],
) -> (Group, &'a [&'a str]) {
    let times = old.times.clamp_future(now);
    let changed = if times == old.times { changing } else { &TIME_FAMILIES };
    (Group { times, ..Group::clone(old) }, changed)
}

impl GroupStore {
    /// Applies one change.
    pub(crate) fn apply_change(
        &mut self,
        header: BatchHeader,
        Mutation { id, change }: &Mutation,
    ) -> Outcome {
        let schedule = &change.schedule().copied().unwrap_or_default();
        match change {
            Change::Push { key, mode, families, .. } => {
                self.push(header, key, schedule, *mode, families)
            }
            Change::FailedPush { key, reason, .. } => {
                self.record_failure(header, key, schedule, reason.clone())
            }
            Change::Import(import) => self.import(header, import),
            Change::Delete { key } => {
                self.remove(self.groups.get(key).into_iter().cloned().collect());
                Outcome::Applied
            }
            Change::Wipe => {
                self.remove(self.groups.iter().cloned().collect());
                Outcome::Applied
            }
            Change::DeleteSelected(selection) => self.delete_selected(*id, selection, |_| false),
            Change::DeleteGroups(deletion) => self.delete_groups(*id, header.at, deletion),
            Change::Upgrade | Change::AnnounceHashKey(_) => Outcome::Applied,
            Change::Expire { until, most } => self.expire(header.at, *until, *most),
        }
    }

    /// Returns why a push would fail the consistency check at `at`, without applying it.
    pub fn rejection_reason(&self, at: UnixNanos, change: &Change) -> Option<String> {
        let Change::Push { key, mode, families, .. } = change else { return None };
        let group = self.groups.get(key).cloned();
        match Plan::new(&self.hashes, &self.families, group, key, *mode, families) {
            Some(plan) => self.checker(BatchFormat::NEWEST).check(&plan, at),
            None => Some(MALFORMED.to_owned()),
        }
    }

    fn push(
        &mut self,
        header: BatchHeader,
        key: &GroupingKey,
        schedule: &Schedule,
        mode: PushMode,
        families: &[PushedFamily],
    ) -> Outcome {
        let group = self.groups.get(key).cloned();
        let before = group.as_deref().map(Group::deadlines).unwrap_or_default();
        let deadlines = before.after_success(schedule, header.agreed_at.unwrap_or(header.at));
        let with_overdue = deadlines.expected.map(|_| overdue::add_to_push(key, families));
        let families = with_overdue.as_deref().unwrap_or(families);
        let mut plan = match self.plan(group, key, mode, families) {
            Ok(plan) => plan,
            Err(malformed) => return malformed,
        };
        if before.expected.is_some() {
            plan.remove_unless_pushed(PUSH_OVERDUE);
        }
        if let Some(reason) = self.checker(header.format).check(&plan, header.at) {
            return self.record_failure(header, key, schedule, reason);
        }
        if let Some(text) = self.exceeded_limit(header, &plan.growth()) {
            return Outcome::OverLimit(text);
        }
        self.store_push(plan, mode, header.at, deadlines);
        Outcome::Applied
    }

    /// Plans a push, or rejects it as malformed.
    pub(super) fn plan<'a>(
        &self,
        group: Option<Arc<Group>>,
        key: &'a GroupingKey,
        mode: PushMode,
        families: &'a [PushedFamily],
    ) -> Result<Plan<'a>, Outcome> {
        let plan = Plan::new(&self.hashes, &self.families, group, key, mode, families);
        plan.filter(|_| key.is_exposable()).ok_or_else(|| Outcome::Rejected(MALFORMED.to_owned()))
    }

    pub(super) fn checker(&self, format: BatchFormat) -> Checker<'_> {
        Checker { format, hashes: &self.hashes, families: &self.families, index: &self.index }
    }

    /// Returns an error text if `growth` exceeds a limit. What does not grow passes even above a limit.
    pub(super) fn exceeded_limit(&self, header: BatchHeader, growth: &Growth) -> Option<String> {
        let (totals, max) = (&self.totals, header.limits);
        let checks = [
            ("groups", "groups", totals.groups, growth.groups, max.groups),
            ("series", "series", totals.series, growth.series, max.series),
            ("bytes", "state-bytes", totals.state_bytes, growth.bytes, max.bytes),
        ];
        checks.into_iter().find_map(|(what, flag, current, Delta { added, removed }, max)| {
            let count = current.saturating_add(added).saturating_sub(removed);
            (added > removed && max > 0 && count > max).then(|| {
                format!("{count} {what} would be more than the limit of {max} (--limits.{flag})")
            })
        })
    }

    /// Records a failed push on its group, creating the group if that is valid and within the limits.
    fn record_failure(
        &mut self,
        header: BatchHeader,
        key: &GroupingKey,
        schedule: &Schedule,
        reason: String,
    ) -> Outcome {
        let mark_failed = |group: &mut Group| {
            let now = header.agreed_at.unwrap_or(header.at);
            let has_succeeded = group.times.succeeded.is_some();
            group.deadlines =
                group.deadlines().after_failure(schedule, now, has_succeeded).into_stored();
            group.failure = Some(truncate_reason(&reason));
        };
        if let Some(old) = self.groups.get(key).cloned() {
            let (mut group, changed_times) =
                with_clamped_times(&old, header.at, &[PUSH_FAILURE_TIME]);
            let succeeded = group.times.succeeded.unwrap_or_default();
            let after = succeeded.0.saturating_add(FAILURE_AFTER_SUCCESS_NANOS);
            group.times.failed = Some(header.at.max(UnixNanos(after)));
            mark_failed(&mut group);
            let hasher = self.hashes.group(key);
            self.store_group(group, &hasher, changed_times);
        } else if key.is_exposable()
            && !self.checker(header.format).has_time_collision(key)
            && self.exceeded_limit(header, &Growth::for_new_group(key)).is_none()
        {
            let times = GroupTimes { created: header.at, succeeded: None, failed: Some(header.at) };
            let hasher = self.hashes.group(key);
            let mut group = self.new_group(key, &hasher, times);
            mark_failed(&mut group);
            self.store_group(group, &hasher, &TIME_FAMILIES);
        }
        Outcome::Rejected(reason)
    }

    /// Stores a push that has passed all checks.
    pub(super) fn store_push(
        &mut self,
        plan: Plan<'_>,
        mode: PushMode,
        at: UnixNanos,
        deadlines: Deadlines,
    ) {
        if let Some(group) = &plan.group {
            for old in &plan.removed {
                self.drop_family(&group.key, old);
            }
        }
        let hasher = self.hashes.group(plan.key);
        let (mut group, changed_times): (Group, &[&str]) = if let Some(group) = &plan.group {
            with_clamped_times(group, at, &[PUSH_TIME])
        } else {
            let times = GroupTimes { created: at, succeeded: None, failed: None };
            (self.new_group(plan.key, &hasher, times), &TIME_FAMILIES)
        };
        group.times.succeeded = Some(at.max(group.times.failed.unwrap_or(at)));
        group.deadlines = deadlines.into_stored();
        group.families.retain(|old| {
            is_time_family(&old.name) || (mode == PushMode::Merge && !plan.displaces(&old.name))
        });
        for planned in plan.pushed {
            let stored = self.store_family(&group, &hasher, planned, at);
            group.families.push(stored);
        }
        self.store_group(group, &hasher, changed_times);
    }

    pub(super) fn new_group(
        &mut self,
        key: &GroupingKey,
        hasher: &GroupHasher,
        times: GroupTimes,
    ) -> Group {
        let slot = self.next_slot;
        self.next_slot += 1;
        self.totals.groups += 1;
        Group {
            key: Arc::new(key.clone()),
            families: Vec::new(),
            times,
            deadlines: None,
            failure: None,
            slot,
            mark: hasher.mark,
            digest: Digest::default(),
        }
    }

    /// Stores a new or changed group, and rebuilds the push time families in `changed_times`. Its other
    /// families must be stored already.
    pub(super) fn store_group(
        &mut self,
        mut group: Group,
        hasher: &GroupHasher,
        changed_times: &[&str],
    ) {
        for name in changed_times {
            let texts = self.time_texts(name);
            let family = Arc::new(time_family(&group.key, group.mark, &group.times, texts));
            let existing = group.families.iter_mut().find(|old| &*old.name == *name);
            let old = existing.map(|existing| std::mem::replace(existing, Arc::clone(&family)));
            if old.is_none() {
                for series in fingerprints(&family.metrics(), &self.hashes.series(name)) {
                    self.index.insert(series, group.slot);
                }
                group.families.push(Arc::clone(&family));
            }
            self.put_family(&group.key, family, old.as_deref());
        }
        group.families.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        self.dirty.mark_group(&group.key);
        self.totals.digest = self.totals.digest.minus(group.digest);
        group.digest = group.times.digest(hasher, group.deadlines.as_deref());
        self.totals.digest = self.totals.digest.plus(group.digest);
        let group = Arc::new(group);
        let old = self.groups.insert(Arc::clone(&group));
        self.deadline_queue.update(old.as_deref(), Some(&group));
    }

    /// Stores one pushed family, and updates the series index, totals and digest.
    pub(super) fn store_family(
        &mut self,
        group: &Group,
        hasher: &GroupHasher,
        planned: PlannedFamily<'_>,
        at: UnixNanos,
    ) -> Arc<StoredFamily> {
        let (name, help) = planned.shared_texts();
        let PlannedFamily { family, replaced, inspection, series_hasher, .. } = planned;
        if let Some(new) = inspection.fingerprints {
            if let Some(old) = &replaced {
                for series in fingerprints(&old.metrics(), &series_hasher) {
                    self.index.remove(series);
                }
            }
            for series in new {
                self.index.insert(series, group.slot);
            }
        }
        let digest = hasher.family(&name, &help, family.kind, &family.metrics, at);
        let stored = Arc::new(StoredFamily {
            name,
            help,
            metrics: Packed::new(&family.metrics),
            pushed_at: at,
            digest,
            series: inspection.series,
            mark: group.mark,
            kind: family.kind,
            needs_escaping: inspection.needs_escaping,
        });
        self.dirty.mark_group(&group.key).insert(Arc::clone(&stored.name));
        self.totals.family_items += u64::from(replaced.is_none());
        let old_digest = replaced.as_ref().map_or_else(Digest::default, |old| old.digest);
        self.totals.digest = self.totals.digest.minus(old_digest).plus(stored.digest);
        self.put_family(&group.key, Arc::clone(&stored), replaced.as_deref());
        stored
    }

    /// Adds a family to the name index and the size totals, in place of `old`.
    fn put_family(
        &mut self,
        key: &Arc<GroupingKey>,
        family: Arc<StoredFamily>,
        old: Option<&StoredFamily>,
    ) {
        let totals = &mut self.totals;
        totals.series += u64::from(family.series);
        totals.state_bytes += family.state_bytes();
        if let Some(old) = old {
            totals.series -= u64::from(old.series);
            totals.state_bytes -= old.state_bytes();
        }
        self.families.put(&self.hashes, FamilyMember { key: Arc::clone(key), family });
    }

    /// Removes a family from the indexes, totals and digest, but not from its group.
    pub(super) fn drop_family(&mut self, key: &Arc<GroupingKey>, family: &StoredFamily) {
        for series in fingerprints(&family.metrics(), &self.hashes.series(&family.name)) {
            self.index.remove(series);
        }
        self.families.remove(&family.name, key);
        self.totals.subtract_family(family);
        if !is_time_family(&family.name) {
            self.dirty.mark_group(key).insert(Arc::clone(&family.name));
        }
    }

    /// The name and help text of a push time family, shared with other groups if possible.
    fn time_texts(&self, name: &str) -> (Arc<str>, Arc<str>) {
        let shared = self.families.get(name).and_then(|entry| {
            let first = entry.members.iter().next()?;
            Some((Arc::clone(&entry.name), Arc::clone(&first.family.help)))
        });
        shared.unwrap_or_else(|| (Arc::from(name), Arc::from(time_help(name))))
    }
}
