//! Migration from a Pushgateway: quorumgate starts with the same flags and keeps all pushed data.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use crate::harness::process::{Server, quorumgate_command};
use crate::support::root;

/// Pushes of all metric types, accepted and rejected.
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
    // Rejected, because g is a gauge: one push to a new group, one to an existing group.
    ("POST", "/metrics/job/refused", "# TYPE g counter\ng 1\n"),
    ("POST", "/metrics/job/empty", "# TYPE g counter\ng 1\n"),
];

/// The pushed samples of a scrape, including the push times.
fn pushed(server: &Server) -> BTreeSet<String> {
    let scraped = server.get("/metrics");
    let lines = scraped.lines().filter(|line| line.contains("job=\"") && !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

/// Makes a Pushgateway write `PUSHES` to `file`, and returns the samples that it exposed.
fn write_persistence_file(file: &Path) -> Option<BTreeSet<String>> {
    let mut pushgateway =
        Server::start_pushgateway(&[&format!("--persistence.file={}", file.display())])?;
    for (method, path, body) in PUSHES {
        let expected = if body.contains("counter\ng") { 400 } else { 200 };
        assert_eq!(pushgateway.send(method, path, body).status, expected, "{path}");
    }
    let shown = pushed(&pushgateway);
    pushgateway.signal("TERM");
    pushgateway.wait();
    Some(shown)
}

#[test]
#[ignore = "needs the Pushgateway"]
fn the_persistence_file_is_imported_at_each_start_at_which_it_has_changed() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("metrics.store");
    let Some(expected) = write_persistence_file(&file) else { return };
    assert!(expected.len() > 15, "{expected:?}");
    let bytes = fs::read(&file).unwrap();

    let flags =
        [&*format!("--persistence.file={}", file.display()), "--web.listen-address=127.0.0.1:0"];
    let mut gate = Server::start_bare(dir.path(), &flags);
    assert_eq!(pushed(&gate), expected);
    assert!(gate.stderr().contains("imported the Pushgateway's persistence file"));
    assert!(gate.stderr().contains("keep the file for a rollback"));
    assert_eq!(gate.send("DELETE", "/metrics/job/empty", "").status, 202);
    assert_eq!(gate.send("POST", "/metrics/job/all/instance/i", "c2 8\n").status, 200);
    let after = pushed(&gate);
    gate.kill();

    // Later starts ignore the file and leave it unchanged.
    let mut gate = Server::start_bare(dir.path(), &flags);
    assert_eq!(pushed(&gate), after);
    assert_eq!(fs::read(&file).unwrap(), bytes);
    assert!(!gate.stderr().contains("imported the"));
    gate.kill();

    // After a rollback, the Pushgateway has a newer push, and the group that was deleted here.
    let mut pushgateway = Server::start_pushgateway(&flags[..1]).unwrap();
    assert_eq!(
        pushgateway.send("POST", "/metrics/job/all/instance/i", "# TYPE c counter\nc 9\n").status,
        200
    );
    let is_newer = |line: &String| {
        line.contains("job=\"all\"") && (line.starts_with("c{") || line.starts_with("push_time"))
    };
    let mut expected = pushed(&pushgateway);
    expected.retain(is_newer);
    expected.extend(after.into_iter().filter(|line| !is_newer(line)));
    pushgateway.signal("TERM");
    pushgateway.wait();
    let mut gate = Server::start_bare(dir.path(), &flags);
    assert_eq!(pushed(&gate), expected);
    gate.kill();

    // A corrupt file does not keep the stored groups from being served.
    fs::write(&file, &bytes[..bytes.len() / 2]).unwrap();
    let gate = Server::start_bare(dir.path(), &flags);
    assert_eq!(pushed(&gate), expected);
    assert!(gate.stderr().contains("cannot import all of the persistence file"));
}

#[test]
fn a_persistence_file_is_imported_if_its_flag_is_added_later() {
    let file = root().join("tests/data/persistence/pushgateway-1.11.2.data");
    let flag = format!("--persistence.file={}", file.display());
    let dir = tempfile::tempdir().unwrap();
    Server::start_in(dir.path(), &[]).kill();
    let expected = pushed(&Server::start(&[&flag]));
    assert_eq!(pushed(&Server::start_in(dir.path(), &[&flag])), expected);
}

/// The file's push times count, not its own: a copy has a new one.
#[test]
fn a_data_directory_of_0_5_0_gets_the_pushes_that_are_newer_than_it() {
    let pushed_at = UNIX_EPOCH + Duration::from_secs(1_797_487_644);
    let day = Duration::from_hours(24);
    for (created_at, is_imported) in [(pushed_at - day, true), (pushed_at + day, false)] {
        let dir = crate::released::unpacked("format-6");
        let file = dir.path().join("metrics.store");
        fs::copy(root().join("tests/data/persistence/pushgateway-1.11.2.data"), &file).unwrap();
        let set_time = |path, at| fs::File::open(path).unwrap().set_modified(at).unwrap();
        set_time(dir.path().join("one/IDENTITY"), created_at);
        set_time(file, if is_imported { created_at - day } else { created_at + day });
        let flags = [
            "--web.listen-address=127.0.0.1:0",
            "--storage.path=one",
            "--persistence.file=metrics.store",
        ];
        let gate = Server::start_bare(dir.path(), &flags);
        assert_eq!(gate.get("/metrics").contains("job=\"first\""), is_imported);
        assert_eq!(gate.stderr().contains("may have been deleted here"), !is_imported);
    }
}

#[test]
#[ignore = "needs the Pushgateway"]
fn a_cluster_can_be_restored_from_a_persistence_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("metrics.store");
    let Some(expected) = write_persistence_file(&file) else { return };
    let mut restore = quorumgate_command();
    restore.args(["ctl", "snapshot", "restore"]).arg(&file);
    restore.arg(format!("--storage.path={}", dir.path().join("data").display()));
    let restored = restore.output().unwrap();
    assert!(restored.status.success(), "{restored:?}");
    let gate = Server::start_in(dir.path(), &["--cluster.listen-address=127.0.0.1:0"]);
    assert_eq!(pushed(&gate), expected);
}

#[test]
fn a_corrupt_persistence_file_fails_startup() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("metrics.store");
    fs::write(&file, b"\x29\xff\x8b\x04\x01\x01\x18GroupingKeyToMetricGroup").unwrap();
    let start = || {
        let mut command = quorumgate_command();
        command.arg(format!("--persistence.file={}", file.display()));
        command.arg("--web.listen-address=127.0.0.1:0").current_dir(dir.path());
        command.output().unwrap()
    };
    // The second start must fail too: the first one initialized nothing.
    for _ in 0..2 {
        let output = start();
        assert!(!output.status.success());
        let stderr = String::from_utf8_lossy(&output.stderr);
        let expected =
            "metrics.store cannot be used: corrupt or not a Pushgateway persistence file";
        assert!(stderr.contains(expected), "{stderr}");
    }
}

/// Blocks of zeros, as a power cut leaves them, must not silently drop groups.
#[test]
fn a_partially_written_persistence_file_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("metrics.store");
    let complete = fs::read(root().join("tests/data/persistence/pushgateway-1.11.2.data")).unwrap();
    let flags =
        [&*format!("--persistence.file={}", file.display()), "--web.listen-address=127.0.0.1:0"];
    let mut parts = vec![vec![0; 4096], [&[0; 4096], &complete[..]].concat()];
    // The last group, or several.
    for lost in [600, 1500] {
        let mut part = complete.clone();
        part[complete.len() - lost..].fill(0);
        parts.push(part);
    }
    for part in parts {
        fs::write(&file, part).unwrap();
        for verb in [None, Some("restore")] {
            let mut command = quorumgate_command();
            match verb {
                None => command.args(flags).current_dir(dir.path()),
                Some(verb) => command
                    .args(["ctl", "snapshot", verb, &file.display().to_string()])
                    .arg(format!("--storage.path={}", dir.path().join("data").display())),
            };
            let output = command.output().unwrap();
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert!(!output.status.success(), "{verb:?}: {stderr}");
            assert!(stderr.contains("metrics.store"), "{verb:?}: {stderr}");
        }
    }
    fs::write(&file, complete).unwrap();
    let gate = Server::start_bare(dir.path(), &flags);
    assert!(pushed(&gate).iter().any(|line| line.contains("job=\"later\"")));
}

#[test]
fn an_empty_persistence_file_logs_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("metrics.store");
    fs::write(&file, "").unwrap();
    let flags =
        [&*format!("--persistence.file={}", file.display()), "--web.listen-address=127.0.0.1:0"];
    let log = Server::start_bare(dir.path(), &flags).stderr();
    assert!(log.contains("level=warn") && log.contains("the persistence file is empty"), "{log}");
}

#[test]
fn a_unit_with_a_read_only_working_directory_needs_only_the_storage_path() {
    // Unlike `/`, where such a unit starts, this directory is read-only for root too.
    let (read_only, state) = (Path::new("/proc"), tempfile::tempdir().unwrap());
    let flags = ["--web.listen-address=127.0.0.1:0", "--web.telemetry-path=/metrics"];
    let failed = quorumgate_command().args(flags).current_dir(read_only).output().unwrap();
    let log = String::from_utf8_lossy(&failed.stderr);
    assert_eq!(failed.status.code(), Some(1), "{log}");
    assert!(log.contains("/proc/data") && log.contains("--storage.path"), "{log}");

    let path = format!("--storage.path={}", state.path().display());
    let gate = Server::start_bare(read_only, &[&flags[..], &[&path]].concat());
    assert_eq!(gate.send("PUT", "/metrics/job/j", "m 1\n").status, 200);
}
