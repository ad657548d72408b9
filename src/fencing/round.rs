//! The result of one round of probes, which is the input of `rules`.

use std::collections::BTreeMap;

use tokio::time::Instant;

use super::info::{Contact, Mismatch, PeerInfo};
use crate::peers::{CallError, LookupError};
use crate::storage::ReplicaRef;

/// Why an address has no usable peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Cause {
    Lookup(LookupError),
    Call(CallError),
    /// A replica responded, but has another `--cluster.label` or belongs to a clone.
    Foreign(ReplicaRef, Mismatch),
}

/// A probed address without a usable peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SilentAddress {
    /// The configured name.
    pub(crate) name: String,
    /// One of the addresses that the name resolves to, or the name itself.
    pub(crate) address: String,
    /// Whether the name is in `--cluster.join`.
    pub(crate) is_listed: bool,
    pub(crate) cause: Cause,
}

/// The result of probing all peers once.
#[derive(Debug, Clone)]
pub(crate) struct ProbeRound {
    /// This replica's state after the responses arrived.
    pub(crate) me: PeerInfo,
    /// When the probes were sent.
    pub(crate) started_at: Instant,
    /// Whether logs were compared.
    pub(crate) is_full: bool,
    /// By node id. Excludes replicas with another label and those in `clones`.
    pub(crate) peers: BTreeMap<u64, PeerInfo>,
    /// Other processes with this replica's node id, which run on copies of its disk.
    pub(crate) duplicates: Vec<PeerInfo>,
    /// The replicas of a clone of this replica's cluster, or of the source that it was cloned from.
    pub(crate) clones: Vec<PeerInfo>,
    pub(crate) silent: Vec<SilentAddress>,
    /// A cluster that has called this replica by its node id, and therefore counts it as a member.
    pub(crate) invited_to: Option<[u8; 16]>,
    /// Whether a replica has just called, and was rejected for its version.
    pub(crate) has_older_caller: bool,
}

impl ProbeRound {
    pub(crate) fn new(me: PeerInfo, started_at: Instant) -> ProbeRound {
        ProbeRound {
            me,
            started_at,
            is_full: true,
            peers: BTreeMap::new(),
            duplicates: Vec::new(),
            clones: Vec::new(),
            silent: Vec::new(),
            invited_to: None,
            has_older_caller: false,
        }
    }

    /// Updates this replica's state. Its membership may have changed while the probes were under way,
    /// and then a process that looked like a peer or a duplicate may belong to a clone.
    pub(crate) fn set_me(&mut self, me: PeerInfo) {
        let is_clone = |peer: &PeerInfo| peer.mismatch(&me) == Some(Mismatch::Cloned);
        self.clones.extend(self.duplicates.extract_if(.., |peer| is_clone(peer)));
        self.clones.extend(self.peers.extract_if(.., |_, peer| is_clone(peer)).map(|(_, it)| it));
        self.me = me;
    }

    /// Adds a peer or a duplicate. Of two peers with one node id, prefers the one that responded, then
    /// the unfenced one, then the higher incarnation.
    pub(crate) fn add(&mut self, peer: PeerInfo) {
        if peer.node == self.me.node {
            let is_known = self.duplicates.iter().any(|known| known.process == peer.process);
            if peer.process != self.me.process && !is_known {
                self.duplicates.push(peer);
            }
            return;
        }
        let rank = |peer: &PeerInfo| {
            let responded = peer.contact > Contact::Called;
            (responded, !peer.is_fenced, peer.incarnation, peer.process, peer.contact)
        };
        if self.peers.get(&peer.node).is_none_or(|known| rank(known) < rank(&peer)) {
            self.peers.insert(peer.node, peer);
        }
    }

    /// The peers that belong to the cluster with this id.
    pub(crate) fn in_cluster(&self, id: [u8; 16]) -> impl Iterator<Item = &PeerInfo> + Clone {
        self.peers.values().filter(move |peer| peer.cluster == id)
    }

    /// This cluster's peers that responded, and thereby reported what they know about this replica.
    pub(crate) fn responding_members(&self) -> impl Iterator<Item = &PeerInfo> + Clone {
        self.in_cluster(self.me.cluster).filter(|peer| peer.contact > Contact::Called)
    }

    /// The peers at the addresses from `--cluster.join`.
    pub(crate) fn listed(&self) -> impl Iterator<Item = &PeerInfo> + Clone {
        self.peers.values().filter(|peer| peer.contact == Contact::Listed)
    }

    /// The addresses from `--cluster.join` without a usable peer.
    pub(crate) fn listed_silent(&self) -> Vec<SilentAddress> {
        self.silent.iter().filter(|silent| silent.is_listed).cloned().collect()
    }
}
