//! The cumulative writers of one group, with their share of the state's size and digest.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::forgotten::{Forgotten, mark};
use super::{Baseline, BatchFormat, Digest, GroupHasher, Writer, WriterId};
use crate::group::chunked::{Chunked, Entry, Keyed};
use crate::instrument::fault_injection::{self, Bug};
use crate::time::clock::UnixNanos;

/// Average number of writers per chunk.
const CHUNK_WRITERS: u32 = 64;

impl Keyed for Arc<Writer> {
    type Key = WriterId;

    fn key(&self) -> &WriterId {
        &self.id
    }
}

impl Entry for Arc<Writer> {
    type Cache = ();

    fn opens_chunk(&self) -> bool {
        self.mark.is_multiple_of(CHUNK_WRITERS)
    }
}

/// A clone shares all writers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Writers {
    pub(crate) list: Chunked<Arc<Writer>>,
    pub(crate) forgotten: Forgotten,
    pub(crate) baselines: u64,
    pub(crate) state_bytes: u64,
    /// The memory of the values that do not fit into their baselines.
    value_bytes: u64,
    pub(crate) digest: Digest,
}

impl Writers {
    /// Their memory. A writer also has entries in up to three lists and in the state database.
    pub(crate) fn memory(&self) -> u64 {
        self.list.len() as u64 * 232
            + self.baselines * 36
            + self.value_bytes
            + 2 * self.forgotten.bytes()
    }

    /// Whether an unknown writer may have been counted before.
    pub(crate) fn may_have_forgotten(&self, id: WriterId) -> bool {
        self.forgotten.may_have(id) && !fault_injection::bug(Bug::ForgottenWriterCounts)
    }

    /// Records that unknown writers that started up to this time may have been counted.
    pub(crate) fn forget_until(&mut self, hasher: &GroupHasher, started: UnixNanos) {
        self.forgotten.add_until(hasher, started, &mut self.digest);
    }

    /// Records that the writer with this mark has been counted.
    pub(crate) fn forget_mark(&mut self, hasher: &GroupHasher, mark: u64) {
        self.forgotten.add_mark(hasher, mark, &mut self.digest);
    }

    /// Keeps those of a forgotten writer's baselines that count running tasks.
    pub(crate) fn forget_tasks(&mut self, hasher: &GroupHasher, baselines: &[Baseline]) {
        self.forgotten.add_tasks(hasher, baselines, &mut self.digest);
    }

    /// Takes a writer out in order to change it. Its baselines stay counted.
    pub(crate) fn take(&mut self, hasher: &GroupHasher, id: WriterId) -> Option<Arc<Writer>> {
        let writer = self.list.remove(&id)?;
        self.state_bytes -= Writer::header_bytes(&writer.key);
        self.digest = self.digest.minus(hasher.writer(id).header(&writer));
        Some(writer)
    }

    /// Stores a writer that is new or was [taken](Self::take), and sets baselines of ascending streams.
    pub(crate) fn put(
        &mut self,
        hasher: &GroupHasher,
        mut writer: Writer,
        moved: Vec<Baseline>,
    ) -> Arc<Writer> {
        let has_returned = |_, stream| moved.binary_search_by_key(&stream, |it| it.stream).is_ok();
        self.forgotten.drop_tasks(hasher, has_returned, &mut self.digest);
        let hasher = hasher.writer(writer.id);
        for baseline in &moved {
            self.baselines += 1;
            self.value_bytes += baseline.value.memory();
            self.state_bytes += baseline.state_bytes();
            self.digest = self.digest.plus(hasher.baseline(baseline));
        }
        writer.set_baselines(moved, &mut |old| self.subtract(old, hasher.baseline(old)));
        writer.mark = hasher.mark();
        self.state_bytes += Writer::header_bytes(&writer.key);
        self.digest = self.digest.plus(hasher.header(&writer));
        let writer = Arc::new(writer);
        self.list.insert(Arc::clone(&writer));
        writer
    }

    /// Removes the baselines of these streams from a writer that was [taken](Self::take).
    pub(crate) fn drop_baselines(
        &mut self,
        hasher: &GroupHasher,
        writer: &mut Writer,
        streams: &BTreeSet<u64>,
    ) {
        let (hasher, mut kept) = (hasher.writer(writer.id), writer.take_baselines());
        for old in kept.extract_if(.., |it| streams.contains(&it.stream)) {
            self.subtract(&old, hasher.baseline(&old));
        }
        writer.set_baselines(kept, &mut |_| {});
    }

    /// Removes a writer with its baselines.
    pub(crate) fn forget(&mut self, hasher: &GroupHasher, id: WriterId, format: BatchFormat) {
        let Some(writer) = self.take(hasher, id) else { return };
        if format >= BatchFormat::V7 {
            self.forget_mark(hasher, mark(id));
            self.forget_tasks(hasher, writer.baselines());
        } else {
            self.forget_until(hasher, id.started);
        }
        let hasher = hasher.writer(id);
        for baseline in writer.baselines() {
            self.subtract(baseline, hasher.baseline(baseline));
        }
    }

    fn subtract(&mut self, baseline: &Baseline, digest: Digest) {
        self.baselines -= 1;
        self.value_bytes -= baseline.value.memory();
        self.state_bytes -= baseline.state_bytes();
        self.digest = self.digest.minus(digest);
    }
}
