//! Paths with extra slashes, which the Pushgateway redirects, are served if they name one group.

use crate::harness::process::Server;

/// Each path, and the Pushgateway's redirect target.
const SERVED: &[(&str, &str)] = &[
    ("/metrics/job/a/zone//", "/metrics/job/a/zone/"),
    ("/metrics/job/a/zone////?x=//", "/metrics/job/a/zone/?x=//"),
    ("/metrics/job/a/b/%C3%A9/zone//", "/metrics/job/a/b/%C3%A9/zone/"),
    ("/metrics/job@base64/YQ/zone@base64//", "/metrics/job@base64/YQ/zone@base64/"),
    ("/metrics/job/a//", "/metrics/job/a/"),
    ("/metrics/job/a//zone/b", "/metrics/job/a/zone/b"),
    ("/metrics/job/job//metrics/job///zone//", "/metrics/job/job/metrics/job/zone/"),
    ("//metrics/job/a/zone//", "/metrics/job/a/zone/"),
    ("///metrics//job/a", "/metrics/job/a"),
];

#[test]
#[ignore = "needs the Pushgateway"]
fn the_pushgateway_redirects_to_the_expected_groups() {
    let Some(pushgateway) = Server::start_pushgateway(&[]) else { return };
    for (path, target) in SERVED {
        assert_eq!(pushgateway.send("DELETE", path, "").header("location"), Some(*target));
        assert_eq!(pushgateway.send("DELETE", target, "").status, 202, "{target}");
    }
}

#[test]
fn a_change_reaches_the_group_of_the_redirect() {
    for (prefix, base) in [("", ""), ("/p", "/p"), ("/p/job", "//p//job")] {
        let server = Server::start(&[&format!("--web.route-prefix={prefix}")]);
        let values = || {
            let metrics = server.get(&format!("{prefix}/metrics"));
            let samples = metrics.lines().filter(|line| line.starts_with("m{"));
            samples.filter_map(|line| line.rsplit(' ').next()).collect::<Vec<_>>().join(" ")
        };
        for (path, target) in SERVED {
            let path = format!("{base}{path}");
            assert_eq!(server.send("PUT", &format!("{prefix}{target}"), "m 1\n").status, 200);
            for (method, body, status, value) in
                [("PUT", "m 2\n", 200, "2"), ("POST", "m 3\n", 200, "3"), ("DELETE", "", 202, "")]
            {
                assert_eq!(server.send(method, &path, body).status, status, "{method} {path}");
                assert_eq!(values(), value, "{method} {path}");
            }
        }
    }
}

#[test]
fn additions_accept_the_same_paths() {
    let server = Server::start(&[]);
    for mode in ["/add", "/sum/1700000000-a/"] {
        let path = format!("{mode}/metrics/job/a/zone//");
        assert_eq!(server.send("POST", &path, "# TYPE m counter\nm 1\n").status, 200, "{path}");
    }
    assert_eq!(server.send("GET", "/metrics", "").metric("m"), Some(2.0));
}

#[test]
fn a_path_that_may_mean_another_group_changes_nothing() {
    let server = Server::start(&[]);
    assert_eq!(server.send("PUT", "/metrics/job/a/zone/b", "m 1\n").status, 200);
    let before = server.get("/metrics");
    for path in [
        "/metrics/job//",
        "/metrics/job//a/zone//",
        "/metrics/job@base64//YQ",
        "/metrics/job/a/zone//b",
        "/metrics/job/a//zone///b",
        "/metrics/job/a/zone//b//",
        "/metrics/job/a/zone//b//c//",
        "/metrics/job/a/zone/b//",
        "/metrics/job/a/zone/%2F",
        "/metrics/job/a%2Fzone//b",
        "/metrics/job/a/zone/.//",
        "/metrics/job/a/zone/%2e%2e//",
        "/metrics/job/b/..//a/zone/b",
    ] {
        for method in ["PUT", "POST", "DELETE"] {
            assert_eq!(server.send(method, path, "m 2\n").status, 400, "{method} {path}");
        }
    }
    assert_eq!(server.get("/metrics"), before);
}
