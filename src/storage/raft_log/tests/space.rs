//! Disk space: purging frees it without rewriting entries, and a full disk loses nothing.

use std::time::{Duration, Instant};

use super::*;

/// Polls until the reclaimer thread has made `condition` true.
fn eventually(what: &str, condition: impl Fn() -> bool) {
    let end = Instant::now() + Duration::from_secs(30);
    while !condition() {
        assert!(Instant::now() < end, "waited too long for {what}");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Total size of the log's files with this extension.
fn bytes_of(dir: &Path, extension: &str) -> u64 {
    let files = files(&dir.join("raft-log")).into_iter();
    let files = files.filter(|file| file.extension().is_some_and(|found| found == extension));
    files.map(|file| std::fs::metadata(file).map_or(0, |file| file.len())).sum()
}

fn purge(log: &RaftLog, upto: u64) {
    log.purge(upto, Bytes::from_static(b"m"), expect_ok());
    flush(log);
}

#[test]
fn purging_frees_space() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    let mut next = 0;
    for round in 0..5 {
        let end = next + 1500;
        // Append in steps, because all queued records are written as one batch to one file.
        while next < end {
            append(&log, (next..next + 20).map(|index| record(index, 1000)).collect());
            next += 20;
        }
        let full = log.stats().unwrap();
        assert!(full.bytes_on_disk > 1_500_000, "round {round}: {full:?}");
        purge(&log, next - 10);
        eventually("space to be freed", || log.stats().unwrap().bytes_on_disk < 300_000);
        assert_eq!((log.stats().unwrap().entries, log.reclaim_error()), (9, None));
    }
    log.close();
    assert_eq!(open(dir.path()).first_index(), Some(next - 9));
}

/// raft-engine's own purge rewrites live entries, which fails on a full disk.
#[test]
fn purging_rewrites_nothing() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    // Few, large entries, like pushes with many series.
    append(&log, vec![record(0, 1)]);
    for index in 1..=40 {
        append(&log, vec![record(index, 50_000)]);
    }
    for upto in [12, 20, 28] {
        purge(&log, upto);
        let needed = (40 - upto) * 50_000;
        eventually("space to be freed", || bytes_of(dir.path(), "raftlog") < needed + 200_000);
        assert!(bytes_of(dir.path(), "rewrite") < 100);
    }
    log.close();
    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index()), (Some(29), Some(40)));
    assert_eq!(log.read(29..41, usize::MAX).unwrap().len(), 12);
}

/// Version 0.2.0 leaves such rewrite files.
#[test]
fn rewrite_files_are_deleted_once_purged() {
    let dir = temp_dir();
    init_data_dir(dir.path());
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
    // After a restart, any existing entry may be in a rewrite file, so purge past all of them.
    append(&log, vec![record(101, 10)]);
    purge(&log, 100);
    eventually("space to be freed", || bytes_of(dir.path(), "rewrite") < 100);
    log.close();
    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index()), (Some(101), Some(101)));
}

#[test]
fn failed_deletion_is_reported_and_retried() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    for index in 0..20 {
        append(&log, vec![record(index, 50_000)]);
    }
    // Removing a directory as a file fails even for root.
    let first = dir.path().join("raft-log/0000000000000001.raftlog");
    std::fs::rename(&first, dir.path().join("away")).unwrap();
    std::fs::create_dir(&first).unwrap();
    purge(&log, 10);
    eventually("the failure", || log.reclaim_error().is_some());
    assert!(bytes_of(dir.path(), "raftlog") > 800_000, "a gap would hide what is before it");
    std::fs::remove_dir(&first).unwrap();
    purge(&log, 15);
    eventually("space to be freed", || bytes_of(dir.path(), "raftlog") < 300_000);
    eventually("the error to clear", || log.reclaim_error().is_none());
}

#[test]
#[ignore = "needs root"]
fn a_full_disk_delays_writes_and_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mount = std::process::Command::new("mount")
        .args(["-t", "tmpfs", "-o", "size=1m", "tmpfs"])
        .arg(dir.path())
        .output();
    if !mount.is_ok_and(|output| output.status.success()) {
        // The output of `eprintln!` is hidden when a test passes.
        let line = b"SKIPPED a_full_disk_delays_writes_and_loses_nothing: cannot mount a tmpfs\n";
        return io::Write::write_all(&mut io::stderr(), line).unwrap();
    }
    let result = std::panic::catch_unwind(|| fill_the_disk(dir.path()));
    let unmount = std::process::Command::new("umount").arg("-l").arg(dir.path()).status();
    assert!(unmount.unwrap().success());
    result.unwrap();
}

fn fill_the_disk(dir: &Path) {
    let path = dir.join("storage");
    init_data_dir(&path);
    std::fs::write(dir.join("filler"), vec![0; 300 << 10]).unwrap();
    let log = open(&path);
    let mut appended = 0;
    let mut append_until_blocked = || loop {
        let (done, receiver) = callback();
        log.append(vec![record(appended, 5000)], done);
        appended += 1;
        match receiver.recv_timeout(Duration::from_millis(300)) {
            Ok(result) => result.unwrap(),
            Err(_) if log.free_bytes().unwrap() == 0 => break receiver,
            Err(_) => {}
        }
    };
    let blocked = append_until_blocked();
    let filler = std::fs::File::options().write(true).open(dir.join("filler")).unwrap();
    filler.set_len(200 << 10).unwrap();
    blocked.recv().unwrap().unwrap();
    drop(append_until_blocked());
    // Closing the log fails the write that waits.
    let acknowledged = log.durable_index().unwrap() + 1;
    log.close();
    filler.set_len(0).unwrap();
    let log = open(&path);
    assert!(log.last_index().unwrap() + 1 >= acknowledged);
    let next = log.last_index().unwrap() + 1;
    for index in 0..next {
        assert_eq!(log.read(index..index + 1, 1).unwrap(), vec![record(index, 5000)]);
    }
    append(&log, vec![record(next, 100)]);
}
