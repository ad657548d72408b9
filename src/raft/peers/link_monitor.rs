//! Collects evidence that log entries can travel to each other member.
//!
//! Heartbeats fit into one small packet, so they prove little. Every member therefore sends a large
//! message to every other, because any two may have to form the next quorum. That quorum needs new
//! connections, which a firewall may block while it keeps open ones. The leader also watches the entries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::core::Core;
use super::followers::{is_member_alive, matched};
use super::links::View;
use super::snapshot_transfer::transfer_time;
use crate::pb::links::CheckRequest;
use crate::quorum::Fault;
use crate::raft::timings::{
    LAG_TIMEOUT, LINK_CHECK_INTERVAL, LINK_CHECK_TIMEOUT, LINK_TIMEOUT, MONITOR_INTERVAL,
    SLOW_DISK_LAG_TIMEOUT,
};
use crate::raft::transport::{CallError, Lane, Peer};
use crate::raft::types::Metrics;

/// Larger than a jumbo frame, and smaller than TCP's initial congestion window.
static PADDING: [u8; 10 << 10] = [0; 10 << 10];
/// A link has stalled after this many large messages were lost, each right after a small one arrived.
const LOSSES_MIN: u32 = 2;

/// What is known about the link to one member.
#[derive(Default)]
struct Link {
    check: Option<AbortOnDropHandle<Result<(), Fault>>>,
    /// When the latest check began, and the view that it carried.
    sent: Option<(Instant, View)>,
    /// Whether that check opened a new connection. To save CPU time, only every second one does.
    connects: bool,
    failure: Option<Failure>,
    awaited: Option<AwaitedEntry>,
    /// Whether the entry before the awaited one was acknowledged too late.
    was_late: bool,
}

/// The checks since the last one that passed.
struct Failure {
    /// Counted in ticks, so that a pause of this process does not count.
    duration: Duration,
    losses: u32,
    latest: Fault,
}

/// An entry that the leader has appended, and the member has not acknowledged.
struct AwaitedEntry {
    index: u64,
    waited: Duration,
    timeout: Duration,
}

impl Link {
    fn record(&mut self, result: Result<(), Fault>) {
        let (duration, losses) =
            self.failure.as_ref().map_or((Duration::ZERO, 0), |it| (it.duration, it.losses));
        self.failure = result.err().map(|latest| Failure {
            duration,
            losses: if latest.is_latent() { 0 } else { losses + u32::from(latest == Fault::Link) },
            latest,
        });
    }

    /// Counts one tick. `timeout` is how long the entries that are being sent may take.
    fn tick(&mut self, metrics: &Metrics, id: u64, timeout: Duration) {
        if let Some(failure) = &mut self.failure {
            failure.duration += MONITOR_INTERVAL;
        }
        let has = |index| matched(metrics, id).is_some_and(|it| it.index >= index);
        if let Some(done) = self.awaited.take_if(|entry| has(entry.index)) {
            self.was_late = done.waited > done.timeout;
        }
        // Only a leader sees members as alive.
        let last = metrics.last_log_index.filter(|it| is_member_alive(metrics, id) && !has(*it));
        let Some(index) = last else { return (self.awaited, self.was_late) = (None, false) };
        let entry =
            self.awaited.get_or_insert(AwaitedEntry { index, waited: Duration::ZERO, timeout });
        (entry.waited, entry.timeout) =
            (entry.waited + MONITOR_INTERVAL, entry.timeout.max(timeout));
    }

    fn fault(&self) -> Option<Fault> {
        let is_late = self.awaited.as_ref().is_some_and(|entry| entry.waited > entry.timeout);
        match self.failure.as_ref().filter(|failure| failure.duration >= LINK_TIMEOUT) {
            Some(failure) if failure.losses >= LOSSES_MIN => Some(Fault::Link),
            Some(failure) if failure.latest == Fault::Connect && is_late => Some(Fault::Link),
            Some(failure)
                if failure.latest != Fault::Link && !(failure.latest.is_latent() && is_late) =>
            {
                Some(failure.latest)
            }
            _ => (is_late || self.was_late).then_some(Fault::Lag),
        }
    }

    fn is_check_due(&self, now: Instant, view: &View) -> bool {
        let is_current =
            |(at, sent): &(Instant, _)| now < *at + LINK_CHECK_INTERVAL && sent == view;
        self.check.is_none()
            && (self.failure.is_some() || !self.sent.as_ref().is_some_and(is_current))
    }
}

/// Checks the links, and shares this replica's view of them.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    let Core { raft, peers, peer_table: table, followers, disk, .. } = &*core;
    let mut ticks = core.ticks.every(MONITOR_INTERVAL);
    let mut links = BTreeMap::<u64, Link>::new();
    loop {
        let now = ticks.tick().await;
        let metrics = raft.metrics().borrow_watched().clone();
        let members = metrics.membership_config.membership();
        let others = || members.nodes().filter(|(id, _)| **id != metrics.id);
        links.retain(|id, _| members.get_node(id).is_some());
        let transfer = transfer_time(followers.take_largest_append());
        for (id, member) in others() {
            let link = links.entry(*id).or_default();
            if let Some(check) = link.check.take_if(|check| check.is_finished()) {
                let result = check.await.unwrap_or(Err(Fault::Unreachable));
                if result.is_ok() && link.fault() == Some(Fault::Link) {
                    // These may still be waiting for a lost packet.
                    peers.disconnect(*id, &member.address, &[Lane::Log, Lane::Snapshot]);
                }
                link.record(result);
            }
            let timeout =
                if table.links.has_slow_disk(*id) { SLOW_DISK_LAG_TIMEOUT } else { LAG_TIMEOUT };
            link.tick(&metrics, *id, timeout + transfer);
            if link.awaited.as_ref().is_some_and(|entry| entry.waited == LAG_TIMEOUT) {
                // The append is about to time out, and only its connection may have stalled.
                peers.disconnect(*id, &member.address, &[Lane::Log]);
            }
        }
        let faults = links.iter().filter_map(|(id, it)| Some((*id, it.fault()?))).collect();
        let view = View { faults, slow_disk: !disk.latency().is_zero() };
        table.links.record(metrics.id, view.clone());
        for (id, member) in others() {
            let Some(link) = links.get_mut(id).filter(|it| it.is_check_due(now, &view)) else {
                continue;
            };
            let is_retry = link.failure.is_some() && table.report(*id).is_ok();
            link.connects = !link.connects || link.failure.is_some();
            let check = tokio::spawn(check(
                Arc::clone(&core),
                *id,
                member.address.clone(),
                is_retry,
                link.connects,
            ));
            (link.check, link.sent) =
                (Some(AbortOnDropHandle::new(check)), Some((now, view.clone())));
        }
        let quorum = core.quorum(&metrics);
        core.history.lock().observe(&quorum, core.me, now.into_std());
    }
}

/// Sends a large message, and with `connects` a small one on a new connection. A retry sends a small one
/// first, to tell a stalled link from a dead or distant one.
async fn check(
    core: Arc<Core>,
    id: u64,
    address: String,
    is_retry: bool,
    connects: bool,
) -> Result<(), Fault> {
    let Core { peers, peer_table: table, .. } = &*core;
    let send = |peer: &dyn Peer, padding, timeout| {
        let view = table.links.to_pb(core.me).unwrap_or_default();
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
    if small_took.unwrap_or_else(|| start.elapsed()) > core.timing.lease() {
        return Err(Fault::Latency);
    }
    if connects {
        send(&*peers.connect_node(id, &address, Lane::Check), Bytes::new(), timeout())
            .await
            .map_err(|_| Fault::Connect)?;
    }
    Ok(())
}
