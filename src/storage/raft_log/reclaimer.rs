//! Gives purged space back on a thread of its own: no push waits while files are deleted.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use super::Shared;
use super::engine::{Failure, LogEngine};
use crate::instrument::fault_injection::{self, Place};

/// The running thread. Dropping it waits for what it is doing.
pub(super) struct Reclaimer {
    asked: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Reclaimer {
    pub(super) fn start(engine: &Arc<LogEngine>, shared: &Arc<Shared>) -> io::Result<Reclaimer> {
        let (asked, orders) = sync_channel(1);
        let thread = std::thread::Builder::new().name("raft-log-purge".into()).spawn({
            let (engine, shared) = (engine.clone(), shared.clone());
            move || {
                while orders.recv().is_ok() {
                    reclaim(&engine, &shared);
                }
            }
        })?;
        Ok(Reclaimer { asked: Some(asked), thread: Some(thread) })
    }

    /// Has the space of everything purged so far given back.
    pub(super) fn ask(&self) {
        // One that waits already covers this one, too.
        let _full = self.asked.as_ref().map(|asked| asked.try_send(()));
    }
}

impl Drop for Reclaimer {
    fn drop(&mut self) {
        drop(self.asked.take());
        if let Some(thread) = self.thread.take() {
            drop(thread.join());
        }
    }
}

/// Gives purged space back. That it fails costs space and nothing else, and the next purge tries again;
/// but a failed sync is fatal here as everywhere.
pub(super) fn reclaim(engine: &LogEngine, shared: &Shared) {
    let result = fault_injection::at(Place::PurgeAfter)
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
