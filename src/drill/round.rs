//! What a drill has recorded: the input of the verdict and the reports. No I/O.

use std::collections::BTreeSet;
use std::time::Duration;

use super::fault::Fault;
use super::health::SignalEvent;
use super::record::RequestLog;
use super::stats::{Gap, longest_gap};
use super::verify::Verification;
use crate::api::cluster::{ClusterInfo, FailoverCause};

/// The record of one round. Times are relative to its start.
#[derive(Debug, Clone, Default)]
pub(super) struct Round {
    pub(super) fault: Fault,
    /// Counted from 1, across all faults.
    pub(super) number: u64,
    /// The leader before and after the fault.
    pub(super) leaders: [String; 2],
    /// Whether a leader was elected, and why, if a replica knows.
    pub(super) had_election: bool,
    pub(super) cause: Option<FailoverCause>,
    pub(super) replicas_down: BTreeSet<String>,
    /// The number of endpoints.
    pub(super) endpoints: usize,
    /// Indexes of the endpoints whose replicas were down.
    pub(super) down: Vec<usize>,
    /// Those of load balancers. Their clients cannot use another endpoint, so each is also judged alone.
    pub(super) balancers: Vec<usize>,
    pub(super) fault_at: Duration,
    pub(super) healed_at: Option<Duration>,
    /// When the cluster was healthy again, or the wait for that timed out.
    pub(super) recovered_at: Duration,
    pub(super) end: Duration,
    /// Errors in injecting or healing the fault.
    pub(super) fault_errors: Vec<String>,
    /// The health signals that fired, in chronological order.
    pub(super) signals: Vec<SignalEvent>,
    pub(super) requests: RequestLog,
    pub(super) verification: Verification,
}

impl Round {
    /// What really happened.
    pub(super) fn event(&self) -> &'static str {
        let unexplained = if self.had_election { "election" } else { "no failover" };
        self.cause.map_or(unexplained, FailoverCause::text)
    }

    /// The error to show: that of the survivors, which count for the verdict.
    pub(super) fn commonest_error(&self) -> Option<&str> {
        self.requests.commonest_error(|endpoint| self.is_survivor(endpoint))
    }

    /// The time from the first to the last push that failed at a balancer, or else at a survivor, how many
    /// failed, and how many began in that time.
    pub(super) fn failure_window(&self) -> Option<(Duration, usize, usize)> {
        let at_balancers = self.failures_among(&|endpoint| self.balancers.contains(&endpoint));
        at_balancers.or_else(|| self.failures_among(&|endpoint| self.is_survivor(endpoint)))
    }

    fn failures_among(&self, include: &dyn Fn(usize) -> bool) -> Option<(Duration, usize, usize)> {
        let pushes = self.requests.pushes.iter().filter(|push| include(push.endpoint));
        let failed = pushes.clone().filter(|push| !push.is_acknowledged()).map(|push| push.due);
        let (from, to) = (failed.clone().min()?, failed.clone().max()?);
        let tried = pushes.filter(|push| (from..=to).contains(&push.due)).count();
        Some((to.saturating_sub(from), failed.count(), tried))
    }

    /// Whether this endpoint counts as a survivor: its replica stayed up during the round.
    pub(super) fn is_survivor(&self, endpoint: usize) -> bool {
        // If all replicas were down, every endpoint is evaluated.
        self.down.len() >= self.endpoints || !self.down.contains(&endpoint)
    }

    /// The longest interval in which a balancer, or all survivors, acknowledged no push.
    pub(super) fn gap(&self) -> Gap {
        let pooled = self.gap_among(|endpoint| self.is_survivor(endpoint));
        let at_balancers = self.balancers.iter().map(|endpoint| self.gap_at(*endpoint));
        at_balancers.chain([pooled]).max_by_key(|gap| gap.length()).unwrap_or(pooled)
    }

    /// The longest interval in which this endpoint acknowledged no push.
    pub(super) fn gap_at(&self, endpoint: usize) -> Gap {
        self.gap_among(|other| other == endpoint)
    }

    fn gap_among(&self, include: impl Fn(usize) -> bool) -> Gap {
        let pushes = self.requests.pushes.iter().filter(|push| include(push.endpoint));
        let successes = pushes.filter(|push| push.is_acknowledged()).map(|push| push.ended);
        longest_gap(successes, self.fault_at, self.end)
    }

    /// The health signals that fired after the fault, each with its delay since the fault.
    pub(super) fn signals_after_fault(&self) -> impl Iterator<Item = (Duration, &SignalEvent)> {
        self.signals.iter().filter_map(|event| Some((event.at.checked_sub(self.fault_at)?, event)))
    }

    /// Refines `fault_at` for a manual fault, where only the last healthy probe is known. The fault
    /// is taken to begin with the longest gap at any endpoint.
    pub(super) fn estimate_fault_time(&mut self) {
        let gaps = (0..self.endpoints).map(|endpoint| self.gap_at(endpoint));
        let start = gaps.max_by_key(|gap| gap.length()).map(|gap| gap.from);
        // A gap that began after the first health signal has another cause.
        let in_time = |start: &Duration| {
            self.signals_after_fault().next().is_none_or(|(_, event)| *start <= event.at)
        };
        self.fault_at = start.filter(in_time).unwrap_or(self.fault_at);
    }
}

/// Everything recorded during a drill; the input of the report.
#[derive(Debug, Default)]
pub(super) struct DrillRecord {
    pub(super) run: String,
    pub(super) endpoints: Vec<String>,
    /// The cluster when the drill started.
    pub(super) cluster: ClusterInfo,
    /// The replica at each endpoint; `None` if several have responded there.
    pub(super) names: Vec<Option<String>>,
    pub(super) rounds: Vec<Round>,
    /// Errors outside any round, such as an interrupt or a failed cleanup. They fail the drill.
    pub(super) errors: Vec<String>,
    /// Faults that this machine does not support, with the reason.
    pub(super) skipped: Vec<(Fault, String)>,
    /// Notes for the report that do not affect the verdict.
    pub(super) remarks: Vec<String>,
}

impl DrillRecord {
    /// The replica at an endpoint.
    pub(super) fn name(&self, endpoint: usize) -> &str {
        self.names.get(endpoint).and_then(Option::as_deref).unwrap_or("load balancer")
    }
}
