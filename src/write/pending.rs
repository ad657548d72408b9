//! A change that is waiting to be committed.

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::attempt::Applied;
use super::spans::ChangeTrace;
use crate::group::Outcome;
use crate::group::change::Mutation;
use crate::raft::Unavailable;

/// A change that is waiting to be committed, and the channel for its result.
pub(super) struct PendingChange {
    pub(super) mutation: Mutation,
    pub(super) deadline: Instant,
    /// Whether another replica forwarded it. That replica retries by itself.
    pub(super) forwarded: bool,
    /// Whether an earlier attempt may have been committed.
    pub(super) proposed: bool,
    pub(super) trace: ChangeTrace,
    pub(super) reply: oneshot::Sender<Result<Applied, Unavailable>>,
}

impl PendingChange {
    fn respond(self, result: Result<Applied, Unavailable>) {
        // First, so that its spans end before the request does.
        drop(self.trace);
        // The client may have gone away; the change is committed all the same.
        let _ignored = self.reply.send(result);
    }

    /// Replies with an attempt's result. If an earlier attempt may still commit, a failure becomes a
    /// timeout, unless the state machine remembers it and so gives that attempt the same outcome.
    pub(super) fn decide(self, result: Result<Applied, Unavailable>) {
        match result {
            Err(err) if self.proposed => self.give_up(&err.cause()),
            Ok(Applied { outcome: Outcome::OverLimit(why), .. }) if self.proposed => {
                self.give_up(&why);
            }
            // What it repeats may be its own earlier attempt.
            Ok(applied) if self.proposed => self.respond(Ok(Applied { repeat: false, ..applied })),
            result => self.respond(result),
        }
    }

    /// Replies with a timeout if the change may have been committed, and otherwise with no quorum.
    pub(super) fn give_up(self, detail: &str) {
        let error = if self.proposed { Unavailable::Timeout } else { Unavailable::NoQuorum };
        self.respond(Err(error(detail.to_owned())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::RequestId;

    /// The response to a change that is decided with `result`.
    fn respond(
        proposed: bool,
        result: Result<Applied, Unavailable>,
    ) -> Result<Applied, Unavailable> {
        let (reply, mut response) = oneshot::channel();
        let mutation = Mutation::new(RequestId([0; 16]), crate::group::change::Change::Wipe);
        let (deadline, trace) = (Instant::now(), ChangeTrace::default());
        PendingChange { mutation, deadline, forwarded: false, proposed, trace, reply }
            .decide(result);
        response.try_recv().unwrap()
    }

    #[test]
    fn an_internal_retry_is_not_a_repeat() {
        let repeated = Applied {
            outcome: Outcome::Applied,
            index: 2,
            term: 1,
            repeat: true,
            remarks: Vec::new(),
        };
        for proposed in [false, true] {
            assert_eq!(respond(proposed, Ok(repeated.clone())).unwrap().repeat, !proposed);
        }
    }

    #[test]
    fn after_a_possible_commit_only_a_remembered_rejection_is_definite() {
        for (outcome, proposed, is_unknown) in [
            (Outcome::OverLimit(String::new()), false, false),
            (Outcome::OverLimit(String::new()), true, true),
            (Outcome::Rejected(String::new()), true, false),
        ] {
            let applied =
                Applied { outcome, index: 2, term: 1, repeat: false, remarks: Vec::new() };
            let response = respond(proposed, Ok(applied));
            assert_eq!(
                matches!(response, Err(Unavailable::Timeout(_))),
                is_unknown,
                "{response:?}"
            );
        }
    }

    #[test]
    fn an_error_after_a_possible_commit_becomes_a_timeout() {
        let full = Unavailable::DiskFull { free: 1, needed: 2 };
        for proposed in [false, true] {
            let response = respond(proposed, Err(full.clone())).unwrap_err();
            assert_eq!(matches!(response, Unavailable::Timeout(_)), proposed, "{response}");
        }
    }
}
