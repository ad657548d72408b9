//! Whose view `ctl status` and `ctl rollout check` trust, and what they show without a quorum.

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{WAIT_TIMEOUT, quorumgate_command};

/// Runs `ctl` with these replicas as endpoints. Returns its exit code, and its output in one line.
fn ctl(cluster: &Cluster, words: &str, at: &[&str]) -> (i32, String) {
    let endpoints = at.iter().map(|name| format!("--endpoint={}", cluster.web_address(name)));
    let output =
        quorumgate_command().arg("ctl").args(words.split(' ')).args(endpoints).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Repeats the command until it prints `part`.
fn until(cluster: &Cluster, words: &str, at: &[&str], part: &str) -> (i32, String) {
    eventually(WAIT_TIMEOUT, part, || {
        Some(ctl(cluster, words, at)).filter(|it| it.1.contains(part))
    })
}

#[test]
#[ignore = "slow"]
fn the_view_of_a_leaderless_replica_is_not_trusted_for_the_cluster() {
    const CHECK: &str = "rollout check g3,g2,g1 --timeout=1s";
    let mut cluster = Cluster::start_all(THREE, &[]);
    cluster.push("g1", "job/a", "a 1\n");
    let last = eventually(WAIT_TIMEOUT, "the leader's view", || {
        let leader = cluster.leader();
        let (_, text) = ctl(&cluster, "status", &[cluster.follower(), leader]);
        text.contains(&format!("reported by {leader}")).then_some(leader)
    });
    let others: Vec<_> = THREE.iter().filter(|name| **name != last).collect();

    // Paused replicas look like the other side of a partition.
    for name in &others {
        cluster.server(name).signal("STOP");
    }
    let (code, text) = until(&cluster, "status", &[last], "voters 3 (1 up)");
    assert!(code == 3 && text.contains("healthy no") && text.contains("CAUSE"), "{text}");
    assert!(!text.contains("DETAIL"), "the health condition has the errors: {text}");
    assert_eq!(cluster.member(last, others[0], "cause"), "unreachable");
    let series =
        format!("quorumgate_member_fault{{cause=\"unreachable\",member=\"{}\"}} 1", others[0]);
    assert!(cluster.server(last).get("/-/metrics").contains(&series));
    for at in [&[last], THREE] {
        assert_eq!(until(&cluster, CHECK, at, "may have a quorum").0, 1);
    }

    for name in THREE {
        cluster.kill(name);
    }
    cluster.start(last);
    let (code, text) = until(&cluster, "status", &[last], "voters 3 (0 up)");
    assert!(code == 3 && text.contains("waiting for its cluster"), "{text}");
    for list in ["member list", "member list -o json"] {
        let (code, text) = ctl(&cluster, list, &[last]);
        assert!(code == 0 && THREE.iter().all(|name| text.contains(name)), "{text}");
    }
    assert_eq!(cluster.status(last)["members"], serde_json::json!([]), "older tools rely on this");
    assert_eq!(until(&cluster, CHECK, THREE, "no quorum to lose").0, 0);
}
