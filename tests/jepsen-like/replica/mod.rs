//! One replica: its process, its disk, and what it said.

pub(crate) mod manner;
pub(crate) mod signs;
pub(crate) mod status;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use crate::disk::Disk;
use crate::support::process::{self, Process};
use manner::Manner;

/// Whatever keeps a replica from running: the number of a step of the schedule, or of nobody's.
pub(crate) type Holder = usize;

/// With this the server's panic hook begins, in `src/telemetry/panic.rs`.
pub(crate) const PANIC: &str = "broken invariant";

/// With one of these a panic tells of a fault, rightly: a place to fail at, an fsync of raft-engine that
/// failed, a folder that was deleted.
const OF_FAULTS: [&str; 3] = ["failpoint", "fdatasync", "was removed, moved or replaced"];

/// The lines that tell of panics which no fault explains.
pub(crate) fn panics(said: &str) -> impl Iterator<Item = &str> {
    let explained = |line: &&str| OF_FAULTS.iter().any(|word| line.contains(word));
    said.lines().filter(|line| line.contains(PANIC)).filter(move |line| !explained(line))
}

pub(crate) struct Replica {
    pub(crate) name: String,
    pub(crate) disk: Disk,
    process: Option<Process>,
    log: File,
    /// Whether it is to be removed as soon as that is possible.
    pub(crate) leaves: bool,
    /// Who wants it not to run.
    pub(crate) down: BTreeSet<Holder>,
    /// Who wants it not to move.
    pub(crate) paused: BTreeSet<Holder>,
    /// Added to its environment at each start.
    pub(crate) environment: Vec<(String, String)>,
    /// Started in place of the binary under test.
    pub(crate) program: Option<PathBuf>,
    /// How often it was started.
    pub(crate) starts: usize,
    pub(crate) manner: Manner,
}

impl Replica {
    pub(crate) fn new(name: &str, disk: Disk, logs: &Path) -> Replica {
        let log = logs.join(format!("{name}.log"));
        Replica {
            name: name.to_owned(),
            disk,
            process: None,
            log: File::options().create(true).append(true).read(true).open(log).unwrap(),
            leaves: false,
            down: BTreeSet::new(),
            paused: BTreeSet::new(),
            environment: Vec::new(),
            program: None,
            starts: 0,
            manner: Manner::default(),
        }
    }

    /// Starts its process, which must not run.
    pub(crate) fn start(&mut self, mut command: Command) -> std::io::Result<()> {
        self.starts += 1;
        self.note(&format!("start {}", self.starts));
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        self.process = Some(Process::start(&mut command, &self.log)?);
        Ok(())
    }

    pub(crate) fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Process::pid)
    }

    /// The file that its process was started from.
    pub(crate) fn executable(&self) -> Option<PathBuf> {
        std::fs::read_link(format!("/proc/{}/exe", self.pid()?)).ok()
    }

    pub(crate) fn runs(&self) -> bool {
        self.process.is_some()
    }

    /// How the process has ended, if it has done so by itself since this was asked last.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        let status = self.process.as_mut()?.ended()?;
        self.process = None;
        Some(status)
    }

    /// Ends the process the hard way; whether there was one that this ended.
    pub(crate) fn kill(&mut self) -> bool {
        let Some(mut process) = self.process.take() else { return false };
        // One that waits for a frozen disk cannot be killed.
        self.disk.unfreeze();
        process.kill().signal() == Some(9)
    }

    /// Asks the process to stop and waits for it; `None`: it does not.
    pub(crate) fn stop(&mut self, limit: Duration) -> Option<ExitStatus> {
        process::signal("TERM", &[self.pid()?]);
        let status = self.process.as_mut()?.wait(limit)?;
        self.process = None;
        Some(status)
    }

    /// The state that the kernel shows: `T` is stopped.
    pub(crate) fn kernel_state(&self) -> Option<char> {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.pid()?)).ok()?;
        stat.rsplit_once(") ")?.1.chars().next()
    }

    /// All that it has said, over all its starts.
    pub(crate) fn said(&self) -> String {
        process::said(&self.log)
    }

    /// A remark of the harness in its log.
    pub(crate) fn note(&self, text: &str) {
        drop(writeln!(&self.log, "--- {text}"));
    }

    /// Resident bytes, open files and threads, if it runs.
    pub(crate) fn resources(&self) -> Option<(u64, u64, u64)> {
        let pid = self.pid()?;
        let memory = std::fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
        let pages: u64 = memory.split(' ').nth(1)?.parse().ok()?;
        let entries = |folder: &str| {
            Some(std::fs::read_dir(format!("/proc/{pid}/{folder}")).ok()?.count() as u64)
        };
        Some((pages * 4096, entries("fd")?, entries("task")?))
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.kill();
    }
}
