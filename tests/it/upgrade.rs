//! The log format in use, and the downgrade window. `src/replica/tests/formats.rs` tests that of a cluster.

use serde_json::Value;
use tempfile::TempDir;

use crate::ctl::ctl_ok;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, faketime};
use crate::released::unpacked;

const TTL: (&str, &str) = ("X-Pushgateway-TTL", "1h");

/// A directory whose `data` is that of the last release, so that a replica starts in its downgrade window.
pub(crate) fn of_last_release() -> TempDir {
    let home = unpacked("format-6-0.5.0");
    std::fs::rename(home.path().join("one"), home.path().join("data")).unwrap();
    home
}

pub(crate) fn finish_upgrade(server: &Server) {
    window_end(server);
    ctl_ok(&["upgrade", "finish", &format!("--endpoint=http://{}", server.addr())]);
}

fn window_end(server: &Server) -> String {
    eventually(WAIT_TIMEOUT, "the window to begin", || {
        upgrade(server)["downgrade_window_ends_at"].as_str().map(str::to_owned)
    })
}

fn upgrade(server: &Server) -> Value {
    let status = server.send("GET", "/api/v1/cluster", "");
    serde_json::from_slice::<Value>(&status.body).unwrap()["data"]["upgrade"].take()
}

#[test]
#[ignore = "slow"]
fn a_new_cluster_uses_the_newest_format_although_a_member_is_down_at_its_first_push() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    for name in THREE {
        cluster.kill(name);
    }
    for name in ["g1", "g2"] {
        cluster.start(name);
    }
    cluster.until_ready(&["g1", "g2"]);
    cluster.push("g1", "job/first", "m 1\n");
    let pushed = cluster.server("g2").send_with("PUT", "/metrics/job/j", &[TTL]);
    assert_eq!(pushed.status, 200, "{}", pushed.text());
    assert_eq!(upgrade(cluster.server("g1"))["log_format"], 7);
}

#[test]
fn older_data_is_migrated_at_once_and_has_all_features() {
    let home = unpacked("format-1");
    std::fs::rename(home.path().join("one"), home.path().join("data")).unwrap();
    let server = Server::start_in(home.path(), &[]);
    server.wait_for_log("upgrade finished");
    assert_eq!(server.metric("quorumgate_log_format"), Some(7.0));
    assert_eq!(server.metric("quorumgate_downgrade_window_remaining_seconds"), Some(0.0));
    assert_eq!(server.send_with("PUT", "/add/metrics/job/j", &[TTL]).status, 200);
    let endpoint = format!("--endpoint=http://{}", server.addr());
    assert!(ctl_ok(&["upgrade", "finish", &endpoint]).contains("already"));
}

#[test]
fn the_window_survives_restarts_is_shown_and_ends_by_a_command() {
    let home = of_last_release();
    let end = window_end(&Server::start_in(home.path(), &[]));
    let server = Server::start_in(home.path(), &[]);
    assert_eq!(window_end(&server), end);
    let status = ctl_ok(&["status", &format!("--endpoint=http://{}", server.addr())]);
    assert!(status.contains("6 (this version: 7)"), "{status}");
    let left = server.metric("quorumgate_downgrade_window_remaining_seconds").unwrap();
    assert!((86_000.0..=86_401.0).contains(&left), "{left}");
    finish_upgrade(&server);
    assert_eq!(server.metric("quorumgate_log_format"), Some(7.0));
}

#[test]
fn a_clock_that_is_behind_at_the_upgrade_does_not_date_the_window_before_the_data() {
    let Some(library) = faketime() else { return };
    let home = of_last_release();
    let variables = [
        ("LD_PRELOAD", library.to_str().unwrap()),
        ("FAKETIME", "@2020-01-01 00:00:00"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    let end = window_end(&Server::start_with_env(home.path(), &[], &variables));
    assert!(end.as_str() > "2026-", "{end}");
}
