//! Finds equal samples in families of different types, such as `x_count` of a summary `x` and of a gauge.
//! The series index has a summary or histogram only under its own name, and without `quantile` or `le`.

use super::{COLLECTED_BEFORE, Checker, Plan, PlannedFamily};
use crate::exposition::float::write_float;
use crate::exposition::name::bound_label;
use crate::exposition::wire::{MetricRef, MetricsIter, put_delimited};
use crate::group::model::labels::put_label;
use crate::group::model::{SUFFIXES, ShapeRef, encoded_metric_reason};
use crate::pb::client::MetricType::{self, Summary};

impl Checker<'_> {
    /// The reason to reject a push for such a sample. `mixes` says whether the push itself may mix types.
    pub(super) fn duplicate_sample(&self, plan: &Plan<'_>, mixes: bool) -> Option<String> {
        if !mixes && self.families.sums.mixed == 0 {
            return None;
        }
        // Bounds are part of the values, so they can change without the shape.
        let may_be_new = |it: &&PlannedFamily<'_>| {
            it.new_shape.is_some() || bound_label(it.family.shape.kind).is_some()
        };
        let is_mixed =
            |name| self.families.get(name).is_some_and(|it| it.collides || it.has_several_kinds());
        plan.pushed.iter().filter(may_be_new).filter(|it| mixes || is_mixed(it.name())).find_map(
            |it| {
                let metrics = it.family.unpack(plan.key);
                let metric = MetricsIter::new(&metrics)
                    .find(|metric| self.is_duplicate(plan, it, *metric))?;
                Some(encoded_metric_reason(it.name(), metric, COLLECTED_BEFORE, self.format))
            },
        )
    }

    fn is_duplicate(
        &self,
        plan: &Plan<'_>,
        family: &PlannedFamily<'_>,
        metric: MetricRef<'_>,
    ) -> bool {
        let (name, kind) = (family.name(), family.family.shape.kind);
        if bound_label(kind).is_none() {
            // This ignores the value of the bound, which has many spellings.
            return SUFFIXES.into_iter().chain([""]).zip(["", "", "le", "quantile"]).any(
                |(suffix, bound)| {
                    let labels = metric.labels().filter(|(label, _)| *label != bound);
                    let other =
                        name.strip_suffix(suffix).and_then(|it| self.other_kind(plan, it, labels));
                    other
                        .and_then(bound_label)
                        .is_some_and(|label| bound.is_empty() || label == bound)
                },
            );
        }
        let mut is_found = false;
        let Some(value) = metric.value(kind) else { return false };
        value.for_each_sample(|suffix, bound, _| {
            let mut text = Vec::new();
            write_float(&mut text, bound.map_or(0.0, |(_, bound)| bound));
            let text = String::from_utf8_lossy(&text);
            // Prometheus 3 stores the bound 1 of a typed family as 1.0.
            for text in [&*text, &format!("{text}.0")] {
                let bound = bound.map(|(label, _)| (label, text));
                let labels = bound.into_iter().chain(metric.labels().collect::<Vec<_>>());
                let other = self.other_kind(plan, &[name, suffix].concat(), labels);
                is_found |= other.is_some_and(|it| bound_label(it).is_none());
            }
        });
        is_found
    }

    /// The type of a series, if another group has it.
    fn other_kind<'l>(
        &self,
        plan: &Plan<'_>,
        name: &str,
        labels: impl Iterator<Item = (&'l str, &'l str)>,
    ) -> Option<MetricType> {
        self.families.get(name)?;
        let (mut sorted, mut own, mut labels) =
            (labels.collect::<Vec<_>>(), Vec::new(), Vec::new());
        sorted.sort_unstable();
        for (label, value) in sorted {
            put_label(&mut own, label.as_bytes(), value.as_bytes());
        }
        put_delimited(&mut labels, &own);
        let name = name.as_bytes();
        let shape = ShapeRef { kind: Summary, standalone: true, name, help: b"", labels: &labels };
        let series = self.hashes.series(plan.key, shape, &mut own).next()?;
        let group = self.groups.at(self.index.owner(series)?).filter(|it| it.key() != plan.key)?;
        Some(group.family(name)?.kind())
    }
}
