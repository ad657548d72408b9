//! Who leads, as far as this replica knows, and the way there.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use crate::pb::v1;
use crate::raft::peers::connections::Peers;
use crate::raft::state::store::Raft;
use crate::raft::transport::{Answer, Call, CallError, Lane, Peer};
use crate::raft::types::{Member, ServerMetrics};

/// Beyond what the leader takes, for the way to it and back.
const WAY: Duration = Duration::from_millis(250);

/// Tells who leads. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct LeaderView {
    raft: Raft,
    me: u64,
    peers: Arc<Peers>,
}

/// Who leads.
pub(in crate::raft) enum Leader {
    /// This replica, as it believes.
    Here(u64),
    /// Another one.
    At(LeaderPeer),
    /// An election is due or under way.
    Unknown,
}

impl LeaderView {
    pub(in crate::raft) fn new(raft: Raft, me: u64, peers: Arc<Peers>) -> LeaderView {
        LeaderView { raft, me, peers }
    }

    fn metrics(&self) -> ServerMetrics {
        // Cloned, since a borrowed watch value must not be held across an await.
        self.raft.server_metrics().borrow_watched().clone()
    }

    pub(in crate::raft) fn current(&self) -> Leader {
        let metrics = self.metrics();
        match metrics.current_leader {
            None => Leader::Unknown,
            Some(id) if id == self.me => Leader::Here(id),
            Some(id) => match metrics.membership_config.membership().get_node(&id) {
                Some(member) => Leader::At(LeaderPeer {
                    id,
                    member: member.clone(),
                    peers: Arc::clone(&self.peers),
                }),
                None => Leader::Unknown,
            },
        }
    }

    /// Waits until another than `leader` leads, or nobody.
    pub(in crate::raft) async fn replaced(&self, leader: Option<u64>) {
        let mut metrics = self.raft.server_metrics();
        while metrics.borrow_watched().current_leader == leader {
            if metrics.changed().await.is_err() {
                // Raft has ended; whoever waits must not spin.
                std::future::pending::<()>().await;
            }
        }
    }

    /// Waits until somebody leads, at most for `timeout`.
    pub(in crate::raft) async fn elected(&self, timeout: Duration) {
        // Either way the caller looks again.
        let _elapsed = tokio::time::timeout(timeout, self.replaced(None)).await;
    }
}

/// Another replica, which leads.
pub(in crate::raft) struct LeaderPeer {
    id: u64,
    member: Member,
    peers: Arc<Peers>,
}

impl LeaderPeer {
    pub(in crate::raft) fn id(&self) -> u64 {
        self.id
    }

    pub(in crate::raft) fn member(&self) -> &Member {
        &self.member
    }

    pub(in crate::raft) fn name(&self) -> &str {
        &self.member.name
    }

    pub(in crate::raft) async fn propose(
        &self,
        timeout: Duration,
        request: v1::ProposeRequest,
    ) -> Result<v1::ProposeResponse, CallError> {
        self.ask(Lane::Log, timeout, |peer, call| peer.propose(call, request)).await
    }

    pub(in crate::raft) async fn read_index(
        &self,
        timeout: Duration,
        request: v1::ReadIndexRequest,
    ) -> Result<v1::ReadIndexResponse, CallError> {
        self.ask(Lane::Control, timeout, |peer, call| peer.read_index(call, request)).await
    }

    pub(in crate::raft) async fn change_members(
        &self,
        timeout: Duration,
        request: v1::ChangeMembersRequest,
        by_operator: bool,
    ) -> Result<v1::ChangeMembersResponse, CallError> {
        let change = |peer: &dyn Peer, mut call: Call| {
            if by_operator {
                // As the operator's tool would have asked the leader itself.
                call.route.from = 0;
            }
            peer.change_members(call, request)
        };
        self.ask(Lane::Control, timeout, change).await
    }

    async fn ask<T>(
        &self,
        lane: Lane,
        timeout: Duration,
        question: impl FnOnce(&dyn Peer, Call) -> Answer<T>,
    ) -> Result<T, CallError> {
        let call = self.peers.call(self.id, timeout + WAY);
        let address = &self.member.address;
        self.peers.ask_node(self.id, address, lane, |peer| question(peer, call)).await
    }
}
