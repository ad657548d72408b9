//! `/-/ready`, the status, self-metrics and errors report the same health issue within seconds.

use std::time::{Duration, Instant};

use serde_json::Value;

use crate::ctl::{ctl, stdout_text};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::support::wait_for_text;

const FLAGS: &[&str] = &[
    "--web.enable-admin-api",
    "--limits.request-timeout=2s",
    "--read.timeout=1s",
    "--cluster.shutdown-delay=0s",
];
/// More than any disk has: the replica rejects log entries but still receives heartbeats.
const DISK_NEVER_FREE: &str = "--limits.disk-free-bytes=281474976710656";

fn others(name: &str) -> Vec<&'static str> {
    THREE.iter().copied().filter(|other| *other != name).collect()
}

/// Waits until a replica's self-metrics report this health issue.
fn wait_for_issue(cluster: &Cluster, at: &str, reason: &str, severity: &str) {
    let series = format!("quorumgate_trouble{{reason=\"{reason}\",severity=\"{severity}\"}} 1\n");
    wait_for_text(&series, || cluster.server(at).get("/-/metrics"));
}

fn metric(cluster: &Cluster, at: &str, name: &str) -> String {
    let output = cluster.server(at).get("/-/metrics");
    let line = output.lines().find_map(|line| line.strip_prefix(name));
    line.unwrap_or_else(|| panic!("{name} is missing")).trim().to_owned()
}

/// The text and remedy of the most severe health issue in the status.
fn worst(cluster: &Cluster, at: &str) -> (String, String) {
    let status = cluster.status(at);
    let worst = &status["troubles"][0];
    let text = |field: &str| worst[field].as_str().unwrap_or_default().to_owned();
    (text("text"), text("remedy"))
}

fn ctl_status(cluster: &Cluster, at: &str, more: &[&str]) -> (Option<i32>, String) {
    let url = format!("http://{}", cluster.server(at).addr());
    let output = ctl(&[&["status", "--endpoint", &url], more].concat());
    (output.status.code(), stdout_text(&output) + &String::from_utf8_lossy(&output.stderr))
}

#[test]
#[ignore = "slow"]
fn all_signals_report_a_lost_voter_and_then_a_lost_quorum() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    cluster.push("g1", "job/a", "a 1\n");
    cluster.assert_converged(THREE);
    eventually(WAIT_TIMEOUT, "a status without warnings", || {
        (ctl_status(&cluster, "g1", &["--check"]).0 == Some(0)).then_some(())
    });
    let last = cluster.leader();
    let [first, second] = others(last)[..] else { panic!() };

    cluster.kill(first);
    wait_for_issue(&cluster, last, "member_down", "warning");
    wait_for_issue(&cluster, second, "member_down", "warning");
    assert_eq!(ctl_status(&cluster, last, &[]).0, Some(0), "the cluster is available");
    let (code, output) = ctl_status(&cluster, second, &["--check"]);
    assert_eq!(code, Some(5), "{output}");
    for part in [&format!("{first}: no response since 20"), &format!("ctl member remove {first}")] {
        assert!(output.contains(part), "{part}: {output}");
    }
    assert_eq!(cluster.status(second)["failure_tolerance"], 0);
    assert_eq!(cluster.member(second, first, "match_index"), Value::Null, "only the leader knows");
    cluster.push(last, "job/b", "a 1\n");

    let killed = Instant::now();
    cluster.kill(second);
    wait_for_issue(&cluster, last, "no_quorum", "critical");
    assert!(killed.elapsed() < Duration::from_secs(20), "{:?}", killed.elapsed());
    assert_eq!(metric(&cluster, last, "quorumgate_has_leader"), "0");
    assert_eq!(metric(&cluster, last, "quorumgate_cluster_voters_reachable"), "1");
    let (text, remedy) = worst(&cluster, last);
    assert!(text.starts_with("no quorum: 1 of 3 voters reachable ("), "{text}");
    assert!(remedy.contains("again, with their disks"), "{remedy}");
    let body = cluster.send(last, "PUT", "/metrics/job/c", "a 1\n").text();
    assert!(body.contains("1 of 3 voters reachable") && !body.contains("recover"), "{body}");
    let not_ready = cluster.until_unready(last);
    let (code, status) = ctl_status(&cluster, last, &[]);
    assert_eq!(code, Some(3), "{status}");
    cluster.server(last).wait_for_log("reason=no_quorum");
    for output in [not_ready, status] {
        assert!(output.contains(&text) && output.contains(&remedy), "{text}; {remedy}\n{output}");
    }
    // Probes with other methods get the same status.
    for method in ["HEAD", "OPTIONS"] {
        assert_eq!(cluster.send(last, method, "/-/ready", "").status, 503, "{method}");
    }
    cluster.start(first);
    cluster.until_ready(&[last, first]);
    eventually(WAIT_TIMEOUT, "a leader", || {
        (metric(&cluster, last, "quorumgate_has_leader") == "1").then_some(())
    });
}

#[test]
#[ignore = "slow"]
fn a_voter_with_a_full_disk_does_not_count() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    cluster.push("g1", "job/a", "a 1\n");
    let full = cluster.follower();
    cluster.kill(full);
    cluster.start_with(full, &[DISK_NEVER_FREE]);
    let leader = cluster.leader_among(&others(full));
    wait_for_issue(&cluster, leader, "member_down", "warning");
    let status = cluster.status(leader);
    assert_eq!((&status["healthy"], &status["failure_tolerance"]), (&true.into(), &0.into()));
    cluster.until_member(leader, full, "detail", "disk full");
    cluster.push(leader, "job/b", "a 1\n");

    let third = others(full).into_iter().find(|name| *name != leader).unwrap();
    cluster.kill(third);
    wait_for_issue(&cluster, leader, "no_quorum", "critical");
    let rejected = cluster.send(leader, "PUT", "/metrics/job/c", "a 1\n");
    assert_eq!(rejected.status, 503, "{}", rejected.text());
    wait_for_issue(&cluster, full, "no_quorum", "critical");
    cluster.server(leader).wait_for_log("reason=no_quorum");
    assert_eq!(ctl_status(&cluster, leader, &[]).0, Some(3));
    cluster.server(leader).until_status("DELETE", "/metrics/job/b", "", 202);
    // The leader stays ready: scrapes still work, and no other replica accepts pushes either.
    assert_eq!(cluster.send(leader, "GET", "/metrics", "").status, 200);
    assert_eq!(cluster.ready(leader).status, 200);

    cluster.kill(leader);
    cluster.start(leader);
    cluster.server(leader).until_status("GET", "/metrics", "", 200);
    wait_for_issue(&cluster, leader, "no_quorum", "critical");
}

#[test]
#[ignore = "slow"]
fn a_replica_removed_while_running_reports_it() {
    let cluster = Cluster::start_all(THREE, FLAGS);
    cluster.push("g1", "job/a", "a 1\n");
    let (leader, victim) = (cluster.leader(), cluster.follower());
    let target = format!("/api/v1/admin/member/remove?member={victim}");
    let removed = cluster.send(leader, "PUT", &target, "");
    assert_eq!(removed.status, 200, "{}", removed.text());
    wait_for_issue(&cluster, victim, "removed", "critical");
    cluster.server(victim).wait_for_log("reason=removed");
    let ready = cluster.ready(victim);
    assert_eq!(ready.status, 503);
    let (text, _) = worst(&cluster, victim);
    assert!(text.starts_with("this replica was removed from its cluster, as g"), "{text}");
    assert!(ready.text().contains(&text), "{}", ready.text());
    let (code, output) = ctl_status(&cluster, victim, &[]);
    assert!(code == Some(3) && output.contains(&text), "{output}");
    assert_eq!(metric(&cluster, victim, "quorumgate_has_leader"), "0");
}

#[test]
#[ignore = "slow"]
fn an_unreachable_leader_is_reported_with_its_address() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    cluster.push("g1", "job/a", "a 1\n");
    let [misconfigured, follower, third] = THREE[..] else { panic!() };
    // A replica that misses a push cannot be elected, however slowly the other one starts.
    cluster.assert_converged(THREE);
    cluster.kill(follower);
    cluster.server(misconfigured).until_status("PUT", "/metrics/job/a", "a 2\n", 200);
    cluster.kill(misconfigured);
    cluster.kill(third);
    cluster.start(follower);
    let nowhere = "127.0.0.1:1";
    cluster.start_with(misconfigured, &[&format!("--cluster.advertise-address={nowhere}")]);
    wait_for_issue(&cluster, follower, "leader_unreachable", "critical");
    cluster.server(follower).wait_for_log("reason=leader_unreachable");
    cluster.push(misconfigured, "job/b", "a 1\n");
    let not_ready = cluster.until_unready(follower);
    for part in [nowhere, "check the --cluster.advertise-address of g1"] {
        assert!(not_ready.contains(part), "{part}: {not_ready}");
    }
    cluster.kill(misconfigured);
    cluster.start(misconfigured);
    cluster.until_ready(&[misconfigured, follower]);
}

/// Waits until a replica's log, readiness probe and `ctl status` all contain `part`.
fn wait_for_all_signals(cluster: &Cluster, at: &str, part: &str) {
    cluster.server(at).wait_for_log(part);
    wait_for_text(part, || cluster.ready(at).text());
    wait_for_text(part, || ctl_status(cluster, at, &[]).1);
}

#[test]
#[ignore = "slow"]
fn an_empty_replica_reports_a_duplicate_name_and_a_cluster_without_a_quorum() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    cluster.start_with("g4", &[&format!("--cluster.name={}", cluster.follower())]);
    wait_for_all_signals(&cluster, "g4", "is already running");
    for name in ["g4", "g2", "g3"] {
        cluster.kill(name);
    }
    wait_for_issue(&cluster, "g1", "no_quorum", "critical");
    cluster.start("g5");
    wait_for_all_signals(&cluster, "g5", "start its other members");
}

#[test]
#[ignore = "slow"]
fn a_replica_with_a_failing_required_audit_log_is_ready_only_if_all_others_fail_too() {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    for name in THREE {
        cluster.kill(name);
        cluster.start_with(name, &["--audit.log=/dev/full", "--audit.required"]);
        cluster.until_ready(&[name]);
        assert_eq!(cluster.send(name, "PUT", "/metrics/job/a", "a 1\n").status, 503);
        wait_for_issue(&cluster, name, "unaudited", "critical");
        if *name == "g1" {
            wait_for_all_signals(&cluster, name, "cannot write its audit log");
            wait_for_issue(&cluster, "g2", "member_refuses", "warning");
            assert_eq!(ctl_status(&cluster, "g2", &["--check"]).0, Some(5));
            assert_eq!(ctl_status(&cluster, name, &[]).0, Some(3));
        }
    }
    cluster.until_ready(THREE);
}
