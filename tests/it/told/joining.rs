//! Lists of peers that lead to no cluster.

use std::time::Duration;

use super::{has, line};
use crate::ctl::fails;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::Server;

const STRANGER: &str = "this address responds, but not as a replica";

#[test]
fn the_web_port_is_named_once() {
    let web = Server::gate(&[]);
    let address = web.addr().to_string();
    let join = format!("--cluster.join={address}");
    let gates = ["--cluster.bootstrap-expect=0", "--cluster.bootstrap-expect=3"]
        .map(|expect| Server::gate(&["--cluster.listen-address=127.0.0.1:0", &join, expect]));
    for gate in &gates {
        has(&line(gate, STRANGER), &[&address, "--cluster.listen-address"]);
    }
    has(&fails(1, &["member", "add", &address, "--endpoint", &address]), &[STRANGER]);
    // That nothing more is said takes time to see: eight looks.
    std::thread::sleep(Duration::from_secs(2));
    for said in gates.iter().map(|gate| gate.stderr()) {
        // On a busy machine an answer may be late in between.
        assert!(said.matches(STRANGER).count() <= 1 + said.matches("in time").count(), "{said}");
    }
}

#[test]
fn a_list_of_only_itself_is_named() {
    let mut cluster = Cluster::prepared(&["g1"], &[]);
    cluster.start_with("g1", &["--cluster.bootstrap-expect=3"]);
    cluster.server("g1").until_said("here: g1; --cluster.join resolves to this replica only");
}

#[test]
fn only_those_are_called_alike_that_are() {
    let mut cluster = Cluster::prepared(THREE, &[]);
    cluster.start("g1");
    cluster.start_with("g2", &["--cluster.name=g1"]);
    cluster.start("g3");
    let said = line(cluster.server("g3"), "the same name");
    for name in ["g1", "g2"] {
        has(&said, &[&format!("g1 at {}", cluster.address(name))]);
    }
    assert!(!said.contains("g3"), "{said}");
}

#[test]
fn a_list_of_another_cluster_is_named_after_a_restart() {
    let (mut ours, theirs) = (Cluster::of(&["g1"], &[]), Cluster::of(&["g2"], &[]));
    // Without a push it would join the other cluster, as an empty replica does.
    ours.push("g1", "job/ours", "a 1\n");
    ours.kill("g1");
    ours.start_with("g1", &[&format!("--cluster.join={}", theirs.address("g2"))]);
    let said = line(ours.server("g1"), "reason=foreign_replica");
    has(&said, &[&theirs.address("g2"), "--cluster.join"]);
}
