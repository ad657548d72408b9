//! One change that is to be committed, from its arrival to its outcome.

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::group::{Mutation, Outcome};
use crate::raft::error::Unavailable;

use super::trail::Trail;

/// How one change ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Applied {
    /// What the state machine made of it.
    pub(crate) outcome: Outcome,
    /// The log index at which it was applied.
    pub(crate) index: u64,
    /// The term of the leader that proposed it.
    pub(crate) term: u64,
}

/// A change on its way to the log, and whoever waits for its end.
pub(super) struct Waiting {
    pub(super) mutation: Mutation,
    pub(super) deadline: Instant,
    /// Whether another replica sent it, which looks for the leader itself.
    pub(super) forwarded: bool,
    /// Whether an attempt may have been committed without our knowledge.
    pub(super) proposed: bool,
    pub(super) trail: Trail,
    pub(super) reply: oneshot::Sender<Result<Applied, Unavailable>>,
}

impl Waiting {
    fn answer(self, result: Result<Applied, Unavailable>) {
        // First, so that its steps end before the request does.
        drop(self.trail);
        // The client may have gone away; the change is committed all the same.
        let _ignored = self.reply.send(result);
    }

    /// Ends with what an attempt decided. A refusal of this attempt says nothing of those before.
    pub(super) fn decide(self, result: Result<Applied, Unavailable>) {
        match result {
            Err(refusal) if self.proposed => self.give_up(&refusal.to_string()),
            result => self.answer(result),
        }
    }

    /// Ends without a result.
    pub(super) fn give_up(self, detail: &str) {
        let unavailable = if self.proposed {
            Unavailable::Timeout(detail.to_owned())
        } else {
            Unavailable::NoQuorum(detail.to_owned())
        };
        self.answer(Err(unavailable));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::{Change, RequestId};

    #[test]
    fn a_refusal_after_an_attempt_that_may_count_is_no_refusal() {
        let full = Unavailable::DiskFull { free: 1, needed: 2 };
        for proposed in [false, true] {
            let (reply, mut answer) = oneshot::channel();
            let mutation = Mutation { id: RequestId([0; 16]), change: Change::Wipe };
            let deadline = Instant::now();
            let waiting = Waiting {
                mutation,
                deadline,
                forwarded: false,
                proposed,
                trail: Trail::default(),
                reply,
            };
            waiting.decide(Err(full.clone()));
            let answer = answer.try_recv().unwrap().unwrap_err();
            assert_eq!(matches!(answer, Unavailable::Timeout(_)), proposed, "{answer}");
        }
    }
}
