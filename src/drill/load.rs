//! The load generator: pushes at a fixed rate without waiting for earlier responses, and scrapes.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};
use tokio_util::sync::CancellationToken;

use super::client::{self, group_path, parse_group_values};
use super::record::{Ledger, Push, Scrape};
use super::settings::LoadSettings;
use crate::client::{Client, Endpoint};

/// The load of one round.
pub(super) struct Load {
    pub(super) run: String,
    pub(super) settings: LoadSettings,
    /// How old the state in a stale read may be.
    pub(super) max_staleness: Duration,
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
        for (index, endpoint) in endpoints.iter().enumerate() {
            // Stagger the endpoints, so that their requests interleave.
            let every = |period| ticks(period * u32::try_from(index).unwrap_or(0) / count, period);
            let pushes = every(Duration::from_secs(1) * count / self.settings.rate);
            workers.spawn(Arc::clone(self).push(index, endpoint.clone(), pushes));
            if let Some(period) = Duration::from_secs(1).checked_div(self.settings.scrapes) {
                workers.spawn(Arc::clone(self).scrape(index, endpoint.clone(), every(period)));
            }
        }
        workers
    }

    async fn push(self: Arc<Self>, index: usize, endpoint: Endpoint, mut ticks: Interval) {
        let slots = Arc::new(Semaphore::new(self.settings.clients));
        let idle: Arc<Mutex<Vec<Client>>> = Arc::default();
        let mut in_flight = JoinSet::new();
        while let Some(due) = self.stop.run_until_cancelled(ticks.tick()).await
            && let Some(slot) = self.stop.run_until_cancelled(slots.clone().acquire_owned()).await
        {
            let mut client = idle.lock().pop().unwrap_or_else(|| Client::new(endpoint.clone()));
            let load = Arc::clone(&self);
            let idle = Arc::clone(&idle);
            in_flight.spawn(async move {
                load.push_once(index, &mut client, due).await;
                idle.lock().push(client);
                drop(slot);
            });
            while in_flight.try_join_next().is_some() {}
        }
        while in_flight.join_next().await.is_some() {}
    }

    async fn push_once(&self, endpoint: usize, client: &mut Client, due: Instant) {
        let group = self.ledger.take_group();
        let value = self.ledger.value(group);
        let path = group_path(&self.run, group);
        let (outcome, reason) = client::push(client, &path, value, self.settings.timeout).await;
        let due = self.ledger.elapsed_at(due);
        let ended = self.ledger.now();
        let push = Push { endpoint, group, due, ended, outcome };
        self.ledger.record_push(push, reason.map(|why| format!("{}: {why}", client.endpoint.url)));
    }

    async fn scrape(self: Arc<Self>, index: usize, endpoint: Endpoint, mut ticks: Interval) {
        let mut client = Client::new(endpoint);
        while let Some(due) = self.stop.run_until_cancelled(ticks.tick()).await {
            self.scrape_once(index, &mut client, due).await;
        }
    }

    async fn scrape_once(&self, endpoint: usize, client: &mut Client, due: Instant) {
        let began = self.ledger.now();
        let scraped = client::scrape(client, "/metrics", self.settings.timeout).await;
        let ended = self.ledger.now();
        let stale = scraped.as_ref().map_or(0, |response| {
            let is_stale_read = response.headers.contains_key("x-quorumgate-staleness");
            let time = if is_stale_read { began.saturating_sub(self.max_staleness) } else { began };
            self.ledger.count_missing(time, &parse_group_values(&response.body, &self.run))
        });
        let due = self.ledger.elapsed_at(due);
        let scrape = Scrape { endpoint, due, ended, succeeded: scraped.is_ok(), stale };
        let reason = scraped.err().map(|why| format!("{}: scrape: {why}", client.endpoint.url));
        self.ledger.record_scrape(scrape, reason);
    }
}
