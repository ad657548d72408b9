//! The log format in use. `src/raft/tests/formats.rs` tests the downgrade window.

use serde_json::Value;

use crate::ctl::ctl_ok;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::Server;
use crate::released::unpacked;

const TTL: (&str, &str) = ("X-Pushgateway-TTL", "1h");

fn upgrade(server: &Server) -> Value {
    let status = server.send("GET", "/api/v1/cluster", "");
    serde_json::from_slice::<Value>(&status.body).unwrap()["data"]["upgrade"].take()
}

#[test]
#[ignore = "slow"]
fn a_new_cluster_uses_the_newest_format_although_a_member_is_down_at_its_first_push() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    for name in THREE {
        cluster.kill(name);
    }
    for name in ["g1", "g2"] {
        cluster.start(name);
    }
    cluster.until_ready(&["g1", "g2"]);
    cluster.push("g1", "job/first", "m 1\n");
    let pushed = cluster.server("g2").send_with("PUT", "/metrics/job/j", &[TTL]);
    assert_eq!(pushed.status, 200, "{}", pushed.text());
    assert_eq!(upgrade(cluster.server("g1"))["log_format"], 6);
}

#[test]
fn older_data_is_migrated_at_once_and_has_all_features() {
    let home = unpacked("format-1");
    std::fs::rename(home.path().join("one"), home.path().join("data")).unwrap();
    let server = Server::start_in(home.path(), &[]);
    server.wait_for_log("upgrade finished");
    assert_eq!(server.metric("quorumgate_log_format"), Some(6.0));
    assert_eq!(server.metric("quorumgate_downgrade_window_remaining_seconds"), Some(0.0));
    assert_eq!(server.send_with("PUT", "/add/metrics/job/j", &[TTL]).status, 200);
    let endpoint = format!("--endpoint=http://{}", server.addr());
    assert!(ctl_ok(&["upgrade", "finish", &endpoint]).contains("already"));
}
