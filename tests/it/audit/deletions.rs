//! The audit log records the cause of each deleted group, and which requests were retries.

use std::path::Path;

use serde_json::{Value, json};

use super::{FLAG, assert_has, read, read_all};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;

/// Waits until `count` deletions are logged, and returns their lines.
fn deletions(log: &Path, count: usize) -> Vec<Value> {
    eventually(WAIT_TIMEOUT, "the lines that name the deleted groups", || {
        let mut lines = read_all(log);
        lines.retain(|line| line["verb"] == "deleted");
        (lines.len() >= count).then_some(lines)
    })
}

#[test]
#[ignore = "slow"]
fn every_replica_names_the_groups_of_a_selector_an_expiry_and_a_wipe() {
    let cluster = Cluster::start_all(THREE, &[FLAG, "--web.enable-admin-api"]);
    let log = |name| cluster.data_dir(name).with_file_name("audit.log");
    let follower = cluster.follower();
    for group in ["job/a/env/prod", "job/b/env/prod", "job/c"] {
        cluster.push(follower, group, "m 1\n");
    }
    // The second request matches no group.
    for _ in 0..2 {
        cluster.send(follower, "DELETE", "/api/v1/groups?match[]={env='prod'}", "");
    }
    cluster.server(follower).send_with("PUT", "/metrics/job/d", &[("X-Pushgateway-TTL", "1s")]);
    deletions(&log(follower), 2);
    cluster.send(follower, "PUT", "/api/v1/admin/wipe", "");

    let expected = [
        ("selector", json!([{"env": "prod", "job": "a"}, {"env": "prod", "job": "b"}])),
        ("expiry", json!([{"job": "d"}])),
        ("wipe", json!([{"job": "c"}])),
    ];
    for name in THREE {
        let lines = deletions(&log(name), expected.len());
        assert_eq!(lines.len(), expected.len(), "{lines:?}");
        for (line, (cause, groups)) in lines.iter().zip(&expected) {
            assert_has(line, &json!({"groups": groups, "replica": name, "result": "done"}));
            assert_eq!(line["details"]["cause"][0], *cause);
        }
        for (deleted, verb) in [(&lines[0], "delete-matching"), (&lines[2], "wipe")] {
            let request = eventually(WAIT_TIMEOUT, "the line of the request", || {
                read(&log(follower)).into_iter().find(|line| line["id"] == deleted["id"])
            });
            assert_has(&request, &json!({"verb": verb, "index": deleted["index"]}));
        }
    }
}

#[test]
fn a_repeated_idempotency_key_is_marked_on_the_leader_and_on_a_follower() {
    let flags = [FLAG, "--audit.required", "--web.enable-admin-api"];
    let cluster = Cluster::start_all(THREE, &flags);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    for (method, target) in [
        ("PUT", "/metrics/job/a"),
        ("DELETE", "/metrics/job/a"),
        ("DELETE", "/api/v1/groups?match[]={job='a'}"),
        ("PUT", "/api/v1/admin/wipe"),
    ] {
        for (name, repeat) in [(follower, None), (leader, Some(true)), (follower, Some(true))] {
            cluster.server(name).send_with(method, target, &[("Idempotency-Key", "k")]);
            let last = read(&cluster.data_dir(name).with_file_name("audit.log")).pop().unwrap();
            assert_has(&last, &json!({"method": method, "result": "done", "repeat": repeat}));
        }
    }
}
