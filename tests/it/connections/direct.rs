//! URLs, name lookups and extra headers.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use socket2::{Domain, Socket, Type};

use super::{ACCEPTED, Host, PUSH, Recorder, TOOLS, by_name};
use crate::harness::process::{Server, free_port};
use crate::support::tools;

#[test]
#[ignore = "needs user namespaces"]
fn a_mistyped_port_is_an_error() {
    let Some(host) = Host::new("") else { return };
    for port in ["90911", "9o91", "-1", "9091."] {
        for words in TOOLS {
            let err = host.run("", &format!("http://gate.test:{port}"), words).unwrap_err();
            assert!(err.contains("the port must be a number up to 65535"), "{err}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn the_next_address_is_tried_if_the_first_is_silent() {
    let Some(host) = Host::new("127.0.0.1 gate.test\n127.0.0.2 gate.test") else { return };
    let first = SocketAddr::from(([127, 0, 0, 1], free_port().port()));
    let _server = Server::start(&[&format!("--web.listen-address=127.0.0.2:{}", first.port())]);
    // A listener with a full backlog drops connection attempts.
    let silent = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    silent.set_reuse_address(true).unwrap();
    silent.bind(&first.into()).unwrap();
    silent.listen(0).unwrap();
    let connect = || TcpStream::connect_timeout(&first, Duration::from_millis(500)).ok();
    let _backlog: Vec<_> = std::iter::from_fn(connect).take(10).collect();
    host.assert_tools_work("", &by_name(first));
    // The next address is tried before the next endpoint, unless the attempt stalls.
    let other = Recorder::start(|_| ACCEPTED);
    let endpoints = format!("{},{}", by_name(first), other.addr);
    assert!((0..5).any(|_| host.run("", &endpoints, PUSH).is_ok() && other.take().is_empty()));
}

#[test]
#[ignore = "needs user namespaces"]
fn an_extra_header_is_sent_unencrypted_only_to_an_explicit_http_url() {
    let Some(host) = Host::new("127.0.0.1 gate.test") else { return };
    let gateway = Recorder::start(|_| ACCEPTED);
    let bare = format!("gate.test:{}", gateway.addr.port());
    let secret = "QUORUMGATE_HEADER=X-Key:hunter2";
    for words in TOOLS {
        let err = host.run(secret, &bare, words).unwrap_err();
        assert!(err.contains("has no scheme") && !err.contains("hunter2"), "{err}");
    }
    assert_eq!(gateway.take(), "");
    host.run("QUORUMGATE_HEADER=Host:other", &bare, PUSH).unwrap();
    for endpoint in [by_name(gateway.addr), gateway.addr.to_string()] {
        host.run(secret, &endpoint, PUSH).unwrap();
        assert!(gateway.take().contains("hunter2"));
    }
}

#[test]
#[ignore = "slow"]
fn a_lookup_that_never_ends_does_not_block_the_exit() {
    let Some(host) = Host::new("") else { return };
    std::fs::remove_file(host.0.path("hosts")).unwrap();
    tools::run("mkfifo", &[&host.0.path("hosts")]).unwrap();
    for words in [PUSH, "ctl status", "ctl ready"] {
        let err = host.run("", "gate.test", &format!("{words} --timeout 1s")).unwrap_err();
        assert!(err.contains("gate.test"), "{words}: {err}");
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn extra_headers_come_from_flags_files_or_the_variable() {
    let Some(host) = Host::new("") else { return };
    let gateway = Recorder::start(|_| ACCEPTED);
    host.0.put("headers", "\u{feff}X-Key: a, b:c\r\n\r\nHost: other\r\n");
    for (variables, flags) in [
        ("QUORUMGATE_HEADER=ignored", "--header 'X-Key: a, b:c' -H Host:other"),
        ("", "--header @headers"),
        ("QUORUMGATE_HEADER='X-Key: a, b:c\nHost: other'", ""),
    ] {
        for words in ["push --job j % metrics", "run --job j % -- true", "ctl % ready"] {
            let endpoint = format!("HTTP://{}", gateway.addr);
            host.run(variables, &endpoint, &words.replace('%', flags)).unwrap();
            let sent = gateway.take();
            assert!(sent.contains("x-key: a, b:c\r") && sent.contains("host: other\r"), "{sent}");
            assert!(!sent.contains("host: 127"), "{sent}");
        }
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn an_invalid_header_is_rejected_without_its_value() {
    let Some(host) = Host::new("") else { return };
    for (header, part) in [
        ("hunter2", "NAME: VALUE"),
        ("X Key: hunter2", "NAME: VALUE"),
        ("X-Key: hunter2\r\nHost: other", "control characters"),
        ("Idempotency-Key: hunter2", "cannot set idempotency-key"),
        ("@missing", "missing: No such file"),
    ] {
        let err = host.run("", "gate.test", &format!("{PUSH} --header '{header}'")).unwrap_err();
        assert!(err.contains(part) && !err.contains("hunter2"), "{err}");
    }
}
