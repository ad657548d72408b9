//! Keeps the trace contexts of recent entries. The log on disk lacks them, and the entries that are
//! slow to replicate or apply, which matter most in a trace, are read from disk.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::limits::TRACED_ENTRIES_MAX;
use crate::raft::types::{Entry, LogId, traces};
use crate::telemetry::trace::Context;

/// Trace contexts by log id, so that an entry does not inherit the trace of one that it overwrote.
#[derive(Default)]
pub(super) struct TraceContexts(Mutex<BTreeMap<LogId, Context>>);

impl TraceContexts {
    pub(super) fn remember(&self, entry: &Entry) {
        let Some(context) = traces::context_of(entry) else { return };
        let mut contexts = self.0.lock();
        contexts.insert(entry.log_id, context.clone());
        if contexts.len() > TRACED_ENTRIES_MAX {
            contexts.pop_first();
        }
    }

    /// Reattaches its trace context to an entry that was read from disk.
    pub(super) fn restored(&self, entry: Entry) -> Entry {
        let context = self.0.lock().get(&entry.log_id).cloned().unwrap_or_default();
        traces::with_context(entry, context)
    }
}
