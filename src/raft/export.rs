//! Hands out what is stored, as a snapshot file that nobody keeps here.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::group::View;
use crate::storage::Encoder;

use super::error::Unavailable;
use super::replica::{Consistency, Replica};
use super::state::last_applied::LastApplied;
use super::state::machine::Machine;

/// Blocks of a snapshot that are made ahead of the network.
const BLOCKS_AHEAD: usize = 2;

/// What is stored, as a snapshot file that is made while it is sent. What is cut short has no footer,
/// and nobody takes it for a snapshot.
pub(crate) struct Exported {
    /// Of the last log entry in it.
    pub(crate) index: u64,
    pub(crate) term: u64,
    /// The maximum age of a stale export, if it is known.
    pub(crate) age: Option<Duration>,
    pub(crate) blocks: mpsc::Receiver<Bytes>,
}

impl Replica {
    /// Hands out what is stored, not older than any change acknowledged before the call.
    pub(crate) async fn export(&self, deadline: Instant) -> Result<Exported, Unavailable> {
        self.read(Consistency::Linearizable, deadline).await?;
        Ok(Exported { age: None, ..self.export_stale()? })
    }

    /// Exports the state that this replica has applied, however old. Needs no quorum.
    pub(crate) fn export_stale(&self) -> Result<Exported, Unavailable> {
        let running = self.running()?;
        let age = running.staleness();
        Ok(Exported { age, ..Exported::of(&running.machine, running.identity.cluster) })
    }
}

impl Exported {
    /// Starts to encode the current state of a state machine. Needs a Tokio runtime.
    pub(super) fn of(machine: &Machine, cluster: [u8; 16]) -> Exported {
        let (view, last_applied) = machine.view_at();
        let (index, term) = last_applied.index_and_term();
        let (sender, blocks) = mpsc::channel(BLOCKS_AHEAD);
        // It ends with the file, or when nobody receives any more.
        tokio::task::spawn_blocking(move || {
            match write(Sender(sender), &view, &last_applied, cluster) {
                Ok(()) => tracing::info!(index, "a snapshot was handed out"),
                Err(err) => {
                    tracing::warn!(index, err = %err, "a snapshot was not handed out to its end");
                }
            }
        });
        Exported { index, term, age: None, blocks }
    }
}

/// Writes the snapshot file. Takes as long as `out` takes to take it.
fn write(
    out: impl io::Write,
    view: &View,
    last_applied: &LastApplied,
    cluster: [u8; 16],
) -> io::Result<()> {
    let (index, term) = last_applied.index_and_term();
    let mut encoder = Encoder::begin(out, index, term, &last_applied.encode_of(cluster))?;
    for item in view.items() {
        encoder.item(&item.encode())?;
    }
    encoder.finish()?.flush()
}

/// Hands on what is written. Each write is a block of the file.
struct Sender(mpsc::Sender<Bytes>);

impl io::Write for Sender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Bytes::copy_from_slice(bytes));
        sent.map_err(|_| io::Error::new(io::ErrorKind::BrokenPipe, "whoever asked has gone"))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
