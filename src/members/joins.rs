//! Adds a replica as a learner, replacing dead learners where needed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::changes::Members;
use super::error::MembershipError::{self, Permanent, Retryable};
use super::target::{members_with_target, raise_target, stored_target};
use crate::limits::MEMBERS_MAX;
use crate::pb::v1;
use crate::peers::{CallError, Lane, check_version};
use crate::raft::{Member, Membership, MembershipChange, NodeId, Status};

/// The timeout for identifying a replica that an operator adds.
const INVITE_TIMEOUT: Duration = Duration::from_secs(2);

impl Members {
    /// Asks the replica at `address` who it is, for `ctl member add`. Fails if it has a cluster.
    pub(crate) async fn invite(&self, address: &str) -> Result<v1::Member, MembershipError> {
        let peers = &self.peers;
        let call = peers.call(0, INVITE_TIMEOUT);
        let request = v1::IdentifyRequest::default();
        let response = peers.request(address, Lane::Control, |peer| peer.identify(call, request));
        let failed =
            |err: CallError| Retryable(format!("{address}: {}", err.describe_first_call()));
        let v1::IdentifyResponse { node_id, name, address: advertised, initialized, .. } =
            response.await.and_then(|it| check_version(&it).map(|()| it)).map_err(failed)?;
        if initialized {
            return Err(Permanent(format!(
                "{name} at {address} belongs to a cluster already; only a replica with a new \
                 data directory can be added"
            )));
        }
        Ok(v1::Member { node_id, name, address: advertised, ..v1::Member::default() })
    }

    /// Adds a replica as a learner, or updates the address of an existing member.
    pub(super) async fn join(
        &self,
        status: &Status,
        joining: v1::Member,
        by_operator: bool,
    ) -> Result<(), MembershipError> {
        let membership = status.members();
        let id = joining.node_id;
        let name = joining.name;
        let address = joining.address;
        let target = if by_operator {
            self.target_after_add(membership, id, &name)
        } else {
            self.target_voters(membership)
        };
        let kept_names = membership.nodes().map(|(_, member)| &member.kept_names).max();
        let kept_names = kept_names.cloned().unwrap_or_default();
        let member = Member { name, address, voters_wanted: target, kept_names };
        let known = membership.get_node(&id);
        if known.is_some_and(|known| member.has_same_name_and_address(known))
            && (!by_operator || target == stored_target(membership))
        {
            return Ok(());
        }
        let mut updated = members_with_target(membership.nodes(), target);
        if known.is_some() {
            // A replica rejects calls addressed to another node id, so a wrong address cannot turn another
            // node into a voter.
            updated.insert(id, member);
            return self.submit(status, MembershipChange::SetNodes(updated)).await;
        }
        let replaced = self.replaced_by(status, &member.name)?;
        let name = member.name.clone();
        let address = member.address.clone();
        let changes = vec![
            MembershipChange::SetNodes(updated),
            MembershipChange::RemoveNodes(replaced),
            MembershipChange::AddNodes(BTreeMap::from([(id, member)])),
        ];
        self.submit(status, MembershipChange::Batch(changes)).await?;
        if by_operator {
            self.invited.lock().insert(id);
        }
        tracing::info!(node = %NodeId(id), name, address, "replica joined as a learner");
        Ok(())
    }

    /// The invited nodes that are still learners.
    pub(super) fn invited_learners(&self, membership: &Membership) -> BTreeSet<u64> {
        let invited = self.invited.lock();
        membership.non_write_voter_ids().filter(|id| invited.contains(id)).collect()
    }

    /// The target voter count after an operator adds this replica: raised, if needed, to cover it, the
    /// current voters and the learners invited earlier.
    fn target_after_add(&self, membership: &Membership, id: u64, name: &str) -> usize {
        let target = self.target_voters(membership);
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let is_voter_of_same_name =
            |(other, known): (&u64, &Member)| voters.contains(other) && known.name == name;
        if voters.contains(&id) || membership.nodes().any(is_voter_of_same_name) {
            return target;
        }
        let mut invited = self.invited_learners(membership);
        invited.insert(id);
        raise_target(target, voters.len() + invited.len())
    }

    /// The dead learners to remove when a replica joins: those of its name, and others if the
    /// cluster is full. Fails if a live member has the name, or if the cluster stays full.
    fn replaced_by(&self, status: &Status, name: &str) -> Result<BTreeSet<u64>, MembershipError> {
        let membership = status.members();
        let is_alive = |id: u64| id == self.raft.me || status.is_alive(id);
        let namesakes = membership.nodes().filter(|(_, known)| known.name == name);
        let (live, dead): (Vec<u64>, Vec<u64>) =
            namesakes.map(|(other, _)| *other).partition(|other| is_alive(*other));
        if let Some(other) = live.first().copied().map(NodeId) {
            return Err(Retryable(format!(
                "a member named {name} is already running (node {other}); give each replica a \
                 unique --cluster.name"
            )));
        }
        // A replica that repeatedly loses its disk before its promotion would fill up the membership.
        let learners: BTreeSet<u64> = membership.non_write_voter_ids().collect();
        let mut replaced: BTreeSet<u64> =
            dead.into_iter().filter(|id| learners.contains(id)).collect();
        // So would replicas that return under a new name each time.
        let mut lost: Vec<(Duration, u64)> = learners
            .difference(&replaced)
            .filter_map(|id| Some((self.observer.down_for(*id)?, *id)))
            .filter(|(down_for, _)| *down_for >= self.raft.timing.alive_for())
            .collect();
        lost.sort_unstable();
        while membership.nodes().count() - replaced.len() >= MEMBERS_MAX {
            let Some((_, longest)) = lost.pop() else {
                return Err(Permanent(format!(
                    "the cluster has {MEMBERS_MAX} members already; remove one with \
                     `quorumgate ctl member remove`"
                )));
            };
            replaced.insert(longest);
        }
        Ok(replaced)
    }
}
