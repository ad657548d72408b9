//! Diagnostics for `--cluster.join` lists that lead to no cluster.

use std::time::Duration;

use super::{assert_contains, wait_for_line};
use crate::ctl::ctl_fails;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::Server;

const NOT_A_REPLICA: &str = "this address responds, but not as a replica";

#[test]
#[ignore = "slow"]
fn a_web_port_in_the_join_list_is_logged_once() {
    let web = Server::start(&[]);
    let address = web.addr().to_string();
    let join = format!("--cluster.join={address}");
    let gates = ["--cluster.bootstrap-expect=0", "--cluster.bootstrap-expect=3"]
        .map(|expect| Server::start(&["--cluster.listen-address=127.0.0.1:0", &join, expect]));
    for gate in &gates {
        assert_contains(
            &wait_for_line(gate, NOT_A_REPLICA),
            &[&address, "--cluster.listen-address"],
        );
    }
    assert_contains(
        &ctl_fails(1, &["member", "add", &address, "--endpoint", &address]),
        &[NOT_A_REPLICA],
    );
    // Wait for eight probes, to show that the message is not repeated.
    std::thread::sleep(Duration::from_secs(2));
    for output in gates.iter().map(|gate| gate.stderr()) {
        // On a busy machine, a probe may time out in between, after which the message repeats.
        assert!(
            output.matches(NOT_A_REPLICA).count() <= 1 + output.matches("in time").count(),
            "{output}"
        );
    }
}

#[test]
fn a_join_list_with_only_this_replica_is_logged() {
    let mut cluster = Cluster::new(&["g1"], &[]);
    cluster.start_with("g1", &["--cluster.bootstrap-expect=3"]);
    cluster.server("g1").wait_for_log("here: g1; --cluster.join resolves to this replica only");
}

#[test]
fn a_name_conflict_lists_only_the_conflicting_replicas() {
    let mut cluster = Cluster::new(THREE, &[]);
    cluster.start("g1");
    cluster.start_with("g2", &["--cluster.name=g1"]);
    cluster.start("g3");
    let output = wait_for_line(cluster.server("g3"), "the same name");
    for name in ["g1", "g2"] {
        assert_contains(&output, &[&format!("g1 at {}", cluster.address(name))]);
    }
    assert!(!output.contains("g3"), "{output}");
}

#[test]
#[ignore = "slow"]
fn a_join_list_of_another_cluster_is_logged_after_a_restart() {
    let (mut ours, theirs) = (Cluster::start_all(&["g1"], &[]), Cluster::start_all(&["g2"], &[]));
    // Without a push it would join the other cluster, as an empty replica does.
    ours.push("g1", "job/ours", "a 1\n");
    ours.kill("g1");
    ours.start_with("g1", &[&format!("--cluster.join={}", theirs.address("g2"))]);
    let output = wait_for_line(ours.server("g1"), "reason=foreign_replica");
    assert_contains(&output, &[&theirs.address("g2"), "--cluster.join"]);
}
