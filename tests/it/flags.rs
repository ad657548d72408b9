//! The command line: the Pushgateway's flags, and invalid arguments.

use std::net::{Ipv4Addr, TcpListener};
use std::process::Output;

use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT, quorumgate_command};

fn run(flags: &[&str]) -> Output {
    let dir = tempfile::tempdir().unwrap();
    quorumgate_command().args(flags).current_dir(dir.path()).output().unwrap()
}

#[test]
fn version_goes_to_standard_output() {
    let output = run(&["--version"]);
    assert_eq!(output.status.code(), Some(0));
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.starts_with("quorumgate, version "), "{text}");
    assert!(output.stderr.is_empty());
}

#[test]
fn help_lists_every_flag() {
    for flag in ["--help", "-h"] {
        let output = run(&[flag]);
        assert_eq!(output.status.code(), Some(0));
        assert!(output.stderr.is_empty());
        let text = String::from_utf8(output.stdout).unwrap();
        for flag in [
            "--web.systemd-socket",
            "--web.listen-address",
            "--web.config.file",
            "--web.telemetry-path",
            "--web.external-url",
            "--web.route-prefix",
            "--web.enable-lifecycle",
            "--web.enable-admin-api",
            "--persistence.file",
            "--persistence.interval",
            "--push.disable-consistency-check",
            "--push.enable-utf8-names",
            "--log.level",
            "--log.format",
            "--version",
            "--storage.path",
            "--limits.body-bytes",
            "--web.self-metrics",
        ] {
            let switch = flag.replacen("--", "--[no-]", 1);
            let found = text.contains(flag) || text.contains(&switch);
            assert!(found, "{flag} is not in the help:\n{text}");
        }
    }
}

#[test]
fn bad_flags_are_one_line_and_status_1() {
    let table: &[(&[&str], &str)] = &[
        (&["--nope"], "unknown long flag '--nope'"),
        (&["-x"], "x"),
        (&["-web.enable-lifecycle"], ""),
        (&["--web.enable-lifecycle=true"], "true"),
        (&["word"], "word"),
        (&["--log.level=foo"], "unrecognized log level foo"),
        (&["--log.format=foo"], "foo"),
        (&["--persistence.interval=1d"], "1d"),
        (&["--persistence.interval"], "--persistence.interval"),
        (&["--web.telemetry-path=/a", "--web.telemetry-path=/b"], "web.telemetry-path"),
        (&["--web.enable-admin-api", "--web.enable-admin-api"], "web.enable-admin-api"),
        (&["--web.internal-listen-address=9093"], "--web.internal-listen-address"),
        (&["--web.listen-address=nonsense"], "nonsense"),
        (&["--web.listen-address=:99999"], "99999"),
        (&["--web.external-url=http://[::1"], ""),
        (&["--limits.body-bytes=many"], "--limits.body-bytes"),
        (&["--limits.body-bytes=0"], "--limits.body-bytes"),
        (&["--limits.body-timeout=0s"], "--limits.body-timeout"),
        (&["--web.self-metrics=foo"], "--web.self-metrics"),
        (&["--no-log.level"], "log.level"),
    ];
    for (flags, part) in table {
        let output = run(flags);
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "{flags:?}: {stderr}");
        assert_eq!(stderr.lines().count(), 1, "{flags:?}: {stderr}");
        assert!(stderr.starts_with("quorumgate: error: "), "{flags:?}: {stderr}");
        assert!(stderr.contains(part), "{flags:?}: {stderr}");
        assert!(output.stdout.is_empty(), "{flags:?}");
    }
}

#[test]
fn every_pushgateway_flag_is_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_in(
        dir.path(),
        &[
            "--web.config.file=",
            "--no-web.systemd-socket",
            "--web.telemetry-path=/tele",
            "--web.external-url=http://gateway.example:9091/ext",
            "--web.route-prefix=/",
            "--web.enable-lifecycle",
            "--web.enable-admin-api",
            "--persistence.file=old/pushgateway.data",
            "--persistence.interval=1m30s",
            "--no-push.disable-consistency-check",
            "--push.enable-utf8-names",
            "--log.level=debug",
            "--log.format",
            "logfmt",
        ],
    );
    assert_eq!(server.send("PUT", "/metrics/job/j", "{\"a.b\"} 1\n").status, 200);
    assert_eq!(server.send("GET", "/tele", "").status, 200);
    let status = server.get("/api/v1/status");
    for flag in [
        "\"persistence.interval\":\"1m30s\"",
        "\"web.enable-lifecycle\":\"true\"",
        "\"web.enable-admin-api\":\"true\"",
        "\"push.enable-utf8-names\":\"true\"",
        "\"push.disable-consistency-check\":\"false\"",
        "\"web.external-url\":\"http://gateway.example:9091/ext\"",
        "\"log.level\":\"debug\"",
        "\"web.route-prefix\":\"\"",
    ] {
        assert!(status.contains(flag), "no {flag} in {status}");
    }
}

#[test]
fn listens_on_every_address() {
    let server =
        Server::start(&["--web.listen-address=127.0.0.1:0", "--web.listen-address=[::1]:0"]);
    // The harness only waits for the first address.
    let addresses = eventually(WAIT_TIMEOUT, "three addresses", || {
        let log = server.stderr();
        let addresses: Vec<std::net::SocketAddr> = log
            .lines()
            .filter_map(|line| line.split(" address=").nth(1))
            .map(|rest| rest.split(' ').next().unwrap().trim_matches('"').parse().unwrap())
            .collect();
        (addresses.len() == 3).then_some(addresses)
    });
    for addr in addresses {
        let response = crate::harness::http::send(addr, "GET", "/-/ready", b"");
        assert_eq!(response.text(), "OK", "{addr}");
    }
}

#[test]
fn the_log_format_can_be_json() {
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = format!("--web.listen-address={}", taken.local_addr().unwrap());
    let stderr = String::from_utf8(run(&["--log.format=json", &address]).stderr).unwrap();
    assert!(!stderr.is_empty());
    for line in stderr.lines() {
        let line: serde_json::Value = serde_json::from_str(line).unwrap();
        for key in ["ts", "level", "caller", "msg"] {
            assert!(line[key].is_string(), "no {key} in {line}");
        }
    }
}

#[test]
fn storage_path_takes_precedence_over_the_persistence_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pushgateway.data");
    // This flag comes after the harness's --storage.path, but must not override it.
    let server = Server::start_in(dir.path(), &[&format!("--persistence.file={}", file.display())]);
    assert!(dir.path().join("data").is_dir());
    assert!(!file.exists());
    drop(server);
}

#[test]
fn self_metrics_are_separate_unless_inline() {
    let names = ["pushgateway_http_requests_total", "process_cpu_seconds_total", "quorumgate_"];
    let check = |server: &Server, target: &str, expect: bool| {
        let scrape = server.get(target);
        for name in names {
            let found = scrape.lines().any(|line| line.starts_with(name));
            assert_eq!(found, expect, "{name} at {target}:\n{scrape}");
        }
        assert!(expect || scrape.contains("pushgateway_build_info{"), "{scrape}");
    };
    let server = Server::start(&[]);
    assert_eq!(server.send("PUT", "/metrics/job/j", "a 1\n").status, 200);
    check(&server, "/metrics", false);
    check(&server, "/-/metrics", true);
    let server = Server::start(&["--web.self-metrics=inline"]);
    assert_eq!(server.send("PUT", "/metrics/job/j", "a 1\n").status, 200);
    check(&server, "/metrics", true);
}

#[test]
fn an_unknown_flag_error_names_the_right_flag() {
    for (flag, right) in
        [("--metric.timetolive=60s", "--ttl.default"), ("--storage.pth=x", "--storage.path")]
    {
        let stderr = String::from_utf8(run(&[flag]).stderr).unwrap();
        assert!(stderr.contains(&format!("did you mean '{right}'")), "{stderr}");
    }
}

#[test]
fn duration_flags_accept_days_and_weeks() {
    let server = Server::start(&[
        "--storage.downgrade-window=1w1d",
        "--limits.idle-timeout=0.5d",
        "--cluster.dead-member-timeout=0d",
        "--limits.body-timeout=60000000us",
    ]);
    let status = server.get("/api/v1/status");
    for shown in [
        r#""storage.downgrade-window":"192h0m0s""#,
        r#""limits.idle-timeout":"12h0m0s""#,
        r#""limits.body-timeout":"1m0s""#,
    ] {
        assert!(status.contains(shown), "{shown}: {status}");
    }
    // The tools understand the unit too, and then find the value too large.
    for args in [&["ctl", "status", "--timeout=1w"][..], &["drill", "--duration=2d"]] {
        let stderr = String::from_utf8(run(args).stderr).unwrap();
        assert!(stderr.contains("at most 24h"), "{stderr}");
    }
}
