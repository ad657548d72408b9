//! What a replica does about its place while it runs: becomes a member, and looks around, in case it has
//! to give way to another process or another cluster.

use std::time::Duration;

use tokio::time::Instant;

use crate::pb::v1::change_members_request::Change;
use crate::raft::log::sample::Sample;
use crate::raft::members::refused::Refused;
use crate::raft::node::lobby::Removed;
use crate::raft::node::running::Running;
use crate::raft::peers::discovery::{Round, Seen, look};
use crate::raft::recovery::standing::Standing;
use crate::raft::runtime::blocking;
use crate::raft::types::Membership;
use crate::storage::Identity;

use super::join::{join, stay_known};
use super::judge::case::{Case, Disk, Verdict};
use super::judge::trust::going_on_without;
use super::judge::{judge, way_out};
use super::options::ClusterOptions;
use super::place::{addresses_in, note_contradictions, rivals, told};
use super::starting::Starting;

/// How often it looks whether others have met another process on a copy of its disk.
const TICK: Duration = Duration::from_secs(1);
/// After how many of these it asks everybody.
const LOOK_EVERY: u32 = 5;
/// Who has not heard from a leader for longer looks whether it is still a member.
const SILENT_FOR: Duration = Duration::from_secs(1);
/// Whoever shrinks a cluster removes members first and stops them then, which may take this long.
const STOPPED_WITHIN: Duration = Duration::from_mins(5);
/// How long one change of the wanted number of voters may take.
const TELL_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a replica does not run on.
pub(super) struct Left {
    pub(super) why: String,
    pub(super) for_good: Option<ForGood>,
}

/// What holds for its disk from then on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ForGood {
    /// It must not be gone on with.
    Distrusted,
    /// Another cluster has taken the place of its own.
    Replaced,
}

/// Returns when this replica must not run on.
pub(super) async fn stay(
    starting: &Starting,
    identity: &Identity,
    cluster: &ClusterOptions,
    was_member: bool,
) -> Left {
    let joins = async {
        join(&starting.replica, &*starting.run.transport, &cluster.join, was_member).await;
        // The leader may look for it elsewhere by then, and would not be told either.
        tokio::join!(
            biased;
            tell_voters(starting, identity),
            stay_known(&starting.replica, &*starting.run.transport, &cluster.join),
        );
        std::future::pending().await
    };
    tokio::select! {
        biased;
        left = look_on(starting, cluster, was_member) => left,
        left = joins => left,
    }
}

/// Looks around until there is a reason not to run on.
async fn look_on(starting: &Starting, cluster: &ClusterOptions, mut was_member: bool) -> Left {
    let (mut removed_since, mut doubts) = (None, false);
    let mut heard_at = Instant::now();
    for tick in 1_u32.. {
        tokio::time::sleep(TICK).await;
        let Ok(running) = starting.replica.running() else { break };
        let mut me = starting.replica.lobby().me;
        me.incarnation_met = running.incarnations.of(me.node);
        let is_replaced =
            me.incarnation_met > me.incarnation || running.watch.is_replaced(me.incarnation);
        me.differs_from = running.watch.differing();
        let is_doubted = doubts || is_replaced || !me.differs_from.is_empty();
        let is_due = is_doubted || tick.is_multiple_of(LOOK_EVERY);
        let is_silent = running.leaderless_for().is_none_or(|silence| silence > SILENT_FOR);
        if !is_due && !is_silent {
            continue;
        }
        let membership = running.metrics().membership_config.membership().clone();
        was_member |= membership.get_node(&me.node).is_some();
        let mut addresses = starting.replica.lobby().told;
        addresses.extend(cluster.join.iter().cloned().chain(addresses_in(&membership, &me)));
        let addresses: Vec<String> = addresses.into_iter().collect();
        let asked = Instant::now();
        let round = look_once(starting, &running, &addresses, &mut me).await;
        starting.replica.change_lobby(|lobby| {
            lobby.is_missed = is_silent && is_missed(&round, &me);
            lobby.told = told(&round, &me);
            lobby.me.rivals = rivals(&round, &me);
        });
        if round.seen.values().any(|seen| seen.initialized && seen.cluster == me.cluster) {
            heard_at = asked;
        }
        let case = Case {
            me: &me,
            disk: Disk::Running { membership: &membership, lonely_for: heard_at.elapsed() },
            path: &starting.storage.path,
            asks_for: running.begun.elapsed(),
            replaced: "",
            unasked_for: "",
            twin_lately: None,
            joins: !cluster.join.is_empty(),
            rejoins: cluster.rejoins(),
        };
        if is_due
            && let Some(left) = left(judge(&case, &round), &mut doubts, !round.twins.is_empty())
        {
            return left;
        }
        let standing = standing(&running, &membership);
        tell_way_out(starting, &running, &case, &standing, &round);
        let removed_by = removed(&standing, me.node, &round).filter(|_| was_member);
        tell_removal(starting, cluster, removed_by.as_deref());
        match removed_by.filter(|_| cluster.rejoins()) {
            Some(peer) if removed_since.get_or_insert(asked).elapsed() >= STOPPED_WITHIN => {
                let why = format!("{peer} says that it was removed from its cluster");
                return Left { why, for_good: None };
            }
            Some(_) => {}
            None => removed_since = None,
        }
    }
    Left { why: "it does not run any more".to_owned(), for_good: None }
}

/// Asks everybody, and compares their logs with this one.
async fn look_once(
    starting: &Starting,
    running: &Running,
    addresses: &[String],
    me: &mut Seen,
) -> Round {
    (me.initialized, me.last_index) = (running.initialized(), running.last_index());
    // What cannot be read is told by whoever needs it.
    let newest = blocking::in_place(|| Sample::newest(&running.log));
    me.committed = newest.unwrap_or_default();
    let mut round = look(&*starting.run.transport, addresses, me).await;
    // Whatever the leader knew when it answered is in the log by now.
    me.last_index = running.last_index();
    let _unread = note_contradictions(&running.log, me, &mut round);
    if running.leaderless_for().is_none_or(|silence| silence > TICK) {
        // A copy of a disk may have told the cluster another address, and then nobody is elected.
        running.peers.met(round.seen.values().filter(|seen| seen.incarnation > 0));
    }
    round
}

/// What it would know of itself if it were started now.
fn standing(running: &Running, membership: &Membership) -> Standing {
    Standing {
        cluster: running.identity.cluster,
        last_index: running.metrics().last_log_index.unwrap_or(0),
        membership: membership.clone(),
        ..Standing::default()
    }
}

/// Whether somebody who follows a leader has another address for this replica. Its own log may not tell,
/// since that was changed after the leader was heard last.
fn is_missed(round: &Round, me: &Seen) -> bool {
    round.seen.values().any(|seen| {
        let known = seen.membership.get_node(&me.node);
        let is_led = seen.cluster == me.cluster && seen.is_led_within(TICK * LOOK_EVERY);
        is_led && known.is_some_and(|known| !me.member.is_known_as(known))
    })
}

/// Why a replica leaves by what was judged. What one look shows may be over with the next, unless it is
/// another process on a copy of the disk.
fn left(verdict: Verdict, doubts: &mut bool, is_sure: bool) -> Option<Left> {
    let (why, for_good) = match verdict {
        Verdict::StandBack(why) => (why, None),
        Verdict::Distrust(why) => (why, Some(ForGood::Distrusted)),
        Verdict::Replaced(why) => (why, Some(ForGood::Replaced)),
        _ => {
            *doubts = false;
            return None;
        }
    };
    (std::mem::replace(doubts, true) || is_sure).then_some(Left { why, for_good })
}

/// Notes what is left to do while there is no leader, for whoever asks why this replica is not ready.
fn tell_way_out(
    starting: &Starting,
    running: &Running,
    case: &Case<'_>,
    standing: &Standing,
    round: &Round,
) {
    let is_led = running.leaderless_for().is_some_and(|silence| silence < TICK * LOOK_EVERY);
    let way_out = if is_led { String::new() } else { way_out(case, standing, round) };
    starting.replica.change_lobby(|lobby| lobby.way_out = way_out);
}

/// Notes for whoever asks that this replica is no member any more.
fn tell_removal(starting: &Starting, cluster: &ClusterOptions, by: Option<&str>) {
    let remedy = || {
        if cluster.rejoins() {
            return "stop it; if it is to stay, it joins anew by itself within minutes".to_owned();
        }
        let path = starting.storage.path.display();
        format!("stop it; to have it join anew, move {path} away and start it again")
    };
    let removed = by.map(|by| Removed { by: by.to_owned(), remedy: remedy() });
    starting.replica.change_lobby(|lobby| lobby.removed = removed);
}

/// Has a member's own changed flag change how many voters the cluster wants, once. Who joins does not know
/// better than those that are there.
async fn tell_voters(starting: &Starting, identity: &Identity) {
    let expect = starting.run.voters.expect;
    let told = starting.folder.notes(identity).map_or(0, |notes| notes.expect);
    if expect == 0 || told == expect as u64 {
        return;
    }
    if told > 0 {
        want_voters(starting, expect).await;
    }
    // What is not noted is told again at the next start.
    let noted = starting.folder.change_notes(identity, |notes| notes.expect = expect as u64);
    if let Err(err) = noted {
        tracing::warn!(err = %err, "the wanted number of voters was not noted");
    }
}

async fn want_voters(starting: &Starting, wanted: usize) {
    let change = Change::WantVoters(u32::try_from(wanted).unwrap_or(u32::MAX));
    while let Ok(running) = starting.replica.running() {
        match running.members.change(change.clone(), Instant::now() + TELL_TIMEOUT).await {
            Ok(()) => return,
            Err(Refused::Never(why)) => {
                return tracing::warn!(err = why, "the cluster wants as many voters as before");
            }
            Err(Refused::Now(_)) => tokio::time::sleep(TICK).await,
        }
    }
}

/// Who says that this replica is no member any more, and is led by a quorum.
fn removed(standing: &Standing, me: u64, round: &Round) -> Option<String> {
    // However short its log is: a leader knows its members.
    let leaders = round.seen.values().filter(|seen| {
        let leads = seen.leads && seen.cluster == standing.cluster && !seen.contradicts;
        leads && seen.membership.get_node(&me).is_none()
    });
    let mut without = going_on_without(me, standing, round).chain(leaders);
    let peer = without.find(|seen| seen.is_led_within(TICK * LOOK_EVERY))?;
    Some(peer.member.name.clone())
}
