//! Read errors without corruption, as in an outage of network storage.

use super::super::super::failing;
use super::*;

const ENTRIES: u64 = 60;

/// Creates a log that spans several files.
fn filled() -> tempfile::TempDir {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    for index in 0..ENTRIES {
        append(&log, vec![record(index, 3000)]);
    }
    log.close();
    dir
}

fn assert_intact(dir: &Path) {
    let log = open(dir);
    assert_eq!((log.first_index(), log.last_index()), (Some(0), Some(ENTRIES - 1)));
}

/// raft-engine treats a read error as a torn tail.
#[test]
fn read_error_at_startup_truncates_nothing() {
    let dir = filled();
    let log_dir = dir.path().join("raft-log");
    let sizes = || -> Vec<u64> {
        files(&log_dir).iter().map(|file| std::fs::metadata(file).unwrap().len()).collect()
    };
    let before = sizes();
    let mut failures = 0;
    for after in 0.. {
        failing::fail_reads(&log_dir, after, 1);
        let opened = open_with(dir.path(), small());
        let error = opened.err();
        assert!(!failing::clear_faults(&log_dir), "the read after {after} did not fail: {error:?}");
        let Some(error) = error else { break };
        assert_eq!(error.kind, Kind::Io, "{error}");
        let line = error.to_string();
        assert!(line.contains("Input/output error (os error 5)"), "{line}");
        assert!(!line.contains("nothing was changed"), "{line}");
        assert_eq!(sizes(), before, "after {after}: {line}");
        failures += 1;
    }
    assert!(failures > 8, "{failures}");
    // Later reads verify the entries. An error that outlasts the retry is no corruption either.
    failing::fail_reads(&log_dir, failures + 8, u64::MAX);
    assert_eq!(open_with(dir.path(), small()).unwrap_err().kind, Kind::Io);
    failing::clear_faults(&log_dir);
    assert_intact(dir.path());
}

/// An I/O error is not corruption. Without a retry, it would stop a leader with a lagging follower.
#[test]
fn an_entry_that_cannot_be_read_once_is_read_again() {
    let dir = filled();
    let log_dir = dir.path().join("raft-log");
    let log = open(dir.path());
    failing::fail_reads(&log_dir, 0, 1);
    assert_eq!(log.read(5..6, 1).unwrap(), vec![record(5, 3000)]);
    assert!(!failing::clear_faults(&log_dir));

    failing::fail_reads(&log_dir, 0, u64::MAX);
    let error = log.read(20..21, 1).unwrap_err();
    assert!(failing::clear_faults(&log_dir));
    assert_eq!(error.kind, Kind::Io, "{error}");
    assert_eq!(log.read(20..21, 1).unwrap(), vec![record(20, 3000)]);
}
