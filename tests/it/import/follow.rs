//! Migrations that last: deleted groups, `--follow`, and an address with several Pushgateways.

use std::fs::File;
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use super::*;
use crate::harness::eventually;
use crate::harness::process::{WAIT_TIMEOUT, free_port, quorumgate_command};
use crate::support::process::Process;
use crate::support::proxy::{Proxy, relay};

fn send(server: &Server, method: &str, job: &str, body: &str) {
    assert!(server.send(method, &format!("/metrics/job/{job}"), body).status < 300);
}

fn has(server: &Server, job: &str, value: u32) -> bool {
    server.get("/metrics").contains(&format!("\nm{{instance=\"\",job=\"{job}\"}} {value}\n"))
}

fn until_copied(server: &Server, job: &str, value: u32) {
    eventually(WAIT_TIMEOUT, job, || has(server, job, value).then_some(()));
}

/// A running `ctl group import --follow`.
struct Follow {
    output: tempfile::NamedTempFile,
    _process: Process,
}

impl Follow {
    fn start(old: &Server, new: &Server, flags: &[&str]) -> Follow {
        let output = tempfile::NamedTempFile::new().unwrap();
        let mut command = quorumgate_command();
        command.arg("ctl").args(import(&url(old), &url(new))).arg("--follow").args(flags);
        let log = File::options().append(true).open(output.path()).unwrap();
        Follow { _process: Process(command.stdout(log).spawn().unwrap()), output }
    }

    fn until(&self, part: &str) -> String {
        let read = || std::fs::read_to_string(self.output.path()).unwrap();
        eventually(WAIT_TIMEOUT, part, || Some(read()).filter(|it| it.contains(part)))
    }
}

#[test]
#[ignore = "needs the Pushgateway"]
fn only_a_backup_or_replace_brings_a_deleted_group_back() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name).display().to_string();
    let flag = format!("--persistence.file={}", path("file"));
    let Some(mut old) = Server::start_pushgateway(&[&flag]) else { return };
    let mut new = Server::start_in(home.path(), &[]);
    for job in ["path", "selector", "uncopied"] {
        send(&old, "PUT", job, "m 1\n");
    }
    send(&new, "DELETE", "uncopied", "");
    assert_eq!(counts(&ctl_json(&import(&url(&old), &url(&new)))), [2, 1, 0, 0]);
    std::fs::create_dir(path("backups")).unwrap();
    ctl_ok(&["snapshot", "save", &path("backups"), "--endpoint", &url(&new)]);
    send(&new, "DELETE", "path", "");
    ctl_ok(&["group", "delete", "job='selector'", "--endpoint", &url(&new)]);
    new.kill();

    let new = Server::start_in(home.path(), &[]);
    let report = ctl_json(&import(&url(&old), &url(&new)));
    assert_eq!(counts(&report), [0, 3, 0, 0]);
    assert!(results(&report, "path")[0].1.contains("deleted here"), "{report}");
    old.signal("TERM");
    old.wait();
    let to = url(&new);
    assert_eq!(counts(&ctl_json(&import(&path("file"), &to))), [0, 3, 0, 0]);
    assert_eq!(counts(&ctl_json(&import(&path("backups"), &to))), [2, 0, 0, 0]);
    assert!(has(&new, "path", 1) && !has(&new, "uncopied", 1));
    ctl_ok(&[&import(&path("file"), &to)[..], &["--replace"]].concat());
    assert!(has(&new, "uncopied", 1));
}

#[test]
#[ignore = "needs the Pushgateway"]
fn follow_copies_pushes_and_reports_what_has_not_moved() {
    let Some(old) = Server::start_pushgateway(&[]) else { return };
    let new = Server::start(&[]);
    for job in ["moves", "ends", "ended_unseen"] {
        send(&old, "PUT", job, "m 1\n");
    }
    let follow = Follow::start(&old, &new, &[]);
    let output = follow.until("these jobs last pushed to the source");
    assert!(output.contains("\nmoves ") && has(&new, "moves", 1), "{output}");
    send(&old, "PUT", "moves", "m 2\n");
    until_copied(&new, "moves", 2);
    send(&old, "DELETE", "ends", "");
    follow.until("{job=\"ends\"} the source no longer has it");
    assert!(has(&new, "ends", 1));

    // A group that the source has created again is no plain copy, but is still known as imported.
    send(&old, "DELETE", "ended_unseen", "");
    send(&old, "PUT", "ended_unseen", "m 2\n");
    until_copied(&new, "ended_unseen", 2);
    drop(follow);
    send(&old, "DELETE", "ended_unseen", "");
    let follow = Follow::start(&old, &new, &["-o", "json"]);
    let output = follow.until("\"status\"");
    let events: Vec<Value> = output.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    let named = events.iter().filter(|it| it["event"] == "not_in_source");
    assert_eq!(named.map(|it| &it["labels"]["job"]).collect::<Vec<_>>(), ["ended_unseen", "ends"]);
    assert_eq!(events[2]["jobs"].as_array().unwrap().len(), 1, "{output}");
    // Neither a rejected push nor a deletion shows that the job has moved.
    assert_eq!(new.send("PUT", "/metrics/job/moves", "m 1\nm 2\n").status, 400);
    send(&old, "PUT", "wiped", "m 1\n");
    follow.until("\"job\":\"wiped\"");
    send(&new, "DELETE", "wiped", "");
    follow.until("\"skipped\"");
    send(&old, "PUT", "marker", "m 1\n");
    let output = follow.until("\"job\":\"marker\"");
    let status: Value = serde_json::from_str(output.lines().last().unwrap()).unwrap();
    assert_eq!(status["jobs"].as_array().unwrap().len(), 3, "{output}");
    for job in ["moves", "wiped", "marker"] {
        send(&new, "PUT", job, "m 3\n");
    }
    follow.until("\"jobs\":[]");
    assert!(has(&new, "moves", 3));
}

#[test]
#[ignore = "needs the Pushgateway"]
fn follow_needs_evidence_of_a_move_and_updates_a_restored_group() {
    let Some(old) = Server::start_pushgateway(&[]) else { return };
    let (new, home) = (Server::start(&[]), tempfile::tempdir().unwrap());
    let (backup, to) = (home.path().join("backup").display().to_string(), url(&new));
    let follow = Follow::start(&old, &new, &[]);
    follow.until("it is unknown which jobs push to it");
    send(&old, "PUT", "job", "m 1\n");
    until_copied(&new, "job", 1);
    ctl_ok(&["snapshot", "save", &backup, "--endpoint", &to]);
    send(&old, "PUT", "job", "m 2\n");
    until_copied(&new, "job", 2);
    send(&new, "DELETE", "job", "");
    follow.until("skipped");
    ctl_ok(&import(&backup, &to));
    until_copied(&new, "job", 2);

    send(&old, "DELETE", "job", "");
    follow.until("the source no longer has it");
    send(&new, "DELETE", "job", "");
    send(&old, "PUT", "marker", "m 1\n");
    let output = follow.until("\nmarker ");
    let table = output.rsplit("LAST PUSH").next().unwrap();
    assert!(table.contains("\njob ") && !output.contains("every job has moved"), "{output}");
    send(&new, "PUT", "job/run/2", "m 3\n");
    send(&new, "PUT", "marker", "m 3\n");
    follow.until("every job has moved");
}

#[test]
#[ignore = "needs the Pushgateway"]
fn follow_survives_outages_and_the_loss_of_the_clusters_data() {
    let Some(old) = Server::start_pushgateway(&[]) else { return };
    let (home, at) =
        (tempfile::tempdir().unwrap(), format!("--web.listen-address={}", free_port()));
    let mut new = Server::start_bare(home.path(), &[&at]);
    send(&old, "PUT", "early", "m 1\n");
    let follow = Follow::start(&old, &new, &["--timeout=1s"]);
    until_copied(&new, "early", 1);

    old.signal("STOP");
    follow.until("cannot copy; retrying: cannot read the source");
    old.signal("CONT");
    follow.until("copying again");

    new.kill();
    send(&old, "PUT", "late", "m 1\n");
    let empty = tempfile::tempdir().unwrap();
    let new = Server::start_bare(empty.path(), &[&at]);
    until_copied(&new, "late", 1);
    until_copied(&new, "early", 1);
}

#[test]
#[ignore = "needs the Pushgateway"]
fn an_address_with_two_pushgateways_is_rejected() {
    let [Some(a), Some(b)] = [(); 2].map(|()| Server::start_pushgateway(&[])) else { return };
    let new = Server::start(&[]);
    send(&a, "PUT", "a", "m 1\n");
    let (at, turn, backends) = (free_port(), Arc::new(AtomicUsize::new(0)), [a.addr(), b.addr()]);
    // Enough requests in a row reach the first one to read all of it.
    let _balancer = Proxy::start(at, move |client, _| {
        let to = backends[usize::from(turn.fetch_add(1, SeqCst) % 10 == 9)];
        relay(client, &TcpStream::connect(to).unwrap(), |_: &[u8]| true, |_: &[u8]| true);
    });
    for flags in [&[][..], &["--follow"]] {
        let err = ctl_fails(1, &[&import(&format!("http://{at}"), &url(&new))[..], flags].concat());
        assert!(err.contains("import each one from its own address"), "{err}");
    }
    assert!(!has(&new, "a", 1));
}
