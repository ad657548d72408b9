//! The process's environment: special files, signals, blocked output, file ownership, and silent
//! connections to the peer port.

use std::fs::{self, Permissions};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _, symlink};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use crate::ctl::{Node, ctl_json, ctl_ok};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT, quorumgate_command, quorumgate_command_in};
use crate::support::process::signal;

/// Runs a bash script in which `$QG` is the binary.
fn shell(script: &str) -> Output {
    let program = quorumgate_command().get_program().to_owned();
    Command::new("bash").args(["-o", "pipefail", "-c", script]).env("QG", program).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn snapshot_save_writes_through_pipes_and_symlinks_without_replacing_them() {
    let server = Server::start(&[]);
    let url = format!("http://{}", server.addr());
    assert_eq!(server.send("PUT", "/metrics/job/a", "m 1\n").status, 200);
    let dir = tempfile::tempdir().unwrap();
    let at = |name: &str| dir.path().join(name).display().to_string();
    let assert_intact =
        |name: &str| assert_eq!(ctl_json(&["snapshot", "inspect", &at(name)])["groups"], 1);

    // Use a private symlink: a bug that replaced `/dev/stdout` would break the machine.
    symlink("/proc/self/fd/1", at("out")).unwrap();
    for output in ["-", &at("out")] {
        let file = at("backup");
        let saved = shell(&format!("$QG ctl snapshot save {output} --endpoint {url} > {file}"));
        assert!(saved.status.success(), "{output}: {}", text(&saved.stderr));
        assert!(text(&saved.stderr).contains("wrote a complete snapshot"), "{output}");
        assert_intact("backup");
    }

    let fifo = at("fifo");
    let piped = shell(&format!(
        "mkfifo {fifo}; cat {fifo} > {} & $QG ctl snapshot save {fifo} --endpoint {url} && wait $!",
        at("from-fifo")
    ));
    assert!(piped.status.success(), "{}", text(&piped.stderr));
    assert!(fs::symlink_metadata(&fifo).unwrap().file_type().is_fifo());
    assert_intact("from-fifo");

    symlink("/dev/full", at("full")).unwrap();
    let full = shell(&format!("$QG ctl snapshot save {} --endpoint {url}", at("full")));
    assert_eq!(full.status.code(), Some(1));
    assert!(text(&full.stderr).contains("No space left on device"), "{}", text(&full.stderr));

    fs::write(at("kept"), "old").unwrap();
    fs::set_permissions(at("kept"), Permissions::from_mode(0o640)).unwrap();
    symlink("kept", at("latest")).unwrap();
    ctl_ok(&["snapshot", "save", &at("latest"), "--endpoint", &url]);
    assert!(fs::symlink_metadata(at("latest")).unwrap().is_symlink());
    assert_eq!(fs::metadata(at("kept")).unwrap().permissions().mode() & 0o777, 0o640);
    assert_intact("kept");
}

#[test]
#[ignore = "slow"]
fn an_interrupted_save_leaves_nothing_behind() {
    let server = Server::start(&[]);
    // Incompressible data, more than the socket buffers hold.
    for n in 0..40_u64 {
        let digits =
            |i: u64| format!("{:016x}", (n * 30_000 + i).wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let noise: String = (0..30_000).map(digits).collect();
        let pushed =
            server.send("PUT", &format!("/metrics/job/j{n}"), &format!("m{{x=\"{noise}\"}} 1\n"));
        assert_eq!(pushed.status, 200);
    }
    let dir = tempfile::tempdir().unwrap();
    let names = || {
        let entries = fs::read_dir(dir.path()).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect::<Vec<_>>()
    };
    for (name, code) in [("TERM", 143), ("INT", 130)] {
        let mut command = quorumgate_command();
        command.args(["ctl", "snapshot", "save"]).arg(dir.path().join("backup"));
        command.args(["--endpoint", &format!("http://{}", server.addr())]);
        let mut saving = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let started = Instant::now();
        while !names().iter().any(|name| name.contains(".part-")) {
            assert!(started.elapsed() < WAIT_TIMEOUT, "the save never started");
            std::thread::yield_now();
        }
        server.signal("STOP");
        assert!(signal(name, &[saving.id()]));
        let ended = saving.wait().unwrap();
        server.signal("CONT");
        assert_eq!((ended.code(), names()), (Some(code), Vec::new()), "{name}");
    }
}

#[test]
#[ignore = "slow"]
fn unwritable_output_causes_at_most_one_error_line_and_no_panic() {
    for script in [
        "$QG --help | true",
        "$QG --version | true",
        "$QG ctl --help | true",
        "$QG drill --help | true",
        "$QG --nope 2> /dev/full; [ $? = 1 ]",
        "$QG ctl nope 2> /dev/full; [ $? = 2 ]",
    ] {
        let output = shell(script);
        assert_eq!(
            (output.status.code(), text(&output.stderr)),
            (Some(0), String::new()),
            "{script}"
        );
    }
    for words in ["--help", "ctl --help"] {
        let output = shell(&format!("$QG {words} > /dev/full"));
        let stderr = text(&output.stderr);
        assert_eq!(
            (output.status.code(), stderr.lines().count()),
            (Some(1), 1),
            "{words}: {stderr}"
        );
    }

    // The error must report the success, or the operator would rerun it and create another cluster.
    let mut node = Node::new("a");
    node.start(&[node.address()], 1);
    node.server().until_status("PUT", "/metrics/job/a", "m 1\n", 200);
    let data = node.data();
    node.stop();
    let recover = format!("$QG recover --force-new-cluster --storage.path {data}");
    let output = shell(&format!("{recover} > /dev/full"));
    let stderr = text(&output.stderr);
    assert_eq!((output.status.code(), stderr.lines().count()), (Some(1), 1), "{stderr}");
    assert!(stderr.contains("the command succeeded, but cannot write"), "{stderr}");
    let output = shell(&format!("{recover} | true"));
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), String::new()));
}

/// A child process that is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

#[test]
#[ignore = "slow"]
fn a_replica_keeps_serving_when_its_log_is_not_read() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = quorumgate_command_in(dir.path(), &["--log.level=debug"]);
    let mut running = Running(command.stderr(Stdio::piped()).spawn().unwrap());
    let mut log = BufReader::new(running.0.stderr.take().unwrap()).lines().map(Result::unwrap);
    let line = log.find(|line| line.contains("msg=listening")).unwrap();
    let address = line.split(" address=").nth(1).unwrap().split(' ').next().unwrap();
    let address = address.parse().unwrap();
    let send = |method: &str, path: &str, body: &str| {
        crate::harness::http::send(address, method, path, body.as_bytes())
    };
    // Each push is rejected with a log line that quotes part of it. Debug lines have no rate limit.
    let sample = format!("m{{x=\"{}\"}} 1\n", "x".repeat(20_000));
    let dropped = (0..400).find_map(|_| {
        for _ in 0..10 {
            assert_eq!(send("PUT", "/metrics/job/a", &sample.repeat(2)).status, 400);
        }
        let dropped = send("GET", "/-/metrics", "").metric("quorumgate_log_lines_dropped_total");
        dropped.filter(|dropped| *dropped > 0.0)
    });
    let dropped = dropped.expect("the log queue is unbounded");
    assert_eq!(send("GET", "/-/healthy", "").status, 200);

    let warning = log.find(|line| line.contains("log lines were dropped")).unwrap();
    let lines: f64 = warning.split(" lines=").nth(1).unwrap().parse().unwrap();
    assert!(lines >= dropped, "{warning}");
    assert!(signal("TERM", &[running.0.id()]));
    // The last lines are flushed, now that the log is read.
    assert!(log.any(|line| line.contains("msg=stopped")));
    assert!(running.0.wait().unwrap().success());
}

#[test]
#[ignore = "slow"]
fn silent_connections_to_the_peer_port_are_closed() {
    let mut nodes = [Node::new("a"), Node::new("b")];
    let addresses = [nodes[0].address(), nodes[1].address()];
    for node in &mut nodes {
        node.start(&addresses, 2);
    }
    let works = |job: &str| {
        let pushed = nodes[1].server().send("PUT", &format!("/metrics/job/{job}"), "m 1\n");
        (pushed.status == 200).then_some(())
    };
    eventually(WAIT_TIMEOUT, "a cluster", || works("a"));
    let files = || fs::read_dir(format!("/proc/{}/fd", nodes[0].server().pid())).unwrap().count();
    let before = files();
    let mut clients: Vec<TcpStream> =
        (0..400).map(|_| TcpStream::connect(&addresses[0]).unwrap()).collect();
    for (client, preface) in clients.iter_mut().zip(["", "G", "PRI * HTTP/2.0\r\n"].iter().cycle())
    {
        // Some connections are closed already.
        drop(client.write_all(preface.as_bytes()));
    }
    assert!(files() < before + 300, "{} open files", files());
    works("b").unwrap();
    for mut client in clients {
        client.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        let ended = client.read_to_end(&mut Vec::new());
        let kept = ended.is_err_and(|err| err.kind() == std::io::ErrorKind::WouldBlock);
        assert!(!kept, "a silent connection is kept");
    }
    works("c").unwrap();
}

/// The owner of every file and directory below `path`, inclusive.
fn owners(path: &Path) -> Vec<(String, u32)> {
    use std::os::unix::fs::MetadataExt as _;
    let mut found = vec![(path.display().to_string(), fs::metadata(path).unwrap().uid())];
    if path.is_dir() {
        found.extend(fs::read_dir(path).unwrap().flat_map(|entry| owners(&entry.unwrap().path())));
    }
    found
}

#[test]
#[ignore = "needs root"]
fn recovery_as_root_preserves_the_owner_of_the_data_directory() {
    const NOBODY: u32 = 65534;
    let home = tempfile::tempdir().unwrap();
    let server = Server::start_in(home.path(), &[]);
    assert_eq!(server.send("PUT", "/metrics/job/a", "m 1\n").status, 200);
    let file = home.path().join("backup").display().to_string();
    ctl_ok(&["snapshot", "save", &file, "--endpoint", &format!("http://{}", server.addr())]);
    drop(server);
    let data = home.path().join("data").display().to_string();
    let new = home.path().join("new").display().to_string();
    assert!(shell(&format!("chown -R {NOBODY} {}", home.path().display())).status.success());
    for words in [
        format!("recover --storage.path {data}; [ $? = 2 ]"),
        format!("recover --force-new-cluster --storage.path {data}"),
        format!("ctl snapshot restore {file} --force --storage.path {data}"),
        format!("ctl snapshot restore {file} --storage.path {new}"),
        format!("ctl snapshot restore {file} --if-new --storage.path {new}"),
        format!("ctl snapshot restore {file} --storage.path {new}; [ $? = 1 ]"),
    ] {
        let output = shell(&format!("$QG {words}"));
        assert!(output.status.success(), "{words}: {}", text(&output.stderr));
        for (path, owner) in owners(home.path()) {
            assert_eq!(owner, NOBODY, "{words}: {path}");
        }
    }
}

/// A bind mount that is unmounted on drop.
struct Mounted<'a>(&'a str);

impl Drop for Mounted<'_> {
    fn drop(&mut self) {
        shell(&format!("umount -l {}", self.0));
    }
}

#[test]
#[ignore = "needs root"]
fn recover_detects_a_mount_point_before_it_moves_any_file() {
    let home = tempfile::tempdir().unwrap();
    let server = Server::start_in(home.path(), &[]);
    assert_eq!(server.send("PUT", "/metrics/job/a", "m 1\n").status, 200);
    drop(server);
    let snapshots = home.path().join("data/snapshots").display().to_string();
    fs::create_dir_all(&snapshots).unwrap();
    assert!(shell(&format!("mount --bind {snapshots} {snapshots}")).status.success());
    let mounted = Mounted(&snapshots);
    let data = home.path().join("data").display().to_string();
    let output = shell(&format!("$QG recover --force-new-cluster --storage.path {data}"));
    let again = Server::start_in(home.path(), &[]);
    let metrics = again.get("/metrics");
    drop((again, mounted));
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("mount point") && stderr.contains("nothing was changed"), "{stderr}");
    assert!(metrics.contains("job=\"a\"") && !home.path().join("data/set-aside-1").exists());
}
