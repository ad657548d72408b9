//! A temporary network namespace. Requires root.

use std::ffi::OsStr;
use std::process::Command;

use super::process::LoggedProcess;
use crate::support::tools;

/// An anonymous network namespace, which disappears with its last process.
pub(crate) struct Netns(LoggedProcess);

impl Netns {
    pub(crate) fn new() -> Netns {
        let mut holder = Command::new("unshare");
        holder.args(["--net", "sh", "-c", "echo inside >&2; exec sleep 900"]);
        let netns = Netns(LoggedProcess::start(holder));
        netns.0.wait_for_log("inside");
        netns.sh("ip link set lo up").unwrap();
        netns
    }

    /// The process id that identifies the namespace to `ip`.
    pub(crate) fn pid(&self) -> u32 {
        self.0.pid()
    }

    fn flag(&self) -> String {
        format!("--net=/proc/{}/ns/net", self.pid())
    }

    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(self.flag()).arg(program);
        command
    }

    /// Runs a shell script in the namespace. Returns its stdout, or its stderr as the error.
    pub(crate) fn sh(&self, script: &str) -> Result<String, String> {
        tools::run("nsenter", &[&self.flag(), "sh", "-ec", script])
    }
}
