//! Valid and invalid combinations of health signals and client outcomes.

#![expect(clippy::unnecessary_wraps, reason = "all mutations share one signature")]

use std::sync::Arc;

use super::mutate::Run;
use super::{Failed, verdict_of};
use crate::checkers::{Finding, HealthLevel, HealthSample, HealthSignal};
use crate::history::{Action, LogPosition, Op, OpError, Outcome};

pub(super) const SECOND: u64 = 1_000_000_000;
/// A time after the end of any simulated history.
const BEGIN: u64 = 1_000 * SECOND;

/// An interval in seconds.
type Seconds = (u64, u64);
/// A signal's level and reason during an interval; outside it, the signal is green.
type Signal = (HealthSignal, Seconds, HealthLevel, &'static str);

/// Thirty seconds of pushes and health signals at one replica.
struct Scenario<'a> {
    /// When pushes fail; at other times they succeed.
    fail: Seconds,
    /// Until this second, scrapes succeed although pushes fail.
    scrapes_until: u64,
    /// Whether the failing pushes get 507 for the memory limit.
    is_full: bool,
    others_accept: bool,
    signals: &'a [Signal],
    /// The second at which the process restarts.
    restart: u64,
}

const DEFAULT: Scenario<'static> = Scenario {
    fail: (0, 0),
    scrapes_until: 0,
    is_full: false,
    others_accept: true,
    signals: &[],
    restart: 99,
};

const fn all(signal: HealthSignal, level: HealthLevel, reason: &'static str) -> Signal {
    (signal, (0, 30), level, reason)
}

pub(super) fn op(at: u64, replica: &str, action: Action, works: bool) -> Op {
    let stamp = LogPosition::new(at, 1, replica);
    let error = OpError { status: Some(503), detail: "no quorum: no leader".to_owned() };
    let outcome = if works { Outcome::Ok(stamp) } else { Outcome::Rejected(error) };
    let (replica, key, scraped) = (replica.to_owned(), None, None);
    let (id, client, called, returned) = (at, at, at, at + SECOND / 100);
    Op { id, client, replica, called, returned, action, key, outcome, scraped, last: false }
}

impl Scenario<'_> {
    fn append_to(&self, (history, evidence): &Run) -> Run {
        let (mut history, mut evidence) = (history.clone(), evidence.clone());
        for tenth in 0..300 {
            let (at, second) = (BEGIN + tenth * SECOND / 10, tenth / 10);
            let fails = self.fail.0 <= second && second < self.fail.1;
            let push = || Action::Put { group: Arc::from("health_signals"), cells: [].into() };
            let mut own = op(at, "a", push(), !fails);
            if fails && self.is_full {
                let detail = "no room (--limits.memory)".to_owned();
                own.outcome = Outcome::Rejected(OpError { status: Some(507), detail });
            }
            history.ops.extend([
                own,
                op(at + 1, "b", push(), self.others_accept),
                op(at + 2, "a", Action::Scrape, !fails || second < self.scrapes_until),
            ]);
            for &(signal, (from, to), level, reason) in self.signals {
                let lasts = from <= second && second < to;
                let (level, reason) =
                    if lasts { (level, reason) } else { (HealthLevel::Green, "") };
                evidence.health_samples.push(HealthSample {
                    replica: "a".to_owned(),
                    start: u32::from(second >= self.restart),
                    signal,
                    called: at,
                    returned: at + SECOND / 100,
                    level,
                    reasons: vec![reason.to_owned()],
                });
            }
        }
        (history, evidence)
    }
}

/// Scenarios that the checker must accept.
const VALID: [Scenario<'static>; 11] = [
    Scenario { signals: &[all(HealthSignal::Alert, HealthLevel::Green, "member_down")], ..DEFAULT },
    // Signals may lag behind the clients within their grace periods, or be slightly ahead.
    Scenario {
        fail: (5, 20),
        signals: &[
            (HealthSignal::Alert, (4, 19), HealthLevel::Red, "no_quorum"),
            (HealthSignal::Status, (9, 22), HealthLevel::Red, "no_quorum"),
            (HealthSignal::Ready, (11, 22), HealthLevel::Red, "leader"),
        ],
        ..DEFAULT
    },
    // The quorum returns, too briefly for a push.
    Scenario {
        fail: (5, 20),
        signals: &[(HealthSignal::Alert, (6, 15), HealthLevel::Red, "no_quorum")],
        ..DEFAULT
    },
    // An election.
    Scenario {
        fail: (5, 9),
        signals: &[all(HealthSignal::Alert, HealthLevel::Green, "")],
        ..DEFAULT
    },
    // Full disks everywhere.
    Scenario {
        fail: (5, 20),
        scrapes_until: 30,
        others_accept: false,
        signals: &[all(HealthSignal::Ready, HealthLevel::Green, "")],
        ..DEFAULT
    },
    // The leader can commit nothing, and later also loses its quorum for scrapes.
    Scenario {
        fail: (5, 25),
        scrapes_until: 12,
        others_accept: false,
        signals: &[(HealthSignal::Ready, (18, 25), HealthLevel::Red, "leader")],
        ..DEFAULT
    },
    // A full store.
    Scenario {
        fail: (5, 20),
        is_full: true,
        signals: &[all(HealthSignal::Alert, HealthLevel::Green, "memory_low")],
        ..DEFAULT
    },
    // The replica diverts traffic to healthier ones.
    Scenario {
        signals: &[
            all(HealthSignal::Status, HealthLevel::Green, "disk_full"),
            all(HealthSignal::Ready, HealthLevel::Red, "disk"),
        ],
        ..DEFAULT
    },
    Scenario { signals: &[all(HealthSignal::Ready, HealthLevel::Red, "stopping")], ..DEFAULT },
    // Only this replica rejects pushes, because its disk is full.
    Scenario {
        fail: (5, 20),
        signals: &[(HealthSignal::Alert, (5, 20), HealthLevel::Green, "disk_full")],
        ..DEFAULT
    },
    // A new process does not know for how long pushes have failed.
    Scenario {
        fail: (10, 25),
        signals: &[(HealthSignal::Alert, (18, 27), HealthLevel::Red, "no_quorum")],
        restart: 14,
        ..DEFAULT
    },
];

pub(super) fn valid() -> Result<(), Failed> {
    for (number, scenario) in VALID.iter().enumerate() {
        let (history, evidence) = scenario.append_to(&Run::default());
        match verdict_of(&history, &evidence, "health_signals") {
            Finding::Pass => {}
            other => return Err(format!("scenario {number}: {other:?}")),
        }
    }
    Ok(())
}

/// Pushes fail, and no alert fires.
pub(super) fn silent_alert(run: &Run) -> Option<Run> {
    let signals = &[all(HealthSignal::Alert, HealthLevel::Green, "member_down")];
    Some(Scenario { fail: (5, 20), signals, ..DEFAULT }.append_to(run))
}

/// Pushes fail everywhere, and the alert only warns about this replica.
pub(super) fn outage_taken_for_local(run: &Run) -> Option<Run> {
    let signals = &[all(HealthSignal::Alert, HealthLevel::Green, "disk_full")];
    Some(Scenario { fail: (5, 20), others_accept: false, signals, ..DEFAULT }.append_to(run))
}

/// Pushes time out at one replica, and its alert only warns that it lags.
pub(super) fn outage_taken_for_lag(run: &Run) -> Option<Run> {
    let signals = &[all(HealthSignal::Alert, HealthLevel::Green, "behind")];
    Some(Scenario { fail: (5, 20), signals, ..DEFAULT }.append_to(run))
}

/// A hung disk stops all pushes, and the alert takes 7 s.
pub(super) fn stall_with_late_alert(run: &Run) -> Option<Run> {
    let signals = &[
        (HealthSignal::Alert, (12, 20), HealthLevel::Red, "no_quorum"),
        (HealthSignal::Status, (10, 20), HealthLevel::Red, "disk_stalled"),
    ];
    Some(Scenario { fail: (5, 20), signals, ..DEFAULT }.append_to(run))
}

/// A hung disk stops all pushes, and the alert remains a warning.
pub(super) fn stall_without_alert(run: &Run) -> Option<Run> {
    let signals = &[all(HealthSignal::Alert, HealthLevel::Green, "disk_stalled")];
    Some(Scenario { fail: (5, 20), others_accept: false, signals, ..DEFAULT }.append_to(run))
}

/// Pushes fail, and the status is unhealthy without a critical health issue.
pub(super) fn silent_status(run: &Run) -> Option<Run> {
    let signals = &[all(HealthSignal::Status, HealthLevel::Yellow, "")];
    Some(Scenario { fail: (5, 30), signals, ..DEFAULT }.append_to(run))
}

/// The replica stays ready while its pushes fail and other replicas accept theirs.
pub(super) fn ready_while_pushes_fail(run: &Run) -> Option<Run> {
    let signals = &[all(HealthSignal::Ready, HealthLevel::Green, "")];
    Some(Scenario { fail: (5, 20), scrapes_until: 30, signals, ..DEFAULT }.append_to(run))
}

/// The replica stays ready while both pushes and scrapes fail.
pub(super) fn ready_without_a_quorum(run: &Run) -> Option<Run> {
    let signals = &[all(HealthSignal::Ready, HealthLevel::Green, "")];
    Some(Scenario { fail: (5, 20), others_accept: false, signals, ..DEFAULT }.append_to(run))
}

/// An alert never clears.
pub(super) fn lasting_alert(run: &Run) -> Option<Run> {
    let signals = &[(HealthSignal::Alert, (5, 30), HealthLevel::Red, "no_leader")];
    Some(Scenario { fail: (5, 10), signals, ..DEFAULT }.append_to(run))
}

/// A working replica never becomes ready again.
pub(super) fn never_ready_again(run: &Run) -> Option<Run> {
    let signals = &[(HealthSignal::Ready, (5, 30), HealthLevel::Red, "leader")];
    Some(Scenario { fail: (5, 10), signals, ..DEFAULT }.append_to(run))
}

/// A replica with a full disk stays ready.
pub(super) fn ready_with_a_full_disk(run: &Run) -> Option<Run> {
    let signals = &[
        all(HealthSignal::Status, HealthLevel::Green, "disk_full"),
        all(HealthSignal::Ready, HealthLevel::Green, ""),
    ];
    Some(Scenario { signals, ..DEFAULT }.append_to(run))
}
