//! Performs and records operator actions on replicas and disks, and collects the final states.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use super::World;
use crate::checkers::{EventKind, FinalState, OperatorEvent};
use crate::nemesis::corrupt::EXIT_REJECTED;
use crate::replica::overrides::FlagOverrides;
use crate::replica::{StepId, status};
use crate::support::{eventually, http, process, tools};
use crate::watch::nanos;

/// How long a replica may take to stop.
const STOP_LIMIT: Duration = Duration::from_secs(25);
/// The interval between restarts of a replica that exits at startup.
const START_INTERVAL: Duration = Duration::from_secs(2);
/// How long the replicas' scrapes may take to become equal.
const CONVERGE_LIMIT: Duration = Duration::from_secs(3);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const SIGTERM: i32 = 15;
/// The time that connected replicas need to settle which cluster survives.
const REST: Duration = Duration::from_secs(15);
/// How long replication to all founders may take.
const APPLY_LIMIT: Duration = Duration::from_millis(500);

/// Whether an exit after SIGTERM is acceptable. A process that has just started has no signal handler
/// yet, or may be about to reject its disk.
fn is_clean_exit(status: ExitStatus) -> bool {
    status.success() || status.signal() == Some(SIGTERM) || status.code() == Some(EXIT_REJECTED)
}

impl World {
    /// Records an operator event.
    pub(crate) fn record(&mut self, what: EventKind, number: usize) {
        let (at, replica) = (nanos(self.now()), self.name(number).to_owned());
        self.operator_events.push(OperatorEvent { at, what, replica });
    }

    /// Records a `Level` event if all founders hold every push acknowledged so far.
    pub(crate) fn record_if_replicated(&mut self) {
        let at = nanos(self.now());
        let cluster = |number| self.status(number).map(|status| status.cluster);
        let one = (1..self.founders).all(|number| cluster(number) == cluster(0));
        if one && self.check_healthy().is_ok() && self.await_applied(APPLY_LIMIT).is_some() {
            let cluster = cluster(0).unwrap_or_default();
            self.operator_events.push(OperatorEvent {
                at,
                what: EventKind::Level,
                replica: cluster,
            });
        }
    }

    /// Sends SIGTERM to these replicas at once, and keeps them down for `holder`.
    pub(crate) fn stop(&mut self, holder: StepId, numbers: &[usize]) {
        self.poll();
        for number in numbers {
            self.replicas[*number].down.insert(holder);
        }
        let pids: Vec<u32> = numbers.iter().filter_map(|n| self.replicas[*n].pid()).collect();
        process::signal("TERM", &pids);
        for number in
            numbers.iter().filter(|n| self.replicas[**n].is_running()).copied().collect::<Vec<_>>()
        {
            let name = self.name(number).to_owned();
            match self.replicas[number].stop(STOP_LIMIT) {
                Some(status) if is_clean_exit(status) => {}
                Some(status) => {
                    self.report_violation(format!("{name} exited with {status} after SIGTERM"));
                }
                None => {
                    self.report_violation(format!("{name} did not stop within {STOP_LIMIT:?}"));
                    self.kill(holder, &[number]);
                }
            }
        }
    }

    /// Replaces a stopped replica's disk with its copy.
    pub(crate) fn roll_back(&mut self, number: usize) -> Result<(), String> {
        self.wipe(number)?;
        let disk = &self.replicas[number].disk;
        tools::copy_dir(&disk.backup_path(), &disk.data())?;
        // Sync as an operator would; otherwise a power cut leaves empty files.
        tools::run("sync", &["-f", &disk.data().display().to_string()]).map(drop)
    }

    /// Takes a point-in-time copy of each disk, like a volume snapshot.
    pub(crate) fn copy_disks(&mut self, holder: StepId, numbers: &[usize]) -> Result<(), String> {
        numbers.iter().try_for_each(|number| {
            let copy = self.replicas[*number].disk.backup_path();
            self.copy_disk(holder, *number, &copy)
        })
    }

    fn copy_disk(&mut self, holder: StepId, from: usize, to: &PathBuf) -> Result<(), String> {
        if to.exists() {
            std::fs::remove_dir_all(to).map_err(|err| err.to_string())?;
        }
        self.pause(holder, &[from]);
        let copied = tools::copy_dir(&self.replicas[from].disk.data(), to);
        self.resume(holder, &[from]);
        copied
    }

    /// Starts the spare replica on a copy of the disk of `from`.
    pub(crate) fn start_copy(&mut self, holder: StepId, from: usize) -> Result<(), String> {
        let spare = self.founders;
        self.kill(holder, &[spare]);
        self.wipe(spare)?;
        let to = self.replicas[spare].disk.data();
        self.copy_disk(holder, from, &to)?;
        self.record(EventKind::Copied, from);
        self.revive(holder, &[spare]);
        Ok(())
    }

    /// Recovers a stopped replica's disk as a new cluster.
    pub(crate) fn recover(&mut self, number: usize) -> Result<String, String> {
        let data = self.replicas[number].disk.data().display().to_string();
        let args = ["recover", "--force-new-cluster", "--storage.path", &data, "-o", "json"];
        let output = tools::run(&process::program().display().to_string(), &args)?;
        self.new_disk(number);
        Ok(output.split_whitespace().collect())
    }

    fn backup(&self) -> PathBuf {
        self.dir.join("backup.snapshot")
    }

    /// Tries to save a snapshot. Returns whether one exists, possibly from an earlier call.
    pub(crate) fn save(&self) -> bool {
        let (program, file) = (process::program(), self.backup().display().to_string());
        let running = self.running().into_iter();
        let urls: Vec<String> =
            running.map(|number| format!("http://{}", self.network.web(number))).collect();
        let args =
            ["ctl", "snapshot", "save", &file, "--timeout", "2s", "--endpoint", &urls.join(",")];
        let _saved = tools::run(&program.display().to_string(), &args);
        self.backup().exists()
    }

    /// Restores the saved snapshot into a stopped replica's empty data directory.
    pub(crate) fn restore(&self, number: usize) -> Result<(), String> {
        let (program, file) = (process::program(), self.backup().display().to_string());
        let data = self.replicas[number].disk.data().display().to_string();
        let name = self.name(number);
        let args =
            ["ctl", "snapshot", "restore", &file, "--storage.path", &data, "--cluster.name", name];
        let args = [&args[..], &["--replace-cluster"]].concat();
        tools::run(&program.display().to_string(), &args).map(drop)
    }

    /// The replicas that should be running: the founders, and the clone if there is one.
    fn expected(&self) -> Vec<usize> {
        let has_disk = |number: &usize| self.replicas[*number].disk.data().exists();
        (0..self.count()).filter(|number| *number < self.founders || has_disk(number)).collect()
    }

    /// Runs all founders with their normal flags, and gives them time to settle.
    pub(crate) fn rest(&mut self) {
        let founders: Vec<usize> = (0..self.founders).collect();
        let overridden =
            |number: &usize| self.replicas[*number].overrides != FlagOverrides::default();
        let overridden: Vec<usize> = founders.iter().copied().filter(overridden).collect();
        self.stop(StepId::MAX, &overridden);
        for number in founders {
            self.replicas[number].overrides = FlagOverrides::default();
            self.replicas[number].down.clear();
        }
        self.settle(REST);
        self.record(EventKind::Settled, 0);
    }

    /// Waits for `time`, restarting replicas that exit, as a supervisor would.
    pub(crate) fn settle(&mut self, time: Duration) {
        let start = Instant::now();
        while start.elapsed() < time {
            self.poll();
            self.expected().into_iter().for_each(|number| self.launch(number));
            std::thread::sleep(START_INTERVAL);
        }
        self.poll();
    }

    /// Sends a test push to every replica, then collects each replica's final state.
    pub(crate) fn final_states(&self) -> Vec<FinalState> {
        let expected = self.expected();
        let accepted: Vec<String> = expected
            .iter()
            .filter(|number| self.accepts_push(**number))
            .map(|n| self.name(*n).to_owned())
            .collect();
        let mut final_states = Vec::new();
        eventually(CONVERGE_LIMIT, || {
            final_states =
                expected.iter().map(|number| self.final_state(*number, &accepted)).collect();
            let ready =
                || final_states.iter().filter(|final_state: &&FinalState| final_state.ready);
            let agree =
                |a: &FinalState, b: &FinalState| a.cluster != b.cluster || a.bytes == b.bytes;
            ready().all(|a| ready().all(|b| agree(a, b))).then_some(())
        });
        final_states
    }

    fn accepts_push(&self, number: usize) -> bool {
        let target = format!("/metrics/job/harness/taken/{}", self.name(number));
        let response =
            http::send(self.network.web(number), "PUT", &target, b"taken 1\n", REQUEST_TIMEOUT);
        response.is_ok_and(|response| response.status == 200)
    }

    fn final_state(&self, number: usize, accepted: &[String]) -> FinalState {
        let (web, replica) = (self.network.web(number), self.name(number).to_owned());
        let runs = self.replicas[number].is_running();
        let reason = match status::ready(web) {
            Ok(()) => String::new(),
            Err(why) if runs => why,
            Err(_) => self.last_error(number),
        };
        let scrape = http::send(web, "GET", "/metrics", b"", REQUEST_TIMEOUT);
        let body =
            scrape.ok().filter(|response| response.status == 200).map(|response| response.text());
        let body = body.unwrap_or_default();
        let lacks = |name: &&String| !body.contains(&format!("taken=\"{name}\""));
        let mut hasher = DefaultHasher::new();
        body.hash(&mut hasher);
        FinalState {
            ready: reason.is_empty(),
            reason,
            cluster: self.status(number).map(|status| status.cluster).unwrap_or_default(),
            disk: self.incarnations[number].read().0,
            accepts_pushes: accepted.contains(&replica),
            lacks: accepted.iter().filter(lacks).cloned().collect(),
            bytes: hasher.finish(),
            replica,
        }
    }

    /// The last error that the replica logged.
    fn last_error(&self, number: usize) -> String {
        let output = self.replicas[number].log_output();
        let mut errors = output.lines().rev().filter(|line| line.contains("level=error"));
        errors.next().unwrap_or_default().to_owned()
    }
}
