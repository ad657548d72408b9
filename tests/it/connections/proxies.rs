//! Proxy variables, against tinyproxy and against proxies that fail.

use std::io::{Read as _, Write as _};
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
    assert!(err.contains("through http_proxy: returned 40"), "{err}");
}

#[test]
#[ignore = "slow"]
fn the_tools_connect_directly_if_the_proxy_fails() {
    let Some((host, proxy_host)) = Host::new(GATE).zip(Host::new("")) else { return };
    let Some((_proxy, addr)) = tinyproxy(&proxy_host) else { return };
    let server = Server::start(&[]);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let login_page = Recorder::start(|_| "200 OK\r\nContent-Type: text/html");
    let failing = [addr, free_port(), silent.local_addr().unwrap(), login_page.addr];
    let failing = failing.map(|addr| format!("ops:hunter2@{addr}"));
    for proxy in failing.into_iter().chain([addr.to_string(), "'not a URL'".to_owned()]) {
        let (variables, endpoint) = (format!("http_proxy={proxy}"), by_name(server.addr()));
        host.assert_tools_work(&variables, &endpoint);
        assert!(server.get("/metrics").contains("\nruns_total"), "{proxy}");
        host.run(&variables, &endpoint, DELETE).unwrap();
        assert!(!server.get("/metrics").contains("\nruns_total"), "{proxy}");
    }
    eventually(WAIT_TIMEOUT, "a proxied request", || login_page.take().pop());
}

#[test]
#[ignore = "needs user namespaces"]
fn an_addition_counts_once_if_the_proxy_loses_its_response() {
    let Some(host) = Host::new(GATE) else { return };
    let server = Server::start(&[]);
    let addr = server.addr();
    let proxy = Recorder::start(move |request| {
        let mut gateway = TcpStream::connect(addr).unwrap();
        gateway.write_all(request.as_bytes()).unwrap();
        gateway.read_exact(&mut [0]).unwrap();
        "502 Bad Gateway"
    });
    let variables = format!("http_proxy={}", proxy.addr);
    host.run(&variables, &by_name(addr), &format!("{PUSH} --add")).unwrap();
    eventually(WAIT_TIMEOUT, "a proxied request", || proxy.take().pop());
    assert!(server.get("/metrics").contains("\nruns_total{instance=\"\",job=\"j\"} 1\n"));
}

#[test]
#[ignore = "needs user namespaces"]
fn a_change_without_a_key_is_not_repeated() {
    let Some(host) = Host::new(GATE) else { return };
    let gateway = Recorder::start(|_| "404 Not Found");
    let proxy = Recorder::start(|it| if it.starts_with("GET") { ACCEPTED } else { "504 Timeout" });
    host.run(&format!("http_proxy={}", proxy.addr), &by_name(gateway.addr), DELETE).unwrap_err();
    assert!(proxy.take().contains("DELETE") && !gateway.take().contains("DELETE"));
}

#[test]
#[ignore = "needs user namespaces"]
fn the_password_of_the_proxy_reaches_no_gateway_and_no_message() {
    let Some(host) = Host::new(GATE) else { return };
    let (gateway, proxy) = (Recorder::start(|_| ACCEPTED), Recorder::start(|_| "403 Forbidden"));
    let login = format!("ops:hunter2@{}", proxy.addr);
    host.run(&format!("http_proxy={login}"), &by_name(gateway.addr), PUSH).unwrap();
    assert!(!gateway.take().contains("authorization"));
    for (url, why) in [(&*login, "returned 403"), ("ops:hunter2@proxy.test:99999", "not a valid")] {
        let err = host.run(&format!("http_proxy={url}"), "unknown.test", "ctl ready").unwrap_err();
        assert!(err.contains(&format!("through http_proxy: {why}")), "{err}");
        assert!(err.contains("; directly: ") && !err.contains("hunter2"), "{err}");
    }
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
fn a_block_page_without_a_content_type_is_not_a_delivery() {
    let Some(host) = Host::new(GATE) else { return };
    let server = Server::start(&[]);
    let proxy = Recorder::start(|_| "200 OK");
    let variables = format!("http_proxy={}", proxy.addr);
    host.run(&variables, &by_name(server.addr()), PUSH).unwrap();
    assert!(server.get("/metrics").contains("\nruns_total"));
    let err = host.run(&variables, &by_name(free_port()), DELETE).unwrap_err();
    assert!(err.contains("through http_proxy: returned 200"), "{err}");
}

#[test]
#[ignore = "needs user namespaces"]
fn other_spellings_of_an_exempt_host_are_not_proxied() {
    let Some(host) = Host::new(GATE) else { return };
    let (gateway, proxy) = (Recorder::start(|_| ACCEPTED), Recorder::start(|_| ACCEPTED));
    let variables = format!("no_proxy=gate.test. http_proxy={}", proxy.addr);
    for name in ["gate.test", "127.1"] {
        host.run(&variables, &format!("http://{name}:{}", gateway.addr.port()), PUSH).unwrap();
        assert_eq!(proxy.take(), "", "{name}");
    }
}
