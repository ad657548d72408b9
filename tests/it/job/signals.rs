//! `run` and signals: from other processes, from a terminal, inherited as ignored, and as PID 1.

use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Stdio};

use super::{Running, finish, script, url, value};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::terminal::Terminal;
use crate::harness::{eventually, installed, skip};
use crate::support::process::{program, signal};

/// Waits for signals; a shell runs its traps only between commands.
const WAIT: &str = "echo ready; while sleep 0.05 && kill -0 $PPID; do :; done";

fn send(running: &Running, name: &str) {
    assert!(signal(name, &[running.process.pid()]));
}

/// `quorumgate run` with a shell script, started by the whitespace-separated `wrapper`.
fn wrapped(server: &Server, wrapper: &str, text: &str) -> Command {
    let mut words = wrapper.split_whitespace();
    let mut command = Command::new(words.next().unwrap());
    command.args(words).arg(program()).args(["run", "--job", "j", "--endpoint", &url(server)]);
    command.args(["sh", "-c", text]);
    command
}

#[test]
fn signals_reach_the_command_and_its_death_is_reproduced() {
    let server = Server::start(&[]);
    let names = ["HUP", "INT", "QUIT", "USR1", "USR2"];
    let traps: String = names.iter().map(|name| format!("trap 'echo {name}' {name}; ")).collect();
    let mut command = wrapped(&server, "env --default-signal", &format!("{traps}{WAIT}"));
    let running = Running::start(&mut command, Stdio::null());
    running.until_output("ready");
    for name in names {
        send(&running, name);
        running.until_output(name);
    }
    send(&running, "TERM");
    let run = running.finish();
    assert_eq!((run.status.signal(), &*run.err), (Some(15), ""));
    assert_eq!(run.out, "ready\nHUP\nINT\nQUIT\nUSR1\nUSR2\n");
    assert_eq!(value(&server, "batch_job_exit_code", "j"), Some(143.0));

    // A shell cannot kill itself with a SIGPIPE that it has inherited as ignored.
    for (name, number) in [("PIPE", 13), ("KILL", 9), ("SEGV", 11), ("40", 40)] {
        let text = format!("ulimit -c 0; kill -{name} $$");
        let run = finish(&mut script(&url(&server), "--job j", &text), "");
        assert_eq!(
            (run.status.signal(), run.status.core_dumped()),
            (Some(number), false),
            "{run:?}"
        );
        assert_eq!(value(&server, "batch_job_exit_code", "j"), Some((128 + number).into()));
    }

    let mut nohup = wrapped(&server, "env --ignore-signal=HUP,CHLD", "kill -HUP $PPID $$; exit 4");
    finish(&mut nohup, "").assert(4, "");
    finish(&mut wrapped(&server, "env --block-signal=CHLD", "sleep 0.1; exit 6"), "").assert(6, "");
}

#[test]
#[ignore = "slow"]
fn after_sigterm_the_push_is_retried_until_another_signal() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let running =
        Running::start(&mut script(&endpoint, "--job j --timeout 1h", WAIT), Stdio::null());
    running.until_output("ready");
    send(&running, "TERM");
    // The seventh attempt comes later than the 2 s that remain after a second signal.
    for _ in 0..7 {
        eventually(WAIT_TIMEOUT, "an attempt", || listener.accept().ok());
    }
    send(&running, "TERM");
    let run = running.finish();
    assert_eq!(run.status.signal(), Some(15));
    assert!(run.err.contains("interrupted by a signal"), "{run:?}");
}

#[test]
#[ignore = "needs script"]
fn on_a_terminal_ctrl_c_arrives_once_and_push_does_not_wait_for_input() {
    if !installed("script") {
        return;
    }
    let (server, dir) = (Server::start(&[]), tempfile::tempdir().unwrap());
    let flags = format!("--job j --endpoint {}", url(&server));
    let text = "trap 'echo interrupt' INT; trap 'exit 5' TERM; echo pid $PPID ready; \
                while kill -0 $PPID; do sleep 0.05; done";
    std::fs::write(dir.path().join("job"), text).unwrap();
    // The outer shell keeps `script` from noticing that `run` is stopped.
    let line = format!("trap : INT; env --default-signal \"$Q\" run {flags} sh job; exit $?");
    let mut terminal = Terminal::start(dir.path(), 80, &line);
    terminal.until_shown("ready");
    let pid = terminal.raw().split(' ').nth(1).unwrap().to_owned();
    // While `run` is stopped, a forwarded copy cannot merge with the terminal's signal.
    assert!(signal("STOP", &[&pid]));
    terminal.press_ctrl_c();
    terminal.until_shown("interrupt");
    assert!(signal("CONT", &[&pid]) && signal("TERM", &[&pid]));
    assert_eq!(terminal.finish(5).matches("interrupt").count(), 1);
    assert_eq!(value(&server, "batch_job_exit_code", "j"), Some(5.0));

    let screen = Terminal::start(dir.path(), 80, &format!("\"$Q\" push {flags}")).finish(2);
    assert!(screen.contains("no input"), "{screen}");
}

#[test]
#[ignore = "needs user namespaces"]
fn as_pid_1_it_reaps_orphans_and_forwards_signals() {
    let flags = "--user --map-root-user --pid --kill-child";
    if !Command::new("unshare")
        .args(flags.split(' '))
        .arg("true")
        .output()
        .is_ok_and(|run| run.status.success())
    {
        return skip("PID namespaces are not available");
    }
    let server = Server::start(&[]);
    // `kill -0` succeeds for a zombie.
    let text = "orphan=$(sleep 0.1 > /dev/null & echo $!); \
                while kill -0 $orphan 2> /dev/null; do sleep 0.05; done; kill -TERM 1; exec sleep 600";
    finish(&mut wrapped(&server, &format!("unshare {flags}"), text), "").assert(143, "");
    assert_eq!(value(&server, "batch_job_exit_code", "j"), Some(143.0));
}
