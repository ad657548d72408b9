//! Streams a snapshot file in chunks from the leader to a follower.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};

use crate::limits::{SNAPSHOT_BYTES_PER_SECOND_MIN, SNAPSHOT_CHUNK_BYTES};
use crate::pb::v1;
use crate::peers::{CallError, RequestStream};
use crate::raft::log::disk_space::DiskSpace;
use crate::raft::state::snapshots::SnapshotData;
use crate::raft::types::{Vote, convert};
use crate::runtime::blocking;
use crate::storage::Snapshots;

/// The extra timeout for transferring `bytes` at the slowest tolerated rate.
pub(crate) fn transfer_time(bytes: u64) -> Duration {
    Duration::from_secs(bytes / SNAPSHOT_BYTES_PER_SECOND_MIN)
}

/// Streams a snapshot file. A read error ends the stream early, which the receiver detects.
pub(super) fn chunks(vote: Vote, file: &SnapshotData) -> RequestStream<v1::SnapshotChunk> {
    let header = v1::SnapshotHeader { vote: Some(convert::vote_to_pb(&vote)), bytes: file.bytes };
    let start = (Some(header), file.path.clone(), None);
    let chunks = stream::unfold(start, async |(header, path, open): (Option<_>, PathBuf, _)| {
        let to_read = path.clone();
        let read = blocking::spawn_blocking(move || read_chunk(&to_read, open)).await.flatten();
        let (file, chunk) = read.inspect_err(|err| {
            tracing::warn!(path = %path.display(), %err, "cannot send a snapshot: reading it failed; check the disk if this repeats");
        }).ok()?;
        (!chunk.data.is_empty())
            .then(|| (v1::SnapshotChunk { header, ..chunk }, (None, path, Some(file))))
    });
    chunks.boxed()
}

/// Reads the next chunk, which is empty at the end. The file stays open, because it may be deleted meanwhile.
fn read_chunk(path: &Path, open: Option<File>) -> io::Result<(File, v1::SnapshotChunk)> {
    let mut file = open.map_or_else(|| File::open(path), Ok)?;
    let mut data = Vec::with_capacity(SNAPSHOT_CHUNK_BYTES);
    (&mut file).take(SNAPSHOT_CHUNK_BYTES as u64).read_to_end(&mut data)?;
    Ok((file, v1::SnapshotChunk { header: None, crc32: crc32fast::hash(&data), data: data.into() }))
}

/// Receives a snapshot file and stores it durably once complete.
pub(crate) async fn receive(
    snapshots: &Snapshots,
    mut chunks: impl Stream<Item = Result<v1::SnapshotChunk, CallError>> + Unpin,
    space: &Arc<DiskSpace>,
) -> Result<(Vote, SnapshotData), CallError> {
    let failed = |err: &dyn std::fmt::Display| CallError::Failed(format!("snapshot: {err}"));
    let mut next = chunks.next().await;
    let header = next.as_ref().and_then(|chunk| chunk.as_ref().ok()?.header);
    let header = header.ok_or_else(|| failed(&"the first chunk has no header"))?;
    let vote = header.vote.as_ref().map(convert::vote_from_pb);
    let vote = vote.ok_or_else(|| failed(&"the header has no vote"))?;
    let _reservation = space.try_reserve(header.bytes, 0).map_err(|err| failed(&err))?;

    let mut incoming = blocking::in_place(|| snapshots.receive()).map_err(|err| failed(&err))?;
    let mut bytes = 0;
    while let Some(chunk) = next {
        let v1::SnapshotChunk { data, crc32, .. } = chunk?;
        bytes += data.len() as u64;
        if crc32fast::hash(&data) != crc32 || bytes > header.bytes {
            return Err(failed(&format!("corrupted in transit at byte {bytes}")));
        }
        blocking::in_place(|| incoming.write(&data)).map_err(|err| failed(&err))?;
        next = chunks.next().await;
    }
    if bytes != header.bytes {
        let total = header.bytes;
        return Err(failed(&format!("only {bytes} of {total} bytes arrived; the leader retries")));
    }
    let file = blocking::in_place(|| incoming.finish()).map_err(|err| failed(&err))?;
    Ok((vote, SnapshotData::new(file)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_snapshot_has_more_time() {
        let mib = SNAPSHOT_BYTES_PER_SECOND_MIN;
        for (bytes, seconds) in [(0, 0), (mib - 1, 0), (mib, 1), (4096 * mib, 4096)] {
            assert_eq!(transfer_time(bytes), Duration::from_secs(seconds));
        }
    }
}
