//! Starts quorumgate and its peers with their data on a real disk.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::common::payload::Body;
use crate::servers::etcd;
use crate::support::process::program;
use crate::support::pushgateway::Pushgateway;
use crate::support::replica::replica_command;
pub(crate) use crate::support::server::Server;
use crate::support::server::free_port;
use crate::support::{deps, http, wait_for};

/// How long a process may take to start or to stop.
const TIMEOUT: Duration = Duration::from_mins(5);

pub(crate) const VICTORIA_METRICS: &str = "VictoriaMetrics";

/// Whether the Pushgateway checks each push for consistency with all stored metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Checks {
    On,
    Off,
}

/// Starts quorumgate with its data in `dir`. Its consistency check is always on.
pub(crate) fn start_quorumgate(dir: &Path, flags: &[String]) -> Server {
    start_program(&program(), dir, flags)
}

/// Like [`start_quorumgate`], with any build of it.
pub(crate) fn start_program(program: &Path, dir: &Path, flags: &[String]) -> Server {
    let addr = free_port();
    let mut command = replica_command(Command::new(program), addr, &dir.join("quorumgate"));
    command.args(flags);
    Server::spawn("quorumgate", command, Some(addr), TIMEOUT).unwrap()
}

/// Starts the Pushgateway, which loads its state from a file in `dir` and saves it on shutdown.
pub(crate) fn start_pushgateway(dir: &Path, checks: Checks) -> Server {
    let addr = free_port();
    let file = format!("--persistence.file={}", dir.join("pushgateway.state").display());
    // The long interval keeps it from saving during a measurement.
    let mut command = find_pushgateway().command(addr, &[&file, "--persistence.interval=1h"]);
    if checks == Checks::Off {
        command.arg("--push.disable-consistency-check");
    }
    Server::spawn("the Pushgateway", command, Some(addr), TIMEOUT).unwrap()
}

/// Starts one etcd member with these client and peer addresses.
pub(crate) fn start_etcd(dir: &Path, addresses: (SocketAddr, SocketAddr)) -> Server {
    let command = etcd::member_command(Command::new(etcd::program()), &[addresses], 0, dir);
    Server::spawn("etcd", command, Some(addresses.0), TIMEOUT).unwrap()
}

/// Starts `VictoriaMetrics` with its default settings and its data in `dir`.
pub(crate) fn start_victoria_metrics(dir: &Path) -> Server {
    start_victoria_metrics_with(dir, &[])
}

pub(crate) fn start_victoria_metrics_with(dir: &Path, flags: &[String]) -> Server {
    let (addr, program) = (free_port(), deps().join("victoria-metrics/usr/bin/victoria-metrics"));
    assert!(program.exists(), "VictoriaMetrics is missing: run `make bench-deps` first");
    let mut command = Command::new(program);
    command.arg(format!("-httpListenAddr={addr}")).args(flags);
    command.arg(format!("-storageDataPath={}", dir.join("victoria-metrics").display()));
    Server::spawn(VICTORIA_METRICS, command, Some(addr), TIMEOUT).unwrap()
}

/// The metrics that `node_exporter` reports for this machine, without those of its own process.
pub(crate) fn node_exporter_body() -> Body {
    let program = deps().join("node-exporter/usr/bin/prometheus-node-exporter");
    assert!(program.exists(), "node_exporter is missing: run `make bench-deps` first");
    let addr = free_port();
    let mut command = Command::new(program);
    command.arg(format!("--web.listen-address={addr}")).arg("--web.disable-exporter-metrics");
    let _server = Server::spawn("node_exporter", command, Some(addr), TIMEOUT).unwrap();
    Body::new("node", &http::send(addr, "GET", "/metrics", b"", TIMEOUT).unwrap().ok_text())
}

/// Sends SIGTERM and waits for the server to exit.
pub(crate) fn stop(mut server: Server) {
    server.signal("TERM");
    wait_for(TIMEOUT, "the server to exit", || server.exit_status());
}

/// The newest Pushgateway that `make bench-deps` installed.
pub(crate) fn find_pushgateway() -> Pushgateway {
    let dirs = ["pushgateway-1.11", "pushgateway-1.5"].map(|name| deps().join(name));
    let dir = dirs.iter().find(|dir| dir.exists());
    Pushgateway::from_dir(dir.expect("the Pushgateway is missing: run `make bench-deps` first"))
}
