//! The client side of the peer protocol, independent of the transport.
//!
//! Implemented by `grpc` over TCP, and by the tests' in-memory network, whose links can be cut.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;

use super::resolver::Resolver;
use crate::group::BatchFormat;
use crate::pb::links::{CheckRequest, CheckResponse};
use crate::pb::v1::{self, ProposeReply};

/// Selects one of the connections to a peer, so that urgent calls never queue behind large ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lane {
    /// Heartbeats, votes, read indexes, probes and membership changes.
    Control,
    /// Log entries and forwarded proposals.
    Log,
    /// Snapshots.
    Snapshot,
    /// Large link checks. A lost packet stalls its whole connection, so they share none.
    Check,
}

/// The sender, recipient and cluster of a call. A replica rejects calls addressed to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Route {
    /// The cluster id; all zeros if the sender has no cluster yet.
    pub(crate) cluster: [u8; 16],
    pub(crate) from: u64,
    /// The recipient's node id; 0: any node at that address.
    pub(crate) to: u64,
    /// The sender's incarnation, which orders the processes that have used its disk; 0: not given.
    pub(crate) incarnation: u64,
    /// The random id of the sender's process, as in `Identify`; 0: a tool.
    pub(crate) process: u64,
}

/// The addressing and timeout of a call.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call {
    pub(crate) route: Route,
    /// The call fails with [`CallError::Timeout`] after this long.
    pub(crate) timeout: Duration,
}

/// Why a call to a peer failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    /// No connection could be made; the call was not sent.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// Like `Unreachable`, but the connection was refused: no process listens at the address.
    #[error("unreachable: {0}")]
    NotListening(String),
    /// The connection broke; the peer may have acted.
    #[error("lost: {0}")]
    Lost(String),
    /// The peer did not respond in time; it may have acted.
    #[error("no response in time")]
    Timeout,
    /// The peer rejected the call without acting, for example because it was addressed to another node.
    #[error("rejected: {0}")]
    Refused(String),
    /// The other side cannot read the log formats that this version writes, so the call had no effect.
    #[error(
        "a version before 0.5.0 cannot run beside a version after it: if the cluster has migrated, \
         start the old replica with the new version; otherwise do a rolling upgrade to 0.5.0 first, \
         or take a backup, stop all replicas, and start them with the new version"
    )]
    OlderVersion,
    /// The peer failed, or its response is invalid.
    #[error("failed: {0}")]
    Failed(String),
}

impl CallError {
    pub(crate) fn failed(err: impl Display) -> CallError {
        CallError::Failed(err.to_string())
    }

    pub(crate) fn invalid(err: impl Display) -> CallError {
        CallError::Failed(format!("invalid request: {err}"))
    }

    /// Whether no connection could be made, so that the call was not sent.
    pub(crate) fn is_unreachable(&self) -> bool {
        matches!(self, CallError::Unreachable(_) | CallError::NotListening(_))
    }

    /// Describes the failure of the first `Identify` call on a connection. How a foreign service breaks
    /// off that call varies from attempt to attempt, so that detail is only logged.
    pub(crate) fn describe_first_call(&self) -> String {
        match self {
            CallError::Lost(_) | CallError::Failed(_) => {
                tracing::debug!(err = %self, "the address did not respond as a replica");
                "this address responds, but not as a replica (use the port of its \
                 --cluster.listen-address, not that of --web.listen-address)"
                    .to_owned()
            }
            _ => self.to_string(),
        }
    }
}

pub(crate) type ResponseFuture<T> = BoxFuture<'static, Result<T, CallError>>;
pub(crate) type RequestStream<T> = BoxStream<'static, T>;
pub(crate) type ResponseStream<T> = BoxStream<'static, Result<T, CallError>>;

/// Creates connections to peers.
pub(crate) trait Transport: Send + Sync + 'static {
    /// Returns a connection that is established lazily, and re-established whenever it is lost.
    fn connect(&self, address: &str, lane: Lane) -> Arc<dyn Peer>;

    /// The resolver that the connections use.
    fn resolver(&self) -> Resolver {
        Resolver::default()
    }

    /// How many round trips a new connection needs for its first response.
    fn first_round_trips(&self) -> u32 {
        2
    }
}

/// A connection to a peer.
pub(crate) trait Peer: Send + Sync {
    fn identify(
        &self,
        call: Call,
        request: v1::IdentifyRequest,
    ) -> ResponseFuture<v1::IdentifyResponse>;
    fn check_link(&self, call: Call, request: CheckRequest) -> ResponseFuture<CheckResponse>;

    fn vote(&self, call: Call, request: v1::VoteRequest) -> ResponseFuture<v1::VoteResponse>;
    /// The timeout applies only to opening the response stream.
    fn append(
        &self,
        call: Call,
        requests: RequestStream<v1::AppendRequest>,
    ) -> ResponseFuture<ResponseStream<v1::AppendResponse>>;
    fn install_snapshot(
        &self,
        call: Call,
        chunks: RequestStream<v1::SnapshotChunk>,
    ) -> ResponseFuture<v1::InstallSnapshotResponse>;
    fn transfer_leader(
        &self,
        call: Call,
        request: v1::TransferLeaderRequest,
    ) -> ResponseFuture<v1::TransferLeaderResponse>;
    fn propose(&self, call: Call, request: v1::ProposeRequest) -> ResponseFuture<ProposeReply>;
    fn read_index(
        &self,
        call: Call,
        request: v1::ReadIndexRequest,
    ) -> ResponseFuture<v1::ReadIndexResponse>;
    fn change_members(
        &self,
        call: Call,
        request: v1::ChangeMembersRequest,
    ) -> ResponseFuture<v1::ChangeMembersResponse>;
}

/// Rejects a replica that cannot read the log formats that this version writes.
pub(crate) fn check_version(peer: &v1::IdentifyResponse) -> Result<(), CallError> {
    let is_supported = peer.batch_format_max >= BatchFormat::OLDEST_WRITTEN.number();
    if is_supported { Ok(()) } else { Err(CallError::OlderVersion) }
}
