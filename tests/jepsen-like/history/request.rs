//! Merges write operations with the same `Idempotency-Key` into one request.

use std::collections::BTreeMap;

use super::{Action, History, Op, Outcome};

/// The combined outcome of all attempts at a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestOutcome {
    /// It took effect at this log index, or earlier if a response was lost.
    Ok { index: u64 },
    /// It may have taken effect, or may yet.
    Unknown,
    /// It had no effect.
    Rejected,
}

/// A write request with all its attempts.
#[derive(Debug, Clone)]
pub(crate) struct Request<'a> {
    /// The first attempt.
    pub(crate) op: &'a Op,
    pub(crate) attempts: u32,
    /// When the first attempt was sent.
    pub(crate) called: u64,
    /// When the first successful attempt completed; `u64::MAX` if none did.
    pub(crate) returned: u64,
    pub(crate) outcome: RequestOutcome,
}

impl Request<'_> {
    pub(crate) fn action(&self) -> &Action {
        &self.op.action
    }

    /// Whether the request may have taken effect.
    pub(crate) fn may_have_applied(&self) -> bool {
        self.outcome != RequestOutcome::Rejected
    }

    /// The lowest log index of a successful attempt.
    pub(crate) fn index(&self) -> Option<u64> {
        match self.outcome {
            RequestOutcome::Ok { index } => Some(index),
            RequestOutcome::Unknown | RequestOutcome::Rejected => None,
        }
    }
}

/// All write requests but the additions, in the order of their first invocation.
pub(crate) fn requests(history: &History) -> Vec<Request<'_>> {
    merge_attempts(&history.ops)
}

/// The write requests of these operations, in the order of their first invocation.
pub(crate) fn merge_attempts(ops: &[Op]) -> Vec<Request<'_>> {
    let mut all: Vec<Request<'_>> = Vec::new();
    let mut by_key: BTreeMap<&str, usize> = BTreeMap::new();
    let mut ops: Vec<&Op> = ops.iter().filter(|op| op.action != Action::Scrape).collect();
    ops.sort_by_key(|op| (op.called, op.id));
    for op in ops {
        let attempt = single(op);
        let known = op.key.as_deref().and_then(|key| by_key.get(key)).copied();
        if let Some(request) = known.and_then(|at| all.get_mut(at)) {
            merge(request, &attempt);
            continue;
        }
        if let Some(key) = op.key.as_deref() {
            by_key.insert(key, all.len());
        }
        all.push(attempt);
    }
    all
}

fn single(op: &Op) -> Request<'_> {
    let (returned, outcome) = match &op.outcome {
        Outcome::Ok(stamp) => (op.returned, RequestOutcome::Ok { index: stamp.index }),
        Outcome::Rejected(_) => (u64::MAX, RequestOutcome::Rejected),
        Outcome::Unknown(_) => (u64::MAX, RequestOutcome::Unknown),
    };
    Request { op, attempts: 1, called: op.called, returned, outcome }
}

/// Adds a retry to a request, which takes effect once, at the lowest reported index.
fn merge(request: &mut Request<'_>, attempt: &Request<'_>) {
    request.attempts += 1;
    request.called = request.called.min(attempt.called);
    request.returned = request.returned.min(attempt.returned);
    request.outcome = match (request.outcome, attempt.outcome) {
        (RequestOutcome::Ok { index: a }, RequestOutcome::Ok { index: b }) => {
            RequestOutcome::Ok { index: a.min(b) }
        }
        (ok @ RequestOutcome::Ok { .. }, _) | (_, ok @ RequestOutcome::Ok { .. }) => ok,
        (RequestOutcome::Rejected, RequestOutcome::Rejected) => RequestOutcome::Rejected,
        _ => RequestOutcome::Unknown,
    };
}
