//! Keeps a total of running tasks, from log format 7 on: exchanges a writer's last value for its new one.
//!
//! In place of a created time, such a baseline has the time of its OTLP point.

use super::baselines::{Baselines, Known};
use super::pushed::Row;
use super::series::{OVERTAKEN, Values};
use crate::group::change::Source;
use crate::group::combine::{self, CombineError};
use crate::group::model::{
    Baseline, BatchFormat, Note, RemarkKind, Rule, ShapeRef, Start, TimedSeries, stable_hash,
};
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

const RETURNED: &str = "was not counted, and only sets its baseline: the total may have its running tasks \
                        from before an import or an upgrade; if it is wrong, delete the metric once";

/// Appends the new total to `out`, and moves the writer's baseline.
pub(super) fn count_tasks<'s>(
    (values, baselines): (&mut Values<'s>, &mut Baselines<'s>),
    shape @ ShapeRef { kind, name, .. }: ShapeRef<'s>,
    row: Row<'_>,
    stored: Option<TimedSeries<'_>>,
    out: &mut Vec<u8>,
) -> Result<(), CombineError> {
    let stored = stored.filter(|it| keeps_tasks(kind, *it));
    let stream = baselines.find(within_total(row.source, stored, values.now()))?;
    let left =
        || baselines.tasks_left.iter().find(|it| it.stream == stream.id).map(Baseline::parts);
    let (last_time, before) =
        stream.baseline().or_else(left).map_or((0, None), |it| (it.0, Some(it.1)));
    if let Some(stored) = stored.filter(|_| row.source.is_before(last_time)) {
        values.effects.remarks.add(RemarkKind::Other, 1, name, OVERTAKEN);
        out.extend_from_slice(stored.value);
        return Ok(());
    }
    let finite = combine::with_finite_sum(kind, row.value, before);
    let value = finite.as_deref().unwrap_or(row.value);
    let new = combine::baseline(kind, value)?;
    values.require_room(before, new)?;
    baselines.require_room(&stream)?;

    let is_doubtful =
        before.is_none() && stored.is_some_and(|it| may_have_left(stream.writer, kind, it));
    let mut rest = Vec::new();
    let others = match stored.zip(if is_doubtful { Some(new) } else { before }) {
        Some((stored, counted)) => {
            let (note, total) = Note::split(stored.value);
            note.write(&mut rest);
            combine::remainder(kind, total, counted, &mut rest)?;
            Some(TimedSeries { value: &rest, ..stored })
        }
        None => stored,
    };
    values.write(shape, Row { rule: Rule::Sum, value, ..row }, others, out)?;

    if is_doubtful {
        values.effects.remarks.add(RemarkKind::Uncounted, row.source.points, name, RETURNED);
    }
    if stream.baseline() != Some((row.source.time, new)) || stream.is_inherited() {
        let baseline = Baseline::new(stream.id, row.source.time, new, combine::is_behind(&[], new));
        baselines.set(&stream, baseline, is_doubtful, &mut values.effects);
    } else {
        baselines.keep(&stream, name);
    }
    Ok(())
}

/// Whether the total continues this value. One that a writer has replaced has tasks that it adds again.
fn keeps_tasks(kind: MetricType, stored: TimedSeries<'_>) -> bool {
    match Note::split(stored.value).0 {
        Note::Added(..) => true,
        Note::Replaced(..) => false,
        Note::Unknown => matches!(kind, MetricType::Summary | MetricType::Histogram),
    }
}

/// A baseline belongs to one total. After that was deleted, the writer's tasks count again.
fn within_total(source: Source, total: Option<TimedSeries<'_>>, now: UnixNanos) -> Source {
    let began = match total.map(|it| Note::split(it.value).0) {
        None => now,
        Some(Note::Added(_, Some(Start::Tasks(began)))) => began,
        Some(_) => return source,
    };
    let ((writer, stream), _) = source.identities(BatchFormat::V7);
    let stream = stable_hash(stream, &began.0.to_le_bytes());
    Source { writer, stream, stable: (0, 0), ..source }
}

/// Whether an import or an earlier format may have left this writer's tasks in the total, without a
/// baseline. All writers without a start look forgotten.
fn may_have_left(writer: Known<'_>, kind: MetricType, total: TimedSeries<'_>) -> bool {
    let (note, value) = Note::split(total.value);
    !matches!(note, Note::Added(_, Some(Start::Tasks(_))))
        && writer.may_be_forgotten
        && writer.started != UnixNanos(0)
        && combine::baseline(kind, value).is_ok_and(|it| combine::is_behind(&[], it))
}
