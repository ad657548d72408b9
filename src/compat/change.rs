//! The released form of a change, which has a variant for each encoding of a push.

#![expect(missing_docs, reason = "`group/change/` describes what these items convert to")]

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;

use crate::group::change::{self as inner, Change as Inner, Push, PushKind, codec};
use crate::group::{
    Addition, BatchFormat, BatchHeader, DecodeError, Deletion, GroupingKey, HashKey, JobLimits,
    PackedFamilies, PushMode, PushedFamily, RequestId, Schedule, Selection, StateLimits,
};
use crate::pb::internal::v1::{self, mutation::Change as Encoded};
use crate::time::clock::UnixNanos;

/// One change to the state.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Change {
    Push {
        key: GroupingKey,
        mode: PushMode,
        families: Vec<PushedFamily>,
        schedule: Option<Box<Schedule>>,
    },
    PackedPush {
        key: GroupingKey,
        mode: PushMode,
        families: PackedFamilies,
        schedule: Option<Box<Schedule>>,
    },
    FailedPush {
        key: GroupingKey,
        reason: String,
        schedule: Option<Box<Schedule>>,
    },
    Delete {
        key: GroupingKey,
    },
    Wipe,
    DeleteSelected(Selection),
    Expire {
        until: UnixNanos,
        most: u32,
    },
    Import(Box<Import>),
    DeleteGroups(Box<Deletion>),
    JobLimits(Arc<JobLimits>),
    Upgrade,
    AnnounceHashKey(HashKey),
    Addition(Box<Addition>),
    #[doc(hidden)]
    #[non_exhaustive]
    EvictWriters(UnixNanos, u32),
    #[doc(hidden)]
    #[non_exhaustive]
    OpaquePush(OpaquePush),
    #[doc(hidden)]
    #[non_exhaustive]
    SharedPush {
        key: GroupingKey,
        mode: PushMode,
        families: PackedFamilies,
        schedule: Option<Box<Schedule>>,
        delay: Option<Box<Range<UnixNanos>>>,
        age_ms: u64,
    },
}

/// A push with settings of log format 6, for which the released variants have no fields.
#[derive(Debug, Clone, PartialEq)]
pub struct OpaquePush(Box<Push>);

/// A change with the id of the request that submitted it.
#[derive(Debug, Clone, PartialEq)]
pub struct Mutation {
    pub id: RequestId,
    pub change: Change,
}

/// The payload of one log entry: mutations that share a time stamp and an fsync.
#[derive(Debug, Clone, PartialEq)]
pub struct Batch {
    pub terms: BatchHeader,
    pub mutations: Vec<Mutation>,
}

/// A group to migrate from another gateway.
#[derive(Debug, Clone, PartialEq)]
pub struct Import {
    pub key: GroupingKey,
    pub families: Vec<PushedFamily>,
    pub schedule: Schedule,
    pub replace: bool,
    pub aggregated: bool,
}

impl Change {
    pub(super) fn inner(&self) -> Inner {
        let push = match self.clone() {
            Change::Push { key, mode, families, .. } => Push::pack(key, mode, &families),
            Change::PackedPush { key, mode, families, .. } => Push::new(key, mode, families),
            Change::SharedPush { key, mode, families, delay, age_ms, .. } => Push {
                kind: PushKind::Run { delay: delay.map(|it| *it), age_ms },
                ..Push::new(key, mode, families)
            },
            Change::Import(it) => {
                let Import { key, families, replace, aggregated, .. } = *it;
                let kind = PushKind::Import { replace, aggregated, times: None };
                Push { kind, ..Push::pack(key, PushMode::Replace, &families) }
            }
            Change::OpaquePush(it) => *it.0,
            Change::FailedPush { key, reason, schedule } => {
                return Inner::FailedPush { key, reason, schedule };
            }
            Change::Delete { key } => return Inner::Delete { key },
            Change::EvictWriters(until, most) => return Inner::EvictWriters { until, most },
            Change::Wipe => return Inner::Wipe,
            Change::DeleteSelected(it) => return Inner::DeleteSelected(it),
            Change::Expire { until, most } => return Inner::Expire { until, most },
            Change::DeleteGroups(it) => return Inner::DeleteGroups(it),
            Change::JobLimits(it) => return Inner::JobLimits(it),
            Change::Upgrade => return Inner::Upgrade,
            Change::AnnounceHashKey(it) => return Inner::AnnounceHashKey(it),
            Change::Addition(it) => return Inner::Addition(it),
        };
        Push { schedule: self.schedule().copied().unwrap_or_default(), ..push }.into()
    }

    pub(super) fn of(inner: Inner, is_packed: bool) -> Change {
        let push = match inner {
            Inner::Push(push) => *push,
            Inner::FailedPush { key, reason, schedule } => {
                return Change::FailedPush { key, reason, schedule };
            }
            Inner::Delete { key } => return Change::Delete { key },
            Inner::EvictWriters { until, most } => return Change::EvictWriters(until, most),
            Inner::Wipe => return Change::Wipe,
            Inner::DeleteSelected(it) => return Change::DeleteSelected(it),
            Inner::Expire { until, most } => return Change::Expire { until, most },
            Inner::DeleteGroups(it) => return Change::DeleteGroups(it),
            Inner::JobLimits(it) => return Change::JobLimits(it),
            Inner::Upgrade => return Change::Upgrade,
            Inner::AnnounceHashKey(it) => return Change::AnnounceHashKey(it),
            Inner::Addition(it) => return Change::Addition(it),
        };
        if push.kind.import_times().is_some() || push.mixed_types.0.is_some() {
            return Change::OpaquePush(OpaquePush(push.into()));
        }
        let Push { key, mode, families, kind, .. } = push.clone();
        let schedule = push.schedule.if_set().copied().map(Box::new);
        match kind {
            PushKind::Plain if is_packed => Change::PackedPush { key, mode, families, schedule },
            PushKind::Plain => Change::Push { key, mode, families: push.unpack(), schedule },
            PushKind::Run { delay, age_ms } => {
                let delay = delay.map(Box::new);
                Change::SharedPush { key, mode, families, schedule, delay, age_ms }
            }
            PushKind::Import { replace, aggregated, .. } => {
                let (families, schedule) = (push.unpack(), push.schedule);
                Change::Import(Import { key, families, schedule, replace, aggregated }.into())
            }
        }
    }

    fn is_packed(&self) -> bool {
        matches!(self, Change::PackedPush { .. })
    }

    #[must_use]
    pub fn scheduled(self, settings: Schedule) -> Change {
        Change::of(self.inner().scheduled(settings), self.is_packed())
    }

    pub fn set_schedule(&mut self, settings: Schedule) {
        *self = self.clone().scheduled(settings);
    }

    pub fn schedule(&self) -> Option<&Schedule> {
        match self {
            Change::Push { schedule, .. }
            | Change::PackedPush { schedule, .. }
            | Change::SharedPush { schedule, .. }
            | Change::FailedPush { schedule, .. } => schedule.as_deref(),
            Change::Import(import) => import.schedule.if_set(),
            Change::OpaquePush(push) => push.0.schedule.if_set(),
            Change::Addition(addition) => addition.schedule.if_set(),
            _ => None,
        }
    }

    pub fn key(&self) -> Option<&GroupingKey> {
        match self {
            Change::Push { key, .. }
            | Change::PackedPush { key, .. }
            | Change::SharedPush { key, .. }
            | Change::FailedPush { key, .. }
            | Change::Delete { key } => Some(key),
            Change::Import(import) => Some(&import.key),
            Change::OpaquePush(push) => Some(&push.0.key),
            Change::Addition(addition) => Some(&addition.key),
            _ => None,
        }
    }

    #[must_use]
    pub fn packed(self) -> Change {
        Change::of(self.inner(), true)
    }

    pub fn is_bulk(&self) -> bool {
        self.key().is_none() && self.inner().is_bulk()
    }

    pub fn format(&self) -> BatchFormat {
        match self {
            Change::PackedPush { .. } => BatchFormat::V4,
            Change::OpaquePush(_) => BatchFormat::V6,
            _ => self.inner().format(),
        }
    }

    pub fn encoded_len(&self) -> usize {
        self.inner().encoded_len()
    }
}

impl Mutation {
    pub(super) fn inner(&self) -> inner::Mutation {
        inner::Mutation { id: self.id, change: self.change.inner() }
    }

    pub fn encoded_len(&self) -> usize {
        self.inner().encoded_len()
    }
}

impl Batch {
    pub fn new(at: UnixNanos, limits: StateLimits, mutations: Vec<Mutation>) -> Batch {
        Batch { terms: BatchHeader::new(at, limits), mutations }
    }

    pub fn encode(&self) -> Bytes {
        let encode = |it: &Mutation| codec::encode_mutation(it.change.format(), &it.inner());
        let encoded = self.mutations.iter().map(encode).collect();
        codec::with_header(&self.terms, codec::share_shapes(encoded))
    }

    pub fn decode(bytes: Bytes) -> Result<Batch, DecodeError> {
        let encoded = v1::Batch::decode(bytes.clone())?.mutations;
        let inner::Batch { terms, mutations } = inner::Batch::decode(bytes)?;
        let mutations = mutations.into_iter().zip(encoded).map(|(it, encoded)| Mutation {
            id: it.id,
            change: Change::of(it.change, matches!(encoded.change, Some(Encoded::PackedPush(_)))),
        });
        Ok(Batch { terms, mutations: mutations.collect() })
    }
}
