//! `push`: inputs, grouping keys, schedules and credentials.

use serde_json::{Value, json};

use super::{down, finish, gateways, script, tool, url, value};
use crate::harness::process::Server;
use crate::harness::web_config::{PASSWORD, TLS, WebConfigDir, users};

fn data(server: &Server, path: &str) -> Value {
    serde_json::from_slice::<Value>(&server.send("GET", path, "").body).unwrap()["data"].take()
}

#[test]
fn files_from_any_editor_become_one_push() {
    let dir = tempfile::tempdir().unwrap();
    let family =
        |file| format!("# HELP a From {file}.\r\n# TYPE a gauge\r\na{{file=\"{file}\"}} 1\r\n");
    let utf16 = format!("\u{feff}{}", family("utf16"));
    for (name, bytes) in [
        ("bom", format!("\u{feff}{}", family("bom")).into_bytes()),
        ("utf16", utf16.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("cut", family("cut").trim_end().into()),
        ("bad", b"b 1\nb{ 2\n".into()),
    ] {
        std::fs::write(dir.path().join(name), bytes).unwrap();
    }
    for server in gateways(&[]) {
        let push = |words: &str, input| {
            finish(tool(&url(&server), &format!("push --job j {words}")).current_dir(&dir), input)
        };
        push("bom cut - utf16", "b 2\n").assert(0, "warning: cut: no newline");
        let scrape = server.get("/metrics");
        assert_eq!(scrape.matches("\na{file=").count(), 3, "{scrape}");
        assert!(scrape.contains("# HELP a From bom.\n"), "{scrape}");

        push("bom bad", "").assert(1, "error: bad, line 2: ");
        push("bom missing", "").assert(1, "error: missing: No such file");
        push("/dev/zero", "").assert(1, "exceeds 64 MiB");
        push("", "# TYPE b gauge\n").assert(1, "--allow-empty");
        push("--method POST", "c 3\n").assert(0, "");
        let values = || ["b", "c"].map(|metric| value(&server, metric, "j"));
        assert_eq!(values(), [Some(2.0), Some(3.0)]);
        push("", "c 4\n").assert(0, "");
        assert_eq!(values(), [None, Some(4.0)]);
        push("--allow-empty", "").assert(0, "");
        assert_eq!(values(), [None, None]);
    }
}

#[test]
fn any_job_name_and_label_arrives_unchanged() {
    let texts =
        ["a/b", "/", ".", "..", "日本 é", "%2F", "a+b", "x@base64", "=", "?#\"\\\n", "-x", "a.b:1"];
    for server in gateways(&["--push.enable-utf8-names", "--web.route-prefix=/gate"]) {
        let endpoint = format!("{}/gate/", url(&server));
        for text in texts {
            let mut push =
                tool(&endpoint, "push --label empty= --label my.é/@base64=1 --label U__a_2e_b=2");
            push.args(["--job", text, "--label", &format!("l={text}")]);
            finish(&mut push, "m 1\n").assert(0, "");
        }
        let groups = data(&server, "/gate/api/v1/metrics");
        for text in texts {
            let labels =
                json!({"job": text, "l": text, "empty": "", "my.é/@base64": "1", "U__a_2e_b": "2"});
            assert!(
                groups.as_array().unwrap().iter().any(|g| g["labels"] == labels),
                "{text}: {groups}"
            );
        }
        finish(&mut tool(&url(&server), "push --job j"), "m 1\n").assert(1, "route prefix");
    }
}

#[test]
fn schedules_apply_or_cause_a_warning() {
    let flags = "--job j --ttl 7d --expect-every 25h";
    for server in gateways(&[]) {
        let pushed = finish(&mut tool(&url(&server), &format!("push {flags}")), "m 1\n");
        if server.is_pushgateway() {
            pushed.assert(0, "--ttl and --expect-every had no effect");
            continue;
        }
        pushed.assert(0, "");
        let group = &data(&server, "/api/v1/groups")["groups"][0];
        assert_eq!((&group["ttl"], &group["expect_every"]), (&json!("7d"), &json!("1d1h")));
        let mut short = tool(&url(&server), "push --job j --ttl 1h --expect-every 25h");
        finish(&mut short, "m 1\n").assert(0, "expires before it can be overdue");
        let mut counter = tool(&url(&server), "push --job k");
        finish(&mut counter, "# TYPE a counter\na_total 3\n# EOF\n")
            .assert(0, "--push.openmetrics");
    }
}

#[test]
fn tls_and_credentials_work_as_in_ctl() {
    let site = WebConfigDir::new(&format!("{TLS}{}", users(&["ci"])));
    site.write("password", PASSWORD);
    site.write("wrong", "wrong");
    for server in site.start_both() {
        for (words, password, code, error) in [
            ("push", "password", 0, ""),
            ("push --timeout 1h", "wrong", 1, "password or token is not accepted"),
            ("run --keep-metrics", "password", 0, ""),
        ] {
            let mut command =
                tool(&server.addr().to_string(), &format!("{words} --job j --user ci"));
            command.args(["--password-file", &site.path(password)]);
            command.env("QUORUMGATE_TLS_CA_FILE", site.path("ca.crt"));
            command.arg(if words.starts_with("run") { "true" } else { "-" });
            finish(&mut command, "m 1\n").assert(code, error);
        }
    }
}

#[test]
#[ignore = "slow"]
fn an_invalid_value_does_not_prevent_the_command() {
    for (flags, error) in [
        ("--job=", "must not be empty"),
        ("--job j --token-file=", "must not be empty"),
        ("--job j --ttl 7", "with its unit"),
        ("--job j --expect-every daily", "with its unit"),
        ("--job j --label db", "NAME=VALUE"),
        ("--job j --label job=k", "--job"),
        ("--job j --label __name__=k", "reserved"),
        ("--job j --label a=1 --label a=2", "more than once"),
    ] {
        for (strict, code) in [("", 0), ("--fail-on-push-error", 125)] {
            let run = finish(
                &mut script(&down(), &format!("--timeout 1s {flags} {strict}"), "echo started"),
                "",
            );
            run.assert(code, error);
            assert_eq!(run.out, "started\n");
        }
        finish(&mut tool(&down(), &format!("push {flags}")), "m 1\n").assert(2, error);
    }
    let unset = finish(&mut script(&down(), "--job", "exit 3"), "");
    unset.assert(3, "warning: cannot push the job's result: invalid value '--' for '--job");
}

#[test]
fn invalid_usage_starts_nothing() {
    for (words, error) in [
        ("run -- echo started", "--job"),
        ("run --job j --dry-run -- echo started", "--dry-run"),
        ("run --job j --ttl 7 echo started", "with its unit"),
        ("run --job j --ttl 7 echo -- echo started", "with its unit"),
        ("push", "--job"),
    ] {
        let run = finish(&mut tool(&down(), words), "m 1\n");
        run.assert(2, error);
        assert_eq!(run.out, "");
    }
    let secret = finish(&mut tool("http://u:hunter2@localhost:1", "push --job j"), "m 1\n");
    secret.assert(2, "must not contain credentials");
    assert!(!secret.err.contains("hunter2"), "{secret:?}");
}

#[test]
fn help_fits_80_columns() {
    for words in ["push --help", "run --help"] {
        let help = finish(&mut tool("", words), "");
        help.assert(0, "");
        assert!(help.out.contains("Examples:") && help.out.contains("Exit codes:"), "{help:?}");
        assert!(help.out.lines().all(|line| line.chars().count() <= 80), "{}", help.out);
    }
}
