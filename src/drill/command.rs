//! Runs the operator's `--fault-command` and `--heal-command`.
//!
//! Guarantees: the commands run one at a time, and the heal command of an active fault still runs
//! if the drill fails or is interrupted.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::error::Error;
use super::progress::Progress;
use crate::ctl::one_line;

/// Runs the commands of one drill. Clones share state, so the interrupt handler can heal too.
#[derive(Clone)]
pub(super) struct FaultCommands {
    /// The heal command of the active fault.
    pending_heal: Arc<Mutex<Option<Command>>>,
    lock: Arc<tokio::sync::Mutex<()>>,
    progress: Progress,
}

/// Held until a command exits, even if the task that awaited the command was cancelled.
type CommandGuard = OwnedMutexGuard<()>;

impl FaultCommands {
    pub(super) fn new(progress: Progress) -> FaultCommands {
        FaultCommands { pending_heal: Arc::default(), lock: Arc::default(), progress }
    }

    async fn acquire(&self) -> CommandGuard {
        Arc::clone(&self.lock).lock_owned().await
    }

    /// Runs the fault command. `heal` is registered first, so a partial fault is healed too.
    pub(super) async fn inject(
        &self,
        mut fault: Command,
        heal: Option<Command>,
    ) -> Result<(), Error> {
        let guard = self.acquire().await;
        let progress = self.progress;
        *self.pending_heal.lock() = heal;
        let injecting = move || {
            let _guard = guard;
            run("fault", &mut fault, progress)
        };
        spawn_blocking(injecting).await.map_err(io::Error::other)?
    }

    /// Runs the pending heal command, if any. A command that fails stays pending.
    pub(super) async fn heal(&self) -> Result<(), Error> {
        let guard = self.acquire().await;
        self.heal_with_guard(Some(guard)).await
    }

    async fn heal_with_guard(&self, guard: Option<CommandGuard>) -> Result<(), Error> {
        let Some(mut heal) = self.pending_heal.lock().take() else { return Ok(()) };
        // A separate process group keeps Ctrl-C from killing the heal command.
        heal.process_group(0);
        let commands = self.clone();
        let healing = move || {
            let _guard = guard;
            let healed = run("heal", &mut heal, commands.progress);
            healed.inspect_err(|_| *commands.pending_heal.lock() = Some(heal))
        };
        spawn_blocking(healing).await.map_err(io::Error::other)?
    }

    /// Heals the active fault after the drill was aborted, waiting at most `wait` for each command.
    /// Returns what went wrong.
    pub(super) async fn heal_after_abort(&self, wait: Duration) -> Vec<Error> {
        // Let the fault command finish, or its effect could follow the heal. If it hangs, heal anyway.
        let guard = timeout(wait, self.acquire()).await.ok();
        let hangs = guard.is_none().then_some(Error::CommandHangs(wait));
        let healed = timeout(wait, self.heal_with_guard(guard)).await;
        hangs.into_iter().chain(healed.unwrap_or(Err(Error::CommandHangs(wait))).err()).collect()
    }
}

/// Runs a command and prints its output, whether or not it succeeds.
fn run(kind: &'static str, shell: &mut Command, progress: Progress) -> Result<(), Error> {
    let failed = |why: &str| Error::CommandFailed { kind, why: one_line(why) };
    let output = shell.output().map_err(|err| failed(&err.to_string()))?;
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let printed = printed.trim_end();
    if !printed.is_empty() {
        progress.print(printed);
    }
    if output.status.success() {
        return Ok(());
    }
    Err(failed(&format!("{}: {}", output.status, printed.lines().last().unwrap_or_default())))
}
