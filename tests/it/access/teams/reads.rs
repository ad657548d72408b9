//! With `restrict_read`, no response shows the names, counts or values of other groups.

use super::{Gateway, auth_file};

/// Stores groups of the team `b`, one of them in a job that the team `a` uses too.
fn push_hidden(gate: &Gateway) {
    let body = "# HELP m secret\nm 7\n# TYPE taken counter\ntaken{x=\"secret\"} 7\n";
    gate.pod("b").send("PUT", "/sum/1700000000-w/metrics/job/secret/team/b", body).ok_text();
    gate.pod("b").send("PUT", "/metrics/job/shared/team/b/a/secret", body).ok_text();
}

#[test]
fn hidden_groups_change_no_response() {
    let rule = "- {principals: [pods], verbs: [read], jobs: [open], restrict_read: true}\n";
    let gate = Gateway::start(&auth_file("", rule), &[]);
    let pod = gate.pod("a");
    assert_eq!([pod.push("shop/team/a"), gate.operator().push("open")], [200, 200]);
    let paths = [
        "/metrics",
        "/metrics?consistency=stale",
        "/metrics?shard=0&shards=1",
        "/metrics?match[]={job=~%22.%2B%22}",
        "/api/v1/metrics",
        "/api/v1/metrics?consistency=stale",
        "/api/v1/groups",
        "/api/v1/groups?match={team=%22b%22}",
        "/api/v1/usage",
        "/api/v1/usage?job=secret",
    ];
    for path in paths.iter().filter(|path| path.starts_with("/api/")) {
        let [own, all] = [pod.get(path), gate.operator().get(path)];
        // The shared limits describe all groups.
        let [own, all] = [&own, &all].map(|it| it.split("shared_limits").next());
        assert_eq!(own, all, "{path}");
    }
    let before = paths.map(|path| pod.get(path));
    push_hidden(&gate);
    for (path, before) in paths.into_iter().zip(before) {
        assert!(gate.operator().get(path).contains("secret"), "{path}");
        assert_eq!(pod.get(path), before, "{path}");
    }
    assert_eq!(pod.send("GET", "/metrics", "").metric("m"), Some(2.0));

    // With a total of its own, a stale read gets a second view from the leader.
    pod.send("POST", "/add/metrics/job/shared/team/a", "m 1\n").ok_text();
    for path in paths {
        assert!(!pod.get(path).contains("secret"), "{path}");
    }
    let usage = pod.get("/api/v1/usage?job=shared");
    assert!(usage.contains(r#""series":3,"groups":1,"pushes":0"#), "{usage}");
}

#[test]
fn the_web_ui_and_the_status_routes_show_no_other_team() {
    let gate = Gateway::start(&auth_file("", ""), &["--add.jobs=secret-job"]);
    let pod = gate.pod("a");
    push_hidden(&gate);
    assert_eq!(pod.push("shared/team/a"), 200);
    for root in ["/", "/status"] {
        for (query, shown) in [
            ("view=groups", "1 group \u{b7} 1 job \u{b7} 3 series"),
            ("view=jobs", "1 group \u{b7} 1 job \u{b7} 3 series"),
            ("filter=taken&deep=1", "No group matches"),
            ("view=cleanup&match={team!=%22%22}", "1 group"),
            ("view=status", "The flags are hidden"),
        ] {
            let path = format!("{root}?bare=1&{query}");
            let page = pod.get(&path);
            assert!(page.contains(shown), "{path}: {page}");
            assert!(!page.contains("secret") && !page.contains("Delete all"), "{path}: {page}");
            assert!(gate.operator().get(&path).contains("secret"), "{path}");
        }
    }
    for (path, status) in [
        ("/?view=group&l.job=shared&l.team=a", 200),
        ("/?view=group&l.job=secret&l.team=b", 404),
        ("/?view=help", 200),
        ("/-/metrics", 403),
        ("/api/v1/status", 403),
        ("/api/v1/cluster", 403),
        ("/api/v1/admin/snapshot", 403),
    ] {
        assert_eq!(pod.send("GET", path, "").status, status, "{path}");
        assert_eq!(gate.operator().send("GET", path, "").status, 200, "{path}");
    }
}

#[test]
fn errors_and_hints_name_no_other_job() {
    let rule = "- {principals: [pods], verbs: [push, admin], jobs: [j]}\n";
    let gate = Gateway::start(&auth_file("", rule), &[]);
    let pod = gate.pod("a");
    push_hidden(&gate);
    let gauge = "# TYPE taken gauge\ntaken 1\n";
    for (response, status) in [
        (pod.send("PUT", "/metrics/job/j/team/a", gauge), 400),
        (pod.send("PUT", "/add/metrics/job/j/team/a", gauge), 400),
        (pod.export(&["a"], &["taken"]), 400),
        (pod.export(&["a"], &["taken", "free"]), 200),
    ] {
        let text = response.text();
        assert_eq!(response.status, status, "{text}");
        assert!(text.contains("COUNTER") && !text.contains("secret"), "{text}");
    }
    assert!(gate.operator().export(&["a"], &["taken"]).text().contains("secret"));
    let path = "/?bare=1&view=group&l.job=app&l.team=a";
    let page = pod.get(path);
    assert!(page.contains("COUNTER") && !page.contains("secret"), "{page}");
    assert!(gate.operator().get(path).contains("secret"));

    let missed = pod.send("DELETE", "/metrics/job/secret/team/a", "");
    assert_eq!((missed.status, &*missed.text()), (202, ""));
    assert_eq!(pod.send("GET", "/api/v1/admin/snapshot", "").status, 403);
}

#[test]
fn ctl_metrics_prints_the_groups_of_the_team() {
    let gate = Gateway::start(&auth_file("", ""), &[]);
    for team in ["a", "b"] {
        assert_eq!(gate.pod(team).push(&format!("j/team/{team}")), 200);
    }
    let pod = gate.pod("a");
    for words in ["ctl metrics", "ctl metrics --path metrics"] {
        let mut ctl = crate::harness::process::quorumgate_command();
        ctl.env("QUORUMGATE_ENDPOINT", gate.server.addr().to_string());
        ctl.env("QUORUMGATE_TOKEN", pod.bearer.trim_start_matches("Bearer "));
        let output = ctl.args(words.split(' ')).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), pod.get("/metrics"), "{output:?}");
    }
}
