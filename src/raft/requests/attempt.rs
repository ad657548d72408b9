//! What one attempt to commit a batch came to, and the form in which a leader tells another replica.

use crate::group::Outcome;
use crate::pb::v1;
use crate::pb::v1::unavailable::Kind;
use crate::raft::error::Unavailable;

use super::waiting::Applied;

/// What an attempt made of one mutation.
pub(super) enum Fate {
    Decided(Result<Applied, Unavailable>),
    /// Not decided: it is tried again, with the same request id.
    Again {
        /// Whether it may be committed all the same.
        proposed: bool,
    },
}

/// What an attempt made of a batch.
pub(super) struct Attempt {
    /// One for each mutation.
    pub(super) fates: Vec<Fate>,
    /// Why some are to be tried again.
    pub(super) detail: String,
}

impl Attempt {
    pub(super) fn again(count: usize, proposed: bool, detail: impl Into<String>) -> Attempt {
        let fates = std::iter::repeat_with(|| Fate::Again { proposed }).take(count).collect();
        Attempt { fates, detail: detail.into() }
    }

    pub(super) fn failed(count: usize, unavailable: &Unavailable) -> Attempt {
        let fate = || Fate::Decided(Err(unavailable.clone()));
        let fates = std::iter::repeat_with(fate).take(count).collect();
        Attempt { fates, detail: String::new() }
    }

    /// What the leader made of a batch, as it tells.
    pub(super) fn from_pb(results: Vec<v1::Proposed>) -> Attempt {
        let mut detail = String::new();
        let fates = results.into_iter().map(|one| fate_from_pb(one, &mut detail)).collect();
        Attempt { fates, detail }
    }
}

fn fate_from_pb(proposed: v1::Proposed, detail: &mut String) -> Fate {
    use v1::proposed::Result as Pb;
    match proposed.result {
        Some(Pb::Applied(applied)) => match applied_from_pb(applied) {
            Some(applied) => Fate::Decided(Ok(applied)),
            None => Fate::Again { proposed: true },
        },
        Some(Pb::Unavailable(why)) => match why.kind() {
            Kind::DiskFull => Fate::Decided(Err(Unavailable::DiskFull {
                free: why.free_bytes,
                needed: why.needed_bytes,
            })),
            Kind::NotUpgraded => Fate::Decided(Err(Unavailable::NotUpgraded(why.detail))),
            kind => {
                *detail = why.detail;
                Fate::Again { proposed: kind == Kind::Unknown }
            }
        },
        None => Fate::Again { proposed: true },
    }
}

/// The other direction of the same: what the leader tells of one mutation.
pub(in crate::raft) fn result_to_pb(result: Result<Applied, Unavailable>) -> v1::Proposed {
    use v1::proposed::Result as Pb;
    let result = match result {
        Ok(applied) => Pb::Applied(applied_to_pb(applied)),
        Err(unavailable) => {
            let (kind, (free_bytes, needed_bytes)) = match unavailable {
                Unavailable::Timeout(_) | Unavailable::Fatal(_) => (Kind::Unknown, (0, 0)),
                Unavailable::NoQuorum(_)
                | Unavailable::ShuttingDown
                | Unavailable::Starting(_)
                | Unavailable::TooStale { .. } => (Kind::NotProposed, (0, 0)),
                Unavailable::NotUpgraded(_) => (Kind::NotUpgraded, (0, 0)),
                Unavailable::DiskFull { free, needed } => (Kind::DiskFull, (free, needed)),
            };
            let detail = match unavailable {
                Unavailable::NotUpgraded(why) => why,
                other => other.to_string(),
            };
            Pb::Unavailable(v1::Unavailable { kind: kind.into(), detail, free_bytes, needed_bytes })
        }
    };
    v1::Proposed { result: Some(result) }
}

fn applied_to_pb(applied: Applied) -> v1::Applied {
    use v1::applied::Outcome as Pb;
    let outcome = match applied.outcome {
        Outcome::Applied => Pb::Done(true),
        Outcome::Rejected(reason) => Pb::Rejected(reason),
        Outcome::OverLimit(reason) => Pb::OverLimit(reason),
    };
    v1::Applied { index: applied.index, term: applied.term, outcome: Some(outcome) }
}

fn applied_from_pb(pb: v1::Applied) -> Option<Applied> {
    use v1::applied::Outcome as Pb;
    let outcome = match pb.outcome? {
        Pb::Done(_) => Outcome::Applied,
        Pb::Rejected(reason) => Outcome::Rejected(reason),
        Pb::OverLimit(reason) => Outcome::OverLimit(reason),
    };
    Some(Applied { outcome, index: pb.index, term: pb.term })
}
