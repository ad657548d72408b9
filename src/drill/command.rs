//! The operator's commands, which bring a fault about and undo it.
//!
//! Promises: they take turns, and what undoes a fault that is in force is not lost when the drill is
//! interrupted, or when it fails.

use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::progress::Progress;
use crate::ctl::one_line;

/// The commands of one drill; whoever interrupts it has them, too.
#[derive(Clone)]
pub(super) struct Commands {
    /// Undoes the fault that is in force.
    undo: Arc<Mutex<Option<Command>>>,
    turn: Arc<tokio::sync::Mutex<()>>,
    progress: Progress,
}

/// The command that runs has it, also when nobody waits for that any more.
type Turn = OwnedMutexGuard<()>;

impl Commands {
    pub(super) fn new(progress: Progress) -> Commands {
        Commands { undo: Arc::default(), turn: Arc::default(), progress }
    }

    async fn turn(&self) -> Turn {
        Arc::clone(&self.turn).lock_owned().await
    }

    /// Brings a fault about, which `undo` undoes, even if only half of it has come about.
    pub(super) async fn fault(
        &self,
        mut fault: Command,
        undo: Option<Command>,
    ) -> Result<(), String> {
        let (turn, progress) = (self.turn().await, self.progress);
        *self.undo.lock() = undo;
        blocking(Some(turn), move || run("fault", &mut fault, progress)).await
    }

    /// Undoes the fault that is in force, if a command does.
    pub(super) async fn heal(&self) -> Result<(), String> {
        let turn = self.turn().await;
        self.heal_in(Some(turn)).await
    }

    async fn heal_in(&self, turn: Option<Turn>) -> Result<(), String> {
        let Some(mut heal) = self.undo.lock().take() else { return Ok(()) };
        // Ctrl-C is for the drill alone, which relies on this command.
        heal.process_group(0);
        let commands = self.clone();
        let healing = move || {
            let healed = run("heal", &mut heal, commands.progress);
            if healed.is_err() {
                *commands.undo.lock() = Some(heal);
            }
            healed
        };
        blocking(turn, healing).await
    }

    /// Undoes what a drill that ends early has left in force; `why` it does, and what did not work.
    /// Waits no longer than `wait` for any command.
    pub(super) async fn healed(&self, wait: Duration, why: String) -> String {
        let late = || format!("a command still runs after {wait:?}");
        // A fault that took effect after its end would stay; one that hangs is undone all the same.
        let turn = timeout(wait, self.turn()).await.map_err(|_| late());
        let hangs = turn.as_ref().err().cloned();
        let healed = timeout(wait, self.heal_in(turn.ok())).await;
        let failed = healed.unwrap_or_else(|_| Err(late())).err();
        [Some(why), hangs, failed].into_iter().flatten().collect::<Vec<_>>().join("; ")
    }
}

/// Runs something to its end, whether or not somebody waits for it.
async fn blocking(
    turn: Option<Turn>,
    run: impl FnOnce() -> Result<(), String> + Send + 'static,
) -> Result<(), String> {
    let running = spawn_blocking(move || {
        let ended = run();
        drop(turn);
        ended
    });
    running.await.unwrap_or_else(|err| Err(err.to_string()))
}

/// Runs a command, and shows what it printed, however it ended.
fn run(kind: &str, shell: &mut Command, progress: Progress) -> Result<(), String> {
    let failed = |why: &str| format!("the {kind} command failed: {}", one_line(why));
    let output = shell.output().map_err(|err| failed(&err.to_string()))?;
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let said = said.trim_end();
    if !said.is_empty() {
        progress.say(said);
    }
    if output.status.success() {
        return Ok(());
    }
    Err(failed(&format!("{}: {}", output.status, said.lines().last().unwrap_or_default())))
}
