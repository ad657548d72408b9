//! Generates push load on a cluster, and measures throughput, latency and CPU time.

use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::client::{Client, Push, channel};
use crate::servers::usage::Cpu;
use crate::trio::{Leadership, Trio};

/// Clients per connection to etcd. Its throughput is higher with fewer, multiplexed connections, so
/// one connection per client would be unfair.
const CLIENTS_PER_CHANNEL: usize = 16;

/// The members that clients push to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    Leader,
    Followers,
}

impl Target {
    fn members(self, leadership: Leadership) -> Vec<usize> {
        match self {
            Target::Leader => vec![leadership.leader],
            Target::Followers => leadership.followers(),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Target::Leader => "leader",
            Target::Followers => "followers",
        }
    }
}

/// A closed-loop load: each client sends its next push as soon as the previous one is acknowledged.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Load {
    pub(crate) target: Target,
    pub(crate) clients: usize,
    pub(crate) bytes: usize,
    pub(crate) duration: Duration,
}

/// The measurements of one run of a [`Load`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct LoadResult {
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// CPU seconds per push, summed over the three members.
    pub(crate) cpu: f64,
    /// CPU seconds per push in the benchmark process.
    pub(crate) client_cpu: f64,
    pub(crate) failed: usize,
}

impl Load {
    pub(crate) async fn run(self, trio: &Trio) -> LoadResult {
        let leadership = trio.wait_for_leader().await;
        let clients = clients(trio, &self.target.members(leadership), self.clients);
        let own_pid = std::process::id();
        let (used, client_used) = (trio.cpu(), Cpu::read(own_pid));
        let (started, end) = (Instant::now(), Instant::now() + self.duration);
        let mut pushers = JoinSet::new();
        for (at, client) in clients.into_iter().enumerate() {
            let push = Push::new(&at.to_string(), self.bytes);
            pushers.spawn(push_until(client, push, end));
        }
        let all = pushers.join_all().await;
        let seconds = started.elapsed().as_secs_f64();
        let client_cpu = Cpu::read(own_pid).since(client_used);
        // Include the cost of background writes.
        tokio::time::sleep(Duration::from_millis(50)).await;
        let cpu = trio.cpu_since(&used);
        let failed = all.iter().map(|(_, failed)| failed).sum();
        let latencies = all.into_iter().flat_map(|(latencies, _)| latencies).collect();
        let [p50_ms, p99_ms, count] = quantiles(latencies);
        LoadResult {
            per_second: count / seconds,
            p50_ms,
            p99_ms,
            cpu: cpu / count,
            client_cpu: client_cpu / count,
            failed,
        }
    }
}

/// Creates `count` clients, distributed round-robin over `members`.
pub(crate) fn clients(trio: &Trio, members: &[usize], count: usize) -> Vec<Client> {
    let mut channels = Vec::new();
    (0..count)
        .map(|at| {
            let addr = trio.addr(members[at % members.len()]);
            if trio.is_quorumgate() {
                return Client::open(true, addr);
            }
            // Consecutive clients use different members, so each member has its own channels.
            let shared =
                at % members.len() + at / CLIENTS_PER_CHANNEL / members.len() * members.len();
            while channels.len() <= shared {
                channels.push(channel(trio.addr(members[channels.len() % members.len()])));
            }
            Client::from_channel(&channels[shared])
        })
        .collect()
}

/// Pushes until `end`. Returns each push's latency in seconds, and the number of failures.
async fn push_until(mut client: Client, mut push: Push, end: Instant) -> (Vec<f64>, usize) {
    let (mut latencies, mut failed) = (Vec::new(), 0);
    while Instant::now() < end {
        let sent = Instant::now();
        if client.push(&mut push).await.is_ok() {
            latencies.push(sent.elapsed().as_secs_f64());
        } else {
            failed += 1;
            // Back off: an overloaded machine can cause an election.
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    (latencies, failed)
}

/// Returns p50 and p99 in milliseconds, and the number of samples.
pub(crate) fn quantiles(mut latencies: Vec<f64>) -> [f64; 3] {
    assert!(!latencies.is_empty(), "no request succeeded");
    latencies.sort_by(f64::total_cmp);
    let quantile = |share: f64| latencies[((latencies.len() - 1) as f64 * share).round() as usize];
    [quantile(0.5) * 1e3, quantile(0.99) * 1e3, latencies.len() as f64]
}
