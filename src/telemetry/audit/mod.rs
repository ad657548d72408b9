//! The audit log: one JSON line for each request that changes state, or attempts to, and lines
//! that name the groups deleted in bulk.
//!
//! Every [`Record`] produces exactly one line, however the request ends. Only a dedicated thread
//! blocks on the disk. Dropped lines are counted, and replaced by a line with their number.
//! Headers, bodies and metric values are never written.

mod deletion;
mod file;
mod line;
mod queue;

use std::io;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

pub(crate) use self::deletion::BulkDeletion;
use self::file::Destination;
pub(crate) use self::line::{AuditOutcome, Line};
pub(crate) use self::queue::AuditHealth;
use self::queue::Queue;
use crate::limits::AUDIT_FLUSH_TIMEOUT;

/// Audit log settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AuditConfig {
    /// A file path, `-` for standard output, or empty to disable the audit log.
    pub(crate) log: String,
    /// The size at which the file is rotated; 0 disables rotation.
    pub(crate) max_bytes: u64,
    /// How many rotated files are kept.
    pub(crate) max_files: usize,
    /// Whether a change to groups is acknowledged only after its audit line is written.
    pub(crate) required: bool,
}

impl Default for AuditConfig {
    fn default() -> Self {
        AuditConfig { log: String::new(), max_bytes: 64 << 20, max_files: 4, required: false }
    }
}

/// The process-wide queue; unset while the audit log is disabled.
static QUEUE: OnceLock<Queue> = OnceLock::new();

tokio::task_local! {
    static CURRENT: LineHandle;
}

/// Opens the audit log and starts its writer thread.
pub(crate) fn open(config: &AuditConfig, replica: String) -> io::Result<()> {
    let destination = Destination::open(config)?;
    let queue = QUEUE.get_or_init(|| Queue::new(replica, config.required));
    std::thread::Builder::new().name("audit".to_owned()).spawn(|| queue.run(destination)).map(drop)
}

/// Requests that the file be reopened, after external log rotation.
pub(crate) fn reopen() {
    if let Some(queue) = QUEUE.get() {
        queue.reopen();
    }
}

/// Waits briefly for queued audit lines to be written. Call it before the process exits.
pub(crate) fn flush_audit_log() {
    let lines = QUEUE.get().map_or(0, |queue| queue.flush(AUDIT_FLUSH_TIMEOUT));
    if lines > 0 {
        tracing::error!(lines, "exiting before all audit log lines were written; they are lost");
    }
}

/// The health of the audit log, or `None` if it is disabled.
pub(crate) fn health() -> Option<AuditHealth> {
    QUEUE.get().map(Queue::health)
}

/// Whether the audit log is enabled.
pub(crate) fn is_enabled() -> bool {
    QUEUE.get().is_some()
}

/// Whether changes to groups must be audited before they are acknowledged (`--audit.required`).
pub(crate) fn is_required() -> bool {
    QUEUE.get().is_some_and(|queue| queue.required)
}

/// Whether changes must be rejected because the audit log is required but unwritable.
pub(crate) fn forbids_changes() -> bool {
    is_required() && health().is_some_and(|health| !health.up)
}

/// Updates the audit line of the current task's request, if it has one.
pub(crate) fn update_current(edit: impl FnOnce(&mut Line)) {
    LineHandle::current().update(edit);
}

/// A handle for updating a request's pending audit line from any thread. The default does nothing.
#[derive(Clone, Default)]
pub(crate) struct LineHandle(Option<Arc<Mutex<Line>>>);

impl LineHandle {
    pub(crate) fn current() -> LineHandle {
        CURRENT.try_with(LineHandle::clone).unwrap_or_default()
    }

    pub(crate) fn update(&self, edit: impl FnOnce(&mut Line)) {
        if let Some(line) = &self.0 {
            edit(&mut line.lock());
        }
    }
}

/// Owns the audit line of a request in flight. The line is queued on drop, so a cancelled request
/// is audited too.
pub(crate) struct Record(LineHandle);

impl Record {
    pub(crate) fn new(line: Line) -> Record {
        Record(LineHandle(Some(Arc::new(Mutex::new(line)))))
    }

    /// Makes this the current task's record while `work` runs.
    pub(crate) fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self.0.clone(), work)
    }

    pub(crate) fn update(&self, edit: impl FnOnce(&mut Line)) {
        self.0.update(edit);
    }

    /// Queues the line and waits for the write. Returns false if it was dropped or writes are failing.
    pub(crate) async fn finish(mut self) -> bool {
        match (self.enqueue(), QUEUE.get()) {
            (Some(sequence), Some(queue)) => queue.wait_written(sequence).await,
            _ => false,
        }
    }

    /// Queues the line, at most once. Returns its sequence number, or `None` if it was not queued.
    fn enqueue(&mut self) -> Option<u64> {
        let queue = QUEUE.get()?;
        let mut sequence = None;
        std::mem::take(&mut self.0).update(|line| sequence = queue.push(line));
        sequence
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        self.enqueue();
    }
}
