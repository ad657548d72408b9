//! Commands report failures truthfully and have no undocumented side effects.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use super::{assert_contains, expect_exit};
use crate::ctl::json;
use crate::harness::eventually;
use crate::harness::netns::Netns;
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, free_port, quorumgate_command};
use crate::support::process::program;
use crate::support::{files_below, root};

const INSPECT: [&str; 4] = ["recover", "--storage.path=data", "-o", "json"];

/// A directory with the data of a replica that was killed after one push.
fn crashed() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let gate = Server::start_in(dir.path(), &[]);
    assert_eq!(gate.send("PUT", "/metrics/job/j", "a 1\n").status, 200);
    dir
}

fn checksums(dir: &Path) -> Vec<(Option<u32>, PathBuf)> {
    let sum = |path| (fs::read(&path).ok().map(|bytes| crc32fast::hash(&bytes)), path);
    files_below(dir).into_iter().map(sum).collect()
}

fn assert_finds_the_push(command: &mut Command, dir: &Path) {
    let output = command.args(INSPECT).current_dir(dir).output().unwrap();
    assert!(output.status.code() == Some(2) && json(&output)["groups"] == 1, "{output:?}");
}

#[test]
fn recover_without_force_changes_and_creates_no_file() {
    let dir = crashed();
    let before = checksums(dir.path());
    // The second case is a container without a temporary directory.
    for temporary in [dir.path(), &dir.path().join("none")] {
        assert_finds_the_push(quorumgate_command().env("TMPDIR", temporary), dir.path());
        assert_eq!(checksums(dir.path()), before);
    }
    fs::remove_file(dir.path().join("data/high-water")).unwrap();
    let mut inspect = quorumgate_command();
    inspect.args(INSPECT).current_dir(dir.path());
    assert_contains(&expect_exit(1, inspect), &[": data/high-water: it does not exist"]);
}

#[test]
#[ignore = "needs root"]
fn recover_inspects_a_read_only_disk() {
    let mut command = Command::new("unshare");
    let script = "mount --bind -o ro data data && ! test -w data && exec \"$0\" \"$@\"";
    assert_finds_the_push(
        command.args(["--mount", "sh", "-c", script]).arg(program()),
        crashed().path(),
    );
}

#[test]
fn a_drill_that_cannot_run_leaves_no_old_verdict() {
    let dir = tempfile::tempdir().unwrap();
    let [document, page] = ["json", "html"].map(|name| dir.path().join(name));
    fs::write(&document, r#"{"verdict":{"pass":true}}"#).unwrap();
    fs::write(&page, "passed").unwrap();
    let mut drill = quorumgate_command();
    drill.args(["drill", "--json=json", "--html=html", "--wait=1s", "--endpoint"]);
    drill.arg(free_port().to_string()).current_dir(dir.path());
    expect_exit(2, drill);
    let document: Value = serde_json::from_slice(&fs::read(document).unwrap()).unwrap();
    assert!(document["not_run"] == true && document["verdict"]["pass"] == false, "{document}");
    for text in [document["verdict"]["reasons"].to_string(), fs::read_to_string(page).unwrap()] {
        assert_contains(&text, &["the drill could not be run: "]);
    }
}

/// Runs in a network namespace, because the script's ports are fixed.
#[test]
#[ignore = "needs root"]
fn make_cluster_fails_beside_a_gateway_and_needs_no_admin_api() {
    let (net, dir) = (Netns::new(), tempfile::tempdir().unwrap());
    let script = || {
        // The PID namespace kills the replicas when the script exits.
        let mut command = net.command("unshare");
        command.args([
            "--pid",
            "--kill-child",
            "--mount-proc",
            "sh",
            "-c",
            "exec \"$0\" \"$1\" >&2",
        ]);
        command.arg(root().join("scripts/cluster")).arg(dir.path());
        command.env("QUORUMGATE_BIN", program());
        command
    };
    let mut alone = net.command(program());
    alone.current_dir(dir.path());
    let alone = LoggedProcess::start(alone);
    eventually(WAIT_TIMEOUT, "the gateway", || alone.listen_addr());
    let output = expect_exit(1, script());
    assert_contains(&output, &["no cluster: gate-1 has exited", "cannot listen on 127.0.0.1:9091"]);
    assert!(!output.contains("http://"), "{output}");
    drop(alone);

    let cluster = LoggedProcess::start(script());
    cluster.wait_for_log("push to any replica");
    let ctl = format!("{} ctl", program().display());
    net.sh(&format!("{ctl} snapshot save -; {ctl} leader transfer")).unwrap();
    let wipe = net.sh("curl -fsS --noproxy '*' -X PUT 127.0.0.1:9091/api/v1/admin/wipe");
    assert_contains(&wipe.unwrap_err(), &["error: 40"]);
}

#[test]
fn no_example_enables_the_admin_api() {
    let mut files =
        [files_below(&root().join("docs")), files_below(&root().join("deploy"))].concat();
    files.extend(
        ["README.md", "docker-compose.yml", "scripts/cluster"].map(|name| root().join(name)),
    );
    for file in files {
        let text = String::from_utf8_lossy(&fs::read(&file).unwrap()).into_owned();
        // Mentions in prose start with a backtick rather than a space.
        assert!(!text.contains(" --web.enable-admin-api"), "{}", file.display());
    }
}
