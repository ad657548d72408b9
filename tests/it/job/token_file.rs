//! `--token-file` with a token that rotates between attempts.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::process::Stdio;

use super::{Running, tool};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;

/// Receives an attempt, calls `meanwhile`, and responds. Returns the `Authorization` header.
fn respond(listener: &TcpListener, status: &str, meanwhile: impl FnOnce()) -> String {
    let (stream, _) = eventually(WAIT_TIMEOUT, "an attempt", || listener.accept().ok());
    stream.set_nonblocking(false).unwrap();
    let mut reader = BufReader::new(&stream);
    let lines = reader.by_ref().lines().map(Result::unwrap);
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name)).unwrap();
    reader.read_exact(&mut vec![0; header("content-length: ").parse().unwrap()]).unwrap();
    meanwhile();
    write!(&stream, "HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n").unwrap();
    header("authorization: ").to_owned()
}

#[test]
fn each_attempt_sends_the_last_token_that_could_be_read() {
    let rotated = ["Bearer old", "Bearer new", "Bearer new"];
    for (words, expected) in [
        ("push --job j --timeout 1h --token-file token body", rotated),
        ("run --job j --timeout 1h -- true", rotated),
        ("push --job j --timeout 1h --header Authorization:own body", ["own"; 3]),
        ("push --job j --timeout 1h --user u --password-file token body", ["Basic dTpvbGQ="; 3]),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
        write("body", "m 1\n");
        write("token", "old\n");
        let mut command = tool(&listener.local_addr().unwrap().to_string(), words);
        command.current_dir(&dir).env("QUORUMGATE_TOKEN_FILE", "token");
        let running = Running::start(&mut command, Stdio::null());
        let sent = [
            respond(&listener, "502 Bad Gateway", || write("token", "new\n")),
            respond(&listener, "502 Bad Gateway", || write("token", "")),
            respond(&listener, "200 OK", || ()),
        ];
        assert_eq!(sent, expected, "{words}");
        running.finish().assert(0, "");
    }
}
