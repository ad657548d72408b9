//! Rules for a running replica: whether it must stop, and why it cannot serve.

use super::disk::{contradicting_majority, excluding_me, missing_entries, recovery_candidate};
use super::outvoted::outvoted;
use super::{Action, Input};
use crate::fencing::info::PeerInfo;
use crate::fencing::logs::sources;
use crate::fencing::reason::{Distrust, Problem, Reason};
use crate::fencing::state::Watchdog;
use crate::peers::{JOIN_GIVE_UP, REJOIN_AFTER};

pub(super) fn decide(input: &Input<'_>, before: &Watchdog) -> Action {
    let me = input.me;
    let now = input.round.started_at;
    let is_member = me.membership.get_node(&me.node).is_some();
    let was_member = before.was_member || is_member;
    let has_contact = input.round.in_cluster(me.cluster).any(|peer| peer.initialized);
    let mut next = Watchdog {
        is_uncompared: was_member
            && !sources(input.round, me.cluster).any(PeerInfo::has_live_leader),
        was_member,
        last_contact: if has_contact { now } else { before.last_contact },
        ..before.clone()
    };
    if !is_member && now.saturating_duration_since(next.last_contact) > JOIN_GIVE_UP {
        return Action::Fence(Reason::ClusterGone);
    }
    if !input.round.is_full {
        next.is_suspect |= superseded(input).is_some();
        return Action::Continue(next);
    }
    // A finding may be transient, so stop only if two rounds confirm it.
    match superseded(input).or_else(|| distrust(input).map(Action::Distrust)) {
        Some(stop) if before.is_suspect => return stop,
        stop => next.is_suspect = stop.is_some(),
    }
    // In the round in which it joins, a response may be older than its membership.
    next.problem = problem(input, before.was_member).map(|problem| match &before.problem {
        Some((Problem::Removed(_), since)) if matches!(problem, Problem::Removed(_)) => {
            (problem, *since)
        }
        _ => (problem, now),
    });
    match &next.problem {
        Some((Problem::Removed(peer), since))
            if input.state.options.rejoins() && now - *since >= REJOIN_AFTER =>
        {
            Action::Wait(Reason::Removed(peer.clone()))
        }
        _ => Action::Continue(next),
    }
}

/// Fences a process that was paused while a copy of its disk started, as other members report.
fn superseded(input: &Input<'_>) -> Option<Action> {
    let mut members = input.round.responding_members();
    let peer = members.find(|peer| peer.known_incarnation > input.me.incarnation)?;
    Some(Action::Fence(Reason::Superseded(peer.member.name.clone())))
}

/// Why the running replica must stop using its disk, if it must.
fn distrust(input: &Input<'_>) -> Option<Distrust> {
    let me = input.me;
    let name = |peer: &PeerInfo| peer.member.name.clone();
    if let Some(peer) = outvoted(input.round) {
        return Some(Distrust::Outvoted(name(peer)));
    }
    if let Some(peer) = contradicting_majority(input).or_else(|| contradicting_leader(input)) {
        return Some(Distrust::Contradicted(name(peer)));
    }
    // The leader does not resend entries that it believes are here, so this replica would be stuck.
    let mut leaders = input.round.responding_members().filter(|peer| peer.is_current_leader());
    leaders.find(|it| it.known_index > me.last_index).map(|leader| missing_entries(me, leader))
}

/// The leader, if its log conflicts with this one and most responding members' logs do, too.
fn contradicting_leader<'a>(input: &'a Input<'_>) -> Option<&'a PeerInfo> {
    let (conflicting, matching): (Vec<_>, Vec<_>) =
        input.round.responding_members().partition(|it| it.conflicts_with(input.me));
    let leader = conflicting.iter().copied().find(|peer| peer.is_leader());
    // A leader of fewer voters may run on a copy of its disk from before the cluster grew.
    let voters = |peer: &PeerInfo| peer.membership.voter_ids().count();
    let is_outdated =
        |it: &PeerInfo| voters(it) < voters(input.me) || input.me.has_replaced_members_of(it);
    leader.filter(|it| conflicting.len() > matching.len() && !is_outdated(it))
}

/// Why the replica cannot serve, if it was removed, has the wrong address or needs `recover`.
fn problem(input: &Input<'_>, was_member: bool) -> Option<Problem> {
    let me = input.me;
    let with_leader = input.round.responding_members().filter(|peer| peer.has_live_leader());
    // A leader's membership is authoritative, even if its log is shorter.
    let leaders = with_leader.clone().filter(|peer| {
        peer.is_leader() && !peer.conflicts_with(me) && peer.membership.get_node(&me.node).is_none()
    });
    let mut excluding = excluding_me(input).filter(|peer| peer.has_live_leader()).chain(leaders);
    // A peer whose state differs may run on an old copy of its disk.
    if let Some(peer) = excluding.find(|it| was_member && !me.differs_from.contains(&it.node)) {
        return Some(Problem::Removed(peer.member.name.clone()));
    }
    // The address may have changed after the last contact with the leader, so the local log lacks it.
    let mut known = with_leader.filter_map(|peer| peer.membership.get_node(&me.node));
    if !me.has_current_leader() && known.any(|known| !me.member.has_same_name_and_address(known)) {
        return Some(Problem::WrongAddress);
    }
    recovery_candidate(input).filter(|_| !me.has_live_leader()).map(Problem::Unrecoverable)
}
