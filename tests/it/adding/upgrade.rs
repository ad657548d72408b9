//! Additions get 409 until the log format supports them, and never replace instead.

use super::{assert_response, groups, push, samples, send};
use crate::ctl::ctl_ok;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT, quorumgate_command};
use crate::otlp;
use crate::released::unpacked;
use crate::upgrade::in_window;

const FLAGS: &[&str] = &["--add.jobs=fn", "--add.default-job=j"];

#[track_caller]
fn assert_all_get_409(gate: &Server) {
    for path in ["/add/metrics/job/j", "/set/metrics/job/j", "/metrics/job/fn", "/metrics"] {
        // A plain body, an unusual one, an empty body, and an invalid one.
        for body in ["total 1\n", "total 1", "", "total 1\ntotal 1\n"] {
            let response = send(gate, &format!("PUT {path}"), &[("Idempotency-Key", "k")], body);
            assert_response(&response, 409, "upgrade");
            assert_eq!(response.header("X-Quorumgate-Error"), Some("upgrade_pending; applied=no"));
        }
    }
    assert_eq!((&*samples(gate, "j"), groups(gate, "fn").len()), ("total 100", 0));
    assert_eq!(groups(gate, "j")[0]["last_push_successful"], true);
}

fn finish(gate: &Server) {
    ctl_ok(&["upgrade", "finish", &format!("--endpoint=http://{}", gate.addr())]);
}

#[test]
fn a_single_replica_rejects_additions_in_the_downgrade_window() {
    let (_home, gate) = in_window("format-1", FLAGS);
    push(&gate, "PUT /metrics/job/j", "total 100\n");
    assert_all_get_409(&gate);
    finish(&gate);
    // A 409 does not use up the key.
    let response = send(&gate, "PUT /add/metrics/job/j", &[("Idempotency-Key", "k")], "total 1\n");
    assert_eq!((response.status, &*response.text()), (200, ""));
    assert_eq!(samples(&gate, "j"), "total 101");
}

/// Three replicas on the backup of a released version.
fn cluster_in_window(format: &str, flags: &[&str]) -> Cluster {
    let released = unpacked(format);
    let mut cluster = Cluster::new(THREE, flags);
    let restore = ["snapshot", "restore", "--cluster.name=g1", "--storage.path"];
    let (disk, snapshot) = (cluster.data_dir("g1"), released.path().join("one.snapshot"));
    ctl_ok(&[&restore[..], &[disk.to_str().unwrap(), snapshot.to_str().unwrap()]].concat());
    cluster = cluster.bootstrap();
    cluster.until_voters(THREE, THREE);
    for name in THREE {
        eventually(WAIT_TIMEOUT, "the window to begin", || {
            cluster.status(name)["upgrade"]["downgrade_window_ends_at"].is_string().then_some(())
        });
    }
    cluster
}

#[test]
#[ignore = "slow"]
fn format_4_keeps_its_features_in_the_downgrade_window_and_rejects_later_ones() {
    const SUM: &str = "PUT /sum/1700000000-a/metrics/job/j";
    const BODY: &str = "# TYPE laps_total counter\nlaps_total 1\n";
    let cluster = cluster_in_window("format-4", &["--otlp.enable", "--limits.groups-per-job=1"]);
    for (name, delta) in THREE.iter().zip([10.0, 20.0, 30.0]) {
        let gate = cluster.server(name);
        for (line, body, status) in [
            ("PUT /add/metrics/job/j", BODY, 200),
            ("PUT /set/metrics/job/j", "level 7\n", 200),
            ("PUT /add/metrics/job/j", "level NaN\n", 400),
            ("PUT /add/metrics/job/j/second/group", BODY, 507),
            ("PUT /set/metrics/job/j", "level{clearmode=\"delete\"} 0\n", 409),
            (SUM, BODY, 409),
        ] {
            assert_response(&send(gate, line, &[], body), status, "");
        }
        let body = otlp::request(&[otlp::resource("j", &[otlp::counter("laps", delta)])]);
        assert_response(&otlp::export(gate, &[], &body), 200, "{}");
        let endpoint = format!("--endpoint=http://{}", gate.addr());
        let run =
            quorumgate_command().args(["run", &endpoint, "--job", name, "--", "true"]).output();
        assert!(samples(gate, name).contains("batch_job_success 1"), "{run:?}");
        assert_eq!(gate.metric("quorumgate_log_format"), Some(4.0));
    }
    finish(cluster.server("g1"));
    for name in THREE {
        push(cluster.server(name), SUM, BODY);
    }
    assert_eq!(samples(cluster.server("g2"), "j"), "laps_total 64; level 7");
    cluster.assert_converged(THREE);
}

#[test]
#[ignore = "slow"]
fn followers_reject_additions_in_the_downgrade_window() {
    let cluster = cluster_in_window("format-3", FLAGS);
    cluster.push("g1", "job/j", "total 100\n");
    for name in THREE {
        assert_all_get_409(cluster.server(name));
    }
    finish(cluster.server("g1"));
    for name in THREE {
        let invalid = cluster.server(name).send("PUT", "/add/metrics/job/j", "total NaN\n");
        assert_response(&invalid, 400, "");
        push(cluster.server(name), "PUT /add/metrics/job/j", "total 1\n");
    }
    assert_eq!(samples(cluster.server("g2"), "j"), "total 103");
    cluster.assert_converged(THREE);
}

#[test]
fn format_4_adds_and_sets_but_has_no_writers_and_deletes_no_metric() {
    const SUM: &str = "/sum/1-a/metrics/job/j";
    const COUNTER: &str = "# TYPE total counter\ntotal 1\n";
    let (_home, gate) = in_window("format-4", &[]);
    push(&gate, "PUT /set/metrics/job/j", COUNTER);
    assert_response(&gate.send("PUT", "/add/metrics/job/j", "total NaN\n"), 400, "");
    push(&gate, "PUT /add/metrics/job/j", COUNTER);
    for body in [COUNTER, "", "total 1\ntotal 1\n", "!\n"] {
        assert_response(&gate.send("PUT", SUM, body), 409, "upgrade");
    }
    let delete = gate.send("PUT", "/set/metrics/job/j", "total{clearmode=\"delete\"} 0\n");
    assert_response(&delete, 409, "upgrade");
    assert_eq!(groups(&gate, "j")[0]["last_push_successful"], true);
    let run = send(&gate, "PUT /metrics/job/run", &[("X-Quorumgate-Run", "true")], COUNTER);
    assert_response(&run, 200, "");
    finish(&gate);
    push(&gate, &format!("PUT {SUM}"), COUNTER);
    assert_eq!(samples(&gate, "j"), "total 3");
}
