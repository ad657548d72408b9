//! openraft's view of the Raft log: encodes entries and hands all IO to the log's own thread.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend, RaftLogReader};
use tokio::sync::oneshot;

use super::tail::LogTail;
use super::traced::TraceContexts;
use super::votes::Votes;
use crate::instrument::fault_injection::{self, FailPoint};
use crate::memory;
use crate::raft::types::{Entry, LogId, TypeConfig, Vote, convert, traces};
use crate::runtime::blocking;
use crate::storage::{DataDir, Identity, OnDurable, RaftLog, Record};

/// The byte limit of one read, so that a message to a peer stays small.
pub(crate) fn read_bytes_max() -> usize {
    memory::limit().share(256, 4 << 20)
}

/// openraft keeps up to 2,048 entries in memory while they wait to be applied. Larger batches than this
/// wait in the log instead.
const WAITING_BATCH_BYTES_MAX: usize = 16 << 10;

/// The Raft log and the vote, on disk.
#[derive(Clone)]
pub(crate) struct LogStore {
    pub(crate) log: Arc<RaftLog>,
    pub(crate) tail: Arc<LogTail>,
    traced: Arc<TraceContexts>,
    pub(crate) votes: Votes,
    /// The log's data directory and identity, for marking it as untrusted.
    pub(super) owner: (Arc<DataDir>, Identity),
}

impl LogStore {
    pub(crate) fn new(log: Arc<RaftLog>, dir: Arc<DataDir>, identity: Identity) -> Self {
        let votes = Votes::new(&log);
        Self { log, votes, tail: Arc::default(), traced: Arc::default(), owner: (dir, identity) }
    }

    /// Fails, and marks the disk as untrusted, if truncation would drop committed entries. Only a leader
    /// elected with an old copy of a disk requests that, and the logs would then diverge permanently.
    fn guard_committed(&self, last_kept: Option<LogId>) -> io::Result<()> {
        let committed = known_committed(&self.log)?;
        if committed <= last_kept {
            return Ok(());
        }
        let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
        let why = format!(
            "entries {} to {} were committed here, but the leader has different ones: a replica with an old \
             copy of a disk has been leader since",
            index(last_kept) + 1,
            index(committed)
        );
        let (dir, identity) = &self.owner;
        let marked = dir.update_metadata(identity, |meta| meta.distrust_reason.clone_from(&why));
        marked.map_err(io::Error::other)?;
        Err(io::Error::other(format!("{why}; after a restart, this replica rejoins the cluster")))
    }

    /// Submits a change to the log's thread. That blocks if its queue is full, which must not stall
    /// other tasks.
    fn submit(&self, change: impl FnOnce(&RaftLog)) {
        if self.log.is_full() {
            blocking::in_place(|| change(&self.log));
        } else {
            change(&self.log);
        }
    }

    /// Submits a change, and waits until the log's thread reports that it is durable, or has failed.
    async fn write(&self, change: impl FnOnce(&RaftLog, OnDurable)) -> io::Result<()> {
        let (sender, result) = oneshot::channel();
        // The receiver is gone during a shutdown.
        self.submit(|log| change(log, Box::new(move |result| drop(sender.send(result)))));
        result.await.unwrap_or_else(|_| Err(io::Error::other("the log thread has stopped")))
    }

    /// Completes an entry that was read for applying, without its large batch.
    pub(crate) async fn with_batch(&mut self, entry: Entry) -> io::Result<Entry> {
        if !matches!(&entry.payload, EntryPayload::Normal(command) if command.0.is_empty()) {
            return Ok(entry);
        }
        let index = entry.log_id.index;
        let read = self.limited_get_log_entries(index, index + 1).await?.pop();
        read.filter(|read| read.log_id == entry.log_id).ok_or_else(|| unreadable(index))
    }

    /// Waits while reading the entry at `index` would hang on a simulated disk.
    #[cfg(test)]
    async fn until_readable(&self, index: u64) {
        if self.log.is_cold(index) && self.tail.read(index, index + 1, usize::MAX).is_none() {
            crate::simulator::until_readable(&self.log).await;
        }
    }

    /// The first few of the entries in `range` that exist.
    fn read(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        if let Some(entries) = self.tail.read(range.start, range.end, read_bytes_max()) {
            return Ok(entries);
        }
        // Old entries come from the disk.
        let records = blocking::in_place(|| self.log.read(range, read_bytes_max()));
        let decode = |it: Record| Ok(self.traced.restored(convert::decode_entry(it.bytes)?));
        records.map_err(io::Error::other)?.into_iter().map(decode).collect()
    }
}

fn without_large_batch(mut entry: Entry) -> Entry {
    if let EntryPayload::Normal(command) = &mut entry.payload {
        let is_large = command.0.len() > memory::limit().share(64 * 2048, WAITING_BATCH_BYTES_MAX);
        // A copy, because the batch may be a slice of a large message.
        command.0 = if is_large { Bytes::new() } else { Bytes::copy_from_slice(&command.0) };
    }
    entry
}

fn unreadable(index: u64) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("entry {index} cannot be read from the log"))
}

pub(crate) fn last_purged(log: &RaftLog) -> io::Result<Option<LogId>> {
    log.purged_marker().map(|bytes| convert::decode_log_id(&bytes)).transpose()
}

/// The id of the last entry, even if that was compacted.
pub(crate) fn last_log_id(log: &RaftLog) -> io::Result<Option<LogId>> {
    match log.last_index() {
        Some(last) => Ok(entry_at(log, last)?.map(|entry| entry.log_id)),
        None => last_purged(log),
    }
}

/// The entry at `index`; `None`: it was compacted, or does not exist yet.
pub(super) fn entry_at(log: &RaftLog, index: u64) -> io::Result<Option<Entry>> {
    let records = log.read(index..index + 1, read_bytes_max()).map_err(io::Error::other)?;
    records.into_iter().next().map(|record| convert::decode_entry(record.bytes)).transpose()
}

/// The last entry known to be committed. The stored commit hint causes everything up to it to be
/// applied, so it counts only if the log has exactly that entry.
pub(crate) fn known_committed(log: &RaftLog) -> io::Result<Option<LogId>> {
    let hint = log.committed().map(|bytes| convert::decode_log_id(&bytes)).transpose()?;
    let Some(id) = hint else { return Ok(None) };
    Ok(entry_at(log, id.index)?.map(|entry| entry.log_id).filter(|found| *found == id))
}

fn bounds(range: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(before) => before + 1,
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(last) => last + 1,
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    start..end
}

impl RaftLogReader<TypeConfig> for LogStore {
    /// Omits large batches too: at a start, openraft replays the log 64 entries at a time.
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> io::Result<Vec<Entry>>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (mut rest, mut entries) = (bounds(&range), Vec::<Entry>::new());
        while !rest.is_empty() {
            let piece = self.read(rest.clone())?;
            rest.start = piece.last().map_or(rest.end, |last| last.log_id.index + 1);
            entries.extend(piece.into_iter().map(without_large_batch));
        }
        Ok(entries)
    }

    /// Streams committed entries for applying. No entry that the log has may be skipped: openraft
    /// considers the entire range applied. Each must pass through [`LogStore::with_batch`].
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let pieces = stream::try_unfold((self.clone(), bounds(&range)), async |(log, rest)| {
            if rest.is_empty() {
                return Ok(None);
            }
            #[cfg(test)]
            log.until_readable(rest.start).await;
            let entries = log.read(rest.clone())?;
            let Some(last) = entries.last() else {
                if log.log.last_index() < Some(rest.start) {
                    return Ok(None);
                }
                return Err(unreadable(rest.start));
            };
            let next = last.log_id.index + 1;
            let piece =
                stream::iter(entries.into_iter().map(without_large_batch).map(Ok::<_, io::Error>));
            Ok(Some((piece, (log, next..rest.end))))
        });
        Box::pin(pieces.try_flatten())
    }

    /// The entries to send to a peer. Empty if `start` was compacted: openraft would send the rest as if
    /// it followed `start - 1`.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        #[cfg(test)]
        self.until_readable(start).await;
        let entries = self.read(start..end)?;
        let follows = entries.first().is_some_and(|first| first.log_id.index == start);
        Ok(if follows { entries } else { Vec::new() })
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.log.vote().map(|bytes| convert::decode_vote(&bytes)).transpose()
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let last_purged_log_id = last_purged(&self.log)?;
        let last_log_id = blocking::in_place(|| last_log_id(&self.log))?;
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        fault_injection::at(FailPoint::VoteSaveBefore)?;
        let write = self.write(|log, done| log.save_vote(convert::encode_vote(vote), done));
        self.votes.save(*vote, write).await?;
        fault_injection::at(FailPoint::VoteSaveAfter)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        if let Some(id) = committed {
            self.log.save_committed(convert::encode_log_id(&id));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        blocking::in_place(|| known_committed(&self.log))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        fault_injection::at(FailPoint::LogAppendBefore)?;
        let mut records = Vec::new();
        let mut kept = Vec::new();
        let mut spans = Vec::new();
        for entry in entries {
            spans.extend(traces::span_of(&entry, |trace| trace.child("append and fsync")));
            self.traced.remember(&entry);
            let bytes = convert::encode_entry(&entry);
            let index = entry.log_id.index;
            let len = bytes.len();
            records.push(Record { index, bytes });
            kept.push((entry, len));
        }
        // First, so that the cache never ends before the log does.
        self.tail.append(kept);
        let done: OnDurable = Box::new(move |result| {
            callback.io_completed(spans.into_iter().fold(result, |result, span| span.end(result)));
        });
        self.submit(|log| log.append(records, done));
        fault_injection::at(FailPoint::LogAppendAfter)
    }

    async fn truncate_after(&mut self, last_kept: Option<LogId>) -> io::Result<()> {
        blocking::in_place(|| self.guard_committed(last_kept))?;
        let last_kept = last_kept.map(|id| id.index);
        self.tail.truncate_after(last_kept);
        self.write(|log, done| log.truncate_after(last_kept, done)).await
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.tail.purge(upto.index);
        // No need to wait: the log thread runs this in order, after the queued writes.
        self.submit(|log| log.purge(upto.index, convert::encode_log_id(&upto), Box::new(|_| {})));
        Ok(())
    }
}
