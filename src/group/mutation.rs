//! What a client asks to change, and what became of it.

use bytes::Bytes;
use prost::Message as _;

use crate::clock::UnixNanos;
use crate::group::format::{BatchFormat, HashKey};
use crate::group::key::GroupingKey;
use crate::group::schedule::Schedule;
use crate::group::select::Selection;
use crate::pb::client::MetricType;

/// Names one request of a client, the same at every retry, so that it takes effect at most once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RequestId(pub [u8; 16]);

/// How a push treats the families of its group that it does not carry.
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
    /// The type of every metric in it.
    pub kind: MetricType,
    /// The encoded `metric` fields: grouping labels imposed, labels sorted by name, metrics in the
    /// order in which they will be exposed.
    pub metrics: Bytes,
}

/// One change that a client asks for.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// Stores families under a key.
    Push {
        /// The group to change.
        key: GroupingKey,
        /// What happens to the group's other families.
        mode: PushMode,
        /// Sorted by name, each name once.
        families: Vec<PushedFamily>,
        /// The deadlines that it asks for.
        schedule: Option<Box<Schedule>>,
    },
    /// A push that was refused where it arrived, for a reason that marks its group as failed.
    FailedPush {
        /// The group to mark.
        key: GroupingKey,
        /// What to tell the client.
        reason: String,
        /// The deadlines that it asks for.
        schedule: Option<Box<Schedule>>,
    },
    /// Removes a group.
    Delete {
        /// The group to remove.
        key: GroupingKey,
    },
    /// Removes all groups.
    Wipe,
    /// Removes the groups that match when it is applied.
    DeleteSelected(Selection),
    /// Removes groups whose time is up, and marks those whose push is overdue.
    Expire {
        /// Deadlines up to here have passed.
        until: UnixNanos,
        /// Of so many groups at most, the earliest first.
        most: u32,
    },
}

/// A change and the request that asks for it.
#[derive(Debug, Clone, PartialEq)]
pub struct Mutation {
    /// The request.
    pub id: RequestId,
    /// What it asks for.
    pub change: Change,
}

/// Bytes for key and length of an encoded field, and for small values.
const FIELD: usize = 16;

impl Mutation {
    /// About how many bytes this adds to a log entry; never much less than the truth.
    pub fn encoded_len(&self) -> usize {
        2 * FIELD + self.change.encoded_len()
    }
}

impl Change {
    /// The same push with these deadlines.
    #[must_use]
    pub fn scheduled(mut self, wanted: Schedule) -> Change {
        self.set_schedule(wanted);
        self
    }

    /// Replaces the deadlines of a push.
    pub fn set_schedule(&mut self, wanted: Schedule) {
        if let Change::Push { schedule, .. } | Change::FailedPush { schedule, .. } = self {
            *schedule = (wanted != Schedule::default()).then(|| Box::new(wanted));
        }
    }

    /// The deadlines of a push that has any.
    pub fn schedule(&self) -> Option<&Schedule> {
        let (Change::Push { schedule, .. } | Change::FailedPush { schedule, .. }) = self else {
            return None;
        };
        schedule.as_deref()
    }

    /// Whether it may change any number of groups that it does not name.
    pub fn sweeps(&self) -> bool {
        matches!(self, Change::DeleteSelected(_) | Change::Expire { .. })
    }

    /// The oldest format that has it.
    pub fn format(&self) -> BatchFormat {
        if self.sweeps() || self.schedule().is_some() { BatchFormat::V3 } else { BatchFormat::V1 }
    }

    /// As [`Mutation::encoded_len`], of the change alone.
    pub fn encoded_len(&self) -> usize {
        let key_len =
            |key: &GroupingKey| FIELD + key.text_bytes() + key.labels().len().saturating_mul(FIELD);
        match self {
            Change::Push { key, families, .. } => {
                let family =
                    |f: &PushedFamily| 2 * FIELD + f.name.len() + f.help.len() + f.metrics.len();
                key_len(key) + families.iter().map(family).sum::<usize>()
            }
            Change::FailedPush { key, reason, .. } => key_len(key) + FIELD + reason.len(),
            Change::Delete { key } => key_len(key),
            Change::Wipe => 0,
            Change::DeleteSelected(selection) => selection.to_pb().encoded_len(),
            Change::Expire { .. } => FIELD,
        }
    }
}

/// How much may be stored; 0 stands for no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct StateLimits {
    /// Groups.
    pub groups: u64,
    /// Series, those of push times included.
    pub series: u64,
    /// Bytes, as [`crate::group::View::state_bytes`] counts them.
    pub bytes: u64,
}

/// What all mutations of a log entry have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    /// By which rules the entry is applied.
    pub format: BatchFormat,
    /// Keys the hashes of the state from this entry on, if nothing but the cluster's id has so far.
    pub hash_key: Option<HashKey>,
    /// The proposing leader's clock.
    pub at: UnixNanos,
    /// From when deadlines count, if a quorum of clocks shows another time than that.
    pub agreed_at: Option<UnixNanos>,
    /// The proposing leader's limits, so that all replicas use the same.
    pub limits: StateLimits,
}

impl Terms {
    /// Those of an entry in the newest format.
    pub fn new(at: UnixNanos, limits: StateLimits) -> Terms {
        Terms { format: BatchFormat::NEWEST, hash_key: None, at, agreed_at: None, limits }
    }
}

/// The payload of one log entry: mutations that share a time stamp and an fsync.
#[derive(Debug, Clone, PartialEq)]
pub struct Batch {
    /// What they have in common.
    pub terms: Terms,
    /// Applied in this order.
    pub mutations: Vec<Mutation>,
}

impl Batch {
    /// One in the newest format.
    pub fn new(at: UnixNanos, limits: StateLimits, mutations: Vec<Mutation>) -> Batch {
        Batch { terms: Terms::new(at, limits), mutations }
    }
}

/// What became of a mutation. The same on every replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It took effect.
    Applied,
    /// The push contradicts itself or what is stored. Only the group's failure time was touched.
    Rejected(String),
    /// The push would exceed a limit on the whole state. Nothing was touched.
    OverLimit(String),
}
