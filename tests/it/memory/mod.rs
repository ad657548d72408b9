//! `--limits.memory`. A thread that samples anonymous memory stands in for the kernel; `make bench-memory`
//! uses real cgroups.

mod cluster;
mod copies;
mod requests;

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use crate::harness::http::Response;
use crate::harness::process::Server;

const SMALL: &str = "--limits.memory=64MiB";
const PROMISED: &str = "--limits.memory=128MiB";

/// Runs `work`, and fails if one of the servers exceeds this many MiB meanwhile.
fn within<T: Send>(mib: u64, servers: &[&Server], work: impl FnOnce() -> T + Send) -> T {
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let peak = scope.spawn(|| {
            let mut peak = 0;
            while !is_done.load(Relaxed) {
                peak = servers.iter().map(|it| it.memory("RssAnon")).fold(peak, u64::max);
                std::thread::park_timeout(Duration::from_millis(5));
            }
            peak >> 20
        });
        let result = scope.spawn(work).join();
        is_done.store(true, Relaxed);
        let peak = peak.join().unwrap();
        assert!(peak < mib, "a replica used {peak} MiB");
        result.unwrap()
    })
}

/// A body of 200 KB that shares nothing with that of another run.
fn body(run: usize) -> String {
    (0..4)
        .map(|n| format!("work{{n=\"{n}\",id=\"{}\"}} 1\n", format!("{run:010}").repeat(5000)))
        .collect()
}

fn push_run(server: &Server, run: usize) -> Response {
    server.send("PUT", &format!("/metrics/job/runaway/run/{run}"), &body(run))
}

/// Pushes a new group in each run until that is rejected, and returns the number of groups.
fn fill(server: &Server) -> usize {
    fill_under(server, |run| format!("runaway/run/{run}"))
}

/// Like [`fill`], with `group` for the job and labels of each run.
fn fill_under(server: &Server, group: fn(usize) -> String) -> usize {
    let push = |run| server.send("PUT", &format!("/metrics/job/{}", group(run)), &body(run));
    let mut responses = (0..1000).map(|run| (run, push(run)));
    let (runs, rejection) = responses.find(|(_, it)| it.status != 200).expect("no rejection");
    assert_rejected(&rejection, 507);
    runs
}

#[track_caller]
fn assert_rejected(response: &Response, status: u16) {
    let text = response.text();
    assert_eq!(response.status, status, "{text}");
    assert!(text.contains("--limits.memory") && text.contains("raise the"), "{text}");
}
