//! Starts elections, and keeps slow disks from prolonging them.

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest};
use tokio::task::AbortHandle;

use super::election_timer::ElectionTimer;
use crate::raft::fault::Fault;
use crate::raft::log::disk_monitor::DiskMonitor;
use crate::raft::log::votes::Votes;
use crate::raft::peers::network::Network;
use crate::raft::peers::table::PeerTable;
use crate::raft::state::store::Raft;
use crate::raft::timings::MONITOR_INTERVAL;
use crate::raft::types::Metrics;

/// How many turns a replica that would be a bad leader leaves to the others.
const TURNS_SKIPPED: u32 = 4;

/// The components that elections depend on.
#[derive(Clone)]
pub(in crate::raft) struct Campaign {
    pub(in crate::raft) raft: Raft,
    pub(in crate::raft) timer: ElectionTimer,
    pub(in crate::raft) votes: Votes,
    pub(in crate::raft) disk: DiskMonitor,
    pub(in crate::raft) table: Arc<PeerTable>,
    pub(in crate::raft) network: Network,
}

impl Campaign {
    /// Spawns the task that starts elections when they are due.
    pub(in crate::raft) fn start(self) -> AbortHandle {
        let task = async move {
            tokio::select! {
                biased;
                _stopped = self.start_elections() => {}
                () = self.request_votes_early() => {}
            }
        };
        tokio::spawn(task).abort_handle()
    }

    /// Runs until Raft stops.
    async fn start_elections(&self) -> Option<()> {
        loop {
            self.timer.until_due().await;
            let metrics = self.raft.metrics().borrow_watched().clone();
            if metrics.state.is_leader() {
                self.timer.reset();
            } else if self.votes.is_election_pending() {
                self.timer.on_other_candidate();
            } else if self.takes_turn(&metrics) {
                // A transfer to no node only ends openraft's own lease: see `node::engine`.
                let end_lease = TransferLeaderRequest::new(metrics.vote, 0, None);
                let _accepted = self.raft.handle_transfer_leader(end_lease).await.ok()?;
                // With pre-vote, no term changes until a majority would vote for this replica.
                self.raft.trigger().elect(true).await.ok()?;
            }
        }
    }

    /// Whether to start the election that is due. A slow disk leaves the first turn to faster ones.
    fn takes_turn(&self, metrics: &Metrics) -> bool {
        let is_slow = !self.disk.latency().is_zero();
        let skipped = if self.could_lead(metrics) { u32::from(is_slow) } else { TURNS_SKIPPED };
        self.timer.on_election_due() > skipped && (!is_slow || self.timer.try_support(metrics.id))
    }

    fn could_lead(&self, metrics: &Metrics) -> bool {
        let voters = || metrics.membership_config.membership().voter_ids();
        let linked =
            voters().filter(|id| self.table.links.between(metrics.id, *id) != Some(Fault::Link));
        self.disk.fault().is_none() && linked.count() > voters().count() / 2
    }

    /// Lets the voters save their votes while this candidate's slow disk saves its own. Their responses
    /// are ignored: openraft asks again once its vote is durable, and counts only those responses.
    async fn request_votes_early(&self) {
        let mut previous = None;
        while let Some(vote) = self.votes.next_pending(previous).await {
            previous = Some(vote);
            if vote.leader_id.node_id != self.network.me || vote.committed {
                continue;
            }
            if self.disk.latency().is_zero() {
                // The disk may have only just become slow.
                tokio::time::sleep(MONITOR_INTERVAL).await;
                if !self.votes.is_pending(vote) {
                    continue;
                }
            }
            let last_log = self.raft.data_metrics().borrow_watched().last_log;
            let members = Arc::clone(&self.raft.metrics().borrow_watched().membership_config);
            let leadership_transfer = self.timer.is_transfer_to(vote.leader_id.term);
            let request = VoteRequest { leadership_transfer, ..VoteRequest::new(vote, last_log) };
            self.network.announce_candidate(members.membership(), &request);
        }
    }
}
