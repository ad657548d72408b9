//! Starts and stops a replica's Raft, and drains the replica before a shutdown or a removal.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::Replica;
use crate::members::transfer::Cause;
use crate::raft::Error;
use crate::runtime::{spawn, spawn_blocking};

/// How long a shutdown waits for its last, optional write.
const RECORD_TIMEOUT: Duration = Duration::from_secs(2);

impl Replica {
    /// Runs a task until the replica stops. The task's result ends the process.
    pub(super) fn supervise(&self, task: impl Future<Output = Error> + Send + 'static) {
        let replica = self.clone();
        let task = spawn(async move { replica.fail(&task.await) }).abort_handle();
        *self.inner.supervisor.lock() = Some(task);
    }

    /// Stops Raft and closes the log, while the process keeps running.
    pub(super) async fn stop_raft(&self) -> Result<(), Error> {
        let mut started = self.inner.started.lock().await;
        let Some(running) = &*started else { return Ok(()) };
        // This process must not reopen a disk that has failed.
        running.raft.status().failure.map(Error::Raft).map_or(Ok(()), Err)?;
        self.inner.serving.send_replace(None);
        running.shutdown().await?;
        *started = None;
        Ok(())
    }

    /// Records a fatal error, which makes the process exit.
    pub(super) fn fail(&self, err: &Error) {
        self.inner.failure.send_replace(Some(err.to_string()));
    }

    /// Waits for a fatal error, such as a disk failure.
    pub(crate) async fn failed(&self) -> Error {
        let mut failure = self.inner.failure.subscribe();
        match failure.wait_for(Option::is_some).await.map(|failure| failure.clone()) {
            Ok(Some(detail)) => Error::Failed(detail),
            _ => Error::Raft("its task has ended".to_owned()),
        }
    }

    /// Reports not ready for `time` and transfers leadership, ahead of this replica's removal. A zero
    /// `time` cancels the announcement.
    pub(super) async fn announce_removal(&self, time: Duration) {
        let until = (!time.is_zero()).then(|| Instant::now() + time);
        *self.inner.leaving_until.lock() = until;
        if until.is_none() {
            return tracing::info!("pending removal cancelled");
        }
        tracing::info!(seconds = time.as_secs_f64(), "not ready: about to be removed");
        self.transfer_leadership(Cause::Removal).await;
    }

    /// Reports not ready and transfers leadership, ahead of a shutdown. Returns whether there are
    /// other voters.
    pub(crate) async fn drain(&self) -> bool {
        if let Some(running) = self.maybe_running() {
            self.inner.stopping_since.get_or_init(|| running.time.clock.now());
            running.engine.observer.is_stopping.store(true, Ordering::Relaxed);
        }
        self.inner.stopping.store(true, Ordering::Relaxed);
        self.transfer_leadership(Cause::Shutdown).await
    }

    /// Transfers leadership if this replica has it. Returns whether there are other voters.
    async fn transfer_leadership(&self, cause: Cause) -> bool {
        let Some(running) =
            self.maybe_running().filter(|running| !running.raft.status().is_only_voter())
        else {
            return false;
        };
        if let Err(err) = running.members.transfer.transfer(cause).await {
            tracing::warn!(err = %err, "leadership transfer failed");
        }
        true
    }

    /// Stops Raft and flushes everything to disk. An error means that the flush failed.
    pub(crate) async fn shutdown(&self) -> Result<(), Error> {
        self.inner.stopping.store(true, Ordering::Relaxed);
        if let Some(task) = self.inner.supervisor.lock().take() {
            task.abort();
        }
        let Some(running) = self.inner.started.lock().await.clone() else { return Ok(()) };
        running.shutdown().await?;
        let (replica, index) = (self.clone(), running.unacknowledged_after());
        let record = move || replica.local().update_metadata(|it| it.unacknowledged_after = index);
        // Without this record, the next start only keeps a copy that nobody needs.
        drop(tokio::time::timeout(RECORD_TIMEOUT, spawn_blocking(record)).await);
        Ok(())
    }
}
