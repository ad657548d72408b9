//! The cumulative workload: writers that retry, reorder, die and are forgotten, and a model of them.
//!
//! All writers add to one series. The verdict compares each read of it, and whether each response had
//! a warning, with the model. So nothing counts twice, and nothing is dropped without a warning.

use std::time::Duration;

use super::clients::Client;
use super::counters::add_to;
use crate::group::change::Change;
use crate::group::{RequestId, Rule, Source, Sources, WriterId, WriterLimits};
use crate::time::clock::UnixNanos;

/// No client deletes this group.
const GROUP: &str = "sums";
/// A run reaches both limits.
const LIMITS: WriterLimits = WriterLimits { retention: Duration::from_millis(700), baselines: 3 };

/// A writer's number and its total.
type Push = (u32, u32);

/// The cumulative push that a request carries, if it carries one.
pub(super) fn push_of(id: RequestId) -> Option<Push> {
    let field = |at: usize| u32::from_be_bytes(id.0[at..at + 4].try_into().unwrap());
    Some((field(8), field(12))).filter(|(_, total)| *total > 0)
}

/// Pairs of writers start at the same time.
fn start_of(writer: u32) -> UnixNanos {
    UnixNanos((writer / 2).into())
}

impl Client {
    /// A push of a new, a recent or a long idle writer: its next total, its last one, or an earlier one.
    pub(super) fn cumulative_push(&self, mut id: RequestId) -> (RequestId, Change) {
        let (random, mut totals) = (&self.world.random, self.history.writer_totals.lock());
        let below = |bound: u32| u32::try_from(random.below(bound.into())).unwrap();
        if totals.is_empty() || random.permille(200) {
            totals.push(1);
        }
        let count = u32::try_from(totals.len()).unwrap();
        let writer = count - 1 - below(if random.permille(200) { count } else { count.min(3) });
        let last = &mut totals[writer as usize];
        *last += if random.permille(600) { below(100) } else { 0 };
        let total = if random.permille(150) { 1 + below(*last) } else { *last };

        id.0[8..].copy_from_slice([writer, total].map(u32::to_be_bytes).as_flattened());
        (id, cumulative((writer, total), LIMITS))
    }
}

pub(in crate::replica::tests) fn cumulative((writer, total): Push, limits: WriterLimits) -> Change {
    let Change::Addition(addition) = add_to(GROUP, 0, total.into()) else {
        panic!("the push is invalid");
    };
    let mut addition = std::sync::Arc::unwrap_or_clone(addition);
    addition.rules = vec![Rule::Cumulative];
    addition.sources = Some(Sources {
        writers: vec![WriterId { started: start_of(writer), hash: writer.into() }],
        series: vec![Source { stream: 1, ..Source::default() }],
        is_export: false,
        limits,
    });
    Change::Addition(addition.into())
}

struct Writer {
    number: u32,
    baseline: u32,
    /// Whether the push that set the baseline was not counted.
    is_uncounted: bool,
    pushed_at: i64,
}

/// A reference implementation of baselines.
#[derive(Default)]
pub(super) struct Writers {
    /// The longest idle first.
    known: Vec<Writer>,
    forgotten: Vec<Writer>,
}

impl Writers {
    /// The time of the last push of any remembered writer.
    pub(super) fn last_push(&self) -> Option<i64> {
        self.known.last().map(|writer| writer.pushed_at)
    }

    /// Returns what a push adds, and whether its response must warn.
    pub(super) fn push(&mut self, (number, total): Push, pushed_at: i64) -> (u64, bool) {
        let known = self.known.extract_if(.., |writer| writer.number == number).next();
        let (before, was_uncounted) = match known {
            Some(writer) => (writer.baseline, writer.is_uncounted),
            None if total > 0 && self.forgotten.iter().any(|it| it.number == number) => {
                (total, true)
            }
            None => (0, false),
        };
        let is_uncounted = was_uncounted && total <= before;
        self.known.push(Writer { number, baseline: before.max(total), is_uncounted, pushed_at });
        self.known.sort_by_key(|writer| (writer.pushed_at, writer.number));
        self.forget(usize::from(self.known.len() as u64 > LIMITS.baselines));
        (total.saturating_sub(before).into(), is_uncounted || total < before)
    }

    /// Forgets the writers whose retention has ended.
    pub(super) fn expire(&mut self, until: UnixNanos) {
        let idle_since = until.minus(LIMITS.retention).0;
        self.forget(self.known.partition_point(|writer| writer.pushed_at <= idle_since));
    }

    fn forget(&mut self, count: usize) {
        self.forgotten.extend(self.known.drain(..count));
    }
}
