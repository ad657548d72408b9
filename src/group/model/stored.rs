//! Stored groups and their metric families.

use std::borrow::Cow;
use std::sync::Arc;

use super::{Deadlines, Digest, GroupTimes, GroupingKey, Packed};
use crate::exposition::wire::MetricsIter;
use crate::group::chunked::Entry;
use crate::group::render_cache::{JoinedCache, RenderCache};
use crate::pb::client::{MetricFamily, MetricType};
use crate::time::clock::UnixNanos;

/// Average bytes of encoded metrics per chunk. A chunk is the unit of rendering and compression:
/// smaller chunks mean less work after a change, larger ones compress better.
pub(crate) const CHUNK_BYTES: usize = 1792;
/// The approximate memory overhead of a family, excluding its name, help text and metrics.
const FAMILY_BYTES: usize = 192;
/// Average number of groups per chunk of the group list.
const CHUNK_GROUPS: u32 = 32;

/// Whether an entry with this hash and size starts a chunk. The probability is proportional to the
/// size, so chunks average [`CHUNK_BYTES`] whatever the size of their entries.
pub(crate) fn opens_chunk_of_bytes(mark: u32, bytes: usize) -> bool {
    mark as usize % CHUNK_BYTES < bytes
}

/// One metric family of one group.
#[derive(Debug)]
pub struct StoredFamily {
    pub(crate) name: Arc<str>,
    pub(crate) help: Arc<str>,
    pub(crate) metrics: Packed,
    pub(crate) pushed_at: UnixNanos,
    /// This family's digest contribution; zero for the push time families, which are derived.
    pub(crate) digest: Digest,
    pub(crate) series: u32,
    /// The hash of the grouping key that decides chunk boundaries.
    pub(crate) mark: u32,
    pub(crate) kind: MetricType,
    pub(crate) needs_escaping: bool,
}

impl StoredFamily {
    /// The metric name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The help text as pushed, empty if there was none.
    pub fn help(&self) -> &str {
        &self.help
    }

    /// The type of all its metrics.
    pub fn kind(&self) -> MetricType {
        self.kind
    }

    /// The encoded metrics (see [`crate::exposition::wire`]), in the order of exposition.
    pub fn metrics(&self) -> Cow<'_, [u8]> {
        self.metrics.unpack()
    }

    /// Number of metrics.
    pub fn series(&self) -> u32 {
        self.series
    }

    /// When the family was pushed; for the push time families, when their value last changed.
    pub fn pushed_at(&self) -> UnixNanos {
        self.pushed_at
    }

    /// Decodes the family into its protobuf message.
    pub fn decode(&self) -> MetricFamily {
        MetricFamily {
            name: Some(self.name.as_ref().to_owned()),
            help: (!self.help.is_empty()).then(|| self.help.as_ref().to_owned()),
            r#type: Some(self.kind.into()),
            metric: MetricsIter::new(&self.metrics()).filter_map(|m| m.decode()).collect(),
        }
    }

    /// The family's contribution to the size of the state.
    pub(crate) fn state_bytes(&self) -> u64 {
        family_bytes(&self.name, &self.help, self.metrics.len())
    }
}

/// The accounted size of a family. It depends on the contents only, so that all replicas agree.
pub(crate) fn family_bytes(name: &str, help: &str, metrics_bytes: usize) -> u64 {
    (FAMILY_BYTES + name.len() + help.len() + metrics_bytes) as u64
}

/// One group's series of one metric name.
///
/// The key is stored here and not in the family, so that a search among thousands of groups touches
/// only keys, which all metric names share and which are therefore likely in the CPU cache.
#[derive(Debug, Clone)]
pub(crate) struct FamilyMember {
    pub(crate) key: Arc<GroupingKey>,
    pub(crate) family: Arc<StoredFamily>,
}

impl Entry for FamilyMember {
    type Key = GroupingKey;
    type Cache = RenderCache;
    type PageCache = JoinedCache;

    fn key(&self) -> &GroupingKey {
        &self.key
    }

    fn opens_chunk(&self) -> bool {
        opens_chunk_of_bytes(self.family.mark, self.family.metrics.len())
    }

    fn fills_chunk(&self) -> bool {
        self.family.metrics.len() >= CHUNK_BYTES
    }
}

/// All metrics pushed under one grouping key.
#[derive(Debug, Clone)]
pub struct Group {
    pub(crate) key: Arc<GroupingKey>,
    /// Sorted by name, including the two push time families.
    pub(crate) families: Vec<Arc<StoredFamily>>,
    pub(crate) times: GroupTimes,
    pub(crate) deadlines: Option<Arc<Deadlines>>,
    /// The reason of the last failed push. Not persisted.
    pub(crate) failure: Option<Arc<str>>,
    /// The group's id in the series index. Local to this process.
    pub(crate) slot: u64,
    /// The hash of the key that decides chunk boundaries.
    pub(crate) mark: u32,
    /// The digest contribution of the group's times and deadlines.
    pub(crate) digest: Digest,
}

impl Group {
    /// The grouping key.
    pub fn key(&self) -> &GroupingKey {
        &self.key
    }

    /// The families sorted by name, including the push time families.
    pub fn families(&self) -> impl ExactSizeIterator<Item = &StoredFamily> {
        self.families.iter().map(|family| &**family)
    }

    /// Whether no push failed since the last successful one.
    pub fn last_push_successful(&self) -> bool {
        self.times.failed <= self.times.succeeded
    }

    /// When the first push was applied.
    pub fn created_at(&self) -> UnixNanos {
        self.times.created
    }

    /// When the last successful push was applied.
    pub fn push_time(&self) -> Option<UnixNanos> {
        self.times.succeeded
    }

    /// When the last failed push was applied.
    pub fn push_failure_time(&self) -> Option<UnixNanos> {
        self.times.failed
    }

    /// When the last push, successful or failed, was applied.
    pub fn last_push_at(&self) -> UnixNanos {
        self.times.succeeded.max(self.times.failed).unwrap_or(self.times.created)
    }

    /// When the group expires, and when its next push is due.
    pub fn deadlines(&self) -> Deadlines {
        self.deadlines.as_deref().copied().unwrap_or_default()
    }

    /// Whether a client has set a TTL (including `never`) or an expected push interval.
    pub fn is_scheduled(&self) -> bool {
        self.deadlines.as_ref().is_some_and(|it| it.ttl.is_some() || it.expected.is_some())
    }

    /// The reason of the last failed push, if it was applied since the state was loaded.
    pub fn failure_reason(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Number of series, including the push time series.
    pub fn series(&self) -> u64 {
        self.families().map(|family| u64::from(family.series)).sum()
    }

    /// The group's share of [`crate::group::View::state_bytes`].
    pub fn bytes(&self) -> u64 {
        self.families().map(StoredFamily::state_bytes).sum()
    }

    pub(crate) fn family(&self, name: &str) -> Option<&Arc<StoredFamily>> {
        let at = self.families.binary_search_by(|family| (*family.name).cmp(name)).ok()?;
        self.families.get(at)
    }
}

impl Entry for Arc<Group> {
    type Key = GroupingKey;
    type Cache = ();
    type PageCache = ();

    fn key(&self) -> &GroupingKey {
        &self.key
    }

    fn opens_chunk(&self) -> bool {
        self.mark.is_multiple_of(CHUNK_GROUPS)
    }
}
