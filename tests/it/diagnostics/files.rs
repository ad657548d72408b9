//! Errors for files of the wrong type, and the import of a Pushgateway's files.

use std::fs;

use serde_json::Value;

use super::{assert_contains, expect_exit, wait_for_line};
use crate::ctl::{ctl_fails, ctl_ok};
use crate::harness::process::{Server, quorumgate_command_in};
use crate::support::{root, tools};

fn persistence_file() -> String {
    root().join("tests/data/persistence/pushgateway-1.11.2.data").display().to_string()
}

#[test]
fn errors_name_the_actual_type_of_a_wrong_file() {
    let (dir, gate) = (tempfile::tempdir().unwrap(), Server::start(&[]));
    let at = |name: &str| dir.path().join(name).display().to_string();
    ctl_ok(&["snapshot", "save", &at("saved"), "--endpoint", &gate.addr().to_string()]);
    tools::run("gzip", &["-k", &at("saved")]).unwrap();
    fs::write(at("none"), "").unwrap();
    fs::write(at("scrape"), "# TYPE a gauge\na 1\n").unwrap();
    let output = ctl_fails(1, &["snapshot", "inspect", &persistence_file()]);
    assert_contains(&output, &["it is the persistence file of a Pushgateway", "snapshot restore"]);
    for (name, what) in [("none", "it is empty"), ("saved.gz", "compressed"), ("scrape", "as text")]
    {
        assert_contains(&ctl_fails(1, &["snapshot", "inspect", &at(name)]), &[what]);
        assert_contains(
            &ctl_fails(1, &["snapshot", "restore", &at(name), "--storage.path", &at("new")]),
            &[what],
        );
    }
    for (name, what) in [("saved", "it is a snapshot of quorumgate"), (".", "it is a directory")] {
        assert_contains(
            &expect_exit(
                1,
                quorumgate_command_in(dir.path(), &[&format!("--persistence.file={name}")]),
            ),
            &[what],
        );
    }
}

#[test]
#[ignore = "needs the Pushgateway"]
fn snapshot_save_recognizes_a_pushgateway() {
    let Some(pushgateway) = Server::start_pushgateway(&[]) else { return };
    let output =
        ctl_fails(1, &["snapshot", "save", "-", "--endpoint", &pushgateway.addr().to_string()]);
    assert_contains(&output, &["other than quorumgate", "--persistence.file"]);
}

#[test]
fn a_restored_data_directory_reports_the_replica_name_in_effect() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data").display().to_string();
    let host = tools::run("uname", &["-n"]).unwrap();
    let output = ctl_ok(&["snapshot", "restore", &persistence_file(), "--storage.path", &data]);
    assert_contains(&output, &[&format!("The replica is named {}", host.trim())]);
    let gate = Server::start_in(dir.path(), &["--cluster.name=r-1"]);
    assert_contains(&wait_for_line(&gate, "configured=r-1"), &[&format!("stored={}", host.trim())]);
}

/// When each of the two families of push times was last changed, by job.
fn stamps(server: &Server) -> Vec<(String, [jiff::Timestamp; 2])> {
    let all: Value =
        serde_json::from_slice(&server.send("GET", "/api/v1/metrics", "").body).unwrap();
    let of = |group: &Value| {
        let stamp = |name: &str| group[name]["time_stamp"].as_str().unwrap().parse().unwrap();
        (group["labels"].to_string(), ["push_time_seconds", "push_failure_time_seconds"].map(stamp))
    };
    let mut stamps: Vec<_> = all["data"].as_array().unwrap().iter().map(of).collect();
    stamps.sort();
    stamps
}

#[test]
#[ignore = "needs the Pushgateway"]
fn the_timestamps_of_replaced_groups_are_imported() {
    let dir = tempfile::tempdir().unwrap();
    let flag = format!("--persistence.file={}/store", dir.path().display());
    let Some(mut pushgateway) = Server::start_pushgateway(&[&flag]) else { return };
    for _ in 0..2 {
        assert_eq!(
            pushgateway.send("PUT", "/metrics/job/taken", "# TYPE a gauge\na 1\n").status,
            200
        );
        assert_eq!(
            pushgateway.send("PUT", "/metrics/job/never", "# TYPE a counter\na 1\n").status,
            400
        );
    }
    let expected = stamps(&pushgateway);
    assert_eq!(expected.len(), 2);
    pushgateway.signal("TERM");
    pushgateway.wait();
    assert_eq!(stamps(&Server::start_in(dir.path(), &[&flag])), expected);
}
