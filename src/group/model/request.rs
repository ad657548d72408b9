//! The id and the outcome of a client request.

/// Names one request of a client, the same at every retry, so that it takes effect at most once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RequestId(pub [u8; 16]);

/// The request id in these bytes.
pub(crate) fn decode_request_id(bytes: &[u8]) -> Option<RequestId> {
    bytes.try_into().ok().map(RequestId)
}

/// What became of a mutation. The same on every replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It took effect.
    Applied,
    /// The push contradicts itself or what is stored. Only the group's failure time was touched.
    Rejected(String),
    /// The push would exceed a limit on the whole state. Nothing was touched.
    OverLimit(String),
}

/// The reason with which an import is rejected because its group exists. Replicas store and exchange
/// it, so it never changes.
pub const GROUP_EXISTS: &str = "group_exists";

impl Outcome {
    /// Whether an import was rejected because its group exists. The log format fixes the text.
    pub(crate) fn is_group_exists(&self) -> bool {
        matches!(self, Outcome::Rejected(reason) if reason == GROUP_EXISTS)
    }
}
