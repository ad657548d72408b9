//! The backups of a cluster that was reinstalled empty neither displace nor hide those with groups.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::assert_shows;
use crate::harness::process::Server;
use crate::harness::secrets_dir::SecretsDir;
use crate::support::root;

const OLD: &str = "quorumgate-2020-01-01T00-00-00Z.snapshot";

/// A replica with one group, and one with only the report of a backup.
fn used_and_empty(home: &SecretsDir) -> [Server; 2] {
    let [used, empty] = [(); 2].map(|()| Server::start(&[]));
    assert_eq!(used.send("PUT", "/metrics/job/j", "m 1\n").status, 200);
    home.run(&format!("ctl snapshot report nightly --endpoint {}", empty.addr())).unwrap();
    [used, empty]
}

fn save(home: &SecretsDir, server: &Server, words: &str) {
    home.run(&format!("ctl snapshot save {words} --endpoint {}", server.addr())).unwrap();
}

/// The plan of a restore from the directory.
fn restore_plan(home: &SecretsDir) -> String {
    home.run("ctl snapshot restore . --storage.path new --dry-run").unwrap()
}

#[test]
fn a_restore_skips_a_reinstalled_cluster_but_not_an_emptied_one() {
    let home = SecretsDir::new();
    let [used, empty] = used_and_empty(&home);
    let name = |year| OLD.replace("2020", year);
    save(&home, &empty, &name("2021"));
    save(&home, &empty, &name("2022"));
    assert_shows(&restore_plan(&home), &[&name("2022")]);
    save(&home, &used, OLD);
    assert_shows(&restore_plan(&home), &[OLD]);

    assert_eq!(used.send("DELETE", "/metrics/job/j", "").status, 202);
    save(&home, &used, &name("2023"));
    assert_shows(&restore_plan(&home), &[&name("2023")]);
}

/// The directory that contains rclone.
fn rclone_dir() -> Option<PathBuf> {
    let found =
        Command::new(root().join("scripts/conda-tool")).args(["rclone"; 2]).output().ok()?;
    Path::new(String::from_utf8(found.stdout).ok()?.trim()).parent().map(Path::to_path_buf)
}

/// Runs one of the chart's scripts, with local directories as the bucket and the pod's volume.
fn transfer(rclone: &Path, direction: &str, bucket: &SecretsDir, volume: &SecretsDir) -> String {
    let output = Command::new("sh")
        .arg(root().join(format!("helm/pushgateway/files/bucket-{direction}.sh")))
        .env("PATH", format!("{}:/usr/bin:/bin", rclone.display()))
        .envs([("BUCKET", bucket.path("")), ("BACKUP_DIR", volume.path(""))])
        .envs([("BUCKET_KEEP", "1"), ("BACKUP_FILE", ""), ("STORAGE_PATH", &*volume.path("new"))])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "slow"]
fn a_bucket_keeps_and_restores_the_backup_with_groups() {
    let Some(rclone) = rclone_dir() else { return crate::harness::skip("rclone is missing") };
    let bucket = SecretsDir::new();
    let [used, empty] = used_and_empty(&bucket);
    let back_up_and_restore = |server| {
        let [saved, downloaded] = [(); 2].map(|()| SecretsDir::new());
        save(&saved, server, ". --keep 7 --separate-empty");
        transfer(&rclone, "upload", &bucket, &saved);
        transfer(&rclone, "download", &bucket, &downloaded);
        restore_plan(&downloaded)
    };
    assert_shows(&back_up_and_restore(&empty), &["empty.snapshot"]);
    save(&bucket, &used, OLD);
    assert_shows(&back_up_and_restore(&empty), &[OLD]);
    assert_shows(&back_up_and_restore(&used), &["quorumgate-2"]);
    assert!(!fs::exists(bucket.path(OLD)).unwrap());
}

/// Two backups of a lost cluster, of which `OLD` is the newer, and the cluster that has replaced it.
fn reinstalled(home: &SecretsDir) -> Server {
    let [lost, new] = used_and_empty(home);
    save(home, &lost, &OLD.replace("2020", "2019"));
    save(home, &lost, OLD);
    assert_eq!(new.send("PUT", "/metrics/job/other", "m 1\n").status, 200);
    new
}

fn assert_only_the_last_backup_stays(home: &SecretsDir) {
    assert!(fs::exists(home.path(OLD)).unwrap());
    assert!(!fs::exists(home.path(&OLD.replace("2020", "2019"))).unwrap());
}

#[test]
fn retention_keeps_the_last_backup_of_a_lost_cluster_and_a_restore_names_it() {
    let home = SecretsDir::new();
    save(&home, &reinstalled(&home), ". --keep 1");
    assert_only_the_last_backup_stays(&home);
    let restored = crate::ctl::ctl(&[
        "snapshot",
        "restore",
        &home.path(""),
        "--storage.path",
        &home.path("new"),
    ]);
    assert_shows(&String::from_utf8_lossy(&restored.stderr), &[OLD]);
}

#[test]
#[ignore = "slow"]
fn a_bucket_keeps_the_last_backup_of_a_lost_cluster_and_a_restore_names_it() {
    let Some(rclone) = rclone_dir() else { return crate::harness::skip("rclone is missing") };
    let [bucket, volume] = [(); 2].map(|()| SecretsDir::new());
    save(&volume, &reinstalled(&bucket), ". --keep 1");
    transfer(&rclone, "upload", &bucket, &volume);
    assert_only_the_last_backup_stays(&bucket);
    assert_shows(&transfer(&rclone, "download", &bucket, &volume), &[OLD]);
}
