//! Deleting groups by age, and keeping scheduled ones.

use serde_json::json;

use super::{EVERY, TTL, ctl, data, push, stored};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};

/// Waits until `count` matching groups are older than 1 ms.
fn until_old(server: &Server, selector: &str, count: usize) {
    eventually(WAIT_TIMEOUT, "the groups to age", || {
        let old =
            server.send("GET", &format!("/api/v1/groups?match={selector}&older_than=1ms"), "");
        (data(&old)["count"] == count).then_some(())
    });
}

#[test]
fn a_dry_run_marks_scheduled_groups_and_the_option_keeps_them() {
    let home = tempfile::tempdir().unwrap();
    let rules = "rules: [{job: release, ttl: never}, {job: ruled, ttl: 1d}]";
    std::fs::write(home.path().join("ttl.yml"), rules).unwrap();
    let server = Server::start_in(home.path(), &["--ttl.config.file=ttl.yml"]);
    push(&server, "j/i/forever", &[(TTL, "never")]);
    push(&server, "j/i/monthly", &[(EVERY, "32d")]);
    for group in ["j/i/stale", "release", "ruled"] {
        push(&server, group, &[]);
    }
    until_old(&server, "job!=''", 5);

    let plan = data(&server.send("DELETE", "/api/v1/groups?older_than=1ms&dry_run", ""));
    let labels = json!({"i": "forever", "job": "j"});
    assert_eq!(plan["groups"][0], json!({"labels": labels, "scheduled": true, "ttl": "never"}));
    let (code, plan) = ctl(&server, &["group", "delete", "--older-than=1ms", "--dry-run"]);
    let expected = "{job=\"j\",i=\"forever\"}  # TTL never\n\
        {job=\"j\",i=\"monthly\"}  # push expected every 32d\n{job=\"j\",i=\"stale\"}\n\
        {job=\"release\"}  # TTL never\n{job=\"ruled\"}\nwould delete 5 groups\n";
    assert!(code == 0 && plan.starts_with(expected) && plan.contains("--keep-scheduled"), "{plan}");
    let page = |more| server.get(&format!("/?view=cleanup&older_than=1ms{more}"));
    assert_eq!(page("").matches(">scheduled<").count(), 3);
    assert!(page("&keep_scheduled=1").contains("Delete 2 groups"));

    let (code, output) = ctl(&server, &["group", "delete", "--older-than=1ms", "--keep-scheduled"]);
    assert!(
        code == 0 && output.contains("deleted 2 groups") && output.contains("kept: 3"),
        "{output}"
    );
    assert_eq!(stored(&server), "jforever jmonthly release");
}

#[test]
fn the_cleanup_page_deletes_no_group_that_begins_to_match_later() {
    let server = Server::start(&[]);
    for criteria in ["older_than=1ms", "match=%7Bjob!=''%7D"] {
        push(&server, "listed", &[]);
        until_old(&server, "job='listed'", 1);
        let page = server.get(&format!("/?view=cleanup&{criteria}"));
        let query = page.split("data-query=\"").nth(1).unwrap().split('"').next().unwrap();
        push(&server, "later", &[]);
        until_old(&server, "job='later'", 1);
        let query = query.replace("&#38;", "&").replace("&amp;", "&");
        assert_eq!(server.send("DELETE", &format!("/api/v1/groups{query}"), "").status, 200);
        assert_eq!(stored(&server), "later");
        server.send("DELETE", "/metrics/job/later", "");
    }
    assert_eq!(server.send("GET", "/api/v1/groups?pushed_before=today", "").status, 400);
}
