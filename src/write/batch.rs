//! Collects queued changes up to the size of one log entry.

use tokio::sync::mpsc;

use super::pending::PendingChange;
use crate::group::change::Mutation;
use crate::limits::{BATCH_BYTES_MAX, BATCH_MUTATIONS_MAX};

/// Changes that share a log entry and keep their order in it. Never empty.
pub(super) type Run = Vec<PendingChange>;

/// The changes of one log entry.
pub(super) struct Batch {
    pub(super) changes: Vec<PendingChange>,
    bytes: usize,
    /// The run that was dequeued but did not fit.
    pub(super) overflow: Option<Run>,
}

impl Batch {
    pub(super) fn new(first: Run) -> Batch {
        Batch { bytes: run_weight(&first), changes: first, overflow: None }
    }

    pub(super) fn is_full(&self) -> bool {
        self.overflow.is_some() || !fits(self.changes.len() + 1, self.bytes + 1)
    }

    /// How many of `parts` equal parts of a log entry this batch needs.
    pub(super) fn share(&self, parts: usize) -> usize {
        let by_count = (self.changes.len() * parts).div_ceil(BATCH_MUTATIONS_MAX);
        by_count.max((self.bytes * parts).div_ceil(BATCH_BYTES_MAX)).min(parts)
    }

    /// Adds queued changes up to the size of one log entry.
    pub(super) fn fill(&mut self, queue: &mut mpsc::Receiver<Run>) {
        while !self.is_full() {
            let Ok(next) = queue.try_recv() else { break };
            self.add(next);
        }
    }

    /// Waits until the batch has `count` changes or is full.
    pub(super) async fn gather(&mut self, queue: &mut mpsc::Receiver<Run>, count: usize) {
        while self.changes.len() < count && !self.is_full() {
            let Some(next) = queue.recv().await else { break };
            self.add(next);
            self.fill(queue);
        }
    }

    fn add(&mut self, run: Run) {
        self.bytes += run_weight(&run);
        if fits(self.changes.len() + run.len(), self.bytes) {
            self.changes.extend(run);
        } else {
            self.overflow = Some(run);
        }
    }
}

/// Splits mutations into the fewest consecutive parts that each fit into a log entry.
pub(super) fn split_into_runs(mutations: Vec<Mutation>) -> Vec<Vec<Mutation>> {
    let mut runs = Vec::<Vec<Mutation>>::new();
    let mut bytes = 0;
    for mutation in mutations {
        let more = weight(&mutation);
        if let Some(run) = runs.last_mut().filter(|run| fits(run.len() + 1, bytes + more)) {
            run.push(mutation);
            bytes += more;
        } else {
            runs.push(vec![mutation]);
            bytes = more;
        }
    }
    runs
}

fn fits(mutations: usize, bytes: usize) -> bool {
    mutations <= BATCH_MUTATIONS_MAX && bytes <= BATCH_BYTES_MAX
}

fn run_weight(run: &[PendingChange]) -> usize {
    run.iter().map(|pending| weight(&pending.mutation)).sum()
}

/// How much of a batch a change takes. Small changes must not wait for a deletion by selector.
fn weight(mutation: &Mutation) -> usize {
    if mutation.change.has_selectors() { BATCH_BYTES_MAX } else { mutation.encoded_len() }
}
