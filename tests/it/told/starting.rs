//! Flags and folders at a start.

use std::fs;
use std::process::Command;

use super::{ends, has, line};
use crate::harness::process::{Server, gate_command, gate_in};
use crate::support::process::program;

const IN_PLACE: [&str; 2] =
    ["--persistence.file=metrics.store", "--web.listen-address=127.0.0.1:0"];

#[test]
fn a_crash_is_not_called_corruption() {
    let folder = tempfile::tempdir().unwrap();
    let mut gate = Server::gate_in(folder.path(), &[]);
    assert_eq!(gate.send("PUT", "/metrics/job/j", "a 1\n").status, 200);
    gate.kill();
    let gate = Server::gate_in(folder.path(), &[]);
    has(&line(&gate, "as after a crash"), &["level=info"]);
    assert!(!gate.stderr().contains("Corruption"), "{}", gate.stderr());
}

#[test]
fn another_name_than_the_folders_is_warned_of() {
    let folder = tempfile::tempdir().unwrap();
    for flags in [&["--cluster.name=a"][..], &["--cluster.name=a"], &[]] {
        assert!(!Server::gate_in(folder.path(), flags).stderr().contains("--cluster.name"));
    }
    let gate = Server::gate_in(folder.path(), &["--cluster.name=b"]);
    has(&line(&gate, "--cluster.name is b"), &["level=warn", "the name a holds"]);
}

#[test]
fn the_flag_that_says_where_the_data_is_must_stay() {
    let folder = tempfile::tempdir().unwrap();
    let said = Server::gate_bare(folder.path(), &IN_PLACE).stderr();
    has(&said, &["the flag must stay, or --storage.path=quorumgate take its place"]);
    assert!(!Server::gate_in(folder.path(), &IN_PLACE[..1]).stderr().contains("must stay"));
}

#[test]
fn the_program_in_the_place_of_the_folder_is_named() {
    let folder = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(program(), folder.path().join("quorumgate")).unwrap();
    let mut command = gate_command();
    command.args(IN_PLACE).current_dir(folder.path());
    has(&ends(1, command), &["perhaps this program", "--storage.path"]);
}

#[test]
#[ignore = "needs root"]
fn localhost_is_its_ipv4_address() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("hosts"), "::1 localhost\n127.0.0.1 localhost\n").unwrap();
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", "mount --bind hosts /etc/hosts && exec \"$0\" \"$1\""]);
    command.arg(program()).arg("--web.listen-address=localhost:0").current_dir(folder.path());
    assert_eq!(Server::run(command).addr().ip().to_string(), "127.0.0.1");
}

#[test]
fn an_address_that_nobody_can_connect_to_is_refused_before_data_is_touched() {
    let folder = tempfile::tempdir().unwrap();
    for flag in ["--cluster.advertise-address", "--cluster.join"] {
        for address in [":9092", "[]:9092", "127.0.0.1:0"] {
            let flags = ["--cluster.listen-address=127.0.0.1:0", &format!("{flag}={address}")];
            has(&ends(1, gate_in(folder.path(), &flags)), &[flag, "needs a host and a port"]);
        }
    }
    assert!(!folder.path().join("data").exists());
}

#[test]
fn waiting_for_people_may_take_longer_than_a_weekend() {
    let folder = tempfile::tempdir().unwrap();
    for flag in ["cluster.dead-member-timeout", "cluster.replace-after", "storage.downgrade-window"]
    {
        let gate =
            Server::gate(&["--cluster.listen-address=127.0.0.1:0", &format!("--{flag}=72h")]);
        has(&gate.send("GET", "/api/v1/status", "").text(), &[&format!("{flag}\":\"72h0m0s")]);
        has(&ends(1, gate_in(folder.path(), &[&format!("--{flag}=8761h")])), &["at most 8760h"]);
    }
}
