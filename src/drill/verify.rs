//! Checks after a round that the replicas are identical, and have every acknowledged push.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::cluster::{Cluster, POLL_INTERVAL};
use super::series::Pool;
use super::workload::Workload;
use crate::client::{Client, Endpoint, Response};
use crate::ctl::status::digest::{Samples, Verdict};

/// How long the comparison of digests, and each scrape, is retried.
const RETRY_FOR: Duration = Duration::from_secs(20);

/// The result of verifying the cluster after a round.
#[derive(Debug, Clone, Default)]
pub(super) struct Verification {
    /// Why the cluster did not become healthy again.
    pub(super) recovery_error: Option<String>,
    /// Acknowledged pushes, of this or an earlier round, that at least one endpoint lacks.
    pub(super) missing: usize,
    /// Missing pushes per endpoint; `None` if the endpoint could not be scraped.
    pub(super) missing_at: Vec<Option<usize>>,
    /// Pushes that were rejected but applied anyway.
    pub(super) rejected_but_stored: usize,
    /// Errors of the endpoints that could not be scraped.
    pub(super) scrape_errors: Vec<String>,
    pub(super) digests: Comparison,
    /// The log index at which the digests were compared.
    pub(super) index: u64,
    /// Whether all endpoints served the same bytes for the drill's series.
    pub(super) bytes: Comparison,
}

/// The result of comparing replicas, from the best to the worst.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Comparison {
    Identical,
    /// They could not be compared, for this reason.
    Unknown(String),
    /// They differ, as described.
    Different(String),
}

impl Default for Comparison {
    fn default() -> Comparison {
        Comparison::Unknown(String::new())
    }
}

impl Comparison {
    /// The value shown in reports.
    pub(super) fn label(&self) -> &'static str {
        match self {
            Comparison::Identical => "yes",
            Comparison::Different(_) => "no",
            Comparison::Unknown(_) => "not compared",
        }
    }

    pub(super) fn detail(&self) -> &str {
        match self {
            Comparison::Identical => "",
            Comparison::Different(why) | Comparison::Unknown(why) => why,
        }
    }
}

impl Verification {
    pub(super) async fn run(&mut self, cluster: &Cluster, workload: &Workload, pool: &Mutex<Pool>) {
        let start = Instant::now();
        let scrape = async |endpoint: &Endpoint| loop {
            match workload.scrape(&mut Client::new(endpoint.clone()), true).await {
                Err(_) if start.elapsed() < RETRY_FOR => sleep(POLL_INTERVAL).await,
                result => return result.map_err(|err| err.to_string()),
            }
        };
        let scrapes = join_all(cluster.endpoints.iter().map(scrape)).await;
        let mut missing = BTreeSet::new();
        for scrape in &scrapes {
            let values = scrape.as_ref().ok().map(|it| workload.values(it));
            let lacking = values.map(|it| pool.lock().observe(&it, start..Instant::now()).clone());
            self.missing_at.push(lacking.as_ref().map(BTreeSet::len));
            missing.extend(lacking.unwrap_or_default());
            self.scrape_errors.extend(scrape.as_ref().err().cloned());
        }
        (self.missing, self.rejected_but_stored) = (missing.len(), pool.lock().settle(&missing));
        let scrapes: Result<Vec<_>, _> = scrapes.into_iter().collect();
        self.bytes = scrapes.map_or_else(Comparison::Unknown, |it| compare_scrapes(workload, &it));
        (self.digests, self.index) = compare_digests(cluster).await;
    }
}

fn compare_scrapes(workload: &Workload, scrapes: &[Response]) -> Comparison {
    let [first, _, ..] = scrapes else {
        return Comparison::Unknown("only one endpoint was given".to_owned());
    };
    match scrapes.iter().find(|it| workload.lines(it, "").ne(workload.lines(first, ""))) {
        None => Comparison::Identical,
        Some(other) => match other.index().filter(|index| first.index() == Some(index)) {
            Some(index) => Comparison::Different(format!("scrapes differ at index {index}")),
            None => Comparison::Unknown("the scrapes were taken at different log indexes".into()),
        },
    }
}

/// Compares the state digests of all members at a common log index, and returns that index too.
async fn compare_digests(cluster: &Cluster) -> (Comparison, u64) {
    let deadline = Instant::now() + RETRY_FOR;
    let mut samples = Samples::default();
    loop {
        for info in cluster.statuses().await.into_iter().flatten() {
            if let Err(why) = samples.add(&info) {
                return (Comparison::Different(why), 0);
            }
        }
        let index = samples.best().map_or(0, |(index, _)| index);
        match samples.verdict() {
            Verdict::Agree => return (Comparison::Identical, index),
            Verdict::Disagree(index) => {
                let why = format!(
                    "digests differ at index {index}: keep all data directories for analysis"
                );
                return (Comparison::Different(why), index);
            }
            Verdict::Incomplete(missing) if Instant::now() > deadline => {
                let why = format!("no common log index with {}", missing.join(", "));
                return (Comparison::Unknown(why), index);
            }
            Verdict::Incomplete(_) => sleep(POLL_INTERVAL).await,
        }
    }
}
