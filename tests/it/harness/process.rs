//! Starts quorumgate or the Pushgateway for a test, on a free port and in a temporary directory.

use std::path::Path;
use std::process::Command;

use super::{dependency, deps, eventually, http, skip};
use crate::support::process;
pub(crate) use crate::support::process::{PATIENCE, Run};
pub(crate) use crate::support::pushgateway::Original;
use crate::support::replica::replica_command;
pub(crate) use crate::support::server::{Server, free_port};

const ORIGINAL: &str = "the Pushgateway";

/// quorumgate as a command.
pub(crate) fn gate_command() -> Command {
    Command::new(process::program())
}

/// quorumgate as a command that serves on a free port, with its data in `folder`.
pub(crate) fn gate_in(folder: &Path, flags: &[&str]) -> Command {
    let mut command = replica_command(gate_command(), "127.0.0.1:0", &folder.join("data"));
    command.args(flags).current_dir(folder);
    command
}

impl Server {
    /// quorumgate on a free port with a new folder.
    pub(crate) fn gate(flags: &[&str]) -> Server {
        let folder = tempfile::tempdir().unwrap();
        Server::gate_in(folder.path(), flags).keeping(folder)
    }

    /// quorumgate on a free port with its data in `folder`.
    pub(crate) fn gate_in(folder: &Path, flags: &[&str]) -> Server {
        Server::run(gate_in(folder, flags))
    }

    /// As `gate_in`, with more in its environment.
    pub(crate) fn gate_with(folder: &Path, flags: &[&str], environment: &[(&str, &str)]) -> Server {
        let mut command = gate_in(folder, flags);
        command.envs(environment.iter().copied());
        Server::run(command)
    }

    /// quorumgate started in `folder` with these flags alone.
    pub(crate) fn gate_bare(folder: &Path, flags: &[&str]) -> Server {
        let mut command = gate_command();
        command.args(flags).current_dir(folder);
        Server::run(command)
    }

    /// quorumgate as a command that starts it.
    pub(crate) fn run(command: Command) -> Server {
        Server::spawn("quorumgate", command, None, PATIENCE).unwrap_or_else(|err| panic!("{err}"))
    }

    /// The original Pushgateway, or nothing where it is not installed or does not know the flags.
    pub(crate) fn original(flags: &[&str]) -> Option<Server> {
        let needs_reference = flags.iter().any(|flag| flag.contains("utf8"));
        let original = if needs_reference { Original::reference() } else { Original::find() }?;
        // Between choosing a free port and its use by the child another process may take it.
        Some(eventually(PATIENCE, "the original to listen", || original.start(flags)))
    }

    pub(crate) fn is_original(&self) -> bool {
        self.name == ORIGINAL
    }

    /// Waits until `/-/ready` returns 200.
    pub(crate) fn until_ready(&self) {
        eventually(PATIENCE, "a replica to be ready", || {
            (self.send("GET", "/-/ready", "").status == 200).then_some(())
        });
    }

    /// A plain request that must be answered.
    pub(crate) fn send(&self, method: &str, target: &str, body: &str) -> http::Response {
        http::send(self.addr(), method, target, body.as_bytes())
    }

    /// The same with headers instead of a body.
    pub(crate) fn send_with(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
    ) -> http::Response {
        http::exchange(self.addr(), &http::request(method, target, headers, b""))
            .unwrap_or_else(|e| panic!("{method} {target} got no answer: {e}"))
    }

    /// A figure that the kernel has of the process's memory, such as `VmHWM`, in bytes.
    pub(crate) fn memory(&self, field: &str) -> u64 {
        process::memory(self.pid(), field)
    }

    /// One of the process's own metrics, if it is there.
    pub(crate) fn metric(&self, name: &str) -> Option<f64> {
        self.send("GET", "/-/metrics", "").metric(name)
    }
}

impl Original {
    pub(crate) fn find() -> Option<Original> {
        let older = deps().join("pushgateway-1.5");
        let folder = if older.exists() { older } else { dependency("pushgateway-1.11")? };
        Some(Original::from_dir(&folder))
    }

    /// The original, if it is the version whose answers are recorded; else the skip is reported.
    pub(crate) fn reference() -> Option<Original> {
        let found = Original::find()?;
        if !found.is_reference() {
            skip(&format!("the Pushgateway is {}, not {}", found.version(), Original::REFERENCE));
        }
        Some(found).filter(Original::is_reference)
    }

    fn start(&self, flags: &[&str]) -> Option<Server> {
        let addr = free_port();
        let folder = tempfile::tempdir().unwrap();
        let mut command = self.command(addr, flags);
        command.current_dir(folder.path());
        Some(Server::spawn(ORIGINAL, command, Some(addr), PATIENCE).ok()?.keeping(folder))
    }
}
