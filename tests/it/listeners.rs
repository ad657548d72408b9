//! systemd socket activation, and the internal listener.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process::Command;

use crate::certs::Authority;
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT};
use crate::harness::{eventually, http, installed};
use crate::support::process::{Process, program, read_log};
use crate::support::wait_for_text;

const FLAG: &str = "--web.systemd-socket";
const INTERNAL: &str = "--web.internal-listen-address=127.0.0.1:0";
const BOTH: &str = "LISTEN_PID=$$ LISTEN_FDS=2";

/// A process with two sockets as descriptors 3 and 4. A shell stands in for systemd, because
/// `systemd-socket-activate` can neither keep a socket across a restart nor set invalid variables.
struct Activated(Process, std::fs::File);

impl Activated {
    fn start(dir: &Path, sockets: [&dyn AsFd; 2], variables: &str, flags: &[&str]) -> Activated {
        let [first, second] = sockets.map(|socket| socket.as_fd().try_clone_to_owned().unwrap());
        let log = tempfile::tempfile().unwrap();
        let script = format!("exec env {variables} \"$@\" 3<&0 4>&1 </dev/null >/dev/null");
        let mut shell = Command::new("sh");
        shell.args(["-c", &script, "sh"]).arg(program()).args(flags).current_dir(dir);
        shell.stdin(first).stdout(second).stderr(log.try_clone().unwrap());
        Activated(Process(shell.spawn().unwrap()), log)
    }

    fn wait_for_log(&self, part: &str) {
        wait_for_text(part, || read_log(&self.1));
    }

    fn stop(mut self) {
        assert!(crate::support::process::signal("TERM", &[self.0.pid()]));
        assert!(self.0.wait(WAIT_TIMEOUT).unwrap().success());
    }
}

fn port() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

fn over_unix(path: &Path, method: &str, target: &str, body: &str) -> String {
    let mut stream = eventually(WAIT_TIMEOUT, "the socket", || UnixStream::connect(path).ok());
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let length = body.len();
    write!(stream, "{method} {target} HTTP/1.0\r\nContent-Length: {length}\r\n\r\n{body}").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn activated_sockets_serve_and_queue_clients_across_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let ((one, first), (other, second), (_taken, third)) = (port(), port(), port());
    // This port is in use, so startup would fail if the flag were not ignored.
    let flags = [FLAG, &format!("--web.listen-address={third}")];
    let start = || Activated::start(dir.path(), [&one, &other], BOTH, &flags);
    let gate = start();
    gate.wait_for_log("Listening on systemd activated listeners instead of port listeners.");
    gate.wait_for_log(&format!("address={second}"));
    assert_eq!(http::send(first, "PUT", "/metrics/job/a", b"a 1\n").status, 200);
    assert!(http::send(second, "GET", "/metrics", b"").ok_text().contains("job=\"a\""));
    gate.stop();

    let mut waiting = TcpStream::connect(first).unwrap();
    waiting.write_all(&http::request("PUT", "/metrics/job/b", &[], b"a 2\n")).unwrap();
    let _gate = start();
    assert_eq!(http::read_response(&mut waiting, false).unwrap().status, 200);
}

#[test]
fn an_activated_unix_socket_serves_and_is_not_unlinked() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("gate.sock");
    let socket = UnixListener::bind(&path).unwrap();
    let flags = [FLAG, "--limits.connections-per-address=1"];
    let gate = Activated::start(dir.path(), [&socket, &port().0], BOTH, &flags);
    gate.wait_for_log(&format!("address={}", path.display()));
    let _unix_client = UnixStream::connect(&path).unwrap();
    assert!(over_unix(&path, "PUT", "/metrics/job/a", "a 1\n").contains(" 200 "));
    assert!(over_unix(&path, "PUT", "/metrics/job/a", "a 1\na 1\n").contains(" 400 "));
    gate.wait_for_log("source=unix");
    gate.stop();
    assert!(path.exists());
}

#[test]
#[ignore = "needs curl"]
fn tls_and_passwords_apply_to_activated_sockets_but_not_the_internal_listener() {
    if !installed("curl") {
        return;
    }
    let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::new("ca"));
    let identity = authority.issue(&["127.0.0.1"]);
    let web = serde_json::json!({
        "tls_server_config": {"cert": identity.cert, "key": identity.key},
        "basic_auth_users": {"ci": bcrypt::hash("right", 4).unwrap()},
    });
    std::fs::write(dir.path().join("web.yml"), web.to_string()).unwrap();
    std::fs::write(dir.path().join("ca.crt"), authority.pem()).unwrap();
    let (unix, (tcp, address)) = (UnixListener::bind(dir.path().join("s")).unwrap(), port());
    let flags = [FLAG, "--web.config.file=web.yml", INTERNAL];
    let gate = Activated::start(dir.path(), [&unix, &tcp], BOTH, &flags);
    assert_eq!(
        http::send(internal_address(|| read_log(&gate.1)), "GET", "/-/metrics", b"").status,
        200
    );
    for transport in [&[][..], &["--unix-socket", "s"]] {
        for (user, status) in [("ci:right", "200"), ("ci:wrong", "401")] {
            let mut curl = Command::new("curl");
            curl.args([
                "-sm30",
                "-w%{http_code}",
                "--noproxy",
                "*",
                "--cacert",
                "ca.crt",
                "-u",
                user,
            ]);
            curl.args(transport).arg(format!("https://{address}/-/healthy")).current_dir(&dir);
            assert!(
                curl.output().unwrap().stdout.ends_with(status.as_bytes()),
                "{transport:?} {user}"
            );
        }
    }
}

#[test]
#[ignore = "needs systemd-socket-activate"]
fn activation_works_with_systemd_socket_activate() {
    if !installed("systemd-socket-activate") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("gate.sock");
    let mut command = Command::new("systemd-socket-activate");
    command.args(["--fdname=any", "--listen"]).arg(&path).arg(program()).arg(FLAG);
    command.current_dir(dir.path());
    let _gate = LoggedProcess::start(command);
    assert!(over_unix(&path, "PUT", "/metrics/job/a", "a 1\n").contains(" 200 "));
}

#[test]
fn foreign_or_unusable_sockets_fail_startup() {
    let dir = tempfile::tempdir().unwrap();
    let (good, address) = port();
    let datagrams = UdpSocket::bind("127.0.0.1:0").unwrap();
    let connection = TcpStream::connect(address).unwrap();
    let none = "no socket activation file descriptors found";
    let cases: [(&dyn AsFd, &str, &str); 7] = [
        (&good, "", none),
        (&good, "LISTEN_FDS=2", none),
        (&good, "LISTEN_PID=1 LISTEN_FDS=2", none),
        (&good, "LISTEN_PID=$$ LISTEN_FDS=0", none),
        (&good, "LISTEN_PID=$$ LISTEN_FDS=9", "cannot serve on descriptor 5"),
        (&datagrams, BOTH, "descriptor 4: it is neither a TCP socket nor a Unix stream socket"),
        (&connection, BOTH, "descriptor 4: it is not a listening socket"),
    ];
    for (second, variables, text) in cases {
        let mut gate = Activated::start(dir.path(), [&good, second], variables, &[FLAG]);
        assert_eq!(gate.0.wait(WAIT_TIMEOUT).unwrap().code(), Some(1), "{variables}");
        gate.wait_for_log(text);
    }
}

#[test]
fn without_the_flag_activated_sockets_are_ignored() {
    let dir = tempfile::tempdir().unwrap();
    let (socket, address) = port();
    let flags = ["--web.listen-address=127.0.0.2:0"];
    let gate = Activated::start(dir.path(), [&socket, &socket], BOTH, &flags);
    drop(socket);
    gate.wait_for_log("address=127.0.0.2:");
    assert!(!read_log(&gate.1).contains(&address.to_string()));
    TcpStream::connect(address).expect("the socket is still open");
}

/// Waits until the log has the address of the internal listener.
fn internal_address(log: impl Fn() -> String) -> SocketAddr {
    eventually(WAIT_TIMEOUT, "the internal listener", || {
        let text = log();
        let line = text.split_once("listening for probes")?.1.split_once('\n')?.0;
        line.split_once("address=")?.1.parse().ok()
    })
}

fn with_internal(flags: &[&str]) -> (Server, SocketAddr) {
    let gate = Server::start(&[&[INTERNAL], flags].concat());
    let address = internal_address(|| gate.stderr());
    (gate, address)
}

#[test]
fn the_internal_listener_serves_only_probes_and_self_metrics() {
    let (gate, internal) = with_internal(&[
        "--web.route-prefix=/x",
        "--web.enable-lifecycle",
        "--web.enable-admin-api",
    ]);
    assert_eq!(gate.send("PUT", "/x/metrics/job/a", "pushed_thing 1\n").status, 200);
    for prefix in ["", "/x"] {
        for (method, path, status, text) in [
            ("GET", "/-/healthy", 200, "OK"),
            ("OPTIONS", "/-/ready", 200, "OK"),
            ("GET", "/-/ready?verbose", 200, "\nready"),
            ("GET", "/-/metrics", 200, "pushgateway_build_info"),
            ("GET", "/metrics", 404, "internal listener"),
            ("GET", "/", 404, ""),
            ("GET", "/api/v1/metrics", 404, ""),
            ("GET", "/api/v1/admin/snapshot", 404, ""),
            ("DELETE", "/metrics/job/a", 405, ""),
            ("PUT", "/-/quit", 405, ""),
        ] {
            let response = http::send(internal, method, &format!("{prefix}{path}"), b"");
            assert_eq!(response.status, status, "{method} {prefix}{path}");
            assert!(response.text().contains(text) && !response.text().contains("pushed_thing"));
        }
    }
}

#[test]
fn probes_succeed_when_all_connection_slots_are_in_use() {
    let (gate, internal) = with_internal(&["--limits.connections=2", "--limits.header-timeout=1h"]);
    let silent = |address| (0..100).map(move |_| TcpStream::connect(address).unwrap());
    let mut held: Vec<_> = silent(internal).chain(silent(gate.addr())).collect();
    assert_eq!(http::send(internal, "GET", "/-/healthy", b"").status, 200);
    held[0].set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    assert_eq!(held[0].read(&mut [0]).unwrap(), 0, "the oldest connection was evicted");
}
