//! When a replica dies or hangs, pushes to the other replicas succeed and no data is lost.

use std::time::Duration;

use super::load::{Load, LoadBalancer};
use super::readiness::ReadinessMonitor;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::http;

/// Writes between two events.
const SOME: usize = 40;

fn survivors(victim: &str) -> Vec<&'static str> {
    THREE.iter().copied().filter(|name| *name != victim).collect()
}

#[test]
fn no_push_at_a_survivor_fails_when_a_replica_is_killed() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    for round in 0..4 {
        load.wait_for_writes(SOME);
        // The leader twice, and a follower in between.
        let victim = if round == 1 { cluster.follower() } else { cluster.leader() };
        let rest = survivors(victim);
        balancer.abandon(victim);
        let readiness = ReadinessMonitor::start(&cluster, &rest);
        cluster.kill(victim);
        load.wait_for_writes(SOME);
        assert!(rest.contains(&cluster.leader_among(&rest)));
        readiness.assert_always_ready();
        cluster.start(victim);
        cluster.until_ready(&[victim]);
        balancer.enable(&cluster, victim);
    }
    load.wait_for_writes(SOME);
    load.finish().verify("kill -9 of one replica", &cluster, THREE);
}

/// The election timer needs 6 s here, which is longer than a request may wait.
#[test]
#[ignore = "slow"]
fn a_killed_leader_is_replaced_without_the_election_timer() {
    let flags = ["--cluster.election-timeout=4s", "--limits.request-timeout=5s"];
    let mut cluster = Cluster::start_all(THREE, &flags);
    let leader = cluster.leader();
    let rest = survivors(leader);
    for name in &rest {
        cluster.push(name, "job/j", "a 1\n");
    }
    cluster.kill(leader);
    cluster.push(rest[0], "job/j", "a 2\n");
    assert!(cluster.scrape(rest[1]).contains("a{instance=\"\",job=\"j\"} 2\n"));
    let new = cluster.server(cluster.leader_among(&rest));
    new.wait_for_log("the leader appears to have exited; starting an election");
}

#[test]
#[ignore = "slow"]
fn no_push_at_a_survivor_fails_when_the_leader_hangs() {
    let cluster = Cluster::start_all(THREE, &["--limits.request-timeout=5s"]);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    for round in 0..2 {
        load.wait_for_writes(SOME);
        let hung = cluster.leader();
        let rest = survivors(hung);
        balancer.drain(hung);
        let readiness = ReadinessMonitor::start(&cluster, &rest);
        cluster.server(hung).signal("STOP");
        // One client still pushes to the stopped leader.
        let address = cluster.server(hung).addr();
        let path = format!("/metrics/job/hung/round/{round}");
        let late = std::thread::spawn(move || http::send(address, "PUT", &path, b"c 1\n"));
        load.wait_for_writes(SOME);
        assert!(rest.contains(&cluster.leader_among(&rest)));
        std::thread::sleep(Duration::from_secs(1));
        cluster.server(hung).signal("CONT");

        // The old leader must notice that it lost leadership before it responds.
        let late = late.join().unwrap();
        assert!([200, 503].contains(&late.status), "{}: {}", late.status, late.text());
        if late.status == 200 {
            let series = format!("c{{instance=\"\",job=\"hung\",round=\"{round}\"}} 1\n");
            assert!(cluster.scrape(rest[0]).contains(&series));
        }
        cluster.until_ready(&[hung]);
        readiness.assert_always_ready();
        balancer.enable(&cluster, hung);
    }
    load.wait_for_writes(SOME);
    load.finish().verify("the leader hangs", &cluster, THREE);
}

/// A paused leader resumes after another one was elected.
#[test]
fn a_resumed_leader_serves_no_stale_scrape() {
    let cluster = Cluster::start_all(THREE, &[]);
    let old = cluster.leader();
    let rest = survivors(old);
    for value in 0..3 {
        cluster.push(rest[0], "job/j", &format!("a {value}\n"));
    }
    cluster.server(old).signal("STOP");
    cluster.leader_among(&rest);
    cluster.push(rest[0], "job/j", "a 7\n");
    // The scrape waits in the socket and is the first thing that the old leader sees.
    let address = cluster.server(old).addr();
    let scrape = std::thread::spawn(move || http::send(address, "GET", "/metrics", b""));
    std::thread::sleep(Duration::from_millis(200));
    cluster.server(old).signal("CONT");
    let scrape = scrape.join().unwrap();
    if scrape.status == 200 {
        assert!(scrape.text().contains("a{instance=\"\",job=\"j\"} 7\n"), "{}", scrape.text());
    } else {
        assert_eq!(scrape.status, 503, "{}", scrape.text());
    }
    cluster.server(old).until_status("GET", "/metrics", "", 200);
    cluster.assert_converged(THREE);
}
