//! The last replica of a cluster that has lost its quorum: its log, and saving its state.

use crate::ctl::{ctl_fails, ctl_json, ctl_ok};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};

#[test]
#[ignore = "slow"]
fn recovery_is_not_logged_when_a_second_member_dies() {
    let mut cluster = Cluster::start_all(THREE, &[]);
    let recovered = |cluster: &Cluster, reason: &str| {
        let log = cluster.server("g1").stderr();
        log.lines().any(|line| line.contains("level=info") && line.contains(reason))
    };
    cluster.kill("g3");
    cluster.server("g1").wait_for_log("reason=member_down");
    cluster.kill("g2");
    cluster.server("g1").wait_for_log("reason=no_quorum");
    assert!(!recovered(&cluster, "reason=member_down"), "{}", cluster.server("g1").stderr());
    for (name, reason) in [("g2", "reason=no_quorum"), ("g3", "reason=member_down")] {
        assert!(!recovered(&cluster, reason), "{}", cluster.server("g1").stderr());
        cluster.start(name);
        eventually(WAIT_TIMEOUT, "the recovery to be logged", || {
            recovered(&cluster, reason).then_some(())
        });
    }
}

#[test]
fn a_running_or_stopped_survivor_can_be_saved_without_a_quorum() {
    let mut cluster = Cluster::start_all(THREE, &["--web.enable-admin-api"]);
    cluster.push("g1", "job/a", "m 1\n");
    let metrics = cluster.scrape("g1");
    cluster.kill("g2");
    cluster.kill("g3");
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name).display().to_string();
    let (endpoint, disk) =
        (cluster.web_address("g1"), cluster.data_dir("g1").display().to_string());
    let [running, by_api, stopped] = ["running", "by-api", "stopped"].map(path);
    let save_running = ["snapshot", "save", &running, "--endpoint", &endpoint, "--stale"];
    let save_stopped = ["snapshot", "save", &stopped, "--storage.path", &disk];

    ctl_ok(&save_running);
    ctl_fails(1, &["snapshot", "save", &running, "--endpoint", &endpoint, "--timeout=500ms"]);
    let response = cluster.send("g1", "GET", "/api/v1/admin/snapshot?consistency=stale", "");
    std::fs::write(&by_api, response.body).unwrap();
    assert!(ctl_fails(1, &save_stopped).contains("in use by a running replica"));
    cluster.kill("g1");
    ctl_ok(&save_stopped);
    // After a restart it waits for a quorum and serves no state.
    cluster.start("g1");
    assert!(ctl_fails(1, &save_running).contains("use --storage.path"));

    let digests = [&running, &by_api, &stopped]
        .map(|file| ctl_json(&["snapshot", "inspect", file])["digest"].clone());
    assert!(digests.iter().all(|digest| *digest == digests[0]), "{digests:?}");
    ctl_ok(&["snapshot", "restore", &stopped, "--storage.path", &path("data")]);
    assert_eq!(Server::start_in(home.path(), &[]).get("/metrics"), metrics);
}

#[test]
#[ignore = "slow"]
fn a_restored_cluster_still_yields_after_a_backup_report() {
    let mut cluster = Cluster::start_all(THREE, &["--limits.groups-per-job=5"]);
    cluster.push("g1", "job/a", "m 1\n");
    let home = tempfile::tempdir().unwrap();
    let [file, disk] =
        [home.path().join("backup"), cluster.data_dir("g1")].map(|it| it.display().to_string());
    ctl_ok(&["snapshot", "save", &file, "--endpoint", &cluster.web_address("g1")]);
    cluster.push("g1", "job/after-backup", "m 1\n");
    for name in THREE {
        cluster.kill(name);
    }
    let restore = ["snapshot", "restore", &file, "--force", "--replace-cluster"];
    ctl_ok(&[&restore[..], &["--cluster.name=g1", "--storage.path", &disk]].concat());
    cluster.start("g1");
    cluster.until_ready(&["g1"]);
    ctl_ok(&["snapshot", "report", "nightly", "--endpoint", &cluster.web_address("g1")]);

    // A start also searches the log for changes by clients.
    cluster.kill("g1");
    for name in THREE {
        cluster.start(name);
    }
    cluster.server("g1").wait_for_log("is live and takes precedence");
    cluster.until_ready(&["g2", "g3"]);
    assert!(cluster.scrape("g2").contains("after-backup"));
}
