//! Removes expired groups, marks overdue ones, and forgets idle writers.

use std::sync::Arc;

use crate::group::apply::overdue;
use crate::group::change::PushMode;
use crate::group::model::{Deadlines, Expected, Group, Outcome, RequestId};
use crate::group::state::{GroupStore, RemovalCause};
use crate::time::clock::UnixNanos;

impl GroupStore {
    /// The earliest deadline of any group or writer: when the next [`crate::group::Change::Expire`] is needed.
    pub fn next_deadline(&self) -> Option<UnixNanos> {
        let of_groups = self.deadline_queue.iter().next().map(|(at, _)| *at);
        of_groups.into_iter().chain(self.next_writer_deadline()).min()
    }

    /// Removes or marks as overdue up to `most` groups whose deadline is at or before `until`.
    pub(super) fn expire(
        &mut self,
        id: RequestId,
        at: UnixNanos,
        until: UnixNanos,
        most: u32,
    ) -> Outcome {
        let due = self.deadline_queue.iter().take_while(|(at, _)| *at <= until).take(most as usize);
        let due: Vec<_> = due.filter_map(|(_, key)| self.groups.get(key).cloned()).collect();
        let (expired, overdue): (Vec<_>, Vec<_>) = due
            .into_iter()
            .partition(|group| group.deadlines().expires_at.is_some_and(|at| at <= until));
        for group in overdue {
            self.mark_overdue(group, at);
        }
        self.remove_and_report(id, RemovalCause::Expiry, expired);
        self.forget_writers_while(most as usize, |store| {
            store.next_writer_deadline().is_some_and(|at| at <= until)
        });
        Outcome::Applied
    }

    /// Sets `push_overdue` to 1. The series exists and keeps its size, so no check or accounting is needed.
    fn mark_overdue(&mut self, group: Arc<Group>, at: UnixNanos) {
        let key = Arc::clone(&group.key);
        let deadlines = group.deadlines();
        let gauge = overdue::gauge(true);
        // With this reference, the group would be copied.
        drop(group);
        let expected = deadlines.expected.map(|expected| Expected { overdue: true, ..expected });
        if let Some(plan) = self.plan(&key, PushMode::Merge, vec![gauge.packed()], at) {
            self.write(plan, at, |it| {
                it.deadlines = Deadlines { expected, ..deadlines }.into_stored();
            });
        }
    }
}
