//! Stale reads: which replicas a load balancer keeps scraping without a quorum, and what they show.

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::WAIT_TIMEOUT;
use crate::harness::{eventually, http};

/// The flags and the probe that the chart sets for `staleReads.enabled`.
const FLAGS: &[&str] = &["--read.consistency=stale", "--read.max-staleness=1h"];
const PROBE: &str = "/-/ready?consistency=stale";

fn get(cluster: &Cluster, name: &str, target: &str) -> http::Response {
    cluster.send(name, "GET", target, "")
}

fn expect_not_ready(cluster: &Cluster, name: &str, target: &str, reason: &str) {
    let response = get(cluster, name, target);
    assert_eq!(response.status, 503, "{}", response.text());
    assert!(response.text().contains(reason), "{}", response.text());
}

fn survivor_keeps_serving(pick: fn(&Cluster) -> &'static str) {
    let mut cluster = Cluster::start_all(THREE, FLAGS);
    cluster.push("g1", "job/j", "a 1\n");
    cluster.assert_converged(THREE);
    let survivor = pick(&cluster);
    let others: Vec<_> = THREE.iter().copied().filter(|name| *name != survivor).collect();
    for name in &others {
        cluster.kill(name);
    }
    eventually(WAIT_TIMEOUT, "plain readiness to fail", || {
        let plain = get(&cluster, survivor, "/-/ready");
        let stale = get(&cluster, survivor, PROBE);
        assert_eq!(stale.status, 200, "{}", stale.text());
        (plain.status == 503).then_some(())
    });
    assert!(cluster.scrape(survivor).contains("\na{"));
    expect_not_ready(&cluster, survivor, &format!("{PROBE}&max_staleness=1s"), "max_staleness");
    assert_eq!(get(&cluster, survivor, &format!("{PROBE}&max_staleness=soon")).status, 400);

    // A restarted replica cannot serve stale reads, and must not let a rollout continue.
    cluster.kill(survivor);
    cluster.start(survivor);
    expect_not_ready(&cluster, survivor, PROBE, "not ready");
    assert_eq!(get(&cluster, survivor, "/metrics").status, 503);

    cluster.start(others[0]);
    cluster.until_ready(&[survivor]);
    assert_eq!(get(&cluster, survivor, PROBE).status, 200);
}

#[test]
#[ignore = "slow"]
fn a_surviving_follower_stays_ready_for_stale_reads() {
    survivor_keeps_serving(Cluster::follower);
}

#[test]
#[ignore = "slow"]
fn a_surviving_leader_stays_ready_for_stale_reads() {
    survivor_keeps_serving(Cluster::leader);
}

#[test]
fn a_replica_without_state_is_not_ready_for_stale_reads() {
    let mut cluster = Cluster::new(THREE, FLAGS);
    cluster.start("g1");
    expect_not_ready(&cluster, "g1", PROBE, "not part of a cluster");
}

#[test]
#[ignore = "slow"]
fn a_replica_that_only_misses_the_leader_is_not_ready_for_stale_reads() {
    let cluster = Cluster::start_with_links(THREE, FLAGS);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    cluster.links().cut(leader, follower);
    cluster.links().cut(follower, leader);
    eventually(WAIT_TIMEOUT, "plain readiness to fail", || {
        (get(&cluster, follower, "/-/ready").status == 503).then_some(())
    });
    expect_not_ready(&cluster, follower, PROBE, "not ready");
}

#[test]
#[ignore = "slow"]
fn no_total_falls_between_stale_scrapes() {
    const OMITTED: &str = "X-Quorumgate-Omitted-Totals";
    const BODY: &str = "# TYPE c counter\nc 1\n# TYPE summed gauge\nsummed{clearmode=\"sum\"} 1\n\
                        # TYPE level gauge\nlevel 7\n";
    let cluster = Cluster::start_with_links(THREE, FLAGS);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let add = || assert_eq!(cluster.send(leader, "PUT", "/add/metrics/job/j", BODY).status, 200);
    let complete_scrape = || {
        eventually(WAIT_TIMEOUT, "a scrape with totals", || {
            Some(get(&cluster, follower, "/metrics")).filter(|it| it.header(OMITTED).is_none())
        })
    };
    let value = |scrape: &http::Response, job: &str| {
        scrape.metric(&format!("c{{instance=\"\",job=\"{job}\"}}"))
    };
    cluster.push(leader, "job/ordinary", "# TYPE c counter\nc 5\n");
    add();
    cluster.assert_converged(THREE);
    for total in 2..20 {
        add();
        assert_eq!(value(&complete_scrape(), "j"), Some(total.into()));
    }

    cluster.isolate(follower);
    add();
    let scrape = get(&cluster, follower, "/metrics");
    assert_eq!([value(&scrape, "j"), value(&scrape, "ordinary")], [None, Some(5.0)]);
    assert_eq!(scrape.metric("quorumgate_omitted_totals"), Some(2.0));
    for response in [scrape, get(&cluster, follower, "/api/v1/metrics")] {
        let text = response.text();
        assert_eq!(response.header(OMITTED), Some("2"));
        assert!(text.contains("level") && !text.contains("summed"), "{text}");
    }

    cluster.links().heal();
    assert_eq!(value(&complete_scrape(), "j"), Some(20.0));
}
