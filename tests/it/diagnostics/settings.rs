//! Only settings that cannot have their intended effect cause a warning.

use super::{assert_contains, wait_for_line};
use crate::harness::process::Server;
use crate::harness::secrets_dir::SecretsDir;

/// The log of a server whose `--KIND.config.file` has these rules.
fn log_with_rules(kind: &str, rules: &str) -> String {
    let dir = SecretsDir::new();
    dir.put("rules.yml", &format!("rules:\n{rules}"));
    Server::start(&[&format!("--{kind}.config.file={}", dir.path("rules.yml"))]).stderr()
}

#[test]
fn a_mistyped_job_pattern_causes_a_warning_in_every_file() {
    let cases = [
        ("“ci”", "contains a typographic quote"),
        ("ci\u{a0}", "contains a no-break space"),
        ("\u{200b}ci", "contains a zero-width space"),
        ("ci–release", "contains a typographic dash"),
        ("ci ", "contains a leading or trailing space"),
        ("'*'", "contains a quote"),
        ("a, b", "looks like a list"),
        ("a-* b-*", "looks like a list"),
        ("", "is empty"),
    ];
    for (kind, rule, source) in [
        ("ttl", "- {job: \"JOB\", ttl: 1h}\n", "rules.yml"),
        ("limits", "- {job: \"JOB\", series: 9}\n", "rules.yml"),
        ("auth", "- {jobs: [\"JOB\"], principals: [anonymous], verbs: [push]}\n", "--auth.config"),
    ] {
        let jobs = cases.iter().map(|case| case.0).chain(["größe", "Bob's backup (daily)", "*"]);
        let rules: String = jobs.map(|job| rule.replace("JOB", job)).collect();
        let log = log_with_rules(kind, &rules);
        let warnings: Vec<_> = log.lines().filter(|line| line.contains("as intended")).collect();
        assert_eq!(warnings.len(), cases.len(), "{log}");
        for (line, (_, mistake)) in warnings.into_iter().zip(cases) {
            assert_contains(line, &["level=warn", source, mistake]);
        }
    }
}

#[test]
fn a_rule_below_a_wider_one_for_the_same_key_causes_a_warning() {
    let log = log_with_rules(
        "limits",
        "- {job: ci-*, series: 5}\n- {job: ci-a, groups: 5}\n- {job: '*-b', series: 5}\n\
         - {job: ci-*-c, groups: 5, series: 9}\n",
    );
    assert_contains(&log, &["rules.yml: `series` of rule 4 never applies, because rule 1 "]);
    assert_eq!(log.matches("never applies").count(), 1, "{log}");

    let log = log_with_rules("ttl", &"- {job: '*', ttl: 1h}\n".repeat(100));
    assert_eq!(log.matches("never applies").count(), 20, "{log}");
}

#[test]
fn the_last_of_2000_rules_with_aliases_applies() {
    let rule = |n| format!("- {{job: j{n}, groups: 1, series: *few}}\n");
    let rules: String = (1..2000).map(rule).collect();
    let dir = SecretsDir::new();
    dir.put("rules.yml", &format!("rules:\n- {{job: j0, series: &few 3}}\n{rules}"));
    let server = Server::start(&[&format!("--limits.config.file={}", dir.path("rules.yml"))]);
    let put = |job| server.send("PUT", &format!("/metrics/job/{job}"), "a 1\nb 1\n").status;
    assert_eq!(["j1999", "j2000"].map(put), [507, 200]);
}

#[test]
fn variables_without_the_intended_effect_cause_a_warning() {
    let cases = [
        ("QUORUMGATE_WEB_PORT", "9999", "variable=QUORUMGATE_WEB_PORT"),
        ("QUORUMGATE_DATA_DIR", "elsewhere", "variable=QUORUMGATE_DATA_DIR"),
        ("QUORUMGATE_ENABLE_OTLP", "true", "variable=QUORUMGATE_ENABLE_OTLP"),
        ("QUORUMGATE_ADD_JOBS", "'*'", "QUORUMGATE_ADD_JOBS may not work"),
        ("QUORUMGATE_CLUSTER_LABEL", "\"prod\"", "flag=cluster.label"),
        ("QUORUMGATE_OTLP_GROUP_BY", "host.name", "without --otlp.enable"),
    ];
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_with_env(dir.path(), &[], &cases.map(|(name, to, _)| (name, to)));
    for (_, _, part) in cases {
        assert_contains(&wait_for_line(&server, part), &["level=warn"]);
    }
}
