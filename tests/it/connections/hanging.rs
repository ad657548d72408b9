//! One endpoint at which some connections hang, like a Service with a frozen replica.

use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::Recorder;
use crate::harness::process::{Server, free_port, quorumgate_command};
use crate::support::proxy::{Proxy, relay};

#[test]
#[ignore = "slow"]
fn the_tools_succeed_once_although_three_of_four_connections_hang() {
    let server = Server::start(&[]);
    server.send("PUT", "/metrics/job/old", "old 1\n").ok_text();
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("metrics"), "# TYPE runs_total counter\nruns_total 1\n")
        .unwrap();
    let run = |words: &str| {
        let (address, backend, count) = (free_port(), server.addr(), Arc::new(AtomicUsize::new(1)));
        // The requests arrive, so that a repeated one could count twice.
        let _proxy = Proxy::start(address, move |client, _| {
            let responds = count.fetch_add(1, Ordering::Relaxed) % 4 == 0;
            relay(client, &TcpStream::connect(backend).unwrap(), |_| true, |_| responds);
        });
        let mut command = quorumgate_command();
        command.args(words.split(' ')).env("QUORUMGATE_ENDPOINT", address.to_string());
        let output = command.current_dir(&dir).output().unwrap();
        assert!(output.status.success(), "{words}: {output:?}");
    };
    run("ctl snapshot save backup");
    run(r#"ctl group delete {job="old"}"#);
    assert!(!server.get("/metrics").contains("old{"));
    std::thread::scope(|scope| {
        for words in [
            "push --add --job added metrics",
            "run --job ran --fail-on-push-error -- true",
            "ctl check",
            "ctl group import backup",
        ] {
            scope.spawn(|| run(words));
        }
    });
    let scrape = server.get("/metrics");
    for (name, job) in [("runs_total", "added"), ("batch_job_success", "ran"), ("old", "old")] {
        assert!(scrape.contains(&format!("{name}{{instance=\"\",job=\"{job}\"}} 1\n")), "{scrape}");
    }
}

#[test]
fn ctl_shows_only_the_heading_of_a_load_balancers_error_page() {
    let page = "503 Unavailable\r\nContent-Type: text/html\r\n\r\n<html><h1>No server</h1></html>";
    let balancer = Recorder::start(move |_| page).addr.to_string();
    for subcommand in ["status", "ready", "metrics"] {
        let output =
            quorumgate_command().args(["ctl", subcommand, "--endpoint", &balancer]).output();
        let err = String::from_utf8(output.unwrap().stderr).unwrap();
        assert!(err.ends_with(": No server\n"), "{err}");
    }
}
