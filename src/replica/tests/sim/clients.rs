//! Simulated clients that push, scrape and retry, and the history of their responses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::counters::stored_totals;
use super::totals::Increment;
use super::world::{NODES, World};
use crate::group::change::{Change, Mutation};
use crate::group::{GroupingKey, Outcome, RequestId, Schedule, Selection, Selector, View};
use crate::raft::Unavailable;
use crate::replica::Replica;
use crate::replica::read::Consistency;
use crate::replica::tests::{id, push};
use crate::time::clock::UnixNanos;

/// The clients' request timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(1500);
/// Groups that all clients push to.
const HOT_GROUPS: u64 = 4;
/// The kinds of request from this one on are cumulative pushes.
pub(super) const CUMULATIVE: u64 = 13;

/// The observable state of a group.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct GroupState {
    pub(super) metrics: Option<Bytes>,
    /// The totals of the counter workload, by series.
    pub(super) totals: BTreeMap<u64, u64>,
    pub(super) succeeded: Option<i64>,
    pub(super) failed: Option<i64>,
    pub(super) ttl: Option<Duration>,
    pub(super) expires: Option<i64>,
    /// The expected push interval, when the next push is due, and whether it is overdue.
    pub(super) expected: Option<(Duration, i64, bool)>,
}

pub(super) type Groups = BTreeMap<String, GroupState>;

/// A completed request: the logical times of its start and end, and the log index of its response.
#[derive(Debug, Clone)]
pub(super) struct Operation {
    pub(super) started: u64,
    pub(super) ended: u64,
    pub(super) index: u64,
    /// The cluster that responded; `None` if the replica changed clusters during the request.
    pub(super) cluster: Option<[u8; 16]>,
    pub(super) response: Response,
}

#[derive(Debug, Clone)]
pub(super) enum Response {
    Pushed { id: RequestId, outcome: Outcome, has_warning: bool },
    Read { at: &'static str, groups: Groups, digest: u128 },
}

#[derive(Clone, Default)]
pub(super) struct History {
    /// All completed requests, in order of completion.
    operations: Arc<Mutex<Vec<Operation>>>,
    increments: Arc<Mutex<Vec<Increment>>>,
    /// The number of each increment that is being sent, once for each request.
    pub(super) increments_in_flight: Arc<Mutex<Vec<u64>>>,
    /// The total of each cumulative writer.
    pub(super) writer_totals: Arc<Mutex<Vec<u32>>>,
}

impl History {
    pub(super) fn operations(&self) -> Vec<Operation> {
        self.operations.lock().clone()
    }

    /// All increments by number, including those without a response.
    pub(super) fn increments(&self) -> MutexGuard<'_, Vec<Increment>> {
        self.increments.lock()
    }

    /// The operations after the first `count`.
    pub(super) fn operations_after(&self, count: usize) -> Vec<Operation> {
        self.operations.lock()[count..].to_vec()
    }

    fn record(&self, operation: Operation) {
        self.operations.lock().push(operation);
    }
}

pub(super) fn group_states(view: &View) -> Groups {
    let groups = view.groups().map(|group| {
        let metrics = group.family(b"m");
        let shown = GroupState {
            metrics: metrics.map(|family| Bytes::from(family.metrics(group.key()))),
            totals: stored_totals(group).collect(),
            succeeded: group.times.succeeded.map(|at| at.0),
            failed: group.times.failed.map(|at| at.0),
            ttl: group.deadlines().ttl,
            expires: group.deadlines().expires_at.map(|at| at.0),
            expected: group.deadlines().expected.map(|push| (push.every, push.by.0, push.overdue)),
        };
        (name(group.key()), shown)
    });
    groups.collect()
}

pub(super) fn name(key: &GroupingKey) -> String {
    key.labels().map(|(_, value)| value).collect()
}

pub(super) struct Client {
    pub(super) world: World,
    pub(super) history: History,
    pub(super) number: u64,
    pub(super) requests: u64,
    last: Option<(RequestId, Change)>,
}

impl Client {
    pub(super) fn new(world: World, history: History, number: u64) -> Client {
        Client { world, history, number, requests: 0, last: None }
    }

    /// Sends random requests until the run ends.
    pub(super) async fn run(mut self) {
        while !self.world.is_over() {
            let at = self.world.random.index(NODES);
            let kind = self.world.random.below(16);
            if kind < 3 {
                self.read(at, REQUEST_TIMEOUT).await;
            } else if (10..CUMULATIVE).contains(&kind) {
                self.add_or_retry(at, REQUEST_TIMEOUT).await;
            } else {
                let retry = self.last.clone().filter(|_| kind == 3);
                let (id, change) = retry.unwrap_or_else(|| self.change(kind));
                self.last = Some((id, change.clone()));
                self.push(at, id, change, REQUEST_TIMEOUT).await;
            }
            let pause = self.world.random.millis(1, 60);
            tokio::time::sleep(pause).await;
        }
    }

    pub(super) fn change(&mut self, kind: u64) -> (RequestId, Change) {
        self.requests += 1;
        let number = self.number * 1_000_000 + self.requests;
        let hot = format!("hot{}", self.world.random.below(HOT_GROUPS));
        let key = |name: String| GroupingKey::new([("job".to_owned(), name)]);
        #[expect(clippy::cast_precision_loss, reason = "far below 2^53")]
        let value = number as f64;
        let change = match kind {
            4 | 5 => push(&format!("own{number}"), value),
            6 => {
                Change::FailedPush { key: key(hot), reason: "no sense".to_owned(), schedule: None }
            }
            7 if self.world.random.below(3) == 0 => Change::Delete { key: key(hot) },
            7 if self.world.random.below(3) == 0 => Change::DeleteSelected(self.selection()),
            CUMULATIVE.. => return self.cumulative_push(id(number)),
            _ => push(&hot, value),
        };
        let has_deadlines = matches!(kind, 5 | 6 | 8) && self.world.random.permille(500);
        (id(number), if has_deadlines { change.scheduled(self.schedule()) } else { change })
    }

    fn schedule(&self) -> Schedule {
        let random = &self.world.random;
        let time = || random.permille(500).then(|| Duration::from_millis(100 * random.below(8)));
        Schedule { ttl: time(), ttl_by_rule: time().unwrap_or_default(), expect_every: time() }
    }

    /// The groups whose names end in 1 or 2, or the older ones of these.
    fn selection(&self) -> Selection {
        let now = UnixNanos(self.world.nodes()[0].clock.load(Ordering::Relaxed));
        let before = self.world.random.permille(500).then(|| now.minus(Duration::from_millis(300)));
        Selection { selectors: Selector::parse_all(&[r#"job=~"[a-z0-9]*[12]""#]).unwrap(), before }
    }

    /// Proposes a change and records its outcome. Returns `None` if the process crashed meanwhile.
    pub(super) async fn push(
        &self,
        at: usize,
        id: RequestId,
        change: Change,
        timeout: Duration,
    ) -> Option<Result<Outcome, Unavailable>> {
        let Some((replica, process)) = self.world.replica(at) else {
            return Some(Err(Unavailable::Starting("it is down".to_owned())));
        };
        let before = cluster_of(&replica);
        let begun = self.world.tick();
        let pushed = replica.propose(Mutation::new(id, change), Instant::now() + timeout).await;
        let ended = self.world.tick();
        // A response from a process that has crashed never reaches the client.
        let pushed = process.is_alive().then_some(pushed)?;
        if let Ok(applied) = &pushed {
            self.history.record(Operation {
                started: begun,
                ended,
                index: applied.index,
                cluster: before.filter(|_| before == cluster_of(&replica)),
                response: Response::Pushed {
                    id,
                    outcome: applied.outcome.clone(),
                    has_warning: !applied.remarks.is_empty(),
                },
            });
        }
        Some(pushed.map(|applied| applied.outcome))
    }

    /// Makes a linearizable read and records the response. Returns whether there was one.
    pub(super) async fn read(&self, at: usize, timeout: Duration) -> bool {
        let Some((replica, process)) = self.world.replica(at) else { return false };
        let name = self.world.nodes()[at].name;
        let before = cluster_of(&replica);
        let begun = self.world.tick();
        let read = replica.read(Consistency::Linearizable, Instant::now() + timeout).await;
        let ended = self.world.tick();
        match read {
            Ok(reading) if process.is_alive() => {
                let (groups, digest) = (group_states(&reading.view), reading.view.digest());
                let what = Response::Read { at: name, groups, digest };
                let cluster = before.filter(|_| before == cluster_of(&replica));
                self.history.record(Operation {
                    started: begun,
                    ended,
                    index: reading.index,
                    cluster,
                    response: what,
                });
                true
            }
            _ => false,
        }
    }

    /// Pushes to a new group. Returns whether there was a response.
    pub(super) async fn push_new_group(&mut self, at: usize, timeout: Duration) -> bool {
        let (id, change) = self.change(4);
        matches!(self.push(at, id, change, timeout).await, Some(Ok(_)))
    }
}

/// The id of the cluster in which the replica runs Raft, if it does.
pub(super) fn cluster_of(replica: &Replica) -> Option<[u8; 16]> {
    replica.running().ok().map(|running| running.identity.cluster)
}

/// Whether a replica is healthy and ready.
pub(super) fn is_ready(replica: &Replica) -> bool {
    let health = replica.health();
    health.healthy.is_ok() && health.ready.iter().all(|check| check.ok)
}
