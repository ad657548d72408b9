//! How claims select principals, and what their values mean in rules.

use serde_json::json;

use super::{Gateway, auth_file};

#[test]
fn the_value_of_a_claim_stays_text() {
    let rules = "- {principals: [pods], verbs: [push], jobs: ['ci:${/c}:*', 'two:${/c}:${/sub}']}\n\
                 - {principals: [pods], verbs: [push], jobs: ['${/c}'], labels: {x: '*'}}\n\
                 - {principals: [pods], verbs: [push], jobs: [j], labels: {c: '${/c}*'}}\n";
    let gate = Gateway::start(&auth_file("", rules), &[]);
    for (claim, allowed, denied) in [
        (json!("a"), "ci:a:1 two:a:pod:1 a/x/1 j/c/a", "ci:ab:1 a a/x@base64/= j/c/b"),
        (json!("*"), "ci:*:1 */x/1 j/c/*", "ci:a:1 a/x/1 j/c/a"),
        (json!("${/sub}"), "j/c@base64/JHsvc3VifQ", "j/c/pod:1"),
        (json!(42), "ci:42: j/c/42", "j/c/4"),
        (json!(true), "j/c/true", "j/c/1"),
        (json!(["a", 7, "", ["b"]]), "ci:a: j/c/a j/c/7", "j/c/b two:a:pod:1"),
        (json!(1.5), "", "j/c/1.5"),
        (json!(""), "", "ci::1 j/c/a j a/x/1"),
        (json!(null), "", "ci::1 j/c/null j a/x/1"),
        (json!([]), "", "ci::1 j/c/a a/x/1"),
        (json!({"a": "a"}), "", "ci::1 j/c/a a/x/1"),
    ] {
        let pod = gate.client(&json!({"sub": "pod:1", "c": claim}));
        for (groups, status) in [(allowed, 200), (denied, 403)] {
            for group in groups.split_whitespace() {
                assert_eq!(pod.push(group), status, "{claim} {group}");
            }
        }
        let denial = pod.send("GET", "/metrics", "");
        assert_eq!(denial.status, 403);
        assert!(denial.text().contains("needs the claim /kubernetes.io/namespace"));
    }
}

#[test]
fn a_token_has_the_rights_of_all_principals_that_it_matches() {
    let principals = "- {name: dev, jwt: {issuer: cluster, claims: {/groups: 'dev-*'}}}\n\
                      - {name: main, jwt: {issuer: cluster, claims: {/id: 42, /a~1b: true}}}\n\
                      - {name: foreign, jwt: {issuer: other, claims: {/sub: '*'}}}\n";
    let rules = "- {principals: [dev, foreign], verbs: [push], jobs: [dev]}\n\
                 - {principals: [main], verbs: [push], jobs: [main]}\n\
                 - {principals: [anonymous], verbs: [push], jobs: [public]}\n";
    let other = "issuers: [{name: other, issuer: o, audience: quorumgate, jwks_file: keys.json}, ";
    let gate = Gateway::start(&auth_file(principals, rules).replace("issuers: [", other), &[]);
    for (claims, statuses) in [
        (json!({"groups": ["x", "dev-1"], "id": 42, "a/b": true}), [200, 200, 200]),
        (json!({"groups": "dev-1", "id": 42}), [200, 403, 200]),
        (json!({"groups": "*", "id": "42", "a/b": "true"}), [403, 200, 200]),
        (json!({}), [403, 403, 200]),
    ] {
        let client = gate.client(&claims);
        assert_eq!(["dev", "main", "public"].map(|job| client.push(job)), statuses, "{claims}");
    }
}

#[test]
fn a_rule_without_tokens_takes_a_job_pattern_literally() {
    let rule = "- {principals: [anonymous], verbs: [push], jobs: ['${/sub}', '${x']}\n";
    let gate = Gateway::start(&auth_file("", rule), &[]);
    assert_eq!(gate.server.send("PUT", "/metrics/job@base64/JHsvc3VifQ", "").status, 200);
    assert_eq!([gate.pod("a").push("$%7Bx"), gate.pod("a").push("pod:1")], [200, 403]);
}
