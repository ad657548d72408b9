//! An fsync that fails: the process must stop, and never acknowledge on a second try.

use super::disk::Disk;
use super::full_disk::incompressible;
use super::load::{Book, CLIENTS};
use super::{FLAGS, check, push_some, skip};
use crate::harness::process::{PATIENCE, Server};
use crate::harness::{eventually, http, say};
use crate::support::disk::fill;
use crate::support::sync::{self, Switch};

#[test]
fn a_failed_fsync_stops_the_process() {
    stops_the_process("fail");
}

/// As the kernel has it: the next fsync succeeds, although the pages are gone.
#[test]
fn an_fsync_that_fails_once_stops_the_process() {
    stops_the_process("fail-once");
}

/// The system shows what it could not write as if it were on the disk, until it needs the memory.
#[test]
#[ignore = "needs root"]
fn what_a_failed_fsync_leaves_in_memory_is_not_durable() {
    let Some(disk) = Disk::thin(192, 32) else {
        return skip("root, loop mounts and tmpfs");
    };
    let folder = &disk.folder;
    let mut server = Server::gate_in(folder, FLAGS);
    assert_eq!(server.send("PUT", "/metrics/job/before", "a 1\n").status, 200);
    let filler = disk.backing().join("filler");
    fill(&filler, 0).unwrap();
    // Of many pages: the next start writes to the last one only.
    let large = http::request("PUT", "/metrics/job/large", &[], incompressible(1).as_bytes());
    let answer = http::exchange(server.addr(), &large);
    assert!(!answer.is_ok_and(|answer| answer.status == 200), "acknowledged");
    eventually(PATIENCE, "the process to stop", || server.has_stopped().then_some(()));
    std::fs::remove_file(&filler).unwrap();

    // Where the system fails to read such pages until the disk is mounted anew, refusing is right, too.
    let start = || Server::gate_in(folder, FLAGS);
    let mut server = std::panic::catch_unwind(start).unwrap_or_else(|why| {
        let why = why.downcast_ref::<String>().unwrap();
        assert!(why.contains("could not be read, and was left unchanged"), "{why}");
        disk.power_on().unwrap();
        start()
    });
    assert_eq!(server.send("PUT", "/metrics/job/after", "a 1\n").status, 200);
    server.kill();
    disk.power_on().unwrap();
    let text = Server::gate_in(folder, FLAGS).send("GET", "/metrics", "").text();
    assert!(text.contains("job=\"before\"") && text.contains("job=\"after\""), "{text}");
}

fn stops_the_process(fault: &str) {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let Ok(library) = sync::library(folder.path()) else {
        return skip("a C compiler");
    };
    let switch = Switch::new(folder.path(), "sync");
    let (name, file) = switch.variable();
    let environment = [("LD_PRELOAD", library.as_str()), (name, file.as_str())];
    let mut server = Server::gate_with(folder.path(), FLAGS, &environment);
    let load = push_some(&server, Book::default(), 20);
    switch.on(fault);
    eventually(PATIENCE, "an fsync of the log to fail", || {
        switch.fired().contains('L').then_some(())
    });

    // From here on nothing is acknowledged, but for what was on its way to its client already.
    let before = load.answered();
    let late = http::request("PUT", "/metrics/job/late", &[], b"late 1\n");
    let mut refused = 0;
    eventually(PATIENCE, "the process to stop", || {
        // Where nobody answers any more, nothing is acknowledged either.
        if let Ok(answer) = http::exchange(server.addr(), &late) {
            assert_ne!(answer.status, 200, "acknowledged after a failed fsync");
            refused += 1;
        }
        server.has_stopped().then_some(())
    });
    let status = server.wait();
    assert!(!status.success(), "stopping on a failed fsync is not a success: {status}");
    assert!(server.stderr().contains("level=error"), "{}", server.stderr());
    let book = load.finish();
    let more = book.answered() - before;
    assert!(more <= CLIENTS, "{more} pushes were acknowledged after a failed fsync");
    say(&format!("failed fsync: {more} answers were on their way, {refused} late pushes refused"));

    switch.off();
    let server = Server::gate_in(folder.path(), FLAGS);
    check(&server, &book);
}
