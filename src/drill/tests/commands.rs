//! Fault and heal commands.

use std::process::Command;

use super::ms;
use crate::drill::{command::FaultCommands, error::Error, progress::Progress};

fn shell(script: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", script]);
    shell
}

const QUIET: Progress = Progress { quiet: true };

#[tokio::test]
async fn the_heal_command_is_retried_until_it_succeeds() {
    let dir = tempfile::tempdir().unwrap();
    let tries = dir.path().join("tries");
    let heal = format!("echo >> {0}; test $(wc -l < {0}) = 2", tries.display());
    let mut commands = FaultCommands::new(QUIET, None);
    commands.inject(shell("true"), Some(shell(&heal))).await.unwrap();
    let why = commands.heal(None).await.unwrap_err().to_string();
    assert!(why.starts_with("the heal command failed: "), "{why}");
    for _ in 0..2 {
        assert!(commands.heal_after_abort(ms(60_000)).await.is_empty());
    }
    assert_eq!(std::fs::read_to_string(tries).unwrap(), "\n\n");
}

#[tokio::test]
#[cfg(target_os = "linux")]
async fn a_hung_command_times_out_and_the_fault_is_still_healed() {
    let dir = tempfile::tempdir().unwrap();
    let healed = dir.path().join("healed");
    let at = dir.path().display();
    // A surviving child would keep the lock.
    let hang = || shell(&format!("flock {at} -c 'while test -e {at}; do sleep 0.1; done'; :"));
    let mut commands = FaultCommands::new(QUIET, None);
    let heal = shell(&format!("flock {at} touch {}", healed.display()));
    assert!(tokio::time::timeout(ms(50), commands.inject(hang(), Some(heal))).await.is_err());
    let why = Error::Aborted(commands.heal_after_abort(ms(2000)).await).to_string();
    assert!(why.ends_with("after 2s: killed --fault-command") && healed.exists(), "{why}");

    commands.inject(shell("true"), Some(hang())).await.unwrap();
    let why = Error::Aborted(commands.heal_after_abort(ms(100)).await).to_string();
    assert_eq!(why, "a command is still running after 100ms: healing continues");
}
