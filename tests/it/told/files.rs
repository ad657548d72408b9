//! One kind of file in the place of another, and what becomes of those of a Pushgateway.

use std::fs;

use serde_json::Value;

use super::{ends, has, line};
use crate::ctl::{done, fails};
use crate::harness::process::{Server, gate_in};
use crate::support::{root, tools};

fn of_a_pushgateway() -> String {
    root().join("tests/data/persistence/pushgateway-1.11.2.data").display().to_string()
}

#[test]
fn a_file_of_another_kind_is_called_what_it_is() {
    let (folder, gate) = (tempfile::tempdir().unwrap(), Server::gate(&[]));
    let at = |name: &str| folder.path().join(name).display().to_string();
    done(&["snapshot", "save", &at("saved"), "--endpoint", &gate.addr().to_string()]);
    tools::run("gzip", &["-k", &at("saved")]).unwrap();
    fs::write(at("none"), "").unwrap();
    fs::write(at("scrape"), "# TYPE a gauge\na 1\n").unwrap();
    let said = fails(1, &["snapshot", "inspect", &of_a_pushgateway()]);
    has(&said, &["it is the persistence file of a Pushgateway", "snapshot restore"]);
    for (name, what) in [("none", "it is empty"), ("saved.gz", "compressed"), ("scrape", "as text")]
    {
        has(&fails(1, &["snapshot", "inspect", &at(name)]), &[what]);
        has(&fails(1, &["snapshot", "restore", &at(name), "--storage.path", &at("new")]), &[what]);
    }
    for (name, what) in [("saved", "it is a snapshot of quorumgate"), (".", "it is a directory")] {
        has(&ends(1, gate_in(folder.path(), &[&format!("--persistence.file={name}")])), &[what]);
    }
}

#[test]
fn an_original_has_no_snapshot_to_save() {
    let Some(original) = Server::original(&[]) else { return };
    let said = fails(1, &["snapshot", "save", "-", "--endpoint", &original.addr().to_string()]);
    has(&said, &["this is no quorumgate", "--persistence.file"]);
}

#[test]
fn a_restored_folder_says_which_name_holds() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data").display().to_string();
    let host = tools::run("uname", &["-n"]).unwrap();
    let said = done(&["snapshot", "restore", &of_a_pushgateway(), "--storage.path", &data]);
    has(&said, &[&format!("It is called {}", host.trim())]);
    let gate = Server::gate_in(folder.path(), &["--cluster.name=r-1"]);
    has(&line(&gate, "--cluster.name is r-1"), &[&format!("the name {} holds", host.trim())]);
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
fn time_stamps_are_taken_over_from_groups_that_were_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let flag = format!("--persistence.file={}/store", folder.path().display());
    let Some(mut original) = Server::original(&[&flag]) else { return };
    for _ in 0..2 {
        assert_eq!(original.send("PUT", "/metrics/job/taken", "# TYPE a gauge\na 1\n").status, 200);
        assert_eq!(
            original.send("PUT", "/metrics/job/never", "# TYPE a counter\na 1\n").status,
            400
        );
    }
    let expected = stamps(&original);
    assert_eq!(expected.len(), 2);
    original.signal("TERM");
    original.wait();
    assert_eq!(stamps(&Server::gate_in(folder.path(), &[&flag])), expected);
}
