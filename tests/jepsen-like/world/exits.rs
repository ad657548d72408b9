//! Tracks processes that exit by themselves, and the faults that excuse it.

use std::process::ExitStatus;
use std::time::Duration;

use super::World;
use crate::nemesis::corrupt::EXIT_REJECTED;
use crate::replica::StepId;

/// How long after a fault an exit is still excused, since a failing process first drains its work.
const GRACE_PERIOD: Duration = Duration::from_secs(6);

/// A process that exited by itself.
#[derive(Debug, Clone)]
pub(crate) struct Exit {
    pub(crate) replica: usize,
    /// When it was noticed.
    pub(crate) at: Duration,
    pub(crate) status: ExitStatus,
    /// Whether a fault explains the exit.
    pub(crate) excused: bool,
}

impl World {
    /// Allows these replicas to exit while `holder`'s fault lasts.
    pub(crate) fn excuse(&mut self, holder: StepId, numbers: &[usize]) {
        // Collect earlier exits first, which this fault does not excuse.
        self.poll();
        self.excuses.insert(holder, (numbers.to_vec(), None));
    }

    /// Ends `holder`'s excuse after the grace period.
    pub(crate) fn end_excuse(&mut self, holder: StepId) {
        let until = self.now() + GRACE_PERIOD;
        if let Some((_, end)) = self.excuses.get_mut(&holder) {
            *end = Some(end.unwrap_or(until));
        }
        self.poll();
    }

    /// Ends `holder`'s excuse immediately.
    pub(crate) fn revoke_excuse(&mut self, holder: StepId) {
        self.excuses.remove(&holder);
    }

    /// Removes a restarted replica from the excuses of healed faults.
    pub(super) fn clear_excuses(&mut self, number: usize) {
        for (on, _) in self.excuses.values_mut().filter(|(_, end)| end.is_some()) {
            on.retain(|other| *other != number);
        }
    }

    /// Collects exited processes, and refills disks that must stay full.
    pub(crate) fn poll(&mut self) {
        let at = self.now();
        // A process may have exited at any time since the last poll.
        let since = std::mem::replace(&mut self.last_poll, at);
        for number in 0..self.count() {
            self.replicas[number].disk.refill();
            let Some(status) = self.replicas[number].take_exit_status() else { continue };
            let (excused, over) = self.excused(number, since);
            // After an operator action, a replica may reject its disk or flags.
            let excused = excused || self.operated && status.code() == Some(EXIT_REJECTED);
            self.replicas[number].note(&format!("exited: {status}"));
            self.exits.push(Exit { replica: number, at, status, excused });
            if excused && over && !self.operated {
                self.launch(number);
            }
        }
    }

    /// Whether a fault excuses an exit of this replica after `since`, and whether that fault is healed.
    pub(super) fn excused(&self, number: usize, since: Duration) -> (bool, bool) {
        let ends = self.excuses.values().filter(|(on, _)| on.contains(&number)).map(|(_, end)| end);
        let ends: Vec<_> = ends.filter(|end| end.is_none_or(|end| since < end)).collect();
        (!ends.is_empty(), ends.iter().all(|end| end.is_some()))
    }
}
