//! Collects the series of one resource, and packs them into an addition.

use std::collections::BTreeMap;
use std::ops::Range;

use super::budget::Budget;
use super::rejection::{Rejections, shown};
use crate::exposition::ParseError;
use crate::exposition::wire::put_delimited;
use crate::group::{
    AddLimits, AddMode, Addition, CombineContext, FamilyRef, GroupingKey, PUSH_FAILURE_TIME,
    PUSH_OVERDUE, PUSH_TIME, Packer, PushRules, Rule, Schedule, ShapeRef, combine, compare_series,
    suffix_collision,
};
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

/// Adding two histograms decodes them, to about this many times their size.
const DECODED_PER_BYTE: usize = 4;

/// One accepted point.
#[derive(Debug)]
pub(super) struct Row {
    /// The own labels and the value, as ranges of [`Families::bytes`].
    pub(super) labels: Range<usize>,
    pub(super) value: Range<usize>,
    /// [`Rule::Sum`] or [`Rule::Replace`].
    pub(super) rule: Rule,
    pub(super) time: u64,
}

#[derive(Debug)]
pub(super) struct Family<'a> {
    pub(super) kind: MetricType,
    pub(super) help: &'a str,
    /// In the order of the request.
    pub(super) rows: Vec<Row>,
}

/// The families of one resource. Of two that conflict, the first in the request stays.
#[derive(Debug, Default)]
pub(super) struct Families<'a> {
    by_name: BTreeMap<String, Family<'a>>,
    pub(super) bytes: Vec<u8>,
}

impl<'a> Families<'a> {
    /// The number of accepted points.
    pub(super) fn points(&self) -> u64 {
        self.by_name.values().map(|family| family.rows.len() as u64).sum()
    }

    /// Returns an error text if a family of this name and type cannot be added.
    pub(super) fn conflict(
        &self,
        name: &str,
        kind: MetricType,
        rules: &PushRules<'_>,
    ) -> Option<String> {
        let kind_of = |name: &str| Some(self.by_name.get(name)?.kind);
        let what = if [PUSH_TIME, PUSH_FAILURE_TIME, PUSH_OVERDUE].contains(&name)
            || rules.collision(name, kind).is_some()
        {
            "is reserved for the gateway"
        } else if kind_of(name).is_some_and(|other| other != kind) {
            "is that of an earlier metric with another type"
        } else if suffix_collision(name, kind, kind_of).is_some() {
            "collides with an earlier metric through the suffix _count, _sum or _bucket"
        } else {
            return None;
        };
        Some(format!("its name {} {what}; rename it", shown(name)))
    }

    /// Adds points without a [conflict](Self::conflict). The last non-empty help text wins.
    pub(super) fn add(&mut self, name: String, mut family: Family<'a>) {
        if let Some(earlier) = self.by_name.get_mut(&name) {
            earlier.rows.append(&mut family.rows);
            if !family.help.is_empty() {
                earlier.help = family.help;
            }
        } else if !family.rows.is_empty() {
            self.by_name.insert(name, family);
        }
    }

    /// Packs the families. A delta that cannot be added to an earlier one of its series is rejected.
    pub(super) fn finish(
        self,
        key: &GroupingKey,
        limits: AddLimits,
        rejections: &mut Rejections,
        budget: &mut Budget<'_>,
    ) -> Result<Addition, ParseError> {
        let Families { by_name, bytes } = self;
        let part = |range: &Range<usize>| bytes.get(range.clone()).expect("a row is in `bytes`");
        let context =
            CombineContext { at: UnixNanos(0), mode: AddMode::Add, buckets_max: limits.buckets };
        let mut packer = Packer::default();
        let mut rules = Vec::new();
        let [mut labels, mut values, mut value, mut sum] = [const { Vec::new() }; 4];
        for (name, Family { kind, help, mut rows }) in by_name {
            let implied = key.implied_labels();
            rows.sort_by(|a, b| compare_series(part(&a.labels), part(&b.labels), implied));
            labels.clear();
            values.clear();
            for series in rows.chunk_by(|a, b| part(&a.labels) == part(&b.labels)) {
                let Some((mut kept, later)) = series.split_first() else { continue };
                value.clear();
                value.extend_from_slice(part(&kept.value));
                for row in later {
                    if kept.rule == Rule::Sum && row.rule == Rule::Sum {
                        budget.count_decoded(DECODED_PER_BYTE * value.len())?;
                        sum.clear();
                        let earlier = Some(&*value);
                        let pushed = part(&row.value);
                        match combine(kind, Rule::Sum, earlier, pushed, &context, &mut sum) {
                            Ok(()) => std::mem::swap(&mut value, &mut sum),
                            Err(_) => rejections.add(1, &name, NOT_ADDABLE),
                        }
                        kept = if row.time >= kept.time { row } else { kept };
                    } else if row.time >= kept.time {
                        value.clear();
                        value.extend_from_slice(part(&row.value));
                        kept = row;
                    }
                }
                put_delimited(&mut labels, part(&kept.labels));
                put_delimited(&mut values, &value);
                rules.push(kept.rule);
            }
            let (name, help) = (name.as_bytes(), help.as_bytes());
            let shape = ShapeRef { kind, standalone: false, name, help, labels: &labels };
            packer.add(FamilyRef { shape, values: &values });
        }
        // `Add` protects the totals from ordinary pushes.
        let mode = if rules.contains(&Rule::Sum) { AddMode::Add } else { AddMode::Set };
        let families = packer.finish();
        let schedule = Schedule::default();
        Ok(Addition { key: key.clone(), mode, families, rules, limits, schedule, sources: None })
    }
}

const NOT_ADDABLE: &str = "a delta cannot be added to an earlier one of its series: the result is too \
                           large, or only one of them is an exponential histogram";
