//! Proxy variables, against tinyproxy and against proxies that fail.

use std::net::{SocketAddr, TcpListener, TcpStream};

use super::{ACCEPTED, Host, PUSH, Recorder, by_name};
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, free_port};
use crate::harness::{dependency, eventually};

const GATE: &str = "127.0.0.1 gate.test";
const DELETE: &str = "ctl group delete '{job=\"j\"}'";

/// Starts tinyproxy, with the login `ops:hunter2`.
fn tinyproxy(host: &Host) -> Option<(LoggedProcess, SocketAddr)> {
    let program = dependency("tinyproxy/usr/bin/tinyproxy")?;
    let addr = free_port();
    let (ip, port) = (addr.ip(), addr.port());
    host.0.put("proxy.conf", &format!("Listen {ip}\nPort {port}\nBasicAuth ops hunter2\n"));
    let script = format!("exec '{}' -d -c proxy.conf", program.display());
    let process = LoggedProcess::start(host.command(&script));
    eventually(WAIT_TIMEOUT, "tinyproxy", || TcpStream::connect(addr).ok());
    Some((process, addr))
}

#[test]
#[ignore = "needs user namespaces"]
fn the_tools_reach_a_gateway_that_only_tinyproxy_knows() {
    let Some((host, proxy_host)) = Host::new("").zip(Host::new(GATE)) else { return };
    let Some((_proxy, addr)) = tinyproxy(&proxy_host) else { return };
    host.0.run("ctl certs . --server gate.test").unwrap();
    let web = "tls_server_config: {cert_file: server.crt, key_file: server.key}";
    let secure = Server::start(&[&format!("--web.config.file={}", host.0.put("web.yml", web))]);
    let plain = Server::start(&[]);
    let (http, https) = (by_name(plain.addr()), by_name(secure.addr()).replace("http", "https"));
    for (name, endpoint) in [("http_proxy", &http), ("HTTPS_PROXY", &https), ("all_proxy", &http)] {
        let variables = format!("QUORUMGATE_TLS_CA_FILE=ca.crt {name}=ops:hunter%32@{addr}/");
        host.assert_tools_work(&variables, endpoint);
        let err = host.run(&format!("{name}=http://{addr}"), endpoint, "ctl ready").unwrap_err();
        assert!(err.contains(name) && err.to_lowercase().contains("proxy auth"), "{err}");
    }
    let err = host.run(&format!("http_proxy=ops:wrong@{addr}"), &http, "ctl ready").unwrap_err();
    assert!(err.contains("through the proxy in http_proxy: returned 40"), "{err}");
}

#[test]
#[ignore = "slow"]
fn a_failing_proxy_is_an_error_that_names_it_and_the_remedy() {
    let Some(host) = Host::new(GATE) else { return };
    let gateway = Recorder::start(|_| ACCEPTED);
    let endpoint = by_name(gateway.addr);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let responding = |head: &'static str| Recorder::start(move |_| head).addr.to_string();
    for (proxy, why) in [
        (free_port().to_string(), "Connection refused"),
        (silent.local_addr().unwrap().to_string(), "no answer"),
        (responding("403 Forbidden"), "returned 403"),
        (responding("502 Bad Gateway"), "returned 502"),
        (responding("200 OK\r\nContent-Type: text/html"), "returned 200"),
        // A block page without a content type is not a delivery either.
        (responding("200 OK"), "returned 200"),
        ("proxy.test:99999".to_owned(), "not a valid"),
    ] {
        let variables = format!("http_proxy=ops:hunter2@{proxy}");
        for words in [PUSH, DELETE] {
            let err =
                host.run(&variables, &endpoint, &format!("{words} --timeout 1s")).unwrap_err();
            assert!(err.contains(&format!("through the proxy in http_proxy: {why}")), "{err}");
            assert!(err.contains("add the host to NO_PROXY") && !err.contains("hunter2"), "{err}");
        }
        assert_eq!(gateway.take(), "", "{proxy}");
        host.run(&format!("{variables} NO_PROXY=gate.test"), &endpoint, PUSH).unwrap();
        assert!(!gateway.take().contains("authorization"));
    }
}

#[test]
#[ignore = "needs user namespaces"]
fn a_change_whose_response_the_proxy_loses_may_have_been_applied() {
    let Some(host) = Host::new("") else { return };
    let proxy = Recorder::start(|it| if it.starts_with("GET") { ACCEPTED } else { "504 Timeout" });
    let err = host.run(&format!("http_proxy={}", proxy.addr), "gate.test", DELETE).unwrap_err();
    assert!(err.contains("may or may not have been applied"), "{err}");
    assert_eq!(proxy.take().matches("DELETE").count(), 1);
}

#[test]
#[ignore = "needs user namespaces"]
fn host_omits_the_default_port() {
    let Some(host) = Host::new("") else { return };
    let proxy = Recorder::start(|_| ACCEPTED);
    host.run(&format!("http_proxy={}", proxy.addr), "gate.test", PUSH).unwrap();
    assert!(proxy.take().contains("host: gate.test\r"));
}

#[test]
#[ignore = "needs user namespaces"]
fn an_exempt_host_may_end_in_a_dot() {
    let Some(host) = Host::new(GATE) else { return };
    let (gateway, proxy) = (Recorder::start(|_| ACCEPTED), Recorder::start(|_| ACCEPTED));
    let variables = format!("no_proxy=gate.test. http_proxy={}", proxy.addr);
    host.run(&variables, &by_name(gateway.addr), PUSH).unwrap();
    assert_eq!(proxy.take(), "");
}
