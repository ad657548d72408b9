//! Decides what a replica does after each round of probes, as a pure function of state, peers and time.
//!
//! The first rule that applies wins. ARCHITECTURE.md has the same list, under "Start-up and fencing".
//! Peers with another `--cluster.label` never reach the rules. Only `cloned_cluster` sees the
//! members of a clone: a cluster that runs on copies of this one's disks.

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

use crate::instrument::fault_injection::{self, Bug};
use crate::raft::node::reason::{Distrust, Reason, Reset};
use crate::raft::node::state::{Disk, NodeState, Phase, Watchdog};
use crate::raft::peers::info::PeerInfo;
use crate::raft::peers::round::ProbeRound;
use crate::raft::timings::SILENCE_WAIT;
use crate::raft::types::Member;

pub(super) use disk::has_newer_candidate;
pub(super) use recover::check_recovery;

/// What the supervisor does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    /// Stay in the current phase.
    Hold,
    /// Do not run Raft yet. Peers may still rely on the disk.
    Wait(Reason),
    /// Do not run Raft, and report that peers must not rely on the disk. Persists a lasting reason.
    Fence(Reason),
    /// Persist that the disk must not be used again, and stop Raft.
    Distrust(Distrust),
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
const MEMBER_RULES: [Rule; 8] = [
    clusters::replaced,
    duplicates::duplicate,
    duplicates::cloned_cluster,
    clusters::served_copy,
    recently_fenced,
    clusters::yielded,
    clusters::contender,
    clusters::silent_peers,
];

pub(super) fn decide(state: &NodeState, round: &ProbeRound) -> Action {
    let input = Input { state, round, me: &round.me };
    match &state.disk {
        Disk::Unread(_) => return Action::Hold,
        Disk::Empty => return bootstrap::decide(&input),
        Disk::Intact(_) if fault_injection::bug(Bug::WipedNodeVotes) => return Action::Resume,
        Disk::Intact(_) | Disk::Corrupt(..) | Disk::InUse => {}
    }
    let fence = MEMBER_RULES.iter().find_map(|rule| rule(&input));
    fence.unwrap_or_else(|| match (&state.disk, state.watchdog()) {
        (Disk::Intact(persisted), _) => disk::intact(&input, persisted),
        (Disk::Corrupt(why, _), _) => disk::untrusted(&input, Distrust::Corrupt(why.clone())),
        (_, Some(watchdog)) => running::decide(&input, watchdog),
        (_, None) => Action::Hold,
    })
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

    /// Whether an operator has lifted the fence caused by `cluster`, with `ctl unfence`.
    fn is_overridden(&self, cluster: [u8; 16]) -> bool {
        self.me.lineage.overridden.contains(&cluster)
    }

    /// Whether a quorum has acknowledged the peer's leader recently, and within `elapsed()`.
    fn is_live(&self, peer: &PeerInfo) -> bool {
        peer.has_live_leader() && peer.has_leader_within(self.elapsed())
    }
}
