//! Runs the rounds of a drill. Each round applies load, injects a fault, heals it and verifies.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::client::shown;
use super::cluster::{
    Same, Whole, same_bytes, same_digest, scrape_all, until_succeeded, until_whole,
};
use super::command::Commands;
use super::fault::Fault;
use super::figures::{Gap, longest_gap, ms};
use super::load::Load;
use super::local::Local;
use super::progress::Progress;
use super::record::{Account, Ledger, Left, Outcome, value};
use super::settings::Settings;
use super::signs::Told;
use super::stage::{Scene, Stage, sweep};
use super::watch::Watch;

/// The record of one round. Times are relative to its start.
#[derive(Debug, Clone)]
pub(super) struct Round {
    pub(super) fault: Fault,
    /// Counted from 1, across all faults.
    pub(super) number: usize,
    /// The leader before and after the fault.
    pub(super) leaders: [String; 2],
    /// The number of endpoints.
    pub(super) endpoints: usize,
    /// Indexes of the endpoints whose replicas were down.
    pub(super) away: Vec<usize>,
    pub(super) fault_at: Duration,
    pub(super) healed_at: Option<Duration>,
    /// When the cluster was healthy again, or the wait for that timed out.
    pub(super) whole_at: Duration,
    pub(super) end: Duration,
    /// Errors in injecting or healing the fault.
    pub(super) troubles: Vec<String>,
    /// The health signals that fired, in chronological order.
    pub(super) signs: Vec<Told>,
    pub(super) account: Account,
    pub(super) check: Check,
}

impl Round {
    /// Whether this endpoint counts as a survivor: its replica stayed up during the round.
    pub(super) fn survives(&self, endpoint: usize) -> bool {
        // If all replicas were down, every endpoint is evaluated.
        self.away.len() >= self.endpoints || !self.away.contains(&endpoint)
    }

    /// The longest interval in which no survivor acknowledged a push.
    pub(super) fn gap(&self) -> Gap {
        let at_survivors = self.account.pushes.iter().filter(|push| self.survives(push.endpoint));
        let successes = at_survivors.filter(|push| push.acknowledged()).map(|push| push.ended);
        longest_gap(successes, self.fault_at, self.end)
    }

    /// The longest interval in which this endpoint acknowledged no push.
    pub(super) fn gap_at(&self, endpoint: usize) -> Gap {
        let at_endpoint = self.account.pushes.iter().filter(|push| push.endpoint == endpoint);
        let successes = at_endpoint.filter(|push| push.acknowledged()).map(|push| push.ended);
        longest_gap(successes, self.fault_at, self.end)
    }

    /// The health signals that fired after the fault, each with its delay since the fault.
    pub(super) fn signs(&self) -> impl Iterator<Item = (Duration, &Told)> {
        self.signs.iter().filter_map(|event| Some((event.at.checked_sub(self.fault_at)?, event)))
    }

    /// Refines `fault_at` for a manual fault, where only the last healthy probe is known. The fault
    /// is taken to begin with the longest gap at any endpoint.
    pub(super) fn date_fault(&mut self) {
        let gaps = (0..self.endpoints).map(|endpoint| self.gap_at(endpoint));
        let start = gaps.max_by_key(|gap| gap.length()).map(|gap| gap.from);
        // A gap that began after the first health signal has another cause.
        let in_time =
            |start: &Duration| self.signs().next().is_none_or(|(_, event)| *start <= event.at);
        self.fault_at = start.filter(in_time).unwrap_or(self.fault_at);
    }

    /// The error, if any, that prevents further rounds.
    fn stop_reason(&self) -> Option<&String> {
        self.troubles.first().or(self.check.not_whole.as_ref())
    }
}

/// The result of verifying the cluster after a round.
#[derive(Debug, Clone)]
pub(super) struct Check {
    /// Why the cluster did not become healthy again.
    pub(super) not_whole: Option<String>,
    /// Acknowledged pushes, of this or an earlier round, that at least one endpoint lacks.
    pub(super) missing: usize,
    /// Missing pushes per endpoint; `None` if the endpoint could not be scraped.
    pub(super) missing_at: Vec<Option<usize>>,
    /// Pushes that were rejected but applied anyway.
    pub(super) refused_but_stored: usize,
    /// Errors of the endpoints that could not be scraped.
    pub(super) unread: Vec<String>,
    pub(super) digests: Same,
    pub(super) index: u64,
    pub(super) bytes: Same,
}

/// Everything recorded during a drill; the input of the report.
#[derive(Debug, Default)]
pub(super) struct Course {
    pub(super) run: String,
    pub(super) endpoints: Vec<String>,
    /// The name of the replica behind each endpoint when the drill started.
    pub(super) names: Vec<String>,
    pub(super) cluster_id: String,
    pub(super) version: String,
    /// Whether anything was pushed, so that there may be groups to delete.
    pub(super) pushed: bool,
    pub(super) rounds: Vec<Round>,
    /// Errors outside any round, such as an interrupt or a failed cleanup. They fail the drill.
    pub(super) cut_short: Vec<String>,
    /// Faults that this machine does not support, with the reason.
    pub(super) skipped: Vec<(Fault, String)>,
    /// Notes for the report that do not affect the verdict.
    pub(super) remarks: Vec<String>,
}

/// Runs all rounds. Updates `record` as it proceeds, so an interrupted drill keeps its finished
/// rounds. An error means that the drill could not be run.
pub(super) async fn run(
    settings: &Settings,
    run: &str,
    commands: &Commands,
    record: &mut Course,
    passed: impl Fn(&Course) -> bool,
) -> Result<(), String> {
    let progress = Progress { quiet: settings.quiet };
    let mut settings = settings.clone();
    let mut skipped = Vec::new();
    let mut local = None;
    let mut endpoints = settings.endpoints.clone();
    if let Some(replicas) = settings.local {
        let possible;
        (possible, skipped) = Local::possible(&settings.faults);
        for (fault, why) in &skipped {
            progress.say(&format!("SKIPPED: {}: {why}", fault.name()));
        }
        if possible.is_empty() {
            let why = skipped.iter().map(|(fault, why)| format!("{}: {why}", fault.name()));
            return Err(format!(
                "this machine supports none of the requested faults: {}",
                why.collect::<Vec<_>>().join("; ")
            ));
        }
        settings.faults = possible;
        progress.say(&format!("starting {replicas} replicas"));
        let started = tokio::task::block_in_place(|| Local::start(replicas, &settings, run))?;
        endpoints = started.endpoints()?;
        local = Some(started);
    }
    let (run_name, commands) = (Arc::from(run), commands.clone());
    let mut runner = Stage { settings, endpoints, local, run: run_name, progress, commands };
    let cluster = runner.wait_for_startup().await?;
    // Check before pushing that `/metrics` works: the cleanup needs it to find the groups.
    sweep(&runner.endpoints, run, runner.settings.load.timeout, Duration::ZERO).await?;
    *record = Course {
        run: run.to_owned(),
        endpoints: runner.endpoints.iter().map(|endpoint| endpoint.shown.clone()).collect(),
        names: cluster.names,
        cluster_id: cluster.cluster_id,
        version: cluster.version,
        pushed: false,
        rounds: Vec::new(),
        cut_short: Vec::new(),
        skipped,
        remarks: Vec::new(),
    };
    runner.run_rounds(record).await?;
    // Retry a heal command that failed earlier.
    if let Err(why) = runner.commands.heal().await {
        record.cut_short.push(why);
    }
    runner.clear_up(record).await;
    if let Some(local) = runner.local.as_mut().filter(|_| !passed(record)) {
        local.keep();
        record
            .remarks
            .push(format!("logs and data directories are kept in {}", local.folder().display()));
    }
    Ok(())
}

impl Stage {
    /// Waits until the cluster is healthy for the first time. Fails early if a local replica exits.
    async fn wait_for_startup(&mut self) -> Result<Whole, String> {
        let deadline = Instant::now() + self.settings.wait;
        loop {
            let why = match until_whole(&self.endpoints, PROCESS_POLL_INTERVAL).await {
                Ok(cluster) => return Ok(cluster),
                Err(why) => why,
            };
            if let Some(died) = self.local.as_mut().and_then(Local::died) {
                return Err(died);
            }
            if Instant::now() > deadline {
                return Err(format!("{why} (--wait {:?})", self.settings.wait));
            }
        }
    }

    /// Runs rounds until all are done or one goes wrong. An error means that the first could not run.
    async fn run_rounds(&mut self, record: &mut Course) -> Result<(), String> {
        let mut expected = Left::default();
        let total = self.settings.faults.len() * self.settings.rounds;
        for fault in self.settings.faults.clone() {
            for _ in 0..self.settings.rounds {
                let number = record.rounds.len() + 1;
                let name = fault.name();
                self.progress.say(&format!("round {number} of {total}: {name}"));
                let before = match until_whole(&self.endpoints, self.settings.wait).await {
                    Ok(before) => before,
                    Err(why) if number == 1 => return Err(why),
                    Err(why) => {
                        self.progress.say(&format!("skipping the remaining rounds: {why}"));
                        record.cut_short.push(format!("round {number}: {why}"));
                        return Ok(());
                    }
                };
                record.pushed = true;
                let round = self.round((fault, number), &before, &mut expected).await?;
                let (gap, signal) = (ms(round.gap().length()), record.first_sign(&round));
                self.progress.say(&format!("  gap {gap:.0} ms; first health signal: {signal}"));
                let stop_reason = round.stop_reason().cloned();
                record.rounds.push(round);
                if let Some(why) = stop_reason {
                    self.progress.say(&format!("skipping the remaining rounds: {why}"));
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    async fn round(
        &mut self,
        (fault, round): (Fault, usize),
        before: &Whole,
        expected: &mut Left,
    ) -> Result<Round, String> {
        let number = u64::try_from(round).unwrap_or(u64::MAX);
        let ledger = Arc::new(Ledger::new(number, expected.retired.clone()));
        let load = Load::begin(&self.endpoints, &self.run, self.settings.load, &ledger);
        let reporter = self.progress.follow(&ledger);
        sleep(self.settings.duration / 5).await;
        self.wait_for_first_acks(&ledger).await;
        let victim = self.victim(fault, before);
        let context = Scene { fault, round, before, victim };
        let outcome = self.run_fault(&context, &ledger).await;
        if outcome.is_ok() {
            sleep(self.settings.duration * 3 / 10).await;
        }
        let end = ledger.now();
        load.end().await;
        drop(reporter);
        let (mut round, after) = outcome?;
        round.end = end;
        round.account = ledger.close();
        if fault == Fault::Manual {
            round.date_fault();
        }
        expected.add(number, &round.account);
        round.check = self.check(&round, expected, after.err()).await;
        Ok(round)
    }

    /// Waits until every endpoint has acknowledged a push; an earlier fault would prove nothing.
    async fn wait_for_first_acks(&self, ledger: &Ledger) {
        let deadline = Instant::now() + self.settings.wait;
        while !ledger.acknowledged_at_all(self.endpoints.len()) && Instant::now() < deadline {
            sleep(ACK_POLL_INTERVAL).await;
        }
    }

    /// Injects the fault, heals it and waits for recovery. Fails only if injection fails in the
    /// first round, when there is nothing to report yet; later errors go into the report.
    async fn run_fault(
        &mut self,
        context: &Scene<'_>,
        ledger: &Ledger,
    ) -> Result<(Round, Result<(), String>), String> {
        let (monitor, progress) =
            (Watch::begin(&self.endpoints, context.before).await, self.progress);
        let before = ledger.now();
        let injected = self.inject(context, &monitor).await;
        let fault_at =
            if context.fault == Fault::Manual { ledger.at(monitor.well()) } else { before };
        let mut troubles = Vec::new();
        let mut record_error = |done: Result<(), String>| {
            if let Err(why) = done {
                progress.say(&format!("  {why}"));
                troubles.push(why);
            }
        };
        let not_injected = injected.clone().err();
        record_error(match injected {
            Ok(()) => self.hold(context).await,
            failed => failed,
        });
        let healed_at = context.fault.holds().then(|| ledger.now());
        // Heal even if injection failed: the fault may be partly applied.
        record_error(self.heal(context).await);
        if let Some(why) = not_injected.filter(|_| context.round == 1) {
            return Err(why);
        }
        let after = until_whole(&self.endpoints, self.settings.wait).await;
        let whole_at = ledger.now();
        let away = match context.victim {
            Some(victim) => vec![victim],
            None if context.fault.is_foreign() => monitor.away(),
            None => Vec::new(),
        };
        let leader = |cluster: &Whole| cluster.leader.clone();
        let round = Round {
            fault: context.fault,
            number: context.round,
            leaders: [
                leader(context.before),
                after.as_ref().map_or_else(|_| "-".to_owned(), leader),
            ],
            endpoints: self.endpoints.len(),
            away,
            fault_at,
            healed_at,
            whole_at,
            end: whole_at,
            troubles,
            signs: monitor.signs(ledger),
            account: Account::default(),
            check: Check::nothing(),
        };
        Ok((round, after.map(|_| ())))
    }

    /// Keeps the fault active for its share of `--duration`. If it hit the leader, also waits for a
    /// new one: an old leader that returned earlier could be re-elected, which tests no failover.
    async fn hold(&self, context: &Scene<'_>) -> Result<(), String> {
        if !context.fault.holds() {
            sleep(self.settings.duration / 5).await;
            return Ok(());
        }
        sleep(self.settings.duration / 2).await;
        let leader = &context.before.leader;
        let leads = |victim: &usize| context.before.names.get(*victim) == Some(leader);
        match context.victim.filter(leads) {
            Some(victim) => {
                until_succeeded(&self.endpoints, victim, leader, self.settings.wait).await
            }
            None => Ok(()),
        }
    }

    /// Compares the replicas, and checks that every endpoint has all acknowledged pushes.
    async fn check(&self, round: &Round, expected: &mut Left, not_whole: Option<String>) -> Check {
        let number = u64::try_from(round.number).unwrap_or(u64::MAX);
        let (digests, index) = same_digest(&self.endpoints).await;
        let deadline = Instant::now() + self.settings.wait.min(Duration::from_secs(20));
        let timeout = self.settings.load.timeout;
        let (scrapes, bytes) = loop {
            let scrapes = scrape_all(&self.endpoints, timeout).await;
            match same_bytes(&scrapes) {
                Same::Unknown(_) if self.endpoints.len() > 1 && Instant::now() < deadline => {}
                bytes => break (scrapes, bytes),
            }
        };
        let mut check = Check { not_whole, digests, index, bytes, ..Check::nothing() };
        let mut missing = BTreeSet::new();
        let mut phantoms = BTreeSet::new();
        for scrape in &scrapes {
            let response = match scrape {
                Ok(response) => response,
                Err(why) => {
                    check.unread.push(why.clone());
                    check.missing_at.push(None);
                    continue;
                }
            };
            let values = shown(&response.body, &self.run);
            let missing_here = expected.missing_in(&values);
            check.missing_at.push(Some(missing_here.len()));
            missing.extend(missing_here);
            let is_stored = |group: &u64| values.get(group) == Some(&value(number, *group));
            phantoms.extend(round.account.groups_with(Outcome::Failed).filter(is_stored));
        }
        // Do not count a missing push again in later rounds.
        expected.stored.retain(|group, _| !missing.contains(group));
        check.missing = missing.len();
        check.refused_but_stored = phantoms.len();
        check
    }

    /// Deletes the drill's groups from a live cluster.
    pub(super) async fn clear_up(&self, record: &mut Course) {
        if self.local.is_some() {
            return;
        }
        let unknown = record
            .rounds
            .iter()
            .any(|round| round.account.groups_with(Outcome::Unknown).next().is_some());
        if unknown {
            self.progress.say("waiting for timed-out pushes to settle before the cleanup");
            sleep(LATE_PUSH_WINDOW).await;
        }
        let (timeout, wait) = (self.settings.load.timeout, self.settings.wait);
        match sweep(&self.endpoints, &self.run, timeout, wait).await {
            Ok(removed) => self.progress.say(&format!("deleted {removed} groups")),
            Err(why) => {
                let (job, run) = (super::client::JOB, &self.run);
                let why = format!("cannot delete the groups of job {job}, run {run}: {why}");
                record.cut_short.push(why);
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

impl Check {
    pub(super) fn nothing() -> Check {
        Check {
            not_whole: None,
            missing: 0,
            missing_at: Vec::new(),
            refused_but_stored: 0,
            unread: Vec::new(),
            digests: Same::Unknown(String::new()),
            index: 0,
            bytes: Same::Unknown(String::new()),
        }
    }
}
