//! Commands that replace, delete or move files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{assert_shows, succeeds};
use crate::harness::process::{Server, quorumgate_command};
use crate::harness::secrets_dir::SecretsDir;
use crate::support::{files_below, root};

const OLD: &str = "backups/quorumgate-2020-01-01T00-00-00Z.snapshot";

/// A directory with a backup of one group, and the data directory of the stopped replica that it is from.
fn with_backup() -> SecretsDir {
    let home = SecretsDir::new();
    let mut server = Server::start_in(home.path("").as_ref(), &[]);
    assert_eq!(server.send("PUT", "/metrics/job/j", "m 1\n").status, 200);
    fs::create_dir(home.path("backups")).unwrap();
    home.run(&format!("ctl snapshot save {OLD} --endpoint {}", server.addr())).unwrap();
    server.kill();
    home
}

fn contents(home: &SecretsDir) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = files_below(Path::new(&home.path(""))).into_iter().filter(|path| path.is_file());
    files.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

#[test]
fn an_empty_cluster_does_not_destroy_the_backups_of_a_lost_one() {
    let (home, empty) = (with_backup(), Server::start(&[]));
    let save = |words: &str| format!("ctl snapshot save {words} --endpoint {}", empty.addr());
    // The record of an earlier backup does not count as data.
    home.run(&format!("ctl snapshot report nightly --endpoint {}", empty.addr())).unwrap();
    let persistence = root().join("tests/data/persistence/pushgateway-1.11.2.data");
    fs::copy(persistence, home.path("pushgateway.data")).unwrap();
    let before = contents(&home);
    home.assert_fails(&save(OLD), "holds groups of another cluster");
    home.assert_fails(&save("pushgateway.data"), "persistence file of a Pushgateway");
    assert!(contents(&home) == before, "files were changed");

    // A scheduled backup still succeeds.
    home.run(&save("backups --keep 1")).unwrap();
    assert_shows(&home.run(&format!("ctl snapshot inspect {OLD}")).unwrap(), &["groups 1"]);
    assert_shows(
        &home.run(&save("backups --keep 1 --force")).unwrap(),
        &[&format!("deleted {OLD}")],
    );
    assert_eq!(fs::read_dir(home.path("backups")).unwrap().count(), 1);
    assert_shows(
        &home.run(&save("pushgateway.data --force")).unwrap(),
        &["replaced pushgateway.data"],
    );
}

#[test]
fn a_dry_run_prints_the_plan_and_changes_no_file() {
    let home = with_backup();
    home.run("ctl certs pki").unwrap();
    let before = contents(&home);
    let (replace, delete) = (format!("would replace {OLD}"), format!("would delete {OLD}"));
    for (line, plan) in [
        (&*format!("ctl snapshot save {OLD} --storage.path data"), &*replace),
        ("ctl snapshot save backups --keep 1 --storage.path data", &delete),
        ("ctl snapshot restore backups --storage.path new", "groups 1"),
        ("ctl snapshot restore backups --storage.path data --force", "would be moved to set-aside"),
        ("recover --storage.path data --force-new-cluster", "only member of a new cluster"),
        ("ctl certs pki --force", "would replace pki/cluster.key"),
        ("ctl certs new", "new CA yes"),
    ] {
        let output = home.run(&format!("{line} --dry-run")).unwrap();
        assert_shows(&output, &[plan, "dry run: nothing was changed"]);
    }
    home.run("ctl snapshot restore backups --storage.path new --if-new --dry-run").unwrap();
    home.assert_fails(
        "ctl snapshot restore backups --storage.path data --dry-run",
        "already holds data",
    );
    home.assert_fails("ctl certs pki --dry-run", "--force to renew it");
    assert!(contents(&home) == before, "files were changed");
    assert!(!Path::new(&home.path("new")).exists());
    assert_shows(&home.run("ctl certs pki --force").unwrap(), &["replaced pki/cluster.key"]);
}

/// Runs a bash script in which `ctl` is the tool, and asserts its exit code and part of its output.
#[track_caller]
fn assert_script(home: &SecretsDir, script: &str, code: i32, part: &str) {
    let output = Command::new("bash")
        .args(["-c", &format!("ctl() {{ \"$0\" ctl \"$@\" 2>&1; }}; {script}")])
        .arg(quorumgate_command().get_program())
        .current_dir(home.path(""))
        .env("TMPDIR", home.path("missing"))
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(code), "{script}: {text}");
    assert_shows(&text, &[part]);
}

#[test]
#[ignore = "slow"]
fn a_backup_is_read_from_a_pipe() {
    let (home, server) = (with_backup(), Server::start(&[]));
    for source in ["-", "/dev/stdin", &format!("<(cat {OLD})")] {
        for command in [
            "inspect",
            "restore --storage.path new --force --dry-run",
            "restore --storage.path new --force",
        ] {
            let script = format!("cat {OLD} | ctl snapshot {command} {source}");
            assert_script(&home, &script, 0, "groups 1");
        }
    }
    let import = format!("cat {OLD} | ctl group import - --endpoint {}", server.addr());
    assert_script(&home, &import, 0, "1 taken");
    assert_shows(&server.get("/metrics"), &[r#"m{instance="",job="j"} 1"#]);

    let file = root().join("tests/data/persistence/pushgateway-1.11.2.data");
    let migrate = format!("cat '{}' | ctl snapshot restore - --storage.path old", file.display());
    assert_script(&home, &migrate, 0, "only member of a new cluster");
}

#[test]
fn a_bad_backup_on_a_pipe_gets_its_cause_and_changes_nothing() {
    let home = with_backup();
    let before = contents(&home);
    for (producer, cause) in [
        ("true", "it is empty"),
        ("yes", "it is not a snapshot file"),
        (&format!("head -c -5 {OLD}"), "it is truncated"),
        (&format!("cat {OLD} {OLD}"), "it has extra bytes"),
        (&format!("gzip < {OLD}"), "it is compressed"),
    ] {
        let script = format!("{producer} | ctl snapshot restore - --storage.path data --force");
        assert_script(&home, &script, 1, &format!("standard input cannot be used: {cause}"));
    }
    assert!(contents(&home) == before, "files were changed");
}

#[test]
fn only_a_verified_backup_is_reported() {
    let (home, server) = (SecretsDir::new(), Server::start(&["--limits.groups-per-job=1"]));
    let save = |name: &str, words: &str, code, part: &str| {
        let command = format!("ctl snapshot save --endpoint {} {words}", server.addr());
        assert_script(&home, &format!("QUORUMGATE_BACKUP_NAME={name} {command}"), code, part);
    };
    save("a/b", "missing/file", 1, "No such file");
    save("a/b", "-", 0, "wrote a complete snapshot");
    save("a/b", "file --stale", 0, "groups 0");
    save("a/b", "file", 0, "groups 0");
    let series = r#"quorumgate_backup_last_success_timestamp_seconds{backup="a/b","#;
    assert_shows(&server.get("/metrics"), &[series]);

    save("over-limit", "file", 0, "the backup is saved, but its time was not recorded");
    let report = format!("ctl snapshot report over-limit --endpoint {}", server.addr());
    home.assert_fails(&report, "groups-per-job");
}

#[test]
fn the_times_of_backups_are_never_summed() {
    let server = Server::start(&["--add.jobs=*", "--add.gauges=sum"]);
    let report = || {
        succeeds(&format!("snapshot report nightly --endpoint {}", server.addr()));
        let scrape = server.get("/metrics");
        let line = scrape.lines().find(|line| line.starts_with("quorumgate_backup_")).unwrap();
        line.rsplit_once(' ').unwrap().1.parse::<f64>().unwrap()
    };
    let (first, second) = (report(), report());
    assert!((first..first * 1.5).contains(&second), "{first}, then {second}");
}
