//! Requests that need far more memory than they store.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use super::*;
use crate::harness::body::gzip;
use crate::harness::http;

#[test]
#[ignore = "slow"]
fn a_push_that_can_never_fit_gets_413() {
    let server = Server::start(&[PROMISED]);
    let names =
        |count| (0..count).map(|n| format!("order_{n:08x}_amount {n}\n")).collect::<String>();
    within(128, &[&server], || {
        for body in [
            names(130_000).into(),
            names(500_000).into(),
            vec![b'\n'; 60 << 20],
            gzip(&vec![b'\n'; 1 << 20]).repeat(200),
        ] {
            assert_rejected(&http::send(server.addr(), "PUT", "/metrics/job/orders", &body), 413);
        }
        assert_eq!(server.send("PUT", "/metrics/job/orders", &names(50_000)).ok_text(), "");
    });
}

#[test]
#[ignore = "slow"]
fn a_full_replica_serves_all_reads_at_once() {
    let server = Server::start(&[PROMISED, "--web.enable-admin-api"]);
    let runs = fill(&server);
    let protobuf = "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited";
    let read = |target: &str, accept: &str, version: &str| {
        let request = format!("GET {target} HTTP/{version}\r\nHost: a\r\nAccept: {accept}\r\n\r\n");
        let response = http::exchange(server.addr(), request.as_bytes()).unwrap();
        assert_eq!(response.status, 200, "{target}: {}", response.text());
        assert_eq!(response.header("Content-Length").is_some(), version == "1.0", "{target}");
        assert!(target.contains("snapshot") || response.body.len() > runs * 200_000, "{target}");
    };
    within(128, &[&server], || {
        std::thread::scope(|scope| {
            for (target, accept, version) in [
                ("/metrics", "*/*", "1.1"),
                ("/metrics", "*/*", "1.0"),
                ("/metrics", protobuf, "1.1"),
                ("/metrics?match[]=job='runaway'", "*/*", "1.1"),
                ("/api/v1/metrics", "*/*", "1.1"),
                ("/api/v1/admin/snapshot", "*/*", "1.1"),
            ] {
                scope.spawn(move || read(target, accept, version));
            }
        });
    });
}

#[test]
#[ignore = "slow"]
fn a_stalled_reader_cannot_keep_a_second_state() {
    let server = Server::start(&[PROMISED]);
    let runs = fill(&server);
    let mut reader = TcpStream::connect(server.addr()).unwrap();
    reader.write_all(&http::request("GET", "/api/v1/metrics", &[], b"")).unwrap();
    assert_eq!(http::read_head(&mut reader).unwrap().status, 200);
    within(128, &[&server], || {
        for run in 0..runs {
            server
                .send("PUT", &format!("/metrics/job/runaway/run/{run}"), &body(runs + run))
                .ok_text();
        }
    });
    server.wait_for_log("closed a slow connection");
}

#[test]
#[ignore = "slow"]
fn a_long_scrape_delays_the_large_job_that_would_fill_the_memory_meanwhile() {
    scrape_slowly_beside(|run| format!("runaway/run/{run}"));
}

fn unrelated_job(run: usize) -> String {
    let letter = |digit: u8| char::from(digit - b'0' + b'a');
    format!("{}_bell", run.to_string().bytes().map(letter).collect::<String>())
}

#[test]
#[ignore = "slow"]
fn a_long_scrape_delays_many_medium_jobs_like_a_large_one() {
    scrape_slowly_beside(unrelated_job);
}

/// Starts a scrape, and returns a function that reads it with these pauses between blocks of 1 MiB.
fn slow_scrape(server: &Server, pause: Duration) -> impl FnOnce(&dyn Fn()) + use<> {
    let mut reader = TcpStream::connect(server.addr()).unwrap();
    reader.write_all(&http::request("GET", "/metrics", &[("Connection", "close")], b"")).unwrap();
    assert_eq!(http::read_head(&mut reader).unwrap().status, 200);
    move |between| {
        let (mut block, mut last) = (Vec::new(), Vec::new());
        while (&mut reader).take(1 << 20).read_to_end(&mut block).unwrap() > 0 {
            last = std::mem::take(&mut block);
            between();
            std::thread::park_timeout(pause);
        }
        assert!(last.ends_with(b"0\r\n\r\n"), "the scrape was cut off");
    }
}

fn scrape_slowly_beside(group: fn(usize) -> String) {
    let server = Server::start(&[PROMISED]);
    server.send("PUT", "/metrics/job/small", "").ok_text();
    let runs = fill_under(&server, group);
    // At about 10 MB/s, the scrape takes 9 s.
    let scrape = slow_scrape(&server, Duration::from_millis(100));
    let repeat = || {
        let path = |run| format!("/metrics/job/{}", group(run));
        (0..runs).map(|run| server.send("PUT", &path(run), &body(runs + run)).status).collect()
    };
    within(128, &[&server], || {
        std::thread::scope(|scope| {
            let repeated = scope.spawn(repeat);
            scrape(&|| drop(server.send("PUT", "/metrics/job/small", "").ok_text()));
            let statuses: Vec<_> = repeated.join().unwrap();
            assert!(statuses.iter().all(|it| [200, 503].contains(it)), "{statuses:?}");
            assert_eq!(statuses.last(), Some(&200));
        });
    });
}

#[test]
#[ignore = "slow"]
fn a_long_scrape_outlasts_thousands_of_tiny_jobs() {
    const CLIENTS: usize = 8;
    let server = Server::start(&[PROMISED]);
    // Each client continues until the first 507, which also ends the jobs that exist.
    let push_all = |round: usize| {
        let push = |run: usize| {
            let body = format!("work{{id=\"{}\"}} 1\n", format!("{round}{run:09}").repeat(600));
            server.send("PUT", &format!("/metrics/job/{}", unrelated_job(run)), &body).status
        };
        std::thread::scope(|scope| {
            for first in 0..CLIENTS {
                let statuses = (first..).step_by(CLIENTS).map(push);
                scope.spawn(|| {
                    let mut statuses = statuses.take_while(|it| *it != 507);
                    assert_eq!(statuses.find(|it| ![200, 503].contains(it)), None);
                });
            }
        });
    };
    push_all(0);
    // At about 3 MB/s, the scrape takes longer than a response may make the log wait.
    let scrape = slow_scrape(&server, Duration::from_millis(330));
    within(128, &[&server], || {
        std::thread::scope(|scope| {
            scope.spawn(|| push_all(1));
            scrape(&|| ());
        });
    });
}

#[test]
#[ignore = "slow"]
fn unfinished_requests_hold_up_no_other_client() {
    let server = Server::start(&[PROMISED]);
    let filler = "x".repeat(900_000);
    within(128, &[&server], || {
        for start in ["X-Long: ", "Content-Length: 1000000\r\n\r\n"] {
            let open = |_| {
                let mut stream = TcpStream::connect(server.addr()).unwrap();
                stream.set_nonblocking(true).unwrap();
                // The server may close the connection, or stop reading.
                drop(stream.write_all(
                    format!("PUT /metrics/job/a HTTP/1.1\r\n{start}{filler}").as_bytes(),
                ));
                stream
            };
            let _streams: Vec<_> = (0..300).map(open).collect();
            server.send("PUT", "/metrics/job/small", "m 1\n").ok_text();
            assert!(server.get("/metrics").contains("small"));
        }
    });
}

#[test]
#[ignore = "slow"]
fn deleted_groups_with_long_keys_are_forgotten() {
    let server = Server::start(&[PROMISED]);
    within(128, &[&server], || {
        for n in 0..1000 {
            server.send("PUT", &format!("/metrics/job/j/n/{n:060000}"), "").ok_text();
            if n % 50 == 0 {
                server.send("DELETE", "/api/v1/groups?match[]=job='j'", "").ok_text();
            }
        }
    });
}

#[test]
#[ignore = "slow"]
fn rejected_pushes_keep_their_reasons_but_not_in_memory() {
    let server = Server::start(&["--limits.memory=32MiB"]);
    server.send("PUT", "/metrics/job/a", "# TYPE m gauge\nm 1\n").ok_text();
    for n in 0..2000 {
        let response = server.send(
            "PUT",
            "/metrics/job/b",
            &format!("# TYPE m counter\nm{{n=\"{n:0300}\"}} 1\n"),
        );
        assert!(
            response.status == 400 && response.text().contains("is not a"),
            "{}",
            response.text()
        );
    }
    assert!(server.get("/").contains("invalid; the log has the reason"));
}

#[test]
#[ignore = "slow"]
fn idle_connections_do_not_block_an_update() {
    let server = Server::start(&[PROMISED]);
    let medium: String = (0..30_000).map(|n| format!("m{{n=\"{n}\"}} 1\n")).collect();
    server.send("PUT", "/metrics/job/medium", &medium).ok_text();
    fill(&server);
    let open = |_| {
        let mut stream = TcpStream::connect(server.addr()).unwrap();
        stream.write_all(b"GET /-/healthy HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
        http::read_response(&mut stream, false).unwrap().ok_text();
        stream
    };
    let _idle: Vec<_> = (0..500).map(open).collect();
    server.send("PUT", "/metrics/job/medium", &medium).ok_text();
}

#[test]
fn a_push_that_removes_its_own_conflict_cannot_grow_a_full_store() {
    let server = Server::start(&[SMALL]);
    server.send("PUT", "/metrics/job/old", "push_overdue 0\n").ok_text();
    let body = body(fill(&server));
    let expect = [("X-Pushgateway-Expect-Every", "1h")];
    let request = http::request("PUT", "/metrics/job/runaway", &expect, body.as_bytes());
    assert_rejected(&http::exchange(server.addr(), &request).unwrap(), 507);
}

#[test]
fn busy_connections_take_turns_with_new_ones() {
    let server = Server::start(&["--limits.memory=16MiB"]);
    let is_closed = |stream: &mut TcpStream| {
        stream.write_all(b"GET /-/healthy HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
        http::read_response(stream, false).unwrap().header("Connection") == Some("close")
    };
    let connect = || TcpStream::connect(server.addr()).unwrap();
    let (mut busy, mut others) = (connect(), Vec::new());
    while !is_closed(&mut busy) {
        assert!(others.len() < 800, "the busy connection kept its memory");
        let mut other = connect();
        other.write_all(b"GET /-/healthy HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
        others.push(other);
    }
}

#[test]
#[ignore = "slow"]
fn a_single_replica_takes_the_largest_push_of_0_4_0() {
    let server = Server::start(&[PROMISED, "--limits.request-timeout=1m"]);
    let body: String = (0..9000).map(|n| format!("m{{id=\"{n:01000}\"}} 1\n")).collect();
    within(128, &[&server], || {
        [(); 2].map(|()| server.send("PUT", "/metrics/job/a", &body).ok_text())
    });
}

#[test]
#[ignore = "slow"]
fn expiry_empties_a_full_store() {
    let server = Server::start(&[PROMISED, "--ttl.default=60s"]);
    within(128, &[&server], || {
        let runs = fill(&server);
        let is_empty = || !server.get("/api/v1/groups").contains("runaway");
        crate::support::wait_for(Duration::from_secs(90), "the expiry", || {
            is_empty().then_some(())
        });
        for run in runs..runs + runs * 3 / 4 {
            push_run(&server, run).ok_text();
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_ttl_counts_as_growth_even_if_its_push_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_in(dir.path(), &["--limits.memory=0"]);
    for run in 0..100 {
        push_run(&server, run).ok_text();
    }
    drop(server);
    let server = Server::start_in(dir.path(), &["--limits.memory=32MiB", "--ttl.default=1h"]);
    assert_rejected(&push_run(&server, 7), 507);
    let group = server.get("/api/v1/groups?match[]=run='7'");
    assert!(
        group.contains(r#""last_push_successful":false"#) && !group.contains(r#""expires_at":""#),
        "{group}"
    );
}

#[test]
#[ignore = "slow"]
fn an_overfull_store_takes_a_stored_push_again() {
    let dir = tempfile::tempdir().unwrap();
    let medium: String = (0..40_000).map(|n| format!("m{{n=\"{n}\"}} 1\n")).collect();
    let server = Server::start_in(dir.path(), &["--limits.memory=0"]);
    server.send("PUT", "/metrics/job/medium", &medium).ok_text();
    // The last 50 stand in for a full deduplication window, which takes 65,536 pushes.
    for run in 0..450 {
        push_run(&server, run).ok_text();
    }
    drop(server);
    let server = Server::start_in(dir.path(), &[PROMISED]);
    within(128, &[&server], || server.send("PUT", "/metrics/job/medium", &medium).ok_text());
}

#[test]
#[ignore = "slow"]
fn stalled_readers_cannot_keep_the_indexes_that_deletions_copy() {
    let server = Server::start(&[PROMISED]);
    // Each name has five groups, and each deletion removes one of them.
    let push = |run: usize| {
        let body: String = (0..500).map(|n| format!("work_{}_{n} 1\n", run / 5)).collect();
        server.send("PUT", &format!("/metrics/job/j{}/run/{run}", run % 5), &body)
    };
    assert_rejected(&(0..2000).map(push).find(|it| it.status != 200).unwrap(), 507);
    within(128, &[&server], || {
        let mut readers = Vec::new();
        for job in 0..4 {
            let mut reader = TcpStream::connect(server.addr()).unwrap();
            reader.write_all(&http::request("GET", "/api/v1/metrics", &[], b"")).unwrap();
            assert_eq!(http::read_head(&mut reader).unwrap().status, 200);
            readers.push(reader);
            let deleted =
                server.send("DELETE", &format!("/api/v1/groups?match[]=job='j{job}'"), "");
            assert!(deleted.status < 300, "{}", deleted.text());
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_deletion_does_not_wait_for_a_scrape_to_end() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_in(dir.path(), &["--limits.memory=0"]);
    for run in 0..500 {
        push_run(&server, run).ok_text();
    }
    drop(server);
    let server = Server::start_in(dir.path(), &[PROMISED]);
    let mut reader = TcpStream::connect(server.addr()).unwrap();
    reader.write_all(&http::request("GET", "/metrics", &[], b"")).unwrap();
    assert_eq!(http::read_head(&mut reader).unwrap().status, 200);
    std::thread::scope(|scope| {
        let deletion =
            scope.spawn(|| server.send("DELETE", "/api/v1/groups?match[]=run=~'.*0'", ""));
        // At 5 MB/s, the scrape outlasts the request timeout, but is too fast to be disconnected.
        let mut block = vec![0; 500_000];
        while !deletion.is_finished() && reader.read_exact(&mut block).is_ok() {
            std::thread::park_timeout(Duration::from_millis(100));
        }
        deletion.join().unwrap().ok_text();
    });
}

#[test]
#[ignore = "slow"]
fn a_refill_counts_the_memory_that_scattered_deletions_did_not_return() {
    let server = Server::start(&["--limits.memory=256MiB"]);
    std::thread::scope(|scope| {
        for client in 0..16 {
            let server = &server;
            scope.spawn(move || {
                for run in (client..31_000).step_by(16) {
                    let path = format!("/metrics/job/old/run/{run}");
                    let body = [1, 2, 3].map(|n| format!("m{{id=\"{n}{run:0999}\"}} 1\n"));
                    server.send("PUT", &path, &body.concat()).ok_text();
                }
            });
        }
    });
    let push = |run: usize| {
        let body: String = (0..500).map(|n| format!("w_{n}_{} 1\n", run / 3)).collect();
        server.send("PUT", &format!("/metrics/job/j{}/run/{run}", run % 3), &body)
    };
    within(256, &[&server], || {
        server.send("DELETE", "/api/v1/groups?match[]=run=~'.*[1-46-9]'", "").ok_text();
        assert_rejected(&(0..5000).map(push).find(|it| it.status != 200).unwrap(), 507);
        server.send("DELETE", "/api/v1/groups?match[]=job='j0'", "").ok_text();
    });
}
