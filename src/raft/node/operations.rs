//! The operations that write to the log or change the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::Precondition;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::decompose::DecomposeResult as _;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};

use super::Raft;
use crate::instrument::fault_injection::{self, FailPoint};
use crate::raft::error::{Error, raft_error};
use crate::raft::status::Status;
use crate::raft::types::{Command, LogId, Member, Membership, MembershipChange, Reply};

/// Why an entry has no result.
pub(crate) enum AppendError {
    /// It is not in the log.
    NotLeader,
    /// It may still be committed.
    Unknown,
    /// Raft has stopped.
    Fatal(String),
}

impl Raft {
    /// Appends an entry as the leader, and waits until it is applied.
    pub(crate) async fn append(&self, command: Command) -> Result<(LogId, Reply), AppendError> {
        match self.inner.client_write(command).await.decompose() {
            Ok(Ok(response)) => Ok((response.log_id, response.data)),
            Ok(Err(ClientWriteError::ForwardToLeader(_))) => Err(AppendError::NotLeader),
            Ok(Err(_)) => Err(AppendError::Unknown),
            Err(fatal) => Err(AppendError::Fatal(fatal.to_string())),
        }
    }

    /// Initializes a new cluster with these members, unless Raft is already initialized.
    pub(crate) async fn form(&self, members: BTreeMap<u64, Member>) -> Result<(), Error> {
        if self.inner.is_initialized().await.map_err(raft_error)? {
            return Ok(());
        }
        fault_injection::at(FailPoint::InitializeBefore).map_err(raft_error)?;
        self.inner.initialize(members).await.map_err(raft_error)?;
        fault_injection::at(FailPoint::InitializeAfter).map_err(raft_error)
    }

    /// Commits a change, provided that the membership in `status` is still current. Returns the entry and
    /// its membership.
    pub(crate) async fn change_members(
        &self,
        status: &Status,
        change: MembershipChange,
    ) -> Result<(LogId, Membership), String> {
        let last_membership_log_id = *status.membership.log_id();
        let precondition = [Precondition::LastMembershipLogId { last_membership_log_id }];
        match self.inner.change_membership_if(change, false, precondition).await {
            Ok(response) => Ok((response.log_id, response.membership.unwrap_or_default())),
            Err(RaftError::APIError(err)) => {
                tracing::debug!(err = %err, "raft rejected a membership change");
                Err(match err {
                    ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(
                        _,
                    )) => "another membership change is in progress".to_owned(),
                    _ => "the leader or the membership changed concurrently".to_owned(),
                })
            }
            Err(err) => Err(err.to_string()),
        }
    }

    /// Starts an election at once. The only voter need not wait for another leader's heartbeat.
    pub(crate) async fn lead_alone(&self) -> Result<(), Error> {
        self.inner.trigger().elect(false).await.map_err(raft_error)
    }

    /// Sends the next heartbeat now, if this replica leads. Returns whether Raft still runs.
    pub(crate) async fn send_heartbeat(&self) -> bool {
        self.inner.trigger().heartbeat().await.is_ok()
    }

    /// Starts no election for `time`, unless a leader calls and fails meanwhile.
    pub(crate) fn postpone_election(&self, time: Duration) {
        self.election_timer.postpone(time);
    }

    /// Begins to transfer leadership. This leader resigns unless it is replaced within `patience`.
    pub(crate) async fn transfer_to(&self, to: u64, patience: Duration) -> Result<(), String> {
        self.inner.trigger().transfer_leader(to).await.map_err(|err| err.to_string())?;
        let vote = self.inner.server_metrics().borrow_watched().vote;
        self.election_timer.on_leader_transfer(vote, patience);
        Ok(())
    }
}
