//! A rollout while a voter is down: `ctl rollout check` rejects it, and a stopping voter waits.

use std::process::Output;

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{WAIT_TIMEOUT, quorumgate_command};

const WAITING: &str = "the quorum needs this replica until";
const GAVE_UP: &str = "stopping although the quorum needs this replica";

/// A cluster whose stopping replicas wait this long for the quorum.
fn start(wait: &str) -> Cluster {
    let cluster = Cluster::new(THREE, &["--cluster.shutdown-delay=0s"]);
    let cluster = cluster.with_env(&[("QUORUMGATE_SHUTDOWN_QUORUM_WAIT", wait)]).bootstrap();
    cluster.until_voters(THREE, THREE);
    cluster
}

/// Kills g1, and waits until the others have noticed.
fn kill_first(cluster: &mut Cluster) {
    cluster.kill("g1");
    for at in ["g2", "g3"] {
        cluster.until_member(at, "g1", "reachable", false);
    }
    cluster.leader();
}

/// Runs the check for this order of restarts, as the Helm chart's hook if `is_hook`.
fn check(cluster: &Cluster, order: &str, is_hook: bool) -> (Option<i32>, String) {
    let endpoints: Vec<String> = THREE.iter().map(|name| cluster.web_address(name)).collect();
    let mut command = quorumgate_command();
    command.args(["ctl", "rollout", "check", order, "--timeout=1s", "--endpoint"]);
    command.arg(endpoints.join(","));
    if is_hook {
        command.arg("--help").env("QUORUMGATE_ROLLOUT_HOOK", "Or override it.");
    }
    let Output { status, stdout, stderr } = command.output().unwrap();
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

/// Repeats the check until it prints `part`, and returns its exit code.
fn exit_code(cluster: &Cluster, order: &str, is_hook: bool, part: &str) -> i32 {
    eventually(WAIT_TIMEOUT, part, || {
        let (code, text) = check(cluster, order, is_hook);
        code.filter(|_| text.contains(part))
    })
}

#[test]
#[ignore = "slow"]
fn a_rollout_that_would_lose_the_quorum_is_rejected() {
    let mut cluster = start("");
    assert_eq!(exit_code(&cluster, "g3,g2,g1", true, "keeps its quorum"), 0);
    assert_eq!(exit_code(&cluster, "g5,g4,g3,g2,g1", true, "keeps its quorum"), 0);
    assert_eq!(exit_code(&cluster, "g1", true, "fewer than 3 voters"), 0);
    assert_eq!(exit_code(&cluster, "g3,g2,h1", false, "h1 is not a member"), 1);

    kill_first(&mut cluster);
    assert_eq!(exit_code(&cluster, "g3,g2,g1", true, "down (g1). Or override it."), 1);
    assert_eq!(exit_code(&cluster, "g3,g2,g1", false, "restarting g3 would lose the quorum"), 1);
    assert_eq!(exit_code(&cluster, "g1,g2,g3", true, "keeps its quorum"), 0);

    // Without the variable, a replica that the quorum needs does not wait.
    cluster.server("g3").signal("TERM");
    let (_, log) = cluster.until_stopped("g3");
    assert!(!log.contains(WAITING), "{log}");
    assert_eq!(exit_code(&cluster, "g3,g2,g1", true, "no quorum to lose"), 0);

    cluster.kill("g2");
    assert_eq!(exit_code(&cluster, "g3,g2,g1", true, "was not checked"), 0);
    assert_eq!(exit_code(&cluster, "g3,g2,g1", false, "no response"), 1);
}

#[test]
#[ignore = "slow"]
fn a_stopping_voter_serves_until_the_quorum_can_spare_it() {
    let mut cluster = start("1h");
    kill_first(&mut cluster);
    cluster.server("g3").signal("TERM");
    cluster.server("g3").wait_for_log(WAITING);
    assert_eq!(cluster.ready("g3").status, 503);
    // A pause of the only other voter does not end the wait.
    cluster.server("g2").signal("STOP");
    cluster.until_member("g3", "g2", "reachable", false);
    cluster.server("g2").signal("CONT");
    cluster.server("g2").until_status("PUT", "/metrics/job/held", "held 1\n", 200);

    cluster.start("g1");
    assert!(cluster.until_stopped("g3").0.success());
    cluster.until_ready(&["g1", "g2"]);

    // The quorum needs both, but a cluster that stops as a whole does not wait.
    cluster.server("g2").signal("TERM");
    cluster.server("g2").wait_for_log(WAITING);
    assert!(cluster.stop("g1").success());
    assert!(cluster.until_stopped("g2").0.success());
}

#[test]
#[ignore = "slow"]
fn the_wait_for_the_quorum_is_limited() {
    let mut cluster = start("1500ms");
    kill_first(&mut cluster);
    cluster.server("g3").signal("TERM");
    let (status, log) = cluster.until_stopped("g3");
    assert!(status.success() && log.contains(GAVE_UP), "{log}");
}
