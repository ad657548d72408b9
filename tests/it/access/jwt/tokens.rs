//! Valid and invalid tokens.

use ring::hmac;
use serde_json::{Value, json};

use super::{FROM_FILE, auth_file, push, send, site_with, start, until_push_gets};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::harness::web_config::sha256;
use crate::support::jwt::{Signer, claims, encode, now};

/// Every route that needs a permission, except `/-/quit`.
fn routes() -> Vec<(&'static str, String)> {
    let pushes = "metrics/job/a metrics/job@base64/YQ";
    let table = [
        ("PUT", "/", pushes),
        ("POST", "/", pushes),
        ("POST", "/add/", pushes),
        ("POST", "/set/", pushes),
        ("POST", "/late/", pushes),
        ("POST", "/sum/writer/", pushes),
        ("DELETE", "/", pushes),
        ("POST", "/", "v1/metrics"),
        ("GET", "/", " status metrics -/metrics"),
        ("GET", "/api/v1/", "status metrics cluster usage groups admin/snapshot"),
        ("DELETE", "/api/v1/", "groups"),
        (
            "PUT",
            "/api/v1/admin/",
            "wipe member/crash member/silence leader/transfer upgrade/finish unfence",
        ),
        ("PUT", "/api/v1/admin/member/", "add remove promote"),
    ];
    let routes = table.into_iter().flat_map(|(method, root, paths)| {
        paths.split(' ').map(move |path| (method, format!("{root}{path}")))
    });
    routes.collect()
}

/// Tokens with the reason that the log must have.
fn invalid_tokens(key: &Signer) -> Vec<(String, &'static str)> {
    let payload = claims(&json!({})).to_string();
    let with = |changes: Value| key.token(&changes);
    let with_header = |changes: Value| key.sign(&changes, &payload);
    let unsigned =
        |alg| format!("{}.{}", encode(json!({"alg": alg}).to_string()), encode(&payload));
    let secret = hmac::Key::new(hmac::HMAC_SHA256, key.jwk().to_string().as_bytes());
    let mac = encode(hmac::sign(&secret, unsigned("HS256").as_bytes()));
    let valid = with(json!({}));
    vec![
        (with(json!({"iss": null})), "claim iss"),
        (with(json!({"iss": ["test-issuer"]})), "claim iss"),
        (with(json!({"iss": "test-issuer/"})), "not configured: test-issuer/"),
        (with(json!({"aud": null})), "claim aud"),
        (with(json!({"aud": 1})), "claim aud"),
        (with(json!({"aud": []})), "(aud) is not quorumgate"),
        (with(json!({"aud": "*"})), "(aud) is not quorumgate"),
        (with(json!({"exp": null})), "claim exp"),
        (with(json!({"exp": "9999999999"})), "claim exp"),
        (with(json!({"exp": now() - 32})), "has expired"),
        (with(json!({"nbf": now() + 3000})), "not valid yet"),
        (with(json!({"nbf": "now"})), "claim nbf"),
        (with(json!({"padding": "x".repeat(13_000)})), "more than 16384 bytes"),
        (format!("{}.", unsigned("none")), "(alg)"),
        (format!("{}.{mac}", unsigned("HS256")), "(alg)"),
        (with_header(json!({"alg": "HS384"})), "(alg)"),
        (with_header(json!({"alg": "HS512"})), "(alg)"),
        (with_header(json!({"alg": "ES512"})), "(alg)"),
        (with_header(json!({"alg": null})), "(alg)"),
        (with_header(json!({"alg": "RS256"})), "signature is invalid"),
        (with_header(json!({"kid": "other"})), "(kid)"),
        (with_header(json!({"crit": ["x"], "x": 1})), "well-formed"),
        (Signer::new("k").token(&json!({})), "signature is invalid"),
        (format!("{}.", valid.rsplit_once('.').unwrap().0), "signature is invalid"),
        (format!("{valid}.more"), "well-formed"),
        (key.sign(&json!({}), &"[".repeat(5000)), "well-formed"),
        ("not a tök.en at.all".to_owned(), "well-formed"),
    ]
}

#[test]
fn every_route_rejects_invalid_tokens_and_the_log_has_only_the_reason() {
    let key = Signer::new("k");
    let site = site_with(&[&key]);
    let gate = start(&site, &auth_file(FROM_FILE));
    let tokens = invalid_tokens(&key);
    // The log has a quota for each job.
    for (job, (token, reason)) in tokens.iter().enumerate() {
        crate::access::expect_log_after(&gate, reason, || {
            assert_eq!(send(&gate, token, "PUT", &format!("/metrics/job/{job}")).status, 401);
        });
    }
    for (method, path) in routes().into_iter().chain([("PUT", "/-/quit".to_owned())]) {
        for (token, reason) in &tokens {
            let response = send(&gate, token, method, &path);
            assert_eq!(response.status, 401, "{method} {path}: {reason}");
            assert!(response.header("Www-Authenticate").unwrap().contains("invalid_token"));
        }
        for subject in [json!("other"), Value::Null] {
            let token = key.token(&json!({"sub": subject}));
            assert_eq!(send(&gate, &token, method, &path).status, 403, "{method} {path}");
        }
    }
    let logs = gate.stderr() + &site.read("audit");
    assert!(logs.matches("rejected a bearer token").count() < tokens.len() * routes().len());
    let mut parts = tokens.iter().flat_map(|(token, _)| token.split('.'));
    assert_eq!(parts.find(|part| part.len() > 8 && logs.contains(part)), None);
}

#[test]
#[ignore = "needs openssl"]
fn every_route_accepts_each_algorithm_and_the_audit_log_has_the_subject() {
    let keys = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA"]
        .map(|algorithm| Signer::with_algorithm(algorithm, algorithm));
    let site = site_with(&keys.each_ref());
    let gate = start(&site, &auth_file(FROM_FILE));
    let payload = claims(&json!({"aud": ["other", "quorumgate"], "nbf": now() + 20})).to_string();
    for key in &keys {
        let token = key.sign(&json!({}), &payload);
        for (method, path) in routes() {
            let status = send(&gate, &token, method, &path).status;
            assert!(!(401..=405).contains(&status), "{method} {path}: {status}");
        }
        assert_eq!(push(&gate, &key.sign(&json!({"kid": null}), &payload)), 200);
        let altered = encode(payload.replace("other", "else"));
        assert_eq!(push(&gate, &token.replace(&encode(&payload), &altered)), 401);
    }
    // The RSA signers share a key, but each entry of the key set allows one algorithm.
    assert_eq!(push(&gate, &keys[0].sign(&json!({"kid": "PS256"}), &payload)), 401);
    let fields = r#""principal":"all","subject":"tester""#;
    eventually(WAIT_TIMEOUT, fields, || site.read("audit").contains(fields).then_some(()));
}

#[test]
#[ignore = "slow"]
fn a_cached_token_expires_but_a_static_one_does_not() {
    let key = Signer::new("k");
    let site = site_with(&[&key]);
    let listed = key.token(&json!({"exp": 1}));
    let principal = format!("name: all, tokens_sha256: ['{}']", sha256(&listed));
    let gate = start(&site, &auth_file(FROM_FILE).replace("name: all", &principal));
    assert_eq!(push(&gate, &listed), 200);
    let token = eventually(WAIT_TIMEOUT, "a push within the leeway", || {
        Some(key.token(&json!({"exp": now() - 28}))).filter(|token| push(&gate, token) == 200)
    });
    until_push_gets(401, &gate, &token);
}

#[test]
fn only_a_correctly_signed_token_is_explained() {
    let [key, other_key] = ["k", "k"].map(Signer::new);
    let site = site_with(&[&key]);
    let gate = start(&site, &auth_file(FROM_FILE));
    for (changes, reason) in [
        (json!({"exp": 1}), "has expired"),
        (json!({"exp": null}), "claim exp"),
        (json!({"nbf": now() + 3000}), "not valid yet"),
        (json!({"aud": "other"}), "(aud) is not quorumgate"),
        (json!({"iss": null}), "Unauthorized\n"),
        (json!({"iss": "other"}), "Unauthorized\n"),
    ] {
        let [signed, forged] =
            [&key, &other_key].map(|it| send(&gate, &it.token(&changes), "PUT", "/metrics/job/a"));
        assert!(signed.status == 401 && signed.text().contains(reason), "{}", signed.text());
        assert_eq!((forged.status, &*forged.text()), (401, "Unauthorized\n"), "{changes}");
    }
}
