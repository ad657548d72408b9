//! What a trace shows of one change on its way to the log.
//!
//! Attempts come every few milliseconds while a leader is gone, so those that go the same way share a span.

use crate::group::Outcome;
use crate::raft::error::Unavailable;
use crate::raft::leader::view::Leader;
use crate::telemetry::redact::without_values;
use crate::telemetry::trace::{Context, Span};

use super::waiting::Applied;

/// The spans of one change; by default none.
#[derive(Default)]
pub(super) struct Trail(Option<Box<Spans>>);

struct Spans {
    whole: Span,
    way: Way,
    step: Span,
    attempts: u32,
    /// Why the last attempt of this step decided nothing.
    setback: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    Queue,
    OwnLog,
    To(u64),
    NoLeader,
}

impl Trail {
    /// Begins with the wait for a batch.
    pub(super) fn below(whole: &Span) -> Trail {
        Trail(whole.is_recorded().then(|| {
            let (whole, step) = (whole.clone(), whole.context().child("wait for batch"));
            Box::new(Spans { whole, way: Way::Queue, step, attempts: 0, setback: None })
        }))
    }

    /// An attempt begins.
    pub(super) fn heads_for(&mut self, leader: &Leader) {
        let Some(spans) = &mut self.0 else { return };
        let way = match leader {
            Leader::Here(_) => Way::OwnLog,
            Leader::At(peer) => Way::To(peer.id()),
            Leader::Unknown => Way::NoLeader,
        };
        if way != spans.way {
            spans.end_step();
            spans.way = way;
            match leader {
                Leader::Here(_) => {}
                Leader::At(peer) => {
                    spans.step = spans.whole.context().calling("forward to leader", "Propose");
                    peer.member().describe(&spans.step);
                }
                Leader::Unknown => spans.step = spans.whole.context().child("wait for leader"),
            }
        }
        spans.attempts += 1;
        spans.setback = None;
    }

    /// The attempt has decided nothing.
    pub(super) fn set_back(&mut self, why: &str) {
        if let Some(spans) = &mut self.0 {
            spans.setback = Some(why.to_owned());
        }
    }

    /// What the leader is to continue.
    pub(super) fn step(&self) -> Option<&Context> {
        self.0.as_ref().map(|spans| spans.step.context())
    }

    /// The span of the whole change.
    pub(super) fn whole(&self) -> Option<&Span> {
        self.0.as_ref().map(|spans| &spans.whole)
    }
}

impl Spans {
    fn end_step(&mut self) {
        let (step, attempts) = (std::mem::take(&mut self.step), std::mem::take(&mut self.attempts));
        if let Way::To(_) = self.way {
            step.number("quorumgate.attempts", attempts);
            if let Some(why) = &self.setback {
                step.fail(why);
            }
        }
    }
}

impl Drop for Spans {
    fn drop(&mut self) {
        self.end_step();
    }
}

/// The span of a log entry: a child of the first change in it that is traced, linked with each both ways.
pub(super) struct BatchSpan<'a> {
    pub(super) span: Span,
    changes: Vec<&'a Span>,
    /// Why it has failed, should it end now.
    pub(super) failure: Option<&'static str>,
}

impl<'a> BatchSpan<'a> {
    pub(super) fn of(trails: impl Iterator<Item = &'a Trail>) -> BatchSpan<'a> {
        let changes: Vec<_> = trails.filter_map(Trail::whole).collect();
        let span = changes.first().map(|first| first.context().child("batch")).unwrap_or_default();
        BatchSpan { span, changes, failure: Some("not committed while this replica led") }
    }

    /// It has not become an entry.
    pub(super) fn discard(mut self) {
        std::mem::take(&mut self.span).discard();
    }
}

impl Drop for BatchSpan<'_> {
    fn drop(&mut self) {
        if let Some(why) = self.failure {
            self.span.fail(why);
        }
        for change in &self.changes {
            self.span.link(change.context());
            change.link(self.span.context());
        }
    }
}

/// Says how a change has ended.
pub(super) fn conclude(whole: &Span, result: &Result<Applied, Unavailable>) {
    match result {
        Ok(Applied { outcome, index, term }) => {
            whole.at(*index, *term);
            if let Outcome::Rejected(why) | Outcome::OverLimit(why) = outcome
                && whole.is_recorded()
            {
                whole.fail(without_values(why));
            }
        }
        Err(unavailable) => whole.fail(unavailable),
    }
}
