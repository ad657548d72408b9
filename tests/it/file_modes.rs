//! What quorumgate creates is private whatever the umask, except to the group of a setgid directory.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use crate::harness::process::Server;
use crate::support::process::program;
use crate::support::replica::replica_command;

/// A command that runs quorumgate in `dir`, with a umask that removes nothing.
fn unmasked(dir: &Path) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", r#"umask 0 && exec "$0" "$@""#]).arg(program()).current_dir(dir);
    command
}

/// Starts a replica whose audit log rotates at every line after the first.
fn start(dir: &Path) -> Server {
    let mut command = replica_command(unmasked(dir), "127.0.0.1:0", &dir.join("parent/data"));
    command.args(["--audit.log=audit.log", "--audit.max-bytes=1", "--audit.required"]);
    let server = Server::from_command(command);
    server.until_ready();
    server
}

fn push(server: &Server) {
    assert_eq!(server.send("PUT", "/metrics/job/a", "m 1\n").status, 200);
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

/// Asserts that `path` and everything below it has all the permissions of `allowed`, and no others.
fn assert_modes(path: &Path, allowed: u32) {
    // raft-engine creates its empty lock file itself, and the socket is never for the group.
    if path.ends_with("raft-log/LOCK") || path.ends_with("ctl.sock") {
        return;
    }
    let expected = allowed & if path.is_dir() { 0o777 } else { 0o666 };
    assert_eq!(format!("{:o}", mode(path)), format!("{expected:o}"), "{}", path.display());
    // The files of sled are protected by their directory.
    if path.is_dir() && !path.ends_with("state") {
        for entry in fs::read_dir(path).unwrap() {
            assert_modes(&entry.unwrap().path(), allowed);
        }
    }
}

#[test]
fn data_backups_and_the_audit_log_are_private() {
    for (volume, allowed) in [(0o777, 0o700), (0o2777, 0o770)] {
        let home = tempfile::tempdir().unwrap();
        let dir = home.path();
        set_mode(dir, volume);
        let run = |line: &str| {
            let output = unmasked(dir).args(line.split(' ')).output().unwrap();
            assert!(output.status.success(), "{line}: {output:?}");
        };
        let mut server = start(dir);
        push(&server);
        push(&server);
        run(&format!("ctl snapshot save backup --endpoint=http://{}", server.addr()));
        server.signal("TERM");
        server.wait();
        run("recover --force-new-cluster --storage.path=parent/data");
        run("ctl snapshot restore backup --storage.path=restored");

        assert!(dir.join("parent/data/set-aside-1/state").is_dir());
        for name in ["parent/data", "backup", "restored"] {
            assert_modes(&dir.join(name), allowed);
        }
        for name in ["audit.log", "audit.log.1"] {
            assert_modes(&dir.join(name), allowed & 0o640);
        }
        assert_eq!([mode(dir), mode(&dir.join("parent"))], [0o777; 2]);
    }
}

#[test]
fn existing_modes_are_kept_also_across_rotation() {
    let home = tempfile::tempdir().unwrap();
    let (data, log) = (home.path().join("parent/data"), home.path().join("audit.log"));
    fs::create_dir_all(&data).unwrap();
    set_mode(&data, 0o755);
    let server = start(home.path());
    push(&server);
    for chosen in [0o600, 0o644] {
        set_mode(&log, chosen);
        push(&server);
        assert_eq!([mode(&log), mode(&log.with_extension("log.1"))], [chosen; 2]);
    }
    assert_eq!(mode(&data), 0o755);
    assert_modes(&data.join("raft-log"), 0o700);
}
