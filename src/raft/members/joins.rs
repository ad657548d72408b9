//! How a replica becomes a member: as a learner, in the place of those that are gone.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::ChangeMembers;

use crate::limits::MEMBERS_MAX;
use crate::pb::v1;
use crate::raft::peers::followers::{ALIVE_FOR, alive};
use crate::raft::transport::Lane;
use crate::raft::types::{Member, Membership, Metrics, NodeId};

use super::changes::Members;
use super::refused::Refused;
use super::wanted::{carried, said, with_room};

/// How long a replica may take to say who it is.
const INVITE_TIMEOUT: Duration = Duration::from_secs(2);

impl Members {
    /// Who waits at an address to become a member.
    pub(in crate::raft) async fn invite(&self, address: &str) -> Result<v1::Member, Refused> {
        let (call, request) =
            (self.inner.peers.call(0, INVITE_TIMEOUT), v1::IdentifyRequest::default());
        let asked =
            self.inner.peers.ask(address, Lane::Control, |peer| peer.identify(call, request));
        let who = asked
            .await
            .map_err(|err| Refused::Now(format!("{address}: {}", err.at_first_call())))?;
        if who.initialized {
            let name = who.name;
            return Err(Refused::Never(format!(
                "{name} at {address} belongs to a cluster already"
            )));
        }
        Ok(v1::Member {
            node_id: who.node_id,
            name: who.name,
            address: who.address,
            ..v1::Member::default()
        })
    }

    /// Takes a replica in, or notes where it is now.
    pub(super) async fn join(
        &self,
        metrics: &Metrics,
        joins: v1::Member,
        by_operator: bool,
    ) -> Result<(), Refused> {
        let membership = metrics.membership_config.membership();
        let (id, name, address) = (joins.node_id, joins.name, joins.address);
        let wanted = if by_operator {
            self.wanted_with(membership, id, &name)
        } else {
            self.wanted(membership)
        };
        let kept_names = membership.nodes().map(|(_, member)| &member.kept_names).max();
        let kept_names = kept_names.cloned().unwrap_or_default();
        let member = Member { name, address, voters_wanted: wanted, kept_names };
        let known = membership.get_node(&id);
        if known.is_some_and(|known| member.is_known_as(known))
            && (!by_operator || wanted == said(membership))
        {
            return Ok(());
        }
        let mut carry = carried(membership.nodes(), wanted);
        if known.is_some() {
            // Whoever is at a wrong address refuses what is not addressed to it, so a new address
            // cannot make a voter of anybody else.
            carry.insert(id, member);
            return self.submit(metrics, ChangeMembers::SetNodes(carry)).await;
        }
        let replaced = self.replaced_by(metrics, &member.name)?;
        let (name, address) = (member.name.clone(), member.address.clone());
        self.submit(
            metrics,
            ChangeMembers::Batch(vec![
                ChangeMembers::SetNodes(carry),
                ChangeMembers::RemoveNodes(replaced),
                ChangeMembers::AddNodes(BTreeMap::from([(id, member)])),
            ]),
        )
        .await?;
        if by_operator {
            self.inner.invited.add(id);
        }
        tracing::info!(node = %NodeId(id), name, address, "a replica has joined");
        Ok(())
    }

    /// How many voters are wanted once an operator has taken this replica in: there is room for it
    /// beside those that vote and those that were taken in before.
    fn wanted_with(&self, membership: &Membership, id: u64, name: &str) -> usize {
        let wanted = self.wanted(membership);
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let has_place =
            |(other, known): (&u64, &Member)| voters.contains(other) && known.name == name;
        if voters.contains(&id) || membership.nodes().any(has_place) {
            return wanted;
        }
        let mut invited = self.inner.invited.among(membership);
        invited.insert(id);
        with_room(wanted, voters.len() + invited.len())
    }

    /// Which learners go when a replica of this name joins.
    fn replaced_by(&self, metrics: &Metrics, name: &str) -> Result<BTreeSet<u64>, Refused> {
        let membership = metrics.membership_config.membership();
        let is_there = |id: u64| id == self.inner.me || alive(metrics, id);
        let namesakes = membership.nodes().filter(|(_, known)| known.name == name);
        let (there, gone): (Vec<u64>, Vec<u64>) =
            namesakes.map(|(other, _)| *other).partition(|other| is_there(*other));
        if let Some(other) = there.first().copied().map(NodeId) {
            return Err(Refused::Now(format!(
                "a member named {name} is there and alive (node {other}); give each replica a name \
                 of its own (--cluster.name)"
            )));
        }
        // One that loses its disk again and again before it becomes a voter would fill the cluster.
        let learners: BTreeSet<u64> = membership.learner_ids().collect();
        let mut replaced: BTreeSet<u64> =
            gone.into_iter().filter(|id| learners.contains(id)).collect();
        // So would those that come under another name each time.
        let mut lost: Vec<(Duration, u64)> = learners
            .difference(&replaced)
            .filter_map(|id| Some((self.inner.absent.away(*id)?, *id)))
            .filter(|(away, _)| *away >= ALIVE_FOR)
            .collect();
        lost.sort_unstable();
        while membership.nodes().count() - replaced.len() >= MEMBERS_MAX {
            let Some((_, longest)) = lost.pop() else {
                let text = format!("the cluster has {MEMBERS_MAX} members already");
                return Err(Refused::Never(text));
            };
            replaced.insert(longest);
        }
        Ok(replaced)
    }
}
