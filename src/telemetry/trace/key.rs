//! Names of the attributes that several spans have and OpenTelemetry's conventions do not.

/// The labels of a grouping key.
pub(crate) const GROUP: &str = "quorumgate.group";
/// Series pushed or shown.
pub(crate) const SERIES: &str = "quorumgate.series";
/// The size of what the span works on.
pub(crate) const BYTES: &str = "quorumgate.bytes";
/// An index in the Raft log.
pub(crate) const INDEX: &str = "quorumgate.log.index";
/// A term of Raft.
pub(crate) const TERM: &str = "quorumgate.term";
/// The name of the other replica.
pub(crate) const PEER: &str = "quorumgate.peer";
/// How it ended, in one word.
pub(crate) const OUTCOME: &str = "quorumgate.outcome";
