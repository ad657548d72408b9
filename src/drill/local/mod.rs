//! The cluster of `--local`: replicas that run as child processes, and the faults injected into them.

mod net;
mod tool;
mod volume;

use std::fs::{File, OpenOptions};
use std::net::TcpListener;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use self::net::Net;
use self::volume::Volume;
use super::fault::Fault;
use super::settings::Settings;
use crate::ctl::remote::endpoint::Endpoint;
use crate::settings;

/// A cluster of child processes. Dropping it kills them and, unless kept, deletes their data.
pub(super) struct LocalCluster {
    dir: PathBuf,
    replicas: Vec<Replica>,
    net: Option<Net>,
    program: PathBuf,
    flags: Vec<String>,
    keep: bool,
}

struct Replica {
    name: String,
    /// The listen address for clients; `peer` is the one for other replicas.
    web: String,
    peer: String,
    child: Option<Child>,
    volume: Option<Volume>,
}

impl LocalCluster {
    /// Splits `faults` into those that this machine supports and the others, each with the reason.
    pub(super) fn supported_faults(faults: &[Fault]) -> (Vec<Fault>, Vec<(Fault, String)>) {
        let (mut supported, mut skipped) = (Vec::new(), Vec::new());
        for fault in faults {
            let support = match fault {
                Fault::Partition => Net::check_supported(),
                Fault::PowerCut => Volume::check_supported(),
                _ => Ok(()),
            };
            match support {
                Ok(()) => supported.push(*fault),
                Err(why) => skipped.push((*fault, why)),
            }
        }
        (supported, skipped)
    }

    /// Starts `count` replicas of the current binary as one cluster.
    pub(super) fn start(count: usize, settings: &Settings, run: &str) -> Result<Self, String> {
        let program = std::env::current_exe()
            .map_err(|err| format!("cannot find the path of this binary: {err}"))?;
        let parent = settings.storage_path.clone().unwrap_or_else(std::env::temp_dir);
        let dir = parent.join(format!("quorumgate-drill-{run}"));
        create_dir(&dir)?;
        let (replicas, flags) = (Vec::new(), settings.replica_flags.clone());
        let mut local = LocalCluster { dir, replicas, net: None, program, flags, keep: false };
        if settings.faults.contains(&Fault::Partition) {
            local.net = Some(Net::new(count)?);
        }
        local.make_replicas(count, settings.faults.contains(&Fault::PowerCut))?;
        for index in 0..count {
            local.start_replica(index)?;
        }
        Ok(local)
    }

    fn make_replicas(&mut self, count: usize, with_volumes: bool) -> Result<(), String> {
        let addresses = match &self.net {
            Some(net) => net.addresses(),
            None => loopback_addresses(count)?,
        };
        for (index, (web, peer)) in addresses.into_iter().enumerate() {
            let name = format!("gate-{index}");
            let dir = self.dir.join(&name);
            create_dir(&dir)?;
            let volume = with_volumes.then(|| Volume::new(&dir)).transpose()?;
            self.replicas.push(Replica { name, web, peer, child: None, volume });
        }
        Ok(())
    }

    /// Keeps the logs and data directories on drop. Returns the directory that holds them.
    pub(super) fn keep(&mut self) -> &Path {
        self.keep = true;
        &self.dir
    }

    /// The client endpoints of the replicas.
    pub(super) fn endpoints(&self) -> Result<Vec<Endpoint>, String> {
        self.replicas.iter().map(|replica| Endpoint::parse(&replica.web)).collect()
    }

    /// Describes the first replica that has exited unexpectedly, including its last log line.
    pub(super) fn find_exited(&mut self) -> Option<String> {
        let dir = self.dir.clone();
        self.replicas.iter_mut().find_map(|replica| {
            let status = replica.child.as_mut()?.try_wait().ok()??;
            let output = std::fs::read_to_string(log_path(&dir, &replica.name)).unwrap_or_default();
            let last = output.lines().last().unwrap_or_default();
            Some(format!("{} exited with {status}: {last}", replica.name))
        })
    }

    fn replica(&mut self, index: usize) -> Result<&mut Replica, String> {
        self.replicas.get_mut(index).ok_or_else(|| "there is no such replica".to_owned())
    }

    fn start_replica(&mut self, index: usize) -> Result<(), String> {
        let peers: Vec<&str> = self.replicas.iter().map(|replica| replica.peer.as_str()).collect();
        let (peers, count) = (peers.join(","), self.replicas.len());
        let mut command = match &self.net {
            Some(net) => net.command(index, &self.program),
            None => Command::new(&self.program),
        };
        let replica = self.replicas.get(index).ok_or("there is no such replica")?;
        if replica.child.is_some() {
            // The replica is still running, because injecting the fault failed.
            return Ok(());
        }
        let dir = self.dir.join(&replica.name);
        let dir = replica.volume.as_ref().map_or(dir, Volume::mount_point);
        // The caller's variables may describe a real replica, with its files and addresses.
        for variable in settings::all_variables() {
            command.env_remove(variable);
        }
        command
            .arg(format!("--storage.path={}", dir.join("data").display()))
            .arg(format!("--web.listen-address={}", replica.web))
            .arg(format!("--cluster.listen-address={}", replica.peer))
            .arg(format!("--cluster.advertise-address={}", replica.peer))
            .arg(format!("--cluster.name={}", replica.name))
            .arg(format!("--cluster.join={peers}"))
            .arg(format!("--cluster.bootstrap-expect={count}"))
            .args(&self.flags)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(open_log(&log_path(&self.dir, &replica.name))?)
            // A separate process group: Ctrl-C reaches only the drill, which stops the replicas.
            .process_group(0);
        let child = command.spawn().map_err(|err| format!("cannot start {}: {err}", replica.name));
        self.replica(index)?.child = Some(child?);
        Ok(())
    }

    /// Injects a fault into the replica with this `index`.
    pub(super) fn inject(&mut self, fault: Fault, index: usize) -> Result<(), String> {
        match fault {
            Fault::Kill => self.replica(index)?.kill(),
            Fault::Stop => self.replica(index)?.signal(Signal::STOP),
            Fault::Term => self.replica(index)?.signal(Signal::TERM),
            Fault::Partition => {
                self.net.as_ref().ok_or("network namespaces were not set up")?.isolate(index)
            }
            Fault::PowerCut => {
                let replica = self.replica(index)?;
                let volume = replica.volume.as_ref();
                volume.ok_or("the replica has no loop-mounted volume")?.cut_power()?;
                replica.kill()
            }
            Fault::Transfer | Fault::Manual | Fault::Command => Ok(()),
        }
    }

    /// Heals a fault of the replica with index `at`; `wait` limits a graceful shutdown.
    pub(super) fn heal(&mut self, fault: Fault, at: usize, wait: Duration) -> Result<(), String> {
        match fault {
            Fault::Kill => self.start_replica(at),
            Fault::Stop => self.replica(at)?.signal(Signal::CONT),
            Fault::Term => {
                self.replica(at)?.wait_for_exit(wait)?;
                self.start_replica(at)
            }
            Fault::Partition => self.net.as_ref().map_or(Ok(()), |net| net.reconnect(at)),
            Fault::PowerCut => {
                if let Some(volume) = &self.replica(at)?.volume {
                    volume.power_on()?;
                }
                self.start_replica(at)
            }
            Fault::Transfer | Fault::Manual | Fault::Command => Ok(()),
        }
    }
}

impl Replica {
    fn kill(&mut self) -> Result<(), String> {
        let Some(mut child) = self.child.take() else { return Ok(()) };
        let killed = child.kill().and_then(|()| child.wait());
        killed.map(|_| ()).map_err(|err| format!("cannot kill {}: {err}", self.name))
    }

    fn signal(&self, signal: Signal) -> Result<(), String> {
        let child = self.child.as_ref().ok_or_else(|| format!("{} is not running", self.name))?;
        kill_process(Pid::from_child(child), signal)
            .map_err(|err| format!("cannot send a signal to {}: {err}", self.name))
    }

    fn wait_for_exit(&mut self, wait: Duration) -> Result<(), String> {
        let Some(mut child) = self.child.take() else { return Ok(()) };
        let deadline = Instant::now() + wait;
        loop {
            match child.try_wait() {
                Ok(Some(status)) if status.success() => return Ok(()),
                Ok(Some(status)) => {
                    let name = &self.name;
                    return Err(format!("{name} exited with {status} after SIGTERM; see its log"));
                }
                Ok(None) if Instant::now() < deadline => {
                    std::thread::sleep(Duration::from_millis(20));
                }
                Ok(None) => {
                    self.child = Some(child);
                    let name = &self.name;
                    return Err(format!("{name} did not exit within {wait:?} of SIGTERM (--wait)"));
                }
                Err(err) => return Err(format!("{}: {err}", self.name)),
            }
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
            drop(std::fs::remove_dir_all(&self.dir));
        }
    }
}

fn create_dir(dir: &Path) -> Result<(), String> {
    std::fs::create_dir_all(dir).map_err(|err| format!("cannot create {}: {err}", dir.display()))
}

fn log_path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("{name}.log"))
}

fn open_log(path: &Path) -> Result<File, String> {
    let opened = OpenOptions::new().create(true).append(true).open(path);
    opened.map_err(|err| format!("cannot write {}: {err}", path.display()))
}

/// Picks a (client, peer) address pair for each replica. Each replica gets its own loopback IP
/// address, so that no other process takes its ports while it is down.
fn loopback_addresses(count: usize) -> Result<Vec<(String, String)>, String> {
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
    Err("cannot listen on any loopback address in 127.2.0.0/16, which --local needs".to_owned())
}
