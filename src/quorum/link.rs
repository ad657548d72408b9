//! Derives the fault of the link to one member from the results of checks and the progress of its log.

use std::time::Duration;

use super::fault::{Ability, Fault};

/// A link is down once no check has passed for this long after one has failed.
const LINK_TIMEOUT: Duration = Duration::from_secs(2);
/// A link has stalled after this many large messages were lost, each right after a small one arrived.
const LOSSES_MIN: u32 = 2;

/// One sample of the replication to a member. All numbers are log indexes.
#[derive(Clone, Copy)]
pub(crate) struct Progress {
    pub(crate) appended: Option<u64>,
    pub(crate) committed: Option<u64>,
    pub(crate) acknowledged: Option<u64>,
    /// Where the member's log ends according to a probe.
    pub(crate) reported: Option<u64>,
    /// Only a leader sees members as alive.
    pub(crate) is_alive: bool,
    /// How long the entries that are being sent may take.
    pub(crate) timeout: Duration,
}

/// What is known about the link. Time passes in ticks, so that a pause of this process does not count.
#[derive(Default)]
pub(crate) struct LinkHealth {
    failure: Option<Failure>,
    awaited: Option<AwaitedEntry>,
    /// Whether the entry before the awaited one was acknowledged too late.
    was_late: bool,
    /// The commit index when the member was last down, until it has that entry. Followers track it, too,
    /// because they may become the leader meanwhile.
    missed: Option<u64>,
}

/// The checks since the last one that passed.
struct Failure {
    duration: Duration,
    losses: u32,
    latest: Fault,
}

/// An entry that the leader has appended, and the member has not acknowledged.
struct AwaitedEntry {
    index: u64,
    waited: Duration,
    timeout: Duration,
}

impl LinkHealth {
    /// The link to a member that may have been down, and must first show that it has this entry.
    pub(crate) fn expecting(index: Option<u64>) -> LinkHealth {
        LinkHealth { missed: index, ..LinkHealth::default() }
    }

    /// Records the result of a check.
    pub(crate) fn record(&mut self, result: Result<(), Fault>) {
        let (duration, losses) =
            self.failure.as_ref().map_or((Duration::ZERO, 0), |it| (it.duration, it.losses));
        self.failure = result.err().map(|latest| Failure {
            duration,
            losses: if latest.is_latent() { 0 } else { losses + u32::from(latest == Fault::Link) },
            latest,
        });
    }

    pub(crate) fn tick(&mut self, interval: Duration, progress: Progress) {
        let Progress { appended, committed, acknowledged, reported, is_alive, timeout } = progress;
        if let Some(failure) = &mut self.failure {
            failure.duration += interval;
            let is_down = !is_alive || failure.duration >= LINK_TIMEOUT;
            if failure.latest.leaves() == Ability::Nothing && is_down {
                self.missed = committed;
            }
        }
        self.missed.take_if(|index| acknowledged.max(reported) >= Some(*index));
        if let Some(done) = self.awaited.take_if(|entry| acknowledged >= Some(entry.index)) {
            self.was_late = done.waited > done.timeout;
        }
        let last = appended.filter(|_| is_alive && acknowledged < appended);
        let Some(index) = last else { return (self.awaited, self.was_late) = (None, false) };
        let entry =
            self.awaited.get_or_insert(AwaitedEntry { index, waited: Duration::ZERO, timeout });
        (entry.waited, entry.timeout) = (entry.waited + interval, entry.timeout.max(timeout));
    }

    pub(crate) fn fault(&self, is_leader: bool) -> Option<Fault> {
        let is_late = self.is_late();
        let is_behind = self.has_missed_entries() && is_leader;
        match self.failure.as_ref().filter(|it| is_behind || it.duration >= LINK_TIMEOUT) {
            Some(failure) if failure.losses >= LOSSES_MIN => Some(Fault::Link),
            Some(failure) if failure.latest == Fault::Connect && is_late => Some(Fault::Link),
            Some(it) if it.latest.is_latent() && (is_late || is_behind) => Some(Fault::Lag),
            Some(failure) if failure.latest != Fault::Link => Some(failure.latest),
            _ => (is_late || is_behind || self.was_late).then_some(Fault::Lag),
        }
    }

    fn is_late(&self) -> bool {
        self.awaited.as_ref().is_some_and(|entry| entry.waited > entry.timeout)
    }

    /// Whether the member lags only because it may lack entries that it has missed.
    pub(crate) fn is_catching_up(&self) -> bool {
        self.fault(true) == Some(Fault::Lag) && !self.is_late() && !self.was_late
    }

    /// Whether the latest check has failed.
    pub(crate) fn is_failing(&self) -> bool {
        self.failure.is_some()
    }

    pub(crate) fn has_missed_entries(&self) -> bool {
        self.missed.is_some()
    }

    /// How long the leader has been waiting for an acknowledgement.
    pub(crate) fn waited(&self) -> Option<Duration> {
        self.awaited.as_ref().map(|entry| entry.waited)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_secs(1);

    fn progress(acknowledged: u64, appended: u64) -> Progress {
        Progress {
            appended: Some(appended),
            committed: Some(appended),
            acknowledged: Some(acknowledged),
            reported: None,
            is_alive: true,
            timeout: 2 * TICK,
        }
    }

    fn step(link: &mut LinkHealth, check: Result<(), Fault>, progress: Progress) -> Option<Fault> {
        link.record(check);
        link.tick(TICK, progress);
        link.fault(true)
    }

    #[test]
    fn one_failed_check_is_no_fault() {
        for fault in [Fault::Unreachable, Fault::Link, Fault::Connect, Fault::Latency] {
            let link = &mut LinkHealth::default();
            let faults = [Err(fault), Err(fault), Ok(())].map(|it| step(link, it, progress(5, 5)));
            assert_eq!(faults, [None, Some(fault), None]);
        }
    }

    #[test]
    fn a_member_lags_from_a_late_acknowledgement_until_a_timely_one() {
        let link = &mut LinkHealth::default();
        let faults = [(4, 5), (4, 6), (4, 7), (5, 8), (8, 9)]
            .map(|(has, last)| step(link, Ok(()), progress(has, last)));
        assert_eq!(faults, [None, None, Some(Fault::Lag), Some(Fault::Lag), None]);
    }

    #[test]
    fn a_returning_member_lags_until_it_has_what_it_missed() {
        for caught_up in [progress(9, 12), Progress { reported: Some(9), ..progress(8, 12) }] {
            let link = &mut LinkHealth::default();
            let down = Progress { is_alive: false, ..progress(4, 9) };
            assert_eq!(step(link, Err(Fault::Unreachable), down), Some(Fault::Unreachable));
            assert_eq!(step(link, Ok(()), progress(8, 11)), Some(Fault::Lag));
            assert_eq!(link.fault(false), None);
            assert!(link.is_catching_up());
            assert_eq!(step(link, Ok(()), caught_up), None);
        }
    }

    #[test]
    fn a_member_that_returns_as_soon_as_its_link_is_down_also_lags() {
        let link = &mut LinkHealth::default();
        let checks = [Err(Fault::Unreachable), Err(Fault::Unreachable), Ok(())];
        let faults =
            checks.map(|it| step(link, it, Progress { timeout: 6 * TICK, ..progress(4, 9) }));
        assert_eq!(faults, [None, Some(Fault::Unreachable), Some(Fault::Lag)]);
        assert_eq!(step(link, Ok(()), progress(9, 9)), None);
    }
}
