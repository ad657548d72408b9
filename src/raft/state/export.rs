//! Streams the state as a snapshot file, without storing that file locally.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::last_applied::LastApplied;
use crate::group::View;
use crate::memory::{self, Use};
use crate::storage::encode_snapshot;

/// Snapshot blocks that are encoded ahead of the network.
const BLOCKS_AHEAD: usize = 2;
/// An export keeps replaced groups in memory. It may hold up applying for this many shortages: about 5 s.
const PATIENCE: u32 = 50;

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

impl SnapshotExport {
    /// Starts to encode a state. Needs a Tokio runtime.
    pub(crate) fn start(
        (view, last_applied): (View, LastApplied),
        cluster: [u8; 16],
    ) -> SnapshotExport {
        let (index, term) = last_applied.index_and_term();
        let (sender, blocks) = mpsc::channel(BLOCKS_AHEAD);
        // The task ends at the end of the file, or when the receiver is dropped.
        tokio::task::spawn_blocking(move || {
            let out = ChannelWriter { sender, patience: PATIENCE };
            let meta = last_applied.encode(&cluster);
            let items = view.items().map(|item| item.encode());
            match encode_snapshot(out, (index, term), &meta, items) {
                Ok(()) => tracing::info!(index, "snapshot exported"),
                Err(err) => tracing::warn!(index, err = %err, "snapshot export aborted"),
            }
        });
        SnapshotExport { index, term, age: None, blocks }
    }
}

/// Sends each write to a channel, as one block of the file.
struct ChannelWriter {
    sender: mpsc::Sender<Bytes>,
    patience: u32,
}

impl io::Write for ChannelWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Handle::current().block_on(async {
        while self.patience > 0 {
            tokio::select! {
                biased;
                permit = self.sender.reserve() => {
                    let permit = permit.map_err(|_| io::Error::other("the client disconnected"))?;
                    permit.send(Bytes::copy_from_slice(bytes));
                    return Ok(bytes.len());
                }
                () = memory::next_shortage() => {}
            }
            self.patience -= u32::from(memory::is_waiting(Use::Writing));
        }
        Err(io::Error::other("the client reads too slowly, and memory is short"))
    })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
