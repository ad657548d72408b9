//! Decides what a replica does after each round of probes, as a pure function of state, peers and time.
//!
//! The rules keep two clusters, or two copies of one disk, from both accepting pushes. A *fenced* replica
//! keeps its data and does not run Raft. The first rule that applies wins, and peers with another
//! `--cluster.label` never reach the rules.
//!
//! * A cluster has *served* once a client has changed it.
//! * It is *provisional* until then if it was restored, recovered or formed alone. So is an only voter
//!   that starts with a new `--cluster.join`.
//! * A *successor* is a cluster that an operator has recovered or restored to replace this one.
//! * A *clone* runs on copies of this cluster's disks. It has the same cluster id, but its committed
//!   memberships conflict with this cluster's, or have moved most voters, and this replica, to other
//!   addresses. Only `cloned_cluster` and `check_recovery` see the members of a clone.
//!
//! # A disk that has a cluster
//!
//! 1. `replaced`: The replica rejoins a successor with an empty disk if its own cannot be needed to undo
//!    the recovery. Any two of these show that: the recovered log is as new as its own, its disk is
//!    outdated, and `ctl recover` has compared the disks. An alert fires if the successor may lack its
//!    entries. Otherwise, the replica is fenced once a successor has served and lists it, or has listed it.
//! 2. `duplicate`: It is fenced while another process on a copy of its disk takes precedence. A copy at
//!    another address stays fenced across restarts.
//! 3. `cloned_cluster`: A clone is fenced, across restarts, if its source has a leader and a quorum confirms
//!    that the clone has not served.
//! 4. `cloned_cluster` and `served_copy`: A starting replica whose cluster has no leader is fenced if it
//!    reaches a clone or a restored copy that has served and lists it.
//! 5. `recently_fenced`: A fence by a duplicate or by a copy that has served lasts for 10 s after that
//!    process was last seen, because it may only be paused.
//! 6. `yielded`: A provisional cluster that has met a live one stays fenced while that one may exist.
//! 7. `contender`: A provisional cluster waits for another that takes precedence, and yields once that has
//!    a leader.
//! 8. `older_peer`: A starting replica does not migrate its data while a peer runs a version that could not
//!    read the result.
//! 9. `silent_peers`: A starting replica waits while a peer that could fence it is loading, silent or
//!    undecided.
//! 10. `disk`: A starting replica whose disk is corrupt, outdated or contradicted by the others rejoins once a
//!     quorum continues without it. A removed one does so only with `--cluster.rejoin`, or if the cluster lists
//!     its name and address. Any other resumes once a majority has confirmed its disk. If no member runs yet, it
//!     first waits 3 s for all, and leaves the election to the newest log. If the others have restarted, it sets
//!     a copy of its state aside before they overwrite its last entries.
//! 11. `running`: A running replica stops Raft if two probes show that it is superseded by a copy of its disk,
//!     outdated, contradicted or outvoted. It also stops to rejoin, or if the cluster that it joins is silent.
//! 12. `hidden_fork`: A replica that would run first sets a copy of its state aside if a member's log may lack
//!     its entries, and is too compacted to show that.
//!
//! # An empty disk
//!
//! 1. `known_node_id`: The replica generates a new node id if peers know its current one.
//! 2. `join`: It joins a cluster that has its node id, or the one that it was configured for once that has
//!    a leader.
//! 3. `yielded` and `other_cluster`: It waits if it sees, or has seen, a cluster that it cannot join yet.
//! 4. `wait_for_calls`: Before it forms a cluster alone, it waits 3 s in case an existing one probes it.
//! 5. `form`: It forms a cluster once all expected replicas respond and are empty.
//!
//! For `ctl recover`, `check_recovery` decides whether a running survivor may replace its cluster. A disk
//! counts as lost only if a replica of that name responds with another node id.

mod bootstrap;
mod clusters;
mod disk;
mod duplicates;
mod identity;
mod outvoted;
mod recover;
mod running;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use super::info::PeerInfo;
use super::logs::hidden_fork;
use super::reason::{Distrust, Reason, Reset};
use super::round::{Cause, ProbeRound};
use super::state::{Disk, NodeState, Phase, Watchdog};
use crate::instrument::fault_injection::{self, Bug};
use crate::peers::{CallError, SILENCE_WAIT};
use crate::raft::Member;

pub(crate) use disk::{has_newer_candidate, last_acknowledged, newest_member, unconfirmed_index};
pub(crate) use recover::check_recovery;

/// What the supervisor does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Action {
    /// Stay in the current phase.
    Hold,
    /// Do not run Raft yet. Peers may still rely on the disk.
    Wait(Reason),
    /// Do not run Raft, and report that peers must not rely on the disk. Persists a lasting reason.
    Fence(Reason),
    /// Persist that the disk must not be used again, and stop Raft.
    Distrust(Distrust),
    /// Set a copy of the state aside, and then adopt these cold starts of a peer.
    KeepCopy(Vec<(u64, u64)>),
    /// Move the data to a set-aside directory, and take a new node id.
    Reset(Reset),
    /// Exit the process, because no peer could replace the disk's data.
    Exit(Distrust),
    /// Start Raft as the member that the disk belongs to.
    Resume,
    /// Start Raft with an empty disk in this cluster.
    Join([u8; 16]),
    /// Form a cluster of these replicas.
    Form(BTreeMap<u64, Member>),
    /// Keep running.
    Continue(Watchdog),
}

/// The input of every rule. The current time is `round.started_at`.
struct Input<'a> {
    state: &'a NodeState,
    round: &'a ProbeRound,
    me: &'a PeerInfo,
}

type Rule = fn(&Input<'_>) -> Option<Action>;

/// The rules for a disk that belongs to a cluster, whether Raft is running or not.
const MEMBER_RULES: [Rule; 9] = [
    clusters::replaced,
    duplicates::duplicate,
    duplicates::cloned_cluster,
    clusters::served_copy,
    recently_fenced,
    clusters::yielded,
    clusters::contender,
    older_peer,
    clusters::silent_peers,
];

pub(crate) fn decide(state: &NodeState, round: &ProbeRound) -> Action {
    let input = Input { state, round, me: &round.me };
    match &state.disk {
        Disk::Unread(_) => return Action::Hold,
        Disk::Empty => return bootstrap::decide(&input),
        Disk::Intact(_) if fault_injection::bug(Bug::WipedNodeVotes) => return Action::Resume,
        Disk::Intact(_) | Disk::Corrupt(..) | Disk::InUse => {}
    }
    let fence = MEMBER_RULES.iter().find_map(|rule| rule(&input));
    let action = fence.unwrap_or_else(|| match (&state.disk, state.watchdog()) {
        (Disk::Intact(persisted), _) => disk::intact(&input, persisted),
        (Disk::Corrupt(why, _), _) => disk::untrusted(&input, Distrust::Corrupt(why.clone())),
        (_, Some(watchdog)) => running::decide(&input, watchdog),
        (_, None) => Action::Hold,
    });
    let runs = matches!(action, Action::Resume | Action::Continue(_));
    let fork = hidden_fork(round, last_acknowledged(state, round)).filter(|_| runs);
    fork.map_or(action, |peer| Action::KeepCopy(peer.cold_starts.iter().copied().collect()))
}

/// Holds a fence for a while after its cause misses a probe: that process may only be paused.
fn recently_fenced(input: &Input<'_>) -> Option<Action> {
    let Phase::Fenced { reason, confirmed } = &input.state.phase else { return None };
    let (Reason::Duplicate(by) | Reason::ServedCopy(by) | Reason::ServedClone(by)) = reason else {
        return None;
    };
    let is_recent = input.round.started_at.saturating_duration_since(*confirmed) < SILENCE_WAIT;
    (is_recent && !input.is_overridden(by.cluster)).then_some(Action::Hold)
}

/// Starting Raft would upgrade the log format at once, which cannot be undone.
fn older_peer(input: &Input<'_>) -> Option<Action> {
    let Disk::Intact(persisted) = &input.state.disk else { return None };
    let peer =
        input.round.silent.iter().find(|it| it.cause == Cause::Call(CallError::OlderVersion))?;
    (!persisted.is_migrated).then(|| Action::Wait(Reason::OlderPeer(peer.address.clone())))
}

impl Input<'_> {
    /// Time since the disk was read or Raft was started.
    fn elapsed(&self) -> Duration {
        self.round.started_at.saturating_duration_since(self.state.since)
    }

    fn is_running(&self) -> bool {
        self.state.watchdog().is_some()
    }

    /// Whether Raft is not running here, and no other member reports a live leader.
    fn starts_without_leader(&self) -> bool {
        !self.is_running() && !self.round.in_cluster(self.me.cluster).any(PeerInfo::has_live_leader)
    }

    /// Whether an operator has lifted the fence caused by `cluster`, with `ctl unfence`. The replica's
    /// own cluster never counts, because every copy of its disks has that id.
    fn is_overridden(&self, cluster: [u8; 16]) -> bool {
        cluster != self.me.cluster && self.me.lineage.overridden.contains(&cluster)
    }

    /// Whether a quorum has acknowledged the peer's leader recently, and within `elapsed()`.
    fn is_live(&self, peer: &PeerInfo) -> bool {
        peer.has_live_leader() && peer.has_leader_within(self.elapsed())
    }
}
