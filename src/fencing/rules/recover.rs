//! Whether this replica may replace its cluster with a new one (`ctl recover`).
//!
//! Silence proves nothing: a voter's disk counts as lost only if a replica with its name responds
//! with another node id.

use super::disk::recovery_candidate;
use super::{Action, Input};
use crate::fencing::info::{Contact, PeerInfo};
use crate::fencing::reason::Reason;
use crate::fencing::round::ProbeRound;
use crate::fencing::state::NodeState;
use crate::members::MembershipError;
use crate::members::error::MembershipError::{Permanent, Retryable};
use crate::storage::NO_CLUSTER;

/// Returns why the recovery is unsafe, if it is. `action` is the decision for the same round.
/// The error is retryable if a late response may have caused it.
pub(crate) fn check_recovery(
    state: &NodeState,
    round: &ProbeRound,
    action: &Action,
) -> Result<(), MembershipError> {
    let me = &round.me;
    if me.has_live_leader() || round.in_cluster(me.cluster).any(PeerInfo::has_live_leader) {
        return Err(Permanent("the cluster has a leader, or had one a moment ago".to_owned()));
    }
    let is_usable = match action {
        Action::Continue(watchdog) => me.initialized && !watchdog.is_suspect,
        Action::Wait(Reason::Unconfirmed(_)) => true,
        Action::Fence(Reason::Untrusted(..)) => me.initialized && state.metadata.is_old_copy,
        _ => false,
    };
    if !is_usable {
        let error = if me.initialized && !round.silent.is_empty() { Retryable } else { Permanent };
        return Err(error(
            "this replica has no usable log; `quorumgate ctl status` shows why".to_owned(),
        ));
    }
    check_peers(round)?;
    let Some(best) = recovery_candidate(&Input { state, round, me }) else {
        return Err(Permanent("enough disks are usable to elect a leader".to_owned()));
    };
    if let Some(name) = best.unknown.first().filter(|_| state.metadata.is_old_copy) {
        return Err(Permanent(format!(
            "{name} cannot read its disk and may have the newest log; stop all replicas, and compare \
             their disks with `quorumgate recover --dry-run`"
        )));
    }
    if best.replica != me.member.name {
        return Err(Permanent(format!(
            "{} has the newest log; run the command there",
            best.replica
        )));
    }
    Ok(())
}

/// Checks that every voter and listed peer responds, and that none has a conflicting history.
fn check_peers(round: &ProbeRound) -> Result<(), MembershipError> {
    let me = &round.me;
    let responds = |name: &str| {
        let peers = round.peers.values().filter(|peer| peer.contact > Contact::Called);
        peers.chain([me]).any(|peer| peer.member.name == name && !peer.is_loading)
    };
    let voters = me.membership.voter_ids().filter_map(|id| me.membership.get_node(&id));
    let voters = voters.map(|voter| &voter.name).filter(|name| !responds(name));
    let listed = round.silent.iter().filter(|it| it.is_listed).map(|it| &it.name);
    let loading = round.peers.values().filter(|it| it.is_loading).map(|it| &it.member.name);
    if let Some(name) = voters.chain(listed).chain(loading).next() {
        return Err(Retryable(format!(
            "{name} is not up, and may still have its disk; start it, with an empty data \
             directory if its disk is lost"
        )));
    }
    let conflicts = |peer: &&PeerInfo| {
        peer.conflicts_with(me) || ![NO_CLUSTER, me.cluster].contains(&peer.cluster)
    };
    let will_join = |peer: &PeerInfo| {
        peer.is_overruled_by(me)
            || peer.is_fenced && me.lineage.covers(peer.cluster, peer.last_entry)
    };
    let others = round.peers.values().filter(conflicts).filter(|peer| !will_join(peer));
    match others.chain(&round.duplicates).chain(&round.clones).next() {
        Some(peer) => Err(Permanent(format!(
            "{} has another cluster's log, a conflicting one or a copy of this one; stop all \
             replicas, and compare their disks with `quorumgate recover --dry-run`",
            peer.member.name
        ))),
        None => Ok(()),
    }
}
