//! The requests that write, read and delete the series of a drill.

use std::time::Duration;

use http::{HeaderMap, Method, StatusCode};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use tokio::time::{Instant, sleep};

use super::cluster::ServerFlags;
use super::error::Error;
use super::record::Outcome;
use super::series::{SERIES, Values};
use super::settings::Settings;
use crate::api::error::{Effect, ErrorHeader};
use crate::client::{Client, Endpoint, IDEMPOTENCY_KEY, RequestError, Response, TTL};

const JOB: &str = "quorumgate_drill";
const METRIC: &str = "quorumgate_drill_push";
const CLAIM: &str = "quorumgate_drill_claim";
const GROUPS: u64 = 10;
/// How many drills can run at once.
const RUNS_MAX: usize = 16;
const PATH: &AsciiSet = &CONTROLS.add(b' ').add(b'%').add(b'?').add(b'#').add(b'"');

#[derive(Debug, Default)]
pub(super) struct Workload {
    /// The label `run`: the lowest number that no other drill uses.
    run: String,
    pub(super) flags: ServerFlags,
    timeout: Duration,
    /// How long a pushed value must stay. The TTL is longer, because clocks can differ.
    pub(super) retention: Duration,
}

impl Workload {
    pub(super) fn new(settings: &Settings, flags: ServerFlags) -> Workload {
        let retention = settings.wait + Duration::from_secs(90);
        Workload { flags, timeout: settings.load.timeout, retention, ..Workload::default() }
    }

    /// Chooses the label `run`. Each drill adds a random number to a series that it has found absent,
    /// so at most one reads its own number back.
    pub(super) async fn claim(&mut self, endpoint: &Endpoint) -> Result<(), Error> {
        let client = &mut Client::new(endpoint.clone());
        // No drill has this group. A drill that may not clean up must not begin.
        let (none, end) = (format!("/metrics/job/{JOB}/run/none"), Instant::now() + self.timeout);
        let sent = client.exchange(Method::DELETE, &none, &[], "", end).await;
        succeeded(client, "delete", sent)?;
        for run in 0..RUNS_MAX {
            self.run = run.to_string();
            if self.lines(&self.scrape(client, true).await?, JOB).next().is_some() {
                continue;
            }
            let number = u64::from(rand::random::<u32>()) + 1;
            let body = format!("# TYPE {CLAIM} gauge\n{CLAIM}{{clearmode=\"sum\"}} {number}\n");
            let sent = self.put(client, &self.group_path(0), body).await;
            succeeded(client, "push", sent)?;
            if self.lines(&self.scrape(client, true).await?, CLAIM).find_map(value) == Some(number)
            {
                return Ok(());
            }
        }
        Err(Error::TooManyDrills(RUNS_MAX))
    }

    /// Creates all series, so that no limit is first reached during a fault.
    pub(super) async fn create_series(&self, endpoint: &Endpoint) -> Result<(), Error> {
        let client = &mut Client::new(endpoint.clone());
        for group in 0..GROUPS {
            let body = maximums((0..SERIES).filter(|series| series % GROUPS == group));
            let sent = self.put(client, &self.group_path(group), body).await;
            succeeded(client, "push", sent)?;
        }
        self.scrape(client, false).await.map(drop)
    }

    pub(super) async fn push(
        &self,
        client: &mut Client,
        value: u64,
    ) -> (Outcome, Result<Response, Error>) {
        let (path, body) =
            (self.group_path(value % SERIES % GROUPS), maximums([value].into_iter()));
        let sent = self.put(client, &path, body).await;
        let outcome = match &sent {
            Ok(response) if response.status.is_success() => Outcome::Acknowledged,
            Ok(response) => classify_error(response.status, &response.headers),
            Err(RequestError::NotSent(_)) => Outcome::Failed,
            Err(_) => Outcome::Unknown,
        };
        (outcome, succeeded(client, "push", sent))
    }

    /// Without `linearizable`, the server's `--read.consistency` applies.
    pub(super) async fn scrape(
        &self,
        client: &mut Client,
        linearizable: bool,
    ) -> Result<Response, Error> {
        let path = utf8_percent_encode(self.flags.telemetry_path.trim_matches('/'), PATH);
        let consistency = if linearizable { "&consistency=linearizable" } else { "" };
        let path = format!("/{path}?{}{consistency}", self.selector());
        let sent =
            client.exchange(Method::GET, &path, &[], "", Instant::now() + self.timeout).await;
        succeeded(client, "scrape", sent)
    }

    /// Deletes the groups, `grace` after the cluster is found to have a leader: pushes may have waited
    /// for that leader, too. Retries until `deadline`.
    pub(super) async fn delete(
        &self,
        endpoints: &[Endpoint],
        grace: Duration,
        deadline: Instant,
    ) -> Result<(), Error> {
        let path = format!("/api/v1/groups?{}", self.selector());
        // A retry must not delete the groups of the next drill.
        let key = format!("{:x}", rand::random::<u128>());
        let attempt = async |client: &mut Client| {
            self.scrape(client, true).await?;
            sleep(grace).await;
            let (headers, end) = ([(IDEMPOTENCY_KEY, &*key)], Instant::now() + self.timeout);
            let sent = client.exchange(Method::DELETE, &path, &headers, "", end).await;
            succeeded(client, "delete", sent)
        };
        for endpoint in endpoints.iter().cycle() {
            match attempt(&mut Client::new(endpoint.clone())).await {
                Err(_) if Instant::now() < deadline => sleep(Duration::from_secs(1)).await,
                done => return done.map(drop),
            }
        }
        Err(Error::NoEndpoints)
    }

    /// This drill's samples whose names begin with `prefix`.
    pub(super) fn lines<'a>(
        &self,
        scrape: &'a Response,
        prefix: &'a str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let labels = [format!("job=\"{JOB}\""), format!("run=\"{}\"", self.run)];
        let lines = str::from_utf8(&scrape.body).unwrap_or_default().lines();
        lines.filter(move |line| {
            line.starts_with(prefix) && labels.iter().all(|it| line.contains(it))
        })
    }

    pub(super) fn values(&self, scrape: &Response) -> Values {
        self.lines(scrape, METRIC).filter_map(value).map(|value| (value % SERIES, value)).collect()
    }

    fn selector(&self) -> String {
        format!("match%5B%5D=%7Bjob=%22{JOB}%22,run=%22{}%22%7D", self.run)
    }

    fn group_path(&self, group: u64) -> String {
        format!("/add/metrics/job/{JOB}/run/{}/part/{group}", self.run)
    }

    async fn put(
        &self,
        client: &mut Client,
        path: &str,
        body: String,
    ) -> Result<Response, RequestError> {
        let ttl = format!("{}s", self.retention.as_secs() + 30);
        client
            .exchange(Method::PUT, path, &[(TTL, &ttl)], body, Instant::now() + self.timeout)
            .await
    }
}

fn maximums(values: impl Iterator<Item = u64>) -> String {
    let line = |it| format!("{METRIC}{{push=\"{}\",clearmode=\"max\"}} {it}\n", it % SERIES);
    [format!("# TYPE {METRIC} gauge\n")].into_iter().chain(values.map(line)).collect()
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "integers below 2^53")]
fn value(line: &str) -> Option<u64> {
    line.rsplit_once(' ')?.1.parse::<f64>().ok().map(|value| value as u64)
}

fn succeeded(
    client: &Client,
    request: &str,
    sent: Result<Response, RequestError>,
) -> Result<Response, Error> {
    let why = match sent {
        Ok(response) if response.status.is_success() => return Ok(response),
        Ok(response) => response.summary(),
        Err(err) => err.to_string(),
    };
    Err(Error::Client(format!("{}: {request}: {why}", client.endpoint.url)))
}

/// Classifies an error response as `Failed` (definitely not applied) or `Unknown`. A proxy
/// sends no error header; then only the status decides.
pub(super) fn classify_error(status: StatusCode, headers: &HeaderMap) -> Outcome {
    let has_failed = match ErrorHeader::read(headers) {
        Some(error) => error.effect == Effect::NotApplied,
        None => status.is_client_error() || status == StatusCode::INSUFFICIENT_STORAGE,
    };
    if has_failed { Outcome::Failed } else { Outcome::Unknown }
}
