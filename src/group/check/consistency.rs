//! Checks that a push is consistent with the stored series.
//!
//! Each pushed family is compared with the state minus what the push replaces or removes, and with
//! the pushed families that sort before it. So the result is deterministic, and an accepted push
//! leaves a state that can be scraped.

use std::cell::Cell;

use super::{Plan, PlannedFamily};
use crate::exposition::wire::MetricsIter;
use crate::group::chunked::Hint;
use crate::group::model::{
    BatchFormat, FamilyRef, Fingerprint, GroupFamily, GroupGauge, GroupingKey, Hashes, Kinds,
    PUSH_FAILURE_TIME, PUSH_OVERDUE, PUSH_TIME, Reasons, encoded_metric_reason, suffix_collision,
};
use crate::group::state::{Families, Groups, SeriesIndex};
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

/// The Pushgateway's error text for a duplicate series.
pub(crate) const COLLECTED_BEFORE: &str =
    "was collected before with the same name and label values";

/// Checks pushes against the stored families and the series index.
pub(crate) struct Checker<'a> {
    /// The format of the log entry that carries the push.
    pub(crate) format: BatchFormat,
    pub(crate) hashes: &'a Hashes,
    pub(crate) families: &'a Families,
    pub(crate) groups: &'a Groups,
    pub(crate) index: &'a SeriesIndex,
}

/// The errors found so far in one push.
#[derive(Default)]
struct Findings {
    reasons: Reasons,
    /// Sorted names of pushed families with a suffix collision. Later checks ignore these families.
    colliding: Vec<String>,
    /// Whether another group has any of the pushed series.
    has_taken_series: bool,
    /// Where the last checked name is among the stored ones.
    name_hint: Hint,
    /// Whether `--push.mixed-types` has excused a conflict.
    mixes: Cell<bool>,
}

impl Checker<'_> {
    /// Returns the rejection reason for a push applied at `at`, or `None` if it is consistent.
    pub(crate) fn check(&self, plan: &Plan<'_>, at: UnixNanos) -> Option<String> {
        // The state is consistent, and stays so with other values or fewer families.
        if plan.group.is_some() && plan.pushed.iter().all(|it| it.new_shape.is_none()) {
            return self.duplicate_sample(plan, false);
        }
        // In a loop of their own, the cache misses overlap.
        let new_shapes = plan.pushed.iter().filter_map(|it| it.new_shape.as_ref());
        let has_taken_series =
            new_shapes.flat_map(|new| &new.fingerprints).any(|it| self.is_taken(plan, *it));
        let mut findings = Findings { has_taken_series, ..Findings::default() };
        let split = plan.pushed.partition_point(|p| p.name() < PUSH_FAILURE_TIME);
        let (before, rest) = plan.pushed.split_at(split);
        let split = rest.partition_point(|p| p.name() < PUSH_TIME);
        let (between, after) = rest.split_at(split);
        let check = |families: &[PlannedFamily<'_>], findings: &mut Findings| {
            for planned in families {
                self.check_family(plan, planned, findings);
            }
        };
        check(before, &mut findings);
        self.check_time(plan, PUSH_FAILURE_TIME, None, &mut findings);
        check(between, &mut findings);
        self.check_time(plan, PUSH_TIME, Some(at), &mut findings);
        check(after, &mut findings);
        findings.reasons.into_text().or_else(|| self.duplicate_sample(plan, findings.mixes.get()))
    }

    /// Whether a new group's push time series would duplicate another group's. This happens when two
    /// keys differ only in that one has an empty `instance` and the other has none.
    pub(crate) fn has_time_collision(&self, key: &GroupingKey) -> bool {
        self.index.owner(self.hashes.time_series(key)).is_some()
    }

    /// Whether the pushed family `name` has a series of another group, or a type that no flag can allow.
    pub(crate) fn conflicts(&self, plan: &Plan<'_>, name: &str) -> bool {
        plan.pushed(name).and_then(|it| it.new_shape.as_ref()).is_some_and(|new| {
            (self.format < BatchFormat::V6 || name == PUSH_OVERDUE)
                && self
                    .remaining_kinds(plan, name, &mut Hint::default())
                    .conflict(new.shape.kind)
                    .is_some()
                || new.fingerprints.iter().any(|series| self.is_taken(plan, *series))
        })
    }

    /// Whether another group has this series. One that the push's group has is replaced.
    fn is_taken(&self, plan: &Plan<'_>, series: Fingerprint) -> bool {
        let slot = plan.group.as_ref().map(|group| group.slot);
        self.index.owner(series).is_some_and(|owner| Some(owner) != slot)
    }

    /// Checks that a push time series of a new group is not a duplicate.
    fn check_time(
        &self,
        plan: &Plan<'_>,
        name: &'static str,
        at: Option<UnixNanos>,
        findings: &mut Findings,
    ) {
        if plan.group.is_some() || !self.has_time_collision(plan.key) {
            return;
        }
        let (gauge, series) = (GroupGauge::time(name, at), self.hashes.time_series(plan.key));
        self.check_series(plan, (name, gauge.packed()), &[series], &mut findings.reasons);
    }

    fn check_family(&self, plan: &Plan<'_>, planned: &PlannedFamily<'_>, findings: &mut Findings) {
        let name = planned.name();
        let family = planned.family;
        let Findings { reasons, colliding, has_taken_series, name_hint, mixes } = findings;
        let may_mix = |name: &str| {
            let is_allowed = plan.mixed_types.allow(self.format, name);
            mixes.set(mixes.get() || is_allowed);
            is_allowed
        };
        let present = |other: &str| {
            let is_valid =
                || other < name && colliding.binary_search_by(|it| (**it).cmp(other)).is_err();
            let pushed =
                || plan.pushed(other).filter(|_| is_valid()).map(|it| it.family.shape.kind);
            let mut stored = self.remaining_kinds(plan, other, &mut Hint::default()).widest();
            if stored.is_some() && (may_mix(name) || may_mix(other)) {
                // A group must still agree with itself.
                let own = plan.stored_named(other.as_bytes()).filter(|_| !plan.displaces(other));
                stored = own.map(GroupFamily::kind);
            }
            stored.or_else(pushed)
        };
        if let Some(reason) = suffix_collision(name, family.shape.kind, present) {
            colliding.push(name.to_owned());
            return reasons.add(|| reason);
        }
        let Some(new) = &planned.new_shape else { return };
        if let Some(kind) = self.remaining_kinds(plan, name, name_hint).conflict(new.shape.kind)
            && !may_mix(name)
        {
            if new.shape.series == 0 {
                return reasons.add(|| wrong_family_kind(name, new.shape.kind, kind));
            }
            for metric in MetricsIter::new(&family.unpack(plan.key)) {
                let what = || format!("is not a {}", kind.as_str_name());
                reasons.add(|| encoded_metric_reason(name, metric, &what(), self.format));
            }
            return;
        }
        if *has_taken_series {
            self.check_series(plan, (name, family), &new.fingerprints, reasons);
        }
    }

    /// The stored types of a name, without the one that the push replaces or removes.
    fn remaining_kinds(&self, plan: &Plan<'_>, name: &str, hint: &mut Hint) -> Kinds {
        let Some(entry) = self.families.list().get_after(name, hint) else {
            return Kinds::default();
        };
        let displaced = plan.stored_named(name.as_bytes()).filter(|_| plan.displaces(name));
        displaced.map_or(entry.kinds, |it| entry.kinds.without(it.kind()))
    }

    /// Adds a reason for each series that another group already has.
    fn check_series(
        &self,
        plan: &Plan<'_>,
        (name, family): (&str, FamilyRef<'_>),
        fingerprints: &[Fingerprint],
        reasons: &mut Reasons,
    ) {
        let is_taken = |series: &Fingerprint| self.is_taken(plan, *series);
        if !fingerprints.iter().any(is_taken) {
            return;
        }
        for (metric, series) in MetricsIter::new(&family.unpack(plan.key)).zip(fingerprints) {
            if is_taken(series) {
                reasons.add(|| encoded_metric_reason(name, metric, COLLECTED_BEFORE, self.format));
            }
        }
    }
}

/// The Pushgateway's error text for a family whose name already exists with another type.
pub(crate) fn wrong_family_kind(name: &str, kind: MetricType, expected: MetricType) -> String {
    format!(
        "gathered metric family {name} has type {} but should have {}",
        kind.as_str_name(),
        expected.as_str_name()
    )
}
