//! `Authorization` and `WWW-Authenticate`, as RFC 7235, 7617 and 6750 specify them.

use std::process::Command;

use super::permissions::start;
use crate::harness::dependency;
use crate::harness::http::Response;
use crate::harness::web_config::{PASSWORD, WebConfigDir, basic, hash, sha256, users};
use crate::support::root;

const BASIC: &str = r#"Basic realm="quorumgate", charset="UTF-8""#;
const BEARER: &str = r#"Bearer realm="quorumgate""#;
const INVALID_TOKEN: &str = r#"Bearer realm="quorumgate", error="invalid_token""#;
const INSUFFICIENT_SCOPE: &str = r#"Bearer realm="quorumgate", error="insufficient_scope""#;

fn challenges(response: &Response) -> Vec<&str> {
    let headers = response.headers.iter().filter(|(name, _)| name == "Www-Authenticate");
    headers.map(|(_, value)| value.as_str()).collect()
}

#[test]
fn a_scheme_without_configured_credentials_is_ignored() {
    let token = format!("principals: [{{name: a, tokens_sha256: [{}]}}]", sha256("right"));
    let headers = [&*basic("a", "for-the-proxy"), "Bearer for-the-proxy", "Negotiate abc", ""];
    for (web, principals, statuses, challenge) in [
        ("", "", [200, 200, 200, 200], BEARER),
        (&*users(&["a"]), "", [401, 200, 200, 200], BASIC),
        ("", &*token, [200, 401, 200, 200], BEARER),
    ] {
        let site = WebConfigDir::new(web);
        let rules = "rules: [{principals: [anonymous], verbs: [push], jobs: ['*']}]";
        site.write("auth.yml", &format!("{principals}\n{rules}\n"));
        let gate = site.start_server(&[&site.flag("auth")]);
        for (header, status) in headers.into_iter().zip(statuses) {
            let send =
                |method| gate.send_with(method, "/metrics/job/j", &[("Authorization", header)]);
            assert_eq!(send("PUT").status, status, "{web}{principals} {header}");
            if status == 200 {
                let denied = send("DELETE");
                assert_eq!(
                    (denied.status, challenges(&denied)),
                    (401, vec![challenge]),
                    "{header}"
                );
            }
        }
    }
}

/// The routes that decide in their handler must respond like those that the layer rejects.
#[test]
fn a_client_gets_401_until_it_logs_in_and_then_403() {
    let rules = "- {principals: [anonymous], verbs: [delete, admin], jobs: [public]}";
    let (_site, gate) = start(&users(&["push-user", "a"]), rules, &["--web.enable-admin-api"]);
    for (method, path) in [
        ("PUT", "/metrics/job/prod"),
        ("DELETE", "/metrics/job/prod"),
        ("GET", "/metrics"),
        ("GET", "/api/v1/status"),
        ("DELETE", "/api/v1/groups?match={job=%22prod%22}"),
        ("PUT", "/api/v1/admin/wipe"),
        ("GET", "/api/v1/admin/snapshot"),
        ("PUT", "/api/v1/admin/member/add"),
    ] {
        for (header, status, expected) in [
            (None, 401, &[BASIC, BEARER][..]),
            (Some("Digest username=\"a\""), 401, &[BASIC, BEARER]),
            (Some("Basic"), 401, &[BASIC, BEARER]),
            (Some(&*basic("a", "wrong")), 401, &[BASIC, BEARER]),
            (Some("Bearer"), 401, &[BASIC, INVALID_TOKEN]),
            (Some("Bearer PUSH-TOKEN"), 401, &[BASIC, INVALID_TOKEN]),
            (Some("Bearer push-token"), 403, &[INSUFFICIENT_SCOPE]),
            (Some(" bEARER   push-token \t"), 403, &[INSUFFICIENT_SCOPE]),
            (Some(&*basic("push-user", PASSWORD)), 403, &[]),
            (Some(&*basic("a", PASSWORD)), 403, &[]),
        ] {
            let headers = header.map(|value| ("Authorization", value));
            let response = gate.send_with(method, path, headers.as_slice());
            let found = (response.status, &*challenges(&response));
            assert_eq!(found, (status, expected), "{method} {path} {header:?}");
        }
    }
}

#[test]
#[ignore = "needs the Python client"]
fn python_logs_in_after_the_challenge() {
    let Some(python) = dependency("python/bin/python") else { return };
    let web = format!("basic_auth_users: {{push-user: {}}}", hash("sésame:1"));
    let (_site, gate) = start(&web, "", &[]);
    for (password, error) in [("sésame:1", None), ("wrong", Some("HTTP Error 401"))] {
        let output = Command::new(&python)
            .arg(root().join("tests/it/clients.py"))
            .args([&gate.addr().to_string(), "after_challenge"])
            .envs([("PASSWORD", password), ("PYTHONUTF8", "1"), ("no_proxy", "*")])
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            error.map_or_else(|| output.status.success(), |part| stderr.contains(part)),
            "{stderr}"
        );
    }
    let scrape = gate.send_with("GET", "/metrics", &[("Authorization", "Bearer read-token")]);
    assert_eq!(scrape.metric("after_challenge"), Some(1.0));
}
