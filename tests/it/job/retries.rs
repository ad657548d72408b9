//! Retries, and failover between endpoints.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Stdio;
use std::time::{Duration, Instant};

use super::{Running, down, finish, script, tool, url, value};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::support::process::read_log;
use crate::support::wait_for_text;

#[test]
fn the_result_arrives_although_the_leader_is_killed() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    let leader = cluster.leader();
    let mut names = THREE.to_vec();
    names.sort_by_key(|name| *name != leader);
    let urls: Vec<_> = names.iter().map(|name| url(cluster.server(name))).collect();
    let mut command = script(&urls.join(","), "--job j --timeout 50s", "echo ready; read line");
    let mut running = Running::start(&mut command, Stdio::piped());
    running.until_output("ready");
    cluster.kill(leader);
    running.write("\n");
    running.finish().assert(0, "");
    assert_eq!(value(cluster.server(names[1]), "batch_job_success", "j"), Some(1.0));
}

#[test]
#[ignore = "slow"]
fn a_hanging_endpoint_does_not_use_up_the_deadline() {
    let server = Server::start(&[]);
    let hanging = TcpListener::bind("127.0.0.1:0").unwrap();
    let urls = format!("{},{},{}", hanging.local_addr().unwrap(), down(), url(&server));
    // Less than the timeout of one attempt.
    finish(&mut tool(&urls, "push --job j --timeout 11s"), "m 1\n").assert(0, "");
    assert_eq!(value(&server, "m", "j"), Some(1.0));
}

/// Gives the next push a response, as a failing proxy would. Returns the push's idempotency key.
fn respond(listener: &TcpListener, response: &str) -> String {
    let (mut stream, _) = eventually(WAIT_TIMEOUT, "an attempt", || listener.accept().ok());
    stream.set_nonblocking(false).unwrap();
    let lines = BufReader::new(&stream).lines().map(Result::unwrap);
    let head: Vec<_> = lines.take_while(|line| line != "m 1").collect();
    if !response.is_empty() {
        let (head, body) = response.split_once("\r\n\r\n").unwrap_or((response, ""));
        write!(stream, "HTTP/1.1 {head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
    }
    head.iter().find_map(|line| line.strip_prefix("idempotency-key: ")).unwrap().to_owned()
}

#[test]
#[ignore = "slow"]
fn retries_share_one_key_and_stop_at_a_final_status() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "m 1\n").unwrap();
    let start = || {
        let mut push =
            tool(&listener.local_addr().unwrap().to_string(), "push --job j --timeout 1h");
        Running::start(push.arg(file.path()), Stdio::null())
    };

    let running = start();
    let key = respond(&listener, "502 Bad Gateway");
    assert_eq!(respond(&listener, ""), key);
    let before = Instant::now();
    assert_eq!(respond(&listener, "429 Too Many Requests\r\nRetry-After: 2"), key);
    assert_eq!(respond(&listener, "200 OK"), key);
    assert!(before.elapsed() >= Duration::from_secs(2));
    running.finish().assert(0, "");

    let page = |status| {
        format!(
            "{status}\r\nContent-Type: text/html\r\n\r\n<html>\n<title>Sign in</title>\n</html>"
        )
    };
    for (response, error) in [
        (page("200 OK").as_str(), "a web page instead of accepting the push: Sign in;"),
        (page("403 Forbidden").as_str(), "returned 403: Sign in"),
        ("400 Bad Request", "returned 400"),
        ("308 Permanent Redirect\r\nLocation: /elsewhere", "redirects to /elsewhere"),
        ("503 Service Unavailable\r\nRetry-After: 7200", "Retry-After is longer"),
    ] {
        let running = start();
        assert_ne!(respond(&listener, response), key);
        running.finish().assert(1, error);
    }
}

#[test]
fn an_addition_is_not_retried_beyond_the_shortest_window() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let mut push = tool(&address, "push --job j --add --timeout 1h");
    let mut running = Running::start(&mut push, Stdio::piped());
    running.write("m 1\n");
    drop(running.process.0.stdin.take());
    respond(&listener, "503 Service Unavailable\r\nRetry-After: 16");
    running.finish().assert(1, "may count them twice (--add retries for at most 15s)");
}

#[test]
fn a_rejection_after_an_unknown_outcome_is_not_reported_as_final() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let rejected = |status| format!("{status} No\r\nX-Quorumgate-Error: code; applied=no");
    for (first, is_unknown) in [("", true), ("502 Bad Gateway", true), (&rejected(503), false)] {
        let mut running = Running::start(&mut tool(&address, "push --job j --add"), Stdio::piped());
        running.write("m 1\n");
        running.process.0.stdin = None;
        respond(&listener, first);
        respond(&listener, &rejected(507));
        let finished = running.finish();
        finished.assert(1, "507");
        assert_eq!(finished.err.contains("may have stored it"), is_unknown, "{finished:?}");
    }
}

#[test]
#[ignore = "slow"]
fn a_gateway_that_returns_just_before_the_timeout_gets_the_metrics() {
    let endpoint = down();
    let text = "echo m 1 > $QUORUMGATE_METRICS_FILE; echo ready";
    let running =
        Running::start(&mut script(&endpoint, "--job j --timeout 12s", text), Stdio::null());
    running.until_output("ready");
    // The outage lasts into the last quarter of the timeout.
    std::thread::sleep(Duration::from_millis(9200));
    let listener = TcpListener::bind(endpoint.trim_start_matches("http://")).unwrap();
    listener.set_nonblocking(true).unwrap();
    respond(&listener, "200 OK");
    running.finish().assert(0, "");
}

#[test]
fn a_stopped_run_warns_while_its_push_is_pending() {
    let hanging = TcpListener::bind("127.0.0.1:0").unwrap();
    for endpoint in [down(), hanging.local_addr().unwrap().to_string()] {
        // Without the signal, this timeout is too short for the warning.
        let mut run = script(&endpoint, "--job j --timeout 14s", "kill $PPID; exec sleep 60");
        let running = Running::start(&mut run, Stdio::null());
        wait_for_text("still trying", || read_log(&running.err));
        assert!(!read_log(&running.err).contains("cannot push"));
    }
}

#[test]
#[ignore = "slow"]
fn long_retries_cause_a_warning_that_names_the_endpoint() {
    let endpoint = down();
    let mut push = tool(&endpoint, "push --job j --allow-empty --timeout 1h");
    let running = Running::start(&mut push, Stdio::null());
    wait_for_text(&format!("still trying: {endpoint}"), || read_log(&running.err));
}

#[test]
fn an_addition_that_no_attempt_has_applied_is_reported_as_not_added() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let mut running = Running::start(&mut tool(&address, "push --job j --add"), Stdio::piped());
    running.write("m 1\n");
    running.process.0.stdin = None;
    respond(&listener, "503 No\r\nRetry-After: 16\r\nX-Quorumgate-Error: code; applied=no");
    running.finish().assert(1, "not added");
    finish(&mut tool(&down(), "push --job j --add --timeout 1s"), "m 1\n").assert(1, "not added");
}

/// A cluster of 0.5.0 can still write an older log format.
#[test]
fn an_unfinished_upgrade_drops_a_schedule_but_rejects_an_addition() {
    const PENDING: &str = "409 Conflict\r\nX-Quorumgate-Error: upgrade_pending; applied=no";
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "m 1\n").unwrap();
    for (flag, responses, code) in
        [("--ttl 1h", &[PENDING, "200 OK"][..], 0), ("--add", &[PENDING], 1)]
    {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let endpoint = listener.local_addr().unwrap().to_string();
        let mut push = tool(&endpoint, &format!("push --job j {flag}"));
        let running = Running::start(push.arg(file.path()), Stdio::null());
        for response in responses {
            respond(&listener, response);
        }
        running.finish().assert(code, "upgrade is not finished");
    }
}
