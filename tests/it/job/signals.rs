//! `run` and signals: from other processes, from a terminal, inherited as ignored, and as PID 1.

use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Stdio};

use super::{Running, down, finish, script, url, value};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, installed, skip};
use crate::support::process::{program, read_log, signal};

/// Waits for signals; a shell runs its traps only between commands.
const WAIT: &str = "echo ready; while sleep 0.05 && kill -0 $PPID; do :; done";

fn send(running: &Running, name: &str) {
    assert!(signal(name, &[running.process.pid()]));
}

/// A wrapper program that finds quorumgate in `$Q` and the gateway in the environment.
fn wrapped(endpoint: &str, wrapper: &str, args: &[&str]) -> Command {
    let mut command = Command::new(wrapper);
    command
        .args(args)
        .env("Q", program())
        .env("QUORUMGATE_ENDPOINT", endpoint)
        .env("SHELL", "/bin/sh");
    command
}

/// `quorumgate run` with a script, after `env` has changed the signal actions with these flags.
fn with_actions(endpoint: &str, env_flags: &[&str], text: &str) -> Command {
    let mut command = wrapped(endpoint, "env", env_flags);
    command.arg(program()).args(["run", "--job", "j", "--", "sh", "-c", text]);
    command
}

#[test]
fn signals_reach_the_command_and_its_death_is_reproduced() {
    let server = Server::start(&[]);
    let names = ["HUP", "INT", "QUIT", "USR1", "USR2"];
    let traps: String = names.iter().map(|name| format!("trap 'echo {name}' {name}; ")).collect();
    let mut command = with_actions(&url(&server), &["--default-signal"], &format!("{traps}{WAIT}"));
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

    for flag in ["--ignore-signal=HUP,CHLD", "--block-signal=HUP,CHLD"] {
        let text = "kill -HUP $PPID $$; exit 4";
        let run = finish(&mut with_actions(&url(&server), &[flag], text), "");
        // Some shells clear the inherited mask.
        assert!(
            run.status.code() == Some(4)
                || flag.contains("block") && run.status.signal() == Some(1),
            "{run:?}"
        );
    }
}

#[test]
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
fn on_a_terminal_ctrl_c_arrives_once_and_push_does_not_wait_for_input() {
    if !installed("script") {
        return;
    }
    let on_terminal = |endpoint: &str, line: &str| {
        wrapped(endpoint, "env", &["--default-signal", "script", "-qec", line, "/dev/null"])
    };
    let server = Server::start(&[]);
    // The outer shell keeps `script` from noticing that `run` is stopped.
    let mut command =
        on_terminal(&url(&server), "trap : INT; \"$Q\" run --job j -- sh -c \"$TEXT\"; exit $?");
    let traps = "trap 'echo interrupt' INT; trap 'exit 5' TERM; echo pid $PPID.";
    command.env("TEXT", format!("{traps}; echo ready; while kill -0 $PPID; do sleep 0.05; done"));
    let mut running = Running::start(&mut command, Stdio::piped());
    running.until_output("ready");
    let pid = read_log(&running.out).split([' ', '.']).nth(1).unwrap().to_owned();
    // While `run` is stopped, a forwarded copy cannot merge with the terminal's signal.
    assert!(signal("STOP", &[&pid]));
    running.write("\x03");
    running.until_output("interrupt");
    assert!(signal("CONT", &[&pid]) && signal("TERM", &[&pid]));
    let run = running.finish();
    assert_eq!((run.status.code(), run.out.matches("interrupt").count()), (Some(5), 1), "{run:?}");
    assert_eq!(value(&server, "batch_job_exit_code", "j"), Some(5.0));

    let push =
        Running::start(&mut on_terminal(&down(), "\"$Q\" push --job j"), Stdio::piped()).finish();
    assert!(push.status.code() == Some(2) && push.out.contains("no input"), "{push:?}");
}

#[test]
fn as_pid_1_it_reaps_orphans_and_forwards_signals() {
    let unshare = ["--user", "--map-root-user", "--pid", "--kill-child"];
    if !Command::new("unshare")
        .args(unshare)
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
    let mut command = wrapped(&url(&server), "unshare", &unshare);
    command.arg(program()).args(["run", "--job", "j", "--", "sh", "-c", text]);
    finish(&mut command, "").assert(143, "");
    assert_eq!(value(&server, "batch_job_exit_code", "j"), Some(143.0));
}
