//! Tracks what each disk was seen to hold, and so which acknowledged pushes must survive.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::contains_push;
use crate::group::{Outcome, RequestId};
use crate::replica::tests::sim::clients::{Groups, History, Response};
use crate::replica::tests::sim::world::{NODES, World};
use crate::replica::tests::sim::writers::push_of;
use crate::storage::NO_CLUSTER;

type Cluster = [u8; 16];

/// A quorum that has an entry learns within this time that it is committed.
const KNOWN_WITHIN: Duration = Duration::from_millis(300);

/// What a disk holds of a cluster's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DiskState {
    pub(super) cluster: Cluster,
    pub(super) node: u64,
    /// The last durable log index.
    pub(super) last: u64,
    /// The incarnation with which Raft last started on it.
    pub(super) incarnation: u64,
    /// Whether it is a copy from before its node's last start. Peers cannot know that no vote was granted since.
    pub(super) is_superseded: bool,
}

/// An acknowledged push.
#[derive(Debug, Clone)]
struct Push {
    id: RequestId,
    cluster: Cluster,
    index: u64,
    at: Instant,
    /// Whether the push was seen on so many disks that every majority contains it.
    is_durable: bool,
    /// Whether the push may legitimately be lost, because a majority without it became possible.
    may_be_lost: bool,
}

#[derive(Clone)]
pub(super) struct Ledger {
    world: World,
    history: History,
    read: usize,
    /// The content of each replica's disk, by replica index.
    pub(super) disks: BTreeMap<usize, DiskState>,
    /// Each cluster's newest committed membership: its log index and its voters.
    voters: BTreeMap<Cluster, (u64, BTreeSet<u64>)>,
    /// For each copied node, the index up to which all copies of its disk are identical.
    shared: BTreeMap<u64, u64>,
    /// The highest index that was seen on the disk of a node.
    newest: BTreeMap<u64, u64>,
    /// The highest incarnation that was seen of a node.
    incarnations: BTreeMap<u64, u64>,
    /// The index after which a cluster's log may have forked, because an outdated copy of a disk ran.
    forked: BTreeMap<Cluster, u64>,
    /// The cluster that each cluster was created from, and the last index that it surely inherited.
    parents: BTreeMap<Cluster, (Cluster, u64)>,
    replaces: BTreeMap<Cluster, BTreeSet<Cluster>>,
    /// The clusters in which Raft has ever run.
    started: BTreeSet<Cluster>,
    pushes: Vec<Push>,
}

impl Ledger {
    pub(super) fn new(world: World, history: History) -> Ledger {
        Ledger {
            world,
            history,
            read: 0,
            disks: BTreeMap::new(),
            voters: BTreeMap::new(),
            shared: BTreeMap::new(),
            newest: BTreeMap::new(),
            incarnations: BTreeMap::new(),
            forked: BTreeMap::new(),
            parents: BTreeMap::new(),
            replaces: BTreeMap::new(),
            started: BTreeSet::new(),
            pushes: Vec::new(),
        }
    }

    /// Records the current disks, memberships and newly acknowledged pushes.
    pub(super) fn observe(&mut self) {
        let (mut nodes, mut doubled) = (BTreeSet::new(), BTreeSet::new());
        for index in 0..self.world.count() {
            let Some((replica, _)) = self.world.replica(index) else { continue };
            let Ok(running) = replica.running() else {
                if replica.state().identity.cluster == NO_CLUSTER {
                    self.disks.remove(&index);
                }
                continue;
            };
            let (cluster, node) = (running.identity.cluster, running.identity.node);
            self.started.insert(cluster);
            if !nodes.insert((cluster, node)) {
                doubled.insert(cluster);
            }
            let last = running.durable_index();
            let incarnation = replica.state().metadata.incarnation;
            let highest = self.incarnations.entry(node).or_default();
            *highest = incarnation.max(*highest);
            self.disks.insert(
                index,
                DiskState { cluster, node, last, incarnation, is_superseded: false },
            );
            let newest = self.newest.entry(node).or_default();
            if last < *newest && self.shared.contains_key(&node) {
                let fork = self.forked.entry(cluster).or_insert(last);
                *fork = last.min(*fork);
            }
            *newest = last.max(*newest);
            let status = running.raft.status();
            let config = &status.committed_membership;
            let at = config.log_id().as_ref().map_or(0, |id| id.index);
            let known = self.voters.entry(cluster).or_default();
            if at >= known.0 {
                *known = (at, config.membership().voter_ids().collect());
            }
        }
        for operation in self.history.operations_after(self.read) {
            self.read += 1;
            if let (Response::Pushed { id, outcome: Outcome::Applied, .. }, Some(cluster)) =
                (operation.response, operation.cluster)
                && push_of(id).is_none()
            {
                let (index, at) = (operation.index, Instant::now());
                // Copies of one disk that cannot reach each other both act as the same voter.
                let is_forked = self.forked.get(&cluster).is_some_and(|fork| index > *fork);
                let may_be_lost = is_forked || doubled.contains(&cluster);
                self.pushes.push(Push { id, cluster, index, at, is_durable: false, may_be_lost });
            }
        }
        let safe: BTreeMap<Cluster, u64> =
            self.voters.keys().map(|cluster| (*cluster, self.safe_up_to(*cluster))).collect();
        for push in &mut self.pushes {
            let is_safe = safe.get(&push.cluster).is_some_and(|last| push.index <= *last);
            push.may_be_lost |= push.is_durable && !is_safe;
            // After this time, other entries may have been written at its index.
            push.may_be_lost |= !push.is_durable && push.at.elapsed() > KNOWN_WITHIN;
            push.is_durable |= is_safe;
        }
    }

    /// The highest index that every majority of voters contains. A node without a disk cannot vote.
    fn safe_up_to(&self, cluster: Cluster) -> u64 {
        let voters = &self.voters[&cluster].1;
        let least = |voter: &u64| {
            let disks = self.disks.values().filter(|h| h.cluster == cluster && h.node == *voter);
            let disks: Vec<u64> = disks.map(|held| held.last).collect();
            let least = disks.iter().copied().min().unwrap_or(u64::MAX);
            let shared = self.shared.get(voter).filter(|_| disks.len() > 1);
            least.min(shared.copied().unwrap_or(u64::MAX))
        };
        let mut held: Vec<u64> = voters.iter().map(least).collect();
        held.sort_unstable();
        held.get(voters.len() / 2).copied().unwrap_or(0)
    }

    /// Records that a replica's disk was replaced.
    pub(super) fn set_disk(&mut self, index: usize, held: Option<DiskState>) {
        self.disks.remove(&index);
        if let Some(held) = held {
            let shared = self.shared.entry(held.node).or_insert(held.last);
            *shared = held.last.min(*shared);
            let is_superseded = self.incarnations.get(&held.node) > Some(&held.incarnation);
            self.disks.insert(index, DiskState { is_superseded, ..held });
        }
    }

    /// The index up to which all copies of the replica's disk are identical.
    pub(super) fn shared(&self, index: usize) -> u64 {
        let shared = self.disks.get(&index).and_then(|held| self.shared.get(&held.node));
        shared.copied().unwrap_or(u64::MAX)
    }

    /// Records that a recovery or restore turned a disk into a new cluster that replaces `of`.
    pub(super) fn record_new_cluster(
        &mut self,
        index: usize,
        made: DiskState,
        of: &[Cluster],
        certain: u64,
    ) {
        self.disks.insert(index, made);
        self.newest.insert(made.node, made.last);
        self.voters.insert(made.cluster, (0, BTreeSet::from([made.node])));
        if let Some(parent) = of.first() {
            self.parents.insert(made.cluster, (*parent, certain));
        }
        let before = of.iter().flat_map(|id| self.replaces.get(id).cloned().unwrap_or_default());
        let replaces = before.chain(of.iter().copied()).collect();
        self.replaces.insert(made.cluster, replaces);
    }

    /// Whether some cluster must become ready: each cluster that was not replaced still has
    /// up-to-date disks for a majority of its voters.
    pub(super) fn must_serve(&self) -> bool {
        let present: BTreeSet<Cluster> = self.disks.values().map(|held| held.cluster).collect();
        // A replaced cluster waits even if its successor is lost, unless that never ran.
        let replaced: BTreeSet<Cluster> =
            self.started.iter().filter_map(|id| self.replaces.get(id)).flatten().copied().collect();
        // A successor need not start while a cluster that it replaces still exists.
        let may_wait = |id: &Cluster| {
            let old = self.replaces.get(id).filter(|_| !self.started.contains(id));
            old.is_some_and(|old| !old.is_disjoint(&present))
        };
        let mut left: BTreeSet<Cluster> = present.difference(&replaced).copied().collect();
        left.retain(|id| !may_wait(id));
        let has_quorum = |id: &Cluster| {
            let voters = &self.voters[id].1;
            let newest = |voter: &u64| {
                let is_newest = |held: &DiskState| {
                    held.node == *voter
                        && held.cluster == *id
                        && held.last >= self.newest[voter]
                        && !held.is_superseded
                };
                self.disks.values().any(is_newest)
            };
            voters.iter().filter(|voter| newest(voter)).count() * 2 > voters.len()
        };
        let names: BTreeSet<&str> = self.world.nodes().iter().map(|node| node.name).collect();
        if present.is_empty() {
            self.world.count() == NODES && names.len() == NODES
        } else {
            !left.is_empty() && left.iter().all(has_quorum)
        }
    }

    /// Checks that a replica's groups contain every acknowledged push that must survive.
    pub(super) fn check(&self, world: &World, at: &str, cluster: Cluster, groups: &Groups) {
        for push in &self.pushes {
            if self.must_survive(push, cluster) && !contains_push(groups, push.id) {
                world
                    .add_violation(format!("a push was acknowledged, and {at} lacks it: {push:?}"));
                return;
            }
        }
    }

    fn must_survive(&self, push: &Push, cluster: Cluster) -> bool {
        if !self.world.is_tampered() {
            return true;
        }
        let (mut now, mut certain) = (cluster, u64::MAX);
        while now != push.cluster {
            let Some((parent, up_to)) = self.parents.get(&now) else { return false };
            (now, certain) = (*parent, certain.min(*up_to));
        }
        push.is_durable && !push.may_be_lost && push.index <= certain
    }
}
