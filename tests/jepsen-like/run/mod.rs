//! One run: starts the cluster and the workload, injects faults, heals, reads and checks.

mod audit;
mod nemesis_runner;
mod report;
mod settings;

use std::any::Any;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::artifacts;
use crate::checkers::{self, Digest, Evidence, OperatorLog, RequiredCoverage, Resources, Usage};
use crate::failpoints;
use crate::history::History;
use crate::history::sweeps::SweepOp;
use crate::nemesis::mixed;
use crate::nemesis::runaway::Runaway;
use crate::net::{self, cleanup};
use crate::plans::{self, Plan};
use crate::print_line;
use crate::replica::{self, status};
use crate::schedule::Schedule;
use crate::support::{eventually, tools};
use crate::watch::{self, Watch, nanos};
use crate::workload::{self, ExpiryClients, Kind, Load, Running, Target};
use crate::world::{Service, Setup, World};
use nemesis_runner::{NemesisReport, NemesisRunner};
pub(crate) use report::{Report, Result as End};

/// How long replicas may take to form their cluster.
const FORM_LIMIT: Duration = Duration::from_secs(30);
/// When the runner stops waiting for recovery. The `heals` checker enforces the real limit of 10 s.
const HEAL_LIMIT: Duration = Duration::from_secs(30);
/// How long the first acknowledged push may take.
const FIRST_LIMIT: Duration = Duration::from_secs(15);
const CONVERGE_LIMIT: Duration = Duration::from_secs(15);
/// The duration of fault-free load before the faults and after recovery.
const FAULT_FREE: Duration = Duration::from_secs(2);
/// Faults longer than this many nanoseconds leave time for an election and for progress.
const LONG: u64 = 2_500_000_000;
/// The longest stall allowed on top of the longest fault: 3 times the healing limit, because the next
/// fault may start before recovery ends.
const STALL_LIMIT: Duration = Duration::from_secs(30);
/// How long the replicas get after the operator's last step to join a cluster or report why not.
const SETTLE: Duration = Duration::from_secs(20);

/// Executes a schedule.
pub(crate) fn run(schedule: &Schedule) -> Report {
    schedule.print();
    let dir = artifacts::create_run_dir(schedule);
    let made = std::panic::catch_unwind(|| run_in(schedule, &dir)).unwrap_or_else(|panic| {
        // This run's leftovers would interfere with the next run.
        cleanup::remove_run(std::process::id());
        Err(format!("the harness panicked: {}", panic_message(&*panic)))
    });
    let report = made.unwrap_or_else(|why| Report::broken(schedule, why));
    if schedule.bug.is_some() {
        report.finish_with_bug(&dir)
    } else {
        report.finish(schedule, &dir)
    }
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("without a message")
}

fn run_in(schedule: &Schedule, dir: &Path) -> Result<Report, String> {
    let kind = Kind::from_name(&schedule.workload).ok_or("no such workload")?;
    let logs = dir.join("logs");
    std::fs::create_dir_all(&logs).map_err(|err| err.to_string())?;
    schedule.write(&dir.join("schedule.json")).map_err(|err| err.to_string())?;
    let mut setup = Setup {
        replicas: schedule.replicas,
        flags: settings::flags(schedule, kind),
        memory_limits: settings::memory_limits(schedule),
        mutual_tls: schedule.mutual_tls,
        bug: schedule.bug.clone(),
        ..Setup::default()
    };
    schedule.steps.iter().for_each(|step| step.fault.prepare(&mut setup));
    let mut world = World::new(&setup, &logs)?;
    let mut formed = world.await_healthy(FORM_LIMIT).map(drop);
    if setup.founded_by.is_some() {
        formed = formed.and_then(|()| mixed::upgrade(&mut world));
    }
    if let Err(why) = formed {
        keep_all_data(&mut world, dir);
        return Err(format!("no cluster was formed: {why}"));
    }
    let outcome = Trial { schedule, kind, world: &mut world }.execute(dir);
    let is_good = outcome.as_ref().is_ok_and(|report| !report.is_bad());
    if !is_good && schedule.bug.is_none() {
        keep_all_data(&mut world, dir);
    }
    outcome
}

/// Writes the history and the evidence, so that they can be checked again.
fn write_artifacts(dir: &Path, history: &History, evidence: &Evidence) -> Result<(), String> {
    let written = history.write(&dir.join("history.jsonl"));
    let written = written.and_then(|()| evidence.write(&dir.join("evidence.json")));
    written.map_err(|err| format!("{}: history and evidence: {err}", dir.display()))
}

/// Kills all replicas and copies their data into the artifacts.
fn keep_all_data(world: &mut World, dir: &Path) {
    for number in 0..world.count() {
        world.replicas[number].kill();
        artifacts::keep_data(&world.replicas[number].disk.data(), world.name(number), dir);
    }
}

/// What the runner observed besides the history.
struct Observations {
    /// The founders' resource usage before the faults.
    before: Vec<Option<Usage>>,
    injected: NemesisReport,
    service: Result<Service, String>,
    /// Each founder's index and digest, once the indexes were equal.
    converged: Result<Vec<(u64, String)>, String>,
    /// How long reaching the same index took without load.
    converged_after: Duration,
    /// The status and health samples taken during the run.
    samples: watch::Samples,
    operator_log: Option<OperatorLog>,
    sweeps: Vec<SweepOp>,
}

struct Trial<'a> {
    schedule: &'a Schedule,
    kind: Kind,
    world: &'a mut World,
}

impl Trial<'_> {
    fn targets(&self) -> Vec<Target> {
        let target = |number| Target {
            name: self.world.name(number).to_owned(),
            web: self.world.network.web(number),
        };
        // Clients also send to the clone that the operator starts.
        let count = if self.world.operated { self.world.count() } else { self.world.founders };
        (0..count).map(target).collect()
    }

    fn has_other_version(&self) -> bool {
        self.schedule.nemesis == "mixed-versions"
    }

    fn execute(self, dir: &Path) -> Result<Report, String> {
        let targets = self.targets();
        let load = Load {
            kind: self.kind,
            seed: self.schedule.seed,
            ops_per_second: self.schedule.operations_per_second,
            clients: self.schedule.clients,
            timeout: settings::timeouts(self.schedule, self.kind).client,
        };
        let watch = Watch::start(self.world);
        let running = workload::start(&load, &targets, self.world.epoch);
        let first = eventually(FIRST_LIMIT, || (running.acknowledged() > 0).then_some(()));
        if first.is_none() {
            let (replicas, observed) = (self.world.founders, watch.stop());
            let why = "no push was acknowledged".to_owned();
            let problems = vec![why.clone()];
            let (status_samples, health_samples) =
                (observed.status_samples, observed.health_samples);
            let evidence = Evidence {
                replicas,
                status_samples,
                health_samples,
                problems,
                ..Evidence::default()
            };
            write_artifacts(dir, &running.stop(), &evidence)?;
            return Err(why);
        }
        // The older version has no TTLs.
        let sweeps = self.kind == Kind::Expiry && !self.has_other_version();
        let sweepers = sweeps.then(|| ExpiryClients::start(&targets, self.world.epoch));
        std::thread::sleep(FAULT_FREE);
        let before = usage(self.world);
        let start = self.world.now().saturating_sub(FAULT_FREE);
        let runaway = Runaway::start(self.world, self.schedule.guarantee());
        let mut injected = NemesisRunner::new(self.schedule, start).run(self.world);

        self.world.heal();
        if self.world.operated {
            // Check only the main workload, since the operator may have left no replica serving.
            drop(sweepers);
            return self.finish_operator_run(dir, running, watch, (before, injected));
        }
        let service = self.world.await_service(HEAL_LIMIT);
        injected.runaway = runaway.map(|job| job.finish(self.world));
        std::thread::sleep(FAULT_FREE);
        let sweeps = sweepers.map(ExpiryClients::stop).unwrap_or_default();
        let mut history = running.stop();
        let quiet = self.world.now();
        let converged = self.world.await_converged(CONVERGE_LIMIT);
        let converged_after = self.world.now().saturating_sub(quiet);
        let samples = watch.stop();
        workload::final_reads(&mut history, &targets, self.world.epoch);
        self.world.poll();
        self.judge(
            dir,
            &history,
            Observations {
                before,
                injected,
                service,
                converged,
                converged_after,
                samples,
                operator_log: None,
                sweeps,
            },
        )
    }

    /// Finishes a run of the `operator` nemesis, after which not every replica has to be healthy.
    fn finish_operator_run(
        self,
        dir: &Path,
        running: Running,
        watch: Watch,
        (before, injected): (Vec<Option<Usage>>, NemesisReport),
    ) -> Result<Report, String> {
        let restored_at = nanos(self.world.now());
        self.world.settle(SETTLE);
        self.world.record_if_replicated();
        let mut history = running.stop();
        let final_states = self.world.final_states();
        for state in final_states.iter().filter(|state| !state.ready) {
            let reason = state.reason.trim().replace('\n', "; ");
            print_line(&format!("  {} is not ready: {reason}", state.replica));
        }
        let samples = watch.stop();
        let ready = |target: &Target| {
            final_states.iter().any(|one| one.ready && one.replica == target.name)
        };
        let targets: Vec<Target> = self.targets().into_iter().filter(ready).collect();
        workload::final_reads(&mut history, &targets, self.world.epoch);
        self.world.poll();
        let by = targets.into_iter().map(|target| target.name).collect();
        let (founders, events) = (self.world.founders, self.world.operator_events.clone());
        let observed = Observations {
            before,
            injected,
            service: Ok(Service { after: SETTLE, by }),
            converged: Ok(Vec::new()),
            converged_after: Duration::ZERO,
            samples,
            sweeps: Vec::new(),
            operator_log: Some(OperatorLog { founders, events, restored_at, final_states }),
        };
        self.judge(dir, &history, observed)
    }

    fn judge(
        self,
        dir: &Path,
        history: &History,
        observed: Observations,
    ) -> Result<Report, String> {
        let Observations {
            before,
            injected,
            service,
            converged,
            converged_after,
            samples,
            operator_log,
            sweeps,
        } = observed;
        let mut report = Report::new(self.schedule, self.world.no_namespaces().map(str::to_owned));
        report.count(history);
        report.leader_changes = watch::leader_changes(&samples.status_samples);
        report.healed = service.as_ref().map(|service| service.after).map_err(Clone::clone);
        report.problems = self.problems(&injected);
        report.problems.extend(report.healed.clone().err());
        report.violations = self.violations();
        report.faults = [injected.faults.len(), injected.possible()];
        // Resource usage is not comparable after a disk was lost.
        let resources =
            if operator_log.is_some() { Vec::new() } else { resources(self.world, &before) };
        if operator_log.is_none() && service.is_ok() && resources.len() < self.world.founders {
            report.problems.push("cannot measure the resource usage of every replica".to_owned());
        }

        let healed = service.as_ref().ok().filter(|_| converged.is_ok());
        let digests = converged.unwrap_or_default().into_iter().enumerate();
        let digests = digests.map(|(number, (index, digest))| Digest {
            replica: self.world.name(number).to_owned(),
            index,
            digest,
        });
        let evidence = Evidence {
            replicas: self.world.founders,
            digests: digests.collect(),
            healed_after: healed
                .map(|s| nanos(injected.last_heal_time + s.after + converged_after)),
            served: service.as_ref().map(|service| service.by.clone()).unwrap_or_default(),
            heal_tried: operator_log.is_none(),
            guarantee: self.schedule.guarantee(),
            due: self.due(&injected),
            faults: injected.faults.clone(),
            audits: injected.audits.clone(),
            runaway: injected.runaway.clone(),
            cut_off: injected.cut_off.clone(),
            resources,
            leader_changes: report.leader_changes,
            snapshots_installed: snapshots_installed(self.world),
            deadline: nanos(settings::timeouts(self.schedule, self.kind).replica),
            clock_skew: injected.clock_skew,
            clocks_right_from: nanos(injected.clocks_right_from),
            status_samples: samples.status_samples,
            health_samples: samples.health_samples,
            operator_log,
            sweeps,
            has_other_version: self.has_other_version(),
            problems: report.problems.iter().chain(&report.violations).cloned().collect(),
        };
        write_artifacts(dir, history, &evidence)?;
        report.verdicts = checkers::check_all(history, &evidence);
        let skipped = injected.is_unsupported();
        report.missing = injected.missing;
        Ok(if skipped { report.skipped() } else { report })
    }

    /// The coverage that the run must reach.
    fn due(&self, injected: &NemesisReport) -> RequiredCoverage {
        let operations = self.schedule.seconds * u64::from(self.schedule.operations_per_second);
        // A small share of the attempts, since most may fail during faults.
        let acknowledged = operations / if self.kind == Kind::Reads { 200 } else { 20 };
        let scrapes = match self.kind {
            Kind::Reads => operations,
            Kind::Set | Kind::Large | Kind::Churn => self.schedule.seconds,
            Kind::Puts | Kind::Expiry | Kind::Mix | Kind::Inconsistent | Kind::Retries => {
                operations / 5
            }
        };
        let failed_pushes = if self.kind == Kind::Inconsistent { operations / 80 } else { 0 };
        let longest = injected.faults.iter().map(|fault| fault.to - fault.from).max();
        let calm = RequiredCoverage {
            acknowledged,
            additions: if self.has_other_version() { 0 } else { acknowledged.div_ceil(30) },
            stall_max: nanos(STALL_LIMIT) + longest.unwrap_or(0),
            scrapes: scrapes.div_ceil(20),
            failed_pushes,
            ..RequiredCoverage::default()
        };
        if injected.is_unsupported() {
            return calm;
        }
        if self.world.operated {
            // The operator may leave no replica serving from the first step on.
            return RequiredCoverage { acknowledged: 1, faults: 1, ..RequiredCoverage::default() };
        }
        if self.schedule.audited {
            return RequiredCoverage { faults: self.schedule.steps.len() as u64, ..calm };
        }
        let Some(plan) = plans::named(&self.schedule.nemesis) else {
            return RequiredCoverage { faults: 1, ..calm };
        };
        // Half of the faults must take effect, or a quarter if they overlap.
        let faults = injected.possible().div_ceil(if plan.lanes == 1 { 2 } else { 4 }).max(1);
        RequiredCoverage {
            written_after: if plan.stays_available && !self.kind.writes_rarely() {
                LONG
            } else {
                0
            },
            scraped_after: if plan.stays_available && self.is_read_often() { LONG } else { 0 },
            faults: faults as u64,
            leader_changes: u64::from(plan.changes_leader),
            // On a busy machine, large bodies alone can delay heartbeats.
            leader_changes_max: plan.leader_changes_max.filter(|_| self.kind != Kind::Large),
            snapshots_installed: u64::from(plan.sends_snapshot),
            failpoints: if self.must_reach_failpoints(plan) {
                self.schedule.failpoints()
            } else {
                Vec::new()
            },
            ..calm
        }
    }

    /// Whether every scheduled failpoint must be reached. Large or rare pushes may not reach one in
    /// time, and overlapping faults may leave no replica to crash.
    fn must_reach_failpoints(&self, plan: &Plan) -> bool {
        !self.kind.writes_rarely() && plan.lanes == 1
    }

    /// Whether there are many scrapes a second.
    fn is_read_often(&self) -> bool {
        !matches!(self.kind, Kind::Set | Kind::Large | Kind::Churn)
    }

    /// The problems with the machine or the nemesis.
    fn problems(&self, injected: &NemesisReport) -> Vec<String> {
        let mut problems = injected.problems.clone();
        let lacking = injected.missing.iter().map(String::as_str).chain(self.world.no_namespaces());
        // These two depend on the invocation, not on the machine.
        let lacking =
            lacking.filter(|what| ![failpoints::FEATURE, mixed::OTHER_BINARY].contains(what));
        let has_all = tools::is_root() && !net::wants_loopback();
        if std::env::var("CI").is_ok_and(|ci| ci == "true") && has_all {
            problems.extend(lacking.map(|what| format!("missing prerequisite in CI: {what}")));
        }
        problems
    }

    /// The replicas' misbehavior that the runner found, independently of the history.
    fn violations(&self) -> Vec<String> {
        let mut violations = self.world.violations.clone();
        for exit in self.world.exits.iter().filter(|exit| !exit.excused) {
            let (name, at) = (self.world.name(exit.replica), exit.at.as_secs_f64());
            violations.push(format!("{name} exited unexpectedly at {at:.1} s: {}", exit.status));
        }
        for replica in &self.world.replicas {
            let log = replica.log_output();
            let panics = replica::panics(&log).take(3);
            violations.extend(panics.map(|line| format!("{}: {line}", replica.name)));
        }
        violations
    }
}

/// Each founder's resource usage, if it is running.
fn usage(world: &World) -> Vec<Option<Usage>> {
    let one = |number: usize| {
        let (rss_bytes, fds, threads) = world.replicas[number].resources()?;
        let log = status::metric(world.network.web(number), "quorumgate_log_bytes");
        let log_bytes = format!("{:.0}", log?).parse().ok()?;
        Some(Usage { rss_bytes, fds, threads, log_bytes })
    };
    (0..world.founders).map(one).collect()
}

fn resources(world: &World, before: &[Option<Usage>]) -> Vec<Resources> {
    // Idle blocking threads exit after 10 s, and an overload starts hundreds.
    let until = Instant::now() + Duration::from_secs(12);
    let lingers = |(before, after): (&Option<Usage>, &Option<Usage>)| {
        before.zip(*after).is_some_and(|(before, after)| !after.has_few_more_threads_than(before))
    };
    let mut after = usage(world);
    while before.iter().zip(&after).any(lingers) && Instant::now() < until {
        std::thread::sleep(Duration::from_millis(500));
        after = usage(world);
    }
    let both = before.iter().zip(after).enumerate();
    let both = both.filter_map(|(number, (before, after))| {
        let replica = world.name(number).to_owned();
        Some(Resources { replica, before: (*before)?, after: after? })
    });
    both.collect()
}

fn snapshots_installed(world: &World) -> u64 {
    let received = |log: String| log.matches("received a snapshot from the leader").count();
    world.replicas.iter().map(|replica| received(replica.log_output()) as u64).sum()
}

/// Runs the checkers on an earlier run, given its artifact directory or its history file.
pub(crate) fn check(path: &Path) -> std::io::Result<bool> {
    let (history, evidence): (PathBuf, PathBuf) = if path.is_dir() {
        (path.join("history.jsonl"), path.join("evidence.json"))
    } else {
        (path.to_owned(), path.with_file_name("evidence.json"))
    };
    let history = History::read(&history)?;
    // An artifact directory has both files; a history file may come alone.
    let evidence = if evidence.exists() || path.is_dir() {
        Evidence::read(&evidence)?
    } else {
        print_line("there is no evidence.json: checking only the history");
        Evidence::default()
    };
    let verdicts = checkers::check_all(&history, &evidence);
    for problem in &evidence.problems {
        print_line(&format!("problem: {problem}"));
    }
    for verdict in &verdicts {
        print_line(&verdict.to_string());
    }
    Ok(evidence.problems.is_empty() && !verdicts.iter().any(checkers::Verdict::is_bad))
}
