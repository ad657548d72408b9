//! A job that pushes a new group in every run, beside a steady job that only updates a value. Both
//! run during all faults of a schedule, and the history checkers ignore them.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::checkers::{Guarantee, MemoryPeak, RunawayReport};
use crate::print_line;
use crate::support::workers::Workers;
use crate::support::{eventually, http};
use crate::world::World;

/// New metric names per push. They need much memory, but add little to the workload's scrapes.
const NAMES: usize = 300;
const PUSH_PAUSE: Duration = Duration::from_millis(50);
const SAMPLE_PAUSE: Duration = Duration::from_millis(5);
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long the first push, the first 507 after the faults, and the deletion may each take.
const LIMIT: Duration = Duration::from_secs(30);

pub(crate) struct Runaway {
    jobs: Arc<Jobs>,
    clients: Workers<usize>,
    samplers: Workers<usize>,
}

impl Runaway {
    /// Starts both jobs at every replica, if the replicas have memory limits.
    pub(crate) fn start(world: &mut World, guarantee: Option<Guarantee>) -> Option<Runaway> {
        if world.memory_limits.is_empty() {
            return None;
        }
        if let Some(Guarantee::Volume { mib }) = guarantee {
            let shrunk = world.needs_disks().and_then(|()| {
                world.replicas.iter_mut().try_for_each(|replica| replica.disk.fill(mib << 20))
            });
            shrunk.unwrap_or_else(|why| world.report_violation(format!("no small volumes: {why}")));
        }
        let limit = if let Some(Guarantee::Volume { .. }) = guarantee {
            "the data volume"
        } else {
            "--limits.memory"
        };
        let jobs = Arc::new(Jobs { limit, ..Jobs::default() });
        if eventually(LIMIT, || jobs.update(world.network.web(0)).then_some(())).is_none() {
            world.report_violation("the steady job cannot create its group".to_owned());
        }
        let (mut clients, mut samplers) = (Workers::default(), Workers::default());
        for (number, limit) in world.memory_limits.iter().copied().enumerate() {
            let peak = MemoryPeak { replica: world.name(number).to_owned(), bytes: 0, limit };
            jobs.report.lock().unwrap().peaks.push(peak);
            let (shared, incarnations) = (Arc::clone(&jobs), Arc::clone(&world.incarnations));
            samplers.repeat(SAMPLE_PAUSE, move || {
                let bytes = anonymous_bytes(incarnations[number].pid()).unwrap_or(0);
                let peak = &mut shared.report.lock().unwrap().peaks[number];
                peak.bytes = peak.bytes.max(bytes);
                0
            });
            let (shared, web) = (Arc::clone(&jobs), world.network.web(number));
            clients.repeat(PUSH_PAUSE, move || {
                shared.grow(web);
                usize::from(shared.update(web))
            });
        }
        Some(Runaway { jobs, clients, samplers })
    }

    /// Waits until the store is full, then stops both jobs and deletes the runaway job's groups.
    pub(crate) fn finish(mut self, world: &mut World) -> RunawayReport {
        let report = || self.jobs.report.lock().unwrap().clone();
        // The checker `coverage` reports a timeout.
        let _full = eventually(LIMIT, || (report().updates_while_full > 0).then_some(()));
        self.clients.stop();
        let (web, path) = (world.network.web(0), "/api/v1/groups?match[]={job='runaway'}");
        let delete = || self.jobs.succeeded(path, &send(web, "DELETE", path, "")?).then_some(());
        if eventually(LIMIT, delete).is_none() {
            world.report_violation("the runaway job cannot be deleted".to_owned());
        }
        self.samplers.stop();
        let report = report();
        let peaks: Vec<u64> = report.peaks.iter().map(|peak| peak.bytes >> 20).collect();
        print_line(&format!(
            "  runaway job: {} pushes accepted, {} got 507; peaks {peaks:?} MiB",
            report.accepted, report.rejected
        ));
        report
    }
}

#[derive(Default)]
struct Jobs {
    /// What the 507 of the runaway job must name.
    limit: &'static str,
    runs: AtomicU64,
    report: Mutex<RunawayReport>,
}

impl Jobs {
    fn grow(&self, web: SocketAddr) {
        let run = self.runs.fetch_add(1, Ordering::Relaxed);
        let mut body = String::new();
        for name in 0..NAMES {
            let _ = writeln!(body, "run_{run}_{name} 1");
        }
        let path = format!("/metrics/job/runaway/run/{run}");
        let Some(response) = send(web, "PUT", &path, &body) else { return };
        if response.status == 507 && response.text().contains(self.limit) {
            self.report.lock().unwrap().rejected += 1;
        } else if self.succeeded(&path, &response) {
            self.report.lock().unwrap().accepted += 1;
        }
    }

    /// Returns whether the steady job's push was acknowledged.
    fn update(&self, web: SocketAddr) -> bool {
        let path = "/metrics/job/steady";
        let body = format!("steady {}\n", self.runs.load(Ordering::Relaxed));
        let is_ok = send(web, "PUT", path, &body).is_some_and(|it| self.succeeded(path, &it));
        let mut report = self.report.lock().unwrap();
        report.updates_while_full += u64::from(is_ok && report.rejected > 0);
        is_ok
    }

    /// Records any failure other than 503, which the faults explain.
    fn succeeded(&self, path: &str, response: &http::Response) -> bool {
        let is_ok = matches!(response.status, 200 | 202);
        if !is_ok && response.status != 503 {
            let text = format!("{path}: {} {}", response.status, response.text().trim());
            self.report.lock().unwrap().wrong_response.get_or_insert(text);
        }
        is_ok
    }
}

fn send(web: SocketAddr, method: &str, path: &str, body: &str) -> Option<http::Response> {
    http::send(web, method, path, body.as_bytes(), TIMEOUT).ok()
}

/// The memory that the kernel cannot reclaim from a process, if it is running.
fn anonymous_bytes(pid: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kib: u64 = status.split_once("RssAnon:")?.1.split_whitespace().next()?.parse().ok()?;
    Some(kib << 10)
}
