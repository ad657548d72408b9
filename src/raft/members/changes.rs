//! Who belongs to the cluster, and the way to every change of that.
//!
//! Only the leader changes anything, one thing at a time, and only what it has looked at: what a change
//! was judged by must still be so when it is made.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, Instant as _, Precondition};
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, timeout};

use crate::group;
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::raft::error::Unavailable;
use crate::raft::leader::view::{Leader, LeaderView};
use crate::raft::peers::connections::Peers;
use crate::raft::peers::followers::{ALIVE_FOR, silence};
use crate::raft::requests::proposer::Proposer;
use crate::raft::state::store::Raft;
use crate::raft::types::{Member, Membership, Metrics, NodeId, TypeConfig, name_of};
use crate::telemetry::trace::Span;

use super::absent::Absent;
use super::invited::Invited;
use super::places::Policy;
use super::refused::{Refused, refused_from_pb};
use super::transfer::{Cause, Transfer};
use super::wish::Wish;

/// How long one change may take to be committed.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);
const NO_LEADER: &str =
    "no leader is known; if that lasts, start its other members, with their disks";
const TOO_FEW: &str = "too few voters answer the leader: start its other members, with their disks";
/// Pause before a change that found no leader is asked for again.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Changes the membership. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct Members {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    raft: Raft,
    pub(super) me: u64,
    pub(super) peers: Arc<Peers>,
    leader: LeaderView,
    transfer: Transfer,
    proposer: Proposer,
    pub(super) policy: Policy,
    pub(super) absent: Absent,
    pub(super) invited: Invited,
    changing: Mutex<()>,
}

impl Members {
    pub(in crate::raft) fn new(
        raft: Raft,
        peers: &Arc<Peers>,
        leader: LeaderView,
        transfer: Transfer,
        proposer: Proposer,
        policy: Policy,
    ) -> Members {
        let (me, peers) = (peers.me(), Arc::clone(peers));
        let (absent, invited, changing) = (Absent::default(), Invited::default(), Mutex::default());
        let inner = Inner {
            raft,
            me,
            peers,
            leader,
            transfer,
            proposer,
            policy,
            absent,
            invited,
            changing,
        };
        Members { inner: Arc::new(inner) }
    }

    /// Has the leader make a change, whoever it is, before the deadline.
    pub(in crate::raft) async fn change(
        &self,
        wish: impl Into<Wish>,
        deadline: Instant,
    ) -> Result<(), Refused> {
        let wish = wish.into();
        let first = self.metrics().current_leader;
        loop {
            let metrics = self.metrics();
            // Asked again, the new leader would only hand the lead on.
            if wish.change == Change::TransferLeader(0)
                && metrics.current_leader.is_some_and(|id| first.is_some_and(|first| id != first))
            {
                return Ok(());
            }
            let refused = match self.inner.leader.current() {
                Leader::Here(_) => self.change_as_leader(wish.clone()).await.err(),
                Leader::At(peer) => {
                    let request = v1::ChangeMembersRequest {
                        change: Some(wish.change.clone()),
                        label: String::new(),
                        keep: wish.keep.clone(),
                    };
                    let changed = peer.change_members(CHANGE_TIMEOUT, request, wish.by_operator);
                    match changed.await {
                        Ok(response) => refused_from_pb(response),
                        Err(err) => Some(Refused::Now(format!(
                            "the leader {}: {err}; if that lasts, start its other members, with their disks",
                            peer.name()
                        ))),
                    }
                }
                Leader::Unknown => Some(Refused::Now(NO_LEADER.to_owned())),
            };
            match refused {
                None => return Ok(()),
                Some(Refused::Now(_)) if Instant::now() + RETRY_PAUSE < deadline => {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                Some(refused) => return Err(refused),
            }
        }
    }

    /// Makes a change here.
    pub(in crate::raft) async fn change_as_leader(
        &self,
        wish: impl Into<Wish>,
    ) -> Result<(), Refused> {
        let Wish { change, by_operator, keep } = wish.into();
        let _turn = self.turn().await?;
        let metrics = self.metrics();
        if metrics.current_leader != Some(self.inner.me) {
            return Err(Refused::Now("this replica does not lead".to_owned()));
        }
        match change {
            Change::Join(member) => self.join(&metrics, member, by_operator).await,
            Change::Promote(id) => self.promote(&metrics, id, None).await,
            Change::Remove(id) => self.remove(&metrics, id).await,
            Change::TransferLeader(0) => self.inner.transfer.hand_over(Cause::Asked).await,
            Change::TransferLeader(id) => self.inner.transfer.have_lead(&metrics, id).await,
            Change::WantVoters(voters) => self.want(&metrics, voters as usize, keep).await,
            Change::Unfence(_) => Err(Refused::Never("this replica is not fenced".to_owned())),
            Change::FinishUpgrade(_) => {
                let deadline = Instant::now() + CHANGE_TIMEOUT;
                let proposed = self.inner.proposer.propose_own(group::Change::Upgrade, deadline);
                proposed.await.map_err(|unavailable| match unavailable {
                    Unavailable::NotUpgraded(why) => Refused::Never(why),
                    other => Refused::Now(other.to_string()),
                })
            }
        }
    }

    /// One thing at a time.
    pub(super) async fn turn(&self) -> Result<MutexGuard<'_, ()>, Refused> {
        let turn = timeout(CHANGE_TIMEOUT, self.inner.changing.lock()).await;
        turn.map_err(|_| Refused::Now("another change is under way".to_owned()))
    }

    /// Completes a change that an earlier leader had begun, if there is one.
    pub(super) async fn complete(&self) -> Result<(), Refused> {
        let _turn = self.turn().await?;
        let metrics = self.metrics();
        if metrics.membership_config.membership().get_joint_config().len() < 2 {
            return Ok(());
        }
        self.submit(&metrics, ChangeMembers::AddVoterIds(BTreeSet::new())).await
    }

    pub(super) fn me(&self) -> u64 {
        self.inner.me
    }

    pub(super) fn metrics(&self) -> Metrics {
        self.inner.raft.metrics().borrow_watched().clone()
    }

    pub(in crate::raft) fn policy(&self) -> Policy {
        self.inner.policy
    }

    pub(super) fn absent(&self) -> &Absent {
        &self.inner.absent
    }

    /// Whom an operator has taken in and who does not vote yet.
    pub(super) fn invited(&self, membership: &Membership) -> BTreeSet<u64> {
        self.inner.invited.among(membership)
    }

    async fn remove(&self, metrics: &Metrics, id: u64) -> Result<(), Refused> {
        let membership = metrics.membership_config.membership();
        // Whoever asks again cannot know that the first time was enough.
        if membership.get_node(&id).is_none() {
            return Ok(());
        }
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let name = name_of(metrics, id);
        let change = if voters.contains(&id) {
            let left: Vec<u64> = voters.iter().copied().filter(|voter| *voter != id).collect();
            self.check_quorum(&left, &format!("without {name}")).await?;
            if id == self.inner.me {
                self.inner.transfer.hand_over(Cause::Removal).await?;
                return Err(Refused::Now("the lead was handed over first".to_owned()));
            }
            ChangeMembers::RemoveVoters(BTreeSet::from([id]))
        } else {
            ChangeMembers::RemoveNodes(BTreeSet::from([id]))
        };
        self.submit(metrics, change).await?;
        tracing::info!(node = %NodeId(id), name, "a member was removed");
        Ok(())
    }

    /// Refuses a change that would leave these voters, if too few of them answer for anything to be
    /// committed then.
    pub(super) async fn check_quorum(&self, voters: &[u64], changed: &str) -> Result<(), Refused> {
        let needed = voters.len() / 2 + 1;
        let up = self.answering(voters, needed).await;
        if self.metrics().current_leader != Some(self.inner.me) {
            return Err(Refused::Now("this replica leads no longer".to_owned()));
        }
        if up < needed {
            return Err(Refused::Never(format!(
                "{changed}, {up} of {} voters would be alive and {needed} are needed: nothing would \
                 be accepted any more",
                voters.len()
            )));
        }
        Ok(())
    }

    /// How many of these voters answer what is sent to them from now on; waits for no more than are
    /// needed. That one of them answered a moment ago would not do: without it, the change could never
    /// be committed, and nothing else either.
    async fn answering(&self, voters: &[u64], needed: usize) -> usize {
        let asked = Instant::now();
        loop {
            let metrics = self.metrics();
            let answers = |voter: u64| {
                silence(&metrics, voter).is_some_and(|silence| silence < asked.elapsed())
            };
            let up = voters.iter().filter(|id| **id == self.inner.me || answers(**id)).count();
            if up >= needed || asked.elapsed() >= ALIVE_FOR {
                return up;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Whether a change can be committed now, as far as this leader knows.
    pub(super) fn is_followed(&self) -> bool {
        let (raft, metrics) = (&self.inner.raft, self.metrics());
        let lease = Duration::from_millis(raft.config().election_timeout_max);
        let is_alone = metrics.membership_config.membership().voter_ids().eq([self.inner.me]);
        is_alone || metrics.last_quorum_acked.is_some_and(|acked| acked.elapsed() < lease)
    }

    /// Makes a change that was judged by these metrics.
    pub(super) async fn submit(
        &self,
        metrics: &Metrics,
        change: ChangeMembers<u64, Member>,
    ) -> Result<(), Refused> {
        // openraft would refuse it as well, with an error in the log for each time that it is tried.
        if !self.is_followed() {
            return Err(Refused::Now(TOO_FEW.to_owned()));
        }
        let last_membership_log_id = *metrics.membership_config.log_id();
        let as_judged = [Precondition::LastMembershipLogId { last_membership_log_id }];
        let span = Span::rare("change members");
        span.text("quorumgate.change", &change);
        let changed = self.inner.raft.change_membership_if(change, false, as_judged);
        let changed = timeout(CHANGE_TIMEOUT, changed).await;
        if let Ok(Ok(made)) = &changed
            && let Some(membership) = &made.membership
        {
            span.at(made.log_id.index, made.log_id.leader_id.term)
                .text("quorumgate.voters", names(membership, membership.voter_ids()))
                .text("quorumgate.learners", names(membership, membership.learner_ids()));
        }
        span.end(committed(changed))
    }
}

fn names(membership: &Membership, ids: impl Iterator<Item = u64>) -> String {
    let mut names: Vec<_> = ids.filter_map(|id| Some(&*membership.get_node(&id)?.name)).collect();
    names.sort_unstable();
    names.join(",")
}

fn committed<T>(
    result: Result<
        Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>,
        tokio::time::error::Elapsed,
    >,
) -> Result<(), Refused> {
    match result {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(RaftError::APIError(err))) => {
            tracing::debug!(err = %err, "raft has refused a change of the members");
            let why = match err {
                ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_)) => {
                    "another change is under way"
                }
                _ => "the lead or the members have changed meanwhile",
            };
            Err(Refused::Now(why.to_owned()))
        }
        Ok(Err(err)) => Err(Refused::Now(err.to_string())),
        Err(_) => Err(Refused::Now("not committed in time".to_owned())),
    }
}
