//! Performs and records operator actions on replicas and disks, and collects the final states.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use super::World;
use crate::checkers::{Deed, Stand, What};
use crate::nemesis::damage::REFUSED;
use crate::replica::manner::Manner;
use crate::replica::{Holder, status};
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
    status.success() || status.signal() == Some(SIGTERM) || status.code() == Some(REFUSED)
}

impl World {
    /// Records an operator event.
    pub(crate) fn did(&mut self, what: What, number: usize) {
        let (at, replica) = (nanos(self.now()), self.name(number).to_owned());
        self.deeds.push(Deed { at, what, replica });
    }

    /// Records a `Level` event if all founders hold every push acknowledged so far.
    pub(crate) fn note_level(&mut self) {
        let at = nanos(self.now());
        let cluster = |number| self.status(number).map(|status| status.cluster);
        let one = (1..self.founders).all(|number| cluster(number) == cluster(0));
        if one && self.well().is_ok() && self.await_applied(APPLY_LIMIT).is_some() {
            let cluster = cluster(0).unwrap_or_default();
            self.deeds.push(Deed { at, what: What::Level, replica: cluster });
        }
    }

    /// Sends SIGTERM to these replicas at once, and keeps them down for `holder`.
    pub(crate) fn stop(&mut self, holder: Holder, numbers: &[usize]) {
        self.tend();
        for number in numbers {
            self.replicas[*number].down.insert(holder);
        }
        let pids: Vec<u32> = numbers.iter().filter_map(|n| self.replicas[*n].pid()).collect();
        process::signal("TERM", &pids);
        for number in
            numbers.iter().filter(|n| self.replicas[**n].runs()).copied().collect::<Vec<_>>()
        {
            let name = self.name(number).to_owned();
            match self.replicas[number].stop(STOP_LIMIT) {
                Some(status) if is_clean_exit(status) => {}
                Some(status) => {
                    self.complain(format!("{name} exited with {status} after SIGTERM"));
                }
                None => {
                    self.complain(format!("{name} did not stop within {STOP_LIMIT:?}"));
                    self.kill(holder, &[number]);
                }
            }
        }
    }

    /// Takes a point-in-time copy of each disk, like a volume snapshot.
    pub(crate) fn copy_disks(&mut self, holder: Holder, numbers: &[usize]) -> Result<(), String> {
        numbers.iter().try_for_each(|number| {
            let copy = self.replicas[*number].disk.elsewhere();
            self.copy_disk(holder, *number, &copy)
        })
    }

    fn copy_disk(&mut self, holder: Holder, from: usize, to: &PathBuf) -> Result<(), String> {
        if to.exists() {
            std::fs::remove_dir_all(to).map_err(|err| err.to_string())?;
        }
        self.pause(holder, &[from]);
        let copied = tools::copy_folder(&self.replicas[from].disk.data(), to);
        self.resume(holder, &[from]);
        copied
    }

    /// Starts the spare replica on a copy of the disk of `from`.
    pub(crate) fn start_copy(&mut self, holder: Holder, from: usize) -> Result<(), String> {
        let spare = self.founders;
        self.kill(holder, &[spare]);
        self.wipe(spare)?;
        let to = self.replicas[spare].disk.data();
        self.copy_disk(holder, from, &to)?;
        self.did(What::Copied, from);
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
        self.folder.join("backup.snapshot")
    }

    /// Tries to save a snapshot. Returns whether one exists, possibly from an earlier call.
    pub(crate) fn save(&self) -> bool {
        let (program, file) = (process::program(), self.backup().display().to_string());
        let running = self.running().into_iter();
        let urls: Vec<String> =
            running.map(|number| format!("http://{}", self.place.web(number))).collect();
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
        let overridden = |number: &usize| self.replicas[*number].manner != Manner::default();
        let overridden: Vec<usize> = founders.iter().copied().filter(overridden).collect();
        self.stop(Holder::MAX, &overridden);
        for number in founders {
            self.replicas[number].manner = Manner::default();
            self.replicas[number].down.clear();
        }
        self.settle(REST);
        self.did(What::Settled, 0);
    }

    /// Waits for `time`, restarting replicas that exit, as a supervisor would.
    pub(crate) fn settle(&mut self, time: Duration) {
        let start = Instant::now();
        while start.elapsed() < time {
            self.tend();
            self.expected().into_iter().for_each(|number| self.launch(number));
            std::thread::sleep(START_INTERVAL);
        }
        self.tend();
    }

    /// Sends a test push to every replica, then collects each replica's final state.
    pub(crate) fn stands(&self) -> Vec<Stand> {
        let expected = self.expected();
        let accepted: Vec<String> = expected
            .iter()
            .filter(|number| self.accepts_push(**number))
            .map(|n| self.name(*n).to_owned())
            .collect();
        let mut stands = Vec::new();
        eventually(CONVERGE_LIMIT, || {
            stands = expected.iter().map(|number| self.final_state(*number, &accepted)).collect();
            let ready = || stands.iter().filter(|final_state: &&Stand| final_state.ready);
            let agree = |a: &Stand, b: &Stand| a.cluster != b.cluster || a.bytes == b.bytes;
            ready().all(|a| ready().all(|b| agree(a, b))).then_some(())
        });
        stands
    }

    fn accepts_push(&self, number: usize) -> bool {
        let target = format!("/metrics/job/harness/taken/{}", self.name(number));
        let response =
            http::ask(self.place.web(number), "PUT", &target, b"taken 1\n", REQUEST_TIMEOUT);
        response.is_ok_and(|response| response.status == 200)
    }

    fn final_state(&self, number: usize, accepted: &[String]) -> Stand {
        let (web, replica) = (self.place.web(number), self.name(number).to_owned());
        let runs = self.replicas[number].runs();
        let reason = match status::ready(web) {
            Ok(()) => String::new(),
            Err(why) if runs => why,
            Err(_) => self.last_error(number),
        };
        let scrape = http::ask(web, "GET", "/metrics", b"", REQUEST_TIMEOUT);
        let body =
            scrape.ok().filter(|response| response.status == 200).map(|response| response.text());
        let body = body.unwrap_or_default();
        let lacks = |name: &&String| !body.contains(&format!("taken=\"{name}\""));
        let mut hasher = DefaultHasher::new();
        body.hash(&mut hasher);
        Stand {
            ready: reason.is_empty(),
            says: reason,
            cluster: self.status(number).map(|status| status.cluster).unwrap_or_default(),
            disk: self.lives[number].read().0,
            takes: accepted.contains(&replica),
            lacks: accepted.iter().filter(lacks).cloned().collect(),
            bytes: hasher.finish(),
            replica,
        }
    }

    /// The last error that the replica logged.
    fn last_error(&self, number: usize) -> String {
        let output = self.replicas[number].said();
        let mut errors = output.lines().rev().filter(|line| line.contains("level=error"));
        errors.next().unwrap_or_default().to_owned()
    }
}
