//! Replicas form exactly one cluster in any start order, and keep its id across restarts.

use std::time::Duration;

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::http;
use crate::harness::process::{Server, WAIT_TIMEOUT, free_port};
use crate::support::wait_for_text;

const ORDERS: [[&str; 3]; 6] = [
    ["g1", "g2", "g3"],
    ["g1", "g3", "g2"],
    ["g2", "g1", "g3"],
    ["g2", "g3", "g1"],
    ["g3", "g1", "g2"],
    ["g3", "g2", "g1"],
];

/// Starts the replicas in `order`, pausing before the last, then restarts them in reverse order.
fn check_bootstrap(order: [&'static str; 3], pause: Duration) {
    let mut cluster = Cluster::new(THREE, &[]);
    for name in &order[..2] {
        cluster.start(name);
    }
    std::thread::sleep(pause);
    for name in &order[..2] {
        let status = cluster.status(name);
        assert_eq!((&status["cluster_id"], &status["leader"]), (&"".into(), &"".into()));
        assert_eq!(cluster.ready(name).status, 503);
        assert_eq!(cluster.send(name, "GET", "/-/healthy", "").status, 200);
    }
    cluster.start(order[2]);
    cluster.until_ready(THREE);
    let id = cluster.id(THREE);
    cluster.until_voters(THREE, THREE);
    for name in order {
        cluster.push(name, &format!("job/{name}"), "a 1\n");
    }
    cluster.assert_converged(THREE);

    let before = cluster.scrape(order[0]);
    for name in order {
        cluster.kill(name);
    }
    for name in order.iter().rev() {
        cluster.start(name);
    }
    cluster.until_ready(THREE);
    assert_eq!(cluster.id(THREE), id);
    for name in THREE {
        assert_eq!(cluster.scrape(name), before, "{name}");
    }
    cluster.push(order[2], "job/after", "a 1\n");
    cluster.assert_converged(THREE);
}

#[test]
#[ignore = "slow"]
fn any_start_order_forms_one_cluster_that_survives_restarts() {
    let (some, others) = ORDERS.split_at(3);
    std::thread::scope(|scope| {
        scope.spawn(|| some.iter().for_each(|order| check_bootstrap(*order, Duration::ZERO)));
        scope.spawn(|| others.iter().for_each(|order| check_bootstrap(*order, Duration::ZERO)));
    });
}

#[test]
#[ignore = "slow"]
fn bootstrap_waits_for_a_late_replica() {
    check_bootstrap(["g2", "g3", "g1"], Duration::from_secs(3));
}

#[test]
#[ignore = "slow"]
fn a_waiting_replica_reports_which_replicas_are_present() {
    let mut cluster = Cluster::new(THREE, &[]);
    for name in ["g2", "g3"] {
        cluster.start(name);
    }
    for name in ["g2", "g3"] {
        wait_for_text("2 of 3 replicas are here: g2, g3", || cluster.ready(name).text());
        let push = cluster.send(name, "PUT", "/metrics/job/j", "a 1\n");
        assert_eq!((push.status, push.header("Retry-After")), (503, Some("1")));
        assert!(push.text().contains("2 of 3 replicas"), "{}", push.text());
    }
}

/// If `localhost` also resolves to an IPv6 address, nothing listens on that one.
#[test]
fn replicas_that_reach_each_other_at_localhost_form_a_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let addresses = [(); 3].map(|()| format!("localhost:{}", free_port().port()));
    let servers: Vec<Server> = addresses
        .iter()
        .enumerate()
        .map(|(n, address)| {
            let data = dir.path().join(n.to_string());
            std::fs::create_dir(&data).unwrap();
            let flags: [&str; 4] = [
                &format!("--cluster.name=g{n}"),
                &format!("--cluster.listen-address={address}"),
                &format!("--cluster.join={}", addresses.join(",")),
                "--cluster.bootstrap-expect=3",
            ];
            Server::start_in(&data, &flags)
        })
        .collect();
    for server in &servers {
        server.until_ready();
    }
    let push = http::send(servers[1].addr(), "PUT", "/metrics/job/j", b"a 1\n");
    assert_eq!(push.status, 200, "{}", push.text());
}

#[test]
#[ignore = "slow"]
fn a_fourth_replica_with_the_same_flags_joins_and_does_not_vote() {
    let mut cluster = Cluster::new(THREE, &[]);
    // g4 sees the others before they see each other, and must not count as a founder.
    for name in ["g4", "g1", "g2"] {
        cluster.start(name);
    }
    assert_eq!(cluster.ready("g4").status, 503);
    cluster.start("g3");
    let all = ["g1", "g2", "g3", "g4"];
    cluster.until_ready(&all);
    cluster.id(&all);
    for name in all {
        eventually(WAIT_TIMEOUT, "three voters, and the reason why g4 is a learner", || {
            let (voters, others) = cluster.members(name);
            let why = cluster.member(name, "g4", "detail");
            let has_reason = why.as_str()?.contains("reached its target voter count (3)");
            (voters == THREE && others == ["g4"] && has_reason).then_some(())
        });
    }
    cluster.push("g4", "job/j", "a 1\n");
    cluster.assert_converged(&all);
    // The quorum does not depend on g4.
    cluster.kill("g4");
    cluster.kill("g3");
    cluster.push("g1", "job/j", "a 2\n");
}

#[test]
#[ignore = "slow"]
fn a_single_replica_scales_up_when_its_flags_change() {
    let mut cluster = Cluster::new(&["g1"], &[]);
    cluster.start("g1");
    cluster.until_ready(&["g1"]);
    let id = cluster.id(&["g1"]);
    cluster.push("g1", "job/ours", "a 1\n");
    cluster.kill("g1");

    // With the flags of a three-member cluster, g1 keeps its cluster id and admits the others.
    cluster.set_founders(THREE);
    for name in ["g3", "g2", "g1"] {
        cluster.start(name);
    }
    cluster.until_ready(THREE);
    assert_eq!(cluster.id(THREE), id);
    cluster.until_voters(THREE, THREE);
    assert!(cluster.scrape("g2").contains("a{instance=\"\",job=\"ours\"} 1\n"));
    cluster.assert_converged(THREE);
}
