//! The leader's disk fills up: leadership moves to another replica, and no push fails.

use std::collections::BTreeMap;

use super::load::{Load, LoadBalancer};
use crate::durability::disk::Disk;
use crate::durability::full_disk::MIB;
use crate::durability::skip;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::support::disk::fill;

/// Writes between two events.
const SOME: usize = 40;

#[test]
#[ignore = "needs root"]
fn leadership_moves_off_a_filling_disk() {
    let disks: Option<BTreeMap<_, _>> =
        THREE.iter().map(|name| Some((*name, Disk::new(192)?))).collect();
    let Some(disks) = disks else {
        return skip("root and loop mounts");
    };
    let mut cluster = Cluster::new(THREE, &["--limits.disk-free-bytes=32MiB"]);
    for (name, disk) in &disks {
        cluster.place_data_in(name, &disk.dir);
        cluster.start(name);
    }
    cluster.until_ready(THREE);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    load.wait_for_writes(SOME);

    // Free space is still above the limit, but close to it.
    let full = cluster.leader();
    let rest: Vec<_> = THREE.iter().copied().filter(|name| *name != full).collect();
    let filler = disks[full].dir.join("filler");
    fill(&filler, 36 * MIB).unwrap();
    let successor = eventually(WAIT_TIMEOUT, "another leader", || {
        Some(cluster.leader()).filter(|leader| *leader != full)
    });
    load.wait_for_writes(SOME);

    // The full replica stops appending entries; the other two are a quorum.
    balancer.drain(full);
    let last = disks[full].dir.join("last");
    fill(&last, 0).unwrap();
    cluster.until_unready(full);
    load.wait_for_writes(SOME);
    cluster.push(full, "job/through_the_full_one", "c 1\n");
    assert!(cluster.scrape(successor).contains("through_the_full_one"));
    assert_eq!(cluster.leader_among(&rest), successor);

    for path in [filler, last] {
        std::fs::remove_file(path).unwrap();
    }
    cluster.until_ready(THREE);
    balancer.enable(&cluster, full);
    load.wait_for_writes(SOME);
    load.finish().verify("the leader's disk fills up", &cluster, THREE);
}

#[test]
#[ignore = "needs root"]
fn a_voter_without_inodes_is_full_and_only_force_removes_another() {
    let Some(disk) = Disk::new(64) else { return skip("root and loop mounts") };
    let mut cluster =
        Cluster::new(THREE, &["--limits.disk-free-bytes=8MiB", "--web.enable-admin-api"]);
    cluster.place_data_in("g3", &disk.dir);
    cluster = cluster.bootstrap();
    assert!(
        (0..1_000_000).any(|n| std::fs::write(disk.dir.join(format!("empty-{n}")), "").is_err())
    );
    let leader = cluster.leader_among(&["g1", "g2"]);
    cluster.until_member(leader, "g3", "cause", "space");
    let remove =
        format!("/api/v1/admin/member/remove?member={}", if leader == "g1" { "g2" } else { "g1" });
    let rejected = cluster.server(leader).send("PUT", &remove, "");
    assert!(rejected.text().contains("pushes would depend on"), "{}", rejected.text());
    cluster.push(leader, "job/after", "a 1\n");
    assert_eq!(cluster.server(leader).send("PUT", &format!("{remove}&force=true"), "").status, 200);
}
