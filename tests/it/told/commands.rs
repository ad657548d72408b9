//! Commands that must not pretend, and must not do more than they say.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use super::{ends, has};
use crate::ctl::json;
use crate::harness::eventually;
use crate::harness::netns::Netns;
use crate::harness::process::{PATIENCE, Run, Server, free_port, gate_command};
use crate::support::process::program;
use crate::support::{files_below, root};

const LOOK: [&str; 4] = ["recover", "--storage.path=data", "-o", "json"];

/// With the data of a replica that was killed after one push.
fn crashed() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let gate = Server::gate_in(folder.path(), &[]);
    assert_eq!(gate.send("PUT", "/metrics/job/j", "a 1\n").status, 200);
    folder
}

fn sums(folder: &Path) -> Vec<(Option<u32>, PathBuf)> {
    let sum = |path| (fs::read(&path).ok().map(|bytes| crc32fast::hash(&bytes)), path);
    files_below(folder).into_iter().map(sum).collect()
}

fn finds_the_push(command: &mut Command, folder: &Path) {
    let output = command.args(LOOK).current_dir(folder).output().unwrap();
    assert!(output.status.code() == Some(2) && json(&output)["groups"] == 1, "{output:?}");
}

#[test]
fn a_look_by_recover_changes_no_file_and_leaves_none() {
    let folder = crashed();
    let before = sums(folder.path());
    // The second is as in a container without a folder for temporary files.
    for temporary in [folder.path(), &folder.path().join("none")] {
        finds_the_push(gate_command().env("TMPDIR", temporary), folder.path());
        assert_eq!(sums(folder.path()), before);
    }
    fs::remove_file(folder.path().join("data/high-water")).unwrap();
    let mut look = gate_command();
    look.args(LOOK).current_dir(folder.path());
    has(&ends(1, look), &[": data/high-water: it is missing"]);
}

#[test]
#[ignore = "needs root"]
fn recover_looks_at_a_read_only_disk() {
    let mut command = Command::new("unshare");
    let script = "mount --bind -o ro data data && ! test -w data && exec \"$0\" \"$@\"";
    finds_the_push(command.args(["--mount", "sh", "-c", script]).arg(program()), crashed().path());
}

#[test]
fn a_drill_that_cannot_run_leaves_no_old_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let [document, page] = ["json", "html"].map(|name| folder.path().join(name));
    fs::write(&document, r#"{"verdict":{"pass":true}}"#).unwrap();
    fs::write(&page, "passed").unwrap();
    let mut drill = gate_command();
    drill.args(["drill", "--json=json", "--html=html", "--wait=1s", "--endpoint"]);
    drill.arg(free_port().to_string()).current_dir(folder.path());
    ends(2, drill);
    let document: Value = serde_json::from_slice(&fs::read(document).unwrap()).unwrap();
    assert!(document["not_run"] == true && document["verdict"]["pass"] == false, "{document}");
    for text in [document["verdict"]["reasons"].to_string(), fs::read_to_string(page).unwrap()] {
        has(&text, &["the drill could not be run: "]);
    }
}

/// In a network of its own, since its ports are fixed.
#[test]
#[ignore = "needs root"]
fn make_cluster_fails_beside_a_gateway_and_needs_no_admin_api() {
    let (net, folder) = (Netns::new(), tempfile::tempdir().unwrap());
    let script = || {
        // Its replicas end with it, however it ends.
        let mut command = net.command("unshare");
        command.args([
            "--pid",
            "--kill-child",
            "--mount-proc",
            "sh",
            "-c",
            "exec \"$0\" \"$1\" >&2",
        ]);
        command.arg(root().join("scripts/cluster")).arg(folder.path());
        command.env("QUORUMGATE_BIN", program());
        command
    };
    let mut alone = net.command(program());
    alone.current_dir(folder.path());
    let alone = Run::start(alone);
    eventually(PATIENCE, "the gateway", || alone.listening());
    let said = ends(1, script());
    has(&said, &["no cluster: gate-1 has ended", "cannot listen on 127.0.0.1:9091"]);
    assert!(!said.contains("http://"), "{said}");
    drop(alone);

    let cluster = Run::start(script());
    cluster.until_said("push to any of them");
    let ctl = format!("{} ctl", program().display());
    net.sh(&format!("{ctl} snapshot save -; {ctl} leader transfer")).unwrap();
    let wipe = net.sh("curl -fsS --noproxy '*' -X PUT 127.0.0.1:9091/api/v1/admin/wipe");
    has(&wipe.unwrap_err(), &["error: 40"]);
}

#[test]
fn no_example_opens_wipe_to_everybody() {
    let mut files =
        [files_below(&root().join("docs")), files_below(&root().join("deploy"))].concat();
    files.extend(
        ["README.md", "docker-compose.yml", "scripts/cluster"].map(|name| root().join(name)),
    );
    for file in files {
        let text = String::from_utf8_lossy(&fs::read(&file).unwrap()).into_owned();
        // Prose has it in backticks.
        assert!(!text.contains(" --web.enable-admin-api"), "{}", file.display());
    }
}
