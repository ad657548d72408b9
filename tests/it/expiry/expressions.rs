//! Regular expressions in selectors: semantics and resource limits.

use std::collections::BTreeSet;
use std::process::Command;

use base64::Engine as _;
use serde_json::Value;

use super::{data, names, push, stored};
use crate::harness::installed;
use crate::harness::process::Server;
use crate::harness::prometheus::Prometheus;
use crate::support::process::program;

fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

#[test]
#[ignore = "slow"]
fn expressions_select_what_prometheus_selects() {
    let server = Server::start(&[]);
    let values = [
        "a", "b", "aa", "ab", "a-b", "a.b", "a&b", "a~b", "a b", "a]", "[", "a{2, 3}", "a{,2}",
        "a{01}", "<a>", "é", "٣", "3", "a\u{a0}b", "a\x0bb", "A", "\u{212a}", "-", ":", "a{start}",
        "^",
    ];
    for value in values {
        let value = base64::prelude::BASE64_URL_SAFE.encode(value);
        assert_eq!(
            server.send("PUT", &format!("/metrics/job/j/v@base64/{value}"), "m 1\n").status,
            200
        );
    }
    let Some(prometheus) = Prometheus::start(server.addr(), 1, &[]) else { return };
    let values_of = |labels: &Value| labels["v"].as_str().map(str::to_owned);
    let expressions = r"[a-z--]+ [a&&b]+ [a~~b]+ [a-z--b]+ [[a]] [[a]b] []a]+ [^]a]+ [\w-.]+ [\w--a]+ [a\-]+ [-a]
        [a-] [:a] [[:alpha:]-]+ [[:^alpha:]] [\d\W]+ [^\W] [\x2d-\x{2e}] [\055] [^^] \w+ \d a\sb \S+ \D (?i)\w (?i)[^k]
        a{2,\x203} a{,2} a{01} a{2} a{1,} a{1,2}? \<a\> a\b.* a\B.* a\b{start} \Qa.b\E \Qa{,2}\E \Qa\E+ \141 \pL
        \p{^L} \P{^Nd} [\pN-] (?P<n>a)b (?U)a+ (?:a+)? a| .*\z";
    for expression in expressions.split_whitespace().map(|it| it.replace(r"\x20", " ")) {
        let selector = format!("{{v=~`{expression}`}}");
        // Never empty, so that the query does not wait for a result.
        let theirs = prometheus.query(&format!("m{selector} or sum(m)"));
        let theirs: BTreeSet<_> = theirs.iter().filter_map(|(it, _)| values_of(it)).collect();
        let ours =
            data(&server.send("GET", &format!("/api/v1/groups?match={}", encoded(&selector)), ""));
        let ours =
            ours["groups"].as_array().unwrap().iter().filter_map(|it| values_of(&it["labels"]));
        assert_eq!(ours.collect::<BTreeSet<_>>(), theirs, "{expression}");
    }
}

#[test]
fn a_literal_plus_is_kept_and_an_ambiguous_one_is_rejected() {
    let server = Server::start(&[]);
    for job in ["keep-1", "other", "a%20b"] {
        push(&server, job, &[]);
    }
    let send =
        |method, selector| server.send(method, &format!("/api/v1/groups?match[]={selector}"), "");
    assert_eq!(names(&send("GET", "job%3D%22a+b%22")), "a b");
    assert_eq!(names(&send("GET", "job%21~%22a+b%22")), "keep-1 other");
    let ambiguous = send("DELETE", "job!~%22keep-.+%7C%22");
    assert!(ambiguous.status == 400 && ambiguous.text().contains("%2B"), "{}", ambiguous.text());
    assert_eq!(names(&send("DELETE", r#"job!~"keep-.+|""#)), "a b other");
    assert_eq!(stored(&server), "keep-1");
}

#[test]
#[ignore = "needs prlimit"]
fn a_long_selector_is_applied_and_replayed_under_a_memory_limit() {
    if !installed("prlimit") {
        return;
    }
    let home = tempfile::tempdir().unwrap();
    let start = || {
        let mut command = Command::new("prlimit");
        command.args(["--data=268435456", "--core=0"]).arg(program()).current_dir(home.path());
        // Thread stacks count toward the limit.
        command.arg("--web.listen-address=127.0.0.1:0").env("TOKIO_WORKER_THREADS", "2");
        Server::from_command(command)
    };
    let mut server = start();
    for host in ["web-0042.example.com", "web-9999.example.com"] {
        push(&server, &format!("node/i/{host}"), &[]);
    }
    let hosts: Vec<_> = (0..700).map(|n| format!("web-{n:04}.*")).collect();
    let target = format!("/api/v1/groups?match={}", encoded(&format!("i=~'{}'", hosts.join("|"))));
    let before = server.memory("VmHWM");
    assert_eq!(names(&server.send("DELETE", &target, "")), "nodeweb-0042.example.com");
    let more = server.memory("VmHWM") - before;
    assert!(more < 32 << 20, "{more}");
    server.kill();
    assert_eq!(stored(&start()), "nodeweb-9999.example.com");
}
