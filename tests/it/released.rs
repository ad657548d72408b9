//! What released versions have stored opens whole.
//!
//! `tests/data/released/` has what each format's first version wrote, all of whose processes were killed:
//! the folder of a single replica and a backup of it, the folders of three replicas, and what their
//! `/metrics` answered before.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::harness::eventually;
use crate::harness::process::{PATIENCE, Server, gate_command};

const FORMATS: &[&str] = &["format-1"];

pub(crate) fn unpacked(format: &str) -> TempDir {
    let packed = format!("{}/tests/data/released/{format}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let folder = tempfile::tempdir().unwrap();
    let tar = Command::new("tar").arg("-xzf").arg(packed).current_dir(folder.path()).status();
    assert!(tar.unwrap().success());
    folder
}

/// The lines of a scrape, without what tells the version.
fn lines(metrics: &str) -> BTreeSet<&str> {
    metrics.lines().filter(|line| !line.starts_with("pushgateway_build_info{")).collect()
}

fn shows(server: &Server, expected: &Path) {
    let expected = std::fs::read_to_string(expected).unwrap();
    let metrics = server.send("GET", "/metrics", "").text();
    assert!(lines(&expected).len() > 50);
    assert_eq!(lines(&metrics), lines(&expected));
}

fn takes_pushes(server: &Server) {
    assert_eq!(server.send("PUT", "/metrics/job/new", "later 1\n").status, 200);
    assert!(server.send("GET", "/metrics", "").text().contains("\nlater{"));
}

#[test]
fn a_single_replica_goes_on() {
    for format in FORMATS {
        let folder = unpacked(format);
        let path = format!("--storage.path={}", folder.path().join("one").display());
        let server = Server::gate_bare(folder.path(), &["--web.listen-address=127.0.0.1:0", &path]);
        shows(&server, &folder.path().join("one.metrics"));
        takes_pushes(&server);
    }
}

#[test]
fn a_backup_is_restored() {
    for format in FORMATS {
        let folder = unpacked(format);
        let restore = ["ctl", "snapshot", "restore", "one.snapshot", "--storage.path=new"];
        let restored = gate_command().args(restore).current_dir(folder.path()).output().unwrap();
        assert!(restored.status.success(), "{restored:?}");
        let flags = ["--web.listen-address=127.0.0.1:0", "--storage.path=new"];
        let server = Server::gate_bare(folder.path(), &flags);
        shows(&server, &folder.path().join("one.metrics"));
        takes_pushes(&server);
    }
}

#[test]
fn three_replicas_go_on() {
    for format in FORMATS {
        let folder = unpacked(format);
        let addresses = [1, 2, 3].map(|last| format!("127.77.0.{last}:9092"));
        let servers: Vec<Server> = (0..3)
            .map(|n| {
                let flags = [
                    "--web.listen-address=127.0.0.1:0".to_owned(),
                    format!("--storage.path=three/gate-{n}"),
                    format!("--cluster.name=gate-{n}"),
                    format!("--cluster.listen-address={}", addresses[n]),
                    format!("--cluster.advertise-address={}", addresses[n]),
                    format!("--cluster.join={}", addresses.join(",")),
                ];
                let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
                Server::gate_bare(folder.path(), &flags)
            })
            .collect();
        for server in &servers {
            eventually(PATIENCE, "a replica to be ready", || {
                (server.send("GET", "/-/ready", "").status == 200).then_some(())
            });
            shows(server, &folder.path().join("three.metrics"));
        }
        servers.iter().for_each(takes_pushes);
    }
}
