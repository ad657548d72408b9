//! Commands that replace, delete or move files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::assert_shows;
use crate::harness::process::Server;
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
