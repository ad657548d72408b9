//! What the leader does about the members unasked: learners that have caught up become voters, and
//! members that are gone are removed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior};

use crate::pb::v1::change_members_request::Change;
use crate::raft::peers::followers::ALIVE_FOR;
use crate::raft::runtime::seldom::Seldom;
use crate::raft::types::{Membership, Metrics};

use super::changes::Members;
use super::lag::lacks;
use super::places::{Place, Voter, place_for};
use super::wanted::said;

const INTERVAL: Duration = Duration::from_millis(250);
/// How long a learner has to keep up before it becomes a voter.
pub(in crate::raft) const STABLE_FOR: Duration = Duration::from_millis(500);

/// When members that are gone are removed without anybody asking.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CleanUp {
    /// Dead for this long.
    pub(crate) after: Duration,
    /// Voters that are left in any case.
    pub(crate) voters_min: usize,
}

/// Starts it.
pub(in crate::raft) fn start(members: Members, clean_up: Option<CleanUp>) -> AbortHandle {
    tokio::spawn(tend(members, clean_up)).abort_handle()
}

async fn tend(members: Members, clean_up: Option<CleanUp>) {
    let me = members.me();
    let mut ticks = tokio::time::interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut autopilot = Autopilot { members, clean_up, keeps_up: BTreeMap::new() };
    let said = Seldom::default();
    loop {
        ticks.tick().await;
        let members = autopilot.members.clone();
        let metrics = members.metrics();
        if metrics.current_leader != Some(me) {
            autopilot.keeps_up.clear();
            members.absent().forget();
            continue;
        }
        // Without a quorum, each try would only be a line of log.
        let due = autopilot.due(&metrics, me).filter(|_| members.is_followed());
        let Some(change) = due else { continue };
        let done = match change {
            Due::Complete => members.complete().await,
            Due::SayWanted => members.say_wanted().await,
            Due::Seat(id, place) => members.seat(&metrics, id, place).await,
            Due::Change(change) => members.change_as_leader(change).await,
        };
        if let Err(refused) = done
            && said.is_due(&refused.to_string())
        {
            tracing::warn!(err = %refused, "the membership was not changed; it is tried again");
        }
    }
}

enum Due {
    /// Complete a change that an earlier leader had begun.
    Complete,
    /// Say how many voters are wanted.
    SayWanted,
    /// Have a learner vote.
    Seat(u64, Place),
    Change(Change),
}

/// What a leader remembers of the members while it leads.
struct Autopilot {
    members: Members,
    clean_up: Option<CleanUp>,
    /// Since when each learner keeps up.
    keeps_up: BTreeMap<u64, Instant>,
}

impl Autopilot {
    fn due(&mut self, metrics: &Metrics, me: u64) -> Option<Due> {
        let membership = metrics.membership_config.membership();
        if membership.get_joint_config().len() > 1 {
            // One that this leader has begun is complete before it is this one's turn.
            return (metrics.committed_membership_config == metrics.membership_config)
                .then_some(Due::Complete);
        }
        self.observe(metrics);
        self.members.absent().observe(metrics, me);
        if said(membership) == 0 && self.members.wanted(membership) > 0 {
            return Some(Due::SayWanted);
        }
        if let Some((place, id)) = self.seat(membership) {
            return Some(Due::Seat(id, place));
        }
        let CleanUp { after, voters_min } = self.clean_up?;
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let is_gone = |id: &u64| self.members.absent().away(*id).is_some_and(|away| away >= after);
        let gone = membership.nodes().map(|(id, _)| *id).filter(is_gone);
        let mut removable = gone.filter(|id| !voters.contains(id) || voters.len() > voters_min);
        removable.next().map(|id| Due::Change(Change::Remove(id)))
    }

    /// The most urgent place that a learner can have, and which.
    fn seat(&self, membership: &Membership) -> Option<(Place, u64)> {
        let (absent, policy) = (self.members.absent(), self.members.policy());
        let voters = Voter::all(membership, |id| absent.away(id));
        let mut invited = self.members.invited(membership);
        invited.retain(|id| absent.away(*id).is_none_or(|away| away < ALIVE_FOR));
        let wanted = self.members.wanted(membership);
        let stable = self.keeps_up.iter().filter(|(_, since)| since.elapsed() >= STABLE_FOR);
        let places = stable.filter_map(|(id, _)| {
            let kept = if invited.contains(id) { 0 } else { invited.len() };
            // None is left is not the same as that any number is wanted.
            let wanted = if wanted == 0 { 0 } else { wanted.saturating_sub(kept).max(1) };
            let name = &membership.get_node(id)?.name;
            Some((place_for(name, &voters, wanted, policy.replace_after).ok()?, *id))
        });
        places.min()
    }

    fn observe(&mut self, metrics: &Metrics) {
        let membership = metrics.membership_config.membership();
        let now = Instant::now();
        let keeps_up = |id: u64| lacks(metrics, id).is_none();
        let learners: BTreeSet<u64> = membership.learner_ids().collect();
        self.keeps_up.retain(|id, _| learners.contains(id) && keeps_up(*id));
        for id in learners.into_iter().filter(|id| keeps_up(*id)) {
            self.keeps_up.entry(id).or_insert(now);
        }
    }
}
