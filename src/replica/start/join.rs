//! Joins a running replica to the cluster, and updates its address and the target voter count.

use std::collections::BTreeSet;

use tokio::time::Instant;

use crate::fencing::Problem;
use crate::members::MembershipError;
use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::peers::{JOIN_INTERVAL, JOIN_TIMEOUT, Lane, PROBE_INTERVAL, Peer};
use crate::raft::{Member, Membership};
use crate::replica::Replica;
use crate::replica::running::Running;
use crate::runtime::LogThrottle;

/// Keeps this replica in the membership at its current address for as long as Raft runs. A former
/// member that is missing from the membership was removed, and does not ask to join.
pub(super) async fn announce(replica: Replica, was_member: bool) {
    let Ok(running) = replica.running() else { return };
    let state = replica.state();
    let name = state.identity.name.clone();
    let address = state.options.address.clone();
    let me = Member { name, address, ..Member::default() };
    let throttle = LogThrottle::default();
    let joiner = Joiner { replica: &replica, running: &running, me, throttle };
    let voters = async {
        joiner.wait_for_membership(true).await;
        update_target_voters(&replica, &running).await;
    };
    tokio::join!(biased; joiner.maintain_membership(was_member), voters);
}

/// Asks the cluster to add this replica, or to update its address.
struct Joiner<'a> {
    replica: &'a Replica,
    running: &'a Running,
    me: Member,
    throttle: LogThrottle,
}

impl Joiner<'_> {
    /// Sends join requests as needed. Uses the committed membership: an uncommitted one may be lost.
    async fn maintain_membership(&self, mut was_member: bool) {
        let mut ticks = self.running.raft.ticks.every(JOIN_INTERVAL);
        loop {
            let status = self.running.raft.status();
            let members = status.committed_membership.membership();
            let known = members.get_node(&self.running.identity.node);
            was_member |= known.is_some();
            let is_known = known.is_some_and(|known| self.me.has_same_name_and_address(known));
            let why = if self.replica.state().problem() == Some(&Problem::WrongAddress) {
                Some("the leader has another address for this replica")
            } else if known.is_some() {
                (!is_known).then_some("the cluster does not know this replica's address yet")
            } else {
                (!was_member).then_some("not a member of the cluster yet")
            };
            let Some(why) = why else {
                ticks.tick().await;
                continue;
            };
            let attempt = async {
                self.request_join(why).await;
                tokio::time::sleep(JOIN_INTERVAL).await;
            };
            // If the replica is added and removed during one attempt, it must notice that it was a member.
            tokio::select! {
                biased;
                () = self.wait_for_membership(!is_known) => was_member = true,
                () = attempt => {}
            }
        }
    }

    /// Waits until the committed membership has (`present`) or lacks this replica at its address.
    async fn wait_for_membership(&self, present: bool) {
        let is_known = |members: &Membership| {
            let known = members.get_node(&self.running.identity.node);
            known.is_some_and(|it| self.me.has_same_name_and_address(it))
        };
        if self.running.raft.wait_until(|_, members| is_known(members) == present).await.is_err() {
            // Raft has stopped. Never return, so that the caller does not spin.
            std::future::pending::<()>().await;
        }
    }

    /// Sends the join request to each peer in turn until one succeeds. Peers forward it to the leader,
    /// which may be unable to reach a replica at a new address.
    async fn request_join(&self, why: &str) {
        let running = self.running;
        let node_id = running.identity.node;
        let Member { name, address, .. } = self.me.clone();
        let change = Change::Join(v1::Member { node_id, name, address, ..Default::default() });
        let report = |address: &str, detail: &str| {
            if !detail.is_empty() && self.throttle.is_due(detail) {
                tracing::warn!(address, detail, reason = why, "join request failed; retrying");
            }
        };
        if running.raft.status().leader == Some(node_id) {
            let changed = running.members.change(change, Instant::now() + JOIN_TIMEOUT).await;
            let error = changed.err().map(|err| err.to_string()).unwrap_or_default();
            report(&self.me.address, &error);
            *running.health.join_error.lock() = error;
            return;
        }
        let mut has_response = false;
        for address in self.targets() {
            let call = running.members.peers.call(0, JOIN_TIMEOUT);
            let request = v1::ChangeMembersRequest {
                change: Some(change.clone()),
                label: self.replica.state().options.label.clone(),
                ..Default::default()
            };
            let send = |peer: &dyn Peer| peer.change_members(call, request);
            let response = running.members.peers.request(&address, Lane::Control, send).await;
            // A rejection is more informative than a connection error, so keep it.
            let is_informative = response.is_ok() || !has_response;
            has_response |= response.is_ok();
            let error = response.map_or_else(|err| err.to_string(), |response| response.refused);
            report(&address, &error);
            let is_done = error.is_empty();
            if is_informative {
                *running.health.join_error.lock() = error;
            }
            if is_done {
                return;
            }
        }
    }

    /// The addresses to send the join request to.
    fn targets(&self) -> Vec<String> {
        let running = self.running;
        let peers = self.replica.processes().cluster_peers();
        for peer in peers.iter().filter(|peer| peer.cluster == running.identity.cluster) {
            running.members.peers.record_address(peer.node, &peer.member.address);
        }
        let status = running.raft.status();
        let members = status.members().nodes();
        let members = members.filter(|(id, _)| **id != running.identity.node);
        let members = members.map(|(_, member)| member.address.clone());
        let mut seen = BTreeSet::new();
        let all = peers.into_iter().map(|peer| peer.reached_at).chain(members);
        all.filter(|address| seen.insert(address.clone())).collect()
    }
}

/// If `--cluster.bootstrap-expect` changed since the last start, updates the cluster's target voter
/// count once. The flag of a new member is ignored.
async fn update_target_voters(replica: &Replica, running: &Running) {
    let expect = running.members.policy.expect as u64;
    let before = replica.state().metadata.bootstrap_expect;
    if expect == 0 || before == expect {
        return;
    }
    let change = Change::WantVoters(u32::try_from(expect).unwrap_or(u32::MAX));
    while let Err(err) = running.members.change(change.clone(), Instant::now() + JOIN_TIMEOUT).await
    {
        if let MembershipError::Permanent(err) = err {
            tracing::warn!(
                err,
                "cannot change the target voter count to --cluster.bootstrap-expect; not retrying: \
                 see `quorumgate ctl member keep --help`"
            );
            break;
        }
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
    // If this fails, the next start sends the change again.
    if let Err(err) = replica.local().update_metadata(|meta| meta.bootstrap_expect = expect) {
        tracing::warn!(err = %err, "cannot store the target voter count; retrying at the next start");
    }
}
