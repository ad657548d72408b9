//! Regression tests for pitfalls of openraft's networking and timing.

use std::time::Duration;

use tokio::time::Instant;

use super::cluster::{Cluster, THREE, WAIT_TIMEOUT, address, purged_beyond};

/// Without a back-off, a failed call is retried tens of thousands of times a second.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_dead_peer_is_not_called_in_a_busy_loop() {
    const CALLS_PER_SECOND_MAX: usize = 500;
    const SECONDS: usize = 2;
    let mut cluster = Cluster::new(THREE, 20_000).await;
    cluster.push("a", 1, "before", 1.0).await;
    let leader = cluster.leader_among(THREE).await;
    let dead = THREE.iter().copied().find(|name| *name != leader).unwrap();
    cluster.stop(dead).await;
    let before = cluster.net.unreachable_calls();
    // The leader calls the dead peer only while that peer lacks entries.
    for request in 2..22 {
        cluster.push(leader, request, "meanwhile", 1.0).await;
        tokio::time::sleep(Duration::from_secs(SECONDS as u64) / 20).await;
    }
    let calls = cluster.net.unreachable_calls() - before;
    assert!(calls > 0, "the dead peer was never called");
    assert!(calls < SECONDS * CALLS_PER_SECOND_MAX, "{calls} calls in {SECONDS} s");
    cluster.start(dead).await;
    cluster.until_ready(&[dead]).await;
    cluster.assert_converged(THREE).await;
}

/// openraft does not compact entries that are being replicated, so one slow replica would fill the
/// disk of every leader.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn the_log_does_not_wait_for_ever_for_a_member_that_is_too_slow() {
    let cluster = Cluster::new(THREE, 20).await;
    let leader = cluster.leader_among(THREE).await;
    let slow = THREE.iter().copied().find(|name| *name != leader).unwrap();
    let link = [address(slow), address(leader)];
    cluster.net.hold(&link[0], &link[1]);
    let deadline = Instant::now() + WAIT_TIMEOUT;
    // Release responses more slowly than snapshots are taken.
    let (mut request, mut next_response) = (0, Instant::now());
    while !purged_beyond(cluster.replica(leader), 300) {
        let may_wait = request < 1000 || Instant::now() < deadline;
        assert!(may_wait, "the log is not purged after {request} pushes");
        cluster.push(leader, request, "job", 1.0).await;
        request += 1;
        if next_response <= Instant::now() {
            cluster.net.release(&link[0], &link[1]);
            next_response += Duration::from_secs(1);
        }
    }
    cluster.net.heal();
    cluster.until_ready(&[slow]).await;
    cluster.assert_converged(THREE).await;
}
