//! Data written by released versions opens without loss.
//!
//! `tests/data/released/` has what the first version of each format wrote before it was killed: the
//! data directory and a backup of a single replica, the data directories of three replicas, and
//! their last responses for `/metrics` and, from format 3 on, `/api/v1/groups`. From format 7 on, there
//! is also a list of runs, without the summaries, which depend on the clock.
//! `format-5` and `format-6` predate the release of their formats; those with a version are from that
//! version. Up to format 6, `one.snapshot` has the portable form, and `one.ctl.snapshot` the plain one.
//!
//! The replicas run on the real clock. The first deadline in the data that has not passed is an expected
//! push on 2106-12-06, and its groups expire on 2116-12-03, so the recorded responses hold until 2106.
//! Cumulative writers were stored with `--add.writer-retention=0`, so they have no deadline.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::harness::process::{Server, WAIT_TIMEOUT, quorumgate_command};
use crate::harness::{eventually, http};
use crate::support::root;

const FORMATS: &[&str] = &[
    "format-1",
    "format-3",
    "format-4",
    "format-5",
    "format-5-0.4.0",
    "format-6",
    "format-6-0.5.0",
    "format-7-0.6.0",
];
/// The archives with the ten writers of [`assert_ten_writers_continue`].
const WITH_TEN_WRITERS: &[&str] = &["format-5-0.4.0", "format-6-0.5.0", "format-7-0.6.0"];
const BACKUP: &str = "one.snapshot";
const PLAIN_BACKUP: (&str, &str) = ("format-6-0.5.0", "one.ctl.snapshot");
/// A push sets the retention of all writers, so the default would forget the others.
const SUMMING: &[&str] = &["--otlp.enable", "--otlp.cumulative=sum", "--add.writer-retention=0"];

pub(crate) fn unpacked(format: &str) -> TempDir {
    let named = |suffix| root().join(format!("tests/data/released/{format}.tar.{suffix}"));
    let packed = ["gz", "xz"].map(named).into_iter().find(|it| it.exists()).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let tar = Command::new("tar").arg("-xf").arg(packed).current_dir(dir.path()).status();
    assert!(tar.unwrap().success());
    dir
}

/// The lines of a scrape, without the build info.
fn lines(metrics: &str) -> BTreeSet<&str> {
    metrics.lines().filter(|line| !line.starts_with("pushgateway_build_info{")).collect()
}

/// Compares the server's responses with `NAME.metrics` and `NAME.groups`, where `recorded` is `NAME`.
fn assert_matches_recording(server: &Server, format: &str, recorded: &Path) {
    wait_for_migration(server);
    let read = |extension| std::fs::read_to_string(recorded.with_extension(extension)).unwrap();
    let expected = read("metrics");
    let metrics = server.send("GET", "/metrics", "").text();
    assert!(lines(&expected).len() > 50);
    // Up to 0.5.0, a metric with mixed types had no TYPE line.
    let mut found = lines(&metrics);
    found.retain(|line| !line.ends_with(" untyped") || expected.contains(line));
    assert_eq!(found, lines(&expected), "{format}");
    // The version that wrote format 1 did not have this route.
    if format != "format-1" {
        let expected: Value = serde_json::from_str(&read("groups")).unwrap();
        let groups = server.send("GET", "/api/v1/groups", "");
        let groups = serde_json::from_slice(&groups.body).unwrap();
        assert!(expected["data"]["groups"].as_array().unwrap().len() > 50);
        assert_eq!(changed_field(&expected, &groups), None, "{format}");
    }
    if format >= "format-7" {
        let expected: Value = serde_json::from_str(&read("runs")).unwrap();
        let runs = server.get("/api/v1/groups?runs=true&match[]=job=~%22runs.*%7Clost%22");
        assert_eq!(changed_field(&expected, &serde_json::from_str(&runs).unwrap()), None);
    }
}

/// The first field of `old` that is missing from `new` or has another value there. New fields are allowed,
/// new labels are not.
fn changed_field(old: &Value, new: &Value) -> Option<String> {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => old.iter().find_map(|(name, old)| {
            let change = match new.get(name) {
                None => Some(" is missing".to_owned()),
                Some(new) if name == "labels" && new != old => {
                    Some(format!(" is {new}, not {old}"))
                }
                Some(new) => changed_field(old, new),
            };
            change.map(|change| format!(".{name}{change}"))
        }),
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            let mut pairs = old.iter().zip(new).enumerate();
            pairs.find_map(|(at, (old, new))| Some(format!("[{at}]{}", changed_field(old, new)?)))
        }
        _ => (old != new).then(|| format!(" is {new}, not {old}")),
    }
}

#[test]
fn only_new_fields_are_allowed() {
    let old = json!([{"labels": {"job": "a"}, "series": 1}]);
    let extended = json!([{"labels": {"job": "a"}, "series": 1, "new": 2}]);
    assert_eq!(changed_field(&old, &extended), None);
    for changed in [
        json!([{"labels": {"job": "a"}, "series": 2}]),
        json!([{"labels": {"job": "a"}}]),
        json!([{"labels": {"job": "a", "new": "b"}, "series": 1}]),
        json!([]),
    ] {
        assert!(changed_field(&old, &changed).is_some(), "{changed}");
    }
}

/// Waits until the data is in format 6 or later, which needs no push and no downgrade window.
fn wait_for_migration(server: &Server) {
    eventually(WAIT_TIMEOUT, "the migration", || {
        (server.metric("quorumgate_log_format") >= Some(6.0)).then_some(())
    });
}

fn assert_accepts_pushes(server: &Server) {
    assert_eq!(server.send("PUT", "/metrics/job/new", "later 1\n").status, 200);
    assert!(server.send("GET", "/metrics", "").text().contains("\nlater{"));
}

#[test]
fn a_single_replica_starts_on_released_data() {
    for format in FORMATS {
        let dir = unpacked(format);
        let path = format!("--storage.path={}", dir.path().join("one").display());
        let server = Server::start_bare(dir.path(), &["--web.listen-address=127.0.0.1:0", &path]);
        assert_matches_recording(&server, format, &dir.path().join("one"));
        // The migrated directory opens, too.
        drop(server);
        let server = Server::start_bare(dir.path(), &["--web.listen-address=127.0.0.1:0", &path]);
        assert_matches_recording(&server, format, &dir.path().join("one"));
        assert_accepts_pushes(&server);
    }
}

/// Restores a backup in `dir` to the data directory `new`.
fn restore_backup(dir: &Path, file: &str) {
    let restore = ["ctl", "snapshot", "restore", file, "--storage.path=new"];
    let restored = quorumgate_command().args(restore).current_dir(dir).output().unwrap();
    assert!(restored.status.success(), "{restored:?}");
}

#[test]
fn a_backup_is_restored() {
    for (format, file) in FORMATS.iter().map(|it| (*it, BACKUP)).chain([PLAIN_BACKUP]) {
        let dir = unpacked(format);
        restore_backup(dir.path(), file);
        let flags = ["--web.listen-address=127.0.0.1:0", "--storage.path=new"];
        let server = Server::start_bare(dir.path(), &flags);
        assert_matches_recording(&server, format, &dir.path().join("one"));
        assert_accepts_pushes(&server);
    }
}

/// Pushes a total as each of the job's two stored writers, to `/sum` and by OTLP. Neither gets a warning.
fn push_as_stored_writers(server: &Server, job: &str, total: u32) {
    let target = format!("/sum/1700000000-a/metrics/job/{job}");
    let body = format!("# TYPE tasks_total counter\ntasks_total{{kind=\"a\"}} {total}\n");
    assert_eq!(server.send("POST", &target, &body).ok_text(), "");

    let attributes = |key: &str, text: &str| json!([{"key": key, "value": {"stringValue": text}}]);
    let point = json!({
        "startTimeUnixNano": "1700000000000000000",
        "attributes": attributes("kind", "a"),
        "asDouble": total,
    });
    let sum = json!({"aggregationTemporality": 2, "isMonotonic": true, "dataPoints": [point]});
    let export = json!({"resourceMetrics": [{
        "resource": {"attributes": attributes("service.name", job)},
        "scopeMetrics": [{"scope": {"name": "worker"}, "metrics": [{"name": "tasks", "sum": sum}]}],
    }]});
    send_export(server, &export);
}

fn send_export(server: &Server, export: &Value) {
    let headers = [("Content-Type", "application/json")];
    let request = http::request("POST", "/v1/metrics", &headers, export.to_string().as_bytes());
    assert_eq!(http::exchange(server.addr(), &request).unwrap().ok_text(), "{}");
}

#[test]
fn cumulative_writers_continue_from_their_released_baselines() {
    let paths = ["--storage.path=one", "--storage.path=new"];
    for (format, path) in paths.into_iter().flat_map(|it| [("format-5", it), ("format-6", it)]) {
        let dir = unpacked(format);
        restore_backup(dir.path(), BACKUP);
        let flags = [&["--web.listen-address=127.0.0.1:0", path], SUMMING].concat();
        let server = Server::start_bare(dir.path(), &flags);
        for job in ["in-snapshot", "in-tail"] {
            // Both writers last pushed 5.
            for (total, sum) in [(5, 10), (6, 12)] {
                push_as_stored_writers(&server, job, total);
                let line = format!(r#"tasks_total{{instance="",job="{job}",kind="a"}} {sum}"#);
                assert!(
                    server.get("/metrics").lines().any(|it| it == line),
                    "{format} {path}: {line}"
                );
            }
        }
    }
}

/// Five writers of `/sum` and five of OTLP last pushed 10. Each now pushes 12.
fn assert_ten_writers_continue(server: &Server) {
    for (writer, total) in [("w0", 52), ("w1", 54), ("w2", 56), ("w3", 58), ("w4", 60)] {
        let target = format!("/sum/1790000000-{writer}/metrics/job/workers");
        let body = "# TYPE tasks_total counter\ntasks_total 12\n";
        assert_eq!(server.send("POST", &target, body).ok_text(), "");

        let attributes =
            [("service.name", "sdk"), ("service.instance.id", writer), ("host.name", "h1")]
                .map(|(key, text)| json!({"key": key, "value": {"stringValue": text}}));
        let point = json!({"startTimeUnixNano": "1790000000000000000", "asInt": 12});
        let sum = json!({"aggregationTemporality": 2, "isMonotonic": true, "dataPoints": [point]});
        let export = json!({"resourceMetrics": [{
            "resource": {"attributes": attributes},
            "scopeMetrics": [{"metrics": [{"name": "calls", "sum": sum}]}],
        }]});
        send_export(server, &export);

        let metrics = server.get("/metrics");
        for (name, job) in [("tasks_total", "workers"), ("calls_total", "sdk")] {
            let series = format!(r#"{name}{{instance="",job="{job}"}} "#);
            let value = metrics.lines().find_map(|line| line.strip_prefix(&series)?.parse().ok());
            assert_eq!(value, Some(total), "{writer} of {job}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn each_of_many_released_writers_adds_only_its_increase() {
    for (format, file) in WITH_TEN_WRITERS.iter().map(|it| (*it, BACKUP)).chain([PLAIN_BACKUP]) {
        let dir = unpacked(format);
        restore_backup(dir.path(), file);
        for path in ["--storage.path=one", "--storage.path=new"] {
            let flags = [&["--web.listen-address=127.0.0.1:0", path], SUMMING].concat();
            assert_ten_writers_continue(&Server::start_bare(dir.path(), &flags));
        }
    }
}

/// The third replica is down while the other two migrate.
#[test]
#[ignore = "slow"]
fn three_replicas_start_on_released_data() {
    for format in FORMATS {
        let dir = unpacked(format);
        let has_writers = WITH_TEN_WRITERS.contains(format);
        let extra = if has_writers { SUMMING } else { &[] };
        let addresses = [1, 2, 3].map(|last| format!("127.77.0.{last}:9092"));
        let start = |n: usize| {
            let flags = [
                "--web.listen-address=127.0.0.1:0".to_owned(),
                format!("--storage.path=three/gate-{n}"),
                format!("--cluster.name=gate-{n}"),
                format!("--cluster.listen-address={}", addresses[n]),
                format!("--cluster.advertise-address={}", addresses[n]),
                format!("--cluster.join={}", addresses.join(",")),
            ];
            let flags: Vec<&str> =
                flags.iter().map(String::as_str).chain(extra.iter().copied()).collect();
            Server::start_bare(dir.path(), &flags)
        };
        let check = |server: &Server| {
            server.until_ready();
            assert_matches_recording(server, format, &dir.path().join("three"));
        };
        let mut servers = vec![start(0), start(1)];
        servers.iter().for_each(check);
        servers.push(start(2));
        check(&servers[2]);
        if has_writers {
            assert_ten_writers_continue(&servers[0]);
        }
        servers.iter().for_each(assert_accepts_pushes);
    }
}
