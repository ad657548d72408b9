//! A network of its own for the time of a test. Needs root.

use std::ffi::OsStr;
use std::process::Command;

use super::process::Run;
use crate::support::tools;

/// It has no name, so that it goes with its last process.
pub(crate) struct Netns(Run);

impl Netns {
    pub(crate) fn new() -> Netns {
        let mut holder = Command::new("unshare");
        holder.args(["--net", "sh", "-c", "echo inside >&2; exec sleep 900"]);
        let space = Netns(Run::start(holder));
        space.0.until_said("inside");
        space.sh("ip link set lo up").unwrap();
        space
    }

    /// By which `ip` knows it.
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

    /// What a script prints there, or why it failed.
    pub(crate) fn sh(&self, script: &str) -> Result<String, String> {
        tools::run("nsenter", &[&self.flag(), "sh", "-ec", script])
    }
}
