//! The pool of connections to peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::timings::REACHABLE_AFTER_FAILURE;
use super::transport::{Call, CallError, Lane, Peer, ResponseFuture, Route, Transport};
use crate::limits::{PEER_CONNECT_TIMEOUT, PEER_CONNECTIONS_MAX, PEER_LOOKUP_TIMEOUT};
use crate::quorum::Fault;

/// Minimum lifetime of a connection, so that a peer that keeps rejecting calls does not cause a
/// reconnect for each call.
const MIN_LIFETIME: Duration = Duration::from_secs(1);

/// A connection without any response for this long is dropped. This exceeds the lookup and connect
/// timeouts, or a name that resolves slowly could never be connected to.
const NO_RESPONSE_TIMEOUT: Duration =
    PEER_LOOKUP_TIMEOUT.saturating_add(PEER_CONNECT_TIMEOUT).saturating_add(MIN_LIFETIME);

/// One connection per peer address and kind of traffic. Calls carry the local cluster and node id.
pub(crate) struct PeerPool {
    transport: Arc<dyn Transport>,
    pub(crate) route: Route,
    open: Mutex<BTreeMap<(String, Lane), Connection>>,
    /// Addresses at which members were observed, by node id. They override those in the membership.
    observed: Mutex<BTreeMap<u64, ObservedAddress>>,
    /// The members whose last probe response showed [`CallError::OlderVersion`]. Raft does not call them.
    pub(crate) older: Mutex<BTreeSet<u64>>,
}

struct ObservedAddress {
    address: String,
    /// The member's address in the membership when this override was first used.
    instead_of: Option<String>,
}

struct Connection {
    peer: Arc<dyn Peer>,
    created_at: Instant,
    /// When the last response arrived.
    responded_at: Option<Instant>,
}

impl PeerPool {
    /// `route` identifies this replica as the sender.
    pub(crate) fn new(transport: Arc<dyn Transport>, route: Route) -> PeerPool {
        let (open, observed, older) = Default::default();
        PeerPool { transport, route, open, observed, older }
    }

    /// Sends a request to `address`. A failure may drop the connection: it may lead to the wrong
    /// replica, another service or a proxy without a backend, and only a reconnect resolves DNS again.
    pub(crate) async fn request<T>(
        &self,
        address: &str,
        lane: Lane,
        send: impl FnOnce(&dyn Peer) -> ResponseFuture<T>,
    ) -> Result<T, CallError> {
        let peer = self.connection(address, lane);
        let response = send(&*peer).await;
        self.record_result(address, lane, response.as_ref().err());
        response
    }

    /// Sends a request to a node at its observed address, or else at `address`.
    pub(crate) async fn request_node<T>(
        &self,
        node: u64,
        address: &str,
        lane: Lane,
        send: impl FnOnce(&dyn Peer) -> ResponseFuture<T>,
    ) -> Result<T, CallError> {
        let observed = self.observed_address(node, address);
        let response = self.request(observed.as_deref().unwrap_or(address), lane, send).await;
        let has_failed = response.as_ref().is_err_and(|err| *err != CallError::Timeout);
        if has_failed && observed.is_some() {
            self.observed.lock().remove(&node);
        }
        response
    }

    /// A new connection to a node, outside the pool.
    pub(crate) fn connect_node(&self, node: u64, address: &str, lane: Lane) -> Arc<dyn Peer> {
        self.transport
            .connect(self.observed_address(node, address).as_deref().unwrap_or(address), lane)
    }

    /// The node's observed address. It is dropped once `address`, the one in the membership, changes.
    fn observed_address(&self, node: u64, address: &str) -> Option<String> {
        let mut all = self.observed.lock();
        let observed = all.get_mut(&node)?;
        if observed.instead_of.get_or_insert_with(|| address.to_owned()) == address {
            return Some(observed.address.clone());
        }
        all.remove(&node);
        None
    }

    /// Records the address that a node advertises.
    pub(crate) fn record_address(&self, node: u64, address: &str) {
        let observed = ObservedAddress { address: address.to_owned(), instead_of: None };
        self.observed.lock().insert(node, observed);
    }

    /// Returns the cached connection, or creates one.
    fn connection(&self, address: &str, lane: Lane) -> Arc<dyn Peer> {
        let mut open = self.open.lock();
        let key = (address.to_owned(), lane);
        if let Some(connection) = open.get(&key) {
            return Arc::clone(&connection.peer);
        }
        // Addresses change with the membership. Connections still in use are recreated.
        if open.len() >= PEER_CONNECTIONS_MAX {
            open.clear();
        }
        let peer = self.transport.connect(address, lane);
        let connection =
            Connection { peer: Arc::clone(&peer), created_at: Instant::now(), responded_at: None };
        open.insert(key, connection);
        peer
    }

    /// Drops the connection if the result of a call shows that it is unusable.
    fn record_result(&self, address: &str, lane: Lane, failure: Option<&CallError>) {
        let mut open = self.open.lock();
        let key = (address.to_owned(), lane);
        let Some(connection) = open.get_mut(&key) else { return };
        let should_drop = match failure {
            None => {
                connection.responded_at = Some(Instant::now());
                false
            }
            // The transport reconnects on the next call.
            Some(CallError::Unreachable(_) | CallError::NotListening(_)) => false,
            Some(CallError::Timeout) => {
                connection.responded_at.unwrap_or(connection.created_at).elapsed()
                    >= NO_RESPONSE_TIMEOUT
            }
            Some(
                CallError::Refused(_)
                | CallError::OlderVersion
                | CallError::Lost(_)
                | CallError::Failed(_),
            ) => connection.created_at.elapsed() >= MIN_LIFETIME,
        };
        if should_drop {
            open.remove(&key);
        }
    }

    /// Whether a call to a node on this lane has just succeeded.
    pub(crate) fn has_just_responded(&self, node: u64, address: &str, lane: Lane) -> bool {
        let address = self.observed_address(node, address).unwrap_or_else(|| address.to_owned());
        let responded_at = self.open.lock().get(&(address, lane)).and_then(|it| it.responded_at);
        responded_at.is_some_and(|at| at.elapsed() < REACHABLE_AFTER_FAILURE)
    }

    /// Makes the next calls to a node on these lanes use new connections.
    pub(crate) fn disconnect(&self, node: u64, address: &str, lanes: &[Lane]) {
        let observed = self.observed_address(node, address);
        let address = observed.as_deref().unwrap_or(address);
        self.open.lock().retain(|(to, lane), _| to != address || !lanes.contains(lane));
    }

    /// The fault of a member that does not respond at this address.
    pub(crate) fn why_silent(&self, address: &str) -> Fault {
        self.transport.resolver().failure(address).map_or(Fault::Unreachable, |_| Fault::Dns)
    }

    /// The node id of this replica.
    pub(crate) fn me(&self) -> u64 {
        self.route.from
    }

    /// The parameters of a call that only node `to` may serve.
    pub(crate) fn call(&self, to: u64, timeout: Duration) -> Call {
        Call { route: Route { to, ..self.route }, timeout }
    }
}
