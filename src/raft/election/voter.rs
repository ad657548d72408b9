//! A replica's responses to candidates, and to a leader that transfers its leadership.
//!
//! openraft responds to nothing while it saves a vote or truncates the log. A pre-vote promises nothing
//! about the disk, so it gets its response here.
//!
//! The leader's lease only prevents needless elections: openraft still grants and counts every vote.

use std::sync::Arc;

use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};

use super::exit::ExitDetector;
use crate::pb::v1;
use crate::peers::CallError;
use crate::raft::log::disk_monitor::DiskMonitor;
use crate::raft::log::votes::Votes;
use crate::raft::node::Raft;
use crate::raft::types::{TypeConfig, convert};

pub(crate) struct Voter {
    pub(in crate::raft) raft: Arc<Raft>,
    pub(crate) votes: Votes,
    pub(in crate::raft) disk: DiskMonitor,
    pub(crate) exits: ExitDetector,
}

impl Voter {
    /// Decides on a vote. It is denied while this replica has a working leader, unless that leader is
    /// transferring its leadership.
    pub(crate) async fn vote(&self, pb: &v1::VoteRequest) -> Result<v1::VoteResponse, CallError> {
        let request = convert::vote_request_from_pb(pb).map_err(CallError::invalid)?;
        if pb.pre_vote {
            return Ok(convert::vote_reply_to_pb(&self.pre_vote(&request).await));
        }
        let is_denied = !pb.leadership_transfer && self.has_leader().await;
        self.raft.election_timer.on_other_candidate();
        if is_denied {
            return Ok(convert::vote_reply_to_pb(&self.denial()));
        }
        // This only makes openraft skip its own lease, which is much longer: see `engine`.
        let request = VoteRequest { leadership_transfer_from: self.votes.newest(), ..request };
        let response = self.raft.inner.vote(request).await.map_err(CallError::failed)?;
        Ok(convert::vote_reply_to_pb(&response))
    }

    /// Decides on a pre-vote, which is denied while this replica has a working leader.
    async fn pre_vote(&self, request: &VoteRequest<TypeConfig>) -> VoteResponse<TypeConfig> {
        let is_open = !self.has_leader().await && !self.votes.is_election_pending();
        let denied = self.denial();
        let vote_granted = is_open
            && request.last_log_id >= denied.last_log_id
            && request.vote >= denied.vote
            && (self.disk.latency().is_zero()
                || self.raft.election_timer.try_support(request.vote.leader_id.node_id));
        VoteResponse { vote_granted, ..denied }
    }

    fn denial(&self) -> VoteResponse<TypeConfig> {
        let last_log = self.raft.last_log();
        VoteResponse::new(self.raft.status().vote, last_log, false)
    }

    /// Whether this replica is a leader with a quorum, or has just heard one that has not exited since.
    async fn has_leader(&self) -> bool {
        let heard = || {
            let leader = self.raft.election_timer.leader_within(self.raft.timing.lease());
            leader.filter(|it| Some(*it) >= self.votes.newest())
        };
        let exited = match heard() {
            Some(leader) => self.exits.has_exited(leader).await.then_some(leader),
            None => None,
        };
        heard().is_some_and(|it| Some(it) != exited) || self.raft.has_quorum()
    }

    pub(crate) async fn transfer_leader(
        &self,
        pb: &v1::TransferLeaderRequest,
    ) -> Result<v1::TransferLeaderResponse, CallError> {
        let mut request = convert::transfer_from_pb(pb).map_err(CallError::invalid)?;
        let from = *request.from_leader();
        // The successor first makes the leader's last entries durable.
        self.raft.election_timer.on_leader_transfer(from, 3 * self.disk.latency());
        // A successor that has the last entry may campaign before that is durable. Its vote is written
        // after the entry, often with the same fsync.
        if request.last_log_id() <= self.raft.last_log().as_ref() {
            request = TransferLeaderRequest::new(from, *request.to_node_id(), None);
        }
        let response = self.raft.inner.handle_transfer_leader(request).await;
        let refused = response.map_err(CallError::failed)?.err().map(|why| why.to_string());
        Ok(v1::TransferLeaderResponse {
            refused: refused.unwrap_or_default(),
            ..Default::default()
        })
    }
}
