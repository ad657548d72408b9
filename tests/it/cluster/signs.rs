//! What replicas say of their health holds: `/-/ready`, the status, the metrics and refusals name the same
//! trouble, within seconds.

use std::time::{Duration, Instant};

use serde_json::Value;

use crate::ctl::{ctl, out};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::PATIENCE;

const FLAGS: &[&str] = &[
    "--web.enable-admin-api",
    "--limits.request-timeout=2s",
    "--read.timeout=1s",
    "--cluster.shutdown-delay=0s",
];
/// More than any disk has: entries of the log are not taken, and the leader is heard all the same.
const DISK_NEVER_FREE: &str = "--limits.disk-free-bytes=281474976710656";

fn others(name: &str) -> Vec<&'static str> {
    THREE.iter().copied().filter(|other| *other != name).collect()
}

/// Waits until a replica's own metrics say that this is wrong.
fn until_troubled(cluster: &Cluster, at: &str, reason: &str, severity: &str) {
    let series = format!("quorumgate_trouble{{reason=\"{reason}\",severity=\"{severity}\"}} 1\n");
    eventually(PATIENCE, &format!("{at} to say {reason}"), || {
        let told = cluster.send(at, "GET", "/-/metrics", "").text();
        told.contains(&series).then_some(())
    });
}

fn metric(cluster: &Cluster, at: &str, name: &str) -> String {
    let told = cluster.send(at, "GET", "/-/metrics", "").text();
    let line = told.lines().find_map(|line| line.strip_prefix(name));
    line.unwrap_or_else(|| panic!("{name} is missing")).trim().to_owned()
}

/// The worst trouble in the status, and what to do about it.
fn worst(cluster: &Cluster, at: &str) -> (String, String) {
    let status = cluster.status(at);
    let worst = &status["troubles"][0];
    let text = |field: &str| worst[field].as_str().unwrap_or_default().to_owned();
    (text("text"), text("remedy"))
}

fn ctl_status(cluster: &Cluster, at: &str, more: &[&str]) -> (Option<i32>, String) {
    let url = format!("http://{}", cluster.server(at).addr());
    let told = ctl(&[&["status", "--endpoint", &url], more].concat());
    (told.status.code(), out(&told) + &String::from_utf8_lossy(&told.stderr))
}

#[test]
fn all_signs_tell_of_one_lost_voter_and_then_of_no_quorum() {
    let mut cluster = Cluster::of(THREE, FLAGS);
    cluster.push("g1", "job/a", "a 1\n");
    cluster.agree(THREE);
    assert_eq!(ctl_status(&cluster, "g1", &["--check"]).0, Some(0));
    let last = cluster.leader();
    let [first, second] = others(last)[..] else { panic!() };

    cluster.kill(first);
    until_troubled(&cluster, last, "member_down", "warning");
    until_troubled(&cluster, second, "member_down", "warning");
    assert_eq!(ctl_status(&cluster, last, &[]).0, Some(0), "it works");
    let (code, told) = ctl_status(&cluster, second, &["--check"]);
    assert_eq!(code, Some(5), "{told}");
    for part in [&format!("{first}: no answer since 20"), &format!("ctl member remove {first}")] {
        assert!(told.contains(part), "{part}: {told}");
    }
    assert_eq!(cluster.status(second)["failure_tolerance"], 0);
    assert_eq!(cluster.member(second, first, "match_index"), Value::Null, "nobody knows");
    cluster.push(last, "job/b", "a 1\n");

    let killed = Instant::now();
    cluster.kill(second);
    until_troubled(&cluster, last, "no_quorum", "critical");
    assert!(killed.elapsed() < Duration::from_secs(20), "{:?}", killed.elapsed());
    assert_eq!(metric(&cluster, last, "quorumgate_has_leader"), "0");
    assert_eq!(metric(&cluster, last, "quorumgate_cluster_voters_reachable"), "1");
    let (text, remedy) = worst(&cluster, last);
    assert!(text.starts_with("no quorum: 1 of 3 voters reachable ("), "{text}");
    assert!(remedy.contains("again, with their disks"), "{remedy}");
    let body = cluster.send(last, "PUT", "/metrics/job/c", "a 1\n").text();
    assert!(body.contains("1 of 3 voters reachable") && !body.contains("recover"), "{body}");
    let not_ready = eventually(PATIENCE, "it not to be ready", || {
        let ready = cluster.ready(last);
        (ready.status == 503).then(|| ready.text())
    });
    let (code, status) = ctl_status(&cluster, last, &[]);
    assert_eq!(code, Some(3), "{status}");
    cluster.server(last).until_said("reason=no_quorum");
    for told in [not_ready, status] {
        assert!(told.contains(&text) && told.contains(&remedy), "{text}; {remedy}\n{told}");
    }
    // Balancers that probe in another way are told the same.
    for method in ["HEAD", "OPTIONS"] {
        assert_eq!(cluster.send(last, method, "/-/ready", "").status, 503, "{method}");
    }
    cluster.start(first);
    cluster.until_ready(&[last, first]);
    eventually(PATIENCE, "a leader", || {
        (metric(&cluster, last, "quorumgate_has_leader") == "1").then_some(())
    });
}

#[test]
fn a_voter_with_a_full_disk_does_not_count() {
    let mut cluster = Cluster::of(THREE, FLAGS);
    cluster.push("g1", "job/a", "a 1\n");
    let full = cluster.follower();
    cluster.kill(full);
    cluster.start_with(full, &[DISK_NEVER_FREE]);
    let leader = cluster.leader_among(&others(full));
    until_troubled(&cluster, leader, "member_down", "warning");
    let status = cluster.status(leader);
    assert_eq!((&status["healthy"], &status["failure_tolerance"]), (&true.into(), &0.into()));
    eventually(PATIENCE, "its disk to be full", || {
        (cluster.member(leader, full, "detail") == "disk full").then_some(())
    });
    cluster.push(leader, "job/b", "a 1\n");

    let third = others(full).into_iter().find(|name| *name != leader).unwrap();
    cluster.kill(third);
    let refused = cluster.send(leader, "PUT", "/metrics/job/c", "a 1\n");
    assert_eq!(refused.status, 503, "{}", refused.text());
    until_troubled(&cluster, leader, "no_quorum", "critical");
    until_troubled(&cluster, full, "no_quorum", "critical");
    cluster.server(leader).until_said("reason=no_quorum");
    assert_eq!(ctl_status(&cluster, leader, &[]).0, Some(3));
    let waits: f64 = metric(&cluster, leader, "quorumgate_uncommitted_seconds").parse().unwrap();
    assert!(waits > 0.0, "a push waits");
    // Scrapes still work, and nobody else takes pushes either.
    assert_eq!(cluster.send(leader, "GET", "/metrics", "").status, 200);
    assert_eq!(cluster.ready(leader).status, 200);

    // Who leads anew commits nothing in its term, and knows no more than that.
    cluster.kill(leader);
    cluster.start(leader);
    eventually(PATIENCE, "it to lead again", || {
        (metric(&cluster, leader, "quorumgate_is_leader ") == "1").then_some(())
    });
    until_troubled(&cluster, leader, "no_quorum", "critical");
    assert_eq!(cluster.send(leader, "GET", "/metrics", "").status, 503);
    let ready = cluster.ready(leader);
    assert_eq!(ready.status, 503);
    assert!(ready.text().contains("leader: failed: no quorum: 1 of 3"), "{}", ready.text());
}

#[test]
fn who_is_removed_while_it_runs_says_so() {
    let cluster = Cluster::of(THREE, FLAGS);
    cluster.push("g1", "job/a", "a 1\n");
    let (leader, gone) = (cluster.leader(), cluster.follower());
    let target = format!("/api/v1/admin/member/remove?member={gone}");
    let removed = cluster.send(leader, "PUT", &target, "");
    assert_eq!(removed.status, 200, "{}", removed.text());
    until_troubled(&cluster, gone, "removed", "critical");
    cluster.server(gone).until_said("reason=removed");
    let ready = cluster.ready(gone);
    assert_eq!(ready.status, 503);
    let (text, _) = worst(&cluster, gone);
    assert!(text.starts_with("this replica was removed from its cluster, as g"), "{text}");
    assert!(ready.text().contains(&text), "{}", ready.text());
    let (code, told) = ctl_status(&cluster, gone, &[]);
    assert!(code == Some(3) && told.contains(&text), "{told}");
    assert_eq!(metric(&cluster, gone, "quorumgate_has_leader"), "0");
}

#[test]
fn a_leader_that_is_not_reached_at_its_address_is_named_with_it() {
    let mut cluster = Cluster::of(THREE, FLAGS);
    cluster.push("g1", "job/a", "a 1\n");
    let [wrong, deaf, third] = THREE[..] else { panic!() };
    // Who lacks a push cannot be elected, however long the other one takes to start.
    cluster.agree(THREE);
    cluster.kill(deaf);
    eventually(PATIENCE, "a push without it", || {
        (cluster.send(wrong, "PUT", "/metrics/job/a", "a 2\n").status == 200).then_some(())
    });
    cluster.kill(wrong);
    cluster.kill(third);
    cluster.start(deaf);
    let nowhere = "127.0.0.1:1";
    cluster.start_with(wrong, &[&format!("--cluster.advertise-address={nowhere}")]);
    until_troubled(&cluster, deaf, "leader_unreachable", "critical");
    cluster.server(deaf).until_said("reason=leader_unreachable");
    cluster.push(wrong, "job/b", "a 1\n");
    let not_ready = eventually(PATIENCE, "it not to be ready", || {
        let ready = cluster.ready(deaf);
        (ready.status == 503).then(|| ready.text())
    });
    for part in [nowhere, "check the --cluster.advertise-address of g1"] {
        assert!(not_ready.contains(part), "{part}: {not_ready}");
    }
    cluster.kill(wrong);
    cluster.start(wrong);
    cluster.until_ready(&[wrong, deaf]);
}

/// Waits until the log, the probe and `ctl status` of a replica all say this.
fn until_all_say(cluster: &Cluster, at: &str, part: &str) {
    cluster.server(at).until_said(part);
    eventually(PATIENCE, part, || cluster.ready(at).text().contains(part).then_some(()));
    eventually(PATIENCE, part, || ctl_status(cluster, at, &[]).1.contains(part).then_some(()));
}

#[test]
fn an_empty_replica_tells_of_a_name_in_use_and_of_a_cluster_without_a_quorum() {
    let mut cluster = Cluster::of(THREE, FLAGS);
    cluster.start_with("g4", &[&format!("--cluster.name={}", cluster.follower())]);
    until_all_say(&cluster, "g4", "is already running");
    for name in ["g4", "g2", "g3"] {
        cluster.kill(name);
    }
    until_troubled(&cluster, "g1", "no_quorum", "critical");
    cluster.start("g5");
    until_all_say(&cluster, "g5", "start its other members");
}

#[test]
fn who_cannot_write_a_required_audit_log_is_ready_only_if_nobody_else_takes_pushes() {
    let mut cluster = Cluster::of(THREE, FLAGS);
    for name in THREE {
        cluster.kill(name);
        cluster.start_with(name, &["--audit.log=/dev/full", "--audit.required"]);
        cluster.until_ready(&[name]);
        assert_eq!(cluster.send(name, "PUT", "/metrics/job/a", "a 1\n").status, 503);
        until_troubled(&cluster, name, "unaudited", "critical");
        if *name == "g1" {
            until_all_say(&cluster, name, "cannot write its audit log");
            until_troubled(&cluster, "g2", "member_refuses", "warning");
            assert_eq!(ctl_status(&cluster, "g2", &["--check"]).0, Some(5));
            assert_eq!(ctl_status(&cluster, name, &[]).0, Some(3));
        }
    }
    cluster.until_ready(THREE);
}
