//! The history: every client operation with its invocation time, completion time and outcome.
//!
//! Times are nanoseconds since the run's epoch, an `Instant` that all clients share. The outcomes
//! `Ok`, `Rejected` and `Unknown` are Jepsen's ok, fail and info.

mod file;
mod request;
pub(crate) mod sweeps;
#[path = "../../../src/replica/tests/sim/totals.rs"]
pub(crate) mod totals;
pub(crate) mod writers;

pub(crate) use request::{Request, merge_attempts, requests};

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use totals::Totals;
use writers::WriterTotal;

/// The value of a group's `group` label.
pub(crate) type Group = Arc<str>;
/// The name of a metric family.
pub(crate) type Family = Arc<str>;
/// The contents of a group, by family.
pub(crate) type Cells = BTreeMap<Family, Cell>;

/// Marks a family whose series have different values. No client pushes it.
pub(crate) const MIXED: u64 = u64::MAX;

/// The contents of one family of one group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Cell {
    /// Unique to one request in the run, and equal in all series of the family.
    pub(crate) value: u64,
    /// How many series the family has.
    pub(crate) series: u32,
}

/// What an operation requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Action {
    /// Replaces all families of the group.
    Put { group: Group, cells: Cells },
    /// Replaces the named families only.
    Post { group: Group, cells: Cells },
    /// Removes the group.
    Delete { group: Group },
    /// An inconsistent push. It is rejected with 400, but still sets `push_failure_time_seconds` and
    /// creates the group if needed.
    Inconsistent { group: Group },
    /// Adds the increment with this number to a counter; see [`totals`].
    Add { increment: u64 },
    /// Pushes the total of a cumulative writer.
    Sum(WriterTotal),
    /// Removes all groups.
    Wipe,
    /// Reads everything.
    Scrape,
}

impl Action {
    /// The workload's group that the action writes, if it writes exactly one.
    pub(crate) fn group(&self) -> Option<&Group> {
        match self {
            Action::Put { group, .. }
            | Action::Post { group, .. }
            | Action::Delete { group }
            | Action::Inconsistent { group } => Some(group),
            Action::Add { .. } | Action::Sum(_) | Action::Wipe | Action::Scrape => None,
        }
    }

    /// The pushed contents.
    pub(crate) fn cells(&self) -> Option<&Cells> {
        match self {
            Action::Put { cells, .. } | Action::Post { cells, .. } => Some(cells),
            _ => None,
        }
    }
}

/// The log position and replica name in a response's headers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogPosition {
    /// For a write, the index at which it was applied or deduplicated. For a scrape, the index it shows.
    pub(crate) index: u64,
    pub(crate) term: u64,
    pub(crate) replica: String,
    /// Whether the response also warns that a writer's total only set its baseline.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_uncounted: bool,
}

impl LogPosition {
    pub(crate) fn new(index: u64, term: u64, replica: &str) -> LogPosition {
        LogPosition { index, term, replica: replica.to_owned(), is_uncounted: false }
    }
}

/// How an operation completed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// Jepsen's ok: the write took effect, or the read succeeded.
    Ok(LogPosition),
    /// Jepsen's fail: definitely no effect. Nothing was sent, or the response reports "not applied".
    Rejected(OpError),
    /// Jepsen's info: the operation may have taken effect, or may do so at any later time.
    Unknown(OpError),
}

/// Why an operation did not succeed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OpError {
    /// The HTTP status, if there was a response.
    pub(crate) status: Option<u16>,
    pub(crate) detail: String,
}

/// One group as a scrape shows it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct ScrapedGroup {
    pub(crate) cells: Cells,
    /// `push_time_seconds`; 0 before the first success.
    #[serde(with = "file::exact")]
    pub(crate) pushed: f64,
    /// `push_failure_time_seconds`; 0 before the first failure.
    #[serde(with = "file::exact")]
    pub(crate) failed: f64,
}

/// The contents of one scrape.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct ScrapeContents {
    /// A hash of the bytes of the body.
    pub(crate) bytes: u64,
    pub(crate) groups: BTreeMap<Group, ScrapedGroup>,
    #[serde(default)]
    pub(crate) totals: Totals,
    /// The totals that cumulative writers share.
    #[serde(default)]
    pub(crate) sums: Totals,
}

/// One operation: an HTTP request and its outcome.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Op {
    pub(crate) id: u64,
    /// Jepsen's process: it runs one operation at a time, and is retired after an `Unknown` outcome.
    pub(crate) client: u64,
    /// The replica that the request was sent to.
    pub(crate) replica: String,
    pub(crate) called: u64,
    /// When the client got the response or gave up.
    pub(crate) returned: u64,
    pub(crate) action: Action,
    /// The `Idempotency-Key`; operations that share one are attempts at the same request.
    pub(crate) key: Option<String>,
    pub(crate) outcome: Outcome,
    /// The contents of a successful scrape.
    pub(crate) scraped: Option<Arc<ScrapeContents>>,
    /// Whether this is a final read, made at each replica after the workload.
    pub(crate) last: bool,
}

impl Op {
    /// The log position, if the operation succeeded.
    pub(crate) fn position(&self) -> Option<&LogPosition> {
        match &self.outcome {
            Outcome::Ok(stamp) => Some(stamp),
            Outcome::Rejected(_) | Outcome::Unknown(_) => None,
        }
    }

    /// The log position and contents, if this is a successful scrape.
    pub(crate) fn read(&self) -> Option<(&LogPosition, &ScrapeContents)> {
        Some((self.position()?, self.scraped.as_deref()?))
    }

    pub(crate) fn is_addition(&self) -> bool {
        matches!(self.action, Action::Add { .. } | Action::Sum(_))
    }

    /// Describes the operation for a verdict.
    pub(crate) fn name(&self) -> String {
        let ms = |ns: u64| ns / 1_000_000;
        let what = match &self.action {
            Action::Put { group, cells } => format!("PUT {group} {}", values(cells)),
            Action::Post { group, cells } => format!("POST {group} {}", values(cells)),
            Action::Delete { group } => format!("DELETE {group}"),
            Action::Inconsistent { group } => format!("inconsistent push to {group}"),
            Action::Add { increment } => format!("increment {increment}"),
            Action::Sum(WriterTotal { writer, step }) => format!("step {step} of writer {writer}"),
            Action::Wipe => "wipe".to_owned(),
            Action::Scrape => "scrape".to_owned(),
        };
        let end = match &self.outcome {
            Outcome::Ok(stamp) => format!("index {}", stamp.index),
            Outcome::Rejected(_) => "fail".to_owned(),
            Outcome::Unknown(_) => "info".to_owned(),
        };
        let Op { id, client, replica, called, returned, .. } = self;
        format!(
            "#{id} {what} at {replica} by client {client}, {}-{} ms, {end}",
            ms(*called),
            ms(*returned)
        )
    }
}

/// Formats cells as `a=1 b=2`.
pub(crate) fn values(cells: &Cells) -> String {
    let cells = cells.iter().map(|(family, cell)| match cell.value {
        MIXED => format!("{family}=(mixed)"),
        value => format!("{family}={value}"),
    });
    cells.collect::<Vec<_>>().join(" ")
}

/// All client operations of one run.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct History {
    /// The epoch in Unix nanoseconds, on the clients' clock.
    pub(crate) started: u64,
    /// The client timeout, in nanoseconds.
    pub(crate) timeout: u64,
    /// The `job` label that distinguishes the workload's groups from other stored groups.
    pub(crate) job: String,
    /// All operations but the additions.
    pub(crate) ops: Vec<Op>,
    /// The attempts at increments and writers' totals, which go to a job of their own.
    pub(crate) additions: Vec<Op>,
}
