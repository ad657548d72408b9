//! Runs the rounds of a drill. Each round applies load, injects a fault, heals it and verifies.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::cluster::POLL_INTERVAL;
use super::error::Error;
use super::fault::{Fault, Target};
use super::inject::Plan;
use super::load::{HELD_BACK, Load};
use super::monitor::{HealthMonitor, Observed};
use super::record::Ledger;
use super::report::must_stop;
use super::round::Round;
use super::runner::Runner;
use super::stats::format_ms;
use super::verify::Verification;
use super::workload::Workload;
use crate::api::cluster::{ClusterInfo, FailoverCause};

impl Runner {
    /// Runs rounds until all are done or one goes wrong. An error means that a round could not run.
    pub(super) async fn run_rounds(&mut self) -> Result<(), Error> {
        let workload = self.set_up().await?;
        let rounds = |fault: &Fault| std::iter::repeat_n(*fault, self.settings.rounds);
        let faults: Vec<Fault> = self.settings.faults.iter().flat_map(rounds).collect();
        let total = faults.len();
        for (number, fault) in (1..).zip(faults) {
            if must_stop(self.settings.thresholds, &self.record) {
                self.record.remarks.push(format!("stopped before round {number} of {total}"));
                break;
            }
            self.progress.print(&format!("round {number} of {total}: {fault}"));
            let round = self.run_round(&workload, fault, number).await?;
            let gap = format_ms(round.gap().length());
            self.progress.print(&format!("  {}; gap {gap}", round.event()));
            self.record.rounds.push(round);
        }
        Ok(())
    }

    async fn wait_until_safe(&self, fault: Fault) -> Result<ClusterInfo, Error> {
        let needs_spare =
            fault.needs_healing() && self.local.is_none() && !self.settings.allow_degraded;
        self.cluster.wait_until_healthy(self.settings.wait, needs_spare).await
    }

    async fn run_round(
        &mut self,
        workload: &Arc<Workload>,
        fault: Fault,
        number: u64,
    ) -> Result<Round, Error> {
        let mut before = self.wait_until_safe(fault).await?;
        let mut observed = Observed::new(self.record.names.clone(), &self.cluster.survey().await);
        let ledger = Arc::new(Ledger::new());
        let load = Arc::new(Load {
            workload: Arc::clone(workload),
            pool: Arc::clone(&self.pool),
            settings: self.settings.load,
            is_balancer: observed.names.iter().map(Option::is_none).collect(),
            ledger: Arc::clone(&ledger),
            stop: CancellationToken::new(),
        });
        let workers = load.start(&self.cluster.endpoints);
        let reporter = self.progress.print_periodically(&ledger);
        sleep(self.settings.duration / 5).await;
        self.check_load(&ledger).await?;
        if self.local.is_none() {
            before = self.wait_until_safe(fault).await?;
        }
        observed.term = before.term;
        self.record.names.clone_from(&observed.names);
        let monitor = HealthMonitor::start(&self.cluster, observed, &ledger).await;
        let wants_leader = self.settings.target == Target::Leader;
        let target = before.voters().find(|it| (it.name == before.leader) == wants_leader);
        let target = target.map_or(&before.leader, |it| &it.name).clone();
        let election_timeout = workload.flags.election_timeout;
        let plan = Plan { fault, number, before, target, election_timeout };
        let mut round = self.run_fault(&plan, &monitor, &ledger).await?;
        round.signals.clone_from(&monitor.observed.borrow().signals);
        sleep(self.settings.duration * 3 / 10).await;
        round.end = ledger.now();
        load.stop.cancel();
        workers.join_all().await;
        drop(reporter);
        round.requests = std::mem::take(&mut ledger.requests.lock());
        if fault == Fault::Manual || fault.has_target() && self.local.is_none() {
            round.estimate_fault_time();
        }
        self.explain(&plan, monitor, &mut round).await;
        round.verification.run(&self.cluster, workload, &self.pool).await;
        Ok(round)
    }

    /// Waits until every endpoint has acknowledged a push. Fails if too many requests fail already.
    async fn check_load(&self, ledger: &Ledger) -> Result<(), Error> {
        let deadline = Instant::now() + self.settings.wait;
        loop {
            let log = ledger.requests.lock().clone();
            let acknowledged = log.pushes.iter().filter(|push| push.is_acknowledged());
            let works = |endpoint| acknowledged.clone().any(|push| push.endpoint == endpoint);
            let failed_scrapes = log.scrapes.iter().filter(|scrape| !scrape.succeeded).count();
            let limit = self.settings.thresholds.failed;
            if limit.is_exceeded(log.pushes.len() - acknowledged.clone().count(), log.pushes.len())
                || limit.is_exceeded(failed_scrapes, log.scrapes.len())
                || Instant::now() > deadline
            {
                let why = log.commonest_error(|_| true).unwrap_or("no response (--wait)");
                return Err(Error::FailsWithoutFault(why.to_owned()));
            }
            if (0..self.cluster.endpoints.len()).all(works) {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Injects the fault, heals it and waits for recovery. Fails only if the first injection fails
    /// without an effect, when there is nothing to report yet; other errors go into the report.
    async fn run_fault(
        &mut self,
        plan: &Plan,
        monitor: &HealthMonitor,
        ledger: &Ledger,
    ) -> Result<Round, Error> {
        let began = ledger.now();
        let result = self.inject(plan, monitor).await;
        let fault_at = match plan.fault {
            Fault::Manual => monitor.observed.borrow().last_healthy,
            Fault::Kill | Fault::Stop if self.local.is_none() => ledger.now(),
            _ => began,
        };
        let had_effect = plan.fault == Fault::Command && monitor.observed.borrow().has_changed;
        let result = match result {
            Ok(()) => self.hold(plan, monitor).await,
            Err(err) if plan.number == 1 && !had_effect => return Err(err),
            Err(err) => Err(err),
        };
        let progress = self.progress;
        let print = |err: &String| progress.print(&format!("  {err}"));
        let report =
            |result: Result<(), Error>| result.err().map(|it| it.to_string()).inspect(print);
        let healed_at = match (plan.fault, &self.local) {
            (Fault::Kill, None) => None,
            (Fault::Stop, None) => Some(ledger.now().min(fault_at + self.length(plan))),
            (fault, _) => fault.needs_healing().then(|| ledger.now()),
        };
        // Heal even if injection failed: the fault may be partly applied.
        let errors = [report(result), report(self.heal(plan).await)];
        let after = self.cluster.wait_until_healthy(self.settings.wait, false).await;
        let new_leader = after.as_ref().map_or("-", |cluster| &cluster.leader).to_owned();
        let recovery_error = after.err().map(|err| err.to_string());
        Ok(Round {
            fault: plan.fault,
            number: plan.number,
            leaders: [plan.before.leader.clone(), new_leader],
            endpoints: self.cluster.endpoints.len(),
            fault_at,
            healed_at,
            recovered_at: ledger.now(),
            fault_errors: errors.into_iter().flatten().collect(),
            verification: Verification { recovery_error, ..Verification::default() },
            ..Round::default()
        })
    }

    /// Records what really happened, and whether that is what a built-in fault should cause.
    async fn explain(&mut self, plan: &Plan, monitor: HealthMonitor, round: &mut Round) {
        let mut observed = monitor.observed.send_replace(Observed::default());
        for (endpoint, info) in self.cluster.survey().await {
            observed.learn(endpoint, &info);
        }
        (round.had_election, round.cause) = (observed.had_election, observed.cause);
        let was_injected = round.fault_errors.is_empty();
        if plan.fault.is_external() {
            round.replicas_down = observed.down;
        } else if plan.fault.has_target() && (was_injected || observed.down.contains(&plan.target))
        {
            round.replicas_down.insert(plan.target.clone());
        }
        for name in observed.restarted {
            let is_unplanned = round.replicas_down.insert(name.clone());
            round.fault_errors.extend(is_unplanned.then(|| format!("{name} restarted by itself")));
        }
        let is_handover = round.cause.map(|cause| cause == FailoverCause::Handover);
        if let Some(expected) = plan.expects_handover().filter(|_| was_injected)
            && (!round.had_election || is_handover == Some(!expected))
        {
            let why =
                format!("--fault {} was not tested: the result was {}", plan.fault, round.event());
            round.fault_errors.push(why);
        }
        self.record.names = observed.names;
        let is_down = |at: &usize| round.replicas_down.contains(self.record.name(*at));
        round.down = (0..round.endpoints).filter(|_| round.endpoints > 1).filter(is_down).collect();
        let is_balancer = |at: &usize| self.record.names.get(*at) == Some(&None);
        round.balancers = (0..round.endpoints).filter(is_balancer).collect();
        let names: BTreeSet<_> = round.down.iter().map(|at| self.record.name(*at)).collect();
        if round.down.len() > names.len() {
            let why = "two endpoints reach only the failed replica: a balancer did not fail over";
            round.fault_errors.push(why.to_owned());
        }
        if round.requests.reasons.keys().any(|(_, reason)| reason == HELD_BACK) {
            let why = "skipped pushes can lengthen the gap; see --rate, --timeout and --clients";
            self.record.remarks.push(format!("round {}: {why}", round.number));
        }
    }
}
