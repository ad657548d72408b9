//! Detection and repair of lost tails and corrupt entries.

use super::*;

/// Truncates the newest file throughout its length, including at batch boundaries.
#[test]
fn every_lost_tail_is_detected_and_can_be_repaired() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    for index in 0..12 {
        append(&log, vec![record(index, 20)]);
        log.save_vote(Bytes::from(format!("vote {index}")), expect_ok());
    }
    log.truncate_after(Some(8), expect_ok());
    flush(&log);
    log.close();
    let file = "raft-log/0000000000000001.raftlog";
    let content = std::fs::read(dir.path().join(file)).unwrap();
    for len in (0..content.len()).step_by(7) {
        let victim = temp_dir();
        copy_dir(dir.path(), victim.path());
        std::fs::write(victim.path().join(file), &content[..len]).unwrap();
        let (log, recovered) = open_with(victim.path(), small()).unwrap();
        let lost = recovered.lost_tail.unwrap();
        assert!(lost.mark_next == 9 && lost.batches > 0, "{len}: {lost:?}");
        assert_eq!(log.vote(), Some(Bytes::from_static(b"vote 11")), "the mark knows the vote");
        let (done, receiver) = callback();
        log.save_vote(Bytes::from_static(b"another"), done);
        assert_eq!(receiver.recv().unwrap().unwrap_err().kind(), io::ErrorKind::InvalidData);
        drop(log);
        if len % 5 > 0 {
            continue;
        }
        // The next start detects the loss again.
        let (log, recovered) = open_with(victim.path(), small()).unwrap();
        assert_eq!(recovered.lost_tail.unwrap().mark_next, 9);
        assert!(log.reset_to(7, Bytes::new()).is_err(), "entry 8 was durable");
        log.reset_to(8, Bytes::from_static(b"eight")).unwrap();
        append(&log, vec![record(9, 5)]);
        log.close();
        let log = open(victim.path());
        assert_eq!((log.first_index(), log.last_index()), (Some(9), Some(9)));
        assert_eq!(log.vote(), Some(Bytes::from_static(b"vote 11")));
        assert_eq!(log.purged_marker(), Some(Bytes::from_static(b"eight")));
    }
}

#[test]
fn corrupt_entries_are_reported_and_can_be_purged() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    for index in 0..30 {
        append(&log, vec![record(index, 500)]);
    }
    log.close();
    let file = dir.path().join("raft-log/0000000000000001.raftlog");
    let mut content = std::fs::read(&file).unwrap();
    for index in [5, 11] {
        let bytes = record(index, 500).bytes;
        let at = content.windows(100).position(|window| window == &bytes[..100]).unwrap();
        content[at + 50] ^= 4;
    }
    std::fs::write(&file, &content).unwrap();
    let (log, recovered) = open_with(dir.path(), small()).unwrap();
    let damage = recovered.corruption.unwrap();
    assert_eq!((damage.first, damage.last, recovered.lost_tail), (5, 11, None));
    assert_eq!(log.read(5..6, 1).unwrap_err().kind, Kind::Corrupt);
    assert_eq!(log.read(12..13, 1).unwrap(), vec![record(12, 500)]);
    assert!(log.reset_to(10, Bytes::new()).is_err());
    log.reset_to(11, Bytes::from_static(b"m")).unwrap();
    append(&log, vec![record(30, 1)]);
    log.close();
    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index()), (Some(12), Some(30)));
    assert_eq!(log.read(12..31, usize::MAX).unwrap().len(), 19);
}

#[test]
fn stale_log_with_newer_mark_is_detected() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    append(&log, vec![record(0, 10)]);
    log.close();
    let yesterday = temp_dir();
    copy_dir(&dir.path().join("raft-log"), yesterday.path());
    let log = open(dir.path());
    log.save_vote(Bytes::from_static(b"today"), expect_ok());
    log.close();
    std::fs::remove_dir_all(dir.path().join("raft-log")).unwrap();
    copy_dir(yesterday.path(), &dir.path().join("raft-log"));
    let (log, recovered) = open_with(dir.path(), small()).unwrap();
    assert!(recovered.lost_tail.is_some());
    assert_eq!(log.vote(), Some(Bytes::from_static(b"today")));
}

/// No crash leaves an older file without a valid header, so nothing may be truncated.
#[test]
fn unopenable_log_is_rejected_in_one_line_and_left_unchanged() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    for index in 0..40 {
        append(&log, vec![record(index, 10_000)]);
    }
    log.close();
    let before = files(&dir.path().join("raft-log"));
    let mut logs = before.iter().filter(|path| path.extension().is_some_and(|e| e == "raftlog"));
    let file = logs.next().unwrap();
    assert!(logs.count() > 2);
    let intact = std::fs::read(file).unwrap();
    let mut corrupted = intact.clone();
    corrupted[3] ^= 1;
    std::fs::write(file, &corrupted).unwrap();
    for _ in 0..2 {
        let error = open_with(dir.path(), small()).unwrap_err();
        assert_eq!(error.kind, Kind::Corrupt);
        let (line, log_dir) = (error.to_string(), dir.path().join("raft-log"));
        let prefix = format!(
            "the raft log is corrupt: {}: it cannot be opened, so its last index is unknown: ",
            log_dir.display()
        );
        assert!(line.starts_with(&prefix), "{line}");
        let advice = "; nothing was changed: restore the data directory from a backup, or move it \
                      away (and keep it) to start empty";
        assert!(line.ends_with(advice), "{line}");
        assert!(!line.contains('\n'), "{line}");
        assert_eq!(std::fs::read(file).unwrap(), corrupted);
    }
    // Restoring the file from a backup recovers all entries.
    std::fs::write(file, &intact).unwrap();
    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index()), (Some(0), Some(39)));
}
