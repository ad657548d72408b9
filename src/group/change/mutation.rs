//! The changes that clients request, and the batches that carry them through the log.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;

use super::{Addition, Deletion, JobLimits, Sources};
use crate::group::model::{
    BatchFormat, GroupingKey, HashKey, PackedFamilies, Packer, RequestId, Schedule,
};
use crate::group::select::Selection;
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

/// What a push does with the stored families of its group that it does not contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PushMode {
    /// `PUT`: they are removed.
    Replace,
    /// `POST`: they stay.
    Merge,
}

/// The series of one metric family within one push, as they will be stored.
#[derive(Debug, Clone, PartialEq)]
pub struct PushedFamily {
    /// The metric name.
    pub name: String,
    /// The help text, empty if there is none.
    pub help: String,
    /// The type of every metric in the family.
    pub kind: MetricType,
    /// The encoded `metric` fields in exposition order, with grouping labels set and labels sorted.
    pub metrics: Bytes,
}

/// Packs the families of the group `key`; `None` if their metrics are malformed.
pub(crate) fn pack(key: &GroupingKey, families: &[PushedFamily]) -> Option<PackedFamilies> {
    let mut packer = Packer::default();
    for PushedFamily { name, help, kind, metrics } in families {
        packer.add_metrics(key, (name, help, *kind), metrics)?;
    }
    Some(packer.finish())
}

/// The inverse of [`pack`].
pub(crate) fn unpack(key: &GroupingKey, families: &PackedFamilies) -> Option<Vec<PushedFamily>> {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).ok();
    let families = families.list()?.into_iter().map(|family| {
        let (name, help) = (text(family.shape.name)?, text(family.shape.help)?);
        Some(PushedFamily {
            name,
            help,
            kind: family.shape.kind,
            metrics: family.unpack(key).into(),
        })
    });
    families.collect()
}

/// One change to the state.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Change {
    /// Stores families under a key.
    Push {
        /// The group to change.
        key: GroupingKey,
        /// What happens to the group's other families.
        mode: PushMode,
        /// Sorted by name, each name once.
        families: Vec<PushedFamily>,
        /// The expiry settings of the push.
        schedule: Option<Box<Schedule>>,
    },
    /// Like [`Change::Push`], in the form that is cheapest to replicate and apply. Needs log format 4.
    PackedPush {
        /// The group to change.
        key: GroupingKey,
        /// What happens to the group's other families.
        mode: PushMode,
        /// The families to store.
        families: PackedFamilies,
        /// The expiry settings of the push.
        schedule: Option<Box<Schedule>>,
    },
    /// Records a push that the receiving replica rejected, which marks its group as failed.
    FailedPush {
        /// The group to mark.
        key: GroupingKey,
        /// The error text for the client.
        reason: String,
        /// The expiry settings of the push.
        schedule: Option<Box<Schedule>>,
    },
    /// Removes a group.
    Delete {
        /// The group to remove.
        key: GroupingKey,
    },
    /// Removes all groups.
    Wipe,
    /// Removes the groups that match at apply time.
    DeleteSelected(Selection),
    /// Removes expired groups, and marks groups whose expected push is overdue.
    Expire {
        /// Deadlines up to and including this time have passed.
        until: UnixNanos,
        /// The most groups to process, earliest deadline first.
        most: u32,
    },
    /// Stores a group migrated from another gateway.
    Import(Box<Import>),
    /// Removes the groups that match at apply time, except for exempt ones.
    DeleteGroups(Box<Deletion>),
    /// As the last mutation of a batch, limits the jobs of the others. It is no request, and has no outcome.
    JobLimits(Arc<JobLimits>),
    /// Changes no group but requires the newest format, which ends the time in which a rollback
    /// to the previous version is possible (`--storage.downgrade-window`).
    Upgrade,
    /// Changes nothing. Announces the hash key of a later entry, so that replicas can rehash ahead.
    AnnounceHashKey(HashKey),
    /// Combines pushed series with the stored ones.
    Addition(Box<Addition>),
    /// Like [`Change::PackedPush`], but leaves alone what additions have stored in the group. This is
    /// how `quorumgate run` reports. Needs log format 5.
    #[doc(hidden)]
    #[non_exhaustive]
    SharedPush {
        key: GroupingKey,
        mode: PushMode,
        families: PackedFamilies,
        schedule: Option<Box<Schedule>>,
        /// For a late result: from the end of its run until it was sent, by the client's clock.
        delay: Option<Box<Range<UnixNanos>>>,
        /// For a result that its own run pushes: how long ago the command ended.
        age_ms: u64,
    },
}

/// A change with the id of the request that submitted it.
#[derive(Debug, Clone, PartialEq)]
pub struct Mutation {
    /// The request id, for deduplication.
    pub id: RequestId,
    /// The requested change.
    pub change: Change,
}

/// Estimated bytes for the tag and length of a protobuf field, or for a small value.
const FIELD: usize = 16;

impl Mutation {
    /// Estimates the bytes that this mutation adds to a log entry; never much too low.
    pub fn encoded_len(&self) -> usize {
        2 * FIELD + self.change.encoded_len()
    }
}

impl Change {
    /// Returns the change with these expiry settings; see [`Change::set_schedule`].
    #[must_use]
    pub fn scheduled(mut self, settings: Schedule) -> Change {
        self.set_schedule(settings);
        self
    }

    /// Replaces the expiry settings of a push or an import. Other changes are unaffected.
    pub fn set_schedule(&mut self, settings: Schedule) {
        match self {
            Change::Push { schedule, .. }
            | Change::PackedPush { schedule, .. }
            | Change::SharedPush { schedule, .. }
            | Change::FailedPush { schedule, .. } => {
                *schedule = (settings != Schedule::default()).then(|| Box::new(settings));
            }
            Change::Import(import) => import.schedule = settings,
            Change::Addition(addition) => addition.schedule = settings,
            _ => {}
        }
    }

    /// The expiry settings of a push or an import, if it has any.
    pub fn schedule(&self) -> Option<&Schedule> {
        match self {
            Change::Push { schedule, .. }
            | Change::PackedPush { schedule, .. }
            | Change::SharedPush { schedule, .. }
            | Change::FailedPush { schedule, .. } => schedule.as_deref(),
            Change::Import(import) => {
                Some(&import.schedule).filter(|it| **it != Schedule::default())
            }
            Change::Addition(addition) => {
                Some(&addition.schedule).filter(|it| **it != Schedule::default())
            }
            _ => None,
        }
    }

    /// The key of the affected group, if the change targets a single group.
    pub fn key(&self) -> Option<&GroupingKey> {
        match self {
            Change::Push { key, .. }
            | Change::PackedPush { key, .. }
            | Change::SharedPush { key, .. }
            | Change::FailedPush { key, .. }
            | Change::Delete { key } => Some(key),
            Change::Import(import) => Some(&import.key),
            Change::Addition(addition) => Some(&addition.key),
            _ => None,
        }
    }

    /// Converts a [`Change::Push`] to a [`Change::PackedPush`]. Other changes are unaffected.
    #[must_use]
    pub fn packed(self) -> Change {
        match (self.packed_families().map(Cow::into_owned), self) {
            (Some(families), Change::Push { key, mode, schedule, .. }) => {
                Change::PackedPush { key, mode, families, schedule }
            }
            (_, other) => other,
        }
    }

    /// The families of a push; `None` if they are malformed, and for other changes.
    pub(crate) fn packed_families(&self) -> Option<Cow<'_, PackedFamilies>> {
        match self {
            Change::Push { key, families, .. } => pack(key, families).map(Cow::Owned),
            Change::PackedPush { families, .. } | Change::SharedPush { families, .. } => {
                Some(Cow::Borrowed(families))
            }
            _ => None,
        }
    }

    /// Converts a [`Change::PackedPush`] to a [`Change::Push`]. Other changes are unaffected.
    pub(crate) fn unpack(&mut self) {
        if let Change::PackedPush { key, mode, families, schedule } = self
            && let Some(families) = unpack(key, families)
        {
            *self =
                Change::Push { key: key.clone(), mode: *mode, families, schedule: schedule.take() };
        }
    }

    /// Converts between [`Change::PackedPush`] and [`Change::SharedPush`]. Other changes are unaffected.
    pub(crate) fn shared(self, is_shared: bool) -> Change {
        match self {
            Change::PackedPush { key, mode, families, schedule } if is_shared => {
                Change::SharedPush { key, mode, families, schedule, delay: None, age_ms: 0 }
            }
            Change::SharedPush { key, mode, families, schedule, delay: None, .. } if !is_shared => {
                Change::PackedPush { key, mode, families, schedule }
            }
            other => other,
        }
    }

    /// Sets the times of a run's result. Older formats ignore an age, and cannot express a delay.
    pub(crate) fn delayed(mut self, by: Option<Range<UnixNanos>>, ms: u64) -> Change {
        match &mut self {
            Change::SharedPush { delay, age_ms, .. } => (*delay, *age_ms) = (by.map(Box::new), ms),
            Change::Addition(addition) => addition.age_ms = ms,
            _ => {}
        }
        self
    }

    /// Whether the change matches selectors against all groups.
    pub(crate) fn has_selectors(&self) -> bool {
        matches!(self, Change::DeleteSelected(_) | Change::DeleteGroups(_))
    }

    /// Whether the change is an expiry or a deletion by selector, which can affect many groups.
    pub fn is_bulk(&self) -> bool {
        self.has_selectors() || matches!(self, Change::Expire { .. })
    }

    /// The oldest log format that can express this change.
    pub fn format(&self) -> BatchFormat {
        match self {
            Change::SharedPush { .. } => BatchFormat::V5,
            Change::Addition(addition) => addition.format(),
            Change::PackedPush { .. }
            | Change::Import(_)
            | Change::DeleteGroups(_)
            | Change::JobLimits(_)
            | Change::AnnounceHashKey(_) => BatchFormat::V4,
            Change::Upgrade => BatchFormat::NEWEST,
            _ if self.is_bulk() || self.schedule().is_some() => BatchFormat::V3,
            _ => BatchFormat::V1,
        }
    }

    /// Like [`Mutation::encoded_len`], without the request id.
    pub fn encoded_len(&self) -> usize {
        let key_len =
            |key: &GroupingKey| FIELD + key.text_bytes() + key.labels().len().saturating_mul(FIELD);
        let family = |f: &PushedFamily| 2 * FIELD + f.name.len() + f.help.len() + f.metrics.len();
        let push_len = |key, families: &[PushedFamily]| {
            key_len(key) + families.iter().map(family).sum::<usize>()
        };
        match self {
            Change::Push { key, families, .. } => push_len(key, families),
            // Unpacked: that is what an older format logs, and what applying hashes.
            Change::PackedPush { key, families, .. } | Change::SharedPush { key, families, .. } => {
                key_len(key) + families.unpacked_len(key)
            }
            Change::Addition(it) => {
                key_len(&it.key)
                    + 2 * FIELD
                    + it.families.unpacked_len(&it.key)
                    + it.rules.len()
                    + it.sources.as_ref().map_or(0, Sources::encoded_len)
            }
            Change::Import(import) => push_len(&import.key, &import.families),
            Change::FailedPush { key, reason, .. } => key_len(key) + FIELD + reason.len(),
            Change::Delete { key } => key_len(key),
            Change::Wipe | Change::Upgrade => 0,
            Change::JobLimits(limits) => limits.to_pb().encoded_len(),
            Change::DeleteSelected(selection) => selection.to_pb().encoded_len(),
            Change::DeleteGroups(deletion) => deletion.to_pb().encoded_len(),
            Change::Expire { .. } | Change::AnnounceHashKey(_) => FIELD,
        }
    }
}

/// Limits on the size of the state; 0 means unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct StateLimits {
    /// The maximum number of groups.
    pub groups: u64,
    /// The maximum number of series, including the push time series.
    pub series: u64,
    /// The maximum size, as [`crate::group::View::state_bytes`] counts it.
    pub bytes: u64,
}

/// The parameters that all mutations of a log entry share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchHeader {
    /// The log format, which decides the rules for applying the entry.
    pub format: BatchFormat,
    /// The secret hash key to use from this entry on. Ignored if an earlier entry has set one.
    pub hash_key: Option<HashKey>,
    /// The time of the proposing leader's clock.
    pub at: UnixNanos,
    /// The time that a quorum of clocks agrees on, if it differs from `at`. Deadlines count from it.
    pub agreed_at: Option<UnixNanos>,
    /// The proposing leader's limits, so that all replicas enforce the same ones.
    pub limits: StateLimits,
}

impl BatchHeader {
    /// Creates a header in the newest format.
    pub fn new(at: UnixNanos, limits: StateLimits) -> BatchHeader {
        BatchHeader { format: BatchFormat::NEWEST, hash_key: None, at, agreed_at: None, limits }
    }
}

/// The payload of one log entry: mutations that share a time stamp and an fsync.
#[derive(Debug, Clone, PartialEq)]
pub struct Batch {
    /// The header: format, time and limits.
    pub terms: BatchHeader,
    /// The mutations, applied in this order.
    pub mutations: Vec<Mutation>,
}

impl Batch {
    /// Creates a batch in the newest format.
    pub fn new(at: UnixNanos, limits: StateLimits, mutations: Vec<Mutation>) -> Batch {
        Batch { terms: BatchHeader::new(at, limits), mutations }
    }
}

/// A group to migrate from another gateway.
#[derive(Debug, Clone, PartialEq)]
pub struct Import {
    /// The grouping key.
    pub key: GroupingKey,
    /// Sorted by name, each name once.
    pub families: Vec<PushedFamily>,
    /// The group's expiry settings.
    pub schedule: Schedule,
    /// Whether to overwrite an existing group that has had a successful push.
    pub replace: bool,
    /// Whether the group has been added to at its source. Needs log format 4.
    pub aggregated: bool,
}

impl Import {
    /// Converts the import to a push, which is equivalent if the group does not exist.
    pub(crate) fn to_push(&self) -> Change {
        let key = self.key.clone();
        let families = self.families.clone();
        Change::Push { key, mode: PushMode::Replace, families, schedule: None }
            .scheduled(self.schedule)
    }
}
