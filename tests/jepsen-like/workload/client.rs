//! One client, which performs one operation at a time and records it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use super::plan::{Generator, Step};
use super::{Target, nanos};
use crate::client::perform;
use crate::history::{Action, Op, Outcome};

/// The state that all clients of a workload share.
pub(super) struct Shared {
    pub(super) targets: Vec<Target>,
    pub(super) epoch: Instant,
    pub(super) job: String,
    pub(super) timeout: Duration,
    pub(super) stop: AtomicBool,
    /// The number of successful writes.
    pub(super) acknowledged: AtomicU64,
    /// The number of the next increment.
    pub(super) increments: AtomicU64,
    /// The number of the next cumulative writer.
    pub(super) writers: AtomicU64,
}

impl Shared {
    pub(super) fn now(&self) -> u64 {
        nanos(self.epoch.elapsed())
    }
}

/// A request to send again with the same idempotency key.
pub(super) struct Retry {
    action: Action,
    key: String,
    left: u32,
    /// The replica of the previous attempt.
    replica: usize,
}

pub(super) struct Client {
    pub(super) shared: Arc<Shared>,
    pub(super) plan: Generator,
    /// Whether each operation goes to the next replica.
    pub(super) hops: bool,
    /// The current replica, modulo the number of targets.
    pub(super) turn: usize,
    /// The number of `Unknown` outcomes; each gives the client a new id in the history.
    pub(super) generation: u64,
    pub(super) ops: Vec<Op>,
}

impl Client {
    /// Retries `retry` at the next replica, or performs a new operation. Returns the next retry, if any.
    pub(super) fn step(&mut self, retry: Option<Retry>) -> Option<Retry> {
        let retry = if let Some(retry) = retry {
            Retry { replica: retry.replica + 1, left: retry.left - 1, ..retry }
        } else {
            let Step { action, retries } = self.plan.step(self.shared.now());
            self.turn += usize::from(self.hops);
            if retries == 0 {
                self.attempt(self.turn, &action, None);
                return None;
            }
            let key = format!("{}-{}-{}", self.shared.job, self.plan.number, self.ops.len());
            Retry { action, key, left: retries, replica: self.turn }
        };
        self.attempt(retry.replica, &retry.action, Some(retry.key.clone()));
        (retry.left > 0).then_some(retry)
    }

    fn target(&self, turn: usize) -> Target {
        let targets = &self.shared.targets;
        let at = turn % targets.len().max(1);
        targets.get(at).cloned().unwrap_or_else(|| Target {
            name: String::new(),
            web: std::net::SocketAddr::from(([127, 0, 0, 1], 9)),
        })
    }

    fn attempt(&mut self, turn: usize, action: &Action, key: Option<String>) {
        let target = self.target(turn);
        let shared = &self.shared;
        let called = shared.now();
        let (outcome, scraped) =
            perform(target.web, action, key.as_deref(), &shared.job, shared.timeout);
        let returned = shared.now();
        if matches!(outcome, Outcome::Ok(_)) && *action != Action::Scrape {
            shared.acknowledged.fetch_add(1, Ordering::Relaxed);
        }
        let (clients, number) = (self.plan.clients, self.plan.number);
        let unknown = matches!(outcome, Outcome::Unknown(_));
        self.ops.push(Op {
            id: self.ops.len() as u64 * clients + number,
            client: self.generation * clients + number,
            replica: target.name,
            called,
            returned,
            action: action.clone(),
            key,
            outcome,
            scraped,
            last: false,
        });
        self.generation += u64::from(unknown);
    }
}
