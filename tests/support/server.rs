//! An HTTP server, quorumgate or the Pushgateway, as a child process.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use tempfile::TempDir;

use super::process::Run;
use super::{http, say, wait_for};

/// Timeout of one request that checks whether a starting server responds.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// A running server. It is killed on drop, and prints the end of its log if the thread is panicking.
pub(crate) struct Server {
    pub(crate) name: &'static str,
    run: Run,
    addr: SocketAddr,
    /// Deleted on drop. `None` if the caller owns the directory.
    folder: Option<TempDir>,
}

impl Server {
    /// Spawns `command` and waits up to `limit` for any HTTP response on `addr`. Without `addr`, it
    /// first waits for quorumgate to log its address. Returns the log as an error if the process exits.
    pub(crate) fn spawn(
        name: &'static str,
        command: Command,
        addr: Option<SocketAddr>,
        limit: Duration,
    ) -> Result<Server, String> {
        let shown = format!("{command:?}");
        let exited = |run: &mut Run| {
            let status = run.ended()?;
            Some(format!("{shown} stopped with {status}:\n{}", run.stderr()))
        };
        let mut run = Run::start(command);
        let addr = wait_for(limit, &format!("{name} to listen"), || {
            exited(&mut run)
                .map(Err)
                .or_else(|| addr.or_else(|| run.listening().map(reachable)).map(Ok))
        })?;
        let mut server = Server { name, run, addr, folder: None };
        wait_for(limit, &format!("{name} to respond"), || {
            let probe = || http::ask(addr, "GET", "/-/ready-probe", b"", PROBE_TIMEOUT).ok();
            exited(&mut server.run).map(Err).or_else(|| probe().map(Ok))
        })?;
        Ok(server)
    }

    /// The same, with a folder that is to go when it does.
    pub(crate) fn keeping(mut self, folder: TempDir) -> Server {
        self.folder = Some(folder);
        self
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

    pub(crate) fn addr(&self) -> SocketAddr {
        self.addr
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
