//! The result of one attempt to commit a batch, and its wire form for forwarded proposals.

use crate::group::{Outcome, Remark};
use crate::pb::v1::applied::Outcome as PbOutcome;
use crate::pb::v1::proposed::Result as Pb;
use crate::pb::v1::unavailable::Kind;
use crate::pb::v1::{self, ProposeReply};
use crate::raft::Unavailable;

/// The result of a committed and applied change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Applied {
    /// The state machine's verdict.
    pub(crate) outcome: Outcome,
    /// The log index at which it was applied.
    pub(crate) index: u64,
    /// The term of the leader that proposed it.
    pub(crate) term: u64,
    /// Whether it changed nothing, because an earlier request with its id had been applied.
    pub(crate) repeat: bool,
    /// What the client must know about single series, although the outcome is a success.
    pub(crate) remarks: Vec<Remark>,
}

/// The result of an attempt for one mutation.
#[derive(Clone)]
pub(super) enum MutationResult {
    Decided(Result<Applied, Unavailable>),
    /// Undecided: retry with the same request id.
    Retry {
        /// Whether the attempt may have been committed nevertheless.
        proposed: bool,
    },
}

/// The result of an attempt for a batch.
pub(super) struct Attempt {
    /// One for each mutation.
    pub(super) results: Vec<MutationResult>,
    /// Why some mutations need a retry. Clients may see it, so it is short.
    pub(super) detail: String,
}

impl Attempt {
    pub(super) fn retry(count: usize, proposed: bool, detail: impl Into<String>) -> Attempt {
        Attempt { results: vec![MutationResult::Retry { proposed }; count], detail: detail.into() }
    }

    /// An attempt in which no mutation needs a retry.
    pub(super) fn decided(results: Vec<MutationResult>) -> Attempt {
        Attempt { results, detail: String::new() }
    }

    /// Decodes the leader's response to a forwarded batch.
    pub(super) fn from_pb(ProposeReply { results, repeats }: ProposeReply) -> Attempt {
        let mut detail = String::new();
        let decode = |(at, one)| result_from_pb(one, repeats.contains(&at), &mut detail);
        let results = (0..).zip(results).map(decode).collect();
        Attempt { results, detail }
    }
}

fn result_from_pb(proposed: v1::Proposed, repeat: bool, detail: &mut String) -> MutationResult {
    match proposed.result {
        Some(Pb::Applied(v1::Applied { index, term, outcome: Some(outcome), remarks })) => {
            let outcome = match outcome {
                PbOutcome::Done(_) => Outcome::Applied,
                PbOutcome::Rejected(reason) => Outcome::Rejected(reason),
                PbOutcome::OverLimit(reason) => Outcome::OverLimit(reason),
            };
            MutationResult::Decided(Ok(Applied { outcome, index, term, repeat, remarks }))
        }
        Some(Pb::Unavailable(why)) => match why.kind() {
            Kind::DiskFull => MutationResult::Decided(Err(Unavailable::DiskFull {
                free: why.free_bytes,
                needed: why.needed_bytes,
            })),
            Kind::NotUpgraded => MutationResult::Decided(Err(Unavailable::NotUpgraded(why.detail))),
            Kind::Busy => MutationResult::Decided(Err(Unavailable::Busy(why.detail))),
            kind => {
                *detail = why.detail;
                MutationResult::Retry { proposed: kind == Kind::Unknown }
            }
        },
        Some(Pb::Applied(_)) | None => MutationResult::Retry { proposed: true },
    }
}

/// Encodes the leader's results for a forwarded batch.
pub(crate) fn results_to_pb(results: Vec<Result<Applied, Unavailable>>) -> ProposeReply {
    let repeats =
        (0..).zip(&results).filter(|(_, result)| result.as_ref().is_ok_and(|it| it.repeat));
    let repeats = repeats.map(|(at, _)| at).collect();
    ProposeReply { results: results.into_iter().map(result_to_pb).collect(), repeats }
}

fn result_to_pb(result: Result<Applied, Unavailable>) -> v1::Proposed {
    let unavailable = |kind: Kind, detail, (free_bytes, needed_bytes)| {
        Pb::Unavailable(v1::Unavailable { kind: kind.into(), detail, free_bytes, needed_bytes })
    };
    let result = match result {
        Ok(Applied { outcome, index, term, remarks, .. }) => {
            let outcome = Some(match outcome {
                Outcome::Applied => PbOutcome::Done(true),
                Outcome::Rejected(reason) => PbOutcome::Rejected(reason),
                Outcome::OverLimit(reason) => PbOutcome::OverLimit(reason),
            });
            Pb::Applied(v1::Applied { index, term, outcome, remarks })
        }
        Err(Unavailable::NotUpgraded(why)) => unavailable(Kind::NotUpgraded, why, (0, 0)),
        Err(Unavailable::Busy(why)) => unavailable(Kind::Busy, why, (0, 0)),
        Err(err @ Unavailable::DiskFull { free, needed }) => {
            unavailable(Kind::DiskFull, err.cause(), (free, needed))
        }
        Err(err @ (Unavailable::Timeout(_) | Unavailable::Fatal(_))) => {
            unavailable(Kind::Unknown, err.cause(), (0, 0))
        }
        Err(err) => unavailable(Kind::NotProposed, err.cause(), (0, 0)),
    };
    v1::Proposed { result: Some(result) }
}
