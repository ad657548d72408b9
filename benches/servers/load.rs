//! Generates push load, and measures throughput, latency and CPU time.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::task::JoinSet;

use super::usage::{Cpu, settle};
use crate::common::figure::Figure;
use crate::common::payload::Body;

/// A prime step from one group to the next, so that a few consecutive pushes spread over all groups.
const STEP: usize = 7919;
/// Failures of one push, 10 ms apart, after which the server counts as broken.
const ATTEMPTS_MAX: usize = 3000;

/// A connection to a server.
pub(crate) trait Pusher: Send + 'static {
    /// Replaces a group, and returns whether the server acknowledged it.
    fn try_push(&mut self, group: usize, text: Bytes) -> impl Future<Output = bool> + Send;
}

/// The endless sequence of pushes to one server: round after round over its groups. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct Pushes {
    pub(crate) body: Body,
    pub(crate) groups: usize,
    taken: Arc<AtomicUsize>,
}

/// When a load ends.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Until {
    Pushes(usize),
    Seconds(f64),
}

impl Pushes {
    pub(crate) fn new(body: &Body, groups: usize) -> Pushes {
        Pushes { body: body.clone(), groups, taken: Arc::default() }
    }

    /// Returns pushes that each create a group, and a push count that fits the default limits.
    pub(crate) fn to_new_groups(body: &Body, series_max: usize) -> (Pushes, Until) {
        (Pushes::new(body, 1 << 30), Until::Pushes(series_max / body.series.max(40)))
    }

    /// The number of pushes so far.
    pub(crate) fn count(&self) -> usize {
        self.taken.load(Ordering::Relaxed)
    }

    /// The group and the text of the next push.
    pub(crate) fn take(&self) -> (usize, Bytes) {
        let at = self.taken.fetch_add(1, Ordering::Relaxed);
        let group = at * STEP % self.groups;
        (group, self.body.text(group, at / self.groups))
    }

    /// A closed loop: each client sends its next push as soon as the previous one is acknowledged.
    pub(crate) async fn run(&self, clients: Vec<impl Pusher>, until: Until) -> Run {
        let (first, started, used) = (self.count(), Instant::now(), Cpu::read(std::process::id()));
        let is_over = move |pushes: &Pushes| match until {
            Until::Pushes(count) => pushes.count() >= first + count,
            Until::Seconds(seconds) => started.elapsed().as_secs_f64() >= seconds,
        };
        let tasks = clients.into_iter().map(|client| self.clone().push_until(client, is_over));
        let (latencies, failed): (Vec<_>, Vec<_>) =
            tasks.collect::<JoinSet<_>>().join_all().await.into_iter().unzip();
        let seconds = started.elapsed().as_secs_f64();
        let client_cpu = Cpu::read(std::process::id()).since(used);
        let [p50_ms, p99_ms, count] = quantiles(latencies.concat());
        let failed = failed.iter().sum();
        Run { count, per_second: count / seconds, p50_ms, p99_ms, client_cpu, failed }
    }

    /// Returns each push's latency in seconds, and the number of failed attempts.
    async fn push_until(
        self,
        mut client: impl Pusher,
        is_over: impl Fn(&Pushes) -> bool,
    ) -> (Vec<f64>, usize) {
        let (mut latencies, mut failed) = (Vec::new(), 0);
        while !is_over(&self) {
            let ((group, text), sent, before) = (self.take(), Instant::now(), failed);
            while !client.try_push(group, text.clone()).await {
                failed += 1;
                assert!(failed - before < ATTEMPTS_MAX, "the server accepts no push");
                // An overloaded machine can cause an election.
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            latencies.push(sent.elapsed().as_secs_f64());
        }
        (latencies, failed)
    }
}

/// The result of one load.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Run {
    count: f64,
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// CPU seconds of the benchmark process.
    client_cpu: f64,
    pub(crate) failed: usize,
}

/// The loads on one server or cluster.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    runs: Vec<Run>,
    cpu: f64,
}

impl Turns {
    /// Loads each contender `times` in turn. Its CPU time is that of its `pids` from before the first
    /// turn until all have settled for at least `pause`. Work that is deferred for longer counts for the
    /// next load, as a write of the state database may.
    pub(crate) async fn take<const N: usize>(
        pids: [Vec<u32>; N],
        times: usize,
        pause: Duration,
        load: impl AsyncFn(usize) -> Run,
    ) -> [Turns; N] {
        let used = pids.each_ref().map(|pids| Cpu::of_all(pids));
        let mut all = [(); N].map(|()| Turns::default());
        for at in (0..N).cycle().take(N * times) {
            all[at].runs.push(load(at).await);
        }
        settle(&pids.concat(), pause).await;
        for (at, turns) in all.iter_mut().enumerate() {
            turns.cpu = Cpu::of_all(&pids[at]).since(used[at]);
        }
        all
    }

    pub(crate) fn figure(&self, read: fn(&Run) -> f64) -> Figure {
        self.runs.iter().map(read).collect()
    }

    /// CPU microseconds per push. It is the mean of all turns, since deferred work comes in bursts.
    pub(crate) fn cpu_us(&self) -> Figure {
        Figure::from_iter([self.cpu * 1e6 / self.runs.iter().map(|run| run.count).sum::<f64>()])
    }

    /// CPU microseconds per push in the benchmark process.
    pub(crate) fn client_us(&self) -> Figure {
        self.figure(|run| run.client_cpu * 1e6 / run.count)
    }
}

/// Returns p50 and p99 in milliseconds, and the number of samples.
pub(crate) fn quantiles(mut latencies: Vec<f64>) -> [f64; 3] {
    assert!(!latencies.is_empty(), "no request succeeded");
    latencies.sort_by(f64::total_cmp);
    let quantile = |share: f64| latencies[((latencies.len() - 1) as f64 * share).round() as usize];
    [quantile(0.5) * 1e3, quantile(0.99) * 1e3, latencies.len() as f64]
}
