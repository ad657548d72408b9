//! The connections of this replica to its peers, each made once and kept.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::limits::{PEER_CONNECT_TIMEOUT, PEER_CONNECTIONS_MAX, PEER_LOOKUP_TIMEOUT};
use crate::raft::transport::{Answer, Call, CallError, Lane, Peer, Route, Transport};

use super::info::PeerInfo;

/// A connection is not given up before this time: whoever refuses may go on with it, and is not to be
/// connected to at every call.
const KEPT_FOR: Duration = Duration::from_secs(1);

/// A connection by which no answer comes for so long is given up as well. Longer than it may take to be
/// made, or one to a name that is slow to look up would never be.
const SILENT_FOR: Duration =
    PEER_LOOKUP_TIMEOUT.saturating_add(PEER_CONNECT_TIMEOUT).saturating_add(KEPT_FOR);

/// The way to every peer. Calls carry this replica's cluster and node id.
pub(in crate::raft) struct Peers {
    transport: Arc<dyn Transport>,
    route: Route,
    open: Mutex<BTreeMap<(String, Lane), Connection>>,
    /// Where members of the cluster were met, by node id.
    met: Mutex<BTreeMap<u64, Met>>,
}

struct Met {
    at: String,
    /// The address that the cluster had of it when it was first asked there.
    instead_of: Option<String>,
}

struct Connection {
    peer: Arc<dyn Peer>,
    made: Instant,
    /// When an answer of a replica came by it last, or else it was made.
    answered: Instant,
}

impl Peers {
    /// `route` names this replica as the sender.
    pub(in crate::raft) fn new(transport: Arc<dyn Transport>, route: Route) -> Peers {
        Peers { transport, route, open: Mutex::default(), met: Mutex::default() }
    }

    /// Asks whoever is at `address`. What is not the answer of the replica that is meant ends the
    /// connection: it may lead to another replica, another service, or a proxy that says for ever that
    /// nobody is behind it, and a name is looked up only when a connection is made.
    pub(in crate::raft) async fn ask<T>(
        &self,
        address: &str,
        lane: Lane,
        question: impl FnOnce(&dyn Peer) -> Answer<T>,
    ) -> Result<T, CallError> {
        let peer = self.at(address, lane);
        let answer = question(&*peer).await;
        self.judge(address, lane, answer.as_ref().err());
        answer
    }

    /// Asks a node where it was met last, or else at `address`.
    pub(in crate::raft) async fn ask_node<T>(
        &self,
        node: u64,
        address: &str,
        lane: Lane,
        question: impl FnOnce(&dyn Peer) -> Answer<T>,
    ) -> Result<T, CallError> {
        let met_at = self.met_at(node, address);
        let answer = self.ask(met_at.as_deref().unwrap_or(address), lane, question).await;
        let is_gone = answer.as_ref().is_err_and(|err| *err != CallError::Timeout);
        if is_gone && met_at.is_some() {
            self.met.lock().remove(&node);
        }
        answer
    }

    /// Where a node was met since the cluster has this address of it.
    fn met_at(&self, node: u64, address: &str) -> Option<String> {
        let mut all = self.met.lock();
        let met = all.get_mut(&node)?;
        if met.instead_of.get_or_insert_with(|| address.to_owned()) == address {
            return Some(met.at.clone());
        }
        all.remove(&node);
        None
    }

    /// Remembers where members of the cluster are, whatever addresses the cluster has of them.
    pub(in crate::raft) fn met<'a>(&self, seen: impl Iterator<Item = &'a PeerInfo>) {
        let members = seen.filter(|seen| seen.cluster == self.route.cluster);
        members.for_each(|seen| self.met_one(seen.node, &seen.member.address));
    }

    /// The same of one that has said itself where it is.
    pub(in crate::raft) fn met_one(&self, node: u64, address: &str) {
        self.met.lock().insert(node, Met { at: address.to_owned(), instead_of: None });
    }

    fn at(&self, address: &str, lane: Lane) -> Arc<dyn Peer> {
        let mut open = self.open.lock();
        let key = (address.to_owned(), lane);
        if let Some(connection) = open.get(&key) {
            return Arc::clone(&connection.peer);
        }
        // Addresses come and go with the members; what is still needed is made again.
        if open.len() >= PEER_CONNECTIONS_MAX {
            open.clear();
        }
        let peer = self.transport.connect(address, lane);
        let made = Instant::now();
        open.insert(key, Connection { peer: Arc::clone(&peer), made, answered: made });
        peer
    }

    /// Keeps a connection or not, by what came of a call.
    fn judge(&self, address: &str, lane: Lane, failure: Option<&CallError>) {
        let mut open = self.open.lock();
        let key = (address.to_owned(), lane);
        let Some(connection) = open.get_mut(&key) else { return };
        let is_over = match failure {
            None => {
                connection.answered = Instant::now();
                false
            }
            // The next call connects anew by itself.
            Some(CallError::Unreachable(_)) => false,
            Some(CallError::Timeout) => connection.answered.elapsed() >= SILENT_FOR,
            Some(CallError::Refused(_) | CallError::Lost(_) | CallError::Failed(_)) => {
                connection.made.elapsed() >= KEPT_FOR
            }
        };
        if is_over {
            open.remove(&key);
        }
    }

    /// The node id of this replica.
    pub(in crate::raft) fn me(&self) -> u64 {
        self.route.from
    }

    /// A call that only node `to` may answer.
    pub(in crate::raft) fn call(&self, to: u64, timeout: Duration) -> Call {
        Call { route: Route { to, ..self.route }, timeout }
    }
}
