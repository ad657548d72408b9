//! Imports that conflict with existing groups or meet temporary errors.

use std::io::Write as _;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Once};

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{counts, import, results, url};
use crate::ctl::{ctl, ctl_json, json};
use crate::harness::http;
use crate::harness::process::Server;
use crate::support::proxy::relay;

const TTL: &str = "X-Pushgateway-TTL";
const EVERY: &str = "X-Pushgateway-Expect-Every";

type Pushes<'a> = &'a [(&'a str, &'a [(&'a str, &'a str)])];

fn push_each(server: &Server, value: u32, pushes: Pushes<'_>) {
    for (job, headers) in pushes {
        let body = format!("imported {value}\n");
        let push = http::request("PUT", &format!("/metrics/job/{job}"), headers, body.as_bytes());
        assert_eq!(http::exchange(server.addr(), &push).unwrap().status, 200);
    }
}

/// The data directory of a stopped gateway with these groups.
fn source(pushes: Pushes<'_>) -> (TempDir, String) {
    let home = tempfile::tempdir().unwrap();
    let mut server = Server::start_in(home.path(), &[]);
    push_each(&server, 1, pushes);
    server.signal("TERM");
    server.wait();
    let data = home.path().join("data").display().to_string();
    (home, data)
}

/// A proxy that calls `before_put` for each PUT. If that returns a response, the PUT is not forwarded.
fn proxy(
    to: SocketAddr,
    before_put: impl Fn() -> Option<String> + Send + Sync + 'static,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (url, before_put) =
        (format!("http://{}", listener.local_addr().unwrap()), Arc::new(before_put));
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let before_put = Arc::clone(&before_put);
            std::thread::spawn(move || {
                let passes = |chunk: &[u8]| {
                    let response = chunk.starts_with(b"PUT ").then(&*before_put).flatten();
                    response.map(|text| (&client).write_all(text.as_bytes())).is_none()
                };
                relay(&client, &TcpStream::connect(to).unwrap(), passes, |_| true);
            });
        }
    });
    url
}

#[test]
fn a_push_just_before_the_import_of_its_group_is_kept() {
    let (_home, source) = source(&[("ia", &[]), ("ib", &[])]);
    let target = Server::start(&[]);
    let (addr, once) = (target.addr(), Once::new());
    let endpoint = proxy(addr, move || {
        once.call_once(|| {
            assert_eq!(http::send(addr, "PUT", "/metrics/job/ib", b"imported 2\n").status, 200);
        });
        None
    });
    assert_eq!(counts(&ctl_json(&import(&source, &endpoint))), [1, 1, 0, 0]);
    let metrics = target.get("/metrics");
    let expected = "\nimported{instance=\"\",job=\"ia\"} 1\nimported{instance=\"\",job=\"ib\"} 2\n";
    assert!(metrics.contains(expected), "{metrics}");
}

#[test]
fn a_group_has_the_expiry_settings_of_its_source_and_no_others() {
    let (_home, source) = source(&[
        ("ia", &[]),
        ("ib", &[]),
        ("ic", &[(TTL, "never")]),
        ("id", &[(TTL, "90d"), (EVERY, "25h")]),
    ]);
    let both: &[_] = &[(TTL, "1h"), (EVERY, "1m")];
    let target = Server::start(&[]);
    let settings = |job: &str| {
        let listed = target.send("GET", &format!("/api/v1/groups?match=job='{job}'"), "");
        let listed: Value = serde_json::from_slice(&listed.body).unwrap();
        let group = &listed["data"]["groups"][0];
        json!([group["ttl"], group["expect_every"], group["expires_at"].is_string()])
    };
    let failed = http::request("PUT", "/metrics/job/ia", both, b"m 1\nm 2\n");
    assert_eq!(http::exchange(target.addr(), &failed).unwrap().status, 400);
    push_each(&target, 2, &[("ib", both), ("ic", both), ("id", both)]);
    let url = url(&target);
    assert_eq!(counts(&ctl_json(&import(&source, &url))), [1, 3, 0, 0]);
    assert_eq!(settings("ia"), json!([null, null, false]));
    let plan = ctl_json(&[&import(&source, &url)[..], &["--replace", "--dry-run"]].concat());
    assert!(results(&plan, "ib")[0].1.contains("replaces"), "{plan}");
    ctl_json(&[&import(&source, &url)[..], &["--replace"]].concat());
    assert_eq!(settings("ib"), json!([null, null, false]));
    assert_eq!(settings("ic"), json!(["never", null, false]));
    assert_eq!(settings("id"), json!(["90d", "1d1h", true]));
    let metrics = target.get("/metrics");
    assert!(!metrics.contains("push_overdue{instance=\"\",job=\"ib\"}"), "{metrics}");
}

/// The proxy injects the errors, because a real rate limit or full disk would not clear on cue.
#[test]
fn temporary_errors_are_retried() {
    let (_home, source) = source(&[("ia", &[])]);
    let (target, attempts) = (Server::start(&[]), AtomicUsize::new(0));
    let errors =
        ["408 Timeout", "429 Slow down", "409 Conflict", "404 None", "507 Full\r\nRetry-After: 1"];
    let endpoint = proxy(target.addr(), move || {
        let error = errors.get(attempts.fetch_add(1, Ordering::Relaxed))?;
        Some(format!("HTTP/1.1 {error}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"))
    });
    let report = ctl_json(&[&import(&source, &endpoint)[..], &["--timeout=60s"]].concat());
    assert_eq!(counts(&report), [1, 0, 0, 0]);
}

#[test]
#[ignore = "slow"]
fn a_group_is_left_while_the_log_format_cannot_hold_it() {
    let (_home, source) = source(&[("ia", &[(TTL, "1h")])]);
    let target = Server::start(&[]);
    let conflict = "HTTP/1.1 409 Conflict\r\nConnection: close\r\nContent-Length: 18\r\n\r\n";
    let endpoint = proxy(target.addr(), move || Some(format!("{conflict}ctl upgrade finish")));
    let output = ctl(&[&import(&source, &endpoint)[..], &["--timeout=2s", "-o", "json"]].concat());
    assert_eq!((output.status.code(), counts(&json(&output))), (Some(1), [0, 0, 0, 1]));
    assert!(String::from_utf8_lossy(&output.stderr).contains("ctl upgrade finish"), "{output:?}");
}

#[test]
fn a_pushgateway_is_no_target() {
    let (_home, source) = source(&[("ia", &[])]);
    let Some(target) = Server::start_pushgateway(&[]) else { return };
    let output = ctl(&import(&source, &url(&target)));
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("0.5.0 or later"), "{output:?}");
}
