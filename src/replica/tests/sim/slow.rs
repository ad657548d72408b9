//! Commits that make progress, but take longer than the clients' timeout.

use std::time::Duration;

use super::clients::{Client, History};
use super::world::{NODES, World};
use super::{FORMING, HEALING, is_healthy, simulated, until};
use crate::telemetry::HealthIssue;

const STALL: Duration = Duration::from_millis(800);
const REQUEST_TIMEOUT: Duration = Duration::from_millis(500);
const REPORTED_WITHIN: Duration = Duration::from_secs(8);

#[test]
fn every_replica_reports_slow_commits_while_they_last() {
    if let Err(failure) = simulated(1, slow_disks) {
        panic!("{}", failure.report());
    }
}

async fn slow_disks(world: World) -> Result<(), Vec<String>> {
    (0..NODES).for_each(|index| world.start(index));
    until(&world, FORMING, "to form a cluster", || is_healthy(&world)).await;
    let mut client = Client::new(world.clone(), History::default(), 1);
    let pushing = tokio::spawn(async move {
        loop {
            client.push_new_group(0, REQUEST_TIMEOUT).await;
            tokio::time::sleep(REQUEST_TIMEOUT / 5).await;
        }
    });
    let all_report = |wanted: &[HealthIssue]| {
        (0..NODES).all(|index| world.replica(index).unwrap().0.gauges().health_issues == wanted)
    };
    (0..NODES).for_each(|index| world.nodes()[index].device.stall(STALL));
    until(&world, REPORTED_WITHIN, "to report slow commits", || all_report(&[HealthIssue::Slow]))
        .await;
    world.clear_faults();
    until(&world, HEALING, "to clear the report", || all_report(&[])).await;
    pushing.abort();
    if world.has_violations() { Err(world.violations()) } else { Ok(()) }
}
