//! The load generator: pushes at a fixed rate without waiting for earlier responses, and scrapes.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};
use tokio_util::sync::CancellationToken;

use super::record::{Ledger, PUSHES_MAX, Push, Scrape};
use super::series::{IN_FLIGHT_MAX, Pool, includes};
use super::settings::LoadSettings;
use super::workload::Workload;
use crate::client::{Client, Endpoint, Response};

/// Above this rate, a connection for each push would use up the local ports.
const CONNECTION_RATE_MAX: u32 = 400;
const VERIFY_INTERVAL: Duration = Duration::from_millis(100);
pub(super) const HELD_BACK: &str = "skipped a push: too many wait for a response or a scrape";

/// The load of one round.
pub(super) struct Load {
    pub(super) workload: Arc<Workload>,
    pub(super) pool: Arc<Mutex<Pool>>,
    pub(super) settings: LoadSettings,
    /// For each endpoint.
    pub(super) is_balancer: Vec<bool>,
    pub(super) ledger: Arc<Ledger>,
    /// Makes the workers send no more requests, and exit once those in flight have ended.
    pub(super) stop: CancellationToken,
}

fn ticks(offset: Duration, period: Duration) -> Interval {
    let mut ticks = interval_at(Instant::now() + offset, period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

impl Load {
    /// Starts workers that push and scrape, spread evenly over the endpoints.
    pub(super) fn start(self: &Arc<Self>, endpoints: &[Endpoint]) -> JoinSet<()> {
        let mut workers = JoinSet::new();
        let count = u32::try_from(endpoints.len()).unwrap_or(u32::MAX);
        for (index, mut endpoint) in endpoints.iter().cloned().enumerate() {
            endpoint.connects_once = true;
            // Stagger the endpoints, so that their requests interleave.
            let every = |period| ticks(period * u32::try_from(index).unwrap_or(0) / count, period);
            let pushes = every(Duration::from_secs(1) * count / self.settings.rate);
            workers.spawn(Arc::clone(self).push(index, endpoint.clone(), pushes));
            if let Some(period) = Duration::from_secs(1).checked_div(self.settings.scrapes) {
                workers.spawn(Arc::clone(self).scrape(index, endpoint, every(period)));
            }
        }
        workers.spawn(Arc::clone(self).verify(endpoints.to_vec()));
        workers
    }

    /// Jobs connect for each push. Reused connections would avoid a balancer's failed replica.
    fn reuses_connections(&self, endpoint: usize) -> bool {
        self.is_balancer.get(endpoint) != Some(&true) || self.settings.rate > CONNECTION_RATE_MAX
    }

    async fn push(self: Arc<Self>, index: usize, endpoint: Endpoint, mut ticks: Interval) {
        let limit = self.settings.clients.min(IN_FLIGHT_MAX.div_ceil(self.is_balancer.len()));
        let (mut idle, mut in_flight) = (Vec::new(), JoinSet::new());
        while let Some(due) = self.stop.run_until_cancelled(ticks.tick()).await
            && (self.ledger.requests.lock().pushes.len() as u64) < PUSHES_MAX
        {
            let ended = std::iter::from_fn(|| in_flight.try_join_next()).flatten();
            idle.extend(ended.filter(|_| self.reuses_connections(index)));
            let Some(value) = (in_flight.len() < limit).then(|| self.pool.lock().take()).flatten()
            else {
                self.ledger.requests.lock().count_error(index, Some(HELD_BACK));
                continue;
            };
            let client = idle.pop().unwrap_or_else(|| Client::new(endpoint.clone()));
            in_flight.spawn(Arc::clone(&self).push_once(index, client, value, due));
        }
        in_flight.join_all().await;
    }

    async fn push_once(
        self: Arc<Self>,
        endpoint: usize,
        mut client: Client,
        value: u64,
        due: Instant,
    ) -> Client {
        let (outcome, response) = self.workload.push(&mut client, value).await;
        self.pool.lock().finish(value, outcome, Instant::now()..due + self.workload.retention);
        let (due, ended) = (self.ledger.elapsed_at(due), self.ledger.now());
        let index = response.as_ref().ok().and_then(log_index);
        let mut requests = self.ledger.requests.lock();
        requests.pushes.push(Push { endpoint, value, index, due, ended, outcome });
        requests.count_error(endpoint, response.err());
        client
    }

    async fn scrape(self: Arc<Self>, endpoint: usize, address: Endpoint, mut ticks: Interval) {
        while let Some(due) = self.stop.run_until_cancelled(ticks.tick()).await {
            let (due, began) = (self.ledger.elapsed_at(due), Instant::now());
            let scraped = self.workload.scrape(&mut Client::new(address.clone()), false).await;
            let (ended, succeeded) = (self.ledger.now(), scraped.is_ok());
            let is_stale = scraped.as_ref().is_ok_and(|response| self.check(response, began));
            let mut requests = self.ledger.requests.lock();
            requests.scrapes.push(Scrape { endpoint, due, ended, succeeded, is_stale });
            requests.count_error(endpoint, scraped.err());
        }
    }

    /// Frees the series that a scrape verifies. Returns whether it lacks a push that it must have.
    fn check(&self, response: &Response, start: Instant) -> bool {
        let (values, mut began) = (self.workload.values(response), self.ledger.elapsed_at(start));
        let is_stale_read = response.headers.contains_key("x-quorumgate-staleness");
        if is_stale_read {
            began = began.saturating_sub(self.workload.flags.max_staleness.unwrap_or_default());
        } else {
            self.pool.lock().observe(&values, start..Instant::now());
        }
        let (index, oldest) =
            (log_index(response), self.ledger.now().saturating_sub(self.workload.retention));
        let requests = self.ledger.requests.lock();
        let kept = requests.pushes.iter().rev().take_while(|push| push.due >= oldest);
        // A replica without a leader omits these series from a stale read, as it does all totals.
        kept.filter(|push| push.is_acknowledged() && push.ended < began).any(|push| {
            if is_stale_read && values.is_empty() {
                push.index > index
            } else {
                !includes(&values, push.value)
            }
        })
    }

    /// Scrapes when `--scrapes` frees too few series. These scrapes overlap, because some may hang.
    async fn verify(self: Arc<Self>, endpoints: Vec<Endpoint>) {
        let (mut ticks, mut scrapes) = (ticks(Duration::ZERO, VERIFY_INTERVAL), JoinSet::new());
        let mut endpoints = endpoints.into_iter().cycle().zip(1_u64..);
        while let Some(start) = self.stop.run_until_cancelled(ticks.tick()).await {
            while scrapes.try_join_next().is_some() {}
            // At a low rate too, each value is checked long before it may expire.
            let is_due = |tick| tick % 101 == 0 || self.pool.lock().needs_scrape();
            let next = endpoints.next().filter(|(_, tick)| scrapes.len() < 64 && is_due(*tick));
            let Some((endpoint, _)) = next else { continue };
            let load = Arc::clone(&self);
            scrapes.spawn(async move {
                if let Ok(response) = load.workload.scrape(&mut Client::new(endpoint), true).await {
                    let values = load.workload.values(&response);
                    load.pool.lock().observe(&values, start..Instant::now());
                }
            });
        }
    }
}

fn log_index(response: &Response) -> Option<u64> {
    response.index()?.parse().ok()
}
