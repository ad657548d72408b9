//! The last report of each process, of any cluster, from outgoing and incoming probes.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use prost::Message as _;
use tokio::time::Instant;

use super::info::{Contact, Mismatch, PeerInfo};
use super::round::ProbeRound;
use crate::pb::v1;
use crate::peers::{CALL_WAIT, CallError, FOREIGN_FOR, Route, check_version};
use crate::storage::{NO_CLUSTER, ReplicaRef};

/// Limit on tracked processes. The least recently seen one is evicted first.
const PROCESSES_MAX: usize = 128;
/// Larger caller descriptions are ignored. Real ones have a few KiB at most.
const SENDER_BYTES_MAX: usize = 64 << 10;

struct Process {
    info: PeerInfo,
    last_seen: Instant,
    mismatch: Option<Mismatch>,
    has_diverged: bool,
}

impl Process {
    fn compare_with(&mut self, me: &PeerInfo) {
        self.mismatch = self.info.mismatch(me);
        self.has_diverged = self.info.has_diverged_from(me);
    }
}

#[derive(Default)]
struct Entries {
    /// This replica, as of the last probe that it sent or served.
    local: PeerInfo,
    processes: BTreeMap<u64, Process>,

    /// The ids of the processes at the `--cluster.join` addresses in the last round.
    listed: Vec<u64>,
    /// The node ids of the listed peers that are uninitialized.
    empty: BTreeSet<u64>,
    /// A node id of this replica, and the cluster that has addressed a call to that id.
    invitation: Option<(u64, [u8; 16])>,
    /// When a replica of a rejected version last called.
    older_call: Option<Instant>,
}

/// What this replica knows of the processes that it has probed, or that have probed it.
#[derive(Default)]
pub(crate) struct ProcessTable(Mutex<Entries>);

impl ProcessTable {
    /// Updates this replica's description, and each peer's mismatch with it.
    pub(crate) fn set_local(&self, me: &PeerInfo) {
        let mut entries = self.0.lock();
        entries.processes.values_mut().for_each(|known| known.compare_with(me));
        entries.local = me.clone();
    }

    pub(super) fn record_peer(&self, info: PeerInfo) {
        let mut entries = self.0.lock();
        if info.process == entries.local.process {
            return;
        }
        let key = info.process;
        let mut process =
            Process { info, last_seen: Instant::now(), mismatch: None, has_diverged: false };
        process.compare_with(&entries.local);
        entries.processes.insert(key, process);
        if entries.processes.len() > PROCESSES_MAX {
            let oldest = entries.processes.iter().min_by_key(|(_, known)| known.last_seen);
            let oldest = oldest.map_or(key, |(oldest, _)| *oldest);
            entries.processes.remove(&oldest);
        }
    }

    /// Records an incoming probe. `me` is this replica's response, which may be newer than `local`.
    /// Fails if the caller's version is too old, so that its disk is not confirmed and it does not start Raft.
    pub(crate) fn record_call(
        &self,
        request: &v1::IdentifyRequest,
        me: &v1::IdentifyResponse,
    ) -> Result<(), CallError> {
        let sender = request.sender.as_ref().filter(|it| it.encoded_len() <= SENDER_BYTES_MAX);
        let Some(sender) = sender else { return Ok(()) };
        check_version(sender).inspect_err(|_| self.0.lock().older_call = Some(Instant::now()))?;
        // A call may be outdated: the kernel queues calls while this process is paused, and the last call of
        // the previous process on this disk may still be in flight. Where that matters, only a caller that
        // has had a response from this process counts.
        let matters = me.incarnation > 0 || sender.node_id == me.node_id;
        if (!matters || request.answered.contains(&me.process))
            && let Ok(me) = PeerInfo::from_pb(me, &PeerInfo::default())
            && let Ok(info) = PeerInfo::from_pb(sender, &me)
        {
            self.set_local(&me);
            self.record_peer(info);
        }
        Ok(())
    }

    /// Records that a cluster has called this replica by its node id while Raft is not running.
    pub(crate) fn record_invitation(&self, route: Route) {
        let mut entries = self.0.lock();
        if route.to == entries.local.node && route.cluster != NO_CLUSTER {
            entries.invitation = Some((route.to, route.cluster));
        }
    }

    /// Adds the recent callers to a round, and records the round's listed peers.
    pub(super) fn complete(&self, round: &mut ProbeRound) {
        let mut entries = self.0.lock();
        for Process { info, last_seen, mismatch, .. } in entries.processes.values() {
            if info.contact != Contact::Called || last_seen.elapsed() >= CALL_WAIT {
                continue;
            }
            let caller =
                PeerInfo { quorum_age: info.quorum_age + last_seen.elapsed(), ..info.clone() };
            match mismatch {
                None | Some(Mismatch::ClusterId) => round.add(caller),
                Some(Mismatch::Cloned) => round.clones.push(caller),
                Some(Mismatch::Label) => {}
            }
        }
        let invitation = entries.invitation.filter(|(node, _)| *node == round.me.node);
        round.invited_to = invitation.map(|(_, cluster)| cluster);
        round.has_older_caller = entries.older_call.is_some_and(|at| at.elapsed() < CALL_WAIT);
        let clones = round.clones.iter().filter(|peer| peer.contact == Contact::Listed);
        entries.listed = round.listed().chain(clones).map(|peer| peer.process).collect();
        entries.empty = round.listed().filter(|p| !p.initialized).map(|peer| peer.node).collect();
    }

    /// The process ids at the `--cluster.join` addresses, and the uninitialized node ids among them.
    pub(crate) fn listed(&self) -> (Vec<u64>, BTreeSet<u64>) {
        let entries = self.0.lock();
        (entries.listed.clone(), entries.empty.clone())
    }

    /// Whether a caller has identified itself, and has no other label, cloned cluster or diverged log.
    /// Tools have no process id, and are checked by their cluster id alone.
    pub(crate) fn admits(&self, process: u64) -> bool {
        let is_admitted = |known: &Process| {
            matches!(known.mismatch, None | Some(Mismatch::ClusterId)) && !known.has_diverged
        };
        process == 0 || self.0.lock().processes.get(&process).is_some_and(is_admitted)
    }

    /// The node id and last incarnation of each process that belongs to a cloned cluster.
    pub(crate) fn clones(&self) -> Vec<(u64, u64)> {
        let entries = self.0.lock();
        let clones = entries.processes.values().filter(|it| it.mismatch == Some(Mismatch::Cloned));
        clones.map(|it| (it.info.node, it.info.last_incarnation)).collect()
    }

    /// The recently seen replicas of other clusters, one per address.
    pub(crate) fn foreign(&self) -> Vec<(ReplicaRef, Mismatch)> {
        let entries = self.0.lock();
        let mut latest: BTreeMap<&str, &Process> = BTreeMap::new();
        for known in entries.processes.values().filter(|p| p.last_seen.elapsed() < FOREIGN_FOR) {
            let slot = latest.entry(&known.info.member.address).or_insert(known);
            if slot.last_seen < known.last_seen {
                *slot = known;
            }
        }
        latest.values().filter_map(|known| Some((known.info.to_ref(), known.mismatch?))).collect()
    }

    /// The recently seen, initialized and unfenced peers of this replica's cluster.
    pub(crate) fn cluster_peers(&self) -> Vec<PeerInfo> {
        let entries = self.0.lock();
        let recent =
            entries.processes.values().filter(|Process { info, last_seen, mismatch, .. }| {
                let is_usable = mismatch.is_none() && info.initialized && !info.is_fenced;
                is_usable && info.node != entries.local.node && last_seen.elapsed() < CALL_WAIT
            });
        recent.map(|known| known.info.clone()).collect()
    }
}
