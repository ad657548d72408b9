//! Generates a client's operations.

use std::sync::Arc;

use super::kind::{Kind, SECOND};
use crate::history::{Action, Cell, Cells, Group};
use crate::random::Random;

/// The number of groups that clients contend for.
const HOT_GROUPS: u64 = 5;
/// Writes to a hot group before a new group replaces it, which keeps the linearizability search small.
const CHANGES_PER_GROUP: u64 = 250;
/// `Churn` performs only one in this many wipes, so that thousands of groups accumulate.
const WIPES_MADE: u64 = 8;
/// An indeterminate wipe would excuse the loss of any later push, so wipes are retried this often.
const WIPE_RETRIES: u32 = 8;
const LARGE_GROUPS: u64 = 4;
/// A series of a large body has about four hundred bytes.
const LARGE_SERIES_MIN: u64 = 2_500;
const LARGE_SERIES_MORE: u64 = 10_000;
/// The scrape rate of workloads with large scrapes.
const LONG_SCRAPES_PER_SECOND: u64 = 1;

/// A weight per mille, and the function that generates the action.
type Choice = (u64, fn(&mut Generator, u64) -> Action);

/// An action and its number of retries.
pub(super) struct Step {
    pub(super) action: Action,
    /// Retries with the same key after the first attempt.
    pub(super) retries: u32,
}

/// One client's operation generator.
pub(super) struct Generator {
    pub(super) kind: Kind,
    pub(super) random: Random,
    /// The client's number; with `clients`, it makes the pushed values unique.
    pub(super) number: u64,
    pub(super) clients: u64,
    /// Clients share hot groups only within their cohort, which bounds the cost of the search.
    pub(super) cohort: u64,
    pub(super) ops_per_second: u64,
    pub(super) pushed: u64,
}

impl Generator {
    /// The next step, `now` nanoseconds after the epoch.
    pub(super) fn step(&mut self, now: u64) -> Step {
        let action = match self.kind {
            Kind::Puts | Kind::Expiry => self.one_of(now, 400, &[(1000, Generator::put)]),
            Kind::Mix => self.one_of(
                now,
                250,
                &[(450, Generator::put), (350, Generator::post), (200, Generator::delete)],
            ),
            Kind::Set | Kind::Large => {
                self.one_of(now, self.long_scrapes(), &[(1000, Generator::put)])
            }
            Kind::Inconsistent => {
                self.one_of(now, 250, &[(500, Generator::put), (500, Generator::inconsistent)])
            }
            Kind::Retries => {
                self.one_of(now, 200, &[(800, Generator::put), (200, Generator::delete)])
            }
            Kind::Reads => {
                let writes = self.kind.writes_at(now);
                self.one_of(now, if writes { 600 } else { 1000 }, &[(1000, Generator::put)])
            }
            Kind::Churn => {
                let scrapes = self.long_scrapes();
                self.one_of(
                    now,
                    scrapes,
                    &[(749, Generator::put), (250, Generator::delete), (1, Generator::wipe_or_put)],
                )
            }
        };
        let retries = match action {
            Action::Wipe => WIPE_RETRIES,
            _ if self.kind == Kind::Retries && action != Action::Scrape => {
                u32::try_from(self.random.below(4)).unwrap_or(0)
            }
            _ => 0,
        };
        Step { action, retries }
    }

    /// The per-mille share of scrapes that yields about one scrape per second.
    fn long_scrapes(&self) -> u64 {
        (1000 * LONG_SCRAPES_PER_SECOND / self.ops_per_second.max(1)).clamp(1, 300)
    }

    /// Chooses a scrape with a probability of `scrapes` per mille, else one of `choices` by weight.
    fn one_of(&mut self, now: u64, scrapes: u64, choices: &[Choice]) -> Action {
        if self.random.per_mille(scrapes) {
            return Action::Scrape;
        }
        let mut drawn = self.random.below(1000);
        for (weight, make) in choices {
            if drawn < *weight {
                return make(self, now);
            }
            drawn -= weight;
        }
        Action::Scrape
    }

    /// A value that is unique in the run.
    fn value(&mut self) -> u64 {
        self.pushed += 1;
        self.pushed * self.clients + self.number
    }

    fn group(&mut self, now: u64) -> Group {
        match self.kind {
            Kind::Puts | Kind::Expiry | Kind::Reads => {
                Arc::from(format!("g{}-{}", self.cohort, self.random.below(HOT_GROUPS)))
            }
            Kind::Mix | Kind::Inconsistent | Kind::Retries => {
                // Retried requests overlap with many others, so spread them over more groups.
                let slots = if self.kind == Kind::Retries { 2 * HOT_GROUPS } else { HOT_GROUPS };
                let slot = self.random.below(slots);
                let seconds = (CHANGES_PER_GROUP * HOT_GROUPS / self.ops_per_second.max(1)).max(1);
                Arc::from(format!("g{}-{slot}-{}", self.cohort, now / SECOND / seconds))
            }
            Kind::Set => Arc::from(format!("s{}-{}", self.number, self.pushed)),
            Kind::Large => Arc::from(format!("l{}", self.random.below(LARGE_GROUPS))),
            Kind::Churn => Arc::from(format!("c{}-{}", self.number, self.pushed)),
        }
    }

    fn cells(&mut self, families: &[&str]) -> Cells {
        let value = self.value();
        let series = if self.kind == Kind::Large {
            u32::try_from(LARGE_SERIES_MIN + self.random.below(LARGE_SERIES_MORE)).unwrap_or(1)
        } else {
            1
        };
        families.iter().map(|family| (Arc::from(*family), Cell { value, series })).collect()
    }

    fn put(&mut self, now: u64) -> Action {
        let families: &[&str] = match self.kind {
            Kind::Mix | Kind::Inconsistent | Kind::Retries => &["a", "b"],
            _ => &["a"],
        };
        let cells = self.cells(families);
        Action::Put { group: self.group(now), cells }
    }

    fn post(&mut self, now: u64) -> Action {
        let cells = match self.random.below(3) {
            0 => self.cells(&["a"]),
            1 => self.cells(&["b"]),
            _ => self.cells(&["a", "b"]),
        };
        Action::Post { group: self.group(now), cells }
    }

    fn delete(&mut self, now: u64) -> Action {
        if self.kind == Kind::Churn {
            // A group that this client created, and may have deleted already.
            let made = self.random.below(self.pushed + 1);
            return Action::Delete { group: Arc::from(format!("c{}-{made}", self.number)) };
        }
        Action::Delete { group: self.group(now) }
    }

    fn wipe_or_put(&mut self, now: u64) -> Action {
        if self.random.below(WIPES_MADE) == 0 { Action::Wipe } else { self.put(now) }
    }

    fn inconsistent(&mut self, now: u64) -> Action {
        Action::Inconsistent { group: self.group(now) }
    }
}
