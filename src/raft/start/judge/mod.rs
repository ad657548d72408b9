//! What a replica does, by what its disk holds and what the others say. Pure, and the only place that
//! decides it: at the start, and again and again for as long as the replica runs.
//!
//! The first rule that fits counts; ARCHITECTURE.md has them all in their order, under "Who goes on".

pub(super) mod case;
mod newcomer;
mod outvoted;
mod rivals;
pub(super) mod trust;
mod twins;
#[cfg(test)]
mod worlds;

use std::time::Duration;

use crate::raft::peers::discovery::Round;
use crate::raft::recovery::standing::Standing;
use crate::raft::types::Membership;
use crate::trials::{self, Bug};

use self::case::{Case, Disk, Verdict, Why};
use self::trust::Trust;

/// How long a replica that is to join a cluster hears of nobody in it before it looks for another one.
const LONELY_MAX: Duration = Duration::from_secs(30);
/// A leader that no quorum has followed for longer may be one of the past.
const LED_WITHIN: Duration = Duration::from_secs(1);

/// What to do after a look around.
pub(super) fn judge(case: &Case<'_>, round: &Round) -> Verdict {
    let gives_way = || gives_way(case, round);
    match &case.disk {
        // It was about to join a cluster that is no more.
        Disk::Blank { .. } if !case.replaced.is_empty() => Verdict::BeginAnew(Why::Forgotten),
        Disk::Blank { cluster, invited_to } => {
            newcomer::decide(case.me, round, *cluster, *invited_to)
        }
        Disk::Whole(standing) => gives_way().unwrap_or_else(|| trusted(case, standing, round)),
        Disk::Damaged(why) => gives_way().unwrap_or_else(|| anew(case, None, round, why)),
        Disk::Running { membership, lonely_for } => {
            gives_way().unwrap_or_else(|| runs_on(case, membership, *lonely_for, round))
        }
    }
}

/// What a replica does beside another process or another cluster that goes before.
fn gives_way(case: &Case<'_>, round: &Round) -> Option<Verdict> {
    if let Some(text) = twins::gives_way(case, round) {
        return Some(Verdict::StandBack(text));
    }
    rivals::gives_way(case, round).filter(|_| !trials::bug(Bug::RivalsIgnored))
}

fn runs_on(
    case: &Case<'_>,
    membership: &Membership,
    lonely_for: Duration,
    round: &Round,
) -> Verdict {
    let me = case.me;
    // Nobody may have anything of the cluster that it was to join.
    if lonely_for > LONELY_MAX && membership.get_node(&me.node).is_none() {
        let text = "nobody is there of the cluster that was to be joined";
        return Verdict::StandBack(text.to_owned());
    }
    if let Some(why) = outvoted::outvoted(me, membership, round) {
        return Verdict::Distrust(why);
    }
    let contradicting = trust::contradicting(me.node, me.cluster, membership, round);
    if let Some(other) = contradicting.or_else(|| trust::contradicting_leader(me.cluster, round)) {
        return Verdict::Distrust(trust::contradicted_by(&other.member.name));
    }
    let mut leaders = round
        .seen
        .values()
        .filter(|seen| seen.cluster == me.cluster && seen.leads && seen.is_led_within(LED_WITHIN));
    // A leader sends nothing that it takes to be here, so this replica would wait for ever.
    match leaders.find(|leader| leader.known_index > me.last_index) {
        Some(leader) => Verdict::Distrust(trust::forgotten(me.last_index, leader)),
        None => Verdict::GoOn,
    }
}

/// What is left to do if no leader can come from the disks of this cluster; else empty.
pub(super) fn way_out(case: &Case<'_>, standing: &Standing, round: &Round) -> String {
    let way_out = trust::way_out(case, Some(standing), round).unwrap_or_default();
    way_out.trim_start_matches(". ").to_owned()
}

/// Why a recovered disk has no place beside the cluster that it comes from, which a quorum has followed since
/// this replica asks.
pub(super) fn unasked_for(case: &Case<'_>, round: &Round) -> Option<String> {
    rivals::unasked_for(case, round, case.asks_for)
}

/// Who works on a copy of this replica's disk and goes before it, as one look has shown.
pub(super) fn twin_in_use(case: &Case<'_>, round: &Round) -> Option<String> {
    twins::in_use(case, round)
}

fn trusted(case: &Case<'_>, standing: &Standing, round: &Round) -> Verdict {
    let is_sure = || {
        trust::going_on_without(case.me.node, standing, round)
            .any(|seen| seen.quorum_age < case.asks_for)
    };
    match trust::judge(case.me.node, standing, round, case.asks_for) {
        Trust::Enough => Verdict::GoOn,
        Trust::Never(why) => anew(case, Some(standing), round, &why),
        // A leader of the past does not know this replica yet, and has no quorum any more.
        Trust::Removed(peer) if case.rejoins && is_sure() => Verdict::BeginAnew(Why::Removed(peer)),
        Trust::Removed(peer) if case.rejoins => Verdict::Wait(format!(
            "{peer} says that this replica was removed from its cluster, and it joins anew once that has a \
                 leader: start its other members, with their disks"
        )),
        Trust::Removed(peer) => Verdict::Wait(format!(
            "this replica was removed from its cluster, as {peer} says; to join anew, move {} away \
             and start it again",
            case.path.display()
        )),
        Trust::NotYet(why) => {
            Verdict::Wait(why + &trust::way_out(case, Some(standing), round).unwrap_or_default())
        }
    }
}

/// Begins anew once a quorum goes on without this replica: what only this disk has is not needed then.
fn anew(case: &Case<'_>, standing: Option<&Standing>, round: &Round, why: &str) -> Verdict {
    if !case.joins {
        let has_others =
            standing.is_some_and(|s| s.membership.voter_ids().any(|id| id != case.me.node));
        if !has_others {
            return Verdict::End(why.to_owned());
        }
        return Verdict::StandBack(format!(
            "{why}: move {} away, and start this replica again with the others in --cluster.join",
            case.path.display()
        ));
    }
    let why = Why::Distrusted(why.to_owned());
    let mut others = round.seen.values().filter(|seen| seen.cluster == case.me.cluster);
    if others.any(|seen| seen.is_led_within(case.asks_for)) {
        return Verdict::BeginAnew(why);
    }
    let way_out = trust::way_out(case, standing, round).unwrap_or_else(|| {
        format!("; to start afresh without one, move {} away", case.path.display())
    });
    Verdict::StandBack(format!(
        "this replica joins anew once its cluster has a leader: {why}{way_out}"
    ))
}
