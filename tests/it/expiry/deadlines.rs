//! Groups that expire, and pushes that are overdue.

use jiff::Timestamp;
use serde_json::Value;

use super::{EVERY, TTL, ctl, data, push, stored};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{PATIENCE, Server, gate_in};
use crate::released::unpacked;

/// Seconds from a job's last push to one of its deadlines, as `/api/v1/metrics` has them.
fn seconds_to(server: &Server, job: &str, deadline: &str) -> Option<i64> {
    let all = data(&server.send("GET", "/api/v1/metrics", ""));
    let group = all.as_array().unwrap().iter().find(|it| it["labels"]["job"] == job).unwrap();
    let time = |value: &Value| value.as_str().unwrap().parse::<Timestamp>().unwrap();
    let pushed = time(&group["push_time_seconds"]["time_stamp"]);
    Some(time(group.get(deadline)?).duration_since(pushed).as_secs())
}

#[test]
fn a_group_expires_everywhere_after_its_leader_is_gone_and_deadlines_outlive_a_restart() {
    let mut cluster = Cluster::of(THREE, &[]);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    push(cluster.server(follower), "long", &[(TTL, "7d"), (EVERY, "1d")]);
    push(cluster.server(follower), "plain", &[]);
    push(cluster.server(follower), "short", &[(TTL, "1s")]);
    cluster.kill(leader);
    for name in cluster.running() {
        let counted = "quorumgate_groups_expired_total{pushed_job=\"short\"} 1\n";
        eventually(PATIENCE, "the group to expire", || {
            cluster.send(name, "GET", "/-/metrics", "").text().contains(counted).then_some(())
        });
    }
    let before = cluster.send(follower, "GET", "/api/v1/groups", "").text();
    assert!(before.contains("expires_at") && before.contains("expected_by"), "{before}");
    cluster.running().into_iter().for_each(|name| cluster.kill(name));
    let cluster = cluster.formed();
    cluster.agree(THREE);
    for name in THREE {
        assert_eq!(stored(cluster.server(name)), "long plain");
        assert_eq!(cluster.send(name, "GET", "/api/v1/groups", "").text(), before);
    }
}

#[test]
fn rules_follow_their_file_and_a_header_goes_before_them() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ttl.yml");
    let flag = format!("--ttl.config.file={}", file.display());
    let write = |text: &str| std::fs::write(&file, text).unwrap();
    write("rules:\n- job: a\n  ttl: 7\n");
    let refused = gate_in(folder.path(), &[&flag]).output().unwrap();
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(
        !refused.status.success() && said.contains("line") && said.contains("its unit"),
        "{said}"
    );

    write(
        "\u{feff}rules:\r\n- {job: ci-a, ttl: never}\r\n- {job: 42, ttl: 0}\r\n- {job: ci-*, ttl: 1h}",
    );
    let server = Server::gate(&[&flag, "--ttl.default=1d"]);
    let life = |job: &str, headers: &[(&str, &str)]| {
        push(&server, job, headers);
        seconds_to(&server, job, "expires_at")
    };
    let lives = ["ci-a", "42", "ci-b", "other"].map(|job| life(job, &[]));
    assert_eq!(lives, [None, None, Some(3600), Some(86_400)]);
    assert_eq!([life("ci-c", &[(TTL, "10m")]), life("ci-c", &[])], [Some(600); 2]);
    assert_eq!(life("ci-c", &[(TTL, "never")]), None);

    write("rules: [{job: ci-*, ttl: 2h}]");
    eventually(PATIENCE, "the new rule", || (life("ci-b", &[]) == Some(7200)).then_some(()));
    write("rules: [{job: ci-*, tll: 3h}]");
    eventually(PATIENCE, "the fault to be told", || {
        let own = server.send("GET", "/-/metrics", "").text();
        own.contains("reload_successful{config=\"ttl\"} 0").then_some(())
    });
    assert_eq!(life("ci-b", &[]), Some(7200));
}

#[test]
fn a_late_job_is_overdue_until_it_pushes_and_an_import_keeps_what_it_asked_for() {
    let server = Server::gate(&["--web.enable-admin-api"]);
    let says = |value: u8| {
        let line = format!("push_overdue{{instance=\"\",job=\"j\"}} {value}\n");
        server.send("GET", "/metrics", "").text().contains(&line).then_some(())
    };
    push(&server, "j", &[(EVERY, "100ms"), (TTL, "2h")]);
    eventually(PATIENCE, "the job to be overdue", || says(1));
    assert!(ctl(&server, &["group", "list"]).1.ends_with("Z overdue\n"));
    push(&server, "j", &[(EVERY, "1h")]);
    assert!(says(0).is_some());

    let (folder, other) = (tempfile::tempdir().unwrap(), Server::gate(&[]));
    let file = folder.path().join("saved").display().to_string();
    assert_eq!(ctl(&server, &["snapshot", "save", &file]).0, 0);
    assert_eq!(ctl(&other, &["group", "import", &file]).0, 0);
    let kept = ["expires_at", "expected_by"].map(|name| seconds_to(&other, "j", name));
    assert_eq!(kept, [Some(7200), Some(3600)]);
}

#[test]
fn a_header_that_is_no_time_is_refused_by_its_name() {
    let server = Server::gate(&[]);
    for headers in
        [&[(TTL, "3600")][..], &[(TTL, "")], &[(EVERY, "-1h")], &[(TTL, "1h"), (TTL, "2h")]]
    {
        let answer = server.send_with("PUT", "/metrics/job/j", headers);
        assert!(answer.status == 400 && answer.text().contains(headers[0].0), "{}", answer.text());
    }
    assert_eq!(stored(&server), "");
}

#[test]
fn on_released_data_all_begins_when_the_way_back_is_given_up() {
    let folder = unpacked("format-1");
    let start = |window: &str| {
        let flags =
            ["--web.listen-address=127.0.0.1:0", "--storage.path=one", "--ttl.default=1h", window];
        Server::gate_bare(folder.path(), &flags)
    };
    let server = start("--storage.downgrade-window=1h");
    push(&server, "new", &[]);
    assert_eq!(seconds_to(&server, "new", "expires_at"), None);
    let before = stored(&server);
    for answer in [
        server.send_with("PUT", "/metrics/job/other", &[(TTL, "1h")]),
        server.send_with("PUT", "/metrics/job/other", &[(EVERY, "1h")]),
        server.send("DELETE", "/api/v1/groups?older_than=1s", ""),
    ] {
        let text = answer.text();
        assert!(answer.status == 409 && text.contains("--storage.downgrade-window=0"), "{text}");
    }
    drop(server);
    let server = start("--storage.downgrade-window=0");
    push(&server, "new", &[]);
    assert_eq!(seconds_to(&server, "new", "expires_at"), Some(3600));
    assert_eq!(stored(&server), before);
}
