//! Checks that a push is consistent with the stored series.
//!
//! Each pushed family is compared with the state minus what the push replaces or removes, and with
//! the pushed families that sort before it. So the result is deterministic, and an accepted push
//! leaves a state that can be scraped.

use super::{Plan, PlannedFamily, fingerprints};
use crate::exposition::goquote::quote;
use crate::exposition::wire::MetricsIter;
use crate::group::model::{
    BatchFormat, Fingerprint, GroupingKey, Hashes, PUSH_FAILURE_TIME, PUSH_TIME, Reasons,
    encoded_metric_reason, time_metrics,
};
use crate::group::state::{Families, SeriesIndex};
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
    pub(crate) index: &'a SeriesIndex,
}

/// The errors found so far in one push.
#[derive(Default)]
struct Findings {
    reasons: Reasons,
    /// Sorted names of pushed families with a suffix collision. Later checks ignore these families.
    colliding: Vec<String>,
}

impl Checker<'_> {
    /// Returns the rejection reason for a push applied at `at`, or `None` if it is consistent.
    pub(crate) fn check(&self, plan: &Plan<'_>, at: UnixNanos) -> Option<String> {
        let mut findings = Findings::default();
        let split = plan.pushed.partition_point(|p| &*p.family.name < PUSH_FAILURE_TIME);
        let (before, rest) = plan.pushed.split_at_checked(split).unwrap_or_default();
        let split = rest.partition_point(|p| &*p.family.name < PUSH_TIME);
        let (between, after) = rest.split_at_checked(split).unwrap_or_default();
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
        findings.reasons.into_text()
    }

    /// Whether a new group's push time series would duplicate another group's. This happens when two
    /// keys differ only in that one has an empty `instance` and the other has none.
    pub(crate) fn has_time_collision(&self, key: &GroupingKey) -> bool {
        let metrics = time_metrics(key, None);
        [PUSH_FAILURE_TIME, PUSH_TIME].iter().any(|name| {
            fingerprints(&metrics, &self.hashes.series(name)).any(|f| self.index.owner(f).is_some())
        })
    }

    /// Checks that a push time series of a new group is not a duplicate.
    fn check_time(
        &self,
        plan: &Plan<'_>,
        name: &str,
        at: Option<UnixNanos>,
        findings: &mut Findings,
    ) {
        if plan.group.is_some() {
            return;
        }
        let metrics = time_metrics(plan.key, at);
        let series: Vec<Fingerprint> = fingerprints(&metrics, &self.hashes.series(name)).collect();
        self.check_series(plan, (name, &metrics), &series, &mut findings.reasons);
    }

    fn check_family(&self, plan: &Plan<'_>, planned: &PlannedFamily<'_>, findings: &mut Findings) {
        let (family, reasons) = (planned.family, &mut findings.reasons);
        let colliding = &mut findings.colliding;
        let present = |name: &str| {
            let pushed = || plan.pushed(name).filter(|p| p.family.name < family.name);
            let is_valid =
                |p: &&PlannedFamily<'_>| colliding.binary_search(&p.family.name).is_err();
            let pushed = || pushed().filter(is_valid).map(|p| p.family.kind);
            self.remaining_kind(plan, name).or_else(pushed)
        };
        if let Some(reason) = suffix_collision(&family.name, family.kind, present) {
            colliding.push(family.name.clone());
            return reasons.add(|| reason);
        }
        if let Some(kind) = planned.kind_of_others.filter(|kind| *kind != family.kind) {
            if family.metrics.is_empty() {
                return reasons.add(|| wrong_family_kind(&family.name, family.kind, kind));
            }
            for metric in MetricsIter::new(&family.metrics) {
                let what = || format!("is not a {}", kind.as_str_name());
                reasons.add(|| encoded_metric_reason(&family.name, metric, &what(), self.format));
            }
            return;
        }
        if let Some(fingerprints) = &planned.inspection.fingerprints {
            self.check_series(plan, (&family.name, &family.metrics), fingerprints, reasons);
        }
    }

    /// The type of a stored family, unless the push replaces or removes its only member.
    fn remaining_kind(&self, plan: &Plan<'_>, name: &str) -> Option<MetricType> {
        let entry = self.families.get(name)?;
        let displaced = usize::from(plan.displaces(name));
        (entry.members.len() > displaced).then_some(entry.kind)
    }

    /// Adds a reason for each series that another group already has.
    fn check_series(
        &self,
        plan: &Plan<'_>,
        (name, metrics): (&str, &[u8]),
        fingerprints: &[Fingerprint],
        reasons: &mut Reasons,
    ) {
        let slot = plan.group.as_ref().map(|group| group.slot);
        for (metric, fingerprint) in MetricsIter::new(metrics).zip(fingerprints) {
            // A series that this group already owns is replaced by the push.
            if self.index.owner(*fingerprint).is_some_and(|owner| Some(owner) != slot) {
                reasons.add(|| encoded_metric_reason(name, metric, COLLECTED_BEFORE, self.format));
            }
        }
    }
}

/// Returns an error text if a family's sample names collide with a summary or histogram, as `x_count`
/// does with a summary `x`. `present` looks up the type of an existing family.
pub(crate) fn suffix_collision(
    name: &str,
    kind: MetricType,
    present: impl Fn(&str) -> Option<MetricType>,
) -> Option<String> {
    for suffix in ["_count", "_sum", "_bucket"] {
        let Some(base) = name.strip_suffix(suffix).filter(|base| !base.is_empty()) else {
            continue;
        };
        let owner = match present(base) {
            Some(MetricType::Summary) if suffix != "_bucket" => "summary",
            Some(MetricType::Histogram) => "histogram",
            _ => continue,
        };
        return Some(format!(
            "collected metric named {} collides with previously collected {owner} named {}",
            quote(name.as_bytes()),
            quote(base.as_bytes()),
        ));
    }
    let suffixes: &[&str] = match kind {
        MetricType::Summary => &["_count", "_sum"],
        MetricType::Histogram => &["_count", "_sum", "_bucket"],
        _ => &[],
    };
    let mut sample_names = suffixes.iter().map(|suffix| format!("{name}{suffix}"));
    let other = sample_names.find(|other| present(other).is_some())?;
    Some(format!(
        "collected histogram or summary named {} collides with previously collected metric named {}",
        quote(name.as_bytes()),
        quote(other.as_bytes()),
    ))
}

/// The Pushgateway's error text for a family whose name already exists with another type.
pub(crate) fn wrong_family_kind(name: &str, kind: MetricType, expected: MetricType) -> String {
    format!(
        "gathered metric family {name} has type {} but should have {}",
        kind.as_str_name(),
        expected.as_str_name()
    )
}
