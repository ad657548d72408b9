//! Converts failed calls to openraft errors.

use std::fmt::Display;
use std::time::Duration;

use openraft::AnyError;
use openraft::errors::{NetworkError, RPCError, Timeout, Unreachable};
use openraft::network::RPCTypes;

use crate::raft::transport::CallError;
use crate::raft::types::TypeConfig;

pub(super) type RpcResult<T> = Result<T, RPCError<TypeConfig>>;

/// Converts the failed calls of one RPC type and target to openraft errors.
#[derive(Clone, Copy)]
pub(super) struct RpcErrorMapper {
    pub(super) me: u64,
    pub(super) target: u64,
    pub(super) action: RPCTypes,
}

impl RpcErrorMapper {
    /// Returns the conversion for a call with this timeout.
    pub(super) fn with_timeout(
        self,
        timeout: Duration,
    ) -> impl Fn(CallError) -> RPCError<TypeConfig> {
        let RpcErrorMapper { me: id, target, action } = self;
        move |err| match err {
            // A rejection lasts until the peer changes, so back off as if it were unreachable.
            CallError::Unreachable(_)
            | CallError::NotListening(_)
            | CallError::Lost(_)
            | CallError::Refused(_) => {
                RPCError::Unreachable(Unreachable::new(&AnyError::error(err)))
            }
            CallError::Timeout => RPCError::Timeout(Timeout { action, id, target, timeout }),
            CallError::Failed(_) => protocol_error(&err),
        }
    }
}

/// The openraft error for a malformed or unexpected response.
pub(super) fn protocol_error(err: &impl Display) -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::new(&AnyError::error(err)))
}
