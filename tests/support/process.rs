//! Processes beside the test: quorumgate above all.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use super::{eventually, tools};

/// The quorumgate under test: the one that `QUORUMGATE_BIN` names, or else the one just built.
pub(crate) fn program() -> PathBuf {
    std::env::var_os("QUORUMGATE_BIN")
        .unwrap_or_else(|| env!("CARGO_BIN_EXE_quorumgate").into())
        .into()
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
