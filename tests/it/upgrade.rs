//! The log format in use, and the downgrade window.

use serde_json::Value;
use tempfile::TempDir;

use crate::ctl::{ctl_fails, ctl_ok};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, faketime};
use crate::released::unpacked;

const TTL: (&str, &str) = ("X-Pushgateway-TTL", "1h");

/// A single replica on the data of a released version.
pub(crate) fn in_window(format: &str, flags: &[&str]) -> (TempDir, Server) {
    let home = unpacked(format);
    std::fs::rename(home.path().join("one"), home.path().join("data")).unwrap();
    let server = Server::start_in(home.path(), flags);
    (home, server)
}

fn upgrade(server: &Server) -> Value {
    let status = server.send("GET", "/api/v1/cluster", "");
    serde_json::from_slice::<Value>(&status.body).unwrap()["data"]["upgrade"].take()
}

fn window_end(server: &Server) -> String {
    eventually(WAIT_TIMEOUT, "the window to begin", || {
        upgrade(server)["downgrade_window_ends_at"].as_str().map(str::to_owned)
    })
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
    assert_eq!(upgrade(cluster.server("g1"))["log_format"], 6);
}

#[test]
fn the_window_survives_restarts_is_shown_and_ends_by_a_command() {
    let (home, mut server) = in_window("format-1", &[]);
    let end = window_end(&server);
    server.kill();
    let server = Server::start_in(home.path(), &[]);
    assert_eq!(window_end(&server), end);

    let endpoint = format!("--endpoint=http://{}", server.addr());
    let status = ctl_ok(&["status", &endpoint]);
    assert!(
        status.contains("1 (this version: 6)") && status.contains("ctl upgrade finish"),
        "{status}"
    );
    assert_eq!(server.metric("quorumgate_log_format"), Some(1.0));
    let left = server.metric("quorumgate_downgrade_window_remaining_seconds").unwrap();
    assert!((86_000.0..=86_401.0).contains(&left), "{left}");

    let plan = ctl_ok(&["upgrade", "finish", "--dry-run", &endpoint]);
    assert!(plan.contains("from 1 to 6") && plan.contains("roll back"), "{plan}");
    assert_eq!(server.send_with("PUT", "/metrics/job/j", &[TTL]).status, 409);
    ctl_ok(&["upgrade", "finish", &endpoint]);
    assert_eq!(server.send_with("PUT", "/metrics/job/j", &[TTL]).status, 200);
    assert_eq!(server.metric("quorumgate_log_format"), Some(6.0));
    assert_eq!(server.metric("quorumgate_downgrade_window_remaining_seconds"), Some(0.0));
    assert!(ctl_ok(&["upgrade", "finish", &endpoint]).contains("already"));
}

#[test]
fn a_window_that_has_passed_stays_closed_without_any_push() {
    let (home, mut server) = in_window("format-1", &["--storage.downgrade-window=200ms"]);
    eventually(WAIT_TIMEOUT, "the window to end", || {
        (server.send("GET", "/-/metrics", "").metric("quorumgate_log_format") == Some(6.0))
            .then_some(())
    });
    // The log entry that closes the window follows shortly.
    server.wait_for_log("upgrade finished");
    server.kill();
    let server = Server::start_in(home.path(), &[]);
    assert_eq!(server.send_with("PUT", "/metrics/job/j", &[TTL]).status, 200);
}

#[test]
#[ignore = "slow"]
fn members_agree_on_the_window_and_an_unreachable_member_disables_no_feature() {
    let released = unpacked("format-3");
    let mut cluster = Cluster::new(THREE, &[]);
    let restore = ["snapshot", "restore", "--cluster.name=g1", "--storage.path"];
    let (disk, snapshot) = (cluster.data_dir("g1"), released.path().join("one.snapshot"));
    ctl_ok(&[&restore[..], &[disk.to_str().unwrap(), snapshot.to_str().unwrap()]].concat());
    cluster = cluster.bootstrap();
    cluster.until_voters(THREE, THREE);
    let end = window_end(cluster.server("g1"));
    for name in THREE {
        cluster.kill(name);
    }
    for name in ["g2", "g3"] {
        cluster.start(name);
    }
    cluster.until_ready(&["g2", "g3"]);
    assert_eq!(cluster.server("g2").send_with("PUT", "/metrics/job/j", &[TTL]).status, 200);
    let endpoint = format!("--endpoint=http://{}", cluster.server("g2").addr());
    let error = ctl_fails(1, &["upgrade", "finish", &endpoint]);
    assert!(error.contains("g1 does not respond"), "{error}");

    cluster.start("g1");
    for name in THREE {
        assert_eq!(window_end(cluster.server(name)), end, "{name}");
        assert_eq!(upgrade(cluster.server(name))["log_format"], 3);
    }
    cluster.kill("g3");
    eventually(WAIT_TIMEOUT, "g3 to be unreachable", || {
        (upgrade(cluster.server("g2"))["state"] == "waiting_for_member").then_some(())
    });
    assert!(ctl_fails(1, &["upgrade", "finish", &endpoint]).contains("g3 does not respond"));
    cluster.start("g3");
    for name in THREE {
        window_end(cluster.server(name));
    }
    ctl_ok(&["upgrade", "finish", &endpoint]);
    for name in THREE {
        eventually(WAIT_TIMEOUT, "the new format", || {
            (upgrade(cluster.server(name))["log_format"] == 6).then_some(())
        });
    }
    cluster.assert_converged(THREE);
}

#[test]
fn a_clock_that_is_behind_at_the_upgrade_does_not_date_the_window_before_the_data() {
    let Some(library) = faketime() else { return };
    let home = unpacked("format-3");
    std::fs::rename(home.path().join("one"), home.path().join("data")).unwrap();
    let variables = [
        ("LD_PRELOAD", library.to_str().unwrap()),
        ("FAKETIME", "@2020-01-01 00:00:00"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    let end = window_end(&Server::start_with_env(home.path(), &[], &variables));
    assert!(end.starts_with("2026-"), "{end}");
}
