//! The trace spans of a change on its way to the log.
//!
//! Without a leader, retries come every few milliseconds, so attempts with the same target share a span.

use super::attempt::Applied;
use crate::group::Outcome;
use crate::raft::{Leader, Unavailable};
use crate::telemetry::redact::without_values;
use crate::telemetry::trace::{Context, Span};

/// The spans of one change; empty by default, and if the change is not traced.
#[derive(Default)]
pub(super) struct ChangeTrace(Option<Box<Spans>>);

struct Spans {
    root: Span,
    target: Target,
    step: Span,
    attempts: u32,
    /// Why the last attempt of this step failed.
    last_error: Option<String>,
}

/// Where the change is in the current step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Target {
    Queue,
    LocalLog,
    RemoteLeader(u64),
    NoLeader,
}

impl ChangeTrace {
    /// Starts with a "wait for batch" span below `root`.
    pub(super) fn child_of(root: &Span) -> ChangeTrace {
        ChangeTrace(root.is_recorded().then(|| {
            let (root, step) = (root.clone(), root.context().child("wait for batch"));
            Box::new(Spans { root, target: Target::Queue, step, attempts: 0, last_error: None })
        }))
    }

    /// Records the start of an attempt through `leader`.
    pub(super) fn start_attempt(&mut self, leader: &Leader) {
        let Some(spans) = &mut self.0 else { return };
        let target = match leader {
            Leader::Local(_) => Target::LocalLog,
            Leader::Remote(peer) => Target::RemoteLeader(peer.id),
            Leader::Unknown => Target::NoLeader,
        };
        if target != spans.target {
            spans.end_step();
            spans.target = target;
            match leader {
                Leader::Local(_) => {}
                Leader::Remote(peer) => {
                    spans.step = spans.root.context().rpc_client("forward to leader", "Propose");
                    peer.member.describe(&spans.step);
                }
                Leader::Unknown => spans.step = spans.root.context().child("wait for leader"),
            }
        }
        spans.attempts += 1;
        spans.last_error = None;
    }

    /// Records why the attempt ended undecided.
    pub(super) fn record_error(&mut self, why: &str) {
        if let Some(spans) = &mut self.0 {
            spans.last_error = Some(why.to_owned());
        }
    }

    /// The context of the current step, which the leader continues.
    pub(super) fn step(&self) -> Option<&Context> {
        self.0.as_ref().map(|spans| spans.step.context())
    }

    /// The span of the entire change.
    pub(super) fn root(&self) -> Option<&Span> {
        self.0.as_ref().map(|spans| &spans.root)
    }
}

impl Spans {
    fn end_step(&mut self) {
        let step = std::mem::take(&mut self.step);
        let attempts = std::mem::take(&mut self.attempts);
        if let Target::RemoteLeader(_) = self.target {
            step.set_number("quorumgate.attempts", attempts);
            if let Some(why) = &self.last_error {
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

/// The span of a log entry: a child of its first traced change, and linked both ways with each of them.
pub(super) struct BatchSpan<'a> {
    pub(super) span: Span,
    changes: Vec<&'a Span>,
    /// The error that the span records if it is dropped now.
    pub(super) failure: Option<&'static str>,
}

impl<'a> BatchSpan<'a> {
    pub(super) fn new(traces: impl Iterator<Item = &'a ChangeTrace>) -> BatchSpan<'a> {
        let changes: Vec<_> = traces.filter_map(ChangeTrace::root).collect();
        let span = changes.first().map(|first| first.context().child("batch")).unwrap_or_default();
        BatchSpan { span, changes, failure: Some("not committed while this replica led") }
    }

    /// Drops the span unrecorded, because the batch never became a log entry.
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

/// Records the result of a change on its span.
pub(super) fn record_result(root: &Span, result: &Result<Applied, Unavailable>) {
    match result {
        Ok(Applied { outcome, index, term, .. }) => {
            root.set_log_id(*index, *term);
            if let Outcome::Rejected(why) | Outcome::OverLimit(why) = outcome
                && root.is_recorded()
            {
                root.fail(without_values(why));
            }
        }
        Err(unavailable) => root.fail(unavailable),
    }
}
