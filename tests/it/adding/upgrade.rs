//! Additions get 409 until an upgrade has ended, and never replace instead.

use super::{assert_response, groups, push, samples, send};
use crate::ctl::ctl_ok;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};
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

#[test]
fn followers_reject_additions_in_the_downgrade_window() {
    let released = unpacked("format-3");
    let mut cluster = Cluster::new(THREE, FLAGS);
    let restore = ["snapshot", "restore", "--cluster.name=g1", "--storage.path"];
    let (disk, snapshot) = (cluster.data_dir("g1"), released.path().join("one.snapshot"));
    ctl_ok(&[&restore[..], &[disk.to_str().unwrap(), snapshot.to_str().unwrap()]].concat());
    cluster = cluster.bootstrap();
    cluster.until_voters(THREE, THREE);
    cluster.push("g1", "job/j", "total 100\n");
    for name in THREE {
        eventually(WAIT_TIMEOUT, "the window to begin", || {
            cluster.status(name)["upgrade"]["downgrade_window_ends_at"].is_string().then_some(())
        });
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
