//! `issuers` in the auth file, and `jwks_file`.

use serde_json::json;

use super::{FROM_FILE, auth_file, push, site_with, start, until_push_gets};
use crate::access::expect_log_after;
use crate::access::startup::assert_start_fails;
use crate::support::jwt::{Signer, encode, jwks, merged};

#[test]
#[ignore = "slow"]
fn reloads_apply_to_cached_tokens() {
    let keys = ["old", "new"].map(Signer::new);
    let [old, new] = keys.each_ref().map(|key| key.token(&json!({})));
    let (site, auth) = (site_with(&[&keys[0]]), auth_file(FROM_FILE));
    let gate = start(&site, &auth);
    assert_eq!([push(&gate, &old), push(&gate, &new)], [200, 401]);
    site.write("keys.json", &format!("\u{feff}{}\r\n", jwks(&[&keys[1]])));
    until_push_gets(401, &gate, &old);

    // A broken key file keeps the last keys, and delays no other change.
    expect_log_after(&gate, "expected a JSON Web Key Set", || site.write("keys.json", "{"));
    for (from, status) in [("tester", 403), ("quorumgate", 401), ("test-issuer", 401)] {
        site.write("auth.yml", &auth.replace(from, "other"));
        until_push_gets(status, &gate, &new);
        site.write("auth.yml", &auth);
        until_push_gets(200, &gate, &new);
    }
    site.write("keys.json", &jwks(&[]));
    until_push_gets(503, &gate, &new);
}

#[test]
fn entries_with_the_same_iss_keep_their_own_principals() {
    let keys = ["k", "k"].map(Signer::new);
    let site = site_with(&[&keys[0]]);
    site.write("b.json", &jwks(&[&keys[1]]));
    let other =
        "issuers:\n- {name: b, issuer: test-issuer, audience: quorumgate, jwks_file: b.json}";
    let gate = start(&site, &auth_file(FROM_FILE).replace("issuers:", other));
    assert_eq!(keys.map(|key| push(&gate, &key.token(&json!({})))), [200, 403]);
}

/// Keys are fetched only after the listeners are bound, which `assert_start_fails` prevents.
#[test]
fn invalid_issuers_prevent_the_start() {
    let key = Signer::new("k");
    let site = site_with(&[&key]);
    let unusable = [
        json!({"kty": "oct", "k": encode([1; 32])}),
        json!({"kty": "RSA", "n": encode([255; 128]), "e": "AQAB"}),
        merged(key.jwk(), &json!({"use": "enc"})),
        merged(key.jwk(), &json!({"key_ops": ["encrypt"]})),
    ];
    site.write("unusable.json", &json!({"keys": unusable}).to_string());
    site.write("secret.json", "\"hunter2\"");
    for (settings, reason) in [
        ("issuer: a", "expected an https:// URL"),
        ("issuer: 'http://issuer.invalid'", "expected an https:// URL"),
        ("issuer: a, jwks_url: 'https://a:hunter2@localhost'", "without credentials"),
        ("issuer: '', jwks_file: keys.json", "must not be empty"),
        ("issuer: a, jwks_file: keys.json, jwks_url: b", "cannot be combined"),
        ("issuer: a, jwks_file: missing.json", "missing.json: No such file"),
        ("issuer: a, jwks_file: secret.json", "expected a JSON Web Key Set"),
        ("issuer: a, jwks_file: unusable.json", "no usable signing key"),
        ("issuer: a, jwks_file: keys.json}\n- {name: ci, issuer: b, audience: c", "duplicate"),
    ] {
        site.write("auth.yml", &auth_file(settings));
        assert_start_fails(&site, "auth", reason);
    }
}

#[test]
fn a_spiffe_bundle_provides_only_its_keys_for_tokens() {
    let keys = ["jwt-svid", "x509-svid"].map(|mark| (mark, Signer::new(mark)));
    let bundle =
        keys.each_ref().map(|(mark, key)| merged(key.jwk(), &json!({"use": mark, "alg": null})));
    let site = site_with(&[]);
    site.write("keys.json", &json!({"keys": bundle, "spiffe_sequence": 1}).to_string());
    let gate = start(&site, &auth_file(FROM_FILE));
    assert_eq!(keys.map(|(_, key)| push(&gate, &key.token(&json!({})))), [200, 401]);
}
