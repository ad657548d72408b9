//! Removes expired groups, marks overdue ones, and forgets idle writers.

use std::collections::BTreeSet;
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

    /// Lowers `most`, but not below 1, so that marking groups as overdue and forgetting writers copy at most
    /// `room`. Writers count even if they are not due.
    pub(crate) fn expirable(&self, until: UnixNanos, most: u32, room: u64) -> u32 {
        let (mut due, mut idle) = (self.due(until), self.writer_queue.iter());
        let (mut seen, mut copies) = (BTreeSet::new(), 0);
        let beyond = (0..most).find(|_| {
            let overdue = due.next().filter(|it| it.deadlines().expected.is_some());
            let of_writer = idle.next().and_then(|it| self.groups.get(&it.0.key));
            let groups = overdue.into_iter().chain(of_writer).filter(|it| seen.insert(it.slot));
            copies += groups.map(|it| it.list_bytes()).sum::<u64>();
            copies > room
        });
        beyond.map_or(most, |count| count.max(1))
    }

    fn due(&self, until: UnixNanos) -> impl Iterator<Item = &Arc<Group>> {
        let due = self.deadline_queue.iter().take_while(move |(at, _)| *at <= until);
        due.filter_map(|(_, key)| self.groups.get(key))
    }

    /// Removes or marks as overdue up to `most` groups whose deadline is at or before `until`.
    pub(super) fn expire(
        &mut self,
        id: RequestId,
        at: UnixNanos,
        until: UnixNanos,
        most: u32,
    ) -> Outcome {
        let (expired, overdue): (Vec<_>, Vec<_>) = self
            .due(until)
            .take(most as usize)
            .cloned()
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
