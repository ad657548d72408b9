//! Peer connections that reach the wrong server, and catching up by snapshot.

use std::time::Duration;

use tokio::time::Instant;

use super::cluster::{Cluster, THREE, WAIT_TIMEOUT, address, eventually, purged_beyond};
use super::net::Net;
use crate::limits::{PEER_CONNECT_TIMEOUT, PEER_LOOKUP_TIMEOUT};
use crate::pb::v1;
use crate::peers::{CallError, Lane, PeerPool, Route};

const NAME: &str = "gate:1";

async fn ask(peers: &PeerPool, node: u64) -> Result<v1::ReadIndexResponse, CallError> {
    let call = peers.call(node, WAIT_TIMEOUT);
    let request = v1::ReadIndexRequest { timeout_ms: 10_000 };
    peers.request(NAME, Lane::Control, |peer| peer.read_index(call, request)).await
}

/// The name's old address now belongs to another replica, which rejects the calls. Only a new
/// connection resolves the name again.
#[tokio::test(flavor = "multi_thread")]
async fn a_connection_to_the_wrong_replica_is_recreated_with_a_rate_limit() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let status = cluster.replica("a").status();
    let target = status.members.iter().find(|member| member.name == "b").unwrap().id;
    let peers = PeerPool::new(
        cluster.net.at("127.0.0.9:1"),
        Route {
            cluster: cluster.replica("a").state().identity.cluster,
            from: 9,
            ..Route::default()
        },
    );
    cluster.net.set_dns(NAME, &address("a"));
    let start = Instant::now();
    for _ in 0..200 {
        let error = ask(&peers, target).await.unwrap_err();
        assert!(matches!(&error, CallError::Refused(text) if text.contains("is not here")));
    }
    let made = cluster.net.connections_to(NAME);
    let seconds = usize::try_from(start.elapsed().as_secs()).unwrap();
    assert!((1..=1 + seconds).contains(&made), "{made} connections in {seconds} s");

    cluster.net.set_dns(NAME, &address("b"));
    let result = loop {
        match ask(&peers, target).await {
            Err(CallError::Refused(_)) => tokio::time::sleep(Duration::from_millis(10)).await,
            result => break result,
        }
        assert!(start.elapsed() < WAIT_TIMEOUT, "the name is never resolved again");
    };
    assert!(result.is_ok(), "{result:?}");
    assert_eq!(cluster.net.connections_to(NAME), made + 1);
}

/// A proxy responds for a restarting replica, or another service has its old address. Such a
/// connection is healthy, and would otherwise never be replaced.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_connection_to_a_non_replica_is_recreated() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let status = cluster.replica("a").status();
    let target = status.members.iter().find(|member| member.name == "b").unwrap().id;
    for (non_replica, result) in [
        ("127.0.0.9:2", CallError::Lost("503 Service Unavailable".to_owned())),
        ("127.0.0.9:3", CallError::Failed("unknown service".to_owned())),
    ] {
        let peers = PeerPool::new(
            cluster.net.at("127.0.0.9:1"),
            Route {
                cluster: cluster.replica("a").state().identity.cluster,
                from: 9,
                ..Route::default()
            },
        );
        cluster.net.add_non_replica(non_replica, result.clone());
        cluster.net.set_dns(NAME, non_replica);
        assert_eq!(ask(&peers, target).await.unwrap_err(), result);
        cluster.net.set_dns(NAME, &address("b"));
        let start = Instant::now();
        while let Err(err) = ask(&peers, target).await {
            assert_eq!(err, result);
            assert!(start.elapsed() < WAIT_TIMEOUT, "the name is never resolved again");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_never_responds_is_recreated() {
    let net = Net::default();
    net.add_non_replica(NAME, CallError::Timeout);
    let peers = PeerPool::new(
        net.at("127.0.0.9:1"),
        Route { cluster: [1; 16], from: 9, ..Route::default() },
    );
    let start = Instant::now();
    while net.connections_to(NAME) < 2 {
        assert_eq!(ask(&peers, 5).await.unwrap_err(), CallError::Timeout);
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert!(start.elapsed() < Duration::from_mins(1), "the connection is never replaced");
    }
    // A slow DNS lookup must have had time to finish.
    assert!(start.elapsed() > PEER_LOOKUP_TIMEOUT + PEER_CONNECT_TIMEOUT);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_responds_to_pushes_is_reachable_although_probes_time_out() {
    let cluster = Cluster::new(THREE, 20_000).await;
    let leader = cluster.leader_among(THREE).await;
    let follower = THREE.iter().copied().find(|name| *name != leader).unwrap();
    let is_reachable = || {
        let members = cluster.replica(follower).status().members;
        members.iter().any(|member| member.name == leader && member.reachable)
    };
    cluster.net.lose_probes(&address(follower), &address(leader));
    eventually("the probes to fail", || (!is_reachable()).then_some(())).await;
    cluster.push(follower, 1, "job", 1.0).await;
    assert!(is_reachable());
    eventually("the push to be too long ago", || (!is_reachable()).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_was_away_too_long_catches_up_by_snapshot() {
    let mut cluster = Cluster::new(THREE, 20).await;
    cluster.push("a", 0, "first", 1.0).await;
    let away = {
        let leader = cluster.leader_among(THREE).await;
        THREE.iter().copied().find(|name| *name != leader).unwrap()
    };
    cluster.stop(away).await;
    let running: Vec<&str> = THREE.iter().copied().filter(|name| *name != away).collect();
    let mut request = 1;
    // Push until both have compacted the entries that the stopped replica lacks.
    let deadline = Instant::now() + WAIT_TIMEOUT;
    while running.iter().any(|name| !purged_beyond(cluster.replica(name), 30)) {
        // The leader retains 320 entries for it, however long those take.
        assert!(request < 1000 || Instant::now() < deadline, "the log is not purged");
        for at in &running {
            cluster.push(at, request, &format!("job{}", request % 50), 1.0).await;
            request += 1;
        }
    }
    cluster.start(away).await;
    cluster.until_ready(&[away]).await;
    cluster.assert_converged(THREE).await;
    // The snapshot is durable: the replica is still a full member after a restart.
    cluster.stop(away).await;
    cluster.start(away).await;
    cluster.until_ready(&[away]).await;
    cluster.push(away, 100_000, "last", 1.0).await;
    cluster.assert_converged(THREE).await;
}
