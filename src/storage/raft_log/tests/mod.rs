mod corruption;
mod model;
mod reads;
mod space;
mod writes;

use std::path::Path;
use std::sync::mpsc::{Receiver, sync_channel};

use super::super::error::Kind;
use super::super::testing::{Rng, copy_dir, files, temp_dir};
use super::super::{DataDir, Identity};
use super::*;

/// Small files, so that short tests rotate and purge, and a tiny cache, so that reads go to disk.
fn small() -> Options {
    Options { file_bytes: 64 << 10, tail_bytes_max: 4 << 10, ..Options::default() }
}

fn init_data_dir(dir: &Path) {
    let data_dir = DataDir::lock(dir).unwrap();
    data_dir.initialise(&Identity { cluster: [1; 16], node: 1, name: "a".into() }).unwrap();
}

/// First waits briefly for the lock of a closed log: a process that another test is starting inherits it.
fn open_with(dir: &Path, options: Options) -> Result<(RaftLog, Recovered), Error> {
    let is_locked = || {
        std::fs::File::open(dir.join("raft-log/LOCK"))
            .is_ok_and(|it| it.try_lock().is_err() || it.unlock().is_err())
    };
    for _ in (0..100).take_while(|_| is_locked()) {
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    RaftLog::open(&dir.join("raft-log"), &dir.join("high-water"), options)
}

fn open_manual(dir: &Path) -> (RaftLog, ManualWriter) {
    let (sender, receiver) = sync_channel(1);
    let take_over = Box::new(move |by_hand| sender.send(by_hand).unwrap());
    let by_hand = Some(ManualHooks { on_wake: Box::new(|| {}), on_open: take_over });
    let (log, _) = open_with(dir, Options { manual_writer: by_hand, ..small() }).unwrap();
    (log, receiver.recv().unwrap())
}

fn open(dir: &Path) -> RaftLog {
    let (log, recovered) = open_with(dir, small()).unwrap();
    assert_eq!((recovered.corruption, recovered.lost_tail), (None, None));
    assert!(!recovered.mark_slot_corrupt);
    log
}

fn callback() -> (OnDurable, Receiver<io::Result<()>>) {
    let (sender, receiver) = sync_channel(1);
    (Box::new(move |result| sender.send(result).unwrap()), receiver)
}

fn record(index: u64, len: u64) -> Record {
    Record { index, bytes: Rng(index ^ len << 40).bytes(len).into() }
}

fn append(log: &RaftLog, records: Vec<Record>) {
    let (done, receiver) = callback();
    log.append(records, done);
    receiver.recv().unwrap().unwrap();
}

fn expect_ok() -> OnDurable {
    Box::new(|result| result.unwrap())
}

/// Waits until everything submitted is durable.
fn flush(log: &RaftLog) {
    append(log, Vec::new());
}
