//! Removes a run's namespaces, bridges, rules, mounts, cgroups and processes. Their names contain the
//! run's process id, which identifies the owner.

use std::io::Read as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::artifacts;
use crate::print_line;
use crate::support::{process, tools};

/// The environment variable that marks every process that a run starts.
pub(crate) const MARK: &str = "QUORUMGATE_TRIAL";
/// The cgroup controllers that runs use.
pub(crate) const CONTROLLERS: [&str; 3] = ["cpu", "memory", "blkio"];

/// The prefix of the names of a run's kernel objects.
pub(crate) fn run_name(pid: u32) -> String {
    format!("qg{pid}")
}

/// The directory with a run's disks and control files.
pub(crate) fn work_dir(pid: u32) -> PathBuf {
    artifacts::base_dir().join(format!("work-{pid}"))
}

/// A child process that cleans up after this process exits, even on SIGKILL.
pub(crate) struct Guard(Child);

impl Guard {
    pub(crate) fn start() -> Guard {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["guard", &std::process::id().to_string()]);
        // A separate process group keeps Ctrl-C from killing the guard too.
        command.stdin(Stdio::piped()).stdout(Stdio::null()).process_group(0);
        Guard(command.spawn().unwrap())
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        drop(self.0.wait());
    }
}

/// The guard's main function: waits until the parent closes stdin, then cleans up.
pub(crate) fn guard(pid: u32) {
    let mut nothing = Vec::new();
    drop(std::io::stdin().read_to_end(&mut nothing));
    remove_run(pid);
}

/// Cleans up after runs whose process no longer exists.
pub(crate) fn remove_leftovers() {
    let mut found: Vec<u32> = Vec::new();
    let listed = tools::run("ip", &["-o", "link"]).unwrap_or_default()
        + &tools::run("ip", &["netns", "list"]).unwrap_or_default();
    for word in listed.split([' ', ':', '@', '-', '\n']) {
        let digits = word.strip_prefix("qg").map(|rest| rest.trim_end_matches('b'));
        found.extend(digits.and_then(|digits| digits.parse::<u32>().ok()));
    }
    for entry in std::fs::read_dir(artifacts::base_dir()).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        found.extend(name.strip_prefix("work-").and_then(|pid| pid.parse::<u32>().ok()));
    }
    found.sort_unstable();
    found.dedup();
    for pid in found {
        if !Path::new(&format!("/proc/{pid}")).exists() {
            print_line(&format!("removing what an earlier run left ({pid})"));
            remove_run(pid);
        }
    }
}

/// Removes everything that one run created.
pub(crate) fn remove_run(pid: u32) {
    let dir = work_dir(pid);
    let below = |path: &str| Path::new(path).starts_with(&dir);
    let mounts = std::fs::read_to_string("/proc/mounts").unwrap_or_default();
    let mounts: Vec<&str> =
        mounts.lines().filter_map(|line| line.split(' ').nth(1)).filter(|m| below(m)).collect();
    for mount in &mounts {
        // A process that is blocked on a frozen file system cannot be killed. Fails if not frozen.
        let _thawed = tools::run("fsfreeze", &["-u", mount]);
    }
    process::signal("KILL", &processes_of(pid));
    for mount in mounts {
        let _unmounted = tools::run("umount", &["-l", mount]);
    }
    remove_network(&run_name(pid));
    for controller in CONTROLLERS {
        remove_groups(&Path::new("/sys/fs/cgroup").join(controller), &run_name(pid));
    }
    drop(std::fs::remove_dir_all(dir));
}

/// The processes that have this run's `MARK`.
fn processes_of(pid: u32) -> Vec<u32> {
    let mark = format!("{MARK}={pid}");
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = processes.filter_map(|entry| entry.file_name().to_string_lossy().parse().ok());
    let marked = pids.filter(|pid: &u32| {
        let environment = std::fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        environment.split(|byte| *byte == 0).any(|variable| variable == mark.as_bytes())
    });
    marked.collect()
}

/// Removes a run's namespaces, bridge and rules, if they exist.
pub(crate) fn remove_network(run: &str) {
    // Delete the links first: namespaces disappear asynchronously.
    let links = tools::run("ip", &["-o", "link"]).unwrap_or_default();
    let names = links.lines().filter_map(|line| line.split(": ").nth(1)?.split('@').next());
    let port = format!("{run}v");
    for link in names.filter(|name| name.starts_with(&port)) {
        let _gone = tools::run("ip", &["link", "del", link]);
    }
    let spaces = tools::run("ip", &["netns", "list"]).unwrap_or_default();
    let ours = |space: &&str| space.strip_prefix(run).is_some_and(|rest| rest.starts_with('-'));
    for space in spaces.lines().filter_map(|line| line.split(' ').next()).filter(ours) {
        let _gone = tools::run("ip", &["netns", "del", space]);
    }
    let _gone = tools::run("ip", &["link", "del", &format!("{run}b")]);
    let _gone = tools::run("nft", &["delete", "table", "bridge", run]);
}

fn remove_groups(controller: &Path, run: &str) {
    for entry in std::fs::read_dir(controller).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.strip_prefix(run).is_some_and(|rest| rest.starts_with('-')) {
            drop(std::fs::remove_dir(entry.path()));
        }
    }
}
