//! Becomes a member of a running cluster, and has it know where this replica is.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use crate::pb::v1;
use crate::pb::v1::change_members_request::Change;
use crate::raft::node::running::Running;
use crate::raft::peers::discovery::{Seen, look};
use crate::raft::replica::Replica;
use crate::raft::runtime::seldom::Seldom;
use crate::raft::transport::{Call, Lane, Route, Transport};
use crate::raft::types::{Member, Metrics};

/// How often a replica that is not a member yet asks to become one.
const JOIN_INTERVAL: Duration = Duration::from_millis(500);
/// How long one such question may take.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a member asks again that seems to be known.
const MISSED: &str = "the leader looks for this replica elsewhere";

/// Asks to become a member until this replica is one, at the address that it has now, and will stay
/// one: what is not committed may be gone again. Who was one and is none any more was removed, and
/// does not ask.
pub(super) async fn join(
    replica: &Replica,
    transport: &dyn Transport,
    peers: &[String],
    mut was_member: bool,
) {
    let Ok(running) = replica.running() else { return };
    let (me, said) = (replica.lobby().me, Seldom::default());
    loop {
        let metrics = running.metrics();
        let members = metrics.committed_membership_config.membership();
        let lacks = match members.get_node(&me.node) {
            Some(known) if me.member.is_known_as(known) => return,
            Some(_) => {
                was_member = true;
                Some("the cluster does not know this replica's address yet")
            }
            None if replica.lobby().is_missed => Some(MISSED),
            // It was removed, or has not been told yet.
            None if was_member => None,
            None => Some("not a member of the cluster yet"),
        };
        let ask = async {
            if let Some(lacks) = lacks {
                let tell =
                    |why: &str| replica.change_lobby(|lobby| why.clone_into(&mut lobby.refused));
                ask_to_join(&running, transport, peers, &me, (lacks, &said), tell).await;
            }
            tokio::time::sleep(JOIN_INTERVAL).await;
        };
        // Whoever is taken in and removed again before the next look must know that it was a member.
        tokio::select! {
            biased;
            () = until_known(&running, &me) => return,
            () = ask => {}
        }
    }
}

/// Has the cluster know where this replica is, also after a copy of its disk has told another address.
pub(super) async fn stay_known(replica: &Replica, transport: &dyn Transport, peers: &[String]) {
    let said = Seldom::default();
    while let Ok(running) = replica.running() {
        let me = replica.lobby().me;
        let is_elsewhere =
            |known: Option<&Member>| known.is_some_and(|k| !me.member.is_known_as(k));
        tokio::select! {
            biased;
            () = until(&running, is_elsewhere, &me) => join(replica, transport, peers, true).await,
            () = until_missed(replica) => {
                ask_to_join(&running, transport, peers, &me, (MISSED, &said), |_| {}).await;
                tokio::time::sleep(JOIN_INTERVAL).await;
            }
        }
    }
}

/// Waits until a leader looks for this replica elsewhere.
async fn until_missed(replica: &Replica) {
    while !replica.lobby().is_missed {
        tokio::time::sleep(JOIN_INTERVAL).await;
    }
}

/// Waits until this replica is a member at the address that it has now, as far as it has been told.
async fn until_known(running: &Running, me: &Seen) {
    until(running, |known| known.is_some_and(|known| me.member.is_known_as(known)), me).await;
}

/// Waits until the committed members have this replica as `wanted`.
async fn until(running: &Running, wanted: impl Fn(Option<&Member>) -> bool, me: &Seen) {
    let mut metrics = running.raft.metrics();
    let is_so = |metrics: &Metrics| {
        wanted(metrics.committed_membership_config.membership().get_node(&me.node))
    };
    while !is_so(&metrics.borrow_watched()) {
        if metrics.changed().await.is_err() {
            // Raft has ended; whoever waits must not spin.
            std::future::pending::<()>().await;
        }
    }
}

/// Asks one after the other, until one has had the leader do it. Who leads is for them to know: whoever
/// comes back at another address may be the one that the leader does not reach. `tell` gets each reason as
/// it comes, and an empty one for success.
async fn ask_to_join(
    running: &Running,
    transport: &dyn Transport,
    peers: &[String],
    me: &Seen,
    (lacks, said): (&str, &Seldom),
    tell: impl Fn(&str),
) {
    let Member { name, address, .. } = me.member.clone();
    let change = Change::Join(v1::Member { node_id: me.node, name, address, voters_wanted: 0 });
    let metrics = running.metrics();
    if metrics.current_leader == Some(me.node) {
        let deadline = Instant::now() + JOIN_TIMEOUT;
        let changed = running.members.change(change, deadline).await;
        let refused = changed.map_or_else(|refused| refused.to_string(), |()| String::new());
        if !refused.is_empty() && said.is_due(&refused) {
            tracing::warn!(detail = refused, "{lacks}");
        }
        return tell(&refused);
    }
    let round = look(transport, peers, me).await;
    // All may have moved, and then nobody can be elected by the addresses that the members have.
    running.peers.met(round.seen.values());
    let members = metrics.membership_config.membership().nodes();
    let members = members.filter(|(id, _)| **id != me.node).map(|(_, m)| m.address.clone());
    let (mut asked, mut has_answer, mut last) = (BTreeSet::new(), false, String::new());
    for address in round.initialized_at.into_iter().chain(members) {
        if !asked.insert(address.clone()) {
            continue;
        }
        let route = Route {
            cluster: running.identity.cluster,
            from: me.node,
            to: 0,
            incarnation: me.incarnation,
        };
        let call = Call { route, timeout: JOIN_TIMEOUT };
        let request =
            v1::ChangeMembersRequest { change: Some(change.clone()), label: me.label.clone() };
        let asked =
            running.peers.ask(&address, Lane::Control, |peer| peer.change_members(call, request));
        let answer = asked.await;
        // That one is away says less than what another has answered.
        let says_more = answer.is_ok();
        has_answer |= says_more;
        let refused = match answer {
            Ok(answer) => answer.refused,
            Err(err) => err.to_string(),
        };
        if refused.is_empty() {
            return tell(&refused);
        }
        if said.is_due(&refused) {
            tracing::warn!(address, detail = refused, "{lacks}");
        }
        if says_more {
            tell(&refused);
        }
        last = refused;
    }
    if !has_answer {
        tell(&last);
    }
}
