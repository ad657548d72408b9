//! The audit log: one line of JSON for each request that changes something, or would have.
//!
//! Promises: a request that has begun a [`Record`] gets exactly one line, however it ends; only a thread
//! of its own waits for the disk; lines that are lost are counted, and a line stands in their place.
//! Must never do: write a header, a body or a metric's value.

mod file;
mod line;
mod queue;

use std::io;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use self::file::Destination;
pub(crate) use self::line::{Ending, Line};
use self::queue::Queue;
pub(crate) use self::queue::State;
use crate::limits::AUDIT_FLUSH_TIMEOUT;

/// Where the audit log goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditConfig {
    /// A file, `-` for standard output, or empty for no audit log.
    pub log: String,
    /// The size at which the file is rotated; 0: never.
    pub max_bytes: u64,
    /// How many rotated files are kept.
    pub max_files: usize,
    /// Whether a change of groups is acknowledged only once its line is written.
    pub required: bool,
}

impl Default for AuditConfig {
    fn default() -> Self {
        AuditConfig { log: String::new(), max_bytes: 64 << 20, max_files: 4, required: false }
    }
}

/// One for the process, as its log and its traces are.
static QUEUE: OnceLock<Queue> = OnceLock::new();

tokio::task_local! {
    static CURRENT: Notes;
}

/// Opens the log, and writes to it from now on.
pub(crate) fn open(config: &AuditConfig, replica: String) -> io::Result<()> {
    let destination = Destination::open(config)?;
    let queue = QUEUE.get_or_init(|| Queue::new(replica, config.required));
    std::thread::Builder::new()
        .name("audit".to_owned())
        .spawn(|| queue.serve(destination))
        .map(drop)
}

/// Has the file opened anew, after somebody has moved it away.
pub(crate) fn reopen() {
    if let Some(queue) = QUEUE.get() {
        queue.reopen();
    }
}

/// Waits a moment for the last lines, before the process ends.
pub fn flush_audit_log() {
    let lines = QUEUE.get().map_or(0, |queue| queue.settle(AUDIT_FLUSH_TIMEOUT));
    if lines > 0 {
        tracing::error!(lines, "the last lines of the audit log are lost");
    }
}

/// How the log is, if there is one.
pub(crate) fn state() -> Option<State> {
    QUEUE.get().map(Queue::state)
}

/// Whether there is a log.
pub(crate) fn is_on() -> bool {
    QUEUE.get().is_some()
}

/// Whether changes of groups depend on it.
pub(crate) fn is_required() -> bool {
    QUEUE.get().is_some_and(|queue| queue.required)
}

/// Whether it is required and cannot be written.
pub(crate) fn forbids_changes() -> bool {
    is_required() && state().is_some_and(|state| !state.up)
}

/// Adds to the line of the current request, if it has one.
pub(crate) fn note(add: impl FnOnce(&mut Line)) {
    Notes::current().note(add);
}

/// The way to a line that is not written yet, also from another thread; by default to none.
#[derive(Clone, Default)]
pub(crate) struct Notes(Option<Arc<Mutex<Line>>>);

impl Notes {
    pub(crate) fn current() -> Notes {
        CURRENT.try_with(Notes::clone).unwrap_or_default()
    }

    pub(crate) fn note(&self, add: impl FnOnce(&mut Line)) {
        if let Some(line) = &self.0 {
            add(&mut line.lock());
        }
    }
}

/// A request under way. Its line is written when this is dropped, so also when nobody waits for the
/// answer any more.
pub(crate) struct Record(Notes);

impl Record {
    pub(crate) fn begin(line: Line) -> Record {
        Record(Notes(Some(Arc::new(Mutex::new(line)))))
    }

    /// Makes it the current request's while `work` runs.
    pub(crate) fn around<F: Future>(&self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self.0.clone(), work)
    }

    pub(crate) fn note(&self, add: impl FnOnce(&mut Line)) {
        self.0.note(add);
    }

    /// Ends it, and waits until the line is written or cannot be; whether it is.
    pub(crate) async fn written(mut self) -> bool {
        match (self.hand_in(), QUEUE.get()) {
            (Some(number), Some(queue)) => queue.written(number).await,
            _ => false,
        }
    }

    fn hand_in(&mut self) -> Option<u64> {
        let (queue, mut number) = (QUEUE.get()?, None);
        std::mem::take(&mut self.0).note(|line| number = queue.add(line));
        number
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        self.hand_in();
    }
}
