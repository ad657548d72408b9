//! The lead and the members change, or do not.

use std::time::Duration;

use super::{has, line};
use crate::ctl::{done, fails};
use crate::durability::disk::Disk;
use crate::durability::full_disk::MIB;
use crate::durability::skip;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::PATIENCE;
use crate::support::disk::fill;

/// A busy machine is not to move the lead.
const CALM: &[&str] = &[
    "--cluster.election-timeout=3s",
    "--cluster.heartbeat-interval=300ms",
    "--cluster.shutdown-delay=0",
];

#[test]
fn the_log_says_why_the_lead_moves() {
    let mut cluster = Cluster::of(THREE, CALM);
    let first = cluster.leader();
    let before: Vec<usize> = THREE.iter().map(|name| cluster.server(name).stderr().len()).collect();
    let said = done(&["leader", "transfer", "--endpoint", &cluster.web_address(first)]);
    let second = cluster.leader();
    assert_eq!(said, format!("{second} leads\n"));
    has(&line(cluster.server(first), "transferring leadership"), &["level=info", "on request"]);
    for (name, before) in THREE.iter().zip(before) {
        let said = eventually(PATIENCE, "the new leader and the reason", || {
            let said = cluster.server(name).stderr().split_off(before);
            let tells =
                |line: &str| line.contains("a leader is known") && line.contains("handed over");
            said.lines().any(tells).then_some(said)
        });
        let mut between = said.lines().filter(|line| line.contains("no leader is known"));
        assert!(between.all(|line| line.contains("level=info")), "{said}");
    }
    cluster.until_ready(THREE);
    cluster.agree(THREE);
    cluster.server(second).signal("TERM");
    has(&cluster.until_stopped(second).1, &["handed over: the leader shuts down"]);

    cluster.start(second);
    cluster.until_ready(THREE);
    cluster.kill(cluster.leader());
    cluster.server(cluster.leader()).until_said("no heartbeat from the previous leader");
}

#[test]
fn members_have_their_names_and_ids_one_spelling() {
    let mut cluster = Cluster::of(THREE, CALM);
    let (leader, gone) = (cluster.leader(), cluster.follower());
    let id = format!("node={} name={gone}", cluster.member(leader, gone, "id").as_str().unwrap());
    has(&line(cluster.server(gone), "first start: "), &[&id]);
    cluster.kill(gone);
    let (other, at) = (cluster.follower(), cluster.web_address(leader));
    has(
        &fails(1, &["member", "remove", other, "--endpoint", &at]),
        &[&format!("without {other},")],
    );
    done(&["member", "remove", gone, "--endpoint", &at]);
    has(&line(cluster.server(leader), "member removed"), &[&id]);
}

#[test]
#[ignore = "needs root"]
fn a_full_disk_gets_no_lead_and_is_told_once_and_at_its_end() {
    let Some(disk) = Disk::new(192) else { return skip("root and loop mounts") };
    let mut cluster = Cluster::prepared(THREE, CALM);
    cluster.put_on("g3", &disk.folder);
    for name in THREE {
        cluster.start(name);
    }
    cluster.until_ready(THREE);
    let at = cluster.web_address("g1");
    done(&["leader", "transfer", "g1", "--endpoint", &at]);
    let filler = disk.folder.join("filler");
    fill(&filler, 16 * MIB).unwrap();
    eventually(PATIENCE, "the leader to know", || {
        cluster.status("g1").to_string().contains("disk full").then_some(())
    });
    let refusal = fails(1, &["leader", "transfer", "g3", "--endpoint", &at]);
    has(&refusal, &["the disk of g3 is nearly full"]);
    cluster.push("g1", "job/j", "a 1\n");
    let stuck = "cannot follow the leader";
    cluster.server("g3").until_said(stuck);
    // The leader tries again several times meanwhile.
    std::thread::sleep(Duration::from_secs(2));
    std::fs::remove_file(filler).unwrap();
    let said = cluster.server("g3").until_said("replication resumes");
    assert_eq!(said.matches(stuck).count(), 1, "{said}");
}
