//! The tasks that serve a listener's connections. While memory is short, those of slow clients are aborted.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::task::{AbortHandle, Id, JoinSet};

use super::activity::Activity;
use crate::memory::{self, Use};
use crate::telemetry::client_log::Peer;
use crate::telemetry::client_log::warn_about_client;

/// During how many shortages, of about 0.1 s, a client may keep others waiting: before its first request,
/// and for each request.
const SHORTAGES_UNUSED: u64 = 5;
const SHORTAGES_PER_REQUEST: u64 = 25;
/// Transferring this much makes up for one shortage.
const BYTES_PER_SHORTAGE: u64 = 256 << 10;
/// How many bytes a compressed byte counts as: a client reads no faster than it parses.
const COMPRESSION_RATIO: u64 = 16;

/// Dropping this aborts all connections.
#[derive(Default)]
pub(in crate::http) struct Tasks {
    running: JoinSet<()>,
    clients: BTreeMap<Id, Client>,
}

struct Client {
    task: AbortHandle,
    peer: Peer,
    activity: Arc<Activity>,
    delay: Delay,
}

impl Tasks {
    pub(in crate::http) fn spawn(
        &mut self,
        peer: Peer,
        activity: Arc<Activity>,
        serve: impl Future<Output = ()> + Send + 'static,
    ) {
        self.join_finished();
        // Boxed, so that a finished task holds little memory until it is joined.
        let task = self.running.spawn(Box::pin(serve));
        self.clients.insert(task.id(), Client { task, peer, activity, delay: Delay::default() });
    }

    fn join_finished(&mut self) {
        while let Some(result) = self.running.try_join_next_with_id() {
            self.clients.remove(&result.map_or_else(|error| error.id(), |(id, ())| id));
        }
    }

    /// Awaits `future`, and meanwhile closes the connections that hold memory for which others wait.
    pub(in crate::http) async fn supervise<T>(&mut self, future: impl Future<Output = T>) -> T {
        tokio::select! {
            biased;
            never = self.close_slow() => match never {},
            output = future => output,
        }
    }

    async fn close_slow(&mut self) -> Infallible {
        loop {
            memory::next_shortage().await;
            self.join_finished();
            let delays_large_jobs = memory::large_job_bytes(|| true).is_some();
            for Client { task, peer, activity, delay } in self.clients.values_mut() {
                let holds_up = held_up_by(activity).iter().copied().any(memory::is_waiting)
                    || delays_large_jobs && activity.awaits_reader.load(Relaxed);
                if holds_up && delay.is_too_long(activity) {
                    task.abort();
                    warn_about_client!(*peer, "", "closed a slow connection: memory is short", source = %peer);
                }
            }
        }
    }
}

/// The uses that could have the connection's memory, if it is waiting for its client.
fn held_up_by(activity: &Activity) -> &'static [Use] {
    match [&activity.awaits_reader, &activity.awaits_input].map(|it| it.load(Relaxed)) {
        [true, _] => &[Use::Connection, Use::Reading, Use::Deleting, Use::Writing],
        [_, true] if activity.is_idle() => &[Use::Connection],
        [_, true] => &[Use::Connection, Use::SmallPush, Use::LargePush, Use::Writing],
        _ => &[],
    }
}

/// How far a client has lagged behind the minimum rate while others were waiting.
#[derive(Default)]
struct Delay {
    request: u64,
    bytes: u64,
}

impl Delay {
    /// Counts a shortage.
    fn is_too_long(&mut self, activity: &Activity) -> bool {
        let request = activity.requests_started.load(Relaxed);
        if request != self.request {
            *self = Delay { request, bytes: 0 };
        }
        let weight = if activity.is_compressed.load(Relaxed) { COMPRESSION_RATIO } else { 1 };
        let transferred = weight * activity.transferred.swap(0, Relaxed);
        self.bytes = self.bytes.saturating_sub(transferred) + BYTES_PER_SHORTAGE;
        self.bytes / BYTES_PER_SHORTAGE
            >= if request == 0 { SHORTAGES_UNUSED } else { SHORTAGES_PER_REQUEST }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fast_client_stays_connected() {
        for (mib_per_second, gzip, expected) in
            [(0, true, Some(25)), (1, false, Some(37)), (1, true, None), (3, false, None)]
        {
            let (activity, mut delay) = (Arc::new(Activity::default()), Delay::default());
            activity.begin().set_compressed(gzip);
            let closed = (1..1000).find(|n| {
                activity
                    .transferred
                    .store(if n % 10 == 0 { mib_per_second << 20 } else { 0 }, Relaxed);
                delay.is_too_long(&activity)
            });
            assert_eq!(closed, expected);
        }
    }
}
