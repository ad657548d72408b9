//! Connections that lead to somebody else, and a snapshot for who lacks what is purged.

use std::time::Duration;

use tokio::time::Instant;

use super::cluster::{Cluster, PATIENCE, THREE, address, purged_beyond};
use super::net::Net;
use crate::limits::{PEER_CONNECT_TIMEOUT, PEER_LOOKUP_TIMEOUT};
use crate::pb::v1;
use crate::raft::peers::connections::Peers;
use crate::raft::transport::{CallError, Lane, Route};

const NAME: &str = "gate:1";

async fn ask(peers: &Peers, node: u64) -> Result<v1::ReadIndexResponse, CallError> {
    let call = peers.call(node, PATIENCE);
    let request = v1::ReadIndexRequest { timeout_ms: 10_000 };
    peers.ask(NAME, Lane::Control, |peer| peer.read_index(call, request)).await
}

/// The address behind a name has passed to another replica, which is well and refuses; only a new
/// connection leads to whoever has the name now.
#[tokio::test(flavor = "multi_thread")]
async fn a_connection_to_who_refuses_is_made_anew_and_not_at_every_call() {
    let cluster = Cluster::of(THREE, 20_000).await;
    let status = cluster.replica("a").status();
    let meant = status.members.iter().find(|member| member.name == "b").unwrap().id;
    let peers = Peers::new(
        cluster.net.at("127.0.0.9:1"),
        Route { cluster: status.cluster_id.unwrap(), from: 9, ..Route::default() },
    );
    cluster.net.name(NAME, &address("a"));
    let begun = Instant::now();
    for _ in 0..200 {
        let refused = ask(&peers, meant).await.unwrap_err();
        assert!(matches!(&refused, CallError::Refused(text) if text.contains("is not here")));
    }
    let made = cluster.net.connections_to(NAME);
    let seconds = usize::try_from(begun.elapsed().as_secs()).unwrap();
    assert!((1..=1 + seconds).contains(&made), "{made} connections in {seconds} s");

    cluster.net.name(NAME, &address("b"));
    let answer = loop {
        match ask(&peers, meant).await {
            Err(CallError::Refused(_)) => tokio::time::sleep(Duration::from_millis(10)).await,
            answer => break answer,
        }
        assert!(begun.elapsed() < PATIENCE, "it is never asked for where the name leads now");
    };
    assert!(answer.is_ok(), "{answer:?}");
    assert_eq!(cluster.net.connections_to(NAME), made + 1);
}

/// A proxy answers in the place of a replica that restarts, or another service has its old address: their
/// connections are sound, and would last for ever.
#[tokio::test(flavor = "multi_thread")]
async fn a_connection_to_who_is_no_replica_is_made_anew() {
    let cluster = Cluster::of(THREE, 20_000).await;
    let status = cluster.replica("a").status();
    let meant = status.members.iter().find(|member| member.name == "b").unwrap().id;
    for (stranger, answer) in [
        ("127.0.0.9:2", CallError::Lost("503 Service Unavailable".to_owned())),
        ("127.0.0.9:3", CallError::Failed("unknown service".to_owned())),
    ] {
        let peers = Peers::new(
            cluster.net.at("127.0.0.9:1"),
            Route { cluster: status.cluster_id.unwrap(), from: 9, ..Route::default() },
        );
        cluster.net.put_stranger(stranger, answer.clone());
        cluster.net.name(NAME, stranger);
        assert_eq!(ask(&peers, meant).await.unwrap_err(), answer);
        cluster.net.name(NAME, &address("b"));
        let begun = Instant::now();
        while let Err(err) = ask(&peers, meant).await {
            assert_eq!(err, answer);
            assert!(begun.elapsed() < PATIENCE, "it is never asked for where the name leads now");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_never_brings_an_answer_is_made_anew_in_time() {
    let net = Net::default();
    net.put_stranger(NAME, CallError::Timeout);
    let peers =
        Peers::new(net.at("127.0.0.9:1"), Route { cluster: [1; 16], from: 9, ..Route::default() });
    let begun = Instant::now();
    while net.connections_to(NAME) < 2 {
        assert_eq!(ask(&peers, 5).await.unwrap_err(), CallError::Timeout);
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert!(begun.elapsed() < Duration::from_mins(1), "it is kept for good");
    }
    // A slow name service must have had its time.
    assert!(begun.elapsed() > PEER_LOOKUP_TIMEOUT + PEER_CONNECT_TIMEOUT);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_was_away_too_long_catches_up_by_snapshot() {
    let mut cluster = Cluster::of(THREE, 20).await;
    cluster.push("a", 0, "first", 1.0).await;
    let away = {
        let leader = cluster.leader_among(THREE).await;
        THREE.iter().copied().find(|name| *name != leader).unwrap()
    };
    cluster.stop(away).await;
    let there: Vec<&str> = THREE.iter().copied().filter(|name| *name != away).collect();
    let mut request = 1;
    // Until the log that it lacks is purged on both.
    let deadline = Instant::now() + PATIENCE;
    while there.iter().any(|name| !purged_beyond(cluster.replica(name), 30)) {
        assert!(Instant::now() < deadline, "the log is not purged");
        for at in &there {
            cluster.push(at, request, &format!("job{}", request % 50), 1.0).await;
            request += 1;
        }
    }
    cluster.start(away).await;
    cluster.until_ready(&[away]).await;
    cluster.agree(THREE).await;
    // It is a full member again, on the disk too.
    cluster.stop(away).await;
    cluster.start(away).await;
    cluster.until_ready(&[away]).await;
    cluster.push(away, 100_000, "last", 1.0).await;
    cluster.agree(THREE).await;
}
