//! A history indexed for the checkers: writes by group, reads by log index, writers by value.

use std::collections::{BTreeMap, BTreeSet};

use super::{Evidence, OperatorLog};
use crate::history::{
    self, Action, Cells, Group, History, LogPosition, Op, Request, ScrapeContents, ScrapedGroup,
};

/// A scrape that succeeded.
#[derive(Debug, Clone, Copy)]
pub(super) struct Read<'a> {
    pub(super) op: &'a Op,
    pub(super) stamp: &'a LogPosition,
    pub(super) scraped: &'a ScrapeContents,
}

impl<'a> Read<'a> {
    pub(super) fn shown(&self, group: &str) -> Option<&'a ScrapedGroup> {
        self.scraped.groups.get(group)
    }

    /// The group's state in this scrape, as the model represents it.
    pub(super) fn state(&self, group: &str) -> Option<&'a Cells> {
        self.shown(group).map(|shown| &shown.cells)
    }
}

/// The input of every checker.
pub(super) struct Case<'a> {
    pub(super) history: &'a History,
    pub(super) evidence: &'a Evidence,
    /// All write requests, in invocation order.
    pub(super) requests: Vec<Request<'a>>,
    /// All successful scrapes, by log index, then by invocation.
    pub(super) reads: Vec<Read<'a>>,
    by_group: BTreeMap<&'a Group, Vec<usize>>,
    wipes: Vec<usize>,
    writers: BTreeMap<u64, usize>,
    first_reads: BTreeMap<u64, FirstRead>,
}

/// When a value was first read.
#[derive(Debug, Clone, Copy)]
pub(super) struct FirstRead {
    /// The lowest index of a read that shows it.
    pub(super) index: u64,
    /// The earliest completion time of a read that shows it.
    pub(super) returned: u64,
}

impl<'a> Case<'a> {
    pub(super) fn new(history: &'a History, evidence: &'a Evidence) -> Case<'a> {
        let requests = history::requests(history);
        let mut by_group: BTreeMap<&Group, Vec<usize>> = BTreeMap::new();
        let (mut wipes, mut writers) = (Vec::new(), BTreeMap::new());
        for (at, request) in requests.iter().enumerate() {
            let action: &'a Action = &request.op.action;
            match action.group() {
                Some(group) => by_group.entry(group).or_default().push(at),
                None => wipes.push(at),
            }
            for cell in action.cells().into_iter().flat_map(BTreeMap::values) {
                writers.insert(cell.value, at);
            }
        }
        let mut reads: Vec<Read<'a>> = history
            .ops
            .iter()
            .filter_map(|op| op.read().map(|(stamp, scraped)| Read { op, stamp, scraped }))
            .collect();
        reads.sort_by_key(|read| (read.stamp.index, read.op.called, read.op.id));
        let first_reads = first_reads(&reads);
        Case { history, evidence, requests, reads, by_group, wipes, writers, first_reads }
    }

    /// When any value that the request pushed was first read.
    pub(super) fn first_read(&self, request: &Request<'_>) -> Option<FirstRead> {
        let cells = request.op.action.cells()?;
        let all = cells.values().filter_map(|cell| self.first_reads.get(&cell.value).copied());
        all.reduce(FirstRead::min)
    }

    /// Describes an operation on a group that no order explains.
    pub(super) fn describe_violation(&self, group: &Group, id: u64) -> String {
        let op = self.history.ops.iter().find(|op| op.id == id);
        let shown = match op.and_then(Op::read) {
            Some((_, scraped)) => match scraped.groups.get(group) {
                Some(shown) => format!(", which shows {{{}}}", history::values(&shown.cells)),
                None => ", which does not show it".to_owned(),
            },
            None => String::new(),
        };
        let name = op.map(Op::name).unwrap_or_default();
        format!("group {group}: no order of the writes explains {name}{shown}")
    }

    /// Whether an acknowledged write must survive to the end, unless another write replaces it.
    pub(super) fn must_survive(&self, request: &Request<'_>) -> bool {
        let operator_log = self.evidence.operator_log.as_ref();
        operator_log.is_none_or(|operator_log| {
            operator_log.must_survive(request, &self.evidence.status_samples)
        })
    }

    /// The latest time at which a write can have taken effect. A retried request may have taken
    /// effect once in each of several clusters.
    pub(super) fn done_by(&self, request: &Request<'_>) -> u64 {
        let founded = self.evidence.operator_log.as_ref().is_some_and(OperatorLog::may_have_split);
        if founded && request.attempts > 1 { u64::MAX } else { request.returned }
    }

    /// Whether there was only ever one cluster, and all its acknowledged writes must survive.
    pub(super) fn is_single_lineage(&self) -> bool {
        let Some(operator_log) = &self.evidence.operator_log else { return true };
        let mut changed = self.requests.iter().filter(|request| request.index().is_some());
        !operator_log.may_have_split() && changed.all(|request| self.must_survive(request))
    }

    /// Every group that was written or read.
    pub(super) fn groups(&self) -> BTreeSet<&'a Group> {
        let seen = self.reads.iter().flat_map(|read| read.scraped.groups.keys());
        self.by_group.keys().copied().chain(seen).collect()
    }

    /// The requests that may have changed a group, in invocation order.
    pub(super) fn writes(&self, group: &Group) -> Vec<&Request<'a>> {
        let own = self.by_group.get(group).into_iter().flatten();
        let mut all: Vec<usize> = own.chain(&self.wipes).copied().collect();
        all.sort_unstable();
        let all = all.into_iter().filter_map(|at| self.requests.get(at));
        all.filter(|request| request.may_have_applied()).collect()
    }

    /// The request that pushed a value.
    pub(super) fn writer(&self, value: u64) -> Option<&Request<'a>> {
        self.writers.get(&value).and_then(|at| self.requests.get(*at))
    }

    /// The final reads, made at each replica after the workload.
    pub(super) fn final_reads(&self) -> impl Iterator<Item = &Read<'a>> {
        self.reads.iter().filter(|read| read.op.last)
    }

    /// Converts a history timestamp to Unix seconds on the clients' clock.
    #[expect(clippy::cast_precision_loss, reason = "microseconds are enough")]
    pub(super) fn wall(&self, ns: u64) -> f64 {
        (self.history.started.saturating_add(ns)) as f64 / 1e9
    }
}

impl FirstRead {
    fn min(self, other: FirstRead) -> FirstRead {
        let (index, returned) = (self.index.min(other.index), self.returned.min(other.returned));
        FirstRead { index, returned }
    }
}

fn first_reads(reads: &[Read<'_>]) -> BTreeMap<u64, FirstRead> {
    let mut all: BTreeMap<u64, FirstRead> = BTreeMap::new();
    for read in reads {
        let new = FirstRead { index: read.stamp.index, returned: read.op.returned };
        for cell in read.scraped.groups.values().flat_map(|shown| shown.cells.values()) {
            all.entry(cell.value).and_modify(|old| *old = old.min(new)).or_insert(new);
        }
    }
    all
}
