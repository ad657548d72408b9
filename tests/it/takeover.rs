//! quorumgate in the place of a Pushgateway: the same flags, and nothing that was pushed is gone.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::harness::process::{Server, gate_command};
use crate::support::root;

/// Pushes of all types and fates.
const PUSHES: [(&str, &str, &str); 6] = [
    (
        "PUT",
        "/metrics/job/all/instance/i",
        "# HELP g help\n# TYPE g gauge\ng{x=\"1\"} 1.5\ng{x=\"2\"} NaN\n\
         # TYPE h histogram\nh_bucket{le=\"1\"} 2\nh_bucket{le=\"+Inf\"} 3\nh_sum 4\nh_count 3\n\
         # TYPE s summary\ns{quantile=\"0.5\"} 1\ns_sum 2\ns_count 3\n",
    ),
    ("POST", "/metrics/job/all/instance/i", "# TYPE c counter\nc 7\n"),
    ("PUT", "/metrics/job/empty", ""),
    ("PUT", "/metrics/job@base64/YS9i/zone@base64/=", "u 1e-9\n"),
    // Refused, since g is a gauge: one into a new group, one into a group that has something.
    ("POST", "/metrics/job/refused", "# TYPE g counter\ng 1\n"),
    ("POST", "/metrics/job/empty", "# TYPE g counter\ng 1\n"),
];

/// The pushed samples of a scrape, those of push times among them.
fn pushed(server: &Server) -> BTreeSet<String> {
    let scraped = server.send("GET", "/metrics", "").text();
    let lines = scraped.lines().filter(|line| line.contains("job=\"") && !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

/// What a Pushgateway that is stopped leaves in `file`, and what it has shown before.
fn left_in(file: &Path) -> Option<BTreeSet<String>> {
    let mut original = Server::original(&[&format!("--persistence.file={}", file.display())])?;
    for (method, path, body) in PUSHES {
        let expected = if body.contains("counter\ng") { 400 } else { 200 };
        assert_eq!(original.send(method, path, body).status, expected, "{path}");
    }
    let shown = pushed(&original);
    original.signal("TERM");
    original.wait();
    Some(shown)
}

#[test]
fn what_a_pushgateway_has_stored_is_taken_over() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("metrics.store");
    let Some(expected) = left_in(&file) else { return };
    assert!(expected.len() > 15, "{expected:?}");
    let bytes = fs::read(&file).unwrap();

    let flags =
        [&*format!("--persistence.file={}", file.display()), "--web.listen-address=127.0.0.1:0"];
    let mut gate = Server::gate_bare(folder.path(), &flags);
    assert_eq!(pushed(&gate), expected);
    assert!(gate.stderr().contains("took over what the Pushgateway had stored"));
    assert_eq!(gate.send("DELETE", "/metrics/job/empty", "").status, 202);
    assert_eq!(gate.send("POST", "/metrics/job/all/instance/i", "c2 8\n").status, 200);
    let after = pushed(&gate);
    gate.kill();

    // From now on the file counts for nothing, and it is as it was.
    let mut gate = Server::gate_bare(folder.path(), &flags);
    assert_eq!(pushed(&gate), after);
    assert_eq!(fs::read(&file).unwrap(), bytes);
    let warning = "the persistence file is newer than the data directory";
    assert!(!gate.stderr().contains(warning));
    gate.kill();

    // Unless the Pushgateway went on: nobody shall think that this was taken over, too.
    fs::write(&file, bytes).unwrap();
    let gate = Server::gate_bare(folder.path(), &flags);
    assert_eq!(pushed(&gate), after);
    assert!(gate.stderr().contains(warning));
}

#[test]
fn a_cluster_can_begin_with_what_a_pushgateway_has_stored() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("metrics.store");
    let Some(expected) = left_in(&file) else { return };
    let mut restore = gate_command();
    restore.args(["ctl", "snapshot", "restore"]).arg(&file);
    restore.arg(format!("--storage.path={}", folder.path().join("data").display()));
    let restored = restore.output().unwrap();
    assert!(restored.status.success(), "{restored:?}");
    let gate = Server::gate_in(folder.path(), &["--cluster.listen-address=127.0.0.1:0"]);
    assert_eq!(pushed(&gate), expected);
}

#[test]
fn a_damaged_persistence_file_is_not_passed_over() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("metrics.store");
    fs::write(&file, b"\x29\xff\x8b\x04\x01\x01\x18GroupingKeyToMetricGroup").unwrap();
    let start = || {
        let mut command = gate_command();
        command.arg(format!("--persistence.file={}", file.display()));
        command.arg("--web.listen-address=127.0.0.1:0").current_dir(folder.path());
        command.output().unwrap()
    };
    // Also the second time: nothing was begun.
    for _ in 0..2 {
        let output = start();
        assert!(!output.status.success());
        let said = String::from_utf8_lossy(&output.stderr);
        let told = "metrics.store cannot be used: corrupt or not a Pushgateway persistence file";
        assert!(said.contains(told), "{said}");
    }
}

/// Zeros where the disk never got a part of it, as after a power cut, and no word about what is missing.
#[test]
fn a_part_of_a_persistence_file_is_not_taken_for_all_of_it() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("metrics.store");
    let whole = fs::read(root().join("tests/data/persistence/pushgateway-1.11.2.data")).unwrap();
    let flags =
        [&*format!("--persistence.file={}", file.display()), "--web.listen-address=127.0.0.1:0"];
    let mut parts = vec![vec![0; 4096], [&[0; 4096], &whole[..]].concat()];
    // The last group, or several.
    for lost in [600, 1500] {
        let mut part = whole.clone();
        part[whole.len() - lost..].fill(0);
        parts.push(part);
    }
    for part in parts {
        fs::write(&file, part).unwrap();
        for verb in [None, Some("restore")] {
            let mut command = gate_command();
            match verb {
                None => command.args(flags).current_dir(folder.path()),
                Some(verb) => command
                    .args(["ctl", "snapshot", verb, &file.display().to_string()])
                    .arg(format!("--storage.path={}", folder.path().join("data").display())),
            };
            let output = command.output().unwrap();
            let said = String::from_utf8_lossy(&output.stderr);
            assert!(!output.status.success(), "{verb:?}: {said}");
            assert!(said.contains("metrics.store"), "{verb:?}: {said}");
        }
    }
    fs::write(&file, whole).unwrap();
    let gate = Server::gate_bare(folder.path(), &flags);
    assert!(pushed(&gate).iter().any(|line| line.contains("job=\"later\"")));
}

#[test]
fn an_empty_persistence_file_is_told() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("metrics.store");
    fs::write(&file, "").unwrap();
    let flags =
        [&*format!("--persistence.file={}", file.display()), "--web.listen-address=127.0.0.1:0"];
    let said = Server::gate_bare(folder.path(), &flags).stderr();
    assert!(
        said.contains("level=warn") && said.contains("the persistence file is empty"),
        "{said}"
    );
}
