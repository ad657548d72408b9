//! Keys of shared span attributes that OpenTelemetry's semantic conventions do not define.

/// The labels of a grouping key.
pub(crate) const GROUP: &str = "quorumgate.group";
/// The number of series pushed or scraped.
pub(crate) const SERIES: &str = "quorumgate.series";
/// The size in bytes of the data that the span processes.
pub(crate) const BYTES: &str = "quorumgate.bytes";
/// An index in the Raft log.
pub(crate) const INDEX: &str = "quorumgate.log.index";
/// A Raft term.
pub(crate) const TERM: &str = "quorumgate.term";
/// The name of the peer replica.
pub(crate) const PEER: &str = "quorumgate.peer";
/// The outcome of the operation, in one word.
pub(crate) const OUTCOME: &str = "quorumgate.outcome";
