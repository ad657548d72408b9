//! A cumulative writer: a process that pushes its own totals, with the last value of each.

use std::sync::Arc;

use siphasher::sip::SipHasher13;

use super::GroupingKey;
use super::footprint::ITEM_COPIES;
use super::small_bytes::SmallBytes;
use crate::exposition::wire::varint_len;
use crate::time::clock::UnixNanos;

/// The accounted overhead of a writer and of a baseline. Limits count them, so changing them requires a
/// new log format.
const WRITER_BYTES: u64 = 96;
const BASELINE_BYTES: u64 = 24;

/// Identifies a writer within its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WriterId {
    pub(crate) started: UnixNanos,
    /// The [`stable_hash`] of what distinguishes it from other writers that started then.
    pub(crate) hash: u64,
}

impl WriterId {
    pub(crate) fn to_bytes(self) -> [[u8; 8]; 2] {
        [self.started.0.to_be_bytes(), self.hash.to_be_bytes()]
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<WriterId> {
        let ([started, hash], []) = bytes.as_chunks() else { return None };
        let started = UnixNanos(i64::from_be_bytes(*started));
        Some(WriterId { started, hash: u64::from_be_bytes(*hash) })
    }
}

/// Hashes one more part of the name of a writer or a stream; `before` is the hash so far.
///
/// The results are stored: if this function or a caller's input changes, running writers count twice. It
/// has no secret key, because a collision affects only a group that the client may change anyway.
#[inline]
pub(crate) fn stable_hash(before: u64, part: &[u8]) -> u64 {
    SipHasher13::new_with_keys(before, 0).hash(part)
}

/// The last total that a writer has pushed for one of its series.
#[derive(Debug, Clone)]
pub(crate) struct Baseline {
    pub(crate) stream: u64,
    /// A `Counter`, `Summary` or `Histogram` message. A time may precede it, after the byte 0, or 1 if
    /// it counts tasks that are running.
    pub(crate) value: SmallBytes,
}

impl Baseline {
    /// `created` is 0 if the client has sent no created time.
    pub(crate) fn new(stream: u64, created: u64, message: &[u8], has_tasks: bool) -> Baseline {
        let with_time = (created != 0 || has_tasks)
            .then(|| [&[has_tasks.into()][..], &created.to_le_bytes(), message].concat());
        Baseline { stream, value: with_time.as_deref().unwrap_or(message).into() }
    }

    /// The created time and the message.
    pub(crate) fn parts(&self) -> (u64, &[u8]) {
        match self.value.split_first_chunk::<9>() {
            Some(([0 | 1, created @ ..], message)) => (u64::from_le_bytes(*created), message),
            _ => (0, &self.value),
        }
    }

    pub(super) fn has_tasks(&self) -> bool {
        self.value.first() == Some(&1)
    }

    /// Its contribution to the size of the state.
    pub(crate) fn state_bytes(&self) -> u64 {
        BASELINE_BYTES + self.value.len() as u64
    }

    /// Its bytes in the state item of its writer.
    pub(crate) fn encoded_len(&self) -> usize {
        size_of_val(&self.stream) + 1 + varint_len(self.value.len()) + self.value.len()
    }
}

/// The baselines of a writer, sorted by stream. SDKs give each series its own start time, so many
/// writers have only one, which then needs no allocation.
#[derive(Debug, Clone)]
enum Baselines {
    One(Baseline),
    Many(Vec<Baseline>),
}

#[derive(Debug, Clone)]
pub(crate) struct Writer {
    pub(crate) key: Arc<GroupingKey>,
    pub(crate) id: WriterId,
    pub(crate) pushed_at: UnixNanos,
    /// Whether it may have been forgotten before, so that a series without a baseline may have counted.
    pub(crate) may_be_forgotten: bool,
    /// Whether the last push that moved a baseline had uncounted values. Its retries get the same warning.
    pub(crate) has_gap: bool,
    /// The keyed hash of the id, which decides chunk boundaries.
    pub(super) mark: u32,
    baselines: Baselines,
}

impl Writer {
    /// The accounted size without the baselines. The writer's state item repeats the key of its group.
    pub(crate) fn header_bytes(key: &GroupingKey) -> u64 {
        WRITER_BYTES + key.text_bytes() as u64
    }

    /// A writer without baselines.
    pub(crate) fn new(key: Arc<GroupingKey>, id: WriterId, may_be_forgotten: bool) -> Writer {
        let baselines = Baselines::Many(Vec::new());
        let pushed_at = UnixNanos::default();
        Writer { key, id, pushed_at, may_be_forgotten, has_gap: false, mark: 0, baselines }
    }

    pub(crate) fn baselines(&self) -> &[Baseline] {
        match &self.baselines {
            Baselines::One(only) => std::slice::from_ref(only),
            Baselines::Many(all) => all,
        }
    }

    pub(crate) fn baseline(&self, stream: u64) -> Option<&Baseline> {
        let all = self.baselines();
        all.get(all.binary_search_by_key(&stream, |it| it.stream).ok()?)
    }

    /// The memory for changing and saving it once these baselines are set. It is saved as one item.
    pub(crate) fn work(&self, moved: &[Baseline]) -> u64 {
        let replaced = moved.iter().filter_map(|it| self.baseline(it.stream));
        let all: usize = self.baselines().iter().chain(moved).map(Baseline::encoded_len).sum();
        all.saturating_sub(replaced.map(Baseline::encoded_len).sum()) as u64 * ITEM_COPIES
    }

    pub(crate) fn take_baselines(&mut self) -> Vec<Baseline> {
        match std::mem::replace(&mut self.baselines, Baselines::Many(Vec::new())) {
            Baselines::One(only) => vec![only],
            Baselines::Many(all) => all,
        }
    }

    /// Sets baselines of distinct streams, and passes those that they replace to `replaced`.
    pub(crate) fn set_baselines(
        &mut self,
        mut new: Vec<Baseline>,
        replaced: &mut dyn FnMut(&Baseline),
    ) {
        let mut all = self.take_baselines();
        new.retain_mut(|new| {
            let position = all.binary_search_by_key(&new.stream, |it| it.stream);
            let Some(old) = position.ok().and_then(|at| all.get_mut(at)) else { return true };
            replaced(old);
            std::mem::swap(old, new);
            false
        });
        if !new.is_empty() {
            all.reserve_exact(new.len());
            all.append(&mut new);
            all.sort_by_key(|it| it.stream);
        }
        self.baselines = match <[Baseline; 1]>::try_from(all) {
            Ok([only]) => Baselines::One(only),
            Err(all) => Baselines::Many(all),
        };
    }
}
