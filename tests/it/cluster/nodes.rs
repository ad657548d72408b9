//! What replicas report about shared and dead nodes. `make kube-test` covers the sidecar.

use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{WAIT_TIMEOUT, quorumgate_command};
use crate::harness::{eventually, http};

#[test]
#[ignore = "slow"]
fn voters_on_one_node_are_a_notice_that_fails_no_check() {
    let start = |cluster: Cluster, (name, node)| {
        let mut cluster = cluster.with_env(&[("QUORUMGATE_NODE_NAME", node)]);
        cluster.start(name);
        cluster
    };
    let nodes = [("g1", "<a>"), ("g2", "b"), ("g3", "<a>")];
    let mut cluster = nodes.into_iter().fold(Cluster::new(THREE, &[]), start);
    let until_gauges = |cluster: &Cluster, expected| {
        eventually(WAIT_TIMEOUT, "the gauges", || {
            let gauge = |name| cluster.server(name).metric("quorumgate_cluster_shared_node");
            let is_settled = |name| cluster.status(name)["failure_tolerance"] == 1;
            THREE.iter().all(|name| is_settled(name) && gauge(name) == Some(expected)).then_some(())
        });
    };
    until_gauges(&cluster, 1.0);
    let ctl = |words: &str| {
        let mut command = quorumgate_command();
        command.args(words.split(' ')).args(["--endpoint", &cluster.web_address("g2")]);
        eventually(WAIT_TIMEOUT, words, || command.output().ok().filter(|it| it.status.success()))
    };
    let text = "would lose the quorum: it runs g1, g3";
    let status = String::from_utf8(ctl("ctl status --check").stdout).unwrap();
    assert!(status.contains(&format!("notice: losing the node <a> {text}")), "{status}");
    ctl("ctl rollout check g3,g2,g1");
    let page = cluster.server("g1").get("/");
    assert!(page.contains(text) && !page.contains("node <a>"), "{page}");

    cluster.stop("g3");
    cluster.until_member("g2", "g3", "reachable", false);
    assert_eq!(cluster.status("g2")["notices"][0]["reason"], "shared_node");
    until_gauges(&start(cluster, ("g3", "c")), 0.0);
}

#[test]
fn only_a_leader_with_a_quorum_reports_silent_members() {
    let mut cluster = Cluster::new(THREE, &[]);
    for name in THREE {
        let internal = format!("--web.internal-listen-address={}", cluster.internal_address(name));
        cluster.start_with(name, &[&internal]);
    }
    cluster.until_ready(THREE);
    let view = |name| {
        let request = http::request("GET", "/-/heartbeats", &[], b"");
        let response = http::exchange(cluster.internal_address(name).parse().unwrap(), &request);
        serde_json::from_str::<Value>(&response.unwrap().ok_text()).unwrap()["data"].take()
    };
    let nothing = json!({"responding": [], "silent": []});
    cluster.server("g1").signal("STOP");
    let (leader, follower) = eventually(WAIT_TIMEOUT, "one report of g1", || {
        let expected = json!({"responding": ["g2", "g3"], "silent": ["g1"]});
        let mut pairs = [("g2", "g3"), ("g3", "g2")].into_iter();
        pairs.find(|(leader, follower)| view(leader) == expected && view(follower) == nothing)
    });
    cluster.server(follower).signal("STOP");
    eventually(WAIT_TIMEOUT, "the end of the report", || {
        let view = view(leader);
        assert!(!view["silent"].to_string().contains(follower), "{view}");
        (view == nothing).then_some(())
    });
}
