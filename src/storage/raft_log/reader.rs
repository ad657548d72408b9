//! The thread that reads entries back from the log's files.

use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use super::super::READ_RETRY_DELAY;
use super::super::error::{Action, Error};
use super::super::join::JoinOnDrop;
use super::engine::{LogEngine, ReadFailure};
use super::{CorruptEntries, Record, closed};

/// Capacity of the request queue. Further callers block.
const QUEUE_LEN_MAX: usize = 64;

/// Handle to the only thread that reads an engine's entries.
pub(super) struct Reader {
    requests: SyncSender<Request>,
    _thread: JoinOnDrop,
    /// Only for errors and file checks: entries must be read on the reader thread.
    engine: Arc<LogEngine>,
}

enum Request {
    Probe(SyncSender<bool>),
    Read { range: Range<u64>, bytes_max: usize, reply: SyncSender<Result<Vec<Record>, Error>> },
    Verify { range: Range<u64>, reply: SyncSender<Result<Option<CorruptEntries>, Error>> },
}

impl Reader {
    pub(super) fn start(engine: Arc<LogEngine>) -> Result<Reader, Error> {
        let (requests, received) = sync_channel(QUEUE_LEN_MAX);
        let thread = std::thread::Builder::new().name("raft-log-read".into()).spawn({
            let engine = engine.clone();
            move || serve(&engine, &received)
        });
        let thread = thread.map_err(|e| engine.io_error(Action::Open, &e))?;
        Ok(Reader { requests, _thread: JoinOnDrop(Some(thread)), engine })
    }

    /// Reads existing entries in order, up to `bytes_max` but at least one.
    pub(super) fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<Record>, Error> {
        self.call(|reply| Request::Read { range, bytes_max, reply })?
    }

    /// Verifies every entry in `range`, and returns the span of those that are corrupt.
    pub(super) fn verify(&self, range: Range<u64>) -> Result<Option<CorruptEntries>, Error> {
        self.call(|reply| Request::Verify { range, reply })?
    }

    /// Fails if a file of the log was removed, moved or replaced.
    pub(super) fn check_present(&self) -> Result<(), Error> {
        self.engine.check_present()
    }

    /// Whether the newest file can be read.
    pub(super) fn probe(&self) -> bool {
        self.call(Request::Probe).unwrap_or(false)
    }

    /// How many syncs of the log's files have completed.
    pub(super) fn syncs(&self) -> u64 {
        self.engine.files.syncs()
    }

    /// Makes writes fail on a full disk, so that the writer can exit.
    pub(super) fn stop_waiting_for_space(&self) {
        self.engine.files.space.set(false);
    }

    fn call<T>(&self, request: impl FnOnce(SyncSender<T>) -> Request) -> Result<T, Error> {
        let (reply, receiver) = sync_channel(1);
        let sent = self.requests.send(request(reply)).ok();
        let result = sent.and_then(|()| receiver.recv().ok());
        result.ok_or_else(|| self.engine.io_error(Action::Read, &closed()))
    }
}

fn serve(engine: &LogEngine, requests: &Receiver<Request>) {
    // A failed send means that the caller no longer waits for the reply.
    while let Ok(request) = requests.recv() {
        match request {
            Request::Probe(reply) => _ = reply.send(engine.files.can_read_newest()),
            Request::Read { range, bytes_max, reply } => {
                drop(reply.send(read(engine, range, bytes_max)));
            }
            Request::Verify { range, reply } => drop(reply.send(verify(engine, range))),
        }
    }
}

fn read(engine: &LogEngine, range: Range<u64>, bytes_max: usize) -> Result<Vec<Record>, Error> {
    let mut records = Vec::new();
    let mut bytes = 0;
    for index in range {
        let record =
            read_with_retry(engine, index).map_err(|why| engine.read_error(index, &why))?;
        bytes += record.bytes.len();
        if bytes > bytes_max && !records.is_empty() {
            break;
        }
        records.push(record);
    }
    Ok(records)
}

fn read_with_retry(engine: &LogEngine, index: u64) -> Result<Record, ReadFailure> {
    match engine.read(index) {
        Err(ReadFailure { is_transient: true, .. }) => {
            std::thread::sleep(READ_RETRY_DELAY);
            engine.read(index)
        }
        read => read,
    }
}

fn verify(engine: &LogEngine, range: Range<u64>) -> Result<Option<CorruptEntries>, Error> {
    let mut found = None;
    for index in range {
        match read_with_retry(engine, index) {
            Ok(_) => {}
            Err(why) if why.is_transient => return Err(engine.read_error(index, &why)),
            Err(ReadFailure { detail, .. }) => {
                found.get_or_insert(CorruptEntries { first: index, last: index, detail }).last =
                    index;
            }
        }
    }
    Ok(found)
}
