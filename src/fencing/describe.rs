//! Builds this replica's self-description, which it sends in probes and probe responses.

use super::info::lineage_to_pb;
use super::processes::ProcessTable;
use super::state::{Disk, NodeState, Phase};
use crate::group::BatchFormat;
use crate::memory::{self, Limit};
use crate::pb::v1;
use crate::raft::{Membership, convert};
use crate::storage::NO_CLUSTER;
use crate::telemetry::BuildInfo;

impl NodeState {
    /// Describes this replica while Raft is not running.
    pub(crate) fn describe(&self, processes: &ProcessTable) -> v1::IdentifyResponse {
        let (listed, mut sees) = processes.listed();
        sees.insert(self.identity.node);
        let has_cluster = self.identity.cluster != NO_CLUSTER;
        let holds_cluster = has_cluster && !matches!(self.disk, Disk::Empty);
        let distrusted = match (&self.phase, &self.disk) {
            (Phase::Fenced { .. }, _) => self.wait_reason(),
            (_, Disk::Corrupt(why, _)) => why.clone(),
            _ => self.metadata.distrust_reason.clone(),
        };
        let persisted = self.persisted();
        let last_leader = persisted.and_then(|persisted| persisted.last_leader);
        let committed = persisted.and_then(|persisted| persisted.committed);
        v1::IdentifyResponse {
            node_id: self.identity.node,
            name: self.identity.name.clone(),
            address: self.options.address.clone(),
            process: self.process,
            node_name: self.options.node_name.clone(),
            tls_mode: self.options.tls_mode().to_owned(),
            label: self.options.label.clone(),
            bootstrap_expect: u32::try_from(self.options.expect).unwrap_or(u32::MAX),
            version: BuildInfo::current().version.to_owned(),
            batch_format_max: BatchFormat::NEWEST.number(),
            memory_limit: Some(memory::limit().0).filter(|it| *it < Limit::NONE.0),
            sees: sees.into_iter().collect(),
            listed,
            cluster_id: if holds_cluster { self.identity.cluster.to_vec() } else { vec![] }.into(),
            adopted: has_cluster,
            claim: Some(lineage_to_pb(&self.lineage())),
            history: self.history().0,
            moves: self.metadata.moves.clone(),
            unserved_since: self.unserved_since(),
            cold_starts: self.metadata.cold_starts.iter().flat_map(|it| [it.0, it.1]).collect(),
            loading: self.phase == Phase::Loading,
            provisional: persisted.is_some_and(|it| self.is_provisional(&it.membership)),
            incarnation: self.incarnation(),
            lives: self.metadata.incarnation,
            distrusted,
            cannot_follow: self.wait_reason(),
            fault: Some(self.fault().into()),
            initialized: persisted.is_some(),
            members: persisted.map(|persisted| convert::membership_to_pb(&persisted.membership)),
            last_log_index: persisted.map_or(0, |persisted| persisted.last_index),
            last_log_term: last_leader.map(|it| it.term),
            last_log_leader: last_leader.map(|it| it.node_id),
            durable_index: persisted.map_or(0, |persisted| persisted.durable_index),
            committed: committed.map(|sample| convert::log_id_to_pb(&sample.id)),
            committed_crc: committed.map_or(0, |sample| sample.crc),
            ..v1::IdentifyResponse::default()
        }
    }

    /// The highest index known to be durable on a peer, while Raft is not running here.
    pub(crate) fn known_index(&self, node: u64) -> u64 {
        match &self.disk {
            Disk::Unread(known) | Disk::Corrupt(_, known) => known.get(&node),
            Disk::Intact(persisted) => persisted.peer_indexes.get(&node),
            Disk::Empty | Disk::InUse => None,
        }
        .map_or(0, |index| *index)
    }

    /// Whether this replica's cluster may still yield to another: no client has changed it, or it
    /// ran standalone, or its only voter has a new `--cluster.join`. Being unchanged does not count
    /// for replicas that formed a cluster together.
    pub(crate) fn is_provisional(&self, membership: &Membership) -> bool {
        let lineage = self.lineage();
        let is_founded_together = lineage.sources.is_empty() && membership.nodes().count() != 1;
        let is_standalone = self.persisted().is_some() && !lineage.settled;
        lineage.unserved && !is_founded_together || is_standalone || self.has_new_join_list()
    }
}
