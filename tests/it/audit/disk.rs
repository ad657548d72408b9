//! Audit log rotation, full disks and blocked readers.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::{assert_has, audited, line, read};
use crate::harness::eventually;
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, quorumgate_command_in};
use crate::support::disk::{Disk, fill};
use crate::support::process::program;

const FAILING: &str = "quorumgate_audit_failing";
const LOST: &str = "quorumgate_audit_lines_lost_total";

fn push(gate: &Server, job: impl std::fmt::Display) -> u16 {
    gate.send("PUT", &format!("/metrics/job/{job}"), "a 1\n").status
}

fn jobs(log: &Path) -> Vec<usize> {
    read(log).iter().map(|line| line["group"]["job"].as_str().unwrap().parse().unwrap()).collect()
}

fn link_to_dev_full(log: &Path) {
    symlink("/dev/full", log).unwrap();
}

fn replace_log_file(gate: &Server, log: &Path) {
    fs::remove_file(log).unwrap();
    gate.signal("HUP");
    eventually(WAIT_TIMEOUT, "the log to work", || gate.metric(FAILING).filter(|is| *is < 1.0));
}

/// Sends invalid pushes with long paths until an audit line is dropped. Returns the push count.
fn flood(gate: &Server) -> usize {
    let path: String = (0..4).map(|at| format!("/l{at}/{}", "%01".repeat(1000))).collect();
    let mut sent = 0;
    while gate.metric(LOST) == Some(0.0) {
        (0..50).for_each(|_| drop(gate.send("PUT", &format!("/metrics/job/0{path}"), "{")));
        sent += 50;
        assert!(sent < 1000, "the queue is unbounded");
    }
    sent
}

#[test]
fn the_log_rotates_by_size() {
    let flags = ["--audit.max-bytes=1024", "--audit.max-files=2", "--audit.required"];
    let (gate, log) = audited(&flags, |_| ());
    (0..20).for_each(|job| assert_eq!(push(&gate, job), 200));
    let files = ["log.2", "log.1", "log"].map(|end| log.with_extension(end));
    assert!(files.iter().all(|file| (1..=1024).contains(&file.metadata().unwrap().len())));
    assert!(!log.with_extension("log.3").exists());
    let kept: Vec<_> = files.iter().flat_map(|file| jobs(file)).collect();
    assert_eq!(kept, (kept[0]..20).collect::<Vec<_>>());
}

#[test]
fn the_log_is_reopened_on_sighup_and_after_deletion() {
    let unterminated = |log: &Path| fs::write(log, r#"{"group":{"job":"0"}}"#).unwrap();
    let (gate, log) = audited(&["--audit.required"], unterminated);
    let old = log.with_extension("old");
    fs::rename(&log, &old).unwrap();
    push(&gate, 1);
    gate.signal("HUP");
    gate.wait_for_log("SIGHUP");
    push(&gate, 2);
    assert_eq!((jobs(&old), jobs(&log)), (vec![0, 1], vec![2]));
    fs::remove_file(&log).unwrap();
    push(&gate, 3);
    assert_eq!(jobs(&log), [3]);
}

#[test]
fn the_log_is_recreated_behind_a_symlink() {
    let (gate, log) = audited(&["--audit.required"], |log| symlink("behind", log).unwrap());
    fs::remove_file(log.with_file_name("behind")).unwrap();
    assert_eq!((push(&gate, 1), jobs(&log)), (200, vec![1]));
}

#[test]
fn a_full_disk_is_reported_and_every_line_is_written_or_counted() {
    let (gate, log) = audited(&[], link_to_dev_full);
    assert_eq!(push(&gate, 1), 200);
    gate.wait_for_log("No space left");
    assert_eq!(gate.metric(FAILING), Some(1.0));
    let sent = flood(&gate) + 2;
    assert_eq!(push(&gate, 2), 200);
    replace_log_file(&gate, &log);
    let with_gap_line =
        || Some(read(&log)).filter(|all| all.iter().any(|line| line["lost"].is_u64()));
    let mut lines = eventually(WAIT_TIMEOUT, "a line about the gap", with_gap_line);
    let gap = lines.pop().unwrap();
    assert_eq!(gap["lost"], sent - lines.len());
    assert_eq!(gap["lost"].as_f64(), gate.metric(LOST));
    assert_eq!(lines[0]["group"]["job"], "1");
}

#[test]
fn a_rejected_unchecked_push_is_logged_although_its_audit_line_fails() {
    let flags = ["--audit.required", "--push.disable-consistency-check"];
    let (gate, _) = audited(&flags, link_to_dev_full);
    let response = gate.send("PUT", "/metrics/job/1", "a 1 123\n");
    assert_eq!(response.header("X-Quorumgate-Error"), Some("audit_failed; applied=no"));
    gate.wait_for_log("push rejected");
}

#[test]
fn a_required_log_on_a_full_disk_blocks_writes() {
    let (gate, log) = audited(&["--audit.required"], link_to_dev_full);
    for (method, text, header) in [
        ("PUT", "was applied anyway", "audit_failed; applied=yes"),
        ("DELETE", "nothing was changed", "audit_failed; applied=no"),
    ] {
        let response = gate.send(method, "/metrics/job/1", "a 1\n");
        assert_eq!(response.header("X-Quorumgate-Error"), Some(header));
        assert!(response.status == 503 && response.text().contains(text), "{}", response.text());
    }
    assert!(gate.get("/metrics").contains("job=\"1\""));
    replace_log_file(&gate, &log);
    assert_eq!(push(&gate, 2), 200);
    let results: Vec<_> = read(&log).iter().map(|line| line["result"].clone()).collect();
    assert_eq!(results, ["done", "refused", "done"]);
}

#[test]
#[ignore = "needs root"]
fn a_disk_that_fills_mid_line_leaves_only_complete_lines() {
    let dir = tempfile::tempdir().unwrap();
    let mounted = dir.path().join("disk");
    fs::create_dir(&mounted).unwrap();
    let _disk = Disk::new(&dir.path().join("image"), &mounted, 16).unwrap();
    let (log, filler) = (mounted.join("audit.log"), mounted.join("filler"));
    let gate = Server::start(&[&format!("--audit.log={}", log.display())]);
    fill(&filler, 8192).unwrap();
    let wide = "x".repeat(1000);
    let fails = |job: &usize| {
        assert_eq!(push(&gate, format!("{job}/long/{wide}")), 200);
        gate.metric(FAILING) == Some(1.0)
    };
    let last = (0..2000).find(fails).unwrap();
    fs::remove_file(filler).unwrap();
    gate.wait_for_log("audit log writes have recovered");
    line(&log, last);
    assert_eq!(jobs(&log), (0..=last).collect::<Vec<_>>());
}

fn start_with_stdout_log(dir: &Path, script: &str) -> Server {
    let mut shell = Command::new("sh");
    shell.args(["-c", script, "sh"]).arg(program()).current_dir(dir);
    shell.args(["--audit.log=-", "--web.listen-address=127.0.0.1:0"]);
    Server::from_command(shell)
}

#[test]
#[ignore = "slow"]
fn logging_to_stdout_never_blocks_requests() {
    let dir = tempfile::tempdir().unwrap();
    let gate = start_with_stdout_log(dir.path(), "exec \"$@\" >out");
    push(&gate, 1);
    assert_has(&line(&dir.path().join("out"), 0), &json!({"verb": "push"}));
    drop(gate);

    let mut gate = start_with_stdout_log(dir.path(), "mkfifo unread; exec \"$@\" 1<>unread");
    flood(&gate);
    assert_eq!(push(&gate, 2), 200);
    gate.signal("TERM");
    assert!(gate.wait().success());
    gate.wait_for_log("exiting before all audit log lines were written");
}

#[test]
fn startup_fails_without_a_usable_audit_log() {
    let dir = tempfile::tempdir().unwrap();
    for (flag, text) in [
        ("--audit.log=nowhere/a", "cannot open the audit log nowhere/a"),
        ("--audit.required", "--audit.required needs --audit.log"),
    ] {
        let mut run = LoggedProcess::start(quorumgate_command_in(dir.path(), &[flag]));
        assert_eq!(run.wait().code(), Some(1));
        run.wait_for_log(text);
    }
}
