//! Purged space goes back to the disk, and nothing is written for it.

use std::time::{Duration, Instant};

use super::*;

/// Waits for the thread that deletes files.
fn eventually(what: &str, is_so: impl Fn() -> bool) {
    let end = Instant::now() + Duration::from_secs(30);
    while !is_so() {
        assert!(Instant::now() < end, "waited too long for {what}");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Bytes of the log's files whose names end so.
fn bytes_of(dir: &Path, extension: &str) -> u64 {
    let files = files(&dir.join("raft-log")).into_iter();
    let files = files.filter(|file| file.extension().is_some_and(|found| found == extension));
    files.map(|file| std::fs::metadata(file).map_or(0, |file| file.len())).sum()
}

fn purge(log: &RaftLog, upto: u64) {
    log.purge(upto, Bytes::from_static(b"m"), quick());
    settle(log);
}

#[test]
fn purging_gives_the_space_back() {
    let dir = scratch();
    new_folder(dir.path());
    let log = open(dir.path());
    let mut next = 0;
    for round in 0..5 {
        let end = next + 1500;
        // Not all at once: what is waiting is written in one piece, into one file.
        while next < end {
            append(&log, (next..next + 20).map(|index| record(index, 1000)).collect());
            next += 20;
        }
        let full = log.stats().unwrap();
        assert!(full.bytes_on_disk > 1_500_000, "round {round}: {full:?}");
        purge(&log, next - 10);
        eventually("the space", || log.stats().unwrap().bytes_on_disk < 300_000);
        assert_eq!((log.stats().unwrap().entries, log.reclaim_error()), (9, None));
    }
    log.close();
    assert_eq!(open(dir.path()).first_index(), Some(next - 9));
}

/// raft-engine's own purge writes what is still needed again, which a full disk has no room for.
#[test]
fn nothing_is_written_again_to_give_space_back() {
    let dir = scratch();
    new_folder(dir.path());
    let log = open(dir.path());
    // Few and large, as the pushes of many series are.
    append(&log, vec![record(0, 1)]);
    for index in 1..=40 {
        append(&log, vec![record(index, 50_000)]);
    }
    for upto in [12, 20, 28] {
        purge(&log, upto);
        let needed = (40 - upto) * 50_000;
        eventually("the space", || bytes_of(dir.path(), "raftlog") < needed + 200_000);
        assert!(bytes_of(dir.path(), "rewrite") < 100);
    }
    log.close();
    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index()), (Some(29), Some(40)));
    assert_eq!(log.read(29..41, usize::MAX).unwrap().len(), 12);
}

/// As version 0.2.0 leaves them.
#[test]
fn entries_that_were_written_again_go_once_they_are_purged() {
    let dir = scratch();
    new_folder(dir.path());
    let log = open(dir.path());
    for index in 0..100 {
        append(&log, vec![record(index, 100_000)]);
    }
    purge(&log, 59);
    log.close();
    let bytes = raft_engine::ReadableSize(64 << 10);
    let config = raft_engine::Config {
        dir: dir.path().join("raft-log").to_str().unwrap().to_owned(),
        target_file_size: bytes,
        purge_threshold: bytes,
        enable_log_recycle: false,
        ..raft_engine::Config::default()
    };
    raft_engine::Engine::open(config).unwrap().purge_expired_files().unwrap();
    assert!(bytes_of(dir.path(), "rewrite") > 2_000_000);

    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index()), (Some(60), Some(99)));
    append(&log, vec![record(100, 10)]);
    purge(&log, 70);
    log.close();
    let log = open(dir.path());
    assert_eq!(log.read(71..101, usize::MAX).unwrap().len(), 30);
    purge(&log, 99);
    // The next start does not know which of them were there before, and looks again.
    append(&log, vec![record(101, 10)]);
    purge(&log, 100);
    eventually("the space", || bytes_of(dir.path(), "rewrite") < 100);
    log.close();
    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index()), (Some(101), Some(101)));
}

#[test]
fn a_file_that_cannot_be_deleted_is_told_and_tried_again() {
    let dir = scratch();
    new_folder(dir.path());
    let log = open(dir.path());
    for index in 0..20 {
        append(&log, vec![record(index, 50_000)]);
    }
    // Not even root deletes a folder as a file.
    let first = dir.path().join("raft-log/0000000000000001.raftlog");
    std::fs::rename(&first, dir.path().join("away")).unwrap();
    std::fs::create_dir(&first).unwrap();
    purge(&log, 10);
    eventually("the failure", || log.reclaim_error().is_some());
    assert!(bytes_of(dir.path(), "raftlog") > 800_000, "a gap would hide what is before it");
    std::fs::remove_dir(&first).unwrap();
    purge(&log, 15);
    eventually("the space", || bytes_of(dir.path(), "raftlog") < 300_000);
    eventually("the end of it", || log.reclaim_error().is_none());
}

#[test]
#[ignore = "needs root"]
fn a_full_disk_fails_writes_and_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mount = std::process::Command::new("mount")
        .args(["-t", "tmpfs", "-o", "size=1m", "tmpfs"])
        .arg(dir.path())
        .output();
    if !mount.is_ok_and(|output| output.status.success()) {
        // The output of `eprintln!` is hidden when a test passes.
        let line = b"SKIPPED a_full_disk_fails_writes_and_loses_nothing: cannot mount a tmpfs\n";
        return io::Write::write_all(&mut io::stderr(), line).unwrap();
    }
    let result = std::panic::catch_unwind(|| fill_the_disk(dir.path()));
    let unmount = std::process::Command::new("umount").arg("-l").arg(dir.path()).status();
    assert!(unmount.unwrap().success());
    result.unwrap();
}

fn fill_the_disk(dir: &Path) {
    let path = dir.join("storage");
    new_folder(&path);
    std::fs::write(dir.join("filler"), vec![0; 300 << 10]).unwrap();
    let log = open(&path);
    let mut acknowledged = 0;
    let error = loop {
        let (done, answer) = waiting();
        log.append(vec![record(acknowledged, 5000)], done);
        match answer.recv().unwrap() {
            Ok(()) => acknowledged += 1,
            Err(error) => break error,
        }
    };
    assert!(acknowledged > 50 && error.to_string().contains("space"), "{error}");
    // It stays failed although there is room again: what is on disk has to be read anew.
    std::fs::remove_file(dir.join("filler")).unwrap();
    let (done, answer) = waiting();
    log.save_vote(Bytes::from_static(b"v"), done);
    assert!(answer.recv().unwrap().is_err());
    log.close();
    let log = open(&path);
    assert!(log.last_index().unwrap() + 1 >= acknowledged);
    let next = log.last_index().unwrap() + 1;
    for index in 0..next {
        assert_eq!(log.read(index..index + 1, 1).unwrap(), vec![record(index, 5000)]);
    }
    append(&log, vec![record(next, 100)]);
}
