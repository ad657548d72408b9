//! A name service that answers late must not keep replicas apart.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::harness::http;
use crate::harness::process::{Server, free_port, gate_command};
use crate::support::replica::{member_flags, replica_command};

/// As long as a busy name service takes: more than a call between replicas may.
const DELAY: Duration = Duration::from_millis(1500);

/// Bytes of a query's header, after which the name begins.
const HEADER: usize = 12;

/// Points to the name in the query, at byte 12; an IPv4 address for a second, of 4 bytes.
const RECORD: [u8; 12] = [0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4];

/// The answer to a query: `gate-N.test` is 127.0.0.1; of any other kind there is nothing.
fn answer(query: &[u8]) -> Vec<u8> {
    let name = query[HEADER..].iter().position(|byte| *byte == 0).unwrap();
    let end = HEADER + name + 5;
    let is_address = query[end - 4..end] == [0, 1, 0, 1];
    let mut answer = query[..end].to_vec();
    // An answer without an error, to one question, with no record besides.
    answer[2..HEADER].copy_from_slice(&[0x81, 0x80, 0, 1, 0, u8::from(is_address), 0, 0, 0, 0]);
    if is_address {
        answer.extend(RECORD);
        answer.extend(Ipv4Addr::LOCALHOST.octets());
    }
    answer
}

/// Answers each query after the delay, however many there are; where that is.
fn slow_name_service() -> Option<IpAddr> {
    let at = Ipv4Addr::new(127, 53, 0, 1);
    let socket = UdpSocket::bind((at, 53)).ok()?;
    std::thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((length, from)) = socket.recv_from(&mut query) {
            let (answer, socket) = (answer(&query[..length]), socket.try_clone().unwrap());
            std::thread::spawn(move || {
                std::thread::sleep(DELAY);
                // Whoever asked may be gone.
                drop(socket.send_to(&answer, from));
            });
        }
    });
    Some(at.into())
}

/// A replica that looks names up as that file says.
fn replica(folder: &Path, resolver: &Path, name: &str, flags: &[String]) -> Server {
    let data = folder.join(name);
    std::fs::create_dir_all(&data).unwrap();
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", "mount --bind \"$0\" /etc/resolv.conf && exec \"$@\""]);
    command.arg(resolver).arg(gate_command().get_program());
    let mut command = replica_command(command, "127.0.0.1:0", &data.join("data"));
    command.args(flags).current_dir(data);
    Server::run(command)
}

#[test]
#[ignore = "needs root"]
fn a_slow_name_service_does_not_keep_replicas_apart() {
    let service = slow_name_service().expect("port 53 of an address of its own");
    let folder = tempfile::tempdir().unwrap();
    let resolver = folder.path().join("resolv.conf");
    std::fs::write(&resolver, format!("nameserver {service}\n")).unwrap();
    let names = ["gate-0", "gate-1", "gate-2"];
    let addresses = names.map(|name| format!("{name}.test:{}", free_port().port()));
    let start = |n: usize| {
        let listen = format!(":{}", addresses[n].split_once(':').unwrap().1);
        let flags = member_flags(names[n], listen, &addresses[n], &addresses, names.len());
        replica(folder.path(), &resolver, names[n], &flags)
    };

    let mut servers: Vec<Server> = (0..names.len()).map(start).collect();
    servers.iter().for_each(Server::until_ready);
    let push = http::send(servers[1].addr(), "PUT", "/metrics/job/j", b"a 1\n");
    assert_eq!(push.status, 200, "{}", push.text());

    for (n, server) in servers.iter_mut().enumerate() {
        server.kill();
        *server = start(n);
        server.until_ready();
        let scrape = server.send("GET", "/metrics", "").text();
        assert!(scrape.contains("a{instance=\"\",job=\"j\"} 1\n"), "{scrape}");
    }
}
