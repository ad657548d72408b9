//! Runs the operator's `--fault-command` and `--heal-command`, one at a time. Their state outlives a
//! cancelled round, so that healing still runs if the drill fails or is interrupted.

use std::io::{self, BufRead as _, BufReader, PipeReader};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::error::Error;
use super::progress::Progress;

/// `fault` or `heal`, its shell, its output, and the last line of that.
type Running = (&'static str, Child, PipeReader, watch::Receiver<String>);

pub(super) struct FaultCommands {
    progress: Progress,
    /// `--command-timeout`.
    limit: Option<Duration>,
    /// The heal command of the active fault, until it has succeeded.
    pending_heal: Option<Command>,
    running: Option<Running>,
}

impl FaultCommands {
    pub(super) fn new(progress: Progress, limit: Option<Duration>) -> FaultCommands {
        FaultCommands { progress, limit, pending_heal: None, running: None }
    }

    pub(super) async fn inject(
        &mut self,
        mut fault: Command,
        heal: Option<Command>,
    ) -> Result<(), Error> {
        self.pending_heal = heal;
        // Only a process group can be killed entirely, but it cannot prompt for a password.
        if self.limit.is_some() {
            fault.process_group(0);
        }
        self.running = Some(start("fault", &mut fault, self.progress)?);
        self.wait(self.limit).await
    }

    pub(super) async fn heal(&mut self, limit: Option<Duration>) -> Result<(), Error> {
        let Some(heal) = &mut self.pending_heal else { return Ok(()) };
        // A separate process group keeps Ctrl-C from killing the heal command.
        self.running = Some(start("heal", heal.process_group(0), self.progress)?);
        self.wait(limit).await
    }

    /// Waits for the running command, or its effect could follow the healing. Returns what went wrong.
    pub(super) async fn heal_after_abort(&mut self, wait: Duration) -> Vec<Error> {
        let hung =
            self.wait(Some(wait)).await.err().filter(|it| matches!(it, Error::CommandHangs(..)));
        // A heal command that was left running must not run twice.
        let healed = if self.running.is_none() { self.heal(Some(wait)).await } else { Ok(()) };
        hung.into_iter().chain(healed.err()).collect()
    }

    async fn wait(&mut self, limit: Option<Duration>) -> Result<(), Error> {
        let Some((kind, child, output, last_line)) = &mut self.running else { return Ok(()) };
        let (kind, start) = (*kind, Instant::now());
        while child.try_wait()?.is_none() {
            if let Some(limit) = limit.filter(|limit| start.elapsed() > *limit) {
                if kind == "heal" && self.limit.is_none() {
                    // Without a reader, it would die of SIGPIPE once the drill has exited.
                    let mut cat = Command::new("cat");
                    cat.stdin(output.try_clone()?).stdout(Stdio::null()).stderr(Stdio::null());
                    drop(cat.process_group(0).spawn());
                    return Err(Error::CommandHangs(limit, "healing continues"));
                }
                kill_all(Pid::from_child(child));
                self.running = None;
                let result = match kind {
                    "heal" => "killed --heal-command, so the fault may still be active",
                    _ => "killed --fault-command",
                };
                return Err(Error::CommandHangs(limit, result));
            }
            sleep(Duration::from_millis(10)).await;
        }
        // A process that the command has left in the background may keep the output open.
        drop(timeout(Duration::from_millis(500), last_line.wait_for(|_| false)).await);
        let status = child.wait()?;
        let why =
            format!("{status}: {}", *last_line.borrow()).trim_end_matches([':', ' ']).to_owned();
        self.running = None;
        self.pending_heal.take_if(|_| kind == "heal" && status.success());
        if status.success() { Ok(()) } else { Err(Error::CommandFailed { kind, why }) }
    }
}

/// Kills a process with its group, if it leads one, and with the descendants that Linux lists.
fn kill_all(pid: Pid) {
    let children = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
    let _gone = kill_process_group(pid, Signal::KILL).or_else(|_| kill_process(pid, Signal::KILL));
    let children = children.iter().flat_map(|it| it.split_whitespace());
    children.filter_map(|child| Pid::from_raw(child.parse().ok()?)).for_each(kill_all);
}

/// Starts a command, and prints its output.
fn start(kind: &'static str, shell: &mut Command, progress: Progress) -> Result<Running, Error> {
    let (reader, writer) = io::pipe()?;
    let child = shell.stdout(writer.try_clone()?).stderr(writer).spawn();
    // This closes the drill's own copies of the writer.
    shell.stdout(Stdio::null()).stderr(Stdio::null());
    let child = child.map_err(|err| Error::CommandFailed { kind, why: err.to_string() })?;
    let (sender, last_line) = watch::channel(String::new());
    let output = reader.try_clone()?;
    std::thread::spawn(move || {
        let lines = BufReader::new(reader).split(b'\n').map_while(Result::ok);
        for line in lines.filter(|it| !it.is_empty()) {
            sender.send_replace(String::from_utf8_lossy(&line).trim_end().to_owned());
            progress.print(&sender.borrow());
        }
    });
    Ok((kind, child, output, last_line))
}
