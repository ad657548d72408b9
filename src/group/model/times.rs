//! When each group changed.

use crate::group::model::hash::{Digest, GroupHasher};
use crate::group::model::schedule::Deadlines;
use crate::limits::CLOCK_BEHIND_MAX;
use crate::time::clock::UnixNanos;

/// The family that holds when each group was last pushed to successfully.
pub const PUSH_TIME: &str = "push_time_seconds";
/// The family that holds when a push to each group last failed.
pub const PUSH_FAILURE_TIME: &str = "push_failure_time_seconds";

/// Both. Each holds one series of a group.
pub(crate) const TIME_FAMILIES: [&str; 2] = [PUSH_FAILURE_TIME, PUSH_TIME];

/// Whether a name is one of the two families that a group has of its own.
pub(crate) fn is_time_family(name: &str) -> bool {
    name == PUSH_TIME || name == PUSH_FAILURE_TIME
}

/// What a time that was noted earlier stands for at `now`: one that is far ahead comes from a clock that
/// was wrong, and counts as now.
pub(crate) fn as_read(noted: UnixNanos, now: UnixNanos) -> UnixNanos {
    if noted.since(now) > CLOCK_BEHIND_MAX { now } else { noted }
}

/// When a group was created, and when its last push succeeded and failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct GroupTimes {
    pub(crate) created: UnixNanos,
    pub(crate) succeeded: Option<UnixNanos>,
    pub(crate) failed: Option<UnixNanos>,
}

impl GroupTimes {
    /// What they stand for at `now`.
    pub(crate) fn as_read(self, now: UnixNanos) -> GroupTimes {
        let read = |noted| as_read(noted, now);
        GroupTimes {
            created: read(self.created),
            succeeded: self.succeeded.map(read),
            failed: self.failed.map(read),
        }
    }

    /// What a group with these times adds to the digest.
    pub(crate) fn digest(&self, hasher: &GroupHasher, deadlines: Option<&Deadlines>) -> Digest {
        hasher.group([Some(self.created), self.succeeded, self.failed], deadlines)
    }

    /// The value and the change time of one of the two families of push times.
    pub(crate) fn of_family(&self, name: &str) -> (Option<UnixNanos>, UnixNanos) {
        let value = if name == PUSH_TIME { self.succeeded } else { self.failed };
        (value, value.unwrap_or(self.created))
    }
}
