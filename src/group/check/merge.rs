//! Plans the families of an addition: merges the pushed series into the stored ones.
//!
//! Both are in the order of exposition, so one pass merges them. The stored series between two pushed
//! ones are copied as a block, and are not decoded, hashed or indexed again. [`super::patch`] avoids even
//! that copy where it can.

use std::str::from_utf8;

use super::draft::Draft;
use super::patch::patch;
use super::plan::has_duplicates;
use super::{MergeSettings, NewShape, PlannedFamily, Planner, wrong_family_kind};
use crate::exposition::goquote::quote;
use crate::exposition::wire::MetricsIter;
use crate::group::combine::{CombineError, combine};
use crate::group::model::labels::compare_series;
use crate::group::model::{
    BatchFormat, Delimited, FamilyRef, Group, GroupingKey, Rule, ShapeRef, StoredFamily,
    TimedHasher, TimedSeries, encoded_metric_reason, is_value_of, unpack_series,
};

/// Why an addition cannot be merged.
#[derive(Debug)]
pub(crate) enum MergeError {
    /// It is not the output of [`crate::group::sanitize`].
    Malformed,
    Invalid(String),
    OverLimit(String),
}

/// Plans the families of one addition, in the order of their names.
pub(crate) struct Merger<'s> {
    planner: Planner<'s>,
    group: Option<&'s Group>,
    settings: &'s MergeSettings,
    draft: Draft,
    /// The result for one series.
    value: Vec<u8>,
}

impl<'s> Merger<'s> {
    pub(crate) fn new(
        planner: Planner<'s>,
        group: Option<&'s Group>,
        settings: &'s MergeSettings,
    ) -> Self {
        Merger { planner, group, settings, draft: Draft::default(), value: Vec::new() }
    }

    /// Plans a family that replaces the stored one entirely, as in an ordinary push.
    pub(crate) fn replace<'a>(
        &mut self,
        family: FamilyRef<'a>,
    ) -> Result<PlannedFamily<'a>, MergeError> {
        self.planner.plan(self.group, family, self.settings.context.at).ok_or(MergeError::Malformed)
    }

    /// Plans the result of a pushed family, which has one rule for each series.
    pub(crate) fn merge<'a>(
        &mut self,
        pushed: FamilyRef<'a>,
        rules: &[Rule],
    ) -> Result<PlannedFamily<'a>, MergeError> {
        let (replaced, old) = self.planner.find(self.group, pushed.shape.name);
        let keeps_others = !rules.contains(&Rule::ReplaceFamily);
        let base = self.base(old, pushed.shape, keeps_others)?;
        let hasher = self.planner.hasher.timed(self.planner.key, pushed.shape.name);
        let patched = base.and_then(|base| patch(&hasher, base, (pushed, rules), self.settings));
        if let Some((content, patch)) = patched {
            let patch = Some(patch.into());
            return Ok(PlannedFamily { family: pushed, replaced, content, new_shape: None, patch });
        }
        self.draft.start(&hasher, base, rules.len());
        let matched = self.merge_series(&hasher, base, (pushed, rules), keeps_others)?;
        self.check_size(pushed.shape.name, old)?;
        let help = match base {
            Some(base) if pushed.shape.help.is_empty() => base.help().as_bytes(),
            _ => pushed.shape.help,
        };
        let shape = ShapeRef { help, ..pushed.shape };
        let content = self.draft.finish(&hasher, shape, self.settings.context.at);
        let content = content.ok_or(MergeError::Malformed)?;
        let is_same = old.is_some_and(|old| {
            old.packed().shape == ShapeRef { labels: &self.draft.labels, ..shape }
        });
        let new_shape = if is_same {
            None
        } else {
            Some(self.new_shape(shape, base.map(|_| matched)).ok_or(MergeError::Malformed)?)
        };
        Ok(PlannedFamily { family: pushed, replaced, content, new_shape, patch: None })
    }

    /// The stored family, if the pushed one continues it.
    fn base(
        &self,
        old: Option<&'s StoredFamily>,
        pushed: ShapeRef<'_>,
        keeps_others: bool,
    ) -> Result<Option<&'s StoredFamily>, MergeError> {
        if pushed.standalone {
            return Err(MergeError::Malformed);
        }
        let is_usable = |old: &&StoredFamily| {
            old.series() > 0
                && !old.packed().shape.standalone
                && !old.is_older_than(self.settings.expired_before)
        };
        match old.filter(is_usable) {
            Some(old) if old.kind() != pushed.kind && keeps_others => {
                let reason = wrong_family_kind(old.name(), pushed.kind, old.kind());
                Err(MergeError::Invalid(format!(
                    "{reason}, as in its group; DELETE the group to change the type"
                )))
            }
            old => Ok(old.filter(|old| old.kind() == pushed.kind)),
        }
    }

    /// Writes all series to the draft. Returns how many of the pushed ones `base` has.
    fn merge_series(
        &mut self,
        hasher: &TimedHasher<'_>,
        base: Option<&StoredFamily>,
        (pushed, rules): (FamilyRef<'_>, &[Rule]),
        keeps_others: bool,
    ) -> Result<usize, MergeError> {
        let MergeSettings { context, renewed_at, expired_before, .. } = self.settings;
        let key = self.planner.key;
        let kind = pushed.shape.kind;
        let is_kept = |at| keeps_others && at >= *expired_before;
        let mut stored = base.map(StoredFamily::timed_series).unwrap_or_default();
        let mut labels = pushed.shape.series();
        let mut values = Delimited { rest: pushed.values };
        let mut matched = 0;
        let mut before = None;
        for rule in rules {
            let (own, value) = labels.next().zip(values.next()).ok_or(MergeError::Malformed)?;
            let old = stored.next_with(own).or_else(|| {
                self.draft.keep(hasher, stored.take_before(own, key.implied_labels()), is_kept);
                stored.next_with(own)
            });
            let is_unsorted = |before| compare_series(before, own, key.implied_labels()).is_ge();
            if old.is_none() && before.is_some_and(is_unsorted) {
                return Err(MergeError::Malformed);
            }
            (matched, before) = (matched + usize::from(old.is_some()), Some(own));
            let current = old.filter(|old| old.pushed_at >= *expired_before).map(|old| old.value);
            self.value.clear();
            combine(kind, *rule, current, value, context, &mut self.value)
                .map_err(|error| describe(error, key, pushed.shape.name, (own, value)))?;
            if !is_value_of(kind, &self.value) {
                return Err(MergeError::Malformed);
            }
            self.draft.put(
                hasher,
                TimedSeries { own, value: &self.value, pushed_at: *renewed_at },
                old,
            );
        }
        self.draft.keep(hasher, stored, is_kept);
        let is_complete = labels.rest.is_empty() && values.rest.is_empty();
        if is_complete { Ok(matched) } else { Err(MergeError::Malformed) }
    }

    /// Checks the number of series in the draft. A family that does not grow passes even above the limit.
    fn check_size(&self, name: &[u8], old: Option<&StoredFamily>) -> Result<(), MergeError> {
        let count = self.draft.series() as u64;
        let max = self.settings.series_max;
        if max == 0 || count <= max.max(old.map_or(0, StoredFamily::series).into()) {
            return Ok(());
        }
        Err(MergeError::OverLimit(format!(
            "{count} series of the metric {} in this group would be more than the limit of {max} \
             (--limits.series-per-added-family)",
            quote(name)
        )))
    }

    /// The shape of the draft; `None` if it is malformed. `pushed` has its texts and the pushed series.
    /// `matched` is the number of those that were stored, if the draft continues a stored family.
    fn new_shape(&mut self, pushed: ShapeRef<'_>, matched: Option<usize>) -> Option<NewShape> {
        let shape = self.planner.shared_shape(ShapeRef { labels: &self.draft.labels, ..pushed })?;
        let fingerprints = self.planner.fingerprints(pushed);
        let dropped = ShapeRef { labels: &self.draft.dropped, ..pushed };
        let dropped = matched.map(|_| self.planner.fingerprints(dropped).into());
        // The merge finds a series by its bytes and its position, but the index decides what is a duplicate.
        let index = &self.planner.store.index;
        let slot = self.group.map(|group| group.slot);
        let indexed = || fingerprints.iter().filter(|it| index.owner(**it) == slot).count();
        let is_valid =
            !has_duplicates(&fingerprints) && matched.is_none_or(|matched| matched == indexed());
        is_valid.then_some(NewShape { shape, fingerprints, dropped })
    }
}

/// Adds to an error which series of the family `name` it concerns.
#[cold]
fn describe(
    error: CombineError,
    key: &GroupingKey,
    name: &[u8],
    series: (&[u8], &[u8]),
) -> MergeError {
    match error {
        CombineError::Invalid(what) => {
            let mut metric = Vec::new();
            unpack_series(series, key.implied_labels(), &mut metric);
            let found = from_utf8(name).ok().zip(MetricsIter::new(&metric).next());
            found.map_or(MergeError::Malformed, |(name, metric)| {
                MergeError::Invalid(encoded_metric_reason(name, metric, &what, BatchFormat::V4))
            })
        }
        CombineError::OverLimit(what) => {
            MergeError::OverLimit(format!("a series of the metric {} {what}", quote(name)))
        }
    }
}
