//! Combines each pushed series. A cumulative writer's total first becomes an increase, and moves its baseline.

use std::cmp::Ordering::{Equal, Less};

use super::MergeSettings;
use super::baselines::{Baselines, Known};
use super::parts::Counts;
use super::pushed::Row;
use super::series::{Effects, RESTARTED, Values};
use super::tasks::count_tasks;
use crate::group::change::{Addition, Source};
use crate::group::combine::{self, CombineError, Progress};
use crate::group::model::{
    Baseline, BatchFormat, Group, Note, RemarkKind, Rule, ShapeRef, Start, TimedSeries,
};
use crate::pb::client::MetricType;

const LATE: &str = "is below what its writer pushed before, so nothing was added; unless the request is \
                    just late, give each process its own writer id, and do not reset its metrics";
const OLDER: &str = "has an older created time than its writer pushed before, so nothing was added; \
                     unless the request is just late, keep one registry, or push to /add";
const FORGOTTEN: &str = "was not counted, and only sets its baseline: its writer may have been counted \
                         and forgotten (--add.writer-retention, --limits.writer-series, lack of memory), or before an \
                         import or a switch to --otlp.cumulative=sum; later increases count";
const UNRELATED: &str = "was not counted, and only sets its baseline: its buckets do not continue those \
                         that its writer pushed before; later increases count";
const NO_SUM: &str =
    "has a sum that is not finite, so only its counts were added; observe only finite values";

/// Combines the series of one addition with the stored ones.
pub(super) struct Combiner<'s> {
    settings: &'s MergeSettings,
    pub(super) values: Values<'s>,
    baselines: Baselines<'s>,
    counts: Counts<'s>,
    /// Whether the last value has counted in full.
    pub(super) is_whole: bool,
    /// A buffer for one series.
    increase: Vec<u8>,
}

impl<'s> Combiner<'s> {
    pub(super) fn new(
        group: Option<&'s Group>,
        addition: &Addition,
        settings: &'s MergeSettings,
    ) -> Self {
        Combiner {
            settings,
            values: Values::new(group, addition, settings),
            baselines: Baselines::new(group, addition, settings.format),
            counts: Counts::default(),
            is_whole: true,
            increase: Vec::new(),
        }
    }

    /// Appends the new value of a series to `out`. A failure has no effects.
    pub(super) fn combine(
        &mut self,
        shape: ShapeRef<'s>,
        row: Row<'_>,
        stored: Option<TimedSeries<'_>>,
        out: &mut Vec<u8>,
    ) -> Result<(), CombineError> {
        let MergeSettings { format, context, expired_before, .. } = self.settings;
        self.is_whole = true;
        let live = stored.filter(|it| it.pushed_at >= *expired_before);
        if *format < BatchFormat::V5 {
            return combine::combine(
                shape.kind,
                row.rule,
                live.map(|it| it.value),
                row.value,
                context,
                out,
            );
        }
        let retyped =
            (*format >= BatchFormat::V7).then(|| combine::retyped(shape.kind, row.value)).flatten();
        let row = Row { value: retyped.as_ref().map_or(row.value, |it| it), ..row };
        let mut apply = |stored| match row.rule {
            Rule::Cumulative if row.source.may_fall && *format >= BatchFormat::V7 => {
                count_tasks((&mut self.values, &mut self.baselines), shape, row, stored, out)
            }
            Rule::Cumulative => self.add_increase(shape, row, stored, out),
            _ => self.values.write(shape, row, stored, out),
        };
        // A series past its TTL is still shown, so it restarts only if it cannot continue.
        match apply(stored) {
            Err(_) if stored.is_some() && live.is_none() && row.rule != Rule::Latest => apply(None)
                .inspect(|()| {
                    self.values.effects.remarks.add(RemarkKind::Other, 1, shape.name, RESTARTED);
                }),
            result => result,
        }
    }

    /// Adds what a writer has counted since its baseline, and moves the baseline.
    fn add_increase(
        &mut self,
        shape: ShapeRef<'s>,
        row: Row<'_>,
        stored: Option<TimedSeries<'_>>,
        out: &mut Vec<u8>,
    ) -> Result<(), CombineError> {
        let format = self.settings.format;
        let stream = self.baselines.find(row.source)?;
        let old = stream.baseline();
        let replaced = stored.and_then(|it| self.own_value(shape.kind, row.source, it));
        let (old_created, before) = (old.map_or(0, |it| it.0), replaced.or_else(|| Some(old?.1)));
        let created = if format >= BatchFormat::V6 { row.source.created } else { 0 };
        // Only two known created times tell counters apart.
        let age = if created.min(old_created) == 0 { Equal } else { created.cmp(&old_created) };
        let continued = before.filter(|_| age == Equal);
        let finite = (format >= BatchFormat::V7)
            .then(|| combine::with_finite_sum(shape.kind, row.value, continued))
            .flatten();
        let pushed = finite.as_deref().unwrap_or(row.value);
        let new = combine::baseline(shape.kind, pushed)?;
        let is_doubtful = self.is_doubtful(shape.kind, stream.writer, stored, (before, new));
        self.values.require_room(before, new)?;
        self.baselines.require_room(&stream)?;

        let since = if is_doubtful || age == Less { Some(new) } else { continued };
        self.is_whole = since.is_none();
        self.increase.clear();
        let progress =
            self.counts.increase(format, (shape, row.own), (since, pushed), &mut self.increase)?;
        self.values.write(
            shape,
            Row { value: &self.increase, rule: Rule::Sum, ..row },
            stored,
            out,
        )?;

        let (is_moved, remark) = match progress {
            _ if is_doubtful => (true, Some((RemarkKind::Uncounted, FORGOTTEN))),
            _ if age == Less => (false, Some((RemarkKind::Late, OLDER))),
            Progress::Unrelated => (true, Some((RemarkKind::Uncounted, UNRELATED))),
            Progress::Ahead => (true, finite.as_ref().map(|_| (RemarkKind::Other, NO_SUM))),
            Progress::Equal => (false, None),
            Progress::Behind => (false, Some((RemarkKind::Late, LATE))),
        };
        let effects = &mut self.values.effects;
        if let Some((kind, what)) = remark {
            effects.remarks.add(kind, row.source.points, shape.name, what);
        }
        if is_moved || stream.is_inherited() || replaced.is_some() || created > old_created {
            let value = before.filter(|_| !is_moved).unwrap_or(new);
            let baseline = Baseline::new(stream.id, created.max(old_created), value, false);
            let has_gap = matches!(remark, Some((RemarkKind::Uncounted, _)));
            self.baselines.set(&stream, baseline, has_gap, effects);
        } else {
            self.baselines.keep(&stream, shape.name);
        }
        Ok(())
    }

    /// A value that this writer has stored as pushed, and that the series has or continues. It is then the
    /// writer's baseline.
    fn own_value<'v>(
        &self,
        kind: MetricType,
        source: Source,
        stored: TimedSeries<'v>,
    ) -> Option<&'v [u8]> {
        let Start::Replaced(_, Some((stream, value))) = self.values.start(kind, stored)? else {
            return None;
        };
        let is_own = source.has_stream(stream)
            && combine::check(kind, Rule::Sum, value, &mut Vec::new()).is_ok();
        combine::baseline(kind, value).ok().filter(|_| is_own)
    }

    /// Whether the stored value may already include a part of the total `new`, and no baseline says which.
    fn is_doubtful(
        &self,
        kind: MetricType,
        writer: Known<'_>,
        stored: Option<TimedSeries<'_>>,
        (before, new): (Option<&[u8]>, &[u8]),
    ) -> bool {
        if self.settings.format >= BatchFormat::V7 {
            let may_include = |it| {
                writer.may_be_forgotten
                    || matches!(self.values.start(kind, it), Some(Start::Replaced(at, _)) if writer.started <= at)
            };
            return before.is_none()
                && stored.is_some_and(may_include)
                && (combine::is_behind(&[], new) || combine::is_behind(new, &[]));
        }
        let may_have_replaced = writer.stored.is_some()
            && stored
                .is_some_and(|it| matches!(Note::split(it.value).0, Note::Replaced(Some(_), _)));
        before.is_none() && writer.may_be_forgotten || may_have_replaced
    }

    pub(super) fn finish(mut self) -> Effects {
        self.baselines.finish(&mut self.values.effects);
        self.values.effects
    }
}
