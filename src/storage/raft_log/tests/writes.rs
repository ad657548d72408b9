//! Visibility, order and durability of writes, and group commit.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

#[test]
fn a_full_file_is_not_synced_again() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let (log, mut thread) = open_manual(dir.path());
    let syncs = || log.reader.lock().as_ref().unwrap().files().syncs();
    // The first record fills a file, so the second also syncs the header of a new one.
    for (index, expected) in [(0, 1), (1, 2)] {
        let before = syncs();
        log.append(vec![record(index, small().file_bytes)], expect_ok());
        let batch = thread.take(usize::MAX).unwrap();
        assert!(thread.write_batch(batch));
        assert_eq!(syncs() - before, expected, "record {index}");
    }
}

#[test]
fn new_log_is_empty_and_persists_changes() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index(), log.vote()), (None, None, None));
    append(&log, (0..10).map(|index| record(index, 100)).collect());
    let (done, receiver) = callback();
    log.save_vote(Bytes::from_static(b"vote"), done);
    receiver.recv().unwrap().unwrap();
    log.save_committed(Bytes::from_static(b"nine"));
    assert_eq!(log.read(3..5, usize::MAX).unwrap(), vec![record(3, 100), record(4, 100)]);
    log.close();
    let log = open(dir.path());
    assert_eq!((log.first_index(), log.last_index()), (Some(0), Some(9)));
    assert_eq!(log.vote(), Some(Bytes::from_static(b"vote")));
    assert_eq!(log.committed(), Some(Bytes::from_static(b"nine")));
    assert_eq!(log.read(8..99, usize::MAX).unwrap(), vec![record(8, 100), record(9, 100)]);
    assert_eq!(log.read(0..9, 1).unwrap(), vec![record(0, 100)]);
    assert_eq!(log.read(0..9, 250).unwrap().len(), 2);
    assert_eq!(log.read(10..20, 1).unwrap(), vec![]);
    assert_eq!(open_with(dir.path(), small()).unwrap_err().kind, Kind::InUse);
}

#[test]
fn queued_entries_are_not_durable() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let (log, mut thread) = open_manual(dir.path());
    let mut work = || {
        let batch = thread.take(usize::MAX).unwrap();
        assert!(thread.write_batch(batch));
    };
    let append = |indexes: Range<u64>| {
        log.append(indexes.map(|index| record(index, 10)).collect(), Box::new(|_| {}));
    };
    append(1..5);
    assert_eq!((log.last_index(), log.durable_index()), (Some(4), Some(0)));
    work();
    assert_eq!(log.durable_index(), Some(4));
    // Entries that replace durable ones are not durable until they are synced.
    log.truncate_after(Some(2), Box::new(|_| {}));
    append(3..7);
    assert_eq!((log.last_index(), log.durable_index()), (Some(6), Some(2)));
    work();
    assert_eq!(log.durable_index(), Some(6));
    log.purge(6, Bytes::new(), Box::new(|_| {}));
    work();
    assert_eq!((log.last_index(), log.durable_index()), (None, Some(6)));
}

/// The hint may refer to entries that are not in the batch. After a crash it would point to missing
/// entries, or to the ones that they replace.
#[test]
fn commit_hint_is_written_with_the_last_queued_operation() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let (log, mut thread) = open_manual(dir.path());
    for index in 1..4 {
        log.append(vec![record(index, 10)], Box::new(|_| {}));
    }
    log.save_committed(Bytes::from_static(b"3"));
    let mut on_disk = || {
        let batch = thread.take(1).unwrap();
        assert!(thread.write_batch(batch));
        let image = temp_dir();
        copy_dir(dir.path(), image.path());
        let log = open(image.path());
        (log.last_index(), log.committed())
    };
    assert_eq!(on_disk(), (Some(1), None));
    assert_eq!(on_disk(), (Some(2), None));
    assert_eq!(on_disk(), (Some(3), Some(Bytes::from_static(b"3"))));
}

#[test]
fn concurrent_reads_never_return_dropped_entries() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let mut seen = 0;
            while seen < 2000 {
                let read = log.read(0..u64::MAX, 10_000).unwrap();
                for pair in read.windows(2) {
                    assert_eq!(pair[0].index + 1, pair[1].index);
                }
                // Each record holds its index and the round in which it was written.
                for pair in read.windows(2) {
                    let round = |r: &Record| u64::from_le_bytes(r.bytes[8..16].try_into().unwrap());
                    assert!(round(&pair[0]) <= round(&pair[1]));
                }
                for record in &read {
                    assert_eq!(record.bytes[..8], record.index.to_le_bytes());
                }
                seen = log.shared.live.lock().next.max(seen);
            }
        });
        let mut rng = Rng(7);
        let (mut next, mut first) = (0_u64, 0_u64);
        for round in 0_u64.. {
            if reader.is_finished() {
                break;
            }
            for _ in 0..20 {
                let mut bytes = [next.to_le_bytes(), round.to_le_bytes()].concat();
                bytes.resize(400, 0);
                log.append(vec![Record { index: next, bytes: bytes.into() }], expect_ok());
                next += 1;
            }
            flush(&log);
            if rng.below(3) == 0 {
                next -= rng.below(10);
                log.truncate_after(Some(next - 1), expect_ok());
            }
            if next - first > 100 {
                first = next - 50;
                log.purge(first - 1, Bytes::new(), expect_ok());
            }
        }
    });
}

#[test]
fn callbacks_run_in_order_and_queued_operations_share_one_sync() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let syncs = Arc::new(Mutex::new(Vec::new()));
    let on_sync: OnSync = Box::new({
        let syncs = syncs.clone();
        move |_, records, bytes| syncs.lock().push((records, bytes))
    });
    let (log, _) = open_with(dir.path(), Options { on_sync, ..small() }).unwrap();
    // The first callback blocks the writer thread while the other operations queue up.
    let (resume, resumed) = sync_channel::<()>(0);
    let (entered, inside) = sync_channel::<()>(0);
    let hold: OnDurable = Box::new(move |result| {
        result.unwrap();
        entered.send(()).unwrap();
        resumed.recv().unwrap();
    });
    log.append(vec![record(0, 10)], hold);
    inside.recv().unwrap();
    let order = Arc::new(Mutex::new(Vec::new()));
    for index in 1..=100 {
        let order = order.clone();
        log.append(
            vec![record(index, 10)],
            Box::new(move |result| order.lock().push((index, result.is_ok()))),
        );
    }
    // An invalid append is rejected in submission order.
    let wrong = order.clone();
    log.append(vec![record(500, 1)], Box::new(move |r| wrong.lock().push((500, r.is_ok()))));
    assert_eq!(log.last_index(), Some(100), "readable before it is durable");
    assert_eq!(log.durable_index(), Some(0), "unsynced entries must not count as durable");
    assert_eq!(log.read(0..200, usize::MAX).unwrap().len(), 101);
    let (done, receiver) = callback();
    log.save_vote(Bytes::from_static(b"v"), done);
    assert_eq!(order.lock().len(), 0);
    resume.send(()).unwrap();
    receiver.recv().unwrap().unwrap();
    let expected: Vec<_> = (1..=100).map(|i| (i, true)).chain([(500, false)]).collect();
    assert_eq!(*order.lock(), expected);
    assert_eq!(log.durable_index(), Some(100));
    log.close();
    assert_eq!(*syncs.lock(), vec![(1, 10), (100, 1000)]);
}

#[test]
fn a_hint_alone_is_not_synced() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let syncs = Arc::new(AtomicUsize::new(0));
    let on_sync: OnSync = Box::new({
        let syncs = syncs.clone();
        move |_, _, _| {
            syncs.fetch_add(1, Ordering::SeqCst);
        }
    });
    let (log, _) = open_with(dir.path(), Options { on_sync, ..small() }).unwrap();
    log.save_committed(Bytes::from_static(b"c"));
    flush(&log);
    log.close();
    assert_eq!(syncs.load(Ordering::SeqCst), 0);
    assert_eq!(open(dir.path()).committed(), Some(Bytes::from_static(b"c")));
}

#[test]
fn invalid_operations_are_rejected() {
    let dir = temp_dir();
    init_data_dir(dir.path());
    let log = open(dir.path());
    append(&log, (0..20).map(|index| record(index, 10)).collect());
    log.purge(9, Bytes::new(), expect_ok());
    let oversized = Bytes::from(vec![0; FIELD_BYTES_MAX + 1]);
    let assert_rejected = |submit: &dyn Fn(OnDurable)| {
        let (done, receiver) = callback();
        submit(done);
        assert_eq!(receiver.recv().unwrap().unwrap_err().kind(), io::ErrorKind::InvalidInput);
    };
    assert_rejected(&|done| log.append(vec![record(22, 1)], done));
    assert_rejected(&|done| log.append(vec![record(20, 1), record(22, 1)], done));
    assert_rejected(&|done| log.save_vote(oversized.clone(), done));
    assert_rejected(&|done| log.purge(12, oversized.clone(), done));
    assert_rejected(&|done| log.truncate_after(Some(5), done));
    append(&log, vec![record(20, 1)]);
    assert_eq!((log.first_index(), log.last_index()), (Some(10), Some(20)));
}
