//! Limits on the series and groups of one job: the flags, the file, and what reports them.

use serde_json::{Value, json};

use crate::ctl::{ctl, ctl_json, ctl_ok, stdout_text};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT, quorumgate_command_in};
use crate::support::wait_for_text;

const FILE_FLAG: &str = "--limits.config.file=limits.yml";

/// A body with which a group has this many series, including its two push times.
fn body(series: usize) -> String {
    (2..series).map(|n| format!("m{{n=\"{n}\"}} 1\n")).collect()
}

fn put(server: &Server, group: &str, series: usize) -> u16 {
    server.send("PUT", &format!("/metrics/job/{group}"), &body(series)).status
}

/// Pushes what must exceed a limit, and returns the error text.
fn rejection(server: &Server, group: &str, series: usize) -> String {
    let response = server.send("PUT", &format!("/metrics/job/{group}"), &body(series));
    assert_eq!(
        (response.status, response.header("X-Quorumgate-Error")),
        (507, Some("state_limit; applied=no"))
    );
    response.text().trim_end().to_owned()
}

fn usage(server: &Server, job: &str) -> Value {
    let response = server.send("GET", &format!("/api/v1/usage?job={job}"), "");
    serde_json::from_slice::<Value>(&response.body).unwrap()["data"].take()
}

fn endpoint(server: &Server) -> String {
    format!("--endpoint=http://{}", server.addr())
}

#[test]
fn the_flags_limit_every_way_of_growing_and_hold_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--limits.series-per-job=10", "--limits.groups-per-job=2"];
    let mut server = Server::start_in(dir.path(), &flags);
    assert_eq!([put(&server, "a/i/1", 7), put(&server, "b", 10)], [200; 2]);
    assert_eq!(
        rejection(&server, "a/i/2", 4),
        "11 series would be more than the limit of 10 for the job \"a\", which has 7 \
         (--limits.series-per-job)"
    );
    assert_eq!(put(&server, "a/i/2", 3), 200);
    assert!(rejection(&server, "a/i/3", 2).ends_with("which has 2 (--limits.groups-per-job)"));
    assert_eq!(server.send("POST", "/metrics/job/a/i/2", "other 1\n").status, 507);
    let import = [("X-Quorumgate-Import", "if-absent")];
    assert_eq!(server.send_with("PUT", "/metrics/job/a/i/3", &import).status, 507);
    assert_eq!(server.send("PUT", "/metrics/job/a/i/3", "twice 1\ntwice 2\n").status, 400);
    assert_eq!(usage(&server, "a")["jobs"][0]["groups"], 2, "the failed push created no group");

    // The log is replayed with the limits of its entries, not with the new flags.
    let before = server.get("/metrics");
    server.kill();
    let server = Server::start_in(dir.path(), &["--limits.series-per-job=5"]);
    assert_eq!(server.get("/metrics"), before);
    assert!(rejection(&server, "a/i/1", 8).contains("limit of 5 for the job \"a\", which has 10"));
    assert_eq!([7, 6, 7].map(|series| put(&server, "a/i/1", series)), [200, 200, 507]);
    assert_eq!(server.send("DELETE", "/metrics/job/a/i/1", "").status, 202);
    assert_eq!(put(&server, "a/i/2", 5), 200);
}

#[test]
fn additions_are_limited_but_existing_series_keep_counting() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("limits.yml"), "").unwrap();
    let flags = [FILE_FLAG, "--limits.series-per-job=4", "--limits.groups-per-job=1"];
    let server = Server::start_in(dir.path(), &flags);
    let status = |target: &str, body: &str| server.send("PUT", target, body).status;
    assert_eq!(
        [4, 5, 4].map(|series| status("/add/metrics/job/a", &body(series))),
        [200, 507, 200]
    );
    assert_eq!(server.send("GET", "/metrics", "").metric("m"), Some(4.0), "507 adds nothing");
    assert_eq!(status("/set/metrics/job/a", "other 1\n"), 507);
    assert_eq!(status("/add/metrics/job/a/i/2", ""), 507);
    assert_eq!(status("/add/metrics/job/a", "m{n=\"new\",clearmode=\"family\"} 1\n"), 200);
    assert_eq!(usage(&server, "a")["jobs"][0]["series"], 3);
    server.wait_for_log("is empty, so no rule applies");
}

#[test]
fn rules_take_precedence_are_reloaded_and_outlast_an_invalid_file() {
    let dir = tempfile::tempdir().unwrap();
    let write = |text: &str| std::fs::write(dir.path().join("limits.yml"), text).unwrap();
    for (rule, hint) in [
        ("{job: a, series: 10.000}", "line 2, at `rules`: expected a whole number"),
        ("{job: a, groups: -1}", "or `unlimited`"),
        ("{job: a, serie: 5}", "unknown key `serie`"),
        ("{job: a, series: 5}, {job: b}", "rule 2 sets no limit"),
    ] {
        write(&format!("# limits\nrules: [{rule}]\n"));
        let failed = quorumgate_command_in(dir.path(), &[FILE_FLAG]).output().unwrap();
        let stderr = String::from_utf8_lossy(&failed.stderr);
        let is_explained = stderr.contains(hint) && stderr.contains("(--limits.config.file)");
        assert!(!failed.status.success() && is_explained, "{stderr}");
    }

    write(
        "\u{feff}rules:\r\n- {job: ci-big, series: unlimited}\r\n- {job: 42, series: 0}\r\n\
         - {job: ci-*, series: '6', groups: 1}\r\n- {job: web-.*, groups: 1_000}",
    );
    let server = Server::start_in(dir.path(), &[FILE_FLAG, "--limits.series-per-job=4"]);
    let jobs = ["ci-big", "42", "ci-a", "other"];
    assert_eq!(jobs.map(|job| put(&server, job, 6)), [200, 200, 200, 507]);
    assert_eq!(jobs.map(|job| put(&server, job, 7)), [200, 200, 507, 507]);
    assert_eq!(
        rejection(&server, "ci-big/i/2", 2),
        "2 groups would be more than the limit of 1 for the job \"ci-big\", which has 1 (the rule \
         for \"ci-*\" in --limits.config.file)"
    );
    server.wait_for_log("rule 4 has a job pattern that looks like");

    write("rules: [{job: ci-*, series: 8}]\n");
    eventually(WAIT_TIMEOUT, "the new rule", || (put(&server, "ci-a", 8) == 200).then_some(()));
    write("rules: [{job: ci-*, series: many}]\n");
    wait_for_text("reload_successful{config=\"limits\"} 0", || server.get("/-/metrics"));
    assert_eq!([8, 9].map(|series| put(&server, "ci-b", series)), [200, 507]);
    write("rules:\n");
    eventually(WAIT_TIMEOUT, "the flag to apply again", || {
        (usage(&server, "ci-b")["jobs"][0]["series_limit"] == 4).then_some(())
    });
}

#[test]
fn replicas_with_different_files_all_enforce_the_leaders_limits() {
    let (dir, mut cluster) = (tempfile::tempdir().unwrap(), Cluster::new(THREE, &[]));
    let limit_of = |name: &str| 4 + THREE.iter().position(|it| *it == name).unwrap();
    for &name in THREE {
        let file = dir.path().join(name);
        std::fs::write(&file, format!("rules: [{{job: '*', series: {}}}]\n", limit_of(name)))
            .unwrap();
        cluster.start_with(name, &[&format!("--limits.config.file={}", file.display())]);
    }
    cluster.until_ready(THREE);
    let mut jobs = (0..).map(|number| format!("j{number}"));
    for _ in 0..2 {
        // An election in between changes the limit.
        let leader = eventually(WAIT_TIMEOUT, "the leader's limit at every replica", || {
            let leader = cluster.leader();
            let has_its_limit = cluster.running().into_iter().all(|name| {
                let (job, max) = (jobs.next().unwrap(), limit_of(leader));
                [max, max + 1].map(|series| put(cluster.server(name), &job, series)) == [200, 507]
            });
            has_its_limit.then_some(leader)
        });
        cluster.assert_converged(&cluster.running());
        cluster.kill(leader);
    }
}

#[test]
fn the_api_ctl_and_self_metrics_show_how_near_a_job_is_to_its_limit() {
    let dir = tempfile::tempdir().unwrap();
    let rules = "rules: [{job: small, series: 5, groups: 4}, {job: large, series: 100}]\n";
    std::fs::write(dir.path().join("limits.yml"), rules).unwrap();
    let server = Server::start_in(dir.path(), &[FILE_FLAG, "--limits.usage-jobs=1"]);
    for (job, series) in [("small", 4), ("large", 50), ("free", 60)] {
        assert_eq!(put(&server, job, series), 200);
    }
    let self_metrics = server.get("/-/metrics");
    let lines = self_metrics.lines().filter_map(|line| line.strip_prefix("quorumgate_job_limit"));
    assert_eq!(
        lines.collect::<Vec<_>>(),
        [
            "_usage_ratio{limit=\"groups\",pushed_job=\"small\"} 0.25",
            "_usage_ratio{limit=\"series\",pushed_job=\"small\"} 0.8",
            "s_enforced 1"
        ]
    );

    let all = ctl_json(&["usage", &endpoint(&server)]);
    let limits = |job: &Value| json!([job["job"], job["series_limit"], job["groups_limit"]]);
    let listed: Value = all["jobs"].as_array().unwrap().iter().map(limits).collect();
    assert_eq!(listed, json!([["free", null, null], ["large", 100, null], ["small", 5, 4]]));
    assert_eq!(all["limits_enforced"], true);
    let table = ctl_ok(&["usage", "small", &endpoint(&server)]);
    let rows: Vec<Vec<_>> =
        table.lines().map(|it| it.split_whitespace().take(3).collect()).collect();
    assert_eq!(rows, [["JOB", "GROUPS", "SERIES"], ["small", "1/4", "4/5"]]);
    let first = ctl(&["usage", "--sort=job", "--limit=1", &endpoint(&server)]);
    assert!(stdout_text(&first).contains("\nfree "));
    assert!(String::from_utf8_lossy(&first.stderr).contains("1 of 3 jobs"));
}
