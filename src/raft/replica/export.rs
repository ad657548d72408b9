//! Streams the state as a snapshot file, without storing that file locally.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::storage::encode_snapshot;

use super::Replica;
use super::read::Consistency;
use crate::raft::error::Unavailable;
use crate::raft::state::machine::Machine;

/// Snapshot blocks that are encoded ahead of the network.
const BLOCKS_AHEAD: usize = 2;

/// A snapshot file that is encoded while it is sent. A truncated stream lacks the footer, so it is
/// never mistaken for a valid snapshot.
pub(crate) struct SnapshotExport {
    /// The index of the last log entry in the snapshot.
    pub(crate) index: u64,
    pub(crate) term: u64,
    /// The maximum age of a stale export, if it is known.
    pub(crate) age: Option<Duration>,
    pub(crate) blocks: mpsc::Receiver<Bytes>,
}

impl Replica {
    /// Exports a state that includes every change acknowledged before the call, for a client that
    /// reads formats up to `max_format`.
    pub(crate) async fn export(
        &self,
        max_format: u32,
        deadline: Instant,
    ) -> Result<SnapshotExport, Unavailable> {
        self.read(Consistency::Linearizable, deadline).await?;
        Ok(SnapshotExport { age: None, ..self.export_stale(max_format)? })
    }

    /// Exports the state that this replica has applied, however old. Needs no quorum.
    pub(crate) fn export_stale(&self, max_format: u32) -> Result<SnapshotExport, Unavailable> {
        let running = self.running()?;
        let age = running.staleness();
        let export = SnapshotExport::start(&running.machine, running.identity.cluster, max_format);
        Ok(SnapshotExport { age, ..export })
    }
}

impl SnapshotExport {
    /// Starts to encode the current state of a state machine. Needs a Tokio runtime.
    pub(in crate::raft) fn start(
        machine: &Machine,
        cluster: [u8; 16],
        max_format: u32,
    ) -> SnapshotExport {
        let (view, last_applied) = machine.view_at();
        let (index, term) = last_applied.index_and_term();
        let (sender, blocks) = mpsc::channel(BLOCKS_AHEAD);
        // The task ends at the end of the file, or when the receiver is dropped.
        tokio::task::spawn_blocking(move || {
            let out = ChannelWriter(sender);
            let meta = last_applied.encode_with_cluster(cluster);
            let written = if view.newest_format().is_some_and(|it| it.number() > max_format) {
                encode_snapshot(out, (index, term), &meta, view.portable_items(cluster))
            } else {
                encode_snapshot(out, (index, term), &meta, view.items().map(|item| item.encode()))
            };
            match written {
                Ok(()) => tracing::info!(index, "snapshot exported"),
                Err(err) => tracing::warn!(index, err = %err, "snapshot export aborted"),
            }
        });
        SnapshotExport { index, term, age: None, blocks }
    }
}

/// Sends each write to a channel, as one block of the file.
struct ChannelWriter(mpsc::Sender<Bytes>);

impl io::Write for ChannelWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Bytes::copy_from_slice(bytes));
        sent.map_err(|_| io::Error::new(io::ErrorKind::BrokenPipe, "the client disconnected"))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
