//! Faults for drills. The leader approves one at a time, and only if the cluster can spare the replica.

use std::time::Duration;

use tokio::time::Instant;

use super::changes::{CHANGE_TIMEOUT, Members};
use super::error::MembershipError::{self, Permanent, Retryable, Unconfirmed};
use super::error::error_from_pb;
use crate::limits::SILENCE_MAX;
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::peers::Lane;
use crate::quorum::Quorum;
use crate::raft::Status;
use crate::runtime::spawn;

/// The time for the response to reach the caller, possibly through the replica that is about to fail.
const DELAY: Duration = Duration::from_millis(250);

impl Members {
    /// On the leader. `next_change` is when the next change may be checked: it must see this fault.
    pub(super) async fn order_fault(
        &self,
        status: &Status,
        fault: v1::Fault,
        next_change: &mut Option<Instant>,
    ) -> Result<(), MembershipError> {
        let (id, name) = (fault.node_id, status.name_of(fault.node_id));
        let Some(member) = status.membership.get_node(&id) else {
            return Err(Permanent(format!("{name} is not a member")));
        };
        let can_spare =
            |known: &Quorum, probed: &Quorum| known.can_spare(id) && probed.can_spare(id);
        if let Err(fresh) = self.await_evidence(can_spare).await? {
            // A voter that has just returned is steady within seconds.
            let is_settling = fresh.members.iter().any(|it| it.is_unsteady && fresh.is_up(it));
            let kind = if is_settling { Retryable } else { Permanent };
            return Err(kind(format!(
                "the cluster cannot spare {name}: too few other voters are up and steady; see \
                 `quorumgate ctl status`"
            )));
        }
        let result = if id == self.raft.me {
            self.suffer(fault)
        } else {
            let peers = &self.peers;
            let change = Some(Change::Fault(fault));
            let order = v1::ChangeMembersRequest { change, ..Default::default() };
            let response = peers.request_node(id, &member.address, Lane::Control, |peer| {
                peer.change_members(peers.call(id, CHANGE_TIMEOUT), order)
            });
            let unknown =
                |err| Some(Unconfirmed(format!("{name} did not confirm the fault: {err}")));
            response.await.map_or_else(unknown, error_from_pb).map_or(Ok(()), Err)
        };
        *next_change = Some(Instant::now() + 4 * DELAY);
        result
    }

    /// On a follower, for a fault that the replica `from` has approved.
    pub(crate) fn obey(&self, from: u64, fault: v1::Fault) -> Result<(), MembershipError> {
        if self.raft.status().leader != Some(from) || fault.node_id != self.raft.me {
            return Err(Retryable("the leader has changed".to_owned()));
        }
        self.suffer(fault)
    }

    fn suffer(&self, fault: v1::Fault) -> Result<(), MembershipError> {
        let Some(hook) = self.fault_hook else {
            let name = self.raft.status().name_of(self.raft.me);
            return Err(Permanent(format!("{name} was started without --cluster.enable-faults")));
        };
        let silence = fault.silence_ms.map(Duration::from_millis);
        if silence > Some(SILENCE_MAX) {
            return Err(Permanent(format!("a silence may last at most {SILENCE_MAX:?}")));
        }
        spawn(async move {
            tokio::time::sleep(DELAY).await;
            hook(silence);
        });
        Ok(())
    }
}
