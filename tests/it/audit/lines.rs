//! Which requests are audited, and the fields of their lines.

use std::io::Write as _;
use std::net::TcpStream;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};

use super::{FLAG, assert_has, audited, line, read};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{WAIT_TIMEOUT, quorumgate_command};
use crate::harness::{eventually, http};
use crate::support::files_below;

/// Sends requests such as `PUT /path`. Each must append one line with the given fields.
fn assert_lines(flags: &[&str], table: &[(&str, &str, Value)]) {
    let (gate, log) = audited(flags, |_| ());
    for (number, (request, body, fields)) in table.iter().enumerate() {
        gate.send("GET", "/metrics", "");
        let (method, target) = request.split_once(' ').unwrap();
        let response = gate.send(method, target, body);
        let index =
            response.header("X-Quorumgate-Index").map(|index| index.parse::<u64>().unwrap());
        let line = line(&log, number);
        assert_has(&line, fields);
        assert_has(&line, &json!({"method": method, "status": response.status, "index": index}));
        assert!(line["address"].as_str().unwrap().starts_with("127.0.0.1:"), "{line}");
        line["time"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap();
        assert!(line.to_string().len() < 10_000);
    }
    assert_eq!(read(&log).len(), table.len());
}

#[test]
fn every_change_has_one_line() {
    let done =
        |verb| json!({"verb": verb, "result": "done", "replica": "one", "principal": "anonymous"});
    let group = json!({"job": "a/b", "x": "\"}\n"});
    let selected =
        json!({"path": ["/api/v1/groups"], "match[]": ["{job=\"a/b\"}"], "groups": ["1"]});
    let by_selector = json!({"verb": "delete-matching", "details": selected});
    assert_lines(
        &["--web.enable-admin-api", "--web.enable-lifecycle", "--cluster.name=one"],
        &[
            ("PUT /metrics/job/a", "a 1\n", done("push")),
            ("POST /metrics/job/a", "a 1\nb 2\n", json!({"series": 2, "bytes": 8})),
            ("PUT /metrics/job@base64/YS9i/x/%22%7D%0A", "", json!({"group": group})),
            ("DELETE /metrics/job/a", "", done("delete")),
            ("DELETE /api/v1/groups?match[]=%7Bjob=%22a/b%22%7D", "", by_selector),
            ("GET /api/v1/admin/snapshot", "", done("snapshot")),
            ("PUT /api/v1/admin/wipe", "", done("wipe")),
            ("PUT /-/quit", "", done("quit")),
        ],
    );
}

#[test]
fn every_rejected_change_has_one_line() {
    let refused = |verb| json!({"verb": verb, "result": "refused"});
    let labels: String = (0..20).map(|at| format!("/a{at}/{}", "x".repeat(2000))).collect();
    assert_lines(
        &["--limits.body-bytes=1024", "--push.disable-consistency-check"],
        &[
            ("PUT /metrics/job/a", "a{\n", json!({"group": {"job": "a"}, "id": null})),
            ("PUT /metrics/job/a", "a 1\na 1\n", json!({"status": 202, "result": "refused"})),
            ("PUT /metrics/job/a", &"\n".repeat(2000), json!({"status": 413, "bytes": 2000})),
            ("DELETE /metrics/job/a/odd", "", refused("delete")),
            ("PUT /metrics/job/a//b", "", refused("other")),
            ("PUT /api/v1/admin/wipe", "", json!({"details": {"path": ["/api/v1/admin/wipe"]}})),
            ("PUT /-/quit", "", json!({"verb": "quit", "result": "denied"})),
            (&format!("PUT /metrics/job/a{labels}"), "a{\n", json!({"cut": true})),
        ],
    );
}

#[test]
fn lines_name_the_principal_and_no_log_has_the_password() {
    let hash = bcrypt::hash("open-sesame", 4).unwrap();
    let files = |log: &std::path::Path| {
        let users = format!("basic_auth_users: {{ci: '{hash}'}}");
        let rules = "principals: [{name: builds, users: [ci]}]\n\
                     rules: [{principals: [builds], verbs: [push], jobs: [a]}]";
        std::fs::write(log.with_file_name("web.yml"), users).unwrap();
        std::fs::write(log.with_file_name("auth.yml"), rules).unwrap();
    };
    let flags = ["--web.config.file=web.yml", "--auth.config.file=auth.yml", "--log.level=debug"];
    let (mut gate, log) = audited(&flags, files);
    let cases = [
        ("ci:open-sesame", "a", "builds", "done"),
        ("ci:open-sesame", "b", "builds", "denied"),
        // The password was typed into the user name field.
        ("open-sesame:ci", "a", "anonymous", "denied"),
    ];
    let mut secrets = vec!["open-sesame".to_owned(), hash];
    for (number, (login, job, principal, result)) in cases.into_iter().enumerate() {
        let login = BASE64_STANDARD.encode(login);
        let header = [("Authorization", &*format!("Basic {login}"))];
        gate.send_with("PUT", &format!("/metrics/job/{job}"), &header);
        let fields = json!({"principal": principal, "result": result, "group": {"job": job}});
        assert_has(&line(&log, number), &fields);
        secrets.push(login);
    }
    gate.signal("TERM");
    gate.wait();
    let both = gate.stderr() + &std::fs::read_to_string(log).unwrap();
    assert!(!secrets.iter().any(|secret| both.contains(secret)), "{both}");
}

#[test]
fn a_client_that_disconnects_is_audited() {
    let (mut gate, log) = audited(&["--limits.shutdown-timeout=100ms"], |_| ());
    let begin = |job| {
        let mut client = TcpStream::connect(gate.addr()).unwrap();
        let rest = "Host: x\r\nExpect: 100-continue\r\nContent-Length: 4";
        write!(client, "PUT /metrics/job/{job} HTTP/1.1\r\n{rest}\r\n\r\n").unwrap();
        assert_eq!(http::read_head(&mut client).unwrap().status, 100);
        client
    };
    begin("whole").write_all(b"a 1\n").unwrap();
    assert_has(&line(&log, 0), &json!({"group": {"job": "whole"}, "result": "done"}));
    socket2::SockRef::from(&begin("reset")).set_linger(Some(Duration::ZERO)).unwrap();
    assert_has(&line(&log, 1), &json!({"group": {"job": "reset"}, "id": null}));

    let _pending = begin("stuck");
    gate.signal("TERM");
    gate.wait();
    let cut_off = json!({"group": {"job": "stuck"}, "result": "unknown", "status": null});
    assert_has(&line(&log, 2), &cut_off);
}

#[test]
fn the_replica_that_received_the_request_writes_the_line() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("{:032x}", rand::random::<u128>())).unwrap();
    let secret = format!("--cluster.secret-file={}", file.path().display());
    let mut cluster = Cluster::start_all(THREE, &[FLAG, &secret, "--web.enable-admin-api"]);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let logs: Vec<_> =
        THREE.iter().map(|name| cluster.data_dir(name).with_file_name("audit.log")).collect();
    let lines_of = |verb: &str| -> Vec<Value> {
        logs.iter().flat_map(|log| read(log)).filter(|line| line["verb"] == verb).collect()
    };
    let until = |verb: &str, fits: &dyn Fn(&Value) -> bool| {
        eventually(WAIT_TIMEOUT, verb, || lines_of(verb).into_iter().find(fits))
    };
    cluster.push(follower, "job/a", "a 1\n");
    let push = until("push", &|line| line["result"] == "done");
    let id = u128::from_str_radix(push["id"].as_str().unwrap(), 16).unwrap().to_be_bytes();
    eventually(WAIT_TIMEOUT, "the id in another replica's log", || {
        let files = files_below(&cluster.data_dir(leader)).into_iter();
        let logs = files.filter(|file| file.extension().is_some_and(|end| end == "raftlog"));
        logs.flat_map(std::fs::read).find_map(|bytes| memchr::memmem::find(&bytes, &id))
    });

    cluster.server(follower).send("PUT", "/api/v1/admin/member/promote?member=g1", "");
    until("member-promote", &|line| line["details"]["member"][0] == "g1");
    let endpoint = format!("--endpoint=http://{}", cluster.server(follower).addr());
    quorumgate_command().args(["ctl", "leader", "transfer", &endpoint, &secret]).output().unwrap();
    let by_tool = until("leader-transfer", &|line| line["principal"] == "cluster:tool");
    assert!(by_tool["address"].as_str().unwrap().starts_with("127."), "{by_tool}");
    cluster.start("g4");
    until("member-add", &|line| line["details"]["member"][0] == "g4" && line["result"] == "done");

    for line in lines_of("push").into_iter().chain(lines_of("member-promote")) {
        assert_eq!(line["replica"], follower, "{line}");
    }
}

#[test]
fn lines_record_ttls_and_dry_runs() {
    let (gate, log) = audited(&[], |_| ());
    let headers = [("X-Pushgateway-TTL", "2h"), ("X-Pushgateway-Expect-Every", "1h")];
    gate.send_with("PUT", "/metrics/job/a", &headers);
    assert_has(&line(&log, 0), &json!({"details": {"ttl": ["2h"], "expect_every": ["1h"]}}));
    gate.send("DELETE", "/api/v1/groups?match={job='a'}&dry_run", "");
    let tried = line(&log, 1);
    assert_has(&tried, &json!({"verb": "dry-run", "index": null}));
    assert_eq!(tried["details"]["match[]"], json!(["{job='a'}"]));
}
