//! The metrics of a group as the page shows them.

use super::room::{Room, shortened};
use super::shown::{Labels, Moment, count};
use crate::exposition::wire::{Count, HistogramRef, MetricRef, MetricsIter, ValueRef};
use crate::group::{Group, GroupingKey, PUSH_FAILURE_TIME, PUSH_TIME, StoredFamily};
use crate::http::answer::native::{self, Boundaries};
use crate::limits::PAGE_BUCKETS_MAX;
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

/// A family with more series is folded at first.
const OPEN_SERIES_MAX: u32 = 20;

pub(super) struct FamilyTable {
    pub(super) name: String,
    pub(super) help: String,
    pub(super) kind: &'static str,
    pub(super) pushed: Moment,
    pub(super) series: String,
    pub(super) open: bool,
    pub(super) rows: Vec<Row>,
    pub(super) hidden_rows: usize,
}

pub(super) struct Row {
    /// Without those that every series of the group has.
    pub(super) labels: Labels,
    /// One line for a number, several for what has parts.
    pub(super) value: Vec<String>,
}

fn was_pushed(family: &StoredFamily) -> bool {
    ![PUSH_TIME, PUSH_FAILURE_TIME].contains(&family.name())
}

impl FamilyTable {
    /// Shows what there is room for, and takes that from it. The push times come last.
    pub(super) fn all(group: &Group, room: &mut Room, now: UnixNanos) -> Vec<FamilyTable> {
        let part = |pushed| group.families().filter(move |family| was_pushed(family) == pushed);
        let table =
            |family| room.is_left().then(|| FamilyTable::of(family, group.key(), room, now));
        part(true).chain(part(false)).map_while(table).collect()
    }

    fn of(
        family: &StoredFamily,
        key: &GroupingKey,
        room: &mut Room,
        now: UnixNanos,
    ) -> FamilyTable {
        let (kind, help) = (family.kind(), shortened(family.help()).into_owned());
        room.take_block();
        for text in [family.name(), &help] {
            room.take(text);
        }
        let mut rows = Vec::new();
        for metric in MetricsIter::new(&family.metrics()) {
            if !room.take_series() {
                break;
            }
            let row = Row::of(metric, kind, key, room);
            for line in &row.value {
                room.take(line);
            }
            rows.push(row);
        }
        FamilyTable {
            name: family.name().to_owned(),
            help,
            kind: kind.as_str_name(),
            pushed: Moment::of(family.pushed_at(), now),
            series: count(family.series().into()),
            open: was_pushed(family) && family.series() <= OPEN_SERIES_MAX,
            hidden_rows: (family.series() as usize).saturating_sub(rows.len()),
            rows,
        }
    }
}

impl Row {
    fn of(metric: MetricRef<'_>, kind: MetricType, key: &GroupingKey, room: &mut Room) -> Row {
        let is_own =
            |label: &(&str, &str)| key.get(label.0).is_none() && *label != ("instance", "");
        let labels = Labels::of(metric.labels().filter(is_own), room);
        let value = match metric.value(kind) {
            Some(ValueRef::Number(number)) => vec![shown_number(number)],
            Some(ValueRef::Summary(summary)) => {
                let quantiles = summary.quantiles().map(|(quantile, value)| {
                    format!("quantile {}: {}", shown_number(quantile), shown_number(value))
                });
                let quantiles = few(quantiles);
                let totals = [
                    format!("count: {}", summary.count()),
                    format!("sum: {}", shown_number(summary.sum())),
                ];
                quantiles.into_iter().chain(totals).collect()
            }
            Some(ValueRef::Histogram(histogram)) => histogram_lines(metric, histogram),
            None => Vec::new(),
        };
        Row { labels, value }
    }
}

fn histogram_lines(metric: MetricRef<'_>, histogram: HistogramRef<'_>) -> Vec<String> {
    let mut lines: Vec<String> = if histogram.has_spans() {
        few(native::buckets_of(metric, PAGE_BUCKETS_MAX + 1).iter().map(native_line))
    } else {
        let line =
            |(bound, count)| format!("\u{2264} {}: {}", shown_number(bound), shown_count(count));
        few(histogram.buckets().map(line))
    };
    lines.push(format!("count: {}", shown_count(histogram.count())));
    lines.push(format!("sum: {}", shown_number(histogram.sum())));
    lines
}

/// As many lines as are shown of one series.
fn few(mut lines: impl Iterator<Item = String>) -> Vec<String> {
    let mut shown: Vec<String> = lines.by_ref().take(PAGE_BUCKETS_MAX).collect();
    if lines.next().is_some() {
        shown.push("\u{2026}".to_owned());
    }
    shown
}

fn native_line(bucket: &native::NativeBucket) -> String {
    let (open, close) = match bucket.boundaries {
        Boundaries::Upper => ('(', ']'),
        Boundaries::Lower => ('[', ')'),
        Boundaries::Both => ('[', ']'),
    };
    let (lower, upper) = (shown_number(bucket.lower), shown_number(bucket.upper));
    format!("{open}{lower}, {upper}{close}: {}", shown_count(bucket.count))
}

fn shown_count(count: Count) -> String {
    match count {
        Count::Integer(count) => count.to_string(),
        Count::Float(count) => shown_number(count),
    }
}

/// Without an exponent, for people.
fn shown_number(number: f64) -> String {
    if number.is_infinite() {
        return if number > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    number.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_numbers_without_exponents() {
        for (number, expected) in [
            (0.0, "0"),
            (1e21, "1000000000000000000000"),
            (1.25e-6, "0.00000125"),
            (f64::NAN, "NaN"),
            (f64::INFINITY, "+Inf"),
            (f64::NEG_INFINITY, "-Inf"),
        ] {
            assert_eq!(shown_number(number), expected);
        }
    }
}
