//! A load generator whose clients push, delete and scrape through the replicas in service.
//!
//! Each client owns its groups and retries a request, with the same `Idempotency-Key`, until it
//! succeeds. It therefore always knows their content, which a scrape of any replica must match.
//! A replica that is in service must not fail any request.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::harness::cluster::Cluster;
use crate::harness::http::{self, Response};
use crate::harness::process::WAIT_TIMEOUT;
use crate::harness::{eventually, print_uncaptured};
use crate::support::workers::Workers;

const CLIENTS: usize = 5;
/// Groups per client.
const SLOTS: usize = 3;
/// A client scrapes once per this many writes.
const SCRAPE_EVERY: usize = 4;
/// Keeps the clients from using all of the CPU.
const PAUSE: Duration = Duration::from_millis(5);

/// A simulated load balancer that picks the replica for each request.
#[derive(Default)]
pub(crate) struct LoadBalancer {
    backends: Mutex<BTreeMap<&'static str, Backend>>,
}

#[derive(Clone, Copy)]
struct Backend {
    address: SocketAddr,
    serving: bool,
    in_flight: usize,
    /// How often the replica has been abandoned.
    abandon_count: usize,
}

impl LoadBalancer {
    /// Puts all of `names` in service.
    pub(crate) fn new(cluster: &Cluster, names: &[&'static str]) -> Arc<LoadBalancer> {
        let front = Arc::new(LoadBalancer::default());
        for name in names {
            front.enable(cluster, name);
        }
        front
    }

    fn with_backends<T>(
        &self,
        change: impl FnOnce(&mut BTreeMap<&'static str, Backend>) -> T,
    ) -> T {
        change(&mut self.backends.lock().unwrap())
    }

    /// Starts sending requests to a replica.
    pub(crate) fn enable(&self, cluster: &Cluster, name: &'static str) {
        let address = cluster.server(name).addr();
        self.with_backends(|backends| {
            let (in_flight, given_up) = backends
                .get(name)
                .map_or((0, 0), |backend| (backend.in_flight, backend.abandon_count));
            backends.insert(
                name,
                Backend { address, serving: true, in_flight, abandon_count: given_up },
            );
        });
    }

    /// Stops sending requests to a replica. Requests in flight must still succeed.
    pub(crate) fn disable(&self, name: &str) {
        self.with_backends(|backends| backends.get_mut(name).unwrap().serving = false);
    }

    /// Disables a replica and waits until it has no requests in flight.
    pub(crate) fn drain(&self, name: &str) {
        self.disable(name);
        eventually(WAIT_TIMEOUT, &format!("the requests at {name} to finish"), || {
            self.with_backends(|backends| backends[name].in_flight == 0).then_some(())
        });
    }

    /// Stops sending requests to a replica. Requests in flight may fail.
    pub(crate) fn abandon(&self, name: &str) {
        self.with_backends(|backends| {
            let backend = backends.get_mut(name).unwrap();
            (backend.serving, backend.abandon_count) = (false, backend.abandon_count + 1);
        });
    }

    /// Picks a replica in service, round-robin, and counts the request as in flight.
    fn begin_request(&self, turn: usize) -> Option<(&'static str, Backend)> {
        self.with_backends(|backends| {
            let serving: Vec<&'static str> = backends
                .iter()
                .filter(|(_, backend)| backend.serving)
                .map(|(name, _)| *name)
                .collect();
            let name = *serving.get(turn % serving.len().max(1))?;
            let backend = backends.get_mut(name).unwrap();
            backend.in_flight += 1;
            Some((name, *backend))
        })
    }

    /// Returns whether the replica was abandoned during the request.
    fn end_request(&self, name: &str, entered: Backend) -> bool {
        self.with_backends(|backends| {
            let backend = backends.get_mut(name).unwrap();
            backend.in_flight -= 1;
            backend.abandon_count != entered.abandon_count
        })
    }
}

/// The state that the clients expect, and their statistics.
#[derive(Default)]
pub(crate) struct LoadReport {
    /// Every sample that must be exposed.
    samples: BTreeMap<String, String>,
    slowest: Duration,
    changes: usize,
    scrapes: usize,
}

impl LoadReport {
    /// Asserts that all replicas expose exactly the acknowledged samples, in identical bytes.
    pub(crate) fn verify(self, scenario: &str, cluster: &Cluster, names: &[&'static str]) {
        for name in names {
            let found = samples(&cluster.scrape(name), "job=\"load\"");
            assert_eq!(found, self.samples, "{name}");
        }
        cluster.assert_converged(names);
        print_uncaptured(&format!(
            "{scenario}: {} changes and {} scrapes succeeded, the slowest in {:?}",
            self.changes, self.scrapes, self.slowest
        ));
    }
}

/// The pushed samples of an exposition whose series contain this text.
fn samples(exposition: &str, part: &str) -> BTreeMap<String, String> {
    let ours = exposition.lines().filter(|line| line.starts_with("a{") || line.starts_with("b{"));
    let ours = ours.filter(|line| line.contains(part));
    ours.map(|line| line.rsplit_once(' ').unwrap())
        .map(|(series, value)| (series.to_owned(), value.to_owned()))
        .collect()
}

/// Failed requests to replicas in service, and incorrect responses.
#[derive(Default)]
struct Failures(Mutex<Vec<String>>);

impl Failures {
    fn add(&self, failure: String) {
        self.0.lock().unwrap().push(failure);
    }

    fn assert_empty(&self) {
        let failures = self.0.lock().unwrap();
        let some = failures.iter().take(5).map(String::as_str).collect::<Vec<_>>().join("\n");
        assert!(failures.is_empty(), "{} failures, such as\n{some}", failures.len());
    }
}

/// Running clients.
#[derive(Default)]
pub(crate) struct Load {
    changes: Arc<AtomicUsize>,
    failures: Arc<Failures>,
    clients: Workers<LoadReport>,
}

impl Load {
    pub(crate) fn start(front: &Arc<LoadBalancer>) -> Load {
        let mut load = Load::default();
        for number in 0..CLIENTS {
            let client = Client {
                number,
                turn: number,
                balancer: Arc::clone(front),
                report: LoadReport::default(),
                failures: Arc::clone(&load.failures),
                max_index: 0,
            };
            let changes = Arc::clone(&load.changes);
            load.clients.spawn(move |stop| client.run(stop, &changes));
        }
        load
    }

    /// Waits until `count` more writes have succeeded.
    pub(crate) fn wait_for_writes(&self, count: usize) {
        let goal = self.changes.load(Ordering::Relaxed) + count;
        eventually(WAIT_TIMEOUT, "more writes", || {
            self.failures.assert_empty();
            let has_exited = self.clients.has_any_exited();
            (has_exited || self.changes.load(Ordering::Relaxed) >= goal).then_some(())
        });
    }

    /// Stops the clients, asserts that no request failed, and merges their reports.
    pub(crate) fn finish(self) -> LoadReport {
        let mut all = LoadReport::default();
        for report in self.clients.finish() {
            all.samples.extend(report.samples);
            all.slowest = all.slowest.max(report.slowest);
            all.changes += report.changes;
            all.scrapes += report.scrapes;
        }
        self.failures.assert_empty();
        all
    }
}

struct Client {
    number: usize,
    turn: usize,
    balancer: Arc<LoadBalancer>,
    report: LoadReport,
    failures: Arc<Failures>,
    /// The highest log index seen in a response.
    max_index: u64,
}

impl Client {
    fn run(mut self, stop: &AtomicBool, changes: &AtomicUsize) -> LoadReport {
        while !stop.load(Ordering::Relaxed) {
            self.report.changes += 1;
            self.change(self.report.changes);
            changes.fetch_add(1, Ordering::Relaxed);
            if self.report.changes.is_multiple_of(SCRAPE_EVERY) {
                self.report.scrapes += 1;
                self.scrape();
            }
            std::thread::sleep(PAUSE);
        }
        self.report
    }

    /// Replaces, adds to or deletes a group.
    fn change(&mut self, n: usize) {
        let (client, slot) = (self.number, n % SLOTS);
        let series = |name| {
            format!("{name}{{client=\"{client}\",instance=\"\",job=\"load\",slot=\"{slot}\"}}")
        };
        let (a, b) = (series("a"), series("b"));
        let (method, body) = match n % 7 {
            0 => ("DELETE", String::new()),
            1 | 3 | 5 => ("POST", format!("b {n}\n")),
            _ => ("PUT", format!("a {n}\n")),
        };
        let key = format!("{client}-{n}");
        let path = format!("/metrics/job/load/client/{client}/slot/{slot}");
        let headers = [("Idempotency-Key", key.as_str())];
        let request = http::request(method, &path, &headers, body.as_bytes());
        let response =
            self.retry_until_success(method, &request, if method == "DELETE" { 202 } else { 200 });
        self.max_index = self.max_index.max(index(&response));
        let samples = &mut self.report.samples;
        if method != "POST" {
            samples.remove(&a);
            samples.remove(&b);
        }
        match method {
            "PUT" => drop(samples.insert(a, n.to_string())),
            "POST" => drop(samples.insert(b, n.to_string())),
            _ => {}
        }
    }

    /// Checks that a replica exposes this client's writes, and that the log index never decreases.
    fn scrape(&mut self) {
        let request = http::request("GET", "/metrics", &[], b"");
        let response = self.retry_until_success("GET", &request, 200);
        let at = response.header("X-Quorumgate-Replica").unwrap_or_default().to_owned();
        let found = samples(&response.text(), &format!("client=\"{}\"", self.number));
        if found != self.report.samples {
            let expected = &self.report.samples;
            self.failures.add(format!("{at} shows {found:?}, not {expected:?}"));
        }
        if index(&response) < self.max_index {
            let (index, newest) = (index(&response), self.max_index);
            self.failures.add(format!("{at} is at index {index} after a response at {newest}"));
        }
        self.max_index = index(&response);
    }

    /// Retries a request until it succeeds, and records failures of replicas in service.
    fn retry_until_success(&mut self, method: &str, request: &[u8], success: u16) -> Response {
        let begin = Instant::now();
        loop {
            assert!(begin.elapsed() < 2 * WAIT_TIMEOUT, "no replica accepts {method}");
            self.turn += 1;
            let Some((name, backend)) = self.balancer.begin_request(self.turn) else {
                std::thread::sleep(PAUSE);
                continue;
            };
            let sent = Instant::now();
            let response = http::exchange(backend.address, request);
            let given_up = self.balancer.end_request(name, backend);
            let failed = match response {
                Ok(response) if response.status == success => {
                    self.report.slowest = self.report.slowest.max(sent.elapsed());
                    return response;
                }
                Ok(response) => format!("{}: {}", response.status, response.text().trim_end()),
                Err(err) => err.to_string(),
            };
            if !given_up {
                let after = sent.elapsed();
                self.failures.add(format!("{method} at {name} after {after:?}: {failed}"));
            }
        }
    }
}

fn index(response: &Response) -> u64 {
    response.header("X-Quorumgate-Index").map_or(0, |index| index.parse().unwrap())
}
