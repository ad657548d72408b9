//! Leader failover with high network latency.

use std::collections::BTreeSet;
use std::time::Duration;

use super::clients::{Client, History};
use super::nemesis::is_leader;
use super::net::NetConditions;
use super::partial::TIMING;
use super::world::{NODES, World};
use super::{FORMING, is_healthy, simulated, until};
use crate::storage::power::CrashKind;

/// One-way latency; a round trip takes up to the full election timeout.
const FAR_MS: (u64, u64) = (40, 200);
/// Time for the cluster to stabilize at this latency.
const SETTLING: Duration = Duration::from_secs(2);
/// An election takes 1.5 election timeouts and two round trips, plus retries after split votes.
const ELECTION_MAX: Duration = Duration::from_secs(4);
const SEEDS: u64 = 40;
/// Timeout for a push: forwarding to the leader, opening streams to the followers, and the response.
const PUSH_MAX: Duration = Duration::from_secs(3);
/// Half the latency, and the idle time for which heartbeats alone must keep the leader in office.
const NEARER_MS: (u64, u64) = (20, 95);
const IDLE_TIME: Duration = Duration::from_secs(5);

/// Regression from tests/jepsen-like. Votes slower than half the election timeout were ignored; the
/// new leader could not open a stream within a heartbeat interval, so it never replicated; and late
/// heartbeat responses made it conclude that it had lost its quorum.
#[test]
#[ignore = "slow"]
fn distant_replicas_soon_elect_a_stable_leader() {
    for seed in 0..SEEDS {
        if let Err(failure) = simulated(seed, lose_leader) {
            panic!("{}", failure.report());
        }
    }
}

#[test]
fn a_round_trip_above_the_election_timeout_slows_pushes_and_is_reported() {
    if let Err(failure) = simulated(1, raise_latency) {
        panic!("{}", failure.report());
    }
}

async fn raise_latency(world: World) -> Result<(), Vec<String>> {
    let world = world.with_cluster(NODES, TIMING);
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    tokio::time::sleep(SETTLING).await;
    let elected = leader(&world);
    world
        .net
        .set_conditions(NetConditions { latency_ms: Some((195, 205)), ..NetConditions::default() });
    let mut client = Client::new(world.clone(), History::default(), 1);
    for index in 0..NODES {
        tokio::time::sleep(2 * IDLE_TIME).await;
        assert!(client.push_new_group(index, PUSH_MAX).await, "{index}");
        let status = world.replica(index).unwrap().0.status();
        assert!(status.info.healthy && status.info.failure_tolerance == 0, "{status:?}");
        assert!(status.troubles[0].text.contains("--cluster.election-timeout"), "{status:?}");
    }
    assert_eq!(leader(&world), elected);
    if world.has_violations() { Err(world.violations()) } else { Ok(()) }
}

async fn lose_leader(world: World) -> Result<(), Vec<String>> {
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    let far = |latency| {
        world.net.set_conditions(NetConditions {
            latency_ms: Some(latency),
            ..NetConditions::default()
        });
    };
    far(FAR_MS);
    tokio::time::sleep(SETTLING).await;
    until(&world, ELECTION_MAX, "to agree on a leader at high latency", || {
        leader(&world).is_some()
    })
    .await;
    if let Some(leader) = (0..NODES).find(|index| is_leader(&world, *index)) {
        world.crash(leader, CrashKind::Killed);
    }
    until(&world, ELECTION_MAX, "to have another leader", || leader(&world).is_some()).await;
    let mut client = Client::new(world.clone(), History::default(), 1);
    for index in (0..NODES).filter(|index| world.replica(*index).is_some()) {
        if !client.push_new_group(index, PUSH_MAX).await {
            world.add_violation(format!(
                "a push to replica {index} fails although there is a leader"
            ));
        }
    }
    far(NEARER_MS);
    // At the higher latency, the leader may have lost its quorum and paused its heartbeats.
    tokio::time::sleep(SETTLING).await;
    until(&world, ELECTION_MAX, "to agree on a leader", || leader(&world).is_some()).await;
    let elected = leader(&world);
    tokio::time::sleep(IDLE_TIME).await;
    if leader(&world) != elected {
        world.add_violation("the leader changed while nothing happened");
    }
    if world.has_violations() { Err(world.violations()) } else { Ok(()) }
}

/// The leader, if all running replicas agree on it and it is one of them.
fn leader(world: &World) -> Option<u64> {
    let running: Vec<_> = (0..NODES).filter_map(|index| world.replica(index)).collect();
    let views = running.iter().map(|(replica, _)| {
        let running = replica.running().ok()?;
        Some((running.identity.node, running.raft.status().leader?))
    });
    let views: Vec<(u64, u64)> = views.collect::<Option<_>>()?;
    let leaders: BTreeSet<u64> = views.iter().map(|(_, leader)| *leader).collect();
    let leader = leaders.first().copied().filter(|_| leaders.len() == 1)?;
    views.iter().any(|(node, _)| *node == leader).then_some(leader)
}
