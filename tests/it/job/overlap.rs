//! The order of results when one run still retries its push while the next one ends.

use std::net::{TcpListener, TcpStream};
use std::process::Stdio;

use super::{Running, finish, script, tool, url, value};
use crate::harness::process::Server;
use crate::support::proxy::relay;

const CODE: &str = "batch_job_exit_code";
const LAST_SUCCESS: &str = "batch_job_last_success_timestamp_seconds";
const SECOND: i64 = 1_000_000_000;

/// Forwards all further connections to the server.
fn forward(listener: TcpListener, server: &Server) {
    let address = server.addr();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            relay(&client, &TcpStream::connect(address).unwrap(), |_| true, |_| true);
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_retried_success_keeps_the_failure_of_a_newer_run_even_after_a_restart() {
    for flags in [&[][..], &["--add.jobs=j"]] {
        let dir = tempfile::tempdir().unwrap();
        let server = Server::start_in(dir.path(), flags);
        let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = proxy.local_addr().unwrap().to_string();
        let text = "echo rows 5 > $QUORUMGATE_METRICS_FILE";
        let older =
            Running::start(&mut script(&endpoint, "--job j --timeout 1h", text), Stdio::null());
        let attempt = proxy.accept().unwrap();
        // The runs must end further apart than a request takes.
        finish(&mut script(&url(&server), "--job j", "sleep 3; exit 3"), "").assert(3, "");
        drop(attempt);
        forward(proxy, &server);
        older.finish().assert(0, "");
        let check = |server: Server| {
            server.until_ready();
            let values = ["batch_job_success", CODE, "rows"].map(|it| value(&server, it, "j"));
            assert_eq!(values, [0.0, 3.0, 5.0].map(Some), "{flags:?}");
            assert!(value(&server, LAST_SUCCESS, "j").is_some());
        };
        check(server);
        check(Server::start_in(dir.path(), flags));
    }
}

/// Pushes a result that is `age` seconds old, with a clock that is `skew` seconds ahead. Returns
/// whether the group then has its exit code.
fn is_stored(server: &Server, code: u8, age: i64, skew: i64) -> bool {
    let sent = super::now_nanos() + skew * SECOND;
    let ended = sent - age * SECOND;
    let (method, result) = match code {
        0 => ("put", format!("batch_job_success 1\n{LAST_SUCCESS} {}", ended / SECOND)),
        _ => ("post", "batch_job_success 0".to_owned()),
    };
    let words = format!("push --job j --method {method} -H X-Quorumgate-Run:{ended}-{sent}");
    finish(&mut tool(&url(server), &words), &format!("{result}\n{CODE} {code}\n")).assert(0, "");
    value(server, CODE, "j") == Some(code.into())
}

#[test]
fn results_are_ordered_by_their_age_whatever_the_clock_shows() {
    for skew in [-7200, -20, 7200] {
        let server = Server::start(&[]);
        assert!(is_stored(&server, 1, 600, 0));
        assert!(!is_stored(&server, 0, 900, skew));
        assert!(is_stored(&server, 0, 300, skew));
        assert!(is_stored(&server, 2, 0, 0));
        assert!(is_stored(&server, 0, 0, skew));
        assert!(is_stored(&server, 3, 0, skew));
        // An old failure is stored too, but does not let an old success follow.
        assert!(is_stored(&server, 4, 900, skew));
        assert!(!is_stored(&server, 0, 600, skew));
    }
}

#[test]
fn a_gateway_that_cannot_order_results_stores_each_one() {
    let Some(server) = Server::start_pushgateway(&[]) else { return };
    assert!(is_stored(&server, 1, 0, 0));
    assert!(is_stored(&server, 0, 600, 0));
}
