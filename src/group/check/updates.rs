//! Finds the stored series for each pushed one, and computes the new values.
//!
//! Both are in the order of exposition, so one pass is enough.

use std::str::from_utf8;

use super::cumulative::Combiner;
use super::draft::{Update, Updates};
use super::pushed::Row;
use super::{Effects, MergeSettings, Planner, Pushed, Room};
use crate::exposition::goquote::quote;
use crate::exposition::wire::{MetricsIter, put_delimited};
use crate::group::change::Addition;
use crate::group::combine::CombineError;
use crate::group::model::labels::compare_series;
use crate::group::model::{
    BatchFormat, Group, GroupFamily, GroupingKey, Note, Reasons, RemarkKind, ShapeRef, Slot,
    TimedSeries, decode_time, encoded_metric_reason, is_value_of, unpack_series,
};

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

/// Computes the updates of one addition, family by family.
pub(super) struct Updater<'s> {
    settings: &'s MergeSettings,
    slot: Option<Slot>,
    has_stored: bool,
    combiner: Combiner<'s>,
    pub(super) is_export: bool,
    /// Whether the first rejected point of an export exceeded a limit.
    rejected_for_limit: Option<bool>,
    reread_bytes_left: usize,
    /// Those of the last family.
    pub(super) updates: Updates<'s>,
    /// The result so far for one series, and the next one.
    values: [Vec<u8>; 2],
}

impl<'s> Updater<'s> {
    pub(super) fn new(
        group: Option<&'s Group>,
        addition: &Addition,
        settings: &'s MergeSettings,
    ) -> Self {
        Updater {
            settings,
            slot: group.map(|group| group.slot),
            has_stored: false,
            combiner: Combiner::new(group, addition, settings),
            is_export: addition.is_export(),
            rejected_for_limit: None,
            reread_bytes_left: REREAD_BYTES + REREAD_FACTOR * addition.families.values.len(),
            updates: Updates::default(),
            values: Default::default(),
        }
    }

    pub(super) fn finish(self) -> Result<Effects, MergeError> {
        let effects = self.combiner.finish();
        let rejected = effects.remarks.0.iter().find(|it| it.kind() == RemarkKind::Rejected);
        match rejected.filter(|_| !self.has_stored).map(|it| it.text.clone()) {
            Some(text) if self.rejected_for_limit == Some(true) => Err(MergeError::OverLimit(text)),
            Some(text) => Err(MergeError::Invalid(text)),
            None => Ok(effects),
        }
    }

    /// Computes the updates of a family.
    pub(super) fn combine_family(
        &mut self,
        planner: &mut Planner<'_>,
        base: Option<&'s GroupFamily>,
        pushed: Pushed<'s>,
    ) -> Result<(), MergeError> {
        let key = planner.key;
        let shape = pushed.family.shape;
        self.updates.list.clear();
        self.updates.values.clear();
        let mut rest = base.map(GroupFamily::timed_series).unwrap_or_default();
        let mut rows = pushed.rows().peekable();
        let mut before = None;
        // The series that stay in the family, counted once an export adds one.
        let mut live = None;
        while let Some(own) = rows.peek().map(|row| row.own) {
            if let Some(base) = base {
                base.seek(key, &mut rest, own);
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
                self.require_room(shape.name, old.is_none(), live)
                    .and_then(|()| planner.admit_series(self.slot, shape, own))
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
                self.has_stored = true;
                let is_whole = self.combiner.is_whole;
                self.updates.list.push(Update { own, from, pushed_at: None, is_whole });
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

    fn live_series(&self, family: &GroupFamily) -> u64 {
        let is_expired = |at| at < self.settings.expired_before;
        match family.series_times() {
            [] if is_expired(family.pushed_at()) => 0,
            [] => family.series().into(),
            times => times.iter().filter(|time| !is_expired(decode_time(**time))).count() as u64,
        }
    }

    /// Fails if an export cannot add a series, new or past its TTL, to the `live` ones of its family.
    fn require_room(&self, name: &[u8], is_new: bool, live: u64) -> Result<(), CombineError> {
        let MergeSettings { series_max, room, .. } = self.settings;
        let limit = match room {
            Room::Any => None,
            Room::NoNewSeries { limit, except } => Some(limit).filter(|_| !except.contains(name)),
            Room::NoGrowth(limit) => Some(limit),
        };
        match limit {
            Some(limit) if is_new => {
                Err(CombineError::OverLimit(format!("cannot get new series: {limit}")))
            }
            _ if (1..=live).contains(series_max) => Err(CombineError::OverLimit(format!(
                "cannot get new series in this group: they would be more than the limit of {series_max} \
                 (--limits.series-per-added-family)"
            ))),
            _ => Ok(()),
        }
    }

    pub(super) fn warn(&mut self, shape: ShapeRef<'_>, what: &str) {
        self.combiner.values.effects.remarks.add(RemarkKind::Other, 1, shape.name, what);
    }

    /// Rejects points of an export.
    pub(super) fn reject(&mut self, shape: ShapeRef<'_>, points: u32, error: &CombineError) {
        self.rejected_for_limit.get_or_insert(matches!(error, CombineError::OverLimit(_)));
        self.combiner.values.effects.remarks.add(
            RemarkKind::Rejected,
            points,
            shape.name,
            error.text(),
        );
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
