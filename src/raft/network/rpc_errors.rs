//! Converts failed calls to openraft errors.

use std::fmt::Display;

use openraft::AnyError;
use openraft::errors::{NetworkError, RPCError, Timeout, Unreachable};
use openraft::network::RPCTypes;

use crate::peers::{Call, CallError, Route};
use crate::raft::types::TypeConfig;

pub(super) type RpcResult<T> = Result<T, RPCError<TypeConfig>>;

/// The openraft error for a `call` of the type `action` that has failed with `err`.
pub(super) fn rpc_error(err: CallError, action: RPCTypes, call: Call) -> RPCError<TypeConfig> {
    let Call { route: Route { from: id, to: target, .. }, timeout } = call;
    match err {
        // A rejection lasts until the peer changes, so back off as if it were unreachable.
        CallError::Unreachable(_)
        | CallError::NotListening(_)
        | CallError::Lost(_)
        | CallError::OlderVersion
        | CallError::Refused(_) => RPCError::Unreachable(Unreachable::new(&AnyError::error(err))),
        CallError::Timeout => RPCError::Timeout(Timeout { action, id, target, timeout }),
        CallError::Failed(_) => protocol_error(&err),
    }
}

/// The openraft error for a malformed or unexpected response.
pub(super) fn protocol_error(err: &impl Display) -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::new(&AnyError::error(err)))
}
