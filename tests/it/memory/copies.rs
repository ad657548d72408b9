//! Small pushes that make a replica copy much of what it stores.

use super::*;
use crate::harness::cluster::{Cluster, THREE};

const FLAGS: &[&str] = &[PROMISED, "--cluster.election-timeout=3s"];

/// A counter with series of 10 KB.
fn counter(name: usize, series: usize) -> String {
    let lines = (0..series).map(|n| format!("m{name}{{n=\"{n:010000}\"}} 1\n"));
    format!("# TYPE m{name} counter\n{}", lines.collect::<String>())
}

fn short_series(name: usize) -> String {
    format!("# TYPE m{name} counter\nm{name}{{n=\"short\"}} 1\n")
}

#[test]
#[ignore = "slow"]
fn one_addition_changes_all_metrics_of_a_group_that_fills_the_store() {
    let cluster = Cluster::start_all(THREE, FLAGS);
    let servers: Vec<_> = THREE.iter().map(|name| cluster.server(name)).collect();
    let add = |body: String| servers[0].send("POST", "/add/metrics/job/large", &body);
    within(128, &servers, || {
        let metrics = (0..200).find(|n| add(counter(*n, 50)).status == 507).unwrap();
        assert!(metrics > 70, "{metrics}");
        let grown = add((0..metrics).map(short_series).collect());
        assert!([200, 507].contains(&grown.status), "{}", grown.text());
        add((0..40).map(|n| counter(n, 1)).collect()).ok_text();
        servers[0].send("PUT", "/metrics/job/small", "small 1\n").ok_text();
    });
}

#[test]
#[ignore = "slow"]
fn an_addition_whose_copies_do_not_fit_is_rejected() {
    let cluster = Cluster::start_all(THREE, FLAGS);
    let servers: Vec<_> = THREE.iter().map(|name| cluster.server(name)).collect();
    within(128, &servers, || {
        for name in 0..130 {
            servers[0].send("POST", "/metrics/job/large", &counter(name, 50)).ok_text();
        }
        let body: String = (0..130).map(short_series).collect();
        assert_rejected(&servers[0].send("POST", "/set/metrics/job/large", &body), 507);
    });
}

#[test]
#[ignore = "slow"]
fn additions_reach_all_large_groups_at_once() {
    let cluster = Cluster::start_all(THREE, FLAGS);
    let servers: Vec<_> = THREE.iter().map(|name| cluster.server(name)).collect();
    let add = |n, body: String| {
        servers[0].send("POST", &format!("/add/metrics/job/large/part/{n}"), &body).ok_text();
    };
    within(128, &servers, || {
        (0..75).for_each(|n| add(n, counter(n, 100)));
        let start = &std::sync::Barrier::new(75);
        std::thread::scope(|scope| {
            for n in 0..75 {
                scope.spawn(move || {
                    start.wait();
                    add(n, short_series(n));
                });
            }
        });
    });
}

#[test]
#[ignore = "slow"]
fn a_full_store_with_one_large_writer_can_be_backed_up() {
    let server = Server::start(&[PROMISED, "--web.enable-admin-api"]);
    let push = |name: usize, value: u8| {
        let lines = (0..4000).map(|n| format!("m{name}{{n=\"{n}\"}} {value}\n"));
        let body = format!("# TYPE m{name} counter\n{}", lines.collect::<String>());
        server.send("POST", "/sum/1700000000-a/metrics/job/large", &body)
    };
    within(128, &[&server], || {
        let metrics = (0..150).take_while(|name| push(*name, 1).status == 200).count();
        assert!(metrics > 70, "{metrics}");
        fill(&server);
        push(0, 2).ok_text();
        assert_eq!(server.send("GET", "/api/v1/admin/snapshot", "").status, 200);
    });
}
