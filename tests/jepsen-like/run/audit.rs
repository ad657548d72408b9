//! Audits a partial failure: asks the signals and tools at every replica, kills as many replicas as
//! they can spare, and tries the rest. The checkers `availability` and `diagnosis` judge the record.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::checkers::{Audit, Defect, HealthSignal, REACTION_LIMIT, View};
use crate::random::Random;
use crate::replica::{StepId, health, status};
use crate::support::{http, process};
use crate::watch::nanos;
use crate::world::World;

/// The group for the audit's own writes, which the other checkers ignore.
const GROUP: &str = "/metrics/job/harness/group/audit";
/// How long a request may take on fast disks.
const REQUEST_LIMIT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Audits the fault that `holder` has just injected. The killed replicas stay down for `holder`.
pub(super) fn run(world: &mut World, holder: StepId, defect: Defect, on: &[usize]) -> Audit {
    let from = world.now();
    let all: Vec<usize> = (0..world.founders).collect();
    let names: Vec<String> = all.iter().map(|n| world.name(*n).to_owned()).collect();
    let webs: Vec<SocketAddr> = all.iter().map(|n| world.network.web(*n)).collect();
    // The workload's entries may all fit into small packets. This push may fail.
    drop(request(webs[world.leader().unwrap_or(0)], "PUT", REQUEST_LIMIT));
    std::thread::sleep((from + REACTION_LIMIT).saturating_sub(world.now()));

    // The unaffected replicas are needed most, and among them the leader.
    let (mut order, leader) = (all.clone(), world.leader());
    order.sort_by_key(|n| (on.contains(n), Some(*n) != leader));
    let rollout = world.names(&order).replace(' ', ",");
    let views = concurrently(&webs, |web| view(*web, &rollout));
    let mut audit = Audit {
        defect,
        affected: on.iter().map(|n| names[*n].clone()).collect(),
        from: nanos(from),
        to: 0,
        views: names.iter().cloned().zip(views).collect(),
        errors: Vec::new(),
        stopped: Vec::new(),
        errors_after_stop: Vec::new(),
    };
    let mut serving = all;
    serving.retain(|n| audit.must_serve(&names[*n]));
    audit.errors = try_service(world, &audit, &serving, request_limit(defect));
    audit.to = nanos(world.now());

    let stops = audit.approved_stops().max(usize::from(audit.must_fail_over()));
    let (stopped, rest) = order.split_at(stops.min(order.len() - 1));
    if !stopped.is_empty() {
        world.kill(holder, stopped);
        audit.stopped = stopped.iter().map(|n| names[*n].clone()).collect();
        serving.retain(|n| rest.contains(n));
        let serving = if serving.is_empty() { rest } else { &serving };
        audit.errors_after_stop = try_service(world, &audit, serving, REACTION_LIMIT);
    }
    audit
}

/// An entry may wait for the running fsync and then for its own, on the leader and on a follower.
fn request_limit(defect: Defect) -> Duration {
    match defect {
        Defect::SlowSync(fsync) => REQUEST_LIMIT + 4 * fsync,
        _ => REQUEST_LIMIT,
    }
}

/// Retries a write and a scrape at each replica for `limit`. Describes those that never succeeded.
fn try_service(world: &World, audit: &Audit, at: &[usize], limit: Duration) -> Vec<String> {
    let write = if audit.all_have(Defect::FullDisk) { "DELETE" } else { "PUT" };
    let both = |n: &usize| [write, "GET"].map(|it| (world.name(*n), world.network.web(*n), it));
    let (requests, start): (Vec<_>, _) = (at.iter().flat_map(both).collect(), Instant::now());
    let errors = concurrently(&requests, |(name, web, method)| {
        loop {
            let left = limit.saturating_sub(start.elapsed());
            let error = request(*web, method, left.min(request_limit(audit.defect))).err()?;
            std::thread::sleep(RETRY_PAUSE);
            if start.elapsed() >= limit {
                return Some(format!("{method} at {name} failed for {limit:?}: {error}"));
            }
        }
    });
    errors.into_iter().flatten().collect()
}

/// Sends a scrape, a delete, or a push that needs several packets even if it is compressed.
fn request(web: SocketAddr, method: &str, limit: Duration) -> Result<(), String> {
    let (mut body, mut random) = (String::new(), Random::new(0));
    for _ in 0..if method == "PUT" { 100 } else { 0 } {
        let [a, b, c, d] = [(); 4].map(|()| random.next());
        let _ = writeln!(body, "audit{{pad=\"{a:x}{b:x}{c:x}{d:x}\"}} 1");
    }
    let target = if method == "GET" { "/metrics" } else { GROUP };
    let response = http::send(web, method, target, body.as_bytes(), limit)?;
    match response.status {
        200 | 202 => Ok(()),
        status => Err(format!("{status} {}", response.text().trim())),
    }
}

fn view(web: SocketAddr, rollout: &str) -> View {
    let unready = status::ready(web).err().map(|why| why.trim().replace('\n', "; "));
    let metrics = http::send(web, "GET", "/-/metrics", b"", REQUEST_LIMIT);
    let metrics = metrics.map(|response| response.text()).unwrap_or_default();
    let (_, alerts) = health::read(web, HealthSignal::Alert).unzip();
    let status = ctl(web, &["status", "--output=json", "--timeout=3s"]).stdout;
    let status: Value = serde_json::from_slice(&status).unwrap_or_default();
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let members = status["members"].as_array().into_iter().flatten();
    let leader = members.clone().find(|it| it["role"] == "leader");
    View {
        unready,
        leader: leader.and_then(|it| text(&it["name"])).unwrap_or_default(),
        tolerance: status["failure_tolerance"].as_u64().and_then(|it| it.try_into().ok()),
        status: members.filter_map(|it| text(&it["name"]).zip(text(&it["cause"]))).collect(),
        metric: metrics.lines().filter_map(member_fault).collect(),
        alerts: alerts.unwrap_or_default(),
        rollout_passed: ctl(web, &["rollout", "check", rollout, "--timeout=1s"]).status.success(),
    }
}

/// The member and the cause in a line of the self-metrics.
fn member_fault(line: &str) -> Option<(String, String)> {
    let labels = line.strip_prefix("quorumgate_member_fault{")?.strip_suffix("} 1")?;
    let value = |start| Some(labels.split_once(start)?.1.split_once('"')?.0.to_owned());
    value("member=\"").zip(value("cause=\""))
}

fn ctl(web: SocketAddr, args: &[&str]) -> Output {
    let endpoint = format!("--endpoint=http://{web}");
    Command::new(process::program()).arg("ctl").args(args).arg(endpoint).output().unwrap()
}

fn concurrently<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = items.iter().map(|item| scope.spawn(|| work(item))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}
