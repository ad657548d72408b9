//! Every route that changes data checks the labels of the group that it changes.

use serde_json::json;

use super::{Gateway, auth_file};

const COUNTER: &str = "# TYPE runs counter\nruns{team=\"b\"} 1\n";

#[test]
fn every_spelling_of_a_key_is_checked_on_every_path() {
    let flags = ["--push.enable-utf8-names", "--add.default-job=j"];
    let gate = Gateway::start(&auth_file("", ""), &flags);
    let (pod, operator) = (gate.pod("a"), gate.operator());
    assert_eq!([operator.push("j/team/b"), operator.push("j")], [200, 200]);
    let before = operator.get("/api/v1/metrics");
    let own = ["/team/a", "/team@base64/YQ", "/team/b/team/a", "/U___74_eam/%61", "/team/a/x/y"];
    let others = [
        "",
        "/team/b",
        "/team/ab",
        "/Team/a",
        "/x/team/a/y",
        "/team@base64/Yg",
        "/team@base64/=",
        "/team/a/team/b",
        "/team/a/team@base64/Yg",
        "/team/a/%74eam/b",
        "/team/a%2Fteam%2Fb",
        "/team/a/U___74_eam/b",
    ];
    for (method, root, headers) in [
        ("PUT", "/metrics/job/j", &[][..]),
        ("POST", "/metrics/job@base64/ag", &[]),
        ("POST", "/metrics", &[]),
        ("POST", "/add/metrics/job/j", &[]),
        ("POST", "/set/metrics/job/j", &[]),
        ("POST", "/sum/1700000000-w/metrics/job/j", &[]),
        ("POST", "/late/metrics/job/j", &[("X-Quorumgate-Run", "1-2")]),
        ("PUT", "/metrics/job/j", &[("X-Quorumgate-Import", "replace")]),
    ] {
        for path in others.map(|labels| format!("{root}{labels}")) {
            assert_eq!(pod.send_with(method, &path, headers, COUNTER).status, 403, "{path}");
            assert_eq!(pod.send("DELETE", &path, "").status, 403, "{path}");
        }
        for path in own.map(|labels| format!("{root}{labels}")) {
            let response = pod.send_with(method, &path, headers, COUNTER);
            assert_eq!(response.status, 200, "{path}: {}", response.text());
            let scrape = operator.get("/metrics");
            let series = scrape.lines().find(|line| line.starts_with("runs{")).expect(&path);
            assert!(series.contains("team=\"a\"") && !series.contains("\"b\""), "{path}: {series}");
            assert_eq!(pod.send("DELETE", &path, "").status, 202, "{path}");
        }
    }
    assert_eq!(pod.send("PUT", "/api/v1/admin/wipe", "").status, 403);
    let denial = pod.send("PUT", "/metrics/job/j", "").text();
    assert!(denial.contains("require the grouping labels {team=\"a\"}"), "{denial}");
    assert_eq!(operator.get("/api/v1/metrics"), before);
}

#[test]
fn an_export_needs_the_label_in_every_resource() {
    let gate = Gateway::start(&auth_file("", ""), &[]);
    for teams in [&["b"][..], &[""], &["a", "b"]] {
        assert_eq!(gate.pod("a").export(teams, &["g"]).status, 403, "{teams:?}");
    }
    assert!(!gate.operator().get("/metrics").contains("job=\"app\""));
    gate.pod("a").export(&["a"], &["g"]).ok_text();
    let scrape = gate.operator().get("/metrics");
    let series = scrape.lines().find(|line| line.starts_with("g{")).unwrap();
    assert!(series.contains(",team=\"a\""), "{series}");
}

#[test]
fn a_selector_must_name_the_labels_of_one_rule() {
    let rule = "- {principals: [pods], verbs: [delete], jobs: [tmp], labels: {team: b}}\n";
    let gate = Gateway::start(&auth_file("", rule), &[]);
    for group in ["j/team/a", "j/team/b", "tmp/team/b"] {
        assert_eq!(gate.operator().push(group), 200);
    }
    for (query, status) in [
        ("older_than=1s", 403),
        ("match={job='j'}", 403),
        ("match={job='tmp'}", 403),
        ("match={team='b'}", 403),
        ("match={job='j',team='b'}", 403),
        ("match={job='j',team!='a'}", 403),
        ("match={team=~'a|b'}", 403),
        ("match={team='a'}&match={team='b'}", 403),
        ("match={team='a',team='b'}", 200),
        ("match={team='a'}&match={job='tmp',team='b'}", 200),
    ] {
        for dry_run in [true, false] {
            let path = format!("/api/v1/groups?{}&dry_run={dry_run}", query.replace('\'', "%22"));
            let response = gate.pod("a").send("DELETE", &path, "");
            assert_eq!(response.status, status, "{path}: {}", response.text());
        }
    }
    let rest = gate.operator().get("/api/v1/groups");
    assert!(rest.contains(r#""count":1"#) && rest.contains(r#"{"job":"j","team":"b"}"#), "{rest}");
}

#[test]
fn request_ids_differ_by_subject_and_survive_a_renewed_token() {
    let gate = Gateway::start(&auth_file("", ""), &[]);
    for (id, (subject, total)) in [("pod:1", 1), ("pod:2", 2), ("pod:1", 2)].iter().enumerate() {
        let claims =
            json!({"sub": subject, "jti": id.to_string(), "kubernetes.io": {"namespace": "a"}});
        let (pod, key) = (gate.client(&claims), [("Idempotency-Key", "k")]);
        pod.send_with("POST", "/add/metrics/job/j/team/a", &key, COUNTER).ok_text();
        pod.export(&["a"], &["g"]).ok_text();
        assert_eq!(pod.send("GET", "/metrics", "").metric("runs"), Some(f64::from(*total)));
        let exports = pod.get("/api/v1/usage?job=app");
        assert!(exports.contains(&format!("\"pushes\":{total}")), "{exports}");
    }
}
