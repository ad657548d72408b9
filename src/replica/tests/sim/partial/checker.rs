//! The checkers of availability and truth. They know the injected fault, and trust no replica's view.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::case::{Case, Kind, MTU, Target, leader, term};
use crate::group::change::Change;
use crate::group::{GroupingKey, Outcome};
use crate::quorum::Fault;
use crate::replica::status::ClusterStatus;
use crate::replica::tests::sim::clients::{Client, History, is_ready};
use crate::replica::tests::sim::run_log::log_event;
use crate::replica::tests::sim::world::World;
use crate::replica::tests::{id, push};
use crate::storage::power::CrashKind;
use crate::telemetry::HealthIssue;

/// The limit of both invariants, and the default request timeout.
pub(super) const WITHIN: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Checker {
    pub(super) world: World,
    pub(super) history: History,
    pub(super) case: Case,
    /// The replicas that have the fault.
    pub(super) hit: Vec<usize>,
}

impl Checker {
    fn running(&self) -> impl Iterator<Item = usize> {
        (0..self.case.size).filter(|index| self.world.replica(*index).is_some())
    }

    fn must_serve(&self, index: usize) -> bool {
        !self.hit.contains(&index) || self.case.keeps_serving()
    }

    fn status(&self, index: usize) -> ClusterStatus {
        self.world.replica(index).unwrap().0.status()
    }

    pub(super) fn newest_term(&self) -> Option<u64> {
        self.running().filter_map(|index| term(&self.world, index)).max()
    }

    /// Checks that a large push and a scrape succeed in time at each replica that must serve.
    pub(super) async fn check_availability(&self, after: &str) {
        let start = Instant::now();
        let check = async |at: usize, is_write: bool| {
            let client = Client::new(self.world.clone(), self.history.clone(), 0);
            let (request, mut outcome) = (id(self.world.tick()), None);
            while let Some(left) = WITHIN.checked_sub(start.elapsed()) {
                let is_served = if is_write {
                    outcome = client.push(at, request, self.change(), left).await;
                    outcome == Some(Ok(Outcome::Applied))
                } else {
                    client.read(at, left).await
                };
                if is_served && start.elapsed() <= WITHIN {
                    return;
                }
                sleep(RETRY_PAUSE).await;
            }
            let what =
                outcome.map_or_else(|| "scrape".to_owned(), |last| format!("write ({last:?})"));
            self.world.add_violation(format!(
                "availability: replica {at} served no {what} within {WITHIN:?} after {after}"
            ));
        };
        let serving = self.running().filter(|index| self.must_serve(*index));
        join_all(serving.flat_map(|at| [check(at, true), check(at, false)])).await;
        log_event(format!("requests took {:?} after {after}", start.elapsed()));
    }

    fn change(&self) -> Change {
        if self.case.allows_only_deletes() {
            Change::Delete { key: GroupingKey::new([("job".to_owned(), "hot0".to_owned())]) }
        } else {
            push(&"x".repeat(MTU), 1.0)
        }
    }

    /// Checks that exactly the replicas that cannot work are unready, and are named with their cause.
    pub(super) fn check_signals(&self) {
        let (world, leader) = (&self.world, leader(&self.world));
        let violation = |what: String| world.add_violation(format!("truth: {what}"));
        // If all links stall, no replica would be a better leader, and a leader has no link to itself.
        let is_exempt = |index| {
            (self.case.kind, self.case.target, leader)
                == (Kind::StalledLink, Target::All, Some(index))
        };
        for index in self.running().filter(|index| !is_exempt(*index)) {
            let (replica, _) = world.replica(index).unwrap();
            if is_ready(&replica) != self.must_serve(index) {
                violation(format!(
                    "replica {index} has the wrong readiness: {:?}",
                    replica.health()
                ));
            }
            let cause = self.case.cause().filter(|_| self.hit.contains(&index));
            for at in self
                .running()
                .filter(|at| *at == index || Some(*at) == leader || self.must_serve(*at))
            {
                let ClusterStatus { members, troubles, .. } = self.status(at);
                let shown = members[index].fault.map(Fault::name);
                if shown != cause || cause.is_some() && troubles.is_empty() {
                    violation(format!(
                        "replica {at} shows {index} with the cause {shown:?}, not {cause:?}: {troubles:?}"
                    ));
                }
            }
            let has_link_down = replica.gauges().health_issues.contains(&HealthIssue::LinkDown);
            if self.case.target == Target::TwoFollowers && !has_link_down {
                violation(format!("replica {index} does not report the stalled link"));
            }
        }
    }

    /// Stops as many working replicas as any status tolerates, and requires a working cluster.
    pub(super) async fn check_tolerance(&self) {
        let world = &self.world;
        let tolerance = self.running().map(|at| self.status(at).info.failure_tolerance).max();
        let Some(tolerance @ 1..) = tolerance else { return };
        for _ in 0..tolerance {
            // The loss of a replica without the fault does the most harm.
            let leader = leader(world).filter(|_| world.random.permille(500));
            let rank =
                |at: &usize| (self.hit.contains(at), Some(*at) != leader, world.random.below(100));
            world.crash(self.running().min_by_key(rank).unwrap(), CrashKind::Killed);
        }
        if !self.running().any(|index| self.must_serve(index)) {
            world.add_violation("truth: a cluster that cannot work shows a failure tolerance");
        }
        self.check_availability(&format!("the {tolerance} stops that a status tolerated")).await;
    }
}
