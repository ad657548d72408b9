//! The smallest voter decides what a cluster stores.

use std::io::Write as _;
use std::net::TcpStream;

use super::*;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{WAIT_TIMEOUT, quorumgate_command};
use crate::harness::{eventually, http};

const DELETE: &str = "/api/v1/groups?match[]=job='runaway'";

#[test]
#[ignore = "slow"]
fn a_runaway_job_is_rejected_and_other_jobs_continue() {
    let mut cluster = Cluster::start_all(THREE, &[PROMISED]);
    cluster.push("g1", "job/billing", "rows 1\n");
    let servers: Vec<_> = THREE.iter().map(|name| cluster.server(name)).collect();
    let runs = within(128, &servers, || fill(servers[0]));
    assert!(runs > 300, "{runs}");
    cluster.push("g2", "job/billing", "rows 2\n");
    cluster.push("g3", "job/payroll", "rows 1\n");
    // Other labels of the same size are no growth, but one more metric is.
    cluster.push("g2", "job/runaway/run/0", &body(5000));
    let more = body(1).replace("work", "more") + &body(1).replace("work", "most");
    assert_rejected(&cluster.send("g3", "POST", "/metrics/job/runaway/run/1", &more), 507);
    let group = servers[0].get("/api/v1/groups?match[]=run='1'");
    assert!(group.contains(r#""last_push_successful":false"#), "{group}");

    let [used, capacity] = ["used", "capacity"]
        .map(|it| servers[0].metric(&format!("quorumgate_memory_{it}_bytes")).unwrap());
    assert!((0.9..1.0).contains(&(used / capacity)), "{used} of {capacity}");
    let status = quorumgate_command()
        .args(["ctl", "status", "--endpoint", &cluster.web_address("g1")])
        .output()
        .unwrap();
    for text in [String::from_utf8(status.stdout).unwrap(), servers[0].get("/")] {
        assert!(text.contains("% full") && text.contains("pushes that add data get 507"), "{text}");
    }

    for (name, loses_disk) in [("g2", false), ("g3", true)] {
        cluster.kill(name);
        if loses_disk {
            cluster.wipe_disk(name);
        }
        cluster.start(name);
        within(128, &[cluster.server(name)], || {
            cluster.until_ready(&[name]);
            assert_eq!(cluster.scrape(name).matches("\nwork{").count(), 4 * runs);
        });
    }
    cluster.send("g1", "DELETE", DELETE, "").ok_text();
    eventually(WAIT_TIMEOUT, "the condition to end", || {
        cluster.status("g1")["troubles"].is_null().then_some(())
    });
    assert_eq!(push_run(cluster.server("g1"), 0).status, 200);
}

#[test]
#[ignore = "slow"]
fn the_smallest_voter_decides_even_while_it_is_down() {
    let mut cluster = Cluster::start_all(THREE, &["--cluster.shutdown-delay=0s"]);
    cluster.kill("g3");
    cluster.start_with("g3", &[SMALL]);
    for name in ["g1", "g2"] {
        eventually(WAIT_TIMEOUT, "the limit to be saved", || {
            let notes = std::fs::read(cluster.data_dir(name).join("NOTES")).ok()?;
            notes.windows(8).find(|it| *it == (64_u64 << 20).to_le_bytes()).map(drop)
        });
    }
    for name in THREE {
        cluster.kill(name);
    }
    cluster.start("g1");
    cluster.start("g2");
    cluster.until_ready(&["g1", "g2"]);
    assert!(fill(cluster.server("g1")) < 190);
    let large: String = (0..70_000).map(|n| format!("m{n} 1\n")).collect();
    assert_rejected(&cluster.send("g2", "PUT", "/metrics/job/large", &large), 413);
    cluster.start_with("g3", &[SMALL]);
    cluster.until_ready(&["g3"]);
    cluster.assert_converged(THREE);
}

#[test]
#[ignore = "slow"]
fn a_learner_that_is_too_small_is_not_promoted() {
    let mut cluster =
        Cluster::start_all(THREE, &["--web.enable-admin-api", "--limits.request-timeout=4s"]);
    for run in 0..80 {
        assert_eq!(push_run(cluster.server("g1"), run).status, 200);
    }
    let all = ["g1", "g2", "g3", "g4"];
    cluster.keep_members("g1", &all);
    cluster.start_with("g4", &["--limits.memory=32MiB"]);
    eventually(WAIT_TIMEOUT, "the reason", || {
        cluster.status("g1").to_string().contains("32 MiB (--limits.memory)").then_some(())
    });
    let promotion = cluster.send("g1", "PUT", "/api/v1/admin/member/promote?member=g4", "");
    assert!(promotion.text().contains("need more memory"), "{}", promotion.text());
    assert_eq!(cluster.members("g1").1, ["g4"]);
    assert_eq!(push_run(cluster.server("g1"), 80).status, 200);
    cluster.send("g1", "DELETE", DELETE, "").ok_text();
    cluster.until_voters(&["g1"], &all);
}

#[test]
#[ignore = "slow"]
fn a_lowered_limit_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_in(dir.path(), &["--limits.memory=0"]);
    assert_eq!(server.metric("quorumgate_memory_capacity_bytes"), None);
    for run in 0..200 {
        assert_eq!(push_run(&server, run).status, 200);
    }
    drop(server);
    let server = Server::start_in(dir.path(), &["--limits.memory=32MiB"]);
    assert_eq!(server.get("/metrics").matches("\nwork{").count(), 800);
    assert_eq!(push_run(&server, 7).ok_text(), "");
    assert_rejected(&server.send("PUT", "/metrics/job/new", "m 1\n"), 507);
    server.send("DELETE", DELETE, "").ok_text();
}

#[test]
#[ignore = "slow"]
fn a_replica_restarts_from_a_log_of_large_pushes() {
    let dir = tempfile::tempdir().unwrap();
    let flags = [SMALL, "--storage.snapshot-bytes=1GiB"];
    let server = Server::start_in(dir.path(), &flags);
    for run in 0..64 {
        let body: String = (0..4).map(|n| body(4 * run + n)).collect();
        server.send("PUT", "/metrics/job/export", &body).ok_text();
    }
    let before = server.get("/metrics?match[]=job='export'");
    drop(server);
    std::fs::remove_dir_all(dir.path().join("data/state")).unwrap();
    let server = Server::start_in(dir.path(), &flags);
    let peak = server.memory("VmHWM") - server.memory("RssFile");
    assert!(peak < 40 << 20, "{peak}");
    assert_eq!(server.get("/metrics?match[]=job='export'"), before);
}

#[test]
#[ignore = "slow"]
fn the_largest_push_can_be_repeated_with_new_labels() {
    let text = || (0..32).map(|_| format!("{:032x}", rand::random::<u128>())).collect::<String>();
    repeat_largest_push(500, |_| format!("large{{id=\"{}\"}} 1\n", text()));
}

#[test]
#[ignore = "slow"]
fn the_largest_push_can_be_repeated_with_new_names() {
    repeat_largest_push(6000, |n| format!("{}{n} 1\n", rand::random_range('a'..='z')));
}

/// Finds the largest push in steps of `step` lines, fills the cluster, and pushes it to all replicas at once.
fn repeat_largest_push(step: usize, line: impl Fn(usize) -> String + Sync) {
    let cluster = Cluster::start_all(
        THREE,
        &[PROMISED, "--cluster.election-timeout=3s", "--limits.request-timeout=1m"],
    );
    let servers: Vec<_> = THREE.iter().map(|name| cluster.server(name)).collect();
    let push = |server: &Server, series| {
        let body: String = (0..series).map(&line).collect();
        // The pushes queue, so the client must outwait the request timeout.
        let (path, timeout) = ("/metrics/job/large", Duration::from_secs(90));
        crate::support::http::send(server.addr(), "PUT", path, body.as_bytes(), timeout).unwrap()
    };
    within(128, &servers, || {
        let mut sizes = (8..20).rev().map(|n| (step * n, push(servers[0], step * n)));
        let (series, first) = sizes.find(|(_, response)| response.status != 413).unwrap();
        first.ok_text();
        fill(servers[0]);
        std::thread::scope(|scope| {
            for server in &servers {
                scope.spawn(move || [(); 2].map(|()| push(server, series).ok_text()));
            }
        });
    });
}

#[test]
#[ignore = "slow"]
fn a_scrape_that_has_waited_for_memory_still_reaches_the_quorum() {
    let cluster = Cluster::start_all(THREE, &["--limits.memory=40MiB"]);
    let server = cluster.server("g1");
    fill(server);
    // A replica of this size has memory for only one regular expression at a time.
    let timeout = [("X-Prometheus-Scrape-Timeout-Seconds", "2")];
    let scrape = http::request("GET", "/metrics?match[]=job=~'run.*'", &timeout, b"");
    let mut stalled = TcpStream::connect(server.addr()).unwrap();
    stalled.write_all(&scrape).unwrap();
    assert_eq!(http::read_head(&mut stalled).unwrap().status, 200);
    http::exchange(server.addr(), &scrape).unwrap().ok_text();
    server.wait_for_log("closed a slow connection");
}
