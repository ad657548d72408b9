//! The two programs under comparison, as real processes: each with its own temporary folder and a
//! free port, killed on drop, with what it said kept for the failure report.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use tempfile::TempDir;

use super::{dependency, deps, eventually, http, say, skip};
use crate::support::process::{self, Process};

/// How long a process may take to start or to stop.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// quorumgate as a command.
pub(crate) fn gate_command() -> Command {
    Command::new(process::program())
}

/// quorumgate as a command that serves on a free port, with its data in `folder`.
pub(crate) fn gate_in(folder: &Path, flags: &[&str]) -> Command {
    let mut command = gate_command();
    command.arg("--web.listen-address=127.0.0.1:0");
    command.arg(format!("--storage.path={}", folder.join("data").display()));
    command.args(flags).current_dir(folder);
    command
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
        process::said(&self.said)
    }

    /// Waits for this to be said on standard error; everything said so far.
    pub(crate) fn until_said(&self, part: &str) -> String {
        eventually(PATIENCE, part, || Some(self.stderr()).filter(|said| said.contains(part)))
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
        assert!(process::signal(name, &[self.pid()]), "the process is gone");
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

const ORIGINAL: &str = "the original";

/// A running server.
pub(crate) struct Server {
    name: &'static str,
    run: Run,
    addr: SocketAddr,
    /// Gone with the server, unless the test brought a folder of its own.
    folder: Option<TempDir>,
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
        let shown = format!("{command:?}");
        let mut run = Run::start(command);
        let addr = eventually(PATIENCE, "quorumgate to listen", || {
            if let Some(status) = run.ended() {
                panic!("{shown} stopped with {status}:\n{}", run.stderr());
            }
            run.listening().map(reachable)
        });
        let server = Server { name: "quorumgate", run, addr, folder: None };
        let probe = http::request("GET", "/-/ready-probe", &[], b"");
        eventually(PATIENCE, "an answer", || http::exchange(addr, &probe).ok());
        server
    }

    /// The same, with a folder that is to go when it does.
    pub(crate) fn keeping(mut self, folder: TempDir) -> Server {
        self.folder = Some(folder);
        self
    }

    /// The original Pushgateway, or nothing where it is not installed or does not know the flags.
    pub(crate) fn original(flags: &[&str]) -> Option<Server> {
        let needs_reference = flags.iter().any(|flag| flag.contains("utf8"));
        let original = if needs_reference { Original::reference() } else { Original::find() }?;
        // Between choosing a free port and its use by the child another process may take it.
        Some(eventually(PATIENCE, "the original to listen", || original.start(flags)))
    }

    /// The same under another name in the report of a failure.
    pub(crate) fn named(mut self, name: &'static str) -> Server {
        self.name = name;
        self
    }

    /// The same behind something that passes connections on.
    pub(crate) fn reached_at(mut self, addr: SocketAddr) -> Server {
        self.addr = addr;
        self
    }

    pub(crate) fn is_original(&self) -> bool {
        self.name == ORIGINAL
    }

    pub(crate) fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// A plain request that must be answered.
    pub(crate) fn send(&self, method: &str, target: &str, body: &str) -> http::Response {
        http::send(self.addr, method, target, body.as_bytes())
    }

    /// The same with headers instead of a body.
    pub(crate) fn send_with(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
    ) -> http::Response {
        http::exchange(self.addr, &http::request(method, target, headers, b""))
            .unwrap_or_else(|e| panic!("{method} {target} got no answer: {e}"))
    }

    /// A figure that the kernel has of the process's memory, such as `VmHWM`, in bytes.
    pub(crate) fn memory(&self, field: &str) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        line.unwrap().split_whitespace().next().unwrap().parse::<u64>().unwrap() << 10
    }

    /// One of the process's own metrics, if it is there.
    pub(crate) fn metric(&self, name: &str) -> Option<f64> {
        self.send("GET", "/-/metrics", "").metric(name)
    }
}

impl Deref for Server {
    type Target = Run;

    fn deref(&self) -> &Run {
        &self.run
    }
}

impl DerefMut for Server {
    fn deref_mut(&mut self) -> &mut Run {
        &mut self.run
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let said = self.stderr();
            let tail: Vec<&str> = said.lines().rev().take(20).collect();
            let tail: Vec<&str> = tail.into_iter().rev().collect();
            say(&format!("--- the end of what {} said:\n{}\n---", self.name, tail.join("\n")));
            // All of it, where somebody wants it.
            if let Some(folder) = std::env::var_os("TEST_LOGS") {
                let file = format!("{}-{}.log", self.name.replace(' ', "-"), self.pid());
                drop(std::fs::write(Path::new(&folder).join(file), said));
            }
        }
        // Only now that nothing writes there any more.
        drop(self.folder.take());
    }
}

/// The original at hand.
pub(crate) struct Original {
    program: PathBuf,
    assets: PathBuf,
    version: String,
}

impl Original {
    /// The version whose answers are recorded in the cases.
    pub(crate) const REFERENCE: &'static str = "1.11.2";

    pub(crate) fn find() -> Option<Original> {
        let older = deps().join("pushgateway-1.5");
        let folder = if older.exists() { older } else { dependency("pushgateway-1.11")? };
        let program = folder.join("usr/bin/prometheus-pushgateway");
        let said = Command::new(&program).arg("--version").output().unwrap();
        let said = String::from_utf8_lossy(&[said.stdout, said.stderr].concat()).into_owned();
        let version = said.split_whitespace().nth(2).unwrap_or_default().to_owned();
        Some(Original { program, assets: folder.join("usr/share/prometheus/pushgateway"), version })
    }

    /// The original, if it is the version whose answers are recorded; else the skip is reported.
    pub(crate) fn reference() -> Option<Original> {
        let found = Original::find()?;
        if !found.is_reference() {
            skip(&format!("the Pushgateway is {}, not {}", found.version, Original::REFERENCE));
        }
        Some(found).filter(Original::is_reference)
    }

    /// Whether this is the very version whose answers are recorded.
    pub(crate) fn is_reference(&self) -> bool {
        self.version == Original::REFERENCE
    }

    pub(crate) fn version(&self) -> &str {
        &self.version
    }

    pub(crate) fn command(&self, addr: SocketAddr, flags: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.arg(format!("--web.listen-address={addr}"));
        if !flags.iter().any(|flag| flag.starts_with("--persistence.file")) {
            command.arg("--persistence.file=");
        }
        if self.is_reference() {
            command.arg(format!("--web.local-assets={}", self.assets.display()));
        }
        // Debian builds it with Go's older settings for TLS; these are those of its own releases.
        if flags.iter().any(|flag| flag.starts_with("--web.config.file")) {
            let settings = "httpmuxgo121=0,httplaxcontentlength=0,tls10server=0,tls3des=0,tlsrsakex=0,tlsmlkem=1";
            command.env("GODEBUG", settings);
        }
        command.args(flags);
        command
    }

    fn start(&self, flags: &[&str]) -> Option<Server> {
        let addr = free_port();
        let folder = tempfile::tempdir().unwrap();
        let mut command = self.command(addr, flags);
        command.current_dir(folder.path());
        let run = Run::start(command);
        let mut server = Server { name: ORIGINAL, run, addr, folder: Some(folder) };
        let probe = http::request("GET", "/-/ready-probe", &[], b"");
        eventually(PATIENCE, "the original to answer or to stop", || {
            if server.has_stopped() {
                return Some(false);
            }
            http::exchange(addr, &probe).ok().map(|_| true)
        })
        .then_some(server)
    }
}

/// A port that was free a moment ago, and that no outgoing connection is given by chance.
pub(crate) fn free_port() -> SocketAddr {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = 10_000 + u16::try_from(std::process::id() % 20_000).unwrap();
    loop {
        let port = first + NEXT.fetch_add(1, Ordering::Relaxed) % 2_000;
        if let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            return listener.local_addr().unwrap();
        }
    }
}

/// Where to connect to what listens here.
fn reachable(mut addr: SocketAddr) -> SocketAddr {
    if addr.ip().is_unspecified() {
        addr.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    addr
}
