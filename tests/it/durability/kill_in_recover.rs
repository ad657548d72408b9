//! `kill -9` during `quorumgate recover` leaves the old or the new state, and the command can be rerun.

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{Server, WAIT_TIMEOUT, quorumgate_command};
use crate::harness::{eventually, print_uncaptured};
use crate::support::files_below;
use crate::support::tools::copy_dir;

/// The number of kills, spread evenly over the duration of the command.
const MOMENTS: u32 = 16;
const SIGKILL: i32 = 9;

/// The names and sizes of the files in a data directory.
fn listing(data: &Path) -> BTreeSet<(PathBuf, u64)> {
    let files = files_below(data).into_iter();
    files.map(|file| (file.clone(), file.metadata().unwrap().len())).collect()
}

fn recover(data: &Path) -> Command {
    let mut command = quorumgate_command();
    command.args(["recover", "--force-new-cluster", "--storage.path"]).arg(data);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    command
}

/// Starts a replica in `dir`, checks that it accepts writes, and returns its scrape.
fn start_and_scrape(dir: &Path) -> String {
    let server = Server::start_in(dir, &[]);
    let probe = || (server.send("GET", "/-/ready", "").status == 200).then_some(());
    eventually(WAIT_TIMEOUT, "the recovered replica to be ready", probe);
    assert_eq!(server.send("PUT", "/metrics/job/after", "z 1\n").status, 200);
    assert_eq!(server.send("DELETE", "/metrics/job/after", "").status, 202);
    server.get("/metrics")
}

#[test]
#[ignore = "slow"]
fn a_killed_recovery_can_be_rerun() {
    let mut cluster = Cluster::start_all(THREE, &["--storage.snapshot-entries=20"]);
    for n in 0..60 {
        cluster.push(THREE[n % 3], &format!("job/j{n}"), &format!("m{{n=\"{n}\"}} {n}\n"));
    }
    cluster.assert_converged(THREE);
    let before = cluster.scrape("g1");
    for name in THREE {
        cluster.kill(name);
    }
    let root = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let fresh = |name: &str| {
        let dir = root.path().join(name);
        std::fs::create_dir(&dir).unwrap();
        copy_dir(&cluster.data_dir("g1"), &dir.join("data")).unwrap();
        dir
    };

    let uninterrupted = fresh("whole");
    let started = Instant::now();
    let output: Output = recover(&uninterrupted.join("data")).output().unwrap();
    let duration = started.elapsed();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(start_and_scrape(&uninterrupted), before);

    let (mut killed, mut killed_after_writing) = (0, 0);
    for moment in 0..MOMENTS {
        let dir = fresh(&moment.to_string());
        let data = dir.join("data");
        let untouched = listing(&data);
        let mut child = recover(&data).spawn().unwrap();
        std::thread::sleep(duration * moment / MOMENTS + Duration::from_millis(1));
        child.kill().unwrap();
        let first = child.wait_with_output().unwrap();
        if first.status.signal() == Some(SIGKILL) {
            killed += 1;
            killed_after_writing += u32::from(listing(&data) != untouched);
        } else {
            assert!(first.status.success(), "recover failed before the kill: {first:?}");
        }
        // Rerunning the command completes the recovery from any intermediate state.
        let again = recover(&data).output().unwrap();
        let stderr = String::from_utf8_lossy(&again.stderr).into_owned();
        assert!(again.status.success(), "killed at {moment} of {MOMENTS}: {stderr}");
        assert_eq!(start_and_scrape(&dir), before, "killed at {moment} of {MOMENTS}");
    }
    let summary = format!(
        "{killed} of {MOMENTS} kills hit recover, {killed_after_writing} after it had begun to \
         write; a full run takes {duration:?}"
    );
    assert!(killed_after_writing > 0, "{summary}");
    print_uncaptured(&summary);
}
