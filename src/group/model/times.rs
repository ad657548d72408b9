//! A group's creation and push times.

use crate::limits::CLOCK_BEHIND_MAX;
use crate::time::clock::UnixNanos;

/// The name of the family with each group's last successful push time.
pub const PUSH_TIME: &str = "push_time_seconds";
/// The name of the gauge that is 1 while a group's expected push is late.
pub const PUSH_OVERDUE: &str = "push_overdue";
/// The name of the family with each group's last failed push time.
pub const PUSH_FAILURE_TIME: &str = "push_failure_time_seconds";

/// The push time families, sorted. Each has one series per group.
pub(crate) const TIME_FAMILIES: [&str; 2] = [PUSH_FAILURE_TIME, PUSH_TIME];

/// Whether `name` is one of the two push time families that every group has.
pub(crate) fn is_time_family(name: &(impl AsRef<[u8]> + ?Sized)) -> bool {
    name.as_ref() == PUSH_TIME.as_bytes() || name.as_ref() == PUSH_FAILURE_TIME.as_bytes()
}

/// Returns a recorded time, or `now` if it is so far in the future that a wrong clock must have set it.
pub(crate) fn clamp_future(recorded: UnixNanos, now: UnixNanos) -> UnixNanos {
    if recorded.since(now) > CLOCK_BEHIND_MAX { now } else { recorded }
}

/// When a group was created, and when its last push succeeded and failed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct GroupTimes {
    pub(crate) created: UnixNanos,
    pub(crate) succeeded: Option<UnixNanos>,
    pub(crate) failed: Option<UnixNanos>,
}

impl GroupTimes {
    /// Applies [`clamp_future`] to each time.
    pub(crate) fn clamp_future(self, now: UnixNanos) -> GroupTimes {
        let clamp = |recorded| clamp_future(recorded, now);
        GroupTimes {
            created: clamp(self.created),
            succeeded: self.succeeded.map(clamp),
            failed: self.failed.map(clamp),
        }
    }

    /// The times of a group that has had the pushes of both.
    pub(crate) fn merged(self, other: GroupTimes) -> GroupTimes {
        GroupTimes {
            created: self.created.min(other.created),
            succeeded: self.succeeded.max(other.succeeded),
            failed: self.failed.max(other.failed),
        }
    }

    /// The value of a push time family, and when that value last changed.
    pub(crate) fn for_family(&self, name: &str) -> (Option<UnixNanos>, UnixNanos) {
        let value = if name == PUSH_TIME { self.succeeded } else { self.failed };
        (value, value.unwrap_or(self.created))
    }
}
