//! The thread that reads entries back from the log's files.

use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

use super::super::error::{Action, Error, Kind};
use super::super::join::JoinOnDrop;
use super::super::read_with_retry;
use super::engine::LogEngine;
use super::files::LogFileSystem;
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

type Request = Box<dyn FnOnce(&LogEngine) + Send>;

impl Reader {
    pub(super) fn start(engine: Arc<LogEngine>) -> Result<Reader, Error> {
        let (requests, received) = sync_channel::<Request>(QUEUE_LEN_MAX);
        let thread = std::thread::Builder::new().name("raft-log-read".into()).spawn({
            let engine = engine.clone();
            move || {
                for request in received {
                    request(&engine);
                }
            }
        });
        let thread = thread.map_err(|e| engine.io_error(Action::Open, &e))?;
        Ok(Reader { requests, _thread: JoinOnDrop(Some(thread)), engine })
    }

    /// Reads existing entries in order, up to `bytes_max` but at least one.
    pub(super) fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<Record>, Error> {
        self.call(move |engine| {
            let mut records = Vec::new();
            let mut bytes = 0;
            for index in range {
                let record =
                    read_with_retry(|| engine.read(index)).map_err(|why| in_entry(index, why))?;
                bytes += record.bytes.len();
                if bytes > bytes_max && !records.is_empty() {
                    break;
                }
                records.push(record);
            }
            Ok(records)
        })?
    }

    /// Verifies every entry in `range`, and returns the span of those that are corrupt.
    pub(super) fn verify(&self, range: Range<u64>) -> Result<Option<CorruptEntries>, Error> {
        self.call(|engine| {
            let mut found = None;
            for index in range {
                match read_with_retry(|| engine.read(index)) {
                    Ok(_) => {}
                    Err(why) if why.kind == Kind::Io => return Err(in_entry(index, why)),
                    Err(Error { detail, .. }) => {
                        let (first, detail) = found
                            .map_or((index, detail), |it: CorruptEntries| (it.first, it.detail));
                        let are_missing = engine.begins_after(index);
                        found = Some(CorruptEntries { first, last: index, are_missing, detail });
                    }
                }
            }
            Ok(found)
        })?
    }

    /// Whether the newest file can be read.
    pub(super) fn probe(&self) -> bool {
        self.call(|engine| engine.files.can_read_newest()).unwrap_or(false)
    }

    pub(super) fn files(&self) -> &LogFileSystem {
        &self.engine.files
    }

    /// Runs `work` on the reader thread, and waits for its result.
    fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&LogEngine) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let (reply, receiver) = sync_channel(1);
        let sent = self.requests.send(Box::new(move |engine| drop(reply.send(work(engine))))).ok();
        let result = sent.and_then(|()| receiver.recv().ok());
        result.ok_or_else(|| self.engine.io_error(Action::Read, &closed()))
    }
}

fn in_entry(index: u64, error: Error) -> Error {
    Error { detail: format!("entry {index}: {}", error.detail), ..error }
}
