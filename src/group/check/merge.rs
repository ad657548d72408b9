//! Plans the families of an addition: merges the pushed series into the stored ones.
//!
//! The stored series between two pushed ones are copied as a block, and are not decoded, hashed, validated
//! or indexed again. [`super::patch`] avoids even that copy where it can.

use std::sync::Arc;

use super::buckets::align_buckets;
use super::draft::Draft;
use super::patch::patch;
use super::plan::has_duplicates;
use super::updates::Updater;
use super::{
    Effects, MergeError, MergeSettings, NewShape, PlannedFamily, Planner, Pushed, wrong_family_kind,
};
use crate::exposition::goquote::quote;
use crate::exposition::wire::put_delimited;
use crate::group::change::Addition;
use crate::group::combine::CombineError;
use crate::group::model::{BatchFormat, FamilyRef, Group, GroupFamily, Rule, Shape, ShapeRef};
use crate::pb::client::MetricType::{Counter, Untyped};

/// A shape with more labels than this grows without a search for an equal one, which would hash them all.
const SHARED_LABEL_BYTES_MAX: usize = 16 << 10;
const TWINS: &str = "has series that differ only in empty labels, and Prometheus keeps only one of \
                     them; use the same label names in every push";

/// Plans the families of one addition, in the order of their names.
pub(crate) struct Merger<'s> {
    planner: Planner<'s>,
    group: Option<&'s Group>,
    settings: &'s MergeSettings,
    updater: Updater<'s>,
    draft: Draft,
}

impl<'s> Merger<'s> {
    pub(crate) fn new(
        planner: Planner<'s>,
        group: Option<&'s Group>,
        addition: &Addition,
        settings: &'s MergeSettings,
    ) -> Self {
        Merger {
            planner,
            group,
            settings,
            updater: Updater::new(group, addition, settings),
            draft: Draft::default(),
        }
    }

    /// Fails if the addition is an export whose points were all rejected.
    pub(crate) fn finish(self) -> Result<Effects, MergeError> {
        self.updater.finish()
    }

    /// Plans a family that replaces the stored one entirely, as in an ordinary push.
    pub(crate) fn replace<'a>(
        &mut self,
        family: FamilyRef<'a>,
    ) -> Result<PlannedFamily<'a>, MergeError> {
        self.planner.plan(self.group, family, self.settings.context.at).ok_or(MergeError::Malformed)
    }

    /// Plans the result of a pushed family; `None` if it is part of an export, and all its points are
    /// rejected.
    pub(crate) fn merge<'a: 's>(
        &mut self,
        mut pushed: Pushed<'a>,
    ) -> Result<Option<PlannedFamily<'a>>, MergeError> {
        if pushed.family.shape.standalone {
            return Err(MergeError::Malformed);
        }
        let (replaced, old) = self.planner.find(self.group, pushed.family.shape.name);
        if let Some(old) = old.filter(|old| self.is_same_counter(old, &pushed)) {
            pushed.family.shape.kind = old.kind();
        }
        let family = pushed.family;
        let keeps_others = !pushed.rules.contains(&Rule::ReplaceFamily);
        let base = match self.base(old, family.shape, keeps_others) {
            Ok(base) => base,
            Err(error) if self.updater.is_export => {
                pushed
                    .rows()
                    .for_each(|row| self.updater.reject(family.shape, row.source.points, &error));
                return Ok(None);
            }
            Err(error) => return Err(MergeError::Invalid(error.text().to_owned())),
        };
        self.updater.combine_family(&mut self.planner, base, pushed)?;
        if self.updater.updates.list.is_empty() {
            return Ok(None);
        }
        let help = match base {
            Some(base) if family.shape.help.is_empty() => base.help().as_bytes(),
            _ => family.shape.help,
        };
        let hasher = self.planner.hasher.timed(self.planner.key, family.shape.name);
        let retired = align_buckets(base, pushed, &mut self.updater.updates, self.settings);
        let unchanged = base
            .filter(|base| keeps_others && retired.is_empty() && base.help().as_bytes() == help);
        if let Some(base) = unchanged
            && let Some((sum, patch)) = patch(&hasher, base, &self.updater.updates, self.settings)
        {
            let (content, new_shape, patch) = (base.content.clone(), None, Some(patch.into()));
            return Ok(Some(PlannedFamily { family, replaced, content, sum, new_shape, patch }));
        }
        let MergeSettings { format, context, renewed_at, expired_before, .. } = *self.settings;
        let is_kept = |at, own: Option<&[u8]>| {
            keeps_others
                && at >= expired_before
                && own.map_or(retired.is_empty(), |it| !retired.contains(it))
        };
        let matched = self.draft.write(&hasher, base, &self.updater.updates, renewed_at, is_kept);
        self.check_size(family.shape.name, old)?;
        if format >= BatchFormat::V5
            && matched < self.updater.updates.list.len()
            && self.draft.has_twins(&self.updater.updates)
        {
            self.updater.warn(family.shape, TWINS);
        }
        let shape = ShapeRef { help, ..family.shape };
        let (content, sum) =
            self.draft.finish(&hasher, shape, context.at).ok_or(MergeError::Malformed)?;
        let is_same = old.is_some_and(|old| {
            old.packed().shape == ShapeRef { labels: &self.draft.labels, ..shape }
        });
        let new_shape = if is_same {
            None
        } else {
            Some(self.new_shape(shape, base, matched).ok_or(MergeError::Malformed)?)
        };
        Ok(Some(PlannedFamily { family, replaced, content, sum, new_shape, patch: None }))
    }

    /// Whether one family is a counter, and the other its untyped form.
    fn is_same_counter(&self, old: &GroupFamily, pushed: &Pushed<'_>) -> bool {
        matches!((old.kind(), pushed.family.shape.kind), (Counter, Untyped) | (Untyped, Counter))
            && self.settings.format >= BatchFormat::V7
            && old.name().ends_with("_total")
            && pushed.rules.iter().all(|rule| rule.adds())
    }

    /// The stored family, if the pushed one continues it.
    fn base(
        &self,
        old: Option<&'s GroupFamily>,
        pushed: ShapeRef<'_>,
        keeps_others: bool,
    ) -> Result<Option<&'s GroupFamily>, CombineError> {
        let MergeSettings { format, expired_before, .. } = *self.settings;
        let is_usable = |old: &&GroupFamily| {
            let continues_while_shown = format >= BatchFormat::V5 && old.kind() == pushed.kind;
            old.series() > 0
                && !old.packed().shape.standalone
                && (continues_while_shown || !old.is_older_than(expired_before))
        };
        match old.filter(is_usable) {
            Some(old) if old.kind() == pushed.kind => Ok(Some(old)),
            Some(old) if keeps_others => {
                let reason = wrong_family_kind(old.name(), pushed.kind, old.kind());
                let start = if self.updater.is_export { "was rejected: " } else { "" };
                Err(CombineError::Invalid(format!(
                    "{start}{reason}, as in its group; DELETE the group to change the type"
                )))
            }
            _ if self.updater.is_export => {
                self.planner.admit_family(self.group, pushed, self.settings).map(|()| None)
            }
            _ => Ok(None),
        }
    }

    /// Checks the number of series in the draft. A family that does not grow passes even above the limit.
    fn check_size(&self, name: &[u8], old: Option<&GroupFamily>) -> Result<(), MergeError> {
        let count = self.draft.series() as u64;
        let max = self.settings.series_max;
        if max == 0 || count <= max.max(old.map_or(0, GroupFamily::series).into()) {
            return Ok(());
        }
        Err(MergeError::OverLimit(format!(
            "{count} series of the metric {} in this group would be more than the limit of {max} \
             (--limits.series-per-added-family)",
            quote(name)
        )))
    }

    /// The shape of the draft, with the type and texts of `texts`; `None` if it is malformed. `base` has
    /// `matched` of the updated series.
    fn new_shape(
        &mut self,
        texts: ShapeRef<'_>,
        base: Option<&GroupFamily>,
        matched: usize,
    ) -> Option<NewShape> {
        let mut labels = Vec::new();
        for update in &self.updater.updates.list {
            put_delimited(&mut labels, update.own);
        }
        let updated = ShapeRef { labels: &labels, ..texts };
        // Dropped series may have been the only ones that need escaping.
        let large = base.map(|it| &it.shape).filter(|base| {
            self.draft.labels.len() > labels.len() + SHARED_LABEL_BYTES_MAX
                && (self.draft.dropped.is_empty() || !base.needs_escaping)
        });
        let shape = if let Some(base) = large {
            let hash = self.planner.store.hashes.mark(texts.name) ^ self.planner.hasher.mark;
            let series = u32::try_from(self.draft.series()).ok()?;
            let shape = Shape::new(updated, hash, Some((&base.name, &base.help)))?;
            Arc::new(shape.extended(base, std::mem::take(&mut self.draft.labels), series))
        } else {
            self.planner.shared_shape(ShapeRef { labels: &self.draft.labels, ..texts })?
        };
        let fingerprints = self.planner.fingerprints(updated);
        let dropped = ShapeRef { labels: &self.draft.dropped, ..texts };
        let dropped = base.map(|_| self.planner.fingerprints(dropped).into());
        // The merge finds a series by its bytes and its position, but the index decides what is a duplicate.
        let index = &self.planner.store.index;
        let slot = self.group.map(|group| group.slot);
        let indexed = || fingerprints.iter().filter(|it| index.owner(**it) == slot).count();
        let is_valid = !has_duplicates(&fingerprints) && (base.is_none() || matched == indexed());
        is_valid.then_some(NewShape { shape, fingerprints, dropped })
    }
}
