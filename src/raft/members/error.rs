//! The error of a membership change, and its wire form.

use crate::pb::internal::v1;

/// Why a membership change was not made.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum MembershipError {
    /// The change is invalid or unsafe; a retry will not help.
    #[error("{0}")]
    Permanent(String),
    /// The change may succeed later, or on another replica.
    #[error("{0}")]
    Retryable(String),
}

/// Decodes the leader's response; `None`: the change was made.
pub(super) fn error_from_pb(response: v1::ChangeMembersResponse) -> Option<MembershipError> {
    match (response.refused, response.retry) {
        (refused, _) if refused.is_empty() => None,
        (refused, true) => Some(MembershipError::Retryable(refused)),
        (refused, false) => Some(MembershipError::Permanent(refused)),
    }
}

/// Encodes the result of a change for the caller.
pub(in crate::raft) fn response(result: Result<(), MembershipError>) -> v1::ChangeMembersResponse {
    let (refused, retry) = match result {
        Ok(()) => (String::new(), false),
        Err(MembershipError::Retryable(why)) => (why, true),
        Err(MembershipError::Permanent(why)) => (why, false),
    };
    v1::ChangeMembersResponse { refused, retry }
}
