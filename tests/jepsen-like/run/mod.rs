//! One run: replicas, a load, faults by the schedule, the healing, the last reads, the judgement.

mod conduct;
mod report;

use std::any::Any;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::artifacts;
use crate::checkers::{self, Digest, Due, Estate, Evidence, Resources, Usage};
use crate::history::History;
use crate::history::sweeps::Sweep;
use crate::nemesis::mixed;
use crate::place::{self, sweep};
use crate::places;
use crate::plans::{self, Plan};
use crate::replica::{self, status};
use crate::say;
use crate::schedule::Schedule;
use crate::support::{eventually, tools};
use crate::watch::{self, Watch, nanos};
use crate::workload::{self, Kind, Load, Running, Sweepers, Target};
use crate::world::{Service, Setup, World};
use conduct::{Conduct, Conductor};
pub(crate) use report::{Report, Result as End};

/// A replica answers within this time, whatever has happened to the others, but for a quarter of a
/// second of grace; clients wait longer than both.
const DEADLINE: Duration = Duration::from_millis(600);
/// The same for megabytes.
const DEADLINE_LARGE: Duration = Duration::from_secs(4);
/// How long replicas may take to form their cluster.
const FORM_LIMIT: Duration = Duration::from_secs(30);
/// How long after the last fault everything may take to be well again. That it takes no longer than
/// 10 s is for the checkers to say; here is only when to give up.
const HEAL_LIMIT: Duration = Duration::from_secs(30);
/// How long until the first push is acknowledged.
const FIRST_LIMIT: Duration = Duration::from_secs(15);
const LEVEL_LIMIT: Duration = Duration::from_secs(15);
/// Load before resources are looked at for the first time, and after everything is well again.
const CALM: Duration = Duration::from_secs(2);
/// Faults that last longer, in nanoseconds, leave time for an election and more.
const LONG: u64 = 2_500_000_000;
/// How long no push may be acknowledged, beside the time that the longest fault lasted: three times
/// what healing may take, since the next fault may come before it is done.
const STANDSTILL: Duration = Duration::from_secs(30);
/// How long after an operator's last step everybody may take to find a place, or a reason to wait.
const SETTLE: Duration = Duration::from_secs(20);
/// Entries after which a snapshot is taken: few, so that logs are purged all the time and whoever
/// was away needs a snapshot.
const SNAPSHOT_ENTRIES: u32 = 50;

/// Makes the run that the schedule describes.
pub(crate) fn run(schedule: &Schedule) -> Report {
    schedule.print();
    let folder = artifacts::folder(schedule);
    let made = std::panic::catch_unwind(|| run_in(schedule, &folder)).unwrap_or_else(|panic| {
        // What is left of this run would be in the way of the next one.
        sweep::sweep(std::process::id());
        Err(format!("the harness panicked: {}", said(&*panic)))
    });
    let report = made.unwrap_or_else(|why| Report::broken(schedule, why));
    if schedule.bug.is_some() { report.of_a_bug(&folder) } else { report.finish(schedule, &folder) }
}

fn said(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("without a message")
}

fn deadline(kind: Kind) -> Duration {
    if kind == Kind::Large { DEADLINE_LARGE } else { DEADLINE }
}

fn flags(kind: Kind, snapshot_entries: u32) -> Vec<String> {
    let deadline = deadline(kind).as_millis();
    vec![
        format!("--storage.snapshot-entries={snapshot_entries}"),
        "--storage.snapshot-bytes=16MiB".to_owned(),
        "--limits.disk-free-bytes=8MiB".to_owned(),
        format!("--limits.request-timeout={deadline}ms"),
        format!("--read.timeout={deadline}ms"),
        "--cluster.shutdown-delay=300ms".to_owned(),
    ]
}

fn run_in(schedule: &Schedule, folder: &Path) -> Result<Report, String> {
    let kind = Kind::from_name(&schedule.workload).ok_or("no such workload")?;
    let logs = folder.join("logs");
    std::fs::create_dir_all(&logs).map_err(|err| err.to_string())?;
    schedule.write(&folder.join("schedule.json")).map_err(|err| err.to_string())?;
    let mut setup = Setup {
        replicas: schedule.replicas,
        flags: flags(kind, schedule.snapshot_entries.unwrap_or(SNAPSHOT_ENTRIES)),
        bug: schedule.bug.clone(),
        ..Setup::default()
    };
    schedule.steps.iter().for_each(|step| step.fault.prepare(&mut setup));
    let mut world = World::new(&setup, &logs)?;
    let mut formed = world.await_well(FORM_LIMIT).map(drop);
    if setup.founded_by.is_some() {
        formed = formed.and_then(|()| mixed::upgrade(&mut world));
    }
    if let Err(why) = formed {
        keep(&mut world, folder);
        return Err(format!("no cluster was formed: {why}"));
    }
    let outcome = Trial { schedule, kind, world: &mut world }.carry_out(folder);
    let is_good = outcome.as_ref().is_ok_and(|report| !report.is_bad());
    if !is_good && schedule.bug.is_none() {
        keep(&mut world, folder);
    }
    outcome
}

/// Writes what clients and the runner saw, so that it can be judged again.
fn leave(folder: &Path, history: &History, evidence: &Evidence) -> Result<(), String> {
    let written = history.write(&folder.join("history.jsonl"));
    let written = written.and_then(|()| evidence.write(&folder.join("evidence.json")));
    written.map_err(|err| format!("{}: history and evidence: {err}", folder.display()))
}

/// Keeps the data of all replicas, as it is once their processes are gone.
fn keep(world: &mut World, folder: &Path) {
    for number in 0..world.count() {
        world.replicas[number].kill();
        artifacts::keep_data(&world.replicas[number].disk.data(), world.name(number), folder);
    }
}

/// What a run has shown beside its history.
struct Seen {
    /// What the founders used before the faults.
    before: Vec<Option<Usage>>,
    conduct: Conduct,
    service: Result<Service, String>,
    /// Index and digest of each founder, once they were the same.
    level: Result<Vec<(u64, String)>, String>,
    /// How long that took without load.
    levelled: Duration,
    /// What replicas said while it ran.
    told: watch::Seen,
    estate: Option<Estate>,
    sweeps: Vec<Sweep>,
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
            web: self.world.place.web(number),
        };
        // The copy that an operator starts is found by clients as well.
        let count = if self.world.operated { self.world.count() } else { self.world.founders };
        (0..count).map(target).collect()
    }

    fn carry_out(self, folder: &Path) -> Result<Report, String> {
        let targets = self.targets();
        let load = Load {
            kind: self.kind,
            seed: self.schedule.seed,
            ops_per_second: self.schedule.operations_per_second,
            clients: self.schedule.clients,
        };
        let watch = Watch::start(self.world);
        let running = workload::start(&load, &targets, self.world.epoch);
        let first = eventually(FIRST_LIMIT, || (running.acknowledged() > 0).then_some(()));
        if first.is_none() {
            let (replicas, seen) = (self.world.founders, watch.stop());
            let why = "not a single push is acknowledged".to_owned();
            let problems = vec![why.clone()];
            let (sightings, signs) = (seen.sightings, seen.signs);
            let evidence = Evidence { replicas, sightings, signs, problems, ..Evidence::default() };
            leave(folder, &running.stop(), &evidence)?;
            return Err(why);
        }
        // The version before has no deadlines.
        let sweeps = self.kind == Kind::Expiry && self.schedule.nemesis != "mixed-versions";
        let sweepers = sweeps.then(|| Sweepers::start(&targets, self.world.epoch));
        std::thread::sleep(CALM);
        let before = usage(self.world);
        let start = self.world.now().saturating_sub(CALM);
        let conduct = Conductor::new(self.schedule, start).conduct(self.world);

        self.world.heal();
        if self.world.operated {
            // Only the load is judged, since the operator may have left nobody who serves.
            drop(sweepers);
            return self.settle(folder, running, watch, (before, conduct));
        }
        let service = self.world.await_service(HEAL_LIMIT);
        std::thread::sleep(CALM);
        let sweeps = sweepers.map(Sweepers::stop).unwrap_or_default();
        let mut history = running.stop();
        let quiet = self.world.now();
        let level = self.world.await_level(LEVEL_LIMIT);
        let levelled = self.world.now().saturating_sub(quiet);
        let told = watch.stop();
        workload::final_reads(&mut history, &targets, self.world.epoch);
        self.world.tend();
        self.judge(
            folder,
            &history,
            Seen { before, conduct, service, level, levelled, told, estate: None, sweeps },
        )
    }

    /// The end of a run in which not everybody needs to be well again.
    fn settle(
        self,
        folder: &Path,
        running: Running,
        watch: Watch,
        (before, conduct): (Vec<Option<Usage>>, Conduct),
    ) -> Result<Report, String> {
        let put_right = nanos(self.world.now());
        self.world.settle(SETTLE);
        self.world.note_level();
        let mut history = running.stop();
        let stands = self.world.stands();
        for stand in stands.iter().filter(|stand| !stand.ready) {
            let says = stand.says.trim().replace('\n', "; ");
            say(&format!("  {} is not ready: {says}", stand.replica));
        }
        let told = watch.stop();
        let ready =
            |target: &Target| stands.iter().any(|one| one.ready && one.replica == target.name);
        let targets: Vec<Target> = self.targets().into_iter().filter(ready).collect();
        workload::final_reads(&mut history, &targets, self.world.epoch);
        self.world.tend();
        let by = targets.into_iter().map(|target| target.name).collect();
        let (founders, deeds) = (self.world.founders, self.world.deeds.clone());
        let seen = Seen {
            before,
            conduct,
            service: Ok(Service { after: SETTLE, by }),
            level: Ok(Vec::new()),
            levelled: Duration::ZERO,
            told,
            sweeps: Vec::new(),
            estate: Some(Estate { founders, deeds, put_right, stands }),
        };
        self.judge(folder, &history, seen)
    }

    fn judge(self, folder: &Path, history: &History, seen: Seen) -> Result<Report, String> {
        let Seen { before, conduct, service, level, levelled, told, estate, sweeps } = seen;
        let mut report = Report::new(self.schedule, self.world.no_namespaces().map(str::to_owned));
        report.count(history);
        report.leader_changes = watch::leader_changes(&told.sightings);
        report.healed = service.as_ref().map(|service| service.after).map_err(Clone::clone);
        report.problems = self.problems(&conduct);
        report.problems.extend(report.healed.clone().err());
        report.misdeeds = self.misdeeds();
        report.faults = [conduct.faults.len(), conduct.possible()];
        // Who has lost its disk uses something else than before.
        let resources = if estate.is_some() { Vec::new() } else { resources(self.world, &before) };
        if estate.is_none() && service.is_ok() && resources.len() < self.world.founders {
            report.problems.push("nobody knows what some replica uses".to_owned());
        }

        let healed = service.as_ref().ok().filter(|_| level.is_ok());
        let digests = level.unwrap_or_default().into_iter().enumerate();
        let digests = digests.map(|(number, (index, digest))| Digest {
            replica: self.world.name(number).to_owned(),
            index,
            digest,
        });
        let evidence = Evidence {
            replicas: self.world.founders,
            digests: digests.collect(),
            healed_after: healed.map(|s| nanos(conduct.last_end + s.after + levelled)),
            served: service.as_ref().map(|service| service.by.clone()).unwrap_or_default(),
            heal_tried: estate.is_none(),
            due: self.due(&conduct),
            faults: conduct.faults.clone(),
            cut_off: conduct.cut_off.clone(),
            resources,
            leader_changes: report.leader_changes,
            snapshots_installed: snapshots_installed(self.world),
            deadline: nanos(deadline(self.kind)),
            clock_skew: conduct.clock_skew,
            clocks_right_from: nanos(conduct.clocks_right_from),
            sightings: told.sightings,
            signs: told.signs,
            estate,
            sweeps,
            problems: report.problems.iter().chain(&report.misdeeds).cloned().collect(),
        };
        leave(folder, history, &evidence)?;
        report.verdicts = checkers::judge(history, &evidence);
        let skipped = conduct.all_lacking();
        report.lacking = conduct.lacking;
        Ok(if skipped { report.skipped() } else { report })
    }

    /// What the run must have had.
    fn due(&self, conduct: &Conduct) -> Due {
        let operations = self.schedule.seconds * u64::from(self.schedule.operations_per_second);
        // Of what was tried; during the faults most of it may fail.
        let acknowledged = operations / if self.kind == Kind::Reads { 200 } else { 20 };
        let scrapes = match self.kind {
            Kind::Reads => operations,
            Kind::Set | Kind::Large | Kind::Churn => self.schedule.seconds,
            Kind::Puts | Kind::Expiry | Kind::Mix | Kind::Inconsistent | Kind::Retries => {
                operations / 5
            }
        };
        let failed_pushes = if self.kind == Kind::Inconsistent { operations / 80 } else { 0 };
        let longest = conduct.faults.iter().map(|fault| fault.to - fault.from).max();
        let calm = Due {
            acknowledged,
            standstill_max: nanos(STANDSTILL) + longest.unwrap_or(0),
            scrapes: scrapes.div_ceil(20),
            failed_pushes,
            ..Due::default()
        };
        if conduct.all_lacking() {
            return calm;
        }
        if self.world.operated {
            // An operator may leave nobody who serves, from the first step on.
            return Due { acknowledged: 1, faults: 1, ..Due::default() };
        }
        let Some(plan) = plans::named(&self.schedule.nemesis) else {
            return Due { faults: 1, ..calm };
        };
        // Half of the faults must take effect, and a quarter where they get in each other's way.
        let faults = conduct.possible().div_ceil(if plan.lanes == 1 { 2 } else { 4 }).max(1);
        Due {
            goes_on_after: if plan.goes_on && self.is_small() { LONG } else { 0 },
            scraped_after: if plan.goes_on && self.is_read_often() { LONG } else { 0 },
            faults: faults as u64,
            leader_changes: u64::from(plan.moves_lead),
            // Megabytes alone can cost a busy machine its heartbeats.
            leader_changes_max: plan.leader_changes_max.filter(|_| self.kind != Kind::Large),
            // Where few entries are written, the log may still hold everything.
            snapshots_installed: u64::from(plan.sends_snapshot && self.kind != Kind::Reads),
            places: if self.comes_everywhere(plan) { self.schedule.places() } else { Vec::new() },
            ..calm
        }
    }

    /// Whether the replicas come to every place in the code. Large pushes and rare ones do not bring
    /// them there within some seconds, and among other faults nobody may be left to crash.
    fn comes_everywhere(&self, plan: &Plan) -> bool {
        self.is_small() && plan.lanes == 1
    }

    /// Whether small changes are pushed all the time.
    fn is_small(&self) -> bool {
        !matches!(self.kind, Kind::Large | Kind::Reads)
    }

    /// Whether there are many scrapes a second.
    fn is_read_often(&self) -> bool {
        !matches!(self.kind, Kind::Set | Kind::Large | Kind::Churn)
    }

    /// What was not as it should be with the machine and the faults.
    fn problems(&self, conduct: &Conduct) -> Vec<String> {
        let mut problems = conduct.problems.clone();
        let lacking = conduct.lacking.iter().map(String::as_str).chain(self.world.no_namespaces());
        // These are no matter of what is installed.
        let lacking = lacking.filter(|what| ![places::FEATURE, mixed::OTHER].contains(what));
        let has_all = tools::is_root() && !place::wants_loopback();
        if std::env::var("CI").is_ok_and(|ci| ci == "true") && has_all {
            problems.extend(lacking.map(|what| format!("nothing may be missing here: {what}")));
        }
        problems
    }

    /// What the replicas did wrong, whatever the clients saw of it.
    fn misdeeds(&self) -> Vec<String> {
        let mut misdeeds = self.world.complaints.clone();
        for exit in self.world.exits.iter().filter(|exit| !exit.excused) {
            let (name, at) = (self.world.name(exit.replica), exit.at.as_secs_f64());
            misdeeds.push(format!("{name} ended by itself at {at:.1} s: {}", exit.status));
        }
        for replica in &self.world.replicas {
            let said = replica.said();
            let panics = replica::panics(&said).take(3);
            misdeeds.extend(panics.map(|line| format!("{}: {line}", replica.name)));
        }
        misdeeds
    }
}

/// What each founder uses, as far as it runs.
fn usage(world: &World) -> Vec<Option<Usage>> {
    let one = |number: usize| {
        let (rss_bytes, fds, threads) = world.replicas[number].resources()?;
        let log = status::metric(world.place.web(number), "quorumgate_log_bytes");
        let log_bytes = format!("{:.0}", log?).parse().ok()?;
        Some(Usage { rss_bytes, fds, threads, log_bytes })
    };
    (0..world.founders).map(one).collect()
}

fn resources(world: &World, before: &[Option<Usage>]) -> Vec<Resources> {
    let after = usage(world);
    let both = before.iter().zip(after).enumerate();
    let both = both.filter_map(|(number, (before, after))| {
        let replica = world.name(number).to_owned();
        Some(Resources { replica, before: (*before)?, after: after? })
    });
    both.collect()
}

fn snapshots_installed(world: &World) -> u64 {
    let received = |said: String| said.matches("received a snapshot from the leader").count();
    world.replicas.iter().map(|replica| received(replica.said()) as u64).sum()
}

/// Judges what an earlier run has left, by its folder or its history alone.
pub(crate) fn check(path: &Path) -> std::io::Result<bool> {
    let (history, evidence): (PathBuf, PathBuf) = if path.is_dir() {
        (path.join("history.jsonl"), path.join("evidence.json"))
    } else {
        (path.to_owned(), path.with_file_name("evidence.json"))
    };
    let history = History::read(&history)?;
    // The folder of a run has both; a history may come from elsewhere.
    let evidence = if evidence.exists() || path.is_dir() {
        Evidence::read(&evidence)?
    } else {
        say("there is no evidence.json: only what the clients saw is judged");
        Evidence::default()
    };
    let verdicts = checkers::judge(&history, &evidence);
    for problem in &evidence.problems {
        say(&format!("problem: {problem}"));
    }
    for verdict in &verdicts {
        say(&verdict.to_string());
    }
    Ok(evidence.problems.is_empty() && !verdicts.iter().any(checkers::Verdict::is_bad))
}
