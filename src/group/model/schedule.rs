//! Expiry settings and deadlines: when a group expires, and when its next push is due.

use std::sync::Arc;
use std::time::Duration;

use crate::pb::v1;
use crate::time::clock::UnixNanos;

/// The expiry settings of a push. A zero duration means never.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Schedule {
    /// The TTL that the client sets for this and later pushes; `None` keeps the previous one.
    pub(crate) ttl: Option<Duration>,
    /// The TTL from `--ttl.config.file` or `--ttl.default`, for this push only. Applies if no
    /// client has set a TTL.
    pub(crate) ttl_by_rule: Duration,
    /// The expected interval between successful pushes; `None` keeps the previous one.
    pub(crate) expect_every: Option<Duration>,
}

impl Schedule {
    /// `None` if it has no setting.
    pub(crate) fn if_set(&self) -> Option<&Schedule> {
        Some(self).filter(|it| **it != Schedule::default())
    }
}

/// A group's expiry state, derived from the [`Schedule`]s of its pushes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Deadlines {
    /// The last [`Schedule::ttl`] that a client set.
    pub(crate) ttl: Option<Duration>,
    /// When the group expires, unless a push comes first.
    pub(crate) expires_at: Option<UnixNanos>,
    /// The next expected push, if any.
    pub(crate) expected: Option<Expected>,
}

/// The next push that a group expects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Expected {
    /// The last [`Schedule::expect_every`] that a client set.
    pub(crate) every: Duration,
    /// When the push is due.
    pub(crate) by: UnixNanos,
    /// Whether an applied log entry has marked the push as overdue.
    pub(crate) overdue: bool,
}

impl Deadlines {
    /// The deadlines after a rejected push: the TTL restarts, but an expected push stays due. If an
    /// earlier push succeeded (`has_succeeded`), the rejected push's TTL cannot bring expiry forward.
    pub(crate) fn after_failure(
        self,
        schedule: &Schedule,
        now: UnixNanos,
        has_succeeded: bool,
    ) -> Deadlines {
        let with_new_ttl = self.renewed(schedule, now);
        let with_old_ttl = self.renewed(&Schedule { ttl: None, ..*schedule }, now);
        let end = |deadlines: Deadlines| deadlines.expires_at.map_or(i64::MAX, |at| at.0);
        if has_succeeded && end(with_new_ttl) < end(with_old_ttl) {
            with_old_ttl
        } else {
            with_new_ttl
        }
    }

    /// Restarts the TTL.
    pub(crate) fn renewed(self, schedule: &Schedule, now: UnixNanos) -> Deadlines {
        let ttl = schedule.ttl.or(self.ttl);
        let lifetime =
            Some(ttl.unwrap_or(schedule.ttl_by_rule)).filter(|lifetime| !lifetime.is_zero());
        // A rule's TTL starts when the expected push is due, so the group cannot expire before it alerts.
        let from = self.expected.filter(|_| ttl.is_none()).map_or(now, |push| push.by.max(now));
        Deadlines { ttl, expires_at: lifetime.map(|lifetime| from.plus(lifetime)), ..self }
    }

    /// The deadlines after a successful push: the TTL and the expected interval restart.
    pub(crate) fn after_success(self, schedule: &Schedule, now: UnixNanos) -> Deadlines {
        let every = schedule.expect_every.or_else(|| Some(self.expected?.every));
        let expected = |every| Expected { every, by: now.plus(every), overdue: false };
        let expected = every.filter(|every| !every.is_zero()).map(expected);
        Deadlines { expected, ..self }.renewed(schedule, now)
    }

    /// The earliest pending deadline: expiry, or the due time of the expected push.
    pub(crate) fn next(&self) -> Option<UnixNanos> {
        let due = self.expected.filter(|expected| !expected.overdue).map(|expected| expected.by);
        due.into_iter().chain(self.expires_at).min()
    }

    /// The form that a group stores: `None` for the default, so that most groups pay only a pointer.
    pub(crate) fn into_stored(self) -> Option<Arc<Deadlines>> {
        (self != Deadlines::default()).then(|| Arc::new(self))
    }

    pub(crate) fn to_pb(self) -> v1::Deadlines {
        v1::Deadlines {
            ttl_ms: self.ttl.map(millis),
            expires_at_nanos: self.expires_at.map(|at| at.0),
            expected: self.expected.map(|Expected { every, by, overdue }| v1::Expected {
                every_ms: millis(every),
                by_nanos: by.0,
                overdue,
            }),
        }
    }

    pub(crate) fn from_pb(pb: v1::Deadlines) -> Deadlines {
        Deadlines {
            ttl: pb.ttl_ms.map(Duration::from_millis),
            expires_at: pb.expires_at_nanos.map(UnixNanos),
            expected: pb.expected.map(|pb| Expected {
                every: Duration::from_millis(pb.every_ms),
                by: UnixNanos(pb.by_nanos),
                overdue: pb.overdue,
            }),
        }
    }
}

pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
