//! The result of one probe of all peers, on which the rules of `start` decide.

use std::collections::BTreeMap;

use tokio::time::Instant;

use crate::raft::transport::CallError;
use crate::storage::Party;

use super::info::{Contact, Mismatch, PeerInfo};

/// Why no usable peer is at an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) enum Cause {
    /// The name has no address.
    Lookup(String),
    Call(CallError),
    /// A replica answers, but its word counts for nothing here.
    Foreign(Party, Mismatch),
}

/// An address without a usable peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::raft) struct Silent {
    /// As it was configured.
    pub(in crate::raft) name: String,
    /// One of the addresses of that name, or the name again.
    pub(in crate::raft) address: String,
    /// Whether `--cluster.join` has it.
    pub(in crate::raft) is_listed: bool,
    pub(in crate::raft) cause: Cause,
}

/// What one probe has found.
#[derive(Debug, Clone)]
pub(in crate::raft) struct Round {
    /// This replica, after the responses came.
    pub(in crate::raft) me: PeerInfo,
    /// When the calls were made.
    pub(in crate::raft) asked: Instant,
    /// Whether logs were compared.
    pub(in crate::raft) is_full: bool,
    /// By node id. Replicas with another label, and those in `clones`, are not among them.
    pub(in crate::raft) peers: BTreeMap<u64, PeerInfo>,
    /// Other processes with this replica's node id, which run on copies of its disk.
    pub(in crate::raft) duplicates: Vec<PeerInfo>,
    /// The replicas of a clone of this replica's cluster, or of the source that it was cloned from.
    pub(in crate::raft) clones: Vec<PeerInfo>,
    pub(in crate::raft) silent: Vec<Silent>,
    /// A cluster that has called this replica by its node id, and so counts it as a member.
    pub(in crate::raft) invited_to: Option<[u8; 16]>,
    /// Whether a member of some cluster has just called that runs an older version and does not say more.
    pub(in crate::raft) has_anonymous_caller: bool,
}

impl Round {
    pub(in crate::raft) fn new(me: PeerInfo, asked: Instant) -> Round {
        Round {
            me,
            asked,
            is_full: true,
            peers: BTreeMap::new(),
            duplicates: Vec::new(),
            clones: Vec::new(),
            silent: Vec::new(),
            invited_to: None,
            has_anonymous_caller: false,
        }
    }

    /// Adds a peer. Of two processes with one node id, the one that runs on its disk counts.
    pub(in crate::raft) fn add(&mut self, peer: PeerInfo) {
        if peer.node == self.me.node {
            let is_known = self.duplicates.iter().any(|known| known.process == peer.process);
            if peer.process != self.me.process && !is_known {
                self.duplicates.push(peer);
            }
            return;
        }
        let rank = |peer: &PeerInfo| {
            let answered = peer.contact > Contact::Called;
            (answered, !peer.is_fenced, peer.incarnation, peer.process, peer.contact)
        };
        if self.peers.get(&peer.node).is_none_or(|known| rank(known) < rank(&peer)) {
            self.peers.insert(peer.node, peer);
        }
    }

    pub(in crate::raft) fn of_cluster(
        &self,
        cluster: [u8; 16],
    ) -> impl Iterator<Item = &PeerInfo> + Clone {
        self.peers.values().filter(move |peer| peer.cluster == cluster)
    }

    /// The replicas of this replica's cluster that answered, and so reported what they know about it.
    pub(in crate::raft) fn witnesses(&self) -> impl Iterator<Item = &PeerInfo> + Clone {
        self.of_cluster(self.me.cluster).filter(|peer| peer.contact > Contact::Called)
    }

    /// The peers at the addresses of `--cluster.join`.
    pub(in crate::raft) fn listed(&self) -> impl Iterator<Item = &PeerInfo> + Clone {
        self.peers.values().filter(|peer| peer.contact == Contact::Listed)
    }

    /// The addresses of `--cluster.join` without a usable peer.
    pub(in crate::raft) fn listed_silent(&self) -> Vec<Silent> {
        self.silent.iter().filter(|silent| silent.is_listed).cloned().collect()
    }
}
