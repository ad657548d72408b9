//! Disks with 0 bytes free: no process exits, and scrapes, deletes and elections continue.

use std::fs::{self, File};
use std::io;

use super::disk::ImageDir;
use super::{FLAGS, skip};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};

fn fill(disk: &ImageDir) {
    let filler = File::options().create(true).append(true).open(disk.backing().join("filler"));
    let full = io::copy(&mut io::repeat(0), &mut filler.unwrap()).unwrap_err();
    assert_eq!(full.kind(), io::ErrorKind::StorageFull);
}

fn free(disk: &ImageDir) {
    fs::remove_file(disk.backing().join("filler")).unwrap();
}

fn until_status(server: &Server, method: &str, job: &str, status: u16) {
    server.until_status(method, &format!("/metrics/job/{job}"), "", status);
}

fn until_waiting(server: &Server) {
    eventually(WAIT_TIMEOUT, "the full disk to be reported", || {
        let ready = server.send("GET", "/-/ready", "");
        (ready.status == 503 && ready.text().contains("disk full: free some")).then_some(())
    });
}

#[test]
#[ignore = "needs root"]
fn a_cluster_restarts_and_deletes_on_full_disks() {
    let disks: Option<Vec<_>> = THREE.iter().map(|_| ImageDir::with_tmpfs(32)).collect();
    let Some(disks) = disks else { return skip("root and tmpfs") };
    let cluster = Cluster::new(THREE, FLAGS);
    for (name, disk) in THREE.iter().zip(&disks) {
        cluster.place_data_in(name, &disk.backing());
    }
    let (mut cluster, first) = (cluster.bootstrap(), THREE[0]);
    for job in ["kept", "gone1", "gone3"] {
        cluster.push(first, &format!("job/{job}"), "a 1\n");
    }
    disks.iter().for_each(fill);
    until_status(cluster.server(first), "PUT", "more", 507);
    for names in [&[cluster.leader()], THREE] {
        for name in names {
            cluster.kill(name);
        }
        disks.iter().for_each(fill);
        for name in names {
            cluster.start(name);
        }
        until_status(cluster.server(first), "DELETE", &format!("gone{}", names.len()), 202);
    }
    for name in THREE {
        cluster.until_ready(&[name]);
        let scrape = cluster.scrape(name);
        assert!(scrape.contains("kept") && !scrape.contains("gone"), "{scrape}");
    }

    // Without ballast, as after an older release, the replica waits.
    assert!(cluster.stop(first).success());
    fs::remove_file(cluster.data_dir(first).join("BALLAST")).unwrap();
    drop(fs::remove_dir_all(cluster.data_dir(first).join("state")));
    drop(fs::remove_file(cluster.data_dir(first).join("state-mark")));
    fill(&disks[0]);
    cluster.start(first);
    until_waiting(cluster.server(first));
    disks.iter().for_each(free);
    until_status(cluster.server(first), "PUT", "more", 200);
}

#[test]
#[ignore = "needs root"]
fn a_standalone_replica_starts_on_a_full_disk() {
    let Some(disk) = ImageDir::with_tmpfs(32) else { return skip("root and tmpfs") };
    fill(&disk);
    let mut server = Server::start_in(&disk.backing(), FLAGS);
    until_waiting(&server);
    free(&disk);
    until_status(&server, "PUT", "kept", 200);
    server.signal("TERM");
    assert!(server.wait().success());

    fill(&disk);
    let server = Server::start_in(&disk.backing(), FLAGS);
    for _ in 0..100 {
        fill(&disk);
        assert_eq!(server.send("DELETE", "/metrics/job/other", "").status, 202);
    }
    assert!(server.get("/metrics").contains("kept"));
}
