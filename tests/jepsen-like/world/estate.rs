//! What an operator does to replicas and their disks, the account of it, and how the replicas stand
//! in the end.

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
/// How often one that refuses to start is started again.
const START_INTERVAL: Duration = Duration::from_secs(2);
/// How long replicas that show different things may take to show the same.
const LEVEL_LIMIT: Duration = Duration::from_secs(3);
const ANSWER_LIMIT: Duration = Duration::from_secs(5);
const SIGTERM: i32 = 15;
/// After so long those that can reach each other know which cluster goes on.
const REST: Duration = Duration::from_secs(15);
/// How long all that is stored may take to get from one replica to the others.
const APPLY_LIMIT: Duration = Duration::from_millis(500);

/// Whoever has only just been started does not know yet that SIGTERM asks for an end in order, or may be
/// about to refuse its disk.
fn is_orderly(status: ExitStatus) -> bool {
    status.success() || status.signal() == Some(SIGTERM) || status.code() == Some(REFUSED)
}

impl World {
    /// Puts something on record by which pushes may be lost.
    pub(crate) fn did(&mut self, what: What, number: usize) {
        let (at, replica) = (nanos(self.now()), self.name(number).to_owned());
        self.deeds.push(Deed { at, what, replica });
    }

    /// Puts on record if all founders hold everything that was acknowledged until now.
    pub(crate) fn note_level(&mut self) {
        let at = nanos(self.now());
        let cluster = |number| self.status(number).map(|status| status.cluster);
        let one = (1..self.founders).all(|number| cluster(number) == cluster(0));
        if one && self.well().is_ok() && self.await_applied(APPLY_LIMIT).is_some() {
            let cluster = cluster(0).unwrap_or_default();
            self.deeds.push(Deed { at, what: What::Level, replica: cluster });
        }
    }

    /// Asks replicas to stop, all at once, and keeps them down for `holder`.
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
                Some(status) if is_orderly(status) => {}
                Some(status) => {
                    self.complain(format!("{name} was to stop, and ended with {status}"));
                }
                None => {
                    self.complain(format!("{name} did not stop within {STOP_LIMIT:?}"));
                    self.kill(holder, &[number]);
                }
            }
        }
    }

    /// Copies disks as they are at one moment each, as a storage system does.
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

    /// Starts a copy of a disk as the replica that is not one of the founders.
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

    /// Makes a stopped replica's disk a cluster of its own.
    pub(crate) fn recover(&mut self, number: usize) -> Result<String, String> {
        let data = self.replicas[number].disk.data().display().to_string();
        let args = ["recover", "--force-new-cluster", "--storage.path", &data, "-o", "json"];
        let said = tools::run(&process::program().display().to_string(), &args)?;
        self.new_disk(number);
        Ok(said.split_whitespace().collect())
    }

    fn backup(&self) -> PathBuf {
        self.folder.join("backup.snapshot")
    }

    /// Saves a snapshot; whether there is one, be it an older one.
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

    /// Gives a stopped replica's empty folder the state of the snapshot.
    pub(crate) fn restore(&self, number: usize) -> Result<(), String> {
        let (program, file) = (process::program(), self.backup().display().to_string());
        let data = self.replicas[number].disk.data().display().to_string();
        let name = self.name(number);
        let args =
            ["ctl", "snapshot", "restore", &file, "--storage.path", &data, "--cluster.name", name];
        let args = [&args[..], &["--replace-cluster"]].concat();
        tools::run(&program.display().to_string(), &args).map(drop)
    }

    /// Those that are meant to run: the founders, and the copy that was started beside them.
    fn meant(&self) -> Vec<usize> {
        let has_disk = |number: &usize| self.replicas[*number].disk.data().exists();
        (0..self.count()).filter(|number| *number < self.founders || has_disk(number)).collect()
    }

    /// Starts everybody with the flags that all have, and gives them time to find their place.
    pub(crate) fn rest(&mut self) {
        let founders: Vec<usize> = (0..self.founders).collect();
        let odd = |number: &usize| self.replicas[*number].manner != Manner::default();
        let odd: Vec<usize> = founders.iter().copied().filter(odd).collect();
        self.stop(Holder::MAX, &odd);
        for number in founders {
            self.replicas[number].manner = Manner::default();
            self.replicas[number].down.clear();
        }
        self.settle(REST);
        self.did(What::Settled, 0);
    }

    /// Lets time pass, and starts whoever ends, as a supervisor does.
    pub(crate) fn settle(&mut self, time: Duration) {
        let begun = Instant::now();
        while begun.elapsed() < time {
            self.tend();
            self.meant().into_iter().for_each(|number| self.launch(number));
            std::thread::sleep(START_INTERVAL);
        }
        self.tend();
    }

    /// Has every replica take a push if it does, and tells what each shows and says then.
    pub(crate) fn stands(&self) -> Vec<Stand> {
        let meant = self.meant();
        let taken: Vec<String> = meant
            .iter()
            .filter(|number| self.takes(**number))
            .map(|n| self.name(*n).to_owned())
            .collect();
        let mut stands = Vec::new();
        eventually(LEVEL_LIMIT, || {
            stands = meant.iter().map(|number| self.stand(*number, &taken)).collect();
            let ready = || stands.iter().filter(|stand: &&Stand| stand.ready);
            let agree = |a: &Stand, b: &Stand| a.cluster != b.cluster || a.bytes == b.bytes;
            ready().all(|a| ready().all(|b| agree(a, b))).then_some(())
        });
        stands
    }

    fn takes(&self, number: usize) -> bool {
        let target = format!("/metrics/job/harness/taken/{}", self.name(number));
        let answer = http::ask(self.place.web(number), "PUT", &target, b"taken 1\n", ANSWER_LIMIT);
        answer.is_ok_and(|answer| answer.status == 200)
    }

    fn stand(&self, number: usize, taken: &[String]) -> Stand {
        let (web, replica) = (self.place.web(number), self.name(number).to_owned());
        let runs = self.replicas[number].runs();
        let says = match status::ready(web) {
            Ok(()) => String::new(),
            Err(why) if runs => why,
            Err(_) => self.last_error(number),
        };
        let scrape = http::ask(web, "GET", "/metrics", b"", ANSWER_LIMIT);
        let shown = scrape.ok().filter(|answer| answer.status == 200).map(|answer| answer.text());
        let shown = shown.unwrap_or_default();
        let lacks = |name: &&String| !shown.contains(&format!("taken=\"{name}\""));
        let mut hasher = DefaultHasher::new();
        shown.hash(&mut hasher);
        Stand {
            ready: says.is_empty(),
            says,
            cluster: self.status(number).map(|status| status.cluster).unwrap_or_default(),
            disk: self.lives[number].read().0,
            takes: taken.contains(&replica),
            lacks: taken.iter().filter(lacks).cloned().collect(),
            bytes: hasher.finish(),
            replica,
        }
    }

    /// Why a replica does not run, by what it said last.
    fn last_error(&self, number: usize) -> String {
        let said = self.replicas[number].said();
        let mut errors = said.lines().rev().filter(|line| line.contains("level=error"));
        errors.next().unwrap_or_default().to_owned()
    }
}
