//! Plans the families of an addition: merges the pushed series into the stored ones.
//!
//! Both are in the order of exposition, so one pass finds and combines them. The stored series between
//! two pushed ones are then copied as a block, and are not decoded, hashed, validated or indexed again.
//! [`super::patch`] avoids even that copy where it can.

use std::str::from_utf8;
use std::sync::Arc;

use super::draft::{Draft, Update, Updates};
use super::patch::patch;
use super::plan::has_duplicates;
use super::pushed::Row;
use super::series::Combiner;
use super::{
    Effects, MergeSettings, NewShape, PlannedFamily, Planner, Pushed, Room, wrong_family_kind,
};
use crate::exposition::goquote::quote;
use crate::exposition::wire::{MetricsIter, put_delimited};
use crate::group::change::Addition;
use crate::group::combine::CombineError;
use crate::group::model::labels::compare_series;
use crate::group::model::{
    BatchFormat, FamilyRef, Group, GroupingKey, Note, Reasons, RemarkKind, Rule, Shape, ShapeRef,
    StoredFamily, TimedSeries, decode_time, encoded_metric_reason, is_value_of, unpack_series,
};

/// A shape with more labels than this grows without a search for an equal one, which would hash them all.
const SHARED_LABEL_BYTES_MAX: usize = 16 << 10;
/// Each further point of a series reads its total again. That may take this many times the size of an
/// export's values, and this many bytes more. Changing either requires a new log format.
const REREAD_FACTOR: usize = 128;
const REREAD_BYTES: usize = 1 << 20;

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
    combiner: Combiner<'s>,
    is_export: bool,
    /// Whether the first rejected point of an export exceeded a limit.
    rejected_for_limit: Option<bool>,
    reread_bytes_left: usize,
    updates: Updates<'s>,
    draft: Draft,
    /// The result so far for one series, and the next one.
    values: [Vec<u8>; 2],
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
            combiner: Combiner::new(group, addition, settings),
            is_export: addition.is_export(),
            rejected_for_limit: None,
            reread_bytes_left: REREAD_BYTES + REREAD_FACTOR * addition.families.values.len(),
            updates: Updates::default(),
            draft: Draft::default(),
            values: Default::default(),
        }
    }

    /// Fails if points of an export were rejected.
    pub(crate) fn require_no_rejection(&self) -> Result<(), MergeError> {
        let mut remarks = self.combiner.effects.remarks.0.iter();
        match remarks.find(|it| it.kind() == RemarkKind::Rejected).map(|it| it.text.clone()) {
            Some(text) if self.rejected_for_limit == Some(true) => Err(MergeError::OverLimit(text)),
            Some(text) => Err(MergeError::Invalid(text)),
            None => Ok(()),
        }
    }

    pub(crate) fn finish(self) -> Effects {
        self.combiner.finish()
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
        pushed: Pushed<'a>,
    ) -> Result<Option<PlannedFamily<'a>>, MergeError> {
        let family = pushed.family;
        if family.shape.standalone {
            return Err(MergeError::Malformed);
        }
        let (replaced, old) = self.planner.find(self.group, family.shape.name);
        let keeps_others = !pushed.rules.contains(&Rule::ReplaceFamily);
        let base = match self.base(old, family.shape, keeps_others) {
            Ok(base) => base,
            Err(error) if self.is_export => {
                pushed.rows().for_each(|row| self.reject(family.shape, row.source.points, &error));
                return Ok(None);
            }
            Err(error) => return Err(MergeError::Invalid(error.text().to_owned())),
        };
        self.combine_series(base, pushed)?;
        if self.updates.list.is_empty() {
            return Ok(None);
        }
        let help = match base {
            Some(base) if family.shape.help.is_empty() => base.help().as_bytes(),
            _ => family.shape.help,
        };
        let hasher = self.planner.hasher.timed(self.planner.key, family.shape.name);
        let unchanged = base.filter(|base| keeps_others && base.help().as_bytes() == help);
        if let Some((content, patch)) =
            unchanged.and_then(|base| patch(&hasher, base, &self.updates, self.settings))
        {
            let patch = Some(patch.into());
            return Ok(Some(PlannedFamily { family, replaced, content, new_shape: None, patch }));
        }
        let MergeSettings { context, renewed_at, expired_before, .. } = *self.settings;
        let is_kept = |at| keeps_others && at >= expired_before;
        let matched = self.draft.write(&hasher, base, &self.updates, renewed_at, is_kept);
        self.check_size(family.shape.name, old)?;
        let shape = ShapeRef { help, ..family.shape };
        let content = self.draft.finish(&hasher, shape, context.at).ok_or(MergeError::Malformed)?;
        let is_same = old.is_some_and(|old| {
            old.packed().shape == ShapeRef { labels: &self.draft.labels, ..shape }
        });
        let new_shape = if is_same {
            None
        } else {
            Some(self.new_shape(shape, base, matched).ok_or(MergeError::Malformed)?)
        };
        Ok(Some(PlannedFamily { family, replaced, content, new_shape, patch: None }))
    }

    /// The stored family, if the pushed one continues it.
    fn base(
        &self,
        old: Option<&'s StoredFamily>,
        pushed: ShapeRef<'_>,
        keeps_others: bool,
    ) -> Result<Option<&'s StoredFamily>, CombineError> {
        let MergeSettings { format, expired_before, .. } = *self.settings;
        let is_usable = |old: &&StoredFamily| {
            let continues_while_shown = format >= BatchFormat::V5 && old.kind() == pushed.kind;
            old.series() > 0
                && !old.packed().shape.standalone
                && (continues_while_shown || !old.is_older_than(expired_before))
        };
        match old.filter(is_usable) {
            Some(old) if old.kind() == pushed.kind => Ok(Some(old)),
            Some(old) if keeps_others => {
                let reason = wrong_family_kind(old.name(), pushed.kind, old.kind());
                let start = if self.is_export { "was rejected: " } else { "" };
                Err(CombineError::Invalid(format!(
                    "{start}{reason}, as in its group; DELETE the group to change the type"
                )))
            }
            _ if self.is_export => {
                self.planner.admit_family(self.group.map(|it| it.slot), pushed).map(|()| None)
            }
            _ => Ok(None),
        }
    }

    /// Computes the updates of a family.
    fn combine_series(
        &mut self,
        base: Option<&'s StoredFamily>,
        pushed: Pushed<'s>,
    ) -> Result<(), MergeError> {
        let key = self.planner.key;
        let shape = pushed.family.shape;
        self.updates.list.clear();
        self.updates.values.clear();
        let mut rest = base.map(StoredFamily::timed_series).unwrap_or_default();
        let mut rows = pushed.rows().peekable();
        let mut before = None;
        // The series that stay in the family, counted once an export adds one.
        let mut live = None;
        while let Some(own) = rows.peek().map(|row| row.own) {
            if let Some(base) = base {
                base.seek(&mut rest, own);
            }
            let from = rest.clone();
            let old = rest.next_with(own);
            let is_unsorted = |before| compare_series(before, own, key.implied_labels()).is_ge();
            if before.replace(own).filter(|_| old.is_none()).is_some_and(is_unsorted) {
                return Err(MergeError::Malformed);
            }
            let is_added =
                self.is_export && old.is_none_or(|it| it.pushed_at < self.settings.expired_before);
            let mut admitted = if is_added {
                let live = *live.get_or_insert_with(|| base.map_or(0, |it| self.live_series(it)));
                self.admit(shape, own, old.is_none(), live)
            } else {
                Ok(())
            };
            let mut is_first = true;
            let mut is_stored = false;
            while let Some(row) = rows.next_if(|row| row.own == own) {
                if !std::mem::take(&mut is_first) {
                    if !self.is_export {
                        return Err(MergeError::Malformed);
                    }
                    let total =
                        if is_stored { Some(&*self.values[0]) } else { old.map(|it| it.value) };
                    let bytes = total.map_or(0, <[u8]>::len);
                    admitted = admitted.and_then(|()| self.reread(bytes));
                }
                match admitted.clone().and_then(|()| self.combine_row(shape, row, old, is_stored)) {
                    Ok(()) => is_stored = true,
                    Err(error) if self.is_export => self.reject(shape, row.source.points, &error),
                    Err(error) => return Err(describe(error, key, shape.name, (own, row.value))),
                }
            }
            if is_stored {
                let [value, _] = &self.values;
                if !is_value_of(shape.kind, Note::split(value).1) {
                    return Err(MergeError::Malformed);
                }
                live = live.map(|count| count + u64::from(is_added));
                put_delimited(&mut self.updates.values, value);
                self.updates.list.push(Update { own, from });
            }
        }
        Ok(())
    }

    /// Combines a value with the stored one, or with the result so far if it `is_repeated`.
    fn combine_row(
        &mut self,
        shape: ShapeRef<'s>,
        row: Row<'_>,
        stored: Option<TimedSeries<'s>>,
        is_repeated: bool,
    ) -> Result<(), CombineError> {
        let [value, next] = &mut self.values;
        let so_far = TimedSeries { own: row.own, value, pushed_at: self.settings.renewed_at };
        let stored = if is_repeated { Some(so_far) } else { stored };
        next.clear();
        self.combiner.combine(shape, row, stored, next)?;
        std::mem::swap(value, next);
        Ok(())
    }

    fn reread(&mut self, bytes: usize) -> Result<(), CombineError> {
        self.reread_bytes_left = self.reread_bytes_left.checked_sub(bytes).ok_or_else(|| {
            CombineError::invalid("has too many points for one large series; send smaller batches")
        })?;
        Ok(())
    }

    fn live_series(&self, family: &StoredFamily) -> u64 {
        let is_expired = |at| at < self.settings.expired_before;
        match family.series_times() {
            [] if is_expired(family.pushed_at()) => 0,
            [] => family.series().into(),
            times => times.iter().filter(|time| !is_expired(decode_time(**time))).count() as u64,
        }
    }

    /// Fails if an export cannot add a series, new or past its TTL, to the `live` ones of its family.
    fn admit(
        &mut self,
        shape: ShapeRef<'_>,
        own: &[u8],
        is_new: bool,
        live: u64,
    ) -> Result<(), CombineError> {
        let MergeSettings { series_max, room, .. } = self.settings;
        match room {
            Room::NoNewSeries(limit) | Room::NoGrowth(limit) if is_new => {
                Err(CombineError::OverLimit(format!("cannot get new series: {limit}")))
            }
            _ if (1..=live).contains(series_max) => Err(CombineError::OverLimit(format!(
                "cannot get new series in this group: they would be more than the limit of {series_max} \
                 (--limits.series-per-added-family)"
            ))),
            _ => self.planner.admit_series(self.group.map(|it| it.slot), shape, own),
        }
    }

    fn reject(&mut self, shape: ShapeRef<'_>, points: u32, error: &CombineError) {
        self.rejected_for_limit.get_or_insert(matches!(error, CombineError::OverLimit(_)));
        self.combiner.effects.remarks.add(RemarkKind::Rejected, points, shape.name, error.text());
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

    /// The shape of the draft, with the type and texts of `texts`; `None` if it is malformed. `base` has
    /// `matched` of the updated series.
    fn new_shape(
        &mut self,
        texts: ShapeRef<'_>,
        base: Option<&StoredFamily>,
        matched: usize,
    ) -> Option<NewShape> {
        let mut labels = Vec::new();
        for update in &self.updates.list {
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
                let mut reasons = Reasons::default();
                reasons.add(|| encoded_metric_reason(name, metric, &what, BatchFormat::V4));
                MergeError::Invalid(reasons.into_text().expect("there is one reason"))
            })
        }
        CombineError::OverLimit(what) => {
            MergeError::OverLimit(format!("a series of the metric {} {what}", quote(name)))
        }
    }
}
