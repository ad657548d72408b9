//! The system under test: the network, the replicas, and the active faults.
//!
//! Faults overlap, so each is recorded under its step's number. A replica stays down, paused or cut
//! off until no step holds it.

mod certificates;
mod exits;
mod flags;
mod health;
mod links;
mod operator;

pub(crate) use health::Service;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use crate::checkers::OperatorEvent;
use crate::disk::Disk;
use crate::nemesis::power;
use crate::net::cleanup::{self, MARK};
use crate::net::shape::Shape;
use crate::net::{Cut, Network};
use crate::replica::status::Status;
use crate::replica::{Replica, StepId};
use crate::support::replica::replica_command;
use crate::support::sync::{self, FaultSwitch};
use crate::support::{eventually, process};
use certificates::Certificates;
use exits::Exit;

/// The path of Debian's libfaketime below the library directory.
const CLOCK_LIBRARY: &str = "faketime/libfaketimeMT.so.1";

/// The step id that holds replicas down during a bootstrap crash.
const FIRST_CRASH: StepId = usize::MAX;

/// What a schedule needs from the environment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is needed by faults of its own")]
pub(crate) struct Setup {
    pub(crate) replicas: usize,
    /// Replicas that are not started with the others.
    pub(crate) spares: usize,
    pub(crate) clock: bool,
    pub(crate) shim: bool,
    /// Whether peers have DNS names, which the preloaded library resolves.
    pub(crate) dns: bool,
    pub(crate) mutual_tls: bool,
    /// Whether the replicas run on loopback behind proxies even if namespaces are available.
    pub(crate) proxies: bool,
    /// Another binary that bootstraps the cluster.
    pub(crate) founded_by: Option<PathBuf>,
    /// A failpoint at which all replicas crash on their first start, followed by a power cut.
    pub(crate) first_crash: Option<String>,
    /// Flags for all replicas.
    pub(crate) flags: Vec<String>,
    /// Each founder's `--limits.memory` in bytes; empty for the default.
    pub(crate) memory_limits: Vec<u64>,
    /// The bug to inject into all replicas.
    pub(crate) bug: Option<String>,
    /// Whether the `operator` nemesis runs, so that replicas may exit at startup.
    pub(crate) operated: bool,
}

/// Counts a replica's disks and process starts.
#[derive(Default)]
pub(crate) struct Incarnation {
    disks: AtomicU32,
    starts: AtomicU32,
    /// The id of its latest process.
    pid: AtomicU32,
    /// Bit mask of the replicas in its `--cluster.join`; 0 if it is standalone or has moved.
    knows: AtomicU32,
}

impl Incarnation {
    pub(crate) fn read(&self) -> (u32, u32) {
        (self.disks.load(Ordering::Relaxed), self.starts.load(Ordering::Relaxed))
    }

    pub(crate) fn pid(&self) -> u32 {
        self.pid.load(Ordering::Relaxed)
    }

    pub(crate) fn knows(&self) -> u32 {
        self.knows.load(Ordering::Relaxed)
    }
}

pub(crate) struct World {
    // Declared first, so that the replicas are dropped before the network and the disks.
    pub(crate) replicas: Vec<Replica>,
    pub(crate) network: Network,
    pub(crate) founders: usize,
    pub(crate) epoch: Instant,
    /// The missing prerequisite for network namespaces.
    no_namespaces: Option<String>,
    no_disks: Option<String>,
    has_shim: bool,
    has_dns: bool,
    switches: Vec<FaultSwitch>,
    clock_library: Option<PathBuf>,
    dir: PathBuf,
    flags: Vec<String>,
    pub(crate) memory_limits: Vec<u64>,
    pub(crate) certificates: Option<Certificates>,
    cuts: BTreeMap<StepId, Vec<Cut>>,
    shapes: BTreeMap<(StepId, usize), Shape>,
    resets: BTreeSet<(usize, StepId)>,
    /// The replicas that may exit by themselves, and until when; `None` while the fault lasts.
    excuses: BTreeMap<StepId, (Vec<usize>, Option<Duration>)>,
    pub(crate) exits: Vec<Exit>,
    /// When the processes were last polled.
    last_poll: Duration,
    /// The replicas' misbehavior that nemeses found.
    pub(crate) violations: Vec<String>,
    /// When a spare replica was last removed, or else when the run began.
    last_spare_removal: Instant,
    /// How many replicas crashed at the bootstrap failpoint.
    pub(crate) first_crash: usize,
    /// Indexed by replica.
    pub(crate) incarnations: Arc<Vec<Incarnation>>,
    pub(crate) operated: bool,
    /// The operator events that decide which pushes may be lost.
    pub(crate) operator_events: Vec<OperatorEvent>,
}

impl World {
    /// Sets up the network and the disks, and starts the founders.
    pub(crate) fn new(setup: &Setup, logs: &Path) -> Result<World, String> {
        let pid = std::process::id();
        let dir = cleanup::work_dir(pid);
        std::fs::create_dir_all(&dir).map_err(|err| err.to_string())?;
        let all = setup.replicas + setup.spares;
        let no_disks = Disk::can_mount().err();
        let (network, no_namespaces) = if setup.proxies {
            (Network::behind_proxies(all), None)
        } else {
            Network::new(&cleanup::run_name(pid), all)
        };
        let shim = if setup.shim { sync::build_library(&dir).ok() } else { None };
        let clock_library = if setup.clock { find_clock_library() } else { None };
        let certificates = setup.mutual_tls.then(|| Certificates::new(dir.join("pki"), all));
        let mut world = World {
            certificates: certificates.transpose()?,
            replicas: Vec::new(),
            network,
            founders: setup.replicas,
            epoch: Instant::now(),
            no_namespaces,
            no_disks,
            has_shim: shim.is_some(),
            has_dns: setup.dns && shim.is_some(),
            switches: Vec::new(),
            clock_library,
            dir,
            flags: setup.flags.clone(),
            memory_limits: setup.memory_limits.clone(),
            cuts: BTreeMap::new(),
            shapes: BTreeMap::new(),
            resets: BTreeSet::new(),
            excuses: BTreeMap::new(),
            exits: Vec::new(),
            last_poll: Duration::ZERO,
            violations: Vec::new(),
            last_spare_removal: Instant::now(),
            first_crash: 0,
            incarnations: Arc::new((0..all).map(|_| Incarnation::default()).collect()),
            operated: setup.operated,
            operator_events: Vec::new(),
        };
        for number in 0..all {
            let name = format!("g{}", number + 1);
            let disk = Disk::new(&world.dir.join(&name), world.no_disks.is_none())?;
            let mut replica = Replica::new(&name, disk, logs);
            replica.program.clone_from(&setup.founded_by);
            let switch = FaultSwitch::new(&world.dir, &name);
            replica.environment = world.environment(number, shim.as_ref(), &switch);
            let bug = setup.bug.iter().map(|bug| ("QUORUMGATE_BUG".to_owned(), bug.clone()));
            replica.environment.extend(bug);
            world.switches.push(switch);
            world.replicas.push(replica);
        }
        let founders: Vec<usize> = (0..world.founders).collect();
        if let Some(failpoint) = &setup.first_crash {
            world.first_crash =
                power::crash_at(&mut world, FIRST_CRASH, &founders, failpoint, |_| Ok(()))?;
            for replica in &mut world.replicas {
                replica.down.remove(&FIRST_CRASH);
            }
        }
        for number in founders {
            world.launch(number);
        }
        Ok(world)
    }

    fn environment(
        &self,
        number: usize,
        shim: Option<&String>,
        switch: &FaultSwitch,
    ) -> Vec<(String, String)> {
        let mut preload = Vec::new();
        let mut pairs = vec![(MARK.to_owned(), std::process::id().to_string())];
        let mut add = |name: &str, value: String| pairs.push((name.to_owned(), value));
        if let Some(shim) = shim {
            preload.push(shim.clone());
            let (name, file) = switch.env_var();
            add(name, file);
        }
        if let Some(library) = &self.clock_library {
            preload.push(library.display().to_string());
            std::fs::write(self.clock_file(number), "+0\n").unwrap();
            add("FAKETIME_TIMESTAMP_FILE", self.clock_file(number).display().to_string());
            add("FAKETIME_NO_CACHE", "1".to_owned());
            add("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned());
        }
        if !preload.is_empty() {
            add("LD_PRELOAD", preload.join(" "));
        }
        pairs
    }

    fn clock_file(&self, number: usize) -> PathBuf {
        self.dir.join(format!("g{}.clock", number + 1))
    }

    /// The time since the run began.
    pub(crate) fn now(&self) -> Duration {
        self.epoch.elapsed()
    }

    /// The number of replicas, including spares.
    pub(crate) fn count(&self) -> usize {
        self.replicas.len()
    }

    /// The replicas with a running process.
    pub(crate) fn running(&self) -> Vec<usize> {
        (0..self.count()).filter(|number| self.replicas[*number].is_running()).collect()
    }

    pub(crate) fn name(&self, number: usize) -> &str {
        &self.replicas[number].name
    }

    pub(crate) fn names(&self, numbers: &[usize]) -> String {
        numbers.iter().map(|number| self.name(*number)).collect::<Vec<_>>().join(" ")
    }

    pub(crate) fn status(&self, number: usize) -> Result<Status, String> {
        Status::fetch(self.network.web(number))
    }

    /// The leader according to the replica with the highest term.
    pub(crate) fn leader(&self) -> Option<usize> {
        let responsive = self.running().into_iter().filter(|n| self.replicas[*n].paused.is_empty());
        let views = responsive.filter_map(|number| self.status(number).ok());
        let newest = views.filter(|view| !view.leader.is_empty()).max_by_key(|view| view.term)?;
        self.replicas.iter().position(|replica| replica.name == newest.leader)
    }

    /// Waits until there is a leader.
    pub(crate) fn await_leader(&self, limit: Duration) -> Option<usize> {
        eventually(limit, || self.leader())
    }

    /// Starts a replica's process, unless it is running or a step keeps it down.
    pub(crate) fn launch(&mut self, number: usize) {
        if self.replicas[number].is_running() || !self.replicas[number].down.is_empty() {
            return;
        }
        self.clear_excuses(number);
        self.replicas[number].disk.delete_quarantined();
        let flags = self.cluster_flags(number);
        let replica = &mut self.replicas[number];
        let program = replica.program.clone().unwrap_or_else(process::program);
        let launcher = self.network.command(number, &program);
        let mut command =
            replica_command(launcher, self.network.web_listen(number), &replica.disk.data());
        command.arg("--web.enable-admin-api").args(flags);
        self.incarnations[number].starts.fetch_add(1, Ordering::Relaxed);
        replica.start(command).unwrap();
        let pid = replica.pid().unwrap();
        self.incarnations[number].pid.store(pid, Ordering::Relaxed);
        self.network.register_process(number, pid);
    }

    /// Kills these replicas at once and keeps them down for `holder`. Returns how many were killed.
    pub(crate) fn kill(&mut self, holder: StepId, numbers: &[usize]) -> usize {
        for number in numbers {
            self.replicas[*number].down.insert(holder);
        }
        // Collect earlier exits first, so that they do not count as kills.
        self.poll();
        let pids: Vec<u32> = numbers.iter().filter_map(|n| self.replicas[*n].pid()).collect();
        for number in numbers {
            self.replicas[*number].disk.unfreeze();
        }
        process::signal("KILL", &pids);
        let mut killed = 0;
        for number in numbers {
            killed += usize::from(self.replicas[*number].kill());
        }
        killed
    }

    /// Releases `holder`'s hold on these replicas, and starts them unless another step holds them.
    pub(crate) fn revive(&mut self, holder: StepId, numbers: &[usize]) {
        for number in numbers {
            self.replicas[*number].down.remove(&holder);
            self.launch(*number);
        }
    }

    pub(crate) fn pause(&mut self, holder: StepId, numbers: &[usize]) {
        let pids: Vec<u32> = numbers.iter().filter_map(|n| self.replicas[*n].pid()).collect();
        process::signal("STOP", &pids);
        for number in numbers {
            self.replicas[*number].paused.insert(holder);
        }
    }

    pub(crate) fn resume(&mut self, holder: StepId, numbers: &[usize]) {
        let mut pids = Vec::new();
        for number in numbers {
            let replica = &mut self.replicas[*number];
            replica.paused.remove(&holder);
            if replica.paused.is_empty() {
                pids.extend(replica.pid());
            }
        }
        process::signal("CONT", &pids);
    }

    /// Whether a replica is running, responsive and unaffected by process or disk faults.
    pub(crate) fn is_free(&self, number: usize) -> bool {
        let replica = &self.replicas[number];
        let is_active =
            replica.is_running() && replica.paused.is_empty() && !replica.disk.is_frozen();
        // A process that has just started has no SIGTERM handler yet, so require a status response.
        is_active && !self.excused(number, self.now()).0 && self.status(number).is_ok()
    }

    /// Empties a stopped replica's disk.
    pub(crate) fn wipe(&mut self, number: usize) -> Result<(), String> {
        self.replicas[number].disk.wipe()?;
        self.new_disk(number);
        Ok(())
    }

    /// Records that the replica's disk was replaced.
    pub(crate) fn new_disk(&self, number: usize) {
        self.incarnations[number].disks.fetch_add(1, Ordering::Relaxed);
    }

    /// Records misbehavior of a replica, which fails the run.
    pub(crate) fn report_violation(&mut self, what: String) {
        self.violations.push(what);
    }

    /// Checks that each disk is its own file system; the error names the missing prerequisite.
    pub(crate) fn needs_disks(&self) -> Result<(), String> {
        self.no_disks.as_ref().map_or(Ok(()), |missing| Err(missing.clone()))
    }

    pub(crate) fn no_namespaces(&self) -> Option<&str> {
        self.no_namespaces.as_deref()
    }

    /// Checks that I/O errors can be injected; the error names the missing prerequisite.
    pub(crate) fn needs_shim(&self) -> Result<(), String> {
        if self.has_shim { Ok(()) } else { Err("a C compiler".to_owned()) }
    }

    pub(crate) fn switch(&self, number: usize) -> &FaultSwitch {
        &self.switches[number]
    }

    pub(crate) fn shift_clock(&self, number: usize, milliseconds: i64) -> Result<(), String> {
        self.clock_library.as_ref().ok_or("libfaketime")?;
        let text =
            format!("{}{:.3}\n", if milliseconds < 0 { "" } else { "+" }, seconds(milliseconds));
        // Replace the file atomically, so that the process never reads a partial offset.
        let file = self.clock_file(number);
        let new = file.with_extension("new");
        std::fs::write(&new, text)
            .and_then(|()| std::fs::rename(&new, &file))
            .map_err(|e| e.to_string())
    }
}

fn seconds(milliseconds: i64) -> f64 {
    Duration::from_millis(milliseconds.unsigned_abs()).as_secs_f64()
        * if milliseconds < 0 { -1.0 } else { 1.0 }
}

fn find_clock_library() -> Option<PathBuf> {
    let lib = Path::new("/usr/lib");
    let dirs = std::fs::read_dir(lib).ok()?.flatten().map(|entry| entry.path());
    let mut candidates = dirs.chain([lib.to_owned()]).map(|dir| dir.join(CLOCK_LIBRARY));
    candidates.find(|library| library.exists())
}
