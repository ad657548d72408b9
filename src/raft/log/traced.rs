//! Which of the newest entries belong to a trace. The disk does not know, and an entry that is slow to be
//! sent or applied, which is the one to look at, comes from there.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::limits::TRACED_ENTRIES_MAX;
use crate::raft::types::{Entry, LogId, traces};
use crate::telemetry::trace::Context;

/// By log id, so that an entry in the place of another does not get its trace.
#[derive(Default)]
pub(super) struct Traced(Mutex<BTreeMap<LogId, Context>>);

impl Traced {
    pub(super) fn remember(&self, entry: &Entry) {
        let Some(context) = traces::context_of(entry) else { return };
        let mut known = self.0.lock();
        known.insert(entry.log_id, context.clone());
        if known.len() > TRACED_ENTRIES_MAX {
            known.pop_first();
        }
    }

    /// An entry from the disk, with the trace that it had.
    pub(super) fn restored(&self, entry: Entry) -> Entry {
        let context = self.0.lock().get(&entry.log_id).cloned().unwrap_or_default();
        traces::within(entry, context)
    }
}
