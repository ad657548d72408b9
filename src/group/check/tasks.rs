//! Keeps a total of running tasks, from log format 7 on: exchanges a writer's last value for its new one.
//!
//! In place of a created time, such a baseline has the time of its OTLP point.

use super::baselines::{Baselines, Known};
use super::pushed::Row;
use super::series::{OVERTAKEN, Values};
use crate::group::change::Source;
use crate::group::combine::{self, CombineError};
use crate::group::model::{
    BatchFormat, Note, RemarkKind, Rule, ShapeRef, Start, TimedSeries, stable_hash,
};
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

const RETURNED: &str = "counts the running tasks of a writer that may have been forgotten; if it had tasks \
                        then, they stay in the total until you delete the metric";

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
    let (last_time, before) = stream.baseline().map_or((0, None), |it| (it.0, Some(it.1)));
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
    let others = match stored.zip(before) {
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
        values.effects.remarks.add(RemarkKind::Other, 1, name, RETURNED);
    }
    let baseline = (row.source.time, new);
    if stream.baseline() != Some(baseline) || stream.is_inherited() {
        baselines.set(&stream, baseline, false, &mut values.effects);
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

/// Whether the total may have tasks of a writer whose baseline was forgotten. Most likely it has not,
/// because that writer was idle. Writers of deltas have no start, so all of them look forgotten.
fn may_have_left(writer: Known<'_>, kind: MetricType, total: TimedSeries<'_>) -> bool {
    let tasks = combine::baseline(kind, Note::split(total.value).1);
    writer.may_be_forgotten
        && writer.started != UnixNanos(0)
        && tasks.is_ok_and(|it| combine::is_behind(&[], it))
}
