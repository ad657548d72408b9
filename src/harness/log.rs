//! The Raft log store, for benchmarks.

use std::io;
use std::path::Path;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::storage::{DataDir, Identity, Options, RaftLog, Record};

/// The Raft log store on its own, without Raft.
#[derive(Debug)]
pub struct Log {
    inner: RaftLog,
    next: Mutex<u64>,
    _dir: DataDir,
}

impl Log {
    /// Creates a log with production options in a new directory. Calls `on_sync` after each fsync.
    pub fn create(path: &Path, on_sync: Box<dyn Fn() + Send + Sync>) -> io::Result<Log> {
        let dir = DataDir::lock(path).map_err(io::Error::other)?;
        let identity = Identity { cluster: [1; 16], node: 1, name: "bench".to_owned() };
        dir.initialise(&identity).map_err(io::Error::other)?;
        let options = Options { on_sync: Box::new(move |_, _, _| on_sync()), ..Options::default() };
        let opened = RaftLog::open(&dir.raft_log(), &dir.high_water(), options);
        let (log, _new) = opened.map_err(io::Error::other)?;
        Ok(Log { inner: log, next: Mutex::new(1), _dir: dir })
    }

    /// Appends an entry, and calls `done` once it is durable.
    pub fn append(&self, bytes: Bytes, done: Box<dyn FnOnce(io::Result<()>) + Send>) {
        // Hold the lock until the entry is queued, so that entries are submitted in index order.
        let mut next = self.next.lock();
        self.inner.append(vec![Record { index: *next, bytes }], done);
        *next += 1;
    }
}
