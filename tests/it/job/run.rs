//! `run`: streams, exit codes, the pushed result and the command's own metrics.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use super::{down, finish, gateways, script, tool, url, value};
use crate::harness::process::Server;

const SUCCESS: &str = "batch_job_success";
const EXIT_CODE: &str = "batch_job_exit_code";
const LAST_SUCCESS: &str = "batch_job_last_success_timestamp_seconds";

#[test]
fn a_failed_run_keeps_the_time_of_the_last_success() {
    for server in gateways(&[]) {
        let run = |text| finish(&mut script(&url(&server), "--job j", text), "input");
        let values = || [SUCCESS, EXIT_CODE, "rows"].map(|metric| value(&server, metric, "j"));

        let failed = run("cat; echo complaint >&2; exit 3");
        assert_eq!(
            (failed.status.code(), &*failed.out, &*failed.err),
            (Some(3), "input", "complaint\n")
        );
        assert_eq!(values(), [Some(0.0), Some(3.0), None]);
        assert_eq!(value(&server, LAST_SUCCESS, "j"), None);

        run("sleep 0.1; echo rows 7 > $QUORUMGATE_METRICS_FILE").assert(0, "");
        assert_eq!(values(), [Some(1.0), Some(0.0), Some(7.0)]);
        assert!(value(&server, "batch_job_duration_seconds", "j") >= Some(0.1));
        let last_success = value(&server, LAST_SUCCESS, "j");
        assert!(last_success > Some(1.6e9));

        run("echo rows 2 > $QUORUMGATE_METRICS_FILE; exit 255").assert(255, "");
        assert_eq!(values(), [Some(0.0), Some(255.0), Some(2.0)]);
        assert_eq!(value(&server, LAST_SUCCESS, "j"), last_success);

        run("true").assert(0, "");
        assert_eq!(values(), [Some(1.0), Some(0.0), None]);
        assert!(value(&server, LAST_SUCCESS, "j") > last_success);
    }
}

#[test]
fn commands_start_as_in_a_shell() {
    let server = Server::start(&[]);
    let dir = tempfile::tempdir().unwrap();
    let run = |words: &str| {
        let mut command = tool(&url(&server), &format!("run --job j {words}"));
        command.current_dir(&dir);
        command
    };
    // Another process writes the script: a descriptor open in this one would make it "busy".
    let mut create = run("sh -c");
    finish(create.arg("echo 'exit $1' | tee text > bare; chmod +x bare"), "").assert(0, "");
    for (words, code, error) in [
        ("no-such-command", 127, "cannot run no-such-command"),
        ("./text", 126, "cannot run ./text"),
        ("./bare 9", 9, ""),
    ] {
        finish(&mut run(words), "").assert(code, error);
        assert_eq!(value(&server, EXIT_CODE, "j"), Some(code.into()));
    }
    let mut bytes = run("od -An -tx1");
    std::fs::write(dir.path().join(OsStr::from_bytes(b"\xff")), "A").unwrap();
    assert_eq!(finish(bytes.arg(OsStr::from_bytes(b"\xff")), "").out.trim(), "41");
    assert_eq!(finish(&mut run("echo --job --help -- -h"), "").out, "--job --help -- -h\n");
}

#[test]
#[ignore = "slow"]
fn a_bad_metrics_file_never_loses_the_result() {
    for server in gateways(&[]) {
        assert_eq!(
            server.send("PUT", "/metrics/job/other", "# TYPE taken counter\ntaken 1\n").status,
            200
        );
        let cases = [
            ("rm $f", ""),
            ("printf '# just a note' > $f", ""),
            ("rm $f; mkfifo $f", "not a regular file"),
            ("echo 'rows seven' > $f", "QUORUMGATE_METRICS_FILE, line 1: "),
            ("echo taken 1 > $f", "without the command's metrics"),
            ("echo batch_job_exit_code 99 > $f", "batch_job_exit_code is ignored"),
            ("ln -sf /dev/zero $f", "not a regular file"),
            ("truncate -s 1G $f", "exceeds 64 MiB"),
        ];
        for (code, (text, warning)) in (0..).zip(cases) {
            let text = format!("f=$QUORUMGATE_METRICS_FILE; {text}; exit {code}");
            finish(&mut script(&url(&server), "--job j", &text), "").assert(code, warning);
            assert_eq!(value(&server, EXIT_CODE, "j"), Some(code.into()), "{text}");
        }
        let mut strict = script(
            &url(&server),
            "--job k --fail-on-push-error",
            "echo ! > $QUORUMGATE_METRICS_FILE",
        );
        finish(&mut strict, "").assert(125, "without the command's metrics");
        assert_eq!(value(&server, SUCCESS, "k"), Some(1.0));
    }
    let unchecked = Server::start(&["--push.disable-consistency-check"]);
    unchecked.send("PUT", "/metrics/job/other", "# TYPE taken counter\ntaken 1\n");
    let mut conflicting =
        script(&url(&unchecked), "--job j", "echo taken 1 > $QUORUMGATE_METRICS_FILE");
    finish(&mut conflicting, "").assert(0, "without the command's metrics");
    assert_eq!(value(&unchecked, SUCCESS, "j"), Some(1.0));
}

#[test]
fn the_result_is_stored_beside_untyped_metrics_from_scripts() {
    for server in gateways(&[]) {
        let untyped = "batch_job_success 1\nbatch_job_duration_seconds 2\n";
        assert_eq!(server.send("PUT", "/metrics/job/script", untyped).status, 200);
        finish(&mut script(&url(&server), "--job j", "exit 1"), "").assert(1, "");
        assert_eq!(value(&server, SUCCESS, "j"), Some(0.0));
    }
}

#[test]
fn the_metrics_file_is_private_and_removed_even_without_tmpdir() {
    let server = Server::start(&[]);
    let text = "f=$QUORUMGATE_METRICS_FILE; stat -c %a $f ${f%/*}; echo ${f%/*}; echo rows 7 > $f.new; mv $f.new $f";
    let run = finish(script(&url(&server), "--job j", text).env("TMPDIR", "/dev/null/missing"), "");
    run.assert(0, "");
    let dir = run.out.strip_prefix("600\n700\n").unwrap_or_else(|| panic!("{run:?}"));
    assert!(!Path::new(dir.trim_end()).exists());
    assert_eq!(value(&server, "rows", "j"), Some(7.0));
}

#[test]
fn gateway_problems_change_the_exit_code_only_on_request() {
    for (endpoint, flags, why) in [
        (&*down(), "", "no endpoint accepted the push"),
        ("ftp://localhost", "", "must begin with http"),
        ("", "--endpoint=", "contains no URL"),
        (&down(), "--token-file /dev/null/token", "/dev/null/token"),
    ] {
        for (strict, code, expected) in
            [("", 0, 0), ("--fail-on-push-error", 0, 125), ("--fail-on-push-error", 7, 7)]
        {
            let flags = format!("--job j --timeout 300ms {flags} {strict}");
            let run = finish(&mut script(endpoint, &flags, &format!("echo ran; exit {code}")), "");
            run.assert(expected, "cannot push the job's result");
            // On a busy machine, the overall timeout may come first.
            assert!(run.err.contains(why) || run.err.contains("timed out"), "{run:?}");
            assert_eq!(run.out, "ran\n");
        }
    }
}

#[test]
fn a_mistyped_value_does_not_hide_a_failure() {
    let server = Server::start(&[]);
    let run = |flags: &str, code: i32| {
        finish(&mut script(&url(&server), &format!("--job j {flags}"), &format!("exit {code}")), "")
    };
    let mistakes = [
        "--expect-every 1day",
        "--ttl=7",
        "--timeout 0",
        "--ttl",
        "--spool",
        "--spool=",
        "--spool --ttl 1h",
        "--spool -H a:b",
        "--ttl --expect-every 1h",
        "--success-exit-codes 0,256",
        "--timeout 1min --ttl 7 --expect-every 1h",
    ];
    for (code, flags) in (1..).zip(mistakes) {
        run(flags, code)
            .assert(code, &format!("{} is ignored", flags.split([' ', '=']).next().unwrap()));
        assert_eq!(value(&server, EXIT_CODE, "j"), Some(code.into()), "{flags}");
    }
    assert_eq!(value(&server, "push_overdue", "j"), Some(0.0));
    run("-H --ttl 1h", 42).assert(42, "");
    run("--label --ttl 1h", 42).assert(42, "cannot push");
    run("--job=--ttl --timeout 1m", 0).assert(0, "");
    assert_eq!(value(&server, SUCCESS, "--ttl"), Some(1.0));
    // Neither of these successful runs may be recorded in the group of the job `j`.
    run("--label db", 0).assert(0, "cannot push");
    run("--fail-on-push-error --ttl --label=db=a", 0).assert(125, "--ttl is ignored");
    assert_eq!(value(&server, SUCCESS, "j"), Some(0.0));
}

#[test]
fn other_exit_codes_can_count_as_a_success() {
    let server = Server::start(&[]);
    for (text, code, success) in [("exit 23", 23, 0.0), ("kill $$", 143, 0.0), ("exit 24", 24, 1.0)]
    {
        let run =
            finish(&mut script(&url(&server), "--job j --success-exit-codes=0,24,143", text), "");
        assert_eq!(run.status.code().unwrap_or(143), code);
        assert_eq!(
            [SUCCESS, EXIT_CODE].map(|it| value(&server, it, "j")),
            [success, code.into()].map(Some)
        );
        assert_eq!(value(&server, LAST_SUCCESS, "j").is_some(), code == 24);
    }
}

#[test]
fn both_commands_give_the_cause_that_the_gateway_would_give() {
    let server = Server::start(&[]);
    let long = format!("rows 1,{}\n", "5".repeat(2000));
    for text in [
        "# TYPE rows gauge rows 7\n",
        "# HELP rows Rows. # TYPE rows gauge rows 7\n",
        "# HELP rows Rows.\\nrows 7\n",
        "rows 1,5\n",
        &long,
    ] {
        let response = server.send("PUT", "/metrics/job/direct", text);
        let response = String::from_utf8_lossy(&response.body);
        let cause = response.lines().last().unwrap().trim_start_matches("warning: ");
        finish(&mut tool(&url(&server), "push --job j"), text).assert(1, cause);
        let mut run =
            script(&url(&server), "--job j --fail-on-push-error", "cat > $QUORUMGATE_METRICS_FILE");
        finish(&mut run, text).assert(125, cause);
    }
}

#[test]
fn an_empty_variable_after_job_gets_a_warning_and_the_command_runs() {
    let server = Server::start(&[]);
    let warning = "check for an empty shell variable";
    let run = |flags| finish(&mut script(&url(&server), flags, "exit 42"), "");
    run("--job --ttl 1h").assert(42, warning);
    finish(&mut tool(&url(&server), "push --job --ttl 1h"), "m 1\n").assert(1, warning);
    assert!(!server.get("/metrics").contains("--ttl"));
    assert_eq!(run("--job j --user --ttl 1h").status.code(), Some(42));
    // Released versions accept this name.
    run("--job --ttl=1h").assert(42, warning);
    assert_eq!(value(&server, EXIT_CODE, "--ttl=1h"), Some(42.0));
}

#[test]
#[ignore = "slow"]
fn rejected_metrics_mark_the_group_until_the_next_run() {
    let server = Server::start(&[]);
    server.send("PUT", "/metrics/job/other", "# TYPE taken counter\ntaken 1\n");
    for (metric, warning) in [("taken", "without the command's metrics"), ("free", "")] {
        let text = format!("echo {metric} 1 > $QUORUMGATE_METRICS_FILE");
        finish(&mut script(&url(&server), "--job zebra", &text), "").assert(0, warning);
        assert_eq!(value(&server, SUCCESS, "zebra"), Some(1.0));
        assert_eq!(server.get("/?failed=1").contains("zebra"), metric == "taken");
        // A rejection within a second before a run counts as the run's own.
        std::thread::sleep(std::time::Duration::from_millis(1100));
    }
}

#[test]
fn keep_metrics_keeps_what_the_command_has_pushed() {
    for server in gateways(&[]) {
        let text = "echo rows 7 | \"$0\" push --job j";
        for (flags, warning) in [("", ""), ("--ttl --timeout 1m", "--ttl is ignored")] {
            let mut run = script(&url(&server), &format!("--keep-metrics --job j {flags}"), text);
            let program = run.get_program().to_owned();
            finish(run.arg(program), "").assert(0, warning);
            assert_eq!([SUCCESS, "rows"].map(|it| value(&server, it, "j")), [1.0, 7.0].map(Some));
        }
    }
}
