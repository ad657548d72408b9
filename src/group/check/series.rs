//! Applies the rule of one pushed series: computes its new value and note.

use std::collections::BTreeSet;

use super::plan::Delta;
use super::pushed::Row;
use super::{MergeSettings, Room};
use crate::group::change::{AddMode, Addition, Source};
use crate::group::combine::{self, CombineError, Upkeep};
use crate::group::model::{
    Baseline, BatchFormat, GaugeOrigin, Group, Note, RemarkKind, Remarks, Rule, ShapeRef, Start,
    TimedSeries,
};
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

/// An SDK keeps 160 buckets for each sign by lowering the scale. Short runs never have to, so their
/// total does. Changing this requires a new log format.
const EXPORT_NATIVE_BUCKETS: usize = 320;

const OVERWRITTEN: &str = "is cumulative, and has replaced the value of another process or instrument; to get their \
                           total, set --otlp.cumulative=sum, or use delta temporality";
pub(super) const RESTARTED: &str =
    "restarts from zero, because the pushed value cannot be added to the stored one";
pub(super) const OVERTAKEN: &str = "was skipped, because its process has already exported a later point; if that is \
                         not so, correct its clock, or give each process its own service.instance.id";
const IS_TOTAL: &str = "would overwrite an added total; push increments (delta temporality), have a \
                        cumulative counter summed (/sum, --otlp.cumulative=sum), or delete the metric";
const OTHER_HOST: &str = "is a gauge, and has replaced the value of another host or process; to keep \
                          both, add an attribute that tells them apart to --otlp.group-by";

/// What an addition does beside storing families.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// One for each writer of the addition.
    pub(crate) moves: Vec<Moves>,
    pub(crate) writer_bytes: Delta,
    pub(crate) remarks: Remarks,
}

/// The new baselines of one writer.
#[derive(Debug, Clone, Default)]
pub(crate) struct Moves {
    pub(crate) baselines: Vec<Baseline>,
    /// Whether any of their values was not counted.
    pub(crate) has_gap: bool,
    /// The streams whose baselines have moved to the writer's stable identity.
    pub(crate) dropped: BTreeSet<u64>,
    /// For a new writer: whether its group may have forgotten it before.
    pub(crate) may_be_forgotten: bool,
}

/// Computes the new values of one addition.
pub(super) struct Values<'s> {
    settings: &'s MergeSettings,
    is_aggregated: bool,
    native_max: usize,
    pub(super) effects: Effects,
    /// A buffer for one series.
    value: Vec<u8>,
}

impl<'s> Values<'s> {
    pub(super) fn new(
        group: Option<&Group>,
        addition: &Addition,
        settings: &'s MergeSettings,
    ) -> Self {
        let writers = addition.sources.as_ref().map_or(0, |it| it.writers.len());
        Values {
            settings,
            is_aggregated: group.is_some_and(Group::is_aggregated),
            native_max: if addition.is_export() { EXPORT_NATIVE_BUCKETS } else { usize::MAX },
            effects: Effects { moves: vec![Moves::default(); writers], ..Effects::default() },
            value: Vec::new(),
        }
    }

    /// Writes the note and the value that result from any rule but [`Rule::Cumulative`].
    pub(super) fn write(
        &mut self,
        ShapeRef { kind, name, .. }: ShapeRef<'_>,
        Row { value: pushed, rule, source, .. }: Row<'_>,
        stored: Option<TimedSeries<'_>>,
        out: &mut Vec<u8>,
    ) -> Result<(), CombineError> {
        let MergeSettings { format, context, renewed_at, bounds_expired_before, .. } =
            self.settings;
        let (note, value) = stored.map(|it| Note::split(it.value)).unzip();
        if rule == Rule::Latest && stored.is_some_and(|it| self.loses_total(kind, it.value, pushed))
        {
            return Err(CombineError::invalid(IS_TOTAL));
        }
        let ((_, stream), _) = source.identities(*format);
        if let Some(stored) = stored.filter(|it| has_later_point(*it, source)) {
            self.effects.remarks.add(RemarkKind::Other, 1, name, OVERTAKEN);
            out.extend_from_slice(stored.value);
            return Ok(());
        }
        let mut upkeep = Upkeep {
            idle_before: if let Some(Note::Added(bounds, _)) = note { bounds } else { &[] },
            idle: Vec::new(),
            last_pushed: stored.map_or(*renewed_at, |it| it.pushed_at),
            expired_before: *bounds_expired_before,
            native_max: self.native_max,
            converts_classic: *format >= BatchFormat::V7,
        };
        self.value.clear();
        let origin = combine::combine_with(
            kind,
            rule,
            (value, pushed),
            context,
            Some(&mut upkeep),
            &mut self.value,
        )?;
        self.require_room(value, &self.value)?;
        let old_stream = if let Some(Note::Replaced(old, _)) = note { old } else { None };
        let new_note = match rule {
            Rule::Sum if stored.is_none() && source.may_fall && *format >= BatchFormat::V7 => {
                Note::Added(&upkeep.idle, Some(Start::Tasks(*renewed_at)))
            }
            Rule::Sum | Rule::Min | Rule::Max => {
                let mut start = stored.and_then(|it| self.start(kind, it));
                if let Some(Start::Replaced(at, kept)) = &mut start {
                    kept.take_if(|it| source.has_stream(it.0) || *at < *bounds_expired_before);
                }
                Note::Added(&upkeep.idle, start)
            }
            _ if kind == MetricType::Gauge && (stream == 0 || *format < BatchFormat::V6) => {
                Note::Unknown
            }
            _ if kind == MetricType::Gauge => Note::Replaced(
                Some(GaugeOrigin(stream).after(old_stream)),
                if *format >= BatchFormat::V7 { source.time } else { 0 },
            ),
            _ => Note::Replaced(Some(stream).filter(|stream| *stream != 0), 0),
        };
        if note.is_some() && origin == combine::Origin::New {
            self.effects.remarks.add(RemarkKind::Other, 1, name, RESTARTED);
        } else if let (Some(old), Note::Replaced(new, _)) = (old_stream, new_note) {
            if kind == MetricType::Gauge && GaugeOrigin(stream).competes_with(old) {
                self.effects.remarks.add(RemarkKind::Other, 1, name, OTHER_HOST);
            } else if kind != MetricType::Gauge
                && new.is_some_and(|it| ![it, source.stream].contains(&old))
            {
                self.effects.remarks.add(RemarkKind::Overwritten, source.points, name, OVERWRITTEN);
            }
        }
        new_note.write(out);
        out.extend_from_slice(&self.value);
        Ok(())
    }

    pub(super) fn now(&self) -> UnixNanos {
        self.settings.renewed_at
    }

    /// The start of a total that continues this series. If a writer has stored its own total there, all
    /// writers that were running then may be counted already.
    pub(super) fn start<'v>(&self, kind: MetricType, stored: TimedSeries<'v>) -> Option<Start<'v>> {
        match Note::split(stored.value) {
            _ if self.settings.format < BatchFormat::V7 => None,
            (Note::Added(_, start), _) => start,
            (Note::Replaced(Some(stream), _), value) => {
                Some(Start::Replaced(stored.pushed_at, Some((stream, value))))
            }
            // Before format 7, `/sum` replaced untyped totals.
            (Note::Replaced(None, _), _) if kind == MetricType::Untyped && self.is_aggregated => {
                Some(Start::Replaced(stored.pushed_at, None))
            }
            (Note::Replaced(None, _) | Note::Unknown, _) => None,
        }
    }

    /// Whether replacing a stored value would lose an added total.
    fn loses_total(&self, kind: MetricType, stored: &[u8], pushed: &[u8]) -> bool {
        match Note::split(stored) {
            (Note::Added(..), _) => true,
            (Note::Replaced(..), _) => false,
            // Format 4 and imports do not record which series are totals, so none of them may fall.
            // But if an export also has deltas, its SDK never sends this series as one.
            (Note::Unknown, value) => {
                self.is_aggregated
                    && (kind == MetricType::Untyped || self.settings.context.mode == AddMode::Set)
                    && kind != MetricType::Gauge
                    && combine::is_below(kind, pushed, value)
            }
        }
    }

    pub(super) fn require_room(&self, old: Option<&[u8]>, new: &[u8]) -> Result<(), CombineError> {
        match &self.settings.room {
            Room::NoGrowth(limit) if old.is_none_or(|old| old.len() < new.len()) => {
                Err(CombineError::OverLimit(format!("cannot grow: {limit}")))
            }
            _ => Ok(()),
        }
    }
}

/// Whether a gauge has a later point of the same process.
fn has_later_point(stored: TimedSeries<'_>, source: Source) -> bool {
    matches!(Note::split(stored.value).0, Note::Replaced(Some(origin), time)
        if source.is_before(time) && GaugeOrigin(source.stream).has_set(origin))
}
