//! Heal commands, and deleting the groups of a drill.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::process::Command;

use tokio::time::timeout;

use super::{drill_record, ms, round, settings};
use crate::drill::clean_up_after_abort;
use crate::drill::command::FaultCommands;
use crate::drill::error::Error;
use crate::drill::progress::Progress;
use crate::drill::rounds::DrillRecord;
use crate::drill::runner::Runner;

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
    let commands = FaultCommands::new(QUIET);
    commands.inject(shell("true"), Some(shell(&heal))).await.unwrap();
    let why = commands.heal().await.unwrap_err().to_string();
    assert!(why.starts_with("the heal command failed: "), "{why}");
    for _ in 0..2 {
        assert!(commands.heal_after_abort(ms(60_000)).await.is_empty());
    }
    assert_eq!(std::fs::read_to_string(tries).unwrap(), "\n\n");
}

#[tokio::test]
async fn a_hung_command_times_out_and_the_fault_is_still_healed() {
    let dir = tempfile::tempdir().unwrap();
    let healed = dir.path().join("healed");
    let hang = || shell(&format!("while test -e {}; do sleep 0.1; done", dir.path().display()));
    let commands = FaultCommands::new(QUIET);
    let heal = shell(&format!("touch {}", healed.display()));
    assert!(timeout(ms(50), commands.inject(hang(), Some(heal))).await.is_err());
    let why = Error::Aborted(commands.heal_after_abort(ms(2000)).await).to_string();
    assert_eq!((why.as_str(), healed.exists()), ("a command is still running after 2s", true));

    let commands = FaultCommands::new(QUIET);
    commands.inject(shell("true"), Some(hang())).await.unwrap();
    let why = Error::Aborted(commands.heal_after_abort(ms(100)).await).to_string();
    assert_eq!(why, "a command is still running after 100ms");
}

/// Starts a server that sends these statuses, one per connection, and then stops.
fn mock_server(statuses: &'static [&'static str]) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for result in statuses {
            let (mut stream, _) = listener.accept().unwrap();
            assert!(stream.read(&mut [0; 1024]).unwrap() > 0);
            write!(stream, "HTTP/1.1 {result}\r\ncontent-length: 0\r\n\r\n").unwrap();
        }
    });
    addr
}

#[tokio::test]
async fn an_aborted_drill_retries_its_cleanup() {
    let addr = mock_server(&["503 Service Unavailable", "200 OK", "200 OK"]);
    let settings = settings(&format!("drill --endpoint {addr}"));
    let pushed = drill_record(Vec::new());
    clean_up_after_abort(&settings, &pushed).await.unwrap();
    // The server has stopped, but nothing was pushed, so no request is made.
    let idle = DrillRecord { pushed: false, ..pushed };
    clean_up_after_abort(&settings, &idle).await.unwrap();
}

#[tokio::test]
async fn a_failed_cleanup_is_reported_after_earlier_errors() {
    let settings = settings("drill --endpoint 127.0.0.1:1 --wait 1ns");
    let (endpoints, commands) = (settings.endpoints.clone(), FaultCommands::new(QUIET));
    let run = "a".to_owned();
    let runner = Runner { settings, endpoints, local: None, run, progress: QUIET, commands };
    let cut_short = vec!["round 2: b is down".to_owned()];
    let mut record = DrillRecord { errors: cut_short, ..drill_record(vec![round()]) };
    runner.clean_up(&mut record).await;
    let [first, second] = record.errors.as_slice() else { panic!("{:?}", record.errors) };
    assert_eq!(first, "round 2: b is down");
    let left = "cannot delete the groups of job quorumgate_drill, run a: http://127.0.0.1:1: GET ";
    assert!(second.starts_with(left), "{second}");
}
