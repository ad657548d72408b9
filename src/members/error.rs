//! The error of a membership change, and its wire form.

use crate::pb::v1;

/// Why a membership change was not made.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum MembershipError {
    /// The change is invalid or unsafe; a retry will not help.
    #[error("{0}")]
    Permanent(String),
    /// The change may succeed later, or on another replica.
    #[error("{0}")]
    Retryable(String),
    /// A fault may have been injected, so a retry could cause a second one.
    #[error("{0}")]
    Unconfirmed(String),
}

/// Decodes the leader's response; `None`: the change was made.
pub(super) fn error_from_pb(response: v1::ChangeMembersResponse) -> Option<MembershipError> {
    match (response.refused, response.retry) {
        (refused, _) if refused.is_empty() => None,
        (refused, _) if response.unconfirmed => Some(MembershipError::Unconfirmed(refused)),
        (refused, true) => Some(MembershipError::Retryable(refused)),
        (refused, false) => Some(MembershipError::Permanent(refused)),
    }
}

/// Encodes the result of a change for the caller.
pub(crate) fn response(result: Result<(), MembershipError>) -> v1::ChangeMembersResponse {
    v1::ChangeMembersResponse {
        retry: matches!(result, Err(MembershipError::Retryable(_))),
        unconfirmed: matches!(result, Err(MembershipError::Unconfirmed(_))),
        refused: result.err().map(|why| why.to_string()).unwrap_or_default(),
    }
}
