//! Which disks hold what, as far as was seen, and which pushes must therefore still be there.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::super::clients::{Groups, History, What};
use super::super::world::{NODES, World};
use super::shows;
use crate::group::Outcome;
use crate::storage::NO_CLUSTER;

type Cluster = [u8; 16];

/// Until then a quorum that has an entry knows that it is committed.
const KNOWN_WITHIN: Duration = Duration::from_millis(300);

/// What a disk holds of a cluster's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Held {
    pub(super) cluster: Cluster,
    pub(super) node: u64,
    /// Up to where.
    pub(super) last: u64,
}

/// An acknowledged push.
#[derive(Debug, Clone)]
struct Push {
    number: u64,
    cluster: Cluster,
    index: u64,
    at: Instant,
    /// Whether it was seen on so many disks that no majority can form without it.
    solid: bool,
    /// Whether one could form since.
    excused: bool,
}

#[derive(Clone)]
pub(super) struct Account {
    world: World,
    history: History,
    read: usize,
    /// By replica.
    pub(super) held: BTreeMap<usize, Held>,
    /// As of which entry, and who.
    voters: BTreeMap<Cluster, (u64, BTreeSet<u64>)>,
    /// Up to where all copies of a node's disk have the same.
    shared: BTreeMap<u64, u64>,
    /// The highest index that was seen on the disk of a node.
    newest: BTreeMap<u64, u64>,
    /// From where on a cluster may have two entries at one index: a disk that lacks what another one of its
    /// node had has taken part.
    forked: BTreeMap<Cluster, u64>,
    /// From which cluster one was made, and up to which entry it certainly has what that had.
    parents: BTreeMap<Cluster, (Cluster, u64)>,
    replaces: BTreeMap<Cluster, BTreeSet<Cluster>>,
    /// The clusters in which Raft ever ran.
    begun: BTreeSet<Cluster>,
    pushes: Vec<Push>,
}

impl Account {
    pub(super) fn new(world: World, history: History) -> Account {
        Account {
            world,
            history,
            read: 0,
            held: BTreeMap::new(),
            voters: BTreeMap::new(),
            shared: BTreeMap::new(),
            newest: BTreeMap::new(),
            forked: BTreeMap::new(),
            parents: BTreeMap::new(),
            replaces: BTreeMap::new(),
            begun: BTreeSet::new(),
            pushes: Vec::new(),
        }
    }

    /// Notes what is where now.
    pub(super) fn look(&mut self) {
        let (mut nodes, mut doubled) = (BTreeSet::new(), BTreeSet::new());
        for index in 0..self.world.count() {
            let Some((replica, _)) = self.world.replica(index) else { continue };
            let Ok(running) = replica.running() else {
                if replica.state().identity.cluster == NO_CLUSTER {
                    self.held.remove(&index);
                }
                continue;
            };
            let (cluster, node) = (running.identity.cluster, running.identity.node);
            self.begun.insert(cluster);
            if !nodes.insert((cluster, node)) {
                doubled.insert(cluster);
            }
            let last = running.durable_index();
            self.held.insert(index, Held { cluster, node, last });
            let newest = self.newest.entry(node).or_default();
            if last < *newest && self.shared.contains_key(&node) {
                let fork = self.forked.entry(cluster).or_insert(last);
                *fork = last.min(*fork);
            }
            *newest = last.max(*newest);
            let metrics = running.metrics();
            let config = &metrics.committed_membership_config;
            let at = config.log_id().as_ref().map_or(0, |id| id.index);
            let known = self.voters.entry(cluster).or_default();
            if at >= known.0 {
                *known = (at, config.membership().voter_ids().collect());
            }
        }
        for told in self.history.told_after(self.read) {
            self.read += 1;
            if let (What::Pushed { id, outcome: Outcome::Applied }, Some(cluster)) =
                (told.what, told.cluster)
            {
                let number = u64::from_be_bytes(id.0[..8].try_into().unwrap());
                let (index, at) = (told.index, Instant::now());
                // Copies of one disk that do not see each other both count as the voter that it was.
                let is_forked = self.forked.get(&cluster).is_some_and(|fork| index > *fork);
                let excused = is_forked || doubled.contains(&cluster);
                self.pushes.push(Push { number, cluster, index, at, solid: false, excused });
            }
        }
        let safe: BTreeMap<Cluster, u64> =
            self.voters.keys().map(|cluster| (*cluster, self.safe_up_to(*cluster))).collect();
        for push in &mut self.pushes {
            let is_safe = safe.get(&push.cluster).is_some_and(|last| push.index <= *last);
            push.excused |= push.solid && !is_safe;
            // Later there may be other entries in its place.
            push.excused |= !push.solid && push.at.elapsed() > KNOWN_WITHIN;
            push.solid |= is_safe;
        }
    }

    /// Up to where every majority of the voters has somebody with the entry. A node without a disk votes
    /// no more.
    fn safe_up_to(&self, cluster: Cluster) -> u64 {
        let voters = &self.voters[&cluster].1;
        let least = |voter: &u64| {
            let disks = self.held.values().filter(|h| h.cluster == cluster && h.node == *voter);
            let disks: Vec<u64> = disks.map(|held| held.last).collect();
            let least = disks.iter().copied().min().unwrap_or(u64::MAX);
            let shared = self.shared.get(voter).filter(|_| disks.len() > 1);
            least.min(shared.copied().unwrap_or(u64::MAX))
        };
        let mut held: Vec<u64> = voters.iter().map(least).collect();
        held.sort_unstable();
        held.get(voters.len() / 2).copied().unwrap_or(0)
    }

    /// A replica has another disk now.
    pub(super) fn hold(&mut self, index: usize, held: Option<Held>) {
        self.held.remove(&index);
        if let Some(held) = held {
            let shared = self.shared.entry(held.node).or_insert(held.last);
            *shared = held.last.min(*shared);
            self.held.insert(index, held);
        }
    }

    /// Up to where all disks have the same that were copied from one another with that of a replica.
    pub(super) fn shared(&self, index: usize) -> u64 {
        let shared = self.held.get(&index).and_then(|held| self.shared.get(&held.node));
        shared.copied().unwrap_or(u64::MAX)
    }

    /// A disk was made into a cluster of its own.
    pub(super) fn made(&mut self, index: usize, made: Held, of: &[Cluster], certain: u64) {
        self.held.insert(index, made);
        self.newest.insert(made.node, made.last);
        self.voters.insert(made.cluster, (0, BTreeSet::from([made.node])));
        if let Some(parent) = of.first() {
            self.parents.insert(made.cluster, (*parent, certain));
        }
        let before = of.iter().flat_map(|id| self.replaces.get(id).cloned().unwrap_or_default());
        let replaces = before.chain(of.iter().copied()).collect();
        self.replaces.insert(made.cluster, replaces);
    }

    /// Whether the disks that are there leave no doubt that a cluster can go on: of each that was not
    /// replaced a majority is as it was last.
    pub(super) fn must_serve(&self) -> bool {
        let there: BTreeSet<Cluster> = self.held.values().map(|held| held.cluster).collect();
        // Whoever was told so waits, also when the new one is gone. One that never began replaces nobody.
        let replaced: BTreeSet<Cluster> =
            self.begun.iter().filter_map(|id| self.replaces.get(id)).flatten().copied().collect();
        // Nor does it have to begin by itself while any of those are there.
        let may_wait = |id: &Cluster| {
            let old = self.replaces.get(id).filter(|_| !self.begun.contains(id));
            old.is_some_and(|old| !old.is_disjoint(&there))
        };
        let mut left: BTreeSet<Cluster> = there.difference(&replaced).copied().collect();
        left.retain(|id| !may_wait(id));
        let is_whole = |id: &Cluster| {
            let voters = &self.voters[id].1;
            let newest = |voter: &u64| {
                let is_newest = |held: &Held| {
                    held.node == *voter && held.cluster == *id && held.last >= self.newest[voter]
                };
                self.held.values().any(is_newest)
            };
            voters.iter().filter(|voter| newest(voter)).count() * 2 > voters.len()
        };
        let names: BTreeSet<&str> = self.world.nodes().iter().map(|node| node.name).collect();
        if there.is_empty() {
            self.world.count() == NODES && names.len() == NODES
        } else {
            !left.is_empty() && left.iter().all(is_whole)
        }
    }

    /// Holds what a replica shows against what was acknowledged.
    pub(super) fn check(&self, world: &World, at: &str, cluster: Cluster, groups: &Groups) {
        for push in &self.pushes {
            if self.is_owed(push, cluster) && !shows(groups, push.number) {
                world.broken(format!("a push was acknowledged, and {at} lacks it: {push:?}"));
                return;
            }
        }
    }

    fn is_owed(&self, push: &Push, cluster: Cluster) -> bool {
        if !self.world.is_explained() {
            return true;
        }
        let (mut now, mut certain) = (cluster, u64::MAX);
        while now != push.cluster {
            let Some((parent, up_to)) = self.parents.get(&now) else { return false };
            (now, certain) = (*parent, certain.min(*up_to));
        }
        push.solid && !push.excused && push.index <= certain
    }
}
