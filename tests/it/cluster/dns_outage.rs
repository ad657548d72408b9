//! An established cluster does not need DNS. A preloaded library resolves the names, without queries.

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::support::sync::{FaultSwitch, build_library};

fn start(cluster: &mut Cluster, name: &'static str) {
    let host = |name: &str| cluster.address(name).replace('.', "-").replace(':', ".test:");
    let join: Vec<String> = THREE.iter().copied().map(host).collect();
    let advertise = format!("--cluster.advertise-address={}", host(name));
    cluster.start_with(name, &[&advertise, &format!("--cluster.join={}", join.join(","))]);
}

/// Fails over and restarts a member during the fault, and then runs `then`.
fn during(fault: &str, then: impl FnOnce(&mut Cluster)) {
    let dir = tempfile::tempdir().unwrap();
    let (library, dns) = (build_library(dir.path()).unwrap(), FaultSwitch::new(dir.path(), "dns"));
    let (variable, file) = dns.env_var();
    let mut cluster =
        Cluster::new(THREE, &[]).with_env(&[("LD_PRELOAD", &library), (variable, &file)]);
    for name in THREE {
        start(&mut cluster, name);
    }
    cluster.until_ready(THREE);
    let leader = cluster.leader();
    let hints = cluster.data_dir(leader).join("ADDRESSES");
    eventually(WAIT_TIMEOUT, "the stored addresses", || hints.exists().then_some(()));

    dns.on(fault);
    cluster.kill(leader);
    let others = cluster.running();
    for at in &others {
        cluster.push(at, "job/during", "a 1\n");
        cluster.until_member(at, leader, "cause", "dns");
    }
    start(&mut cluster, leader);
    cluster.until_ready(THREE);
    cluster.push(leader, "job/restarted", "a 1\n");
    cluster.assert_converged(THREE);
    cluster.server(others[0]).wait_for_log("using last known addresses");
    then(&mut cluster);
}

#[test]
#[ignore = "slow"]
fn a_cluster_survives_failing_dns_and_a_restart_of_all_members() {
    during("dns-fail", |cluster| {
        for name in THREE {
            cluster.kill(name);
        }
        for name in THREE {
            start(cluster, name);
        }
        cluster.until_ready(THREE);

        // Empty disks must not form a cluster based on old addresses.
        for name in THREE {
            cluster.kill(name);
        }
        for name in THREE {
            let file = cluster.data_dir(name).join("ADDRESSES");
            let hints = std::fs::read(&file).unwrap();
            cluster.wipe_disk(name);
            std::fs::create_dir_all(cluster.data_dir(name)).unwrap();
            std::fs::write(file, hints).unwrap();
            start(cluster, name);
        }
        eventually(WAIT_TIMEOUT, "the last replica to wait for all names", || {
            (cluster.ready("g3").text().matches("DNS lookup failed").count() >= 3).then_some(())
        });
    });
}

#[test]
#[ignore = "slow"]
fn a_cluster_survives_hanging_dns_and_a_replica_still_exits() {
    during("dns-hang", |cluster| assert!(cluster.stop("g1").success()));
}
