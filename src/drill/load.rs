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

/// A running load generator.
pub(super) struct Load {
    workers: JoinSet<()>,
    stop: CancellationToken,
}

/// Generates the load for one endpoint.
#[derive(Clone)]
struct Worker {
    /// The index of `endpoint`.
    index: usize,
    endpoint: Endpoint,
    run: Arc<str>,
    settings: LoadSettings,
    /// How old the state in a stale read may be.
    max_staleness: Duration,
    ledger: Arc<Ledger>,
    stop: CancellationToken,
}

impl Load {
    /// Starts pushing and scraping, spread evenly over the endpoints.
    pub(super) fn start(
        endpoints: &[Endpoint],
        run: &str,
        settings: LoadSettings,
        max_staleness: Duration,
        ledger: &Arc<Ledger>,
    ) -> Load {
        let mut workers = JoinSet::new();
        let stop = CancellationToken::new();
        let count = u32::try_from(endpoints.len()).unwrap_or(u32::MAX).max(1);
        let period = Duration::from_secs(1) * count / settings.rate;
        for (index, endpoint) in endpoints.iter().enumerate() {
            let worker = Worker {
                index,
                endpoint: endpoint.clone(),
                run: Arc::from(run),
                settings,
                max_staleness,
                ledger: Arc::clone(ledger),
                stop: stop.clone(),
            };
            // Stagger the endpoints, so that their pushes interleave.
            let offset = period * u32::try_from(index).unwrap_or(0) / count;
            workers.spawn(worker.clone().push(ticks(offset, period)));
            if settings.scrapes > 0 {
                let period = Duration::from_secs(1) / settings.scrapes;
                let offset = period * u32::try_from(index).unwrap_or(0) / count;
                workers.spawn(worker.scrape(ticks(offset, period)));
            }
        }
        Load { workers, stop }
    }

    /// Stops sending requests, and waits for those in flight.
    pub(super) async fn stop(mut self) {
        self.stop.cancel();
        while self.workers.join_next().await.is_some() {}
    }
}

fn ticks(offset: Duration, period: Duration) -> Interval {
    let mut ticks = interval_at(Instant::now() + offset, period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

impl Worker {
    async fn push(self, mut ticks: Interval) {
        let slots = Arc::new(Semaphore::new(self.settings.clients));
        let idle: Arc<Mutex<Vec<Client>>> = Arc::default();
        let mut in_flight = JoinSet::new();
        loop {
            let next = async {
                let due = ticks.tick().await;
                (due, Arc::clone(&slots).acquire_owned().await)
            };
            let (due, slot) = tokio::select! {
                () = self.stop.cancelled() => break,
                next = next => next,
            };
            let (worker, idle) = (self.clone(), Arc::clone(&idle));
            in_flight.spawn(async move {
                let client = idle.lock().pop();
                let mut client = client.unwrap_or_else(|| Client::new(worker.endpoint.clone()));
                worker.push_once(&mut client, due).await;
                idle.lock().push(client);
                drop(slot);
            });
            while in_flight.try_join_next().is_some() {}
        }
        while in_flight.join_next().await.is_some() {}
    }

    async fn push_once(&self, client: &mut Client, due: Instant) {
        let group = self.ledger.take_group();
        let value = self.ledger.value(group);
        let path = group_path(&self.run, group);
        let (outcome, reason) = client::push(client, &path, value, self.settings.timeout).await;
        let (due, ended) = (self.ledger.elapsed_at(due), self.ledger.now());
        let push = Push { endpoint: self.index, group, due, ended, outcome };
        self.ledger.record_push(push, reason.map(|why| format!("{}: {why}", self.endpoint.url)));
    }

    async fn scrape(self, mut ticks: Interval) {
        let mut client = Client::new(self.endpoint.clone());
        loop {
            let due = tokio::select! {
                () = self.stop.cancelled() => break,
                due = ticks.tick() => due,
            };
            self.scrape_once(&mut client, due).await;
        }
    }

    async fn scrape_once(&self, client: &mut Client, due: Instant) {
        let began = self.ledger.now();
        let scraped = client::scrape(client, "/metrics", self.settings.timeout).await;
        let ended = self.ledger.now();
        let stale = scraped.as_ref().map_or(0, |response| {
            let is_stale_read = response.headers.contains_key("x-quorumgate-staleness");
            let time = if is_stale_read { began.saturating_sub(self.max_staleness) } else { began };
            self.ledger.count_missing(time, &parse_group_values(&response.body, &self.run))
        });
        let due = self.ledger.elapsed_at(due);
        let scrape = Scrape { endpoint: self.index, due, ended, succeeded: scraped.is_ok(), stale };
        let reason = scraped.err().map(|why| format!("{}: scrape: {why}", self.endpoint.url));
        self.ledger.record_scrape(scrape, reason);
    }
}
