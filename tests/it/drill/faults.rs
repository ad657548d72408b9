//! The faults that a live replica injects on request.

use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;

use super::*;
use crate::harness::process::free_port;
use crate::support::proxy::{Proxy, relay};

fn start(flags: &[&str]) -> Cluster {
    Cluster::start_all(THREE, &[RELAXED_TIMEOUTS, &["--cluster.enable-faults"], flags].concat())
}

/// Like a Service: each connection goes to the next replica, whether or not that is up. It counts
/// the connections that were `refused`.
fn balancer(cluster: &Cluster, refused: Arc<AtomicUsize>) -> (Proxy, String) {
    let replicas: Vec<_> = THREE.iter().map(|name| cluster.web_address(name)).collect();
    let (at, next) = (free_port(), Arc::new(AtomicUsize::new(0)));
    let proxy = Proxy::start(at, move |client, _| {
        let replica = &replicas[next.fetch_add(1, Ordering::Relaxed) % replicas.len()];
        if let Ok(server) = TcpStream::connect(replica) {
            relay(client, &server, |_| true, |_| true);
        } else {
            refused.fetch_add(1, Ordering::Relaxed);
        }
    });
    (proxy, format!("--endpoint={at}"))
}

#[test]
#[ignore = "slow"]
fn a_drill_through_a_balancer_crashes_and_silences_replicas() {
    let mut cluster = start(&[]);
    let (leader, refused) = (cluster.leader(), Arc::new(AtomicUsize::new(0)));
    let (_balancer, endpoint) = balancer(&cluster, Arc::clone(&refused));
    let running = RunningDrill::new(&[
        &endpoint,
        "--fault=kill,stop",
        "--max-failed=34%",
        "--timeout=8s",
        "--json=-",
    ]);
    let (status, log) = cluster.until_stopped(leader);
    assert!(status.code() == Some(137) && !log.contains("transferring leadership"), "{log}");
    // A restart can be faster than the next three pushes. The drill's probes are refused too.
    eventually(WAIT_TIMEOUT, "failed pushes", || {
        (refused.load(Ordering::Relaxed) >= 20).then_some(())
    });
    cluster.start(leader);
    let result = report(&running.wait(), 0);
    let rounds = result["rounds"].as_array().unwrap();
    assert_eq!([&rounds[0]["happened"], &rounds[1]["happened"]], ["crash", "silent loss"]);
    assert!(rounds.iter().all(|it| it["replicas_down"] == json!([it["leader_before"]])));
    assert!(rounds[0]["failure_window"]["failed"].as_u64() > Some(0), "{result}");
    assert_eq!(result["endpoints"][0]["replica"], "load balancer");

    let flags = [
        &*endpoint,
        &endpoints(&cluster),
        "--fault=stop",
        "--target=follower",
        "--json=-",
        "--timeout=8s",
        "--max-failed=34%",
    ];
    let round = &report(&drill(&flags), 0)["rounds"][0];
    assert_eq!(round["happened"], "no failover");
    let down = THREE.iter().position(|name| round["replicas_down"] == json!([name])).unwrap();
    assert_eq!(round["endpoints_away"], json!([down + 1]));
}

#[test]
#[ignore = "slow"]
fn a_balancer_that_stays_with_the_failed_replica_fails_the_drill() {
    let cluster = start(&[]);
    let (at, leader) = (free_port(), cluster.web_address(cluster.leader()));
    let _sticky = Proxy::start(at, move |client, _| {
        relay(client, &TcpStream::connect(&leader).unwrap(), |_| true, |_| true);
    });
    let flags = [&format!("--endpoint={at}"), &endpoints(&cluster), "--fault=stop", "--json=-"];
    let result = report(&drill(&[&flags[..], &["--timeout=8s"]].concat()), 1);
    assert!(result["verdict"].to_string().contains("did not fail over"), "{result}");
}

#[test]
#[ignore = "slow"]
fn a_replica_that_restarts_by_itself_fails_the_drill() {
    let mut cluster = start(&[]);
    let leader = cluster.leader();
    let running = RunningDrill::new(&[&endpoints(&cluster), "--duration=15s", "--json=-"]);
    cluster.server(leader).wait_for_log("transferring leadership");
    cluster.stop(leader);
    cluster.start(leader);
    let result = report(&running.wait(), 1);
    assert_eq!(result["rounds"][0]["replicas_down"], json!([leader]));
    assert!(result["verdict"].to_string().contains("restarted by itself"), "{result}");
}

#[test]
fn only_one_replica_fails_at_a_time_and_it_resumes_by_itself() {
    let cluster = start(&[ADMIN, "--audit.log=/dev/stderr"]);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let server = cluster.server(leader);
    let silence = |time| format!("/api/v1/admin/member/silence?member={follower}&duration={time}");
    assert_eq!(server.send("PUT", &silence("0s"), "").status, 400);
    assert_eq!(server.send("PUT", &silence("61s"), "").status, 409);
    assert_eq!(server.send("PUT", &silence("8s"), "").status, 200);
    let second = server.send("PUT", &format!("/api/v1/admin/member/crash?member={leader}"), "");
    assert!(second.status == 409 && second.text().contains("cannot spare"), "{}", second.text());
    server.wait_for_log("member-silence");
    server.wait_for_log("member-crash");
    cluster.push(follower, "job/a", "a 1\n");
}

#[test]
#[ignore = "slow"]
fn faults_are_off_by_default() {
    let cluster = Cluster::start_all(THREE, RELAXED_TIMEOUTS);
    for target in ["--target=leader", "--target=follower"] {
        let why = setup_error(&drill(&[&endpoints(&cluster), "--fault=kill", target]));
        assert!(why.contains("without --cluster.enable-faults"), "{why}");
    }
    cluster.until_ready(THREE);
}
