//! Starts elections, and keeps slow disks from prolonging them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest};

use super::exit::ExitDetector;
use crate::pb::v1::IdentifyRequest;
use crate::peers::{CallError, Lane};
use crate::quorum::{Fault, majority};
use crate::raft::network::Network;
use crate::raft::node::Raft;
use crate::raft::observer::Observer;
use crate::raft::status::Status;
use crate::raft::types::{Member, Metrics, Vote};

/// How many turns a replica that would be a bad leader leaves to the others.
const TURNS_SKIPPED: u32 = 4;
/// How often a follower tries to replace a leader that has exited, before it leaves that to the timer.
const EARLY_ATTEMPTS: u32 = 3;

/// The components that elections depend on.
pub(crate) struct Campaign {
    pub(crate) raft: Arc<Raft>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) exits: ExitDetector,
    pub(crate) network: Network,
}

impl Campaign {
    /// Starts elections when they are due.
    pub(crate) async fn run(self) {
        tokio::select! {
            biased;
            _stopped = self.start_elections() => {}
            _stopped = self.replace_exited_leaders() => {}
            () = self.request_votes_early() => {}
        }
    }

    /// Runs until Raft stops.
    async fn start_elections(&self) -> Option<()> {
        loop {
            self.raft.election_timer.until_due().await;
            let metrics = self.raft.inner.metrics().borrow_watched().clone();
            if self.network.log.votes.is_election_pending() {
                self.raft.election_timer.on_other_candidate();
            } else if metrics.state.is_leader() {
                if self.raft.election_timer.is_transfer_to(metrics.current_term + 1) {
                    self.resign(metrics.vote).await?;
                }
                self.raft.election_timer.reset();
            } else if self.takes_turn(&metrics) {
                self.start_election(metrics.vote).await?;
            }
        }
    }

    /// Ends this replica's leadership after a failed transfer, so that it can be elected again. openraft
    /// cannot cancel a transfer, and the other voters may be unable to win an election. The vote for a
    /// node that does not exist changes no term, and is safe because nothing counts it.
    async fn resign(&self, current: Vote) -> Option<()> {
        tracing::warn!("no other voter has become the leader; stepping down for a new election");
        let higher = Vote::new(current.leader_id.term, current.leader_id.node_id.saturating_add(1));
        let mut request = VoteRequest::new(higher, self.raft.last_log());
        request.leadership_transfer_from = Some(current);
        self.raft.inner.vote(request).await.ok().map(drop)
    }

    /// Asks for pre-votes. `current` is this replica's vote. Returns `None` if Raft has stopped.
    async fn start_election(&self, current: Vote) -> Option<()> {
        // A transfer to no node only ends openraft's own lease: see `engine`.
        let end_lease = TransferLeaderRequest::new(current, 0, None);
        let _accepted = self.raft.inner.handle_transfer_leader(end_lease).await.ok()?;
        // With pre-vote, no term changes until a majority would vote for this replica.
        self.raft.inner.trigger().elect(true).await.ok()
    }

    /// Starts an election whenever the leader has exited, until Raft stops. All followers notice that
    /// together, so they take turns.
    async fn replace_exited_leaders(&self) -> Option<()> {
        let turn = self.raft.election_timer.turn();
        let mut seen = 0;
        loop {
            let leader = self.exits.next_exit(&mut seen).await?;
            for attempt in 0..EARLY_ATTEMPTS {
                let metrics = self.raft.inner.metrics().borrow_watched().clone();
                let Some(rank) = self.rank(&metrics, leader, turn).await else { break };
                if rank > 0 {
                    tokio::time::sleep(rank * turn).await;
                }
                if !self.is_vacant(leader) {
                    break;
                }
                if attempt == 0 {
                    let leader = self.raft.status().name_of(leader.leader_id.node_id);
                    tracing::info!(
                        leader,
                        "the leader appears to have exited; starting an election"
                    );
                }
                self.start_election(leader).await?;
                tokio::time::sleep(turn).await;
            }
        }
    }

    /// Whether `leader` has not called again, and this replica has not voted since.
    fn is_vacant(&self, leader: Vote) -> bool {
        self.exits.disconnected(leader).is_some() && self.network.log.votes.newest() <= Some(leader)
    }

    /// How many voters take their turn before this one: those with a longer log, or with an equal log
    /// and a higher node id. `None`: this replica leaves the election to the timer.
    async fn rank(&self, metrics: &Metrics, leader: Vote, timeout: Duration) -> Option<u32> {
        let members = metrics.membership_config.membership();
        let voters: Vec<u64> = members.voter_ids().collect();
        let is_fit = self.observer.disk.latency().is_zero() && self.could_lead(metrics);
        (is_fit && voters.contains(&metrics.id) && self.is_vacant(leader)).then_some(())?;
        let others =
            voters.iter().filter(|id| ![metrics.id, leader.leader_id.node_id].contains(id));
        let others = others.filter_map(|id| Some((*id, members.get_node(id)?)));
        let last = metrics.last_log_index.unwrap_or(0);
        let asked = others.map(|(id, member)| self.precedes(id, member, last, timeout));
        let reachable: Vec<bool> = join_all(asked).await.into_iter().flatten().collect();
        // Otherwise the fault may be in the network, which the leader can outlast.
        let is_quorum = reachable.len() + 1 >= majority(voters.len());
        is_quorum.then(|| reachable.into_iter().map(u32::from).sum())
    }

    /// Whether a voter precedes this replica, whose log ends at `last`. `None`: it cannot vote.
    async fn precedes(
        &self,
        id: u64,
        voter: &Member,
        last: u64,
        timeout: Duration,
    ) -> Option<bool> {
        let Raft { me, peers, .. } = &*self.raft;
        let call = peers.call(id, timeout);
        let response = peers.request_node(id, &voter.address, Lane::Control, |peer| {
            peer.identify(call, IdentifyRequest::default())
        });
        match response.await {
            Ok(it) => {
                Some(Fault::from_report(&it).is_none() && (it.last_log_index, id) > (last, *me))
            }
            Err(CallError::Timeout) => Some(id > *me),
            Err(_) => None,
        }
    }

    /// Whether to start the election that is due. A slow disk leaves the first turn to faster ones.
    fn takes_turn(&self, metrics: &Metrics) -> bool {
        let is_slow = !self.observer.disk.latency().is_zero();
        let skipped = if self.could_lead(metrics) { u32::from(is_slow) } else { TURNS_SKIPPED };
        self.raft.election_timer.on_election_due() > skipped
            && (!is_slow || self.raft.election_timer.try_support(metrics.id))
    }

    fn could_lead(&self, metrics: &Metrics) -> bool {
        self.observer.disk.fault().is_none()
            && self
                .observer
                .quorum(&Status::new(metrics, self.raft.timing))
                .isolation(metrics.id)
                .is_none()
    }

    /// Lets the voters save their votes while this candidate saves its own, before one of them campaigns too.
    /// Their responses are ignored: openraft asks again once its vote is durable, and counts only those.
    async fn request_votes_early(&self) {
        let mut previous = None;
        while let Some(vote) = self.network.log.votes.next_pending(previous).await {
            previous = Some(vote);
            if vote.leader_id.node_id != self.raft.me || vote.committed {
                continue;
            }
            let last_log = self.raft.last_log();
            let metrics = self.raft.inner.metrics().borrow_watched().clone();
            let mut request = VoteRequest::new(vote, last_log);
            let is_transfer = self.raft.election_timer.is_transfer_to(vote.leader_id.term);
            request.leadership_transfer_from = is_transfer.then_some(metrics.vote);
            self.network.announce_candidate(metrics.membership_config.membership(), &request);
        }
    }
}
