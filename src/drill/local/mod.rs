//! The cluster of `--local`: replicas that run as child processes, and the faults injected into them.

mod net;
mod tool;
mod volume;

use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use self::net::Net;
use self::volume::Volume;
use super::error::{Error, cannot};
use super::fault::Fault;
use super::settings::Settings;
use crate::client::Endpoint;
use crate::settings;

/// A cluster of child processes. Dropping it kills them and, unless kept, deletes their data.
pub(super) struct LocalCluster {
    dir: PathBuf,
    replicas: Vec<Replica>,
    net: Option<Net>,
    keep: bool,
}

struct Replica {
    name: String,
    /// The listen address for clients.
    web: String,
    log: PathBuf,
    command: Command,
    child: Option<Child>,
    volume: Option<Volume>,
}

impl LocalCluster {
    /// Checks that this machine supports `fault`.
    pub(super) fn check_supported(fault: Fault) -> Result<(), Error> {
        match fault {
            Fault::Partition => Net::check_supported(),
            Fault::PowerCut => Volume::check_supported(),
            _ => Ok(()),
        }
    }

    /// Starts `count` replicas of the current binary as one cluster.
    pub(super) fn start(count: usize, settings: &Settings, run: &str) -> Result<Self, Error> {
        let program = std::env::current_exe().map_err(cannot("find the path of", "this binary"))?;
        let parent = settings.storage_path.clone().unwrap_or_else(std::env::temp_dir);
        let dir = parent.join(format!("quorumgate-drill-{run}"));
        create_dir(&dir)?;
        let mut local = LocalCluster { dir, replicas: Vec::new(), net: None, keep: false };
        if settings.faults.contains(&Fault::Partition) {
            local.net = Some(Net::new(count)?);
        }
        local.make_replicas(count, settings, &program)?;
        local.replicas.iter_mut().try_for_each(Replica::start)?;
        Ok(local)
    }

    fn make_replicas(
        &mut self,
        count: usize,
        settings: &Settings,
        program: &Path,
    ) -> Result<(), Error> {
        let addresses = match &self.net {
            Some(net) => net.addresses(),
            None => loopback_addresses(count)?,
        };
        let peers = addresses.iter().map(|(_, peer)| peer.as_str()).collect::<Vec<_>>().join(",");
        for (index, (web, peer)) in addresses.into_iter().enumerate() {
            let name = format!("gate-{index}");
            let dir = self.dir.join(&name);
            create_dir(&dir)?;
            let has_volume = settings.faults.contains(&Fault::PowerCut);
            let volume = has_volume.then(|| Volume::new(&dir)).transpose()?;
            let dir = volume.as_ref().map_or(&*dir, |volume| Path::new(&volume.mount_point));
            let log = self.dir.join(format!("{name}.log"));
            let stderr = File::options().create(true).append(true).open(&log);
            let mut command = match &self.net {
                Some(net) => net.command(index, program),
                None => Command::new(program),
            };
            // The caller's variables may describe a real replica, with its files and addresses.
            for variable in settings::all_variables() {
                command.env_remove(variable);
            }
            command
                .arg(format!("--storage.path={}", dir.join("data").display()))
                .arg(format!("--web.listen-address={web}"))
                .arg(format!("--cluster.listen-address={peer}"))
                .arg(format!("--cluster.advertise-address={peer}"))
                .arg(format!("--cluster.name={name}"))
                .arg(format!("--cluster.join={peers}"))
                .arg(format!("--cluster.bootstrap-expect={count}"))
                .args(&settings.replica_flags)
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(stderr.map_err(cannot("write", log.display()))?)
                // A separate process group: Ctrl-C reaches only the drill, which stops the replicas.
                .process_group(0);
            self.replicas.push(Replica { name, web, log, command, child: None, volume });
        }
        Ok(())
    }

    /// Keeps the logs and data directories on drop. Returns the directory that holds them.
    pub(super) fn keep(&mut self) -> &Path {
        self.keep = true;
        &self.dir
    }

    /// The client endpoints of the replicas.
    pub(super) fn endpoints(&self) -> Result<Vec<Endpoint>, Error> {
        let parse = |replica: &Replica| Endpoint::parse(&replica.web).map_err(Error::client);
        self.replicas.iter().map(parse).collect()
    }

    /// Describes the first replica that has exited unexpectedly, including its last log line.
    pub(super) fn find_exited(&mut self) -> Option<Error> {
        self.replicas.iter_mut().find_map(|replica| {
            let status = replica.child.as_mut()?.try_wait().ok()??;
            let output = fs::read_to_string(&replica.log).unwrap_or_default();
            let last_line = output.lines().last().unwrap_or_default().to_owned();
            Some(Error::Exited { name: replica.name.clone(), status, last_line })
        })
    }

    /// Injects a fault into the replica with this name.
    pub(super) fn inject(&mut self, fault: Fault, name: &str) -> Result<(), Error> {
        let found = self.replicas.iter_mut().enumerate().find(|(_, it)| it.name == name);
        let (index, replica) = found.ok_or(Error::NotSetUp(fault))?;
        match (fault, &self.net, &replica.volume) {
            (Fault::Kill, ..) => replica.kill(),
            (Fault::Stop, ..) => replica.signal(Signal::STOP),
            (Fault::Term, ..) => replica.signal(Signal::TERM),
            (Fault::Partition, Some(net), _) => net.isolate(index),
            (Fault::PowerCut, _, Some(volume)) => volume.cut_power().and_then(|()| replica.kill()),
            _ => Err(Error::NotSetUp(fault)),
        }
    }

    /// Heals a fault of the replica with this name; `wait` limits a graceful shutdown.
    pub(super) fn heal(&mut self, fault: Fault, name: &str, wait: Duration) -> Result<(), Error> {
        let found = self.replicas.iter_mut().enumerate().find(|(_, it)| it.name == name);
        let (index, replica) = found.ok_or(Error::NotSetUp(fault))?;
        match (fault, &self.net, &replica.volume) {
            (Fault::Kill, ..) => replica.start(),
            (Fault::Stop, ..) => replica.signal(Signal::CONT),
            (Fault::Term, ..) => replica.wait_for_exit(wait).and_then(|()| replica.start()),
            (Fault::Partition, Some(net), _) => net.reconnect(index),
            (Fault::PowerCut, _, Some(volume)) => volume.power_on().and_then(|()| replica.start()),
            _ => Err(Error::NotSetUp(fault)),
        }
    }
}

impl Replica {
    fn start(&mut self) -> Result<(), Error> {
        // The replica is still running if injecting the fault failed.
        if self.child.is_none() {
            self.child = Some(self.command.spawn().map_err(cannot("start", &self.name))?);
        }
        Ok(())
    }

    fn kill(&mut self) -> Result<(), Error> {
        let Some(mut child) = self.child.take() else { return Ok(()) };
        child.kill().and_then(|()| child.wait()).map(drop).map_err(cannot("kill", &self.name))
    }

    fn signal(&self, signal: Signal) -> Result<(), Error> {
        let child = self.child.as_ref().ok_or_else(|| Error::NotRunning(self.name.clone()))?;
        let sent = kill_process(Pid::from_child(child), signal).map_err(std::io::Error::from);
        sent.map_err(cannot("send a signal to", &self.name))
    }

    fn wait_for_exit(&mut self, wait: Duration) -> Result<(), Error> {
        let Some(child) = &mut self.child else { return Ok(()) };
        let deadline = Instant::now() + wait;
        let status = loop {
            match child.try_wait().map_err(cannot("wait for", &self.name))? {
                Some(status) => break status,
                None if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(20)),
                None => return Err(Error::ShutdownTimeout(self.name.clone(), wait)),
            }
        };
        self.child = None;
        if status.success() {
            Ok(())
        } else {
            Err(Error::ShutdownFailed(self.name.clone(), status))
        }
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        for replica in &mut self.replicas {
            // The process may have exited already.
            drop(replica.kill());
            drop(replica.volume.take());
        }
        drop(self.net.take());
        if !self.keep {
            drop(fs::remove_dir_all(&self.dir));
        }
    }
}

fn create_dir(dir: &Path) -> Result<(), Error> {
    fs::create_dir_all(dir).map_err(cannot("create", dir.display()))
}

/// Picks a (client, peer) address pair for each replica. Each replica gets its own loopback IP
/// address, so that no other process takes its ports while it is down.
fn loopback_addresses(count: usize) -> Result<Vec<(String, String)>, Error> {
    let process = std::process::id();
    for attempt in 0..100 {
        let seed = process.wrapping_add(attempt);
        // Below the ephemeral port range.
        let port = 20_000 + seed % 10_000;
        let hosts = (1..=count).map(|index| format!("127.2.{}.{index}", seed % 250));
        let addresses: Vec<(String, String)> =
            hosts.map(|host| (format!("{host}:{port}"), format!("{host}:{}", port + 1))).collect();
        let free = addresses
            .iter()
            .all(|(web, peer)| TcpListener::bind(web).is_ok() && TcpListener::bind(peer).is_ok());
        if free {
            return Ok(addresses);
        }
    }
    Err(Error::NoLoopbackAddress)
}
