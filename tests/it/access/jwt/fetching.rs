//! Keys from `jwks_url` and from discovery.

use std::path::Path;
use std::time::Instant;

use serde_json::json;

use super::issuer::{Issuer, KEYS};
use super::{auth_file, push, send, site_with, start, until_push_gets};
use crate::access::{RELOADED, expect_log_after};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::web_config::WebConfigDir;
use crate::support::files_below;
use crate::support::jwt::{Signer, claims, jwks};

fn by_url(issuer: &Issuer) -> String {
    auth_file(&format!("issuer: test-issuer, jwks_url: '{}{KEYS}'", issuer.url))
}

/// Also returns a token that the gateway has accepted.
fn start_with_key(key: &Signer) -> (WebConfigDir, Issuer, Server, String) {
    let (site, issuer) = (site_with(&[]), Issuer::start(None));
    issuer.serve(KEYS, &jwks(&[key]));
    let (gate, token) = (start(&site, &by_url(&issuer)), key.token(&json!({})));
    assert_eq!(push(&gate, &token), 200);
    (site, issuer, gate, token)
}

fn failing(gate: &Server, token: &str) -> Option<f64> {
    send(gate, token, "GET", "/-/metrics")
        .metric("quorumgate_issuer_refresh_failing{issuer=\"ci\"}")
}

#[test]
#[ignore = "slow"]
fn a_rotation_fails_no_push_and_unknown_keys_cause_few_fetches() {
    let began = Instant::now();
    let (_site, issuer, gate, old) = start_with_key(&Signer::new("old"));
    let unknown = || Signer::new("unknown").token(&json!({}));
    for _ in 0..2 {
        assert_eq!(push(&gate, &unknown()), 401);
    }
    let new = Signer::new("new");
    issuer.serve(KEYS, &jwks(&[&new]));
    std::thread::scope(|scope| {
        for _ in 0..20 {
            scope.spawn(|| assert_eq!(push(&gate, &new.token(&json!({}))), 200));
            scope.spawn(|| assert_eq!(push(&gate, &unknown()), 401));
        }
    });
    assert_eq!(push(&gate, &old), 401);
    assert!(issuer.requests().len() as u64 <= 1 + began.elapsed().as_secs() / 2);
}

#[test]
#[ignore = "slow"]
fn the_last_keys_survive_an_outage_and_a_restart_but_not_a_change_of_source() {
    let (site, issuer, mut gate, token) = start_with_key(&Signer::new("k"));
    issuer.go_down();
    assert_eq!(push(&gate, &Signer::new("new").token(&json!({}))), 503);
    gate.kill();
    let mut gate = start(&site, &by_url(&issuer));
    assert_eq!(push(&gate, &token), 200);
    let other = by_url(&Issuer::start(None));
    expect_log_after(&gate, RELOADED, || site.write("auth.yml", &other));
    assert_eq!(push(&gate, &token), 503);
    gate.kill();

    let files = files_below(Path::new(&site.path("data")));
    let saved = files.iter().find(|file| file.to_string_lossy().contains("JWKS-")).unwrap();
    std::fs::write(saved, "corrupt").unwrap();
    let response = send(&start(&site, &by_url(&issuer)), &token, "GET", "/metrics");
    assert_eq!((response.status, response.header("Retry-After")), (503, Some("1")));
    assert_eq!(response.header("X-Quorumgate-Error"), Some("no_issuer_keys; applied=no"));
}

#[test]
#[ignore = "slow"]
fn bad_responses_are_reported_and_a_scheduled_fetch_revokes_a_key() {
    let (_site, issuer, gate, token) = start_with_key(&Signer::new("k"));
    let (new, elsewhere) = (Signer::new("new"), Issuer::start(None));
    let new_token = new.token(&json!({}));
    for (response, reason) in [
        (format!("302 Found\r\nLocation: {}\r\n\r\n", elsewhere.url), "returned 302"),
        (format!("200 OK\r\n\r\n{}", " ".repeat(2 << 20)), "more than 1048576 bytes"),
        ("200 OK\r\n\r\n{".to_owned(), "within 5s"),
        ("200 OK\r\nContent-Length: 6\r\n\r\n<html>".to_owned(), "expected a JSON Web Key Set"),
    ] {
        issuer.respond(KEYS, &response);
        assert_eq!(push(&gate, &new_token), 503);
        gate.wait_for_log(reason);
        assert_eq!(failing(&gate, &token), Some(1.0));
    }
    assert!(elsewhere.requests().is_empty());
    // A cached token causes no fetch.
    issuer.serve(KEYS, &jwks(&[&new]));
    until_push_gets(401, &gate, &token);
    eventually(WAIT_TIMEOUT, "recovery", || failing(&gate, &new_token).filter(|it| *it == 0.0));
}

#[test]
#[ignore = "slow"]
fn discovery_uses_the_ca_and_sends_the_current_token_only_to_the_issuer() {
    let site = site_with(&[]);
    let identity = site.ca.issue(&["127.0.0.1"]);
    let [issuer, other, plain] = [Some(&identity), Some(&identity), None].map(Issuer::start);
    let publish = |id, named: &str, at: &Issuer| {
        let key = Signer::new(id);
        site.write("token", &format!("{id}\n"));
        issuer.serve_discovery(named, at);
        at.serve(KEYS, &jwks(&[&key]));
        key.token(&json!({"iss": issuer.url}))
    };
    let token = publish("first", &issuer.url, &issuer);
    let settings = format!("issuer: '{}', token_file: token", issuer.url);
    let gate = start(&site, &auth_file(&settings));
    assert_eq!(push(&gate, &token), 503);
    gate.wait_for_log("(ca_file)");
    site.write("auth.yml", &auth_file(&format!("{settings}, ca_file: ca.crt")));
    until_push_gets(200, &gate, &token);
    assert!(issuer.requests().iter().any(|it| it.contains(KEYS) && it.contains("Bearer first")));

    assert_eq!(push(&gate, &publish("second", &issuer.url, &other)), 200);
    assert!(!other.requests().concat().contains("Bearer"));
    assert_eq!(push(&gate, &publish("third", &issuer.url, &plain)), 503);
    gate.wait_for_log("does not use HTTPS");
    assert!(issuer.requests().concat().contains("Bearer third"));
    assert_eq!(push(&gate, &publish("fourth", &other.url, &issuer)), 503);
    gate.wait_for_log("for another issuer");
}

#[test]
#[ignore = "slow"]
fn no_url_or_key_from_a_token_is_used() {
    let (_site, _issuer, gate, _) = start_with_key(&Signer::new("k"));
    let (key, other) = (Signer::new("other"), Issuer::start(None));
    other.serve(KEYS, &jwks(&[&key]));
    other.serve_discovery(&other.url, &other);
    let url = format!("{}{KEYS}", other.url);
    for header in [json!({"jku": url, "x5u": url, "jwk": key.jwk()}), json!({"kid": url})] {
        assert_eq!(push(&gate, &key.sign(&header, &claims(&json!({})).to_string())), 401);
    }
    assert_eq!(push(&gate, &key.token(&json!({"iss": other.url}))), 401);
    assert!(other.requests().is_empty());
}

#[test]
fn the_default_issuer_is_that_of_the_token_file() {
    let (key, site, issuer) = (Signer::new("k"), site_with(&[]), Issuer::start(None));
    issuer.serve(KEYS, &jwks(&[&key]));
    let tokens = ["own", "other"].map(|name| key.token(&json!({"iss": name})));
    site.write("token", &tokens[0]);
    let gate = start(&site, &by_url(&issuer).replace("issuer: test-issuer", "token_file: token"));
    assert_eq!(tokens.each_ref().map(|token| push(&gate, token)), [200, 401]);
    expect_log_after(&gate, "set issuer", || site.write("token", "broken"));
    assert_eq!(push(&gate, &tokens[0]), 200);
}

#[test]
#[ignore = "slow"]
fn a_key_that_is_replaced_under_its_id_is_fetched_before_the_schedule() {
    let (_site, issuer, gate, _) = start_with_key(&Signer::new("k"));
    let new = Signer::new("k");
    issuer.serve(KEYS, &jwks(&[&new]));
    until_push_gets(200, &gate, &new.token(&json!({})));
}

#[test]
#[ignore = "slow"]
fn an_entry_that_hangs_does_not_affect_another_with_the_same_iss() {
    let (key, site, issuer) = (Signer::new("k"), site_with(&[]), Issuer::start(None));
    // Reading this token file never ends, so a push that waited for it would get no response.
    assert!(site.run("mkfifo pipe").status.success());
    let hung = format!(
        "issuers:\n- {{name: b, issuer: test-issuer, audience: quorumgate, jwks_url: '{}', token_file: pipe}}",
        issuer.url
    );
    site.write("auth.yml", &by_url(&issuer).replace("issuers:", &hung));
    let gate = site.start_server(&[&site.flag("auth"), "--limits.request-timeout=5m"]);
    gate.wait_for_log("cannot refresh");
    issuer.serve(KEYS, &jwks(&[&key]));
    assert_eq!(push(&gate, &key.token(&json!({}))), 200);
    assert_eq!(push(&gate, &Signer::new("k").token(&json!({}))), 401);
}
