//! Ambiguous and truncated auth files grant nothing extra.

use super::{Gateway, ISSUERS, PRINCIPALS, RULES, auth_file};
use crate::access::startup::assert_start_fails;
use crate::access::{RELOADED, expect_log_after};
use crate::harness::web_config::WebConfigDir;

const TRUNCATED: &str = "the last entry looks truncated";

#[test]
fn ambiguous_entries_prevent_a_start() {
    let site = WebConfigDir::new("");
    let rule = |rest: &str| auth_file("", &format!("- {{principals: [pods], {rest}}}"));
    let push = |rest: &str| rule(&format!("verbs: [push], jobs: [j], {rest}"));
    let jwt = |filter: &str| auth_file(&format!("- {{name: x, jwt: {{{filter}}}}}\n"), "");
    for (text, part) in [
        (rule("verbs: [read], labels: {a: b}"), "add restrict_read: true"),
        (rule("verbs: [push, read], jobs: ['${/a}']"), "add restrict_read: true"),
        (rule("verbs: [admin], labels: {a: b}"), "cannot limit admin"),
        (rule("verbs: [read, admin], jobs: [j], restrict_read: true"), "cannot limit admin"),
        (rule("verbs: [read], restrict_read: true"), "restrict_read needs"),
        (rule("verbs: [read], jobs: ['*'], restrict_read: true"), "restrict_read needs"),
        (rule("verbs: [push], jobs: ['${sub}']"), "write a claim as"),
        (push("restrict_read: true"), "restrict_read needs"),
        (push("labels: "), "labels must not be empty"),
        (push("labels: {}"), "labels must not be empty"),
        (push("labels: {a: }"), "needs a value"),
        (push("labels: {job: j}"), "use jobs"),
        (push("labels: {a: '${/sub'}"), "write a claim as"),
        (auth_file("", "").replace("[pods]", "[anonymous]"), "has no jwt"),
        (jwt("issuer: cluster"), "jwt needs claims"),
        (jwt("issuer: cluster, claims: {}"), "jwt needs claims"),
        (jwt("issuer: cluster, claims: {sub: a}"), "must start with a slash"),
        (jwt("issuer: nope, claims: {/sub: a}"), "no issuer has the name"),
    ] {
        site.write("auth.yml", &text);
        assert_start_fails(&site, "auth", part);
    }
}

#[test]
fn public_reads_beside_restricted_ones_cause_a_warning() {
    let gate = Gateway::start(&auth_file("", "- {principals: [anonymous], verbs: [read]}"), &[]);
    gate.server.wait_for_log("restrict_read has no effect");
}

#[test]
#[ignore = "slow"]
fn a_truncated_entry_grants_nothing() {
    let rules = "- principals: [pods]\n  verbs: [read]\n  jobs: [j]\n  restrict_read: true # j\n\
                 - principals: [pods]\n  verbs: [push]\n  jobs: [k]\n  labels:\n    x: a\n    z: b\n";
    let text = auth_file("", rules);
    let gate = Gateway::start(&text, &[]);
    let pod = gate.pod("a");
    let before = |part: &str| text.rsplit_once(part).unwrap().0;
    for cut in ["    z: b", "  restrict_read", "  jobs: [j]", "  labels:", "    x: a", "bels:"] {
        let logged = if cut == "bels:" { "level=error" } else { TRUNCATED };
        expect_log_after(&gate.server, logged, || gate.site.write("auth.yml", before(cut)));
        assert_eq!([pod.push("k/x/a"), pod.push("k/team/a")], [403, 200], "{cut}");
        assert_eq!(pod.send("GET", "/-/metrics", "").status, 403, "{cut}");
    }
    let intended = format!("{}# end\n", before("  labels:"));
    expect_log_after(&gate.server, RELOADED, || gate.site.write("auth.yml", &intended));
    assert_eq!(pod.push("k"), 200);
}

#[test]
fn a_principal_that_loses_a_claim_matches_nothing() {
    let rule = "- {principals: [main], verbs: [push], jobs: [k]}\n";
    let principal = "- name: main\n  jwt:\n    issuer: cluster\n    claims:\n      /sub: '*'\n";
    let cut = [ISSUERS, RULES, rule, PRINCIPALS, principal].concat();
    let gate = Gateway::start(&format!("{cut}      /ref: main\n"), &[]);
    expect_log_after(&gate.server, TRUNCATED, || gate.site.write("auth.yml", &cut));
    assert_eq!([gate.pod("a").push("k"), gate.pod("a").push("k/team/a")], [403, 200]);
}

#[test]
fn an_empty_pattern_requires_that_the_label_is_absent() {
    let principal = "- {name: ci, jwt: {issuer: cluster, claims: {/sub: ci}}}\n";
    let rule = "- {principals: [ci], jobs: ['*'], labels: {repo: '*', team: ''}, \
                restrict_read: true, verbs: [push, delete, read]}\n";
    let gate = Gateway::start(&auth_file(principal, rule), &[]);
    let ci = gate.client(&serde_json::json!({"sub": "ci"}));
    let groups = ["j/repo/r", "j/repo/r/team/a", "j", "j/repo@base64/="];
    assert_eq!(groups.map(|group| ci.push(group)), [200, 403, 403, 403]);
    assert_eq!(gate.pod("a").push("of-pod/repo/r/team/a"), 200);
    let scrape = ci.get("/metrics");
    assert!(scrape.contains("job=\"j\"") && !scrape.contains("of-pod"), "{scrape}");
    // A selector that omits the label also matches the groups that have it.
    let delete = |more: &str| {
        ci.send("DELETE", &format!("/api/v1/groups?match={{repo=%22r%22{more}}}"), "").status
    };
    assert_eq!(delete(""), 403);
    assert!((200..300).contains(&delete(",team=%22%22")));
    assert!(gate.pod("a").get("/metrics").contains("of-pod"));
}

#[test]
fn mistyped_patterns_for_labels_and_claims_cause_a_warning() {
    let principal = "- {name: ci, jwt: {issuer: cluster, claims: {/sub: 'repo:.*'}}}\n";
    let rule = "- {principals: [ci], verbs: [push], jobs: ['${/a}-.*', '${/a}-*'], \
                labels: {a: '', b: 'x, y', c: '${/a}|y', d: '“last”'}}\n";
    let gate = Gateway::start(&auth_file(principal, rule), &[]);
    let log = gate.server.wait_for_log("typographic quote");
    assert_eq!(log.matches("may not work as intended").count(), 5, "{log}");
}
