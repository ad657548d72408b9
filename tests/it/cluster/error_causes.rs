//! The error code of a request that times out names the cause.

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::WAIT_TIMEOUT;
use crate::harness::{eventually, http};
use crate::support::sync::{FaultSwitch, build_library};

fn code(response: &http::Response) -> &str {
    response.header("X-Quorumgate-Error").unwrap_or_default()
}

#[test]
#[ignore = "slow"]
fn only_a_lost_quorum_is_no_quorum() {
    let dir = tempfile::tempdir().unwrap();
    let library = build_library(dir.path()).unwrap();
    // Relative to each replica's working directory.
    let env = [("LD_PRELOAD", &*library), ("QUORUMGATE_DISK_FAULT", "disk.fault")];
    let flags =
        ["--limits.request-timeout=3s", "--read.timeout=2s", "--cluster.election-timeout=1s"];
    let mut cluster = Cluster::new(THREE, &flags).with_env(&env).bootstrap();
    let disk = |name| FaultSwitch::new(cluster.data_dir(name).parent().unwrap(), "disk");
    let (leader, follower) = (cluster.leader(), cluster.follower());
    for job in 0..40 {
        cluster.push(leader, &format!("job/j{job}"), "a 1\n");
    }

    for name in THREE {
        disk(name).on("slow 300");
    }
    let deletions = std::array::from_fn::<_, 40, _>(|job| {
        let at = cluster.server([leader, follower][job % 2]).addr();
        let target = format!("/api/v1/groups?match[]=%7Bjob=%22j{job}%22%7D");
        std::thread::spawn(move || http::send(at, "DELETE", &target, b""))
    });
    for response in deletions.map(|thread| thread.join().unwrap()) {
        let expected = ["", "overloaded; applied=no", "timeout; applied=unknown"];
        assert!(expected.contains(&code(&response)), "{}", response.text());
    }
    for name in [leader, follower] {
        let metrics = cluster.server(name).get("/-/metrics");
        let is_counted = |line: &str| line.contains("reason=\"overload\"") && !line.ends_with(" 0");
        assert!(metrics.lines().any(is_counted), "{metrics}");
    }

    disk(follower).on("hang");
    eventually(2 * WAIT_TIMEOUT, "a scrape to name the disk", || {
        cluster.send(leader, "PUT", "/metrics/job/new", "a 1\n");
        let scrape = cluster.send(follower, "GET", "/metrics", "");
        let is_named = scrape.text().starts_with("this replica is not keeping up: disk stalled");
        (is_named && code(&scrape) == "replica_stalled; applied=no").then_some(())
    });

    for name in THREE.iter().filter(|name| **name != leader) {
        cluster.kill(name);
    }
    assert_eq!(code(&cluster.send(leader, "GET", "/metrics", "")), "no_quorum; applied=no");
}
