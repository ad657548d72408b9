//! Listing and deleting groups by selector.

use std::process::Command;

use super::{ctl, data, names, push, stored};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::Server;

fn fill(server: &Server) {
    for group in ["x", "x/i/a1", "x/i/a2", "x/i/b", "y/i/a1"] {
        push(server, group, &[]);
    }
}

#[test]
fn a_selector_deletes_in_one_entry_and_a_retry_returns_the_same_groups() {
    let cluster = Cluster::start_all(THREE, &[]);
    let server = cluster.server(cluster.follower());
    fill(server);
    let target = r#"/api/v1/groups?match[]={job="x",i=~"a.+"}"#;
    assert_eq!(names(&server.send("DELETE", &format!("{target}&older_than=7d"), "")), "");
    let tried = server.send("DELETE", &format!("{target}&dry_run=true"), "");
    assert_eq!((&*names(&tried), &data(&tried)["dry_run"]), ("xa1 xa2", &true.into()));
    assert_eq!(stored(server), "xa1 xa2 xb x ya1");

    let key = [("Idempotency-Key", "once")];
    assert_eq!(names(&server.send_with("DELETE", target, &key)), "xa1 xa2");
    push(server, "x/i/a3", &[]);
    for name in THREE {
        assert_eq!(names(&cluster.server(name).send_with("DELETE", target, &key)), "xa1 xa2");
    }
    assert_eq!(server.send("DELETE", "/metrics/job/x", "").status, 202);
    assert_eq!(stored(server), "xa3 xb ya1", "the plain DELETE is exact");
    cluster.assert_converged(THREE);
}

#[test]
fn an_invalid_delete_request_deletes_nothing() {
    let server = Server::start(&[]);
    fill(&server);
    for (query, body, why) in [
        ("", "", "specify what"),
        ("older_than=0", "", "specify what"),
        ("match[]={}", "", "needs a matcher"),
        ("match[]={i=''}", "", "needs a matcher"),
        ("match[]=&older_than=1ms", "", "invalid selector"),
        ("match[]={job=x}", "", "needs quotes"),
        ("match[]={job='x'}&older_than=", "", "its unit"),
        ("match[]={job='x'}&older_than=7", "", "its unit"),
        ("match[]={job='x'}&dryrun=true", "", "unknown parameter"),
        ("match[]={job='x'}&dry_run=yes", "", "true or false"),
        ("match[]={job='x'}&dry_run=false&dry_run=true", "", "more than once"),
        ("match[]={job='x'}", "dry_run=true", "add -G"),
    ] {
        let response = server.send("DELETE", &format!("/api/v1/groups?{query}"), body);
        assert!(
            response.status == 400 && response.text().contains(why),
            "{query}: {}",
            response.text()
        );
    }
    assert_eq!(stored(&server), "xa1 xa2 xb x ya1");
    let granted =
        |path| server.send("OPTIONS", path, "").header("Access-Control-Allow-Origin").is_some();
    assert_eq!(
        ["/api/v1/metrics", "/api/v1/groups", "/api/v1/%67roups"].map(granted),
        [true, false, false]
    );
}

#[test]
#[ignore = "needs curl"]
fn curl_may_send_selectors_encoded_or_unencoded() {
    let server = Server::start(&[]);
    fill(&server);
    let url = format!("http://{}/api/v1/groups", server.addr());
    let curl = |args: &[&str]| {
        let ran =
            Command::new("curl").args(["-sSf", "--noproxy", "*", "-XDELETE"]).args(args).output();
        assert!(ran.as_ref().unwrap().status.success(), "{ran:?}");
    };
    // Both on one connection.
    curl(&["-g", &format!(r#"{url}?match[]={{job="y"}}"#), &format!(r#"{url}?match[]={{i="b"}}"#)]);
    curl(&["-G", &url, "--data-urlencode", r#"match[]={job="x", i=~".+2"}"#]);
    assert_eq!(stored(&server), "xa1 x");
}

#[test]
fn ctl_lists_and_deletes_by_the_same_selectors() {
    let server = Server::start(&[]);
    fill(&server);
    let run = |verb, more: &[&str]| {
        ctl(&server, &[&["group", verb, r#"{i="b"}"#, "--match", r#"job="y""#], more].concat())
    };
    let both = "{job=\"x\",i=\"b\"}\n{job=\"y\",i=\"a1\"}\n";
    let (_, listed) = run("list", &[]);
    let first: String =
        listed.lines().map(|it| format!("{}\n", it.split(' ').next().unwrap())).collect();
    assert_eq!(first, format!("GROUP\n{both}"));
    assert_eq!(run("delete", &["--older-than=1d"]), (0, "deleted 0 groups\n".into()));
    assert_eq!(run("delete", &["--dry-run"]), (0, format!("{both}would delete 2 groups\n")));
    assert_eq!(run("delete", &["--older-than=1ms"]), (0, format!("{both}deleted 2 groups\n")));
    assert_eq!(run("delete", &["--older-than=7"]).0, 2);
    // An empty selector, as from an unset shell variable.
    assert_eq!(ctl(&server, &["group", "delete", "", "--older-than=1ms"]).0, 2);
    let (code, output) = ctl(&server, &["group", "delete"]);
    assert!(code == 1 && output.contains("specify what to delete"), "{output}");
    assert_eq!(stored(&server), "xa1 xa2 x");
}

#[test]
fn routes_without_dry_run_support_reject_the_parameter() {
    let server = Server::start(&["--web.enable-admin-api"]);
    push(&server, "x", &[]);
    for (method, path) in [("DELETE", "/metrics/job/x"), ("PUT", "/api/v1/admin/wipe")] {
        for query in ["dry_run=true", "dry_run"] {
            assert_eq!(server.send(method, &format!("{path}?{query}"), "").status, 400);
        }
    }
    assert_eq!(stored(&server), "x");
    assert_eq!(server.send("DELETE", "/metrics/job/x?dry_run=False&older_than=7d", "").status, 202);
}

#[test]
fn a_selector_too_expensive_for_a_long_value_is_rejected_before_it_is_proposed() {
    let server = Server::start(&[]);
    push(&server, &format!("long/v/{}", "ab".repeat(15_000)), &[]);
    let delete = |selector| server.send("DELETE", &format!("/api/v1/groups?match={selector}"), "");
    assert!(delete("v=~'.*a[ab]{2000}c.*'").text().contains("takes too long"));
    assert_eq!(data(&delete("job='other',v=~'.*a[ab]{2000}c.*'"))["count"], 0);
    assert_eq!(data(&delete("v=~'.*ba.*'"))["count"], 1);
}
