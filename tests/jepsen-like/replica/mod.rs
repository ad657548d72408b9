//! One replica: its process, its disk and its log output.

pub(crate) mod health;
pub(crate) mod overrides;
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
use overrides::FlagOverrides;

/// Identifies the schedule step that holds a fault on a replica. The harness uses the highest values.
pub(crate) type StepId = usize;

/// The message of the server's panic hook in `src/telemetry/panic.rs`.
pub(crate) const PANIC: &str = "broken invariant";

/// Fragments of panics that faults explain: a failpoint, a failed fsync in raft-engine, and a deleted
/// data directory.
const EXPECTED_PANICS: [&str; 3] = ["failpoint", "fdatasync", "was removed, moved or replaced"];

/// The log lines with panics that no fault explains.
pub(crate) fn panics(log: &str) -> impl Iterator<Item = &str> {
    let explained = |line: &&str| EXPECTED_PANICS.iter().any(|word| line.contains(word));
    log.lines().filter(|line| line.contains(PANIC)).filter(move |line| !explained(line))
}

pub(crate) struct Replica {
    pub(crate) name: String,
    pub(crate) disk: Disk,
    process: Option<Process>,
    log: File,
    /// Whether it must be removed from the cluster as soon as possible.
    pub(crate) pending_removal: bool,
    /// The steps that keep it down.
    pub(crate) down: BTreeSet<StepId>,
    /// The steps that keep it paused.
    pub(crate) paused: BTreeSet<StepId>,
    /// Added to its environment at each start.
    pub(crate) environment: Vec<(String, String)>,
    /// The binary to start instead of the one under test.
    pub(crate) program: Option<PathBuf>,
    /// How often it was started.
    pub(crate) starts: usize,
    pub(crate) overrides: FlagOverrides,
}

impl Replica {
    pub(crate) fn new(name: &str, disk: Disk, logs: &Path) -> Replica {
        let log = logs.join(format!("{name}.log"));
        Replica {
            name: name.to_owned(),
            disk,
            process: None,
            log: File::options().create(true).append(true).read(true).open(log).unwrap(),
            pending_removal: false,
            down: BTreeSet::new(),
            paused: BTreeSet::new(),
            environment: Vec::new(),
            program: None,
            starts: 0,
            overrides: FlagOverrides::default(),
        }
    }

    /// Starts the process, which must not be running.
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

    /// The binary that the process is running.
    pub(crate) fn executable(&self) -> Option<PathBuf> {
        std::fs::read_link(format!("/proc/{}/exe", self.pid()?)).ok()
    }

    pub(crate) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// The exit status, if the process has exited by itself since the last call.
    pub(crate) fn take_exit_status(&mut self) -> Option<ExitStatus> {
        let status = self.process.as_mut()?.exit_status()?;
        self.process = None;
        Some(status)
    }

    /// Sends SIGKILL. Returns whether that killed a process.
    pub(crate) fn kill(&mut self) -> bool {
        let Some(mut process) = self.process.take() else { return false };
        // A process that is blocked on a frozen disk cannot be killed.
        self.disk.unfreeze();
        process.kill().signal() == Some(9)
    }

    /// Sends SIGTERM and waits for the exit; `None` on timeout.
    pub(crate) fn stop(&mut self, limit: Duration) -> Option<ExitStatus> {
        process::signal("TERM", &[self.pid()?]);
        let status = self.process.as_mut()?.wait(limit)?;
        self.process = None;
        Some(status)
    }

    /// The process state in `/proc`; `T` means stopped.
    pub(crate) fn kernel_state(&self) -> Option<char> {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.pid()?)).ok()?;
        stat.rsplit_once(") ")?.1.chars().next()
    }

    /// The log output of all its starts.
    pub(crate) fn log_output(&self) -> String {
        process::read_log(&self.log)
    }

    /// Appends a note from the harness to the log output.
    pub(crate) fn note(&self, text: &str) {
        drop(writeln!(&self.log, "--- {text}"));
    }

    /// Resident bytes, open files and threads, if the process is running.
    pub(crate) fn resources(&self) -> Option<(u64, u64, u64)> {
        let pid = self.pid()?;
        let memory = std::fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
        let pages: u64 = memory.split(' ').nth(1)?.parse().ok()?;
        let entries =
            |dir: &str| Some(std::fs::read_dir(format!("/proc/{pid}/{dir}")).ok()?.count() as u64);
        Some((pages * 4096, entries("fd")?, entries("task")?))
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.kill();
    }
}
