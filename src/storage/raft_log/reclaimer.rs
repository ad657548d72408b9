//! Deletes purged log files on a background thread, so that no push waits for it.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

use super::super::join::JoinOnDrop;
use super::Shared;
use super::engine::{Failure, LogEngine};
use crate::instrument::fault_injection::{self, FailPoint};

/// Handle to the thread that deletes purged files. Dropping it waits for the current run.
pub(super) struct Reclaimer {
    sender: SyncSender<()>,
    _thread: JoinOnDrop,
}

impl Reclaimer {
    pub(super) fn start(engine: &Arc<LogEngine>, shared: &Arc<Shared>) -> io::Result<Reclaimer> {
        let (sender, requests) = sync_channel(1);
        let thread = std::thread::Builder::new().name("raft-log-purge".into()).spawn({
            let engine = engine.clone();
            let shared = shared.clone();
            move || {
                while requests.recv().is_ok() {
                    reclaim(&engine, &shared);
                }
            }
        })?;
        Ok(Reclaimer { sender, _thread: JoinOnDrop(Some(thread)) })
    }

    /// Requests the deletion of all files that are purged so far.
    pub(super) fn trigger(&self) {
        // If the channel is full, the pending request covers this one.
        let _full = self.sender.try_send(());
    }
}

/// Deletes purged files. A failure only wastes space until the next purge retries, except that a
/// failed sync fails the log.
pub(super) fn reclaim(engine: &LogEngine, shared: &Shared) {
    let result = fault_injection::at(FailPoint::PurgeAfter)
        .map_err(|cause| Failure { cause, fatal: false })
        .and_then(|()| engine.reclaim());
    let mut live = shared.live.lock();
    live.reclaim_error = None;
    if let Err(Failure { cause, fatal }) = result {
        live.reclaim_error = Some(cause.to_string());
        if fatal {
            live.record_failure(&cause);
        }
    }
}
