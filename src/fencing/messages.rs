//! The operator messages for the types in `reason.rs`: what happened, and what to do.
//!
//! No message advises deleting data: a directory may hold the only copy of an acknowledged push.

use std::fmt;

use super::info::Mismatch;
use super::reason::{Distrust, Reason, RecoveryCandidate, RejoinBlocker, Unconfirmed};
use super::round::{Cause, SilentAddress};
use super::state::{Disk, NodeState, Phase};
use crate::limits::SET_ASIDE_KEPT_MAX;
use crate::peers::{CALL_WAIT, CallError, JOIN_GIVE_UP, SILENCE_WAIT};
use crate::quorum::Fault;
use crate::storage::{Fence, FenceKind, NO_CLUSTER, ReplicaRef};

const START_MEMBERS: &str = "start its other members, with their disks";
const UNFENCE: &str = "`quorumgate ctl unfence`";

impl NodeState {
    /// Explains why Raft is not running.
    pub(crate) fn wait_reason(&self) -> String {
        match &self.phase {
            Phase::Loading => "reading the data directory".to_owned(),
            Phase::Discovering(reason) | Phase::Fenced { reason, .. } => self.explain(reason),
            Phase::Joining | Phase::Running(_) => "starting Raft".to_owned(),
        }
    }

    /// The remedy for a running replica that was removed from its cluster.
    pub(crate) fn removal_remedy(&self) -> String {
        if self.options.rejoins() {
            return "stop it; if left running, it rejoins automatically within minutes".to_owned();
        }
        format!("stop it; to rejoin, {}", self.move_away())
    }

    fn explain(&self, reason: &Reason) -> String {
        match reason {
            Reason::Stored(fence) => self.stored_fence(fence),
            Reason::Duplicate(by) => format!(
                "a copy of this disk is in use by {}: stop one of the two; to add a replica, {}",
                locate(by),
                self.move_away()
            ),
            Reason::Superseded(peer) => format!(
                "{peer} follows another process on a copy of this disk: stop one of the two"
            ),
            Reason::ServedCopy(by) => self.served_copy(by),
            Reason::ServedClone(by) => self.served_clone(by),
            Reason::Recovered(peer) => {
                format!("{peer} has recovered this cluster; waiting to join it")
            }
            Reason::Contender(by) => format!(
                "{} belongs to another cluster, which takes precedence if it elects a leader. If \
                 both wait, give each a --cluster.join that lists the other; to continue with this disk instead, stop it or run {UNFENCE}",
                locate(by)
            ),
            Reason::Undecided(by) => format!(
                "{} belongs to another cluster; waiting up to {CALL_WAIT:?} to see whether its \
                 --cluster.join lists this replica",
                locate(by)
            ),
            Reason::PeerLoading(peer) => {
                format!("waiting for {peer} of --cluster.join to read its data directory")
            }
            Reason::SilentPeers(silent) => format!(
                "waiting up to {SILENCE_WAIT:?} for the peers of --cluster.join, in case one of them \
                 holds a cluster that takes precedence{}",
                if silent.is_empty() { String::new() } else { format!("; {}", no_reply(silent)) }
            ),
            Reason::AwaitingCalls => format!(
                "waiting {CALL_WAIT:?} for calls from an existing cluster before forming a new one"
            ),
            Reason::OlderPeer(peer) => {
                format!("{peer} runs an older version, and {}", CallError::OlderVersion)
            }
            Reason::DiskFull => format!(
                "{}: free some space on the volume of {}; the replica then starts by itself",
                Fault::Space.text(),
                self.path.display()
            ),
            Reason::Untrusted(why, blocker) => self.untrusted(why, blocker),
            Reason::Contradicted(peer) => {
                format!("{peer} follows a leader with a conflicting log: {START_MEMBERS}")
            }
            Reason::Removed(peer) => self.removed(peer),
            Reason::MembersChanged => {
                format!("the cluster has no leader, and no longer has this member: {START_MEMBERS}")
            }
            Reason::Unconfirmed(unconfirmed) => unconfirmed.to_string(),
            Reason::ClusterGone => {
                format!("cannot join: no member of the cluster has responded for {JOIN_GIVE_UP:?}")
            }
            Reason::SeveralClusters => {
                "the peers belong to different clusters; correct --cluster.join".to_owned()
            }
            Reason::Leaderless(peer) => leaderless(peer),
            Reason::NotNamed(by) => not_named(by),
            Reason::ReplicaCount(_, why) | Reason::Bootstrap(why) => why.clone(),
        }
    }

    /// The message for a peer that runs a restored copy of this cluster and has accepted pushes.
    fn served_copy(&self, by: &ReplicaRef) -> String {
        format!(
            "{} runs a restored copy of this cluster, has accepted pushes, and lists this replica. \
             To continue with that copy, {}; to continue with this cluster, stop the copy or run \
             {UNFENCE}",
            locate(by),
            self.export_steps()
        )
    }

    /// The message for a peer that runs on a copy of this cluster's disks and has accepted pushes.
    fn served_clone(&self, by: &ReplicaRef) -> String {
        format!(
            "{} has accepted pushes and lists this replica: this cluster has moved there, or was \
             cloned. To join it, {}; only if this disk belongs to a cluster that must continue \
             separately, correct that list or run {UNFENCE}",
            locate(by),
            self.export_steps()
        )
    }

    /// The message for a fence (a ban on running Raft) that is recorded in the data directory.
    fn stored_fence(&self, Fence { kind, by }: &Fence) -> String {
        let other = locate(by);
        match kind {
            FenceKind::Replaced => {
                let id = u128::from_be_bytes(by.cluster);
                let successor = if by.cluster == NO_CLUSTER {
                    "another cluster".to_owned()
                } else {
                    format!("{id:032x}, which now includes {other}")
                };
                format!(
                    "fenced: the cluster of this disk was recovered as {successor}. To join that one, \
                     {}; if the replacement was a mistake, stop it and run {UNFENCE}",
                    self.export_steps()
                )
            }
            FenceKind::Yielded if matches!(self.disk, Disk::Empty) => format!(
                "the cluster of {other} counts this replica as a member, and has no leader: \
                 {START_MEMBERS}; to form a new cluster here instead, remove its members from \
                 --cluster.join and run {UNFENCE}"
            ),
            FenceKind::Yielded => format!(
                "fenced: {} has a cluster of its own with {} groups, but the cluster of {other} is live \
                 and takes precedence. To join that one, {}; to continue with this disk instead, stop \
                 that cluster and run {UNFENCE}",
                self.identity.name,
                self.persisted().map_or(0, |persisted| persisted.groups),
                self.export_steps()
            ),
            FenceKind::Duplicate => format!(
                "fenced: a copy of this disk is in use by {other}. To add a replica, {}; if the replica \
                 has moved here, stop the other process and run {UNFENCE}; to run a separate cluster, \
                 give each cluster its own --cluster.label",
                self.move_away()
            ),
        }
    }

    fn untrusted(&self, why: &Distrust, blocker: &RejoinBlocker) -> String {
        let waits = "this replica rejoins once its cluster has a leader";
        match blocker {
            RejoinBlocker::NoPeers => {
                format!("{why}: {}, with the other members in --cluster.join", self.move_away())
            }
            RejoinBlocker::NoLeader(Some(recovery)) => format!("{waits}: {why}. {recovery}"),
            RejoinBlocker::NoLeader(None) => format!("{waits}: {why}; {START_MEMBERS}"),
            RejoinBlocker::NotLinked => format!(
                "{why}. The cluster that responds has another address for this replica and may be a \
                 clone: correct --cluster.join, or {}",
                self.move_away()
            ),
            RejoinBlocker::SetAsideLimit => format!(
                "{why}. This replica rejoins once fewer than {SET_ASIDE_KEPT_MAX} set-aside directories are in {}: move \
                 them to another disk, and keep them, since they may hold pushes that the cluster lacks",
                self.path.display()
            ),
        }
    }

    fn removed(&self, peer: &str) -> String {
        let removed = format!("this replica was removed from its cluster, as {peer} reports");
        if self.options.rejoins() {
            return format!("{removed}; it rejoins once there is a leader: {START_MEMBERS}");
        }
        format!("{removed}; to rejoin, {}", self.move_away())
    }

    /// The advice to start again with an empty data directory.
    fn move_away(&self) -> String {
        format!("move {} away and start this replica again", self.path.display())
    }

    /// The steps to give up a disk that may hold the only copy of some pushes.
    fn export_steps(&self) -> String {
        let path = quoted(&self.path.to_string_lossy());
        format!(
            "stop this replica, copy its groups with `quorumgate ctl group import {path} --endpoint \
             URL`, then move the directory away, keep it, and start this replica again"
        )
    }
}

/// The message and the remedy of the health issue "replicas of another cluster were seen".
pub(crate) fn describe_foreign(replicas: &[(ReplicaRef, Mismatch)]) -> (String, &'static str) {
    let text = join(replicas, |(replica, mismatch)| mismatched(replica, *mismatch));
    let remedy = "its calls are rejected; correct --cluster.join or the DNS record that points to it, or stop it. \
                  If clients reach both clusters, continue with one and import the other's groups";
    (text, remedy)
}

fn mismatched(replica: &ReplicaRef, mismatch: Mismatch) -> String {
    let detail = match mismatch {
        Mismatch::Label => format!("it has the --cluster.label {:?}", replica.label),
        Mismatch::ClusterId => format!("id {:032x}", u128::from_be_bytes(replica.cluster)),
        Mismatch::Cloned => "a clone of this one, or its source".to_owned(),
    };
    format!("{} belongs to another cluster ({detail})", locate(replica))
}

fn leaderless(peer: &str) -> String {
    format!(
        "{peer} belongs to a cluster that has no leader: {START_MEMBERS}; if those are permanently lost, \
         `quorumgate ctl recover` on {peer} continues from its disk; to start without its pushes, move its \
         data directory away"
    )
}

/// The message for a cluster that this replica is not configured for, and does not join.
fn not_named(by: &ReplicaRef) -> String {
    format!(
        "{} belongs to a cluster that does not name this replica, and some --cluster.join addresses \
             are not its members: correct that list; to join that cluster, give this replica its --cluster.label, or name \
         it in `quorumgate ctl member keep`",
        locate(by)
    )
}

impl fmt::Display for RecoveryCandidate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RecoveryCandidate { replica, last_index, unknown } = self;
        if !unknown.is_empty() {
            write!(
                f,
                "The log of {} is unknown and may be the newest: first start that replica, or \
                 compare the disks with `quorumgate recover --dry-run`. ",
                unknown.join(" and ")
            )?;
        }
        write!(
            f,
            "Too few disks are usable to elect a leader: run `quorumgate ctl recover \
             --force-new-cluster` on {replica}, whose entry {last_index} is the newest known; or stop all \
             replicas, run `quorumgate recover --force-new-cluster` on the disk of {replica}, and \
             start that one first"
        )
    }
}

impl fmt::Display for Unconfirmed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Unconfirmed { confirmed, needed, silent, foreign, recovery } = self;
        let foreign = foreign.iter().map(|peer| format!("{}: not of this cluster", peer.name));
        let others: Vec<_> = foreign.chain(silent.iter().map(SilentAddress::to_string)).collect();
        write!(
            f,
            "{confirmed} of {needed} other voters have confirmed this disk{}; if they are \
             permanently lost, `quorumgate recover` continues without them",
            if others.is_empty() { String::new() } else { format!(" ({})", others.join("; ")) }
        )?;
        recovery.as_ref().map_or(Ok(()), |recovery| write!(f, ". {recovery}"))
    }
}

impl fmt::Display for SilentAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name != self.address {
            write!(f, "{} at ", self.name)?;
        }
        let cause = match &self.cause {
            Cause::Lookup(err) => err.to_string(),
            Cause::Call(err) => err.describe_first_call(),
            Cause::Foreign(replica, mismatch) => mismatched(replica, *mismatch),
        };
        write!(f, "{}: {cause}", self.address)
    }
}

pub(super) fn no_reply(silent: &[SilentAddress]) -> String {
    format!("no response from {}", join(silent, SilentAddress::to_string))
}

/// Formats a replica as "NAME at ADDRESS".
fn locate(replica: &ReplicaRef) -> String {
    format!("{} at {}", replica.name, replica.address)
}

/// Formats each item, and joins the results with semicolons.
pub(super) fn join<T>(items: &[T], text: impl Fn(&T) -> String) -> String {
    items.iter().map(text).collect::<Vec<_>>().join("; ")
}

/// Quotes `text` as one shell word, if needed.
fn quoted(text: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-".contains(c);
    if text.chars().all(is_plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
