//! What a client asks to change, and what became of it.

use bytes::Bytes;
use prost::Message as _;

use crate::group::change::deletion::Deletion;
use crate::group::model::format::{BatchFormat, HashKey};
use crate::group::model::key::GroupingKey;
use crate::group::model::request::RequestId;
use crate::group::model::schedule::Schedule;
use crate::group::select::Selection;
use crate::pb::client::MetricType;
use crate::time::clock::UnixNanos;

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
    /// Stores a group of another gateway.
    Import(Box<Import>),
    /// Removes the groups that match when it is applied, except those that it keeps.
    DeleteGroups(Box<Deletion>),
    /// Changes no group, and needs the newest format: it ends the downgrade window.
    Upgrade,
    /// Changes nothing. A later entry brings this key, and replicas can rehash their state meanwhile.
    AnnounceHashKey(HashKey),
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

    /// Replaces the deadlines of a push or an import.
    pub fn set_schedule(&mut self, wanted: Schedule) {
        match self {
            Change::Push { schedule, .. } | Change::FailedPush { schedule, .. } => {
                *schedule = (wanted != Schedule::default()).then(|| Box::new(wanted));
            }
            Change::Import(import) => import.schedule = wanted,
            _ => {}
        }
    }

    /// The deadlines of a push or an import that has any.
    pub fn schedule(&self) -> Option<&Schedule> {
        match self {
            Change::Push { schedule, .. } | Change::FailedPush { schedule, .. } => {
                schedule.as_deref()
            }
            Change::Import(import) => {
                Some(&import.schedule).filter(|it| **it != Schedule::default())
            }
            _ => None,
        }
    }

    /// The one group that it changes, if it names one.
    pub fn key(&self) -> Option<&GroupingKey> {
        match self {
            Change::Push { key, .. } | Change::FailedPush { key, .. } | Change::Delete { key } => {
                Some(key)
            }
            Change::Import(import) => Some(&import.key),
            _ => None,
        }
    }

    /// Whether it matches selectors against all groups.
    pub(crate) fn selects(&self) -> bool {
        matches!(self, Change::DeleteSelected(_) | Change::DeleteGroups(_))
    }

    /// Whether it may change any number of groups that it does not name.
    pub fn sweeps(&self) -> bool {
        self.selects() || matches!(self, Change::Expire { .. })
    }

    /// The oldest format that has it.
    pub fn format(&self) -> BatchFormat {
        match self {
            Change::Import(_) | Change::DeleteGroups(_) | Change::AnnounceHashKey(_) => {
                BatchFormat::V4
            }
            Change::Upgrade => BatchFormat::NEWEST,
            _ if self.sweeps() || self.schedule().is_some() => BatchFormat::V3,
            _ => BatchFormat::V1,
        }
    }

    /// As [`Mutation::encoded_len`], of the change alone.
    pub fn encoded_len(&self) -> usize {
        let key_len =
            |key: &GroupingKey| FIELD + key.text_bytes() + key.labels().len().saturating_mul(FIELD);
        let family = |f: &PushedFamily| 2 * FIELD + f.name.len() + f.help.len() + f.metrics.len();
        let push_len = |key, families: &[PushedFamily]| {
            key_len(key) + families.iter().map(family).sum::<usize>()
        };
        match self {
            Change::Push { key, families, .. } => push_len(key, families),
            Change::Import(import) => push_len(&import.key, &import.families),
            Change::FailedPush { key, reason, .. } => key_len(key) + FIELD + reason.len(),
            Change::Delete { key } => key_len(key),
            Change::Wipe | Change::Upgrade => 0,
            Change::DeleteSelected(selection) => selection.to_pb().encoded_len(),
            Change::DeleteGroups(deletion) => deletion.to_pb().encoded_len(),
            Change::Expire { .. } | Change::AnnounceHashKey(_) => FIELD,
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

/// A group to store.
#[derive(Debug, Clone, PartialEq)]
pub struct Import {
    /// Its key.
    pub key: GroupingKey,
    /// Sorted by name, each name once.
    pub families: Vec<PushedFamily>,
    /// Its expiry settings.
    pub schedule: Schedule,
    /// Whether it replaces a group that has had a successful push.
    pub replace: bool,
}

impl Import {
    /// The push that stores the same where the group is absent.
    pub(crate) fn to_push(&self) -> Change {
        let (key, families) = (self.key.clone(), self.families.clone());
        Change::Push { key, mode: PushMode::Replace, families, schedule: None }
            .scheduled(self.schedule)
    }
}
