//! Runs the rounds of a drill. Each round applies load, injects a fault, heals it and verifies.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::client::{JOB, parse_group_values};
use super::cluster::{
    Comparison, HealthyCluster, compare_digests, compare_scrapes, max_staleness, scrape_all,
    wait_for_new_leader, wait_until_healthy,
};
use super::command::FaultCommands;
use super::error::Error;
use super::fault::Fault;
use super::health::SignalEvent;
use super::load::Load;
use super::local::LocalCluster;
use super::monitor::HealthMonitor;
use super::progress::Progress;
use super::record::{ExpectedState, Ledger, Outcome, RequestLog, value};
use super::runner::{RoundContext, Runner, delete_run};
use super::settings::Settings;
use super::stats::{Gap, longest_gap, ms};

/// The record of one round. Times are relative to its start.
#[derive(Debug, Clone)]
pub(super) struct Round {
    pub(super) fault: Fault,
    /// Counted from 1, across all faults.
    pub(super) number: u64,
    /// The leader before and after the fault.
    pub(super) leaders: [String; 2],
    /// The number of endpoints.
    pub(super) endpoints: usize,
    /// Indexes of the endpoints whose replicas were down.
    pub(super) down: Vec<usize>,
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
    /// Whether this endpoint counts as a survivor: its replica stayed up during the round.
    pub(super) fn is_survivor(&self, endpoint: usize) -> bool {
        // If all replicas were down, every endpoint is evaluated.
        self.down.len() >= self.endpoints || !self.down.contains(&endpoint)
    }

    /// The longest interval in which no survivor acknowledged a push.
    pub(super) fn gap(&self) -> Gap {
        self.gap_among(|endpoint| self.is_survivor(endpoint))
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

/// The result of verifying the cluster after a round.
#[derive(Debug, Clone, Default)]
pub(super) struct Verification {
    /// Why the cluster did not become healthy again.
    pub(super) recovery_error: Option<String>,
    /// Acknowledged pushes, of this or an earlier round, that at least one endpoint lacks.
    pub(super) missing: usize,
    /// Missing pushes per endpoint; `None` if the endpoint could not be scraped.
    pub(super) missing_at: Vec<Option<usize>>,
    /// Pushes that were rejected but applied anyway.
    pub(super) rejected_but_stored: usize,
    /// Errors of the endpoints that could not be scraped.
    pub(super) scrape_errors: Vec<String>,
    pub(super) digests: Comparison,
    /// The log index at which the digests were compared.
    pub(super) index: u64,
    /// Whether the scrapes of all endpoints were byte-identical.
    pub(super) bytes: Comparison,
}

/// Everything recorded during a drill; the input of the report.
#[derive(Debug, Default)]
pub(super) struct DrillRecord {
    pub(super) run: String,
    pub(super) endpoints: Vec<String>,
    /// The cluster when the drill started.
    pub(super) cluster: HealthyCluster,
    /// Whether anything was pushed, so that there may be groups to delete.
    pub(super) pushed: bool,
    pub(super) rounds: Vec<Round>,
    /// Errors outside any round, such as an interrupt or a failed cleanup. They fail the drill.
    pub(super) errors: Vec<String>,
    /// Faults that this machine does not support, with the reason.
    pub(super) skipped: Vec<(Fault, String)>,
    /// Notes for the report that do not affect the verdict.
    pub(super) remarks: Vec<String>,
}

/// Runs all rounds. Updates `record` as it proceeds, so an interrupted drill keeps its finished
/// rounds. An error means that the drill could not be run. Returns the cluster of `--local`.
pub(super) async fn run(
    settings: &Settings,
    commands: &FaultCommands,
    record: &mut DrillRecord,
) -> Result<Option<LocalCluster>, Error> {
    let mut runner = Runner {
        settings: settings.clone(),
        endpoints: settings.endpoints.clone(),
        local: None,
        run: record.run.clone(),
        progress: Progress { quiet: settings.quiet },
        commands: commands.clone(),
    };
    if let Some(replicas) = settings.local {
        runner.start_local(replicas, record)?;
    }
    record.cluster = runner.wait_for_startup().await?;
    // Check before pushing that `/metrics` works: the cleanup needs it to find the groups.
    delete_run(&runner.endpoints, &runner.run, settings.load.timeout, Duration::ZERO).await?;
    record.endpoints = runner.endpoints.iter().map(|endpoint| endpoint.url.clone()).collect();
    runner.run_rounds(record).await?;
    // Retry a heal command that failed earlier.
    record.errors.extend(commands.heal().await.err().map(|err| err.to_string()));
    runner.clean_up(record).await;
    Ok(runner.local)
}

impl Runner {
    /// Starts the cluster of `--local`. Skips the faults that this machine does not support.
    fn start_local(&mut self, replicas: usize, record: &mut DrillRecord) -> Result<(), Error> {
        self.settings.faults.retain(|&fault| {
            let Err(why) = LocalCluster::check_supported(fault) else { return true };
            self.progress.print(&format!("SKIPPED: {fault}: {why}"));
            record.skipped.push((fault, why.to_string()));
            false
        });
        if self.settings.faults.is_empty() {
            let reasons = record.skipped.iter().map(|(fault, why)| format!("{fault}: {why}"));
            return Err(Error::NoSupportedFault(reasons.collect()));
        }
        self.progress.print(&format!("starting {replicas} replicas"));
        let local = block_in_place(|| LocalCluster::start(replicas, &self.settings, &self.run))?;
        self.endpoints = local.endpoints()?;
        self.local = Some(local);
        Ok(())
    }

    /// Waits until the cluster is healthy for the first time. Fails early if a local replica exits.
    async fn wait_for_startup(&mut self) -> Result<HealthyCluster, Error> {
        let deadline = Instant::now() + self.settings.wait;
        loop {
            let why = match wait_until_healthy(&self.endpoints, PROCESS_POLL_INTERVAL).await {
                Ok(cluster) => return Ok(cluster),
                Err(why) => why,
            };
            if let Some(died) = self.local.as_mut().and_then(LocalCluster::find_exited) {
                return Err(died);
            }
            if Instant::now() > deadline {
                return Err(Error::StartupTimeout { wait: self.settings.wait, source: why.into() });
            }
        }
    }

    /// Runs rounds until all are done or one goes wrong. An error means that the first could not run.
    async fn run_rounds(&mut self, record: &mut DrillRecord) -> Result<(), Error> {
        let mut expected = ExpectedState::default();
        let limit = max_staleness(&self.endpoints, self.settings.load.timeout).await;
        record.remarks.extend(limit.map(|limit| {
            format!(
                "--read.consistency=stale: scrapes under load may lack the pushes of the last \
                 {limit:?} (--read.max-staleness); the check after each round is linearizable"
            )
        }));
        let rounds = |fault: &Fault| std::iter::repeat_n(*fault, self.settings.rounds);
        let faults: Vec<Fault> = self.settings.faults.iter().flat_map(rounds).collect();
        let total = faults.len();
        for (number, fault) in (1..).zip(faults) {
            self.progress.print(&format!("round {number} of {total}: {fault}"));
            let before = match wait_until_healthy(&self.endpoints, self.settings.wait).await {
                Ok(before) => before,
                Err(why) if number == 1 => return Err(why),
                Err(why) => {
                    self.progress.print(&format!("skipping the remaining rounds: {why}"));
                    record.errors.push(format!("round {number}: {why}"));
                    return Ok(());
                }
            };
            record.pushed = true;
            let victim = self.victim(fault, &before);
            let context = RoundContext { fault, round: number, before: &before, victim };
            let round = self.run_round(&context, limit, &mut expected).await?;
            let gap = ms(round.gap().length());
            let signal = record.first_signal(&round);
            self.progress.print(&format!("  gap {gap:.0} ms; first health signal: {signal}"));
            let recovery_error = round.verification.recovery_error.as_ref();
            let stop_reason = round.fault_errors.first().or(recovery_error).cloned();
            record.rounds.push(round);
            if let Some(why) = stop_reason {
                self.progress.print(&format!("skipping the remaining rounds: {why}"));
                return Ok(());
            }
        }
        Ok(())
    }

    async fn run_round(
        &mut self,
        context: &RoundContext<'_>,
        max_staleness: Option<Duration>,
        expected: &mut ExpectedState,
    ) -> Result<Round, Error> {
        let ledger = Arc::new(Ledger::new(context.round, expected.retired.clone()));
        let load = Arc::new(Load {
            run: self.run.clone(),
            settings: self.settings.load,
            max_staleness: max_staleness.unwrap_or_default(),
            ledger: Arc::clone(&ledger),
            stop: CancellationToken::new(),
        });
        let workers = load.start(&self.endpoints);
        let reporter = self.progress.print_periodically(&ledger);
        sleep(self.settings.duration / 5).await;
        self.wait_for_first_acks(&ledger).await;
        let outcome = self.run_fault(context, &ledger).await;
        if outcome.is_ok() {
            sleep(self.settings.duration * 3 / 10).await;
        }
        let end = ledger.now();
        load.stop.cancel();
        workers.join_all().await;
        drop(reporter);
        let mut round = outcome?;
        round.end = end;
        round.requests = ledger.finish();
        if round.fault == Fault::Manual {
            round.estimate_fault_time();
        }
        expected.add(round.number, &round.requests);
        round.verification = self.verify(&round, expected).await;
        Ok(round)
    }

    /// Waits until every endpoint has acknowledged a push; an earlier fault would prove nothing.
    async fn wait_for_first_acks(&self, ledger: &Ledger) {
        let deadline = Instant::now() + self.settings.wait;
        while !ledger.has_ack_from_each(self.endpoints.len()) && Instant::now() < deadline {
            sleep(ACK_POLL_INTERVAL).await;
        }
    }

    /// Injects the fault, heals it and waits for recovery. Fails only if injection fails in the
    /// first round, when there is nothing to report yet; later errors go into the report.
    async fn run_fault(
        &mut self,
        context: &RoundContext<'_>,
        ledger: &Arc<Ledger>,
    ) -> Result<Round, Error> {
        let monitor = HealthMonitor::start(&self.endpoints, context.before, ledger).await;
        let before = ledger.now();
        let mut result = self.inject(context, &monitor).await;
        let last_healthy = monitor.observed.borrow().last_healthy;
        let fault_at = if context.fault == Fault::Manual { last_healthy } else { before };
        let is_fatal = result.is_err() && context.round == 1;
        if result.is_ok() {
            result = self.hold_fault(context).await;
        }
        let progress = self.progress;
        let print = |err: &Error| progress.print(&format!("  {err}"));
        let mut errors: Vec<Error> = result.inspect_err(print).err().into_iter().collect();
        let healed_at = context.fault.needs_healing().then(|| ledger.now());
        // Heal even if injection failed: the fault may be partly applied.
        errors.extend(self.heal(context).await.inspect_err(print).err());
        if is_fatal {
            return Err(errors.remove(0));
        }
        let after = wait_until_healthy(&self.endpoints, self.settings.wait).await;
        let recovered_at = ledger.now();
        let observed = monitor.observed.borrow();
        let down = match context.victim {
            Some(victim) => vec![victim],
            None if context.fault.is_external() => observed.down.iter().copied().collect(),
            None => Vec::new(),
        };
        let new_leader = after.as_ref().map_or("-", |cluster| &cluster.leader).to_owned();
        let recovery_error = after.err().map(|err| err.to_string());
        Ok(Round {
            fault: context.fault,
            number: context.round,
            leaders: [context.before.leader.clone(), new_leader],
            endpoints: self.endpoints.len(),
            down,
            fault_at,
            healed_at,
            recovered_at,
            end: recovered_at,
            fault_errors: errors.iter().map(Error::to_string).collect(),
            signals: observed.signals.clone(),
            requests: RequestLog::default(),
            verification: Verification { recovery_error, ..Verification::default() },
        })
    }

    /// Keeps the fault active for its share of `--duration`. If it hit the leader, also waits for a
    /// new one: an old leader that returned earlier could be re-elected, which tests no failover.
    async fn hold_fault(&self, context: &RoundContext<'_>) -> Result<(), Error> {
        if !context.fault.needs_healing() {
            sleep(self.settings.duration / 5).await;
            return Ok(());
        }
        sleep(self.settings.duration / 2).await;
        let leader = &context.before.leader;
        let leads = |victim: &usize| context.before.names.get(*victim) == Some(leader);
        match context.victim.filter(leads) {
            Some(victim) => {
                wait_for_new_leader(&self.endpoints, victim, leader, self.settings.wait).await
            }
            None => Ok(()),
        }
    }

    /// Compares the replicas, and checks that every endpoint has all acknowledged pushes.
    async fn verify(&self, round: &Round, expected: &mut ExpectedState) -> Verification {
        let (digests, index) = compare_digests(&self.endpoints).await;
        let deadline = Instant::now() + self.settings.wait.min(Duration::from_secs(20));
        let timeout = self.settings.load.timeout;
        let (scrapes, bytes) = loop {
            let scrapes = scrape_all(&self.endpoints, timeout).await;
            match compare_scrapes(&scrapes) {
                Comparison::Unknown(_) if self.endpoints.len() > 1 && Instant::now() < deadline => {
                }
                bytes => break (scrapes, bytes),
            }
        };
        let mut check = Verification { digests, index, bytes, ..round.verification.clone() };
        let mut missing = BTreeSet::new();
        let mut rejected_but_stored = BTreeSet::new();
        for scrape in &scrapes {
            let response = match scrape {
                Ok(response) => response,
                Err(why) => {
                    check.scrape_errors.push(why.to_string());
                    check.missing_at.push(None);
                    continue;
                }
            };
            let values = parse_group_values(&response.body, &self.run);
            let missing_here = expected.missing_in(&values);
            check.missing_at.push(Some(missing_here.len()));
            missing.extend(missing_here);
            let is_stored = |group: &u64| values.get(group) == Some(&value(round.number, *group));
            rejected_but_stored
                .extend(round.requests.groups_with(Outcome::Failed).filter(is_stored));
        }
        // Do not count a missing push again in later rounds.
        expected.stored.retain(|group, _| !missing.contains(group));
        check.missing = missing.len();
        check.rejected_but_stored = rejected_but_stored.len();
        check
    }

    /// Deletes the drill's groups from a live cluster.
    pub(super) async fn clean_up(&self, record: &mut DrillRecord) {
        if self.local.is_some() {
            return;
        }
        let mut pushes = record.rounds.iter().flat_map(|round| &round.requests.pushes);
        if pushes.any(|push| push.outcome == Outcome::Unknown) {
            self.progress.print("waiting for timed-out pushes to settle before the cleanup");
            sleep(LATE_PUSH_WINDOW).await;
        }
        let timeout = self.settings.load.timeout;
        let wait = self.settings.wait;
        match delete_run(&self.endpoints, &self.run, timeout, wait).await {
            Ok(removed) => self.progress.print(&format!("deleted {removed} groups")),
            Err(why) => {
                let run = &self.run;
                let why = format!("cannot delete the groups of job {JOB}, run {run}: {why}");
                record.errors.push(why);
            }
        }
    }
}

/// How often to check whether every endpoint has acknowledged a push.
const ACK_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How often to check whether a local replica has exited during startup.
const PROCESS_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A timed-out push may still be applied for this long (see `--limits.request-timeout`).
const LATE_PUSH_WINDOW: Duration = Duration::from_secs(11);
