//! Collects evidence that log entries can travel to each other member.
//!
//! Heartbeats fit into one small packet, so they prove little. Every member therefore sends a large
//! message to every other, because any two may have to form the next quorum. That quorum needs new
//! connections, which a firewall may block while it keeps open ones. The leader also watches the entries.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::network::snapshot_transfer::transfer_time;
use super::node::Raft;
use super::observer::Observer;
use super::status::Status;
use crate::pb::links::CheckRequest;
use crate::peers::links::View;
use crate::peers::{
    CallError, LAG_TIMEOUT, LINK_CHECK_INTERVAL, LINK_CHECK_TIMEOUT, Lane, MONITOR_INTERVAL, Peer,
    PeerTable, SLOW_DISK_LAG_TIMEOUT,
};
use crate::quorum::{Fault, LinkHealth, Progress};

/// Larger than a jumbo frame, and smaller than TCP's initial congestion window.
static PADDING: [u8; 10 << 10] = [0; 10 << 10];

/// The checks of the link to one member.
#[derive(Default)]
struct Link {
    check: Option<AbortOnDropHandle<Result<(), Fault>>>,
    /// When the latest check began, and the view that it carried.
    sent: Option<(Instant, View)>,
    /// Whether that check opened a new connection. To save CPU time, only every second one does.
    connects: bool,
    health: LinkHealth,
}

impl Link {
    fn is_check_due(&self, now: Instant, view: &View) -> bool {
        let is_current =
            |(at, sent): &(Instant, _)| now < *at + LINK_CHECK_INTERVAL && sent == view;
        self.check.is_none()
            && (self.health.is_failing() || !self.sent.as_ref().is_some_and(is_current))
    }
}

/// Checks the links, and shares this replica's view of them.
pub(crate) async fn run(raft: Arc<Raft>, observer: Arc<Observer>) {
    let Observer { peers, table, disk, .. } = &*observer;
    let mut ticks = raft.ticks.every(MONITOR_INTERVAL);
    let mut links = BTreeMap::<u64, Link>::new();
    loop {
        let now = ticks.tick().await;
        let status = Status::new(&raft.inner.metrics().borrow_watched(), raft.timing);
        let members = status.members();
        let others = || members.nodes().filter(|(id, _)| **id != status.me);
        let fault = |link: &Link| link.health.fault(status.is_leader());
        let committed = status.committed.map(|it| it.index);
        links.retain(|id, _| members.get_node(id).is_some());
        let transfer = transfer_time(raft.followers.take_largest_append());
        for (id, member) in others() {
            let link = links.entry(*id).or_insert_with(|| {
                let expected = committed.filter(|_| status.is_voter(*id));
                Link { health: LinkHealth::expecting(expected), ..Link::default() }
            });
            if let Some(check) = link.check.take_if(|check| check.is_finished()) {
                let result = check.await.unwrap_or(Err(Fault::Unreachable));
                if result.is_ok() && fault(link) == Some(Fault::Link) {
                    // These may still be waiting for a lost packet.
                    peers.disconnect(*id, &member.address, &[Lane::Log, Lane::Snapshot]);
                }
                link.health.record(result);
            }
            let timeout =
                if table.links.has_slow_disk(*id) { SLOW_DISK_LAG_TIMEOUT } else { LAG_TIMEOUT };
            let report = link.health.has_missed_entries().then(|| table.report(*id).ok());
            let progress = Progress {
                appended: status.last_index,
                committed,
                acknowledged: status.matched(*id).map(|it| it.index),
                reported: report.flatten().map(|it| it.last_log_index),
                is_alive: status.is_alive(*id),
                timeout: timeout + transfer,
            };
            link.health.tick(MONITOR_INTERVAL, progress);
            if link.health.waited() == Some(LAG_TIMEOUT) {
                // The append is about to time out, and only its connection may have stalled.
                peers.disconnect(*id, &member.address, &[Lane::Log]);
            }
        }
        let faults = links.iter().filter_map(|(id, it)| Some((*id, fault(it)?))).collect();
        let catching_up = links.iter().filter(|(_, it)| it.health.is_catching_up());
        let catching_up = catching_up.map(|(id, _)| *id).collect();
        let view = View { faults, slow_disk: !disk.latency().is_zero(), catching_up };
        table.links.record(status.me, view.clone());
        for (id, member) in others() {
            let Some(link) = links.get_mut(id).filter(|it| it.is_check_due(now, &view)) else {
                continue;
            };
            let is_retry = link.health.is_failing() && table.report(*id).is_ok();
            link.connects = !link.connects || link.health.is_failing();
            let check = tokio::spawn(check(
                Arc::clone(&raft),
                Arc::clone(table),
                *id,
                member.address.clone(),
                is_retry,
                link.connects,
            ));
            (link.check, link.sent) =
                (Some(AbortOnDropHandle::new(check)), Some((now, view.clone())));
        }
        observer.observe(&status, now);
    }
}

/// Sends a large message, and with `connects` a small one on a new connection. A retry sends a small one
/// first, to tell a stalled link from a dead or distant one.
async fn check(
    raft: Arc<Raft>,
    table: Arc<PeerTable>,
    id: u64,
    address: String,
    is_retry: bool,
    connects: bool,
) -> Result<(), Fault> {
    let peers = &raft.peers;
    let send = |peer: &dyn Peer, padding, timeout| {
        let view = table.links.to_pb(raft.me).unwrap_or_default();
        peer.check_link(peers.call(id, timeout), CheckRequest { padding, ..view })
    };
    let start = Instant::now();
    if is_retry {
        let small = peers.request_node(id, &address, Lane::Control, |it| {
            send(it, Bytes::new(), LINK_CHECK_TIMEOUT)
        });
        small.await.map_err(|_| peers.why_silent(&address))?;
    }
    let small_took = is_retry.then(|| start.elapsed());
    // A new connection with TLS takes four round trips.
    let timeout = || LINK_CHECK_TIMEOUT + 4 * start.elapsed();
    let large = peers.request_node(id, &address, Lane::Check, |it| {
        send(it, Bytes::from_static(&PADDING), timeout())
    });
    let response = large.await.map_err(|err| {
        if matches!(err, CallError::Refused(_)) {
            return Fault::Stopped;
        }
        peers.disconnect(id, &address, &[Lane::Check]);
        match (is_retry, err.is_unreachable()) {
            (true, true) => Fault::Connect,
            (true, false) => Fault::Link,
            (false, _) => peers.why_silent(&address),
        }
    })?;
    if let Some(view) = &response.view {
        table.links.record(id, View::from_pb(view));
    }
    // The lease is also the timeout of a pre-vote.
    if small_took.unwrap_or_else(|| start.elapsed()) > raft.timing.lease() {
        return Err(Fault::Latency);
    }
    if connects {
        send(&*peers.connect_node(id, &address, Lane::Check), Bytes::new(), timeout())
            .await
            .map_err(|_| Fault::Connect)?;
    }
    Ok(())
}
