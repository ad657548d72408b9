//! The intended deployment: `HAProxy` in front of three replicas, with Python's client pushing and
//! Prometheus scraping through it while the replicas are killed or restarted in turn.

use std::fmt::Write as _;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::{Duration, Instant, SystemTime};

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::http;
use crate::harness::process::{WAIT_TIMEOUT, free_port};
use crate::harness::prometheus::Prometheus;
use crate::harness::{dependency, deps, eventually, print_uncaptured};
use crate::support::process::Process;

/// Duration of the test, unless `QUORUMGATE_VIP_SECONDS` overrides it.
const SECONDS: u64 = 20;

/// Scrape interval and timeout: long enough for an election on a busy machine.
const SCRAPE_SECONDS: u32 = 3;

/// Capacity of the queue of unread client output lines.
const LINES_MAX: usize = 100_000;

/// Starts a round-robin balancer that probes `/-/ready` and retries only refused connections.
fn haproxy(cluster: &Cluster, dir: &std::path::Path) -> Option<(Process, SocketAddr)> {
    let program = dependency("haproxy/usr/sbin/haproxy")?;
    let vip = free_port();
    let mut config = format!(
        "defaults\n mode http\n timeout connect 1s\n timeout client 30s\n timeout server 30s\n\
         \x20retries 5\n option redispatch 1\n\
         listen gateway\n bind {vip}\n balance roundrobin\n option httpchk GET /-/ready\n\
         \x20default-server check inter 200ms fall 1 rise 1\n"
    );
    for name in THREE {
        writeln!(config, " server {name} {}", cluster.web_address(name)).unwrap();
    }
    let path = dir.join("haproxy.cfg");
    std::fs::write(&path, config).unwrap();
    let mut command = Command::new(program);
    command.env("LD_LIBRARY_PATH", deps().join("haproxy/libraries"));
    let child = command.arg("-db").arg("-f").arg(path).stderr(Stdio::null()).spawn();
    let running = Process(child.unwrap());
    let probe = http::request("GET", "/-/ready", &[], b"");
    eventually(WAIT_TIMEOUT, "HAProxy to find a replica", || {
        http::exchange(vip, &probe).ok().filter(|response| response.status == 200)
    });
    Some((running, vip))
}

/// Pushes an increasing counter in a loop, and prints the result of each push.
const PUSHER: &str = r#"
import sys
from prometheus_client import CollectorRegistry, Counter, push_to_gateway
registry = CollectorRegistry()
counter = Counter("vip_pushes", "pushes", registry=registry)
while True:
    counter.inc()
    try:
        push_to_gateway(sys.argv[1], job="vip", registry=registry, timeout=15)
        print("pushed", flush=True)
    except Exception as error:
        print("failed", error, flush=True)
"#;

fn pusher(vip: SocketAddr) -> Option<(Process, Pushes)> {
    let python = dependency("python/bin/python")?;
    let mut child = Command::new(python)
        .args(["-c", PUSHER, &vip.to_string()])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let output = child.stdout.take().unwrap();
    let (sender, lines) = sync_channel(LINES_MAX);
    std::thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            // The test may have ended.
            let _ended = sender.send(line);
        }
    });
    Some((Process(child), Pushes { lines, pushed: 0 }))
}

/// The Unix time in seconds.
fn now() -> f64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs_f64()
}

/// The results that the Python client prints.
struct Pushes {
    lines: Receiver<String>,
    /// Pushes that succeeded.
    pushed: u64,
}

impl Pushes {
    /// Returns the failures since the last call, including that of a push still in flight.
    fn drain_failures(&mut self) -> Vec<String> {
        let mut failed = Vec::new();
        let output: Vec<String> = self.lines.try_iter().collect();
        // Read two more results: only the second push is sure to have started after this call.
        let next = (0..2).map(|_| self.lines.recv_timeout(WAIT_TIMEOUT).unwrap());
        for line in output.into_iter().chain(next) {
            if line == "pushed" { self.pushed += 1 } else { failed.push(line) }
        }
        failed
    }
}

#[test]
#[ignore = "slow"]
fn restarts_behind_a_load_balancer_fail_only_requests_in_flight_at_a_killed_replica() {
    let seconds = std::env::var("QUORUMGATE_VIP_SECONDS").ok().and_then(|text| text.parse().ok());
    let mut cluster = Cluster::start_all(THREE, &["--cluster.shutdown-delay=1s"]);
    let dir = tempfile::tempdir().unwrap();
    let Some((_haproxy, vip)) = haproxy(&cluster, dir.path()) else { return };
    let Some((client, mut pushes)) = pusher(vip) else { return };
    let Some(prometheus) = Prometheus::start(vip, SCRAPE_SECONDS, &[]) else { return };
    prometheus.query("vip_pushes_total");

    let end = Instant::now() + Duration::from_secs(seconds.unwrap_or(SECONDS));
    let (mut kills, mut stops, mut failures) = (Vec::new(), 0, 0);
    assert!(pushes.drain_failures().is_empty(), "a push failed before any fault");
    for round in 0.. {
        if Instant::now() > end && round % 6 == 0 {
            break;
        }
        let (name, graceful) = (THREE[round % 3], round % 2 == 0);
        if graceful {
            assert!(cluster.stop(name).success());
            stops += 1;
        } else {
            cluster.kill(name);
            kills.push(now());
        }
        cluster.start(name);
        cluster.until_ready(THREE);
        // Only a push in flight at a killed replica may fail, and the client sends one at a time.
        let failed = pushes.drain_failures();
        let allowed = usize::from(!graceful);
        assert!(failed.len() <= allowed, "round {round}, {name}, graceful {graceful}: {failed:?}");
        failures += failed.len();
    }
    drop(client);

    let total = pushes.pushed;
    let up = prometheus.samples("up[10m]");
    let lost: Vec<f64> = up.iter().filter(|(_, up)| up == "0").map(|(at, _)| *at).collect();
    print_uncaptured(&format!(
        "vip: {stops} stops, {} kills, {total} pushes, {failures} failed, {} scrapes, {} failed",
        kills.len(),
        up.len(),
        lost.len()
    ));
    assert!(total > 100, "too few pushes prove nothing: {total}");
    for scrape in &lost {
        // A scrape is timestamped when it starts, a kill after the process has exited.
        let was_in_flight =
            |kill: &f64| (0.0..=f64::from(SCRAPE_SECONDS)).contains(&(kill - scrape));
        assert!(kills.iter().any(was_in_flight), "a scrape at {scrape} failed; kills: {kills:?}");
    }
    let query_f64 = |promql: &str| prometheus.value(promql).parse::<f64>().unwrap();
    let scrapes = query_f64("sum_over_time(up[10m])");
    assert_eq!(prometheus.value("resets(vip_pushes_total[10m])"), "0");
    let seen = query_f64("count_over_time(vip_pushes_total[10m])");
    // The first scrapes may have been before the first push.
    assert!(seen >= scrapes - 3.0, "{seen} of {scrapes} scrapes show the series");
    cluster.assert_converged(THREE);
}
