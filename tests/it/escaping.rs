//! Control characters in names reach neither a log nor the output of a tool unescaped.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::audit::line;
use crate::harness::process::{Server, WAIT_TIMEOUT, free_port, quorumgate_command};
use crate::support::replica::replica_command;

const CONTROLS: [char; 9] = [
    '\u{1b}', '\u{7f}', '\u{85}', '\u{9b}', '\u{2028}', '\u{2029}', '\u{200f}', '\u{202e}',
    '\u{2066}',
];

fn name() -> String {
    format!("a{}b", String::from_iter(CONTROLS))
}

fn push_path() -> String {
    format!("/metrics/job/{}", utf8_percent_encode(&name(), NON_ALPHANUMERIC))
}

/// Asserts that `text` has the name, and none of its controls.
#[track_caller]
fn assert_escaped(text: &str) {
    assert!(text.contains(r"\u202e") && !text.contains(CONTROLS), "{text:?}");
}

#[test]
fn both_logs_escape_controls() {
    for format in ["logfmt", "json"] {
        // The log names the data directory, and logfmt has no other reason to quote it.
        let dir = tempfile::Builder::new().prefix("a\u{202e}").tempdir().unwrap();
        let (addr, log) = (free_port(), dir.path().join("audit.log"));
        let mut command = replica_command(quorumgate_command(), addr, &dir.path().join("data"));
        command.arg(format!("--log.format={format}")).arg(format!("--audit.log={}", log.display()));
        let mut gate = Server::spawn("quorumgate", command, Some(addr), WAIT_TIMEOUT).unwrap();
        gate.send("PUT", &push_path(), "m 1\n");
        assert_eq!(line(&log, 0)["group"]["job"], name());
        gate.signal("TERM");
        gate.wait();
        assert_escaped(&std::fs::read_to_string(log).unwrap());
        assert_escaped(&gate.stderr());
    }
}

#[test]
fn tools_escape_controls_also_on_a_pipe() {
    let dir = tempfile::tempdir().unwrap();
    let mut gate = Server::start_in(dir.path(), &[]);
    assert_eq!(gate.send("PUT", &push_path(), "m 1\n").status, 200);
    let run = |args: &[&str]| {
        let output = quorumgate_command().args(args).current_dir(&dir).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let (name, endpoint) = (name(), format!("--endpoint=http://{}", gate.addr()));
    let listed = run(&["ctl", "group", "list", "-o", "json", &endpoint]);
    assert_escaped(&listed);
    assert_eq!(serde_json::from_str::<Value>(&listed).unwrap()["groups"][0]["labels"]["job"], name);
    for args in [
        &["ctl", "group", "list", &endpoint][..],
        &["ctl", "snapshot", "save", &name, &endpoint],
        &["ctl", "group", "import", &name, "--dry-run", &endpoint],
        &["ctl", "snapshot", "inspect", &format!("missing-{name}")],
    ] {
        assert_escaped(&run(args));
    }
    assert!(run(&["ctl", "metrics", &endpoint]).contains(&name), "a scrape is data");

    gate.kill();
    let moved = format!("{name}\nforged");
    std::fs::rename(dir.path().join("data"), dir.path().join(&moved)).unwrap();
    let plan = run(&["recover", "--dry-run", "--storage.path", &moved]);
    assert_escaped(&plan);
    assert!(plan.contains(r"b\u000aforged"), "{plan}");
}
