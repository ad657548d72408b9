//! Processes beside the test: quorumgate above all.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use super::{eventually, tools, wait_for};

/// How long a test waits for a process to start or stop, or for a condition to hold.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// The quorumgate under test: the one that `QUORUMGATE_BIN` names, or else the one just built.
pub(crate) fn program() -> PathBuf {
    std::env::var_os("QUORUMGATE_BIN")
        .unwrap_or_else(|| env!("CARGO_BIN_EXE_quorumgate").into())
        .into()
}

/// The version of a Prometheus or etcd binary: the third word of its `--version` output.
pub(crate) fn version(program: &Path) -> String {
    let output = Command::new(program).arg("--version").output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    text.split_whitespace().nth(2).unwrap_or_default().to_owned()
}

/// A process that does not outlive the test.
pub(crate) struct Process(pub(crate) Child);

impl Process {
    /// Starts it. What it says on standard error goes to the end of `log`.
    pub(crate) fn start(command: &mut Command, log: &File) -> std::io::Result<Process> {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log.try_clone()?);
        command.spawn().map(Process)
    }

    pub(crate) fn pid(&self) -> u32 {
        self.0.id()
    }

    /// How it has ended, if it has.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        self.0.try_wait().unwrap()
    }

    /// Waits until it ends by itself; `None`: it does not.
    pub(crate) fn wait(&mut self, limit: Duration) -> Option<ExitStatus> {
        eventually(limit, || self.ended())
    }

    /// Ends it the hard way, as a crash would, unless it has ended; how it did.
    pub(crate) fn kill(&mut self) -> ExitStatus {
        // Fails only if it has already ended.
        drop(self.0.kill());
        self.0.wait().unwrap()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// A process, and what it says on standard error.
pub(crate) struct Run {
    process: Process,
    said: File,
}

impl Run {
    pub(crate) fn start(mut command: Command) -> Run {
        let said = tempfile::tempfile().unwrap();
        let process = Process::start(&mut command, &said);
        let process = process.unwrap_or_else(|e| panic!("cannot start {command:?}: {e}"));
        Run { process, said }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Everything said on standard error so far.
    pub(crate) fn stderr(&self) -> String {
        said(&self.said)
    }

    /// Waits for this to be said on standard error; everything said so far.
    pub(crate) fn until_said(&self, part: &str) -> String {
        wait_for(PATIENCE, part, || Some(self.stderr()).filter(|said| said.contains(part)))
    }

    /// Where quorumgate listens, once it has said so: `msg="listening" ... address=127.0.0.1:PORT`.
    pub(crate) fn listening(&self) -> Option<SocketAddr> {
        let said = self.stderr();
        // Its last line may still be on its way.
        let mut lines = said.rsplit_once('\n')?.0.lines();
        let line =
            lines.find(|l| l.contains("msg=\"listening\"") || l.contains("msg=listening"))?;
        line.split(" address=").nth(1)?.split(' ').next()?.trim_matches('"').parse().ok()
    }

    /// Sends a signal by its name, such as `TERM`.
    pub(crate) fn signal(&self, name: &str) {
        assert!(signal(name, &[self.pid()]), "the process is gone");
    }

    /// How the process has ended, if it has.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        self.process.ended()
    }

    /// Whether the process has ended by itself.
    pub(crate) fn has_stopped(&mut self) -> bool {
        self.ended().is_some()
    }

    /// Waits for the process to end by itself.
    pub(crate) fn wait(&mut self) -> ExitStatus {
        self.process.wait(PATIENCE).expect("the process does not stop")
    }

    /// Ends the process the hard way, as a crash would.
    pub(crate) fn kill(&mut self) {
        self.process.kill();
    }
}

/// A memory field of `/proc/PID/status`, such as `VmHWM`, in bytes.
pub(crate) fn memory(pid: u32, field: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    line.unwrap().split_whitespace().next().unwrap().parse::<u64>().unwrap() << 10
}

/// All that processes have said into this file, also one that has no name any more.
pub(crate) fn said(log: &File) -> String {
    use std::os::fd::AsRawFd as _;
    let bytes = std::fs::read(format!("/proc/self/fd/{}", log.as_raw_fd())).unwrap();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Sends a signal by its name to processes by their ids, or to groups by `-` and theirs, in one go;
/// whether all of them were there.
pub(crate) fn signal(name: &str, whom: &[impl ToString]) -> bool {
    let whom: Vec<String> = whom.iter().map(ToString::to_string).collect();
    // BusyBox does not accept `--` here.
    whom.is_empty()
        || tools::run("sh", &["-c", &format!("kill -{name} {}", whom.join(" "))]).is_ok()
}
