//! The command lines of the tools: those of the last release, help, and hints for near misses.

use std::process::{Command, Stdio};

use serde_json::Value;

use crate::ctl::{Node, stdout_text};
use crate::harness::process::{free_port, quorumgate_command};
use crate::support::process::program;

#[test]
#[ignore = "slow"]
fn released_command_lines_keep_their_exit_codes_and_json_fields() {
    let mut node = Node::new("gate-0");
    node.start(&[], 1);
    node.server().until_ready();
    let pushed = node.server().send("PUT", "/metrics/job/ci/instance/runner-1", "m 1\n");
    assert_eq!(pushed.status, 200);
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("backup")).unwrap();
    std::fs::write(dir.path().join("password.txt"), "secret\n").unwrap();
    let dead = free_port().to_string();
    let variables = [("QUORUMGATE_ENDPOINT", node.url()), ("URL", node.url()), ("DEAD", dead)];

    let cases = include_str!("../data/released/command-lines.txt").lines();
    for case in cases.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (expected, line) = case.split_once(' ').unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec \"$0\" {line}")]).arg(program()).stdin(Stdio::null());
        let output = shell.current_dir(dir.path()).envs(variables.clone()).output().unwrap();
        let usage = if output.stderr.ends_with(b"--help\n") { "u" } else { "" };
        let result = format!("{}{usage}", output.status.code().unwrap());
        assert_eq!(result, expected, "{line}: {output:?}");
        if let Some((_, fields)) = line.split_once(" # ") {
            let document: Value = serde_json::from_slice(&output.stdout).expect(line);
            assert!(
                fields.split(' ').all(|name| document.get(name).is_some()),
                "{line}: {document}"
            );
        }
    }
}

/// The exit code, standard output and standard error.
fn run(line: &str) -> (i32, String, String) {
    let output = quorumgate_command().args(line.split(' ')).output().unwrap();
    let err = String::from_utf8(output.stderr.clone()).unwrap();
    (output.status.code().unwrap(), stdout_text(&output), err)
}

#[test]
fn help_and_version_work_as_subcommands() {
    for (subcommand, flag) in [
        ("version", "--version"),
        ("help", "--help"),
        ("help ctl", "ctl --help"),
        ("ctl help", "ctl -h"),
        ("help ctl member add", "ctl member add --help"),
        ("ctl help member add", "ctl member add -h"),
        ("ctl member help add", "ctl --help member add"),
        ("help drill", "drill --help"),
        ("help recover", "recover --help"),
        ("help run", "run --help"),
        ("help man", "man --help"),
    ] {
        let (code, out, err) = run(subcommand);
        assert!(code == 0 && !out.is_empty() && err.is_empty(), "{subcommand}: {err}");
        assert_eq!(run(flag), (code, out, err), "{subcommand}");
    }
}

#[test]
fn near_misses_get_a_hint() {
    for (line, code, hint) in [
        ("status", 1, "quorumgate ctl status"),
        ("member list", 1, "quorumgate ctl member"),
        ("ctl help stauts", 2, "status"),
        ("ctl -o json member remvoe a", 2, "remove"),
        ("ctl status --endpoints a:1", 2, "--endpoint"),
        ("ctl status --endpont=a", 2, "--endpoint"),
        ("recover --storage-path d", 2, "--storage.path"),
        ("drill --round 2", 2, "--rounds"),
    ] {
        let (actual, out, err) = run(line);
        assert_eq!((actual, out.as_str(), err.lines().count()), (code, "", 1), "{line}: {err}");
        assert!(err.contains(&format!(" '{hint}'")), "{line}: {err}");
    }
}

#[test]
fn usage_errors_show_neither_passwords_nor_control_characters() {
    let commands = [
        "ctl",
        "ctl status",
        "ctl status -o",
        "ctl status --endpoint",
        "ctl certs d --client",
        "drill",
        "drill --endpoint",
        "drill --rate",
        "completion",
        "help",
        "recover",
    ];
    let arguments = [
        "https://me:hunter2@a",
        "--check=me:hunter2@a",
        "--url\thttp://me:hunter2=@a",
        "\u{1b}[2J\n\n\u{202e}",
    ];
    for (command, argument) in commands.iter().flat_map(|c| arguments.map(|a| (c, a))) {
        let (code, _, err) = run(&format!("{command} {argument}"));
        let line = err.strip_suffix(" --help\n").expect(&err);
        let is_raw = |c: char| c.is_control() || c == '\u{202e}';
        assert!(
            code == 2 && !line.contains("hunter2") && !line.contains(is_raw),
            "{command}: {err:?}"
        );
    }
}
