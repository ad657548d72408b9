//! When a group expires, and when its next push is due.

use std::sync::Arc;
use std::time::Duration;

use crate::pb::v1;
use crate::time::clock::UnixNanos;

/// What a push asks for beside its metrics. No time stands for never.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Schedule {
    /// How long the group outlives each push from now on; `None`: as it was asked for before.
    pub ttl: Option<Duration>,
    /// The same by the operator's rules, which count while no push has asked, and for this push only.
    pub ttl_by_rule: Duration,
    /// How soon each successful push is to be followed by the next; `None`: as before.
    pub expect_every: Option<Duration>,
}

impl Schedule {
    /// Whether the client itself asks for something.
    pub fn is_asked_for(&self) -> bool {
        self.ttl.is_some() || self.expect_every.is_some()
    }
}

/// What a group keeps of the schedules of its pushes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Deadlines {
    /// The last [`Schedule::ttl`] that was asked for.
    pub ttl: Option<Duration>,
    /// When it goes, unless a push comes first.
    pub expires_at: Option<UnixNanos>,
    /// The push that it waits for.
    pub expected: Option<Expected>,
}

/// A push that is to come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expected {
    /// The last [`Schedule::expect_every`] that was asked for.
    pub every: Duration,
    /// When it is due.
    pub by: UnixNanos,
    /// Whether a log entry has said that this time has passed.
    pub overdue: bool,
}

impl Deadlines {
    /// After a refused push: a job that fails is not forgotten, and has not delivered either.
    /// Its own time to live must not cost what an earlier push `has_delivered`.
    pub(crate) fn after_failure(
        self,
        schedule: &Schedule,
        now: UnixNanos,
        has_delivered: bool,
    ) -> Deadlines {
        let asked = self.renewed(schedule, now);
        let unasked = self.renewed(&Schedule { ttl: None, ..*schedule }, now);
        let end = |deadlines: Deadlines| deadlines.expires_at.map_or(i64::MAX, |at| at.0);
        if has_delivered && end(asked) < end(unasked) { unasked } else { asked }
    }

    fn renewed(self, schedule: &Schedule, now: UnixNanos) -> Deadlines {
        let ttl = schedule.ttl.or(self.ttl);
        let lasts = Some(ttl.unwrap_or(schedule.ttl_by_rule)).filter(|lasts| !lasts.is_zero());
        // A rule that the job may not know of must not end its alert before that has begun.
        let from = self.expected.filter(|_| ttl.is_none()).map_or(now, |push| push.by.max(now));
        Deadlines { ttl, expires_at: lasts.map(|lasts| from.plus(lasts)), ..self }
    }

    pub(crate) fn after_success(self, schedule: &Schedule, now: UnixNanos) -> Deadlines {
        let every = schedule.expect_every.or_else(|| Some(self.expected?.every));
        let expected = |every| Expected { every, by: now.plus(every), overdue: false };
        let expected = every.filter(|every| !every.is_zero()).map(expected);
        Deadlines { expected, ..self }.renewed(schedule, now)
    }

    /// When something is to happen to the group next.
    pub(crate) fn next(&self) -> Option<UnixNanos> {
        let due = self.expected.filter(|expected| !expected.overdue).map(|expected| expected.by);
        due.into_iter().chain(self.expires_at).min()
    }

    /// As a group holds them: most have none, and pay a pointer for it.
    pub(crate) fn kept(self) -> Option<Arc<Deadlines>> {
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
