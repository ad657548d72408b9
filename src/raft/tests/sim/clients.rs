//! Clients that push, scrape and retry, and what they were told.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::super::{id, push};
use super::world::{NODES, World};
use crate::group::{Change, GroupingKey, Outcome, RequestId, Schedule, Selection, Selector, View};
use crate::raft::replica::{Consistency, Replica};
use crate::time::clock::UnixNanos;

/// How long a client waits.
const PATIENCE: Duration = Duration::from_millis(1500);
/// Groups that all clients push to.
const HOT_GROUPS: u64 = 4;

/// What a group shows.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Shown {
    pub(super) metrics: Option<Bytes>,
    pub(super) succeeded: Option<i64>,
    pub(super) failed: Option<i64>,
    pub(super) ttl: Option<Duration>,
    pub(super) expires: Option<i64>,
    /// How often a push is expected, by when, and whether it is overdue.
    pub(super) expected: Option<(Duration, i64, bool)>,
}

pub(super) type Groups = BTreeMap<String, Shown>;

/// An answer: between which places of the order it was awaited, and for which log index it speaks.
#[derive(Debug, Clone)]
pub(super) struct Told {
    pub(super) begun: u64,
    pub(super) ended: u64,
    pub(super) index: u64,
    /// Whose; `None`: that changed meanwhile.
    pub(super) cluster: Option<[u8; 16]>,
    pub(super) what: What,
}

#[derive(Debug, Clone)]
pub(super) enum What {
    Pushed { id: RequestId, outcome: Outcome },
    Read { at: &'static str, groups: Groups, digest: u128 },
}

/// All answers.
#[derive(Clone, Default)]
pub(super) struct History(Arc<Mutex<Vec<Told>>>);

impl History {
    pub(super) fn told(&self) -> Vec<Told> {
        self.0.lock().clone()
    }

    /// Those after the first so many.
    pub(super) fn told_after(&self, count: usize) -> Vec<Told> {
        self.0.lock()[count..].to_vec()
    }

    fn note(&self, told: Told) {
        self.0.lock().push(told);
    }
}

pub(super) fn shown(view: &View) -> Groups {
    let groups = view.groups().map(|group| {
        let metrics = group.families().find(|family| family.name() == "m");
        let shown = Shown {
            metrics: metrics.map(|family| Bytes::copy_from_slice(&family.metrics())),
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

    /// Works until the world says that it is over.
    pub(super) async fn run(mut self) {
        while !self.world.is_over() {
            let at = self.world.random.index(NODES);
            let kind = self.world.random.below(10);
            if kind < 3 {
                self.read(at, PATIENCE).await;
            } else {
                let again = self.last.clone().filter(|_| kind == 3);
                let (id, change) = again.unwrap_or_else(|| self.change(kind));
                self.last = Some((id, change.clone()));
                self.push(at, id, change, PATIENCE).await;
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
        #[expect(clippy::cast_precision_loss, reason = "far below the limit of whole doubles")]
        let value = number as f64;
        let change = match kind {
            4 | 5 => push(&format!("own{number}"), value),
            6 => {
                Change::FailedPush { key: key(hot), reason: "no sense".to_owned(), schedule: None }
            }
            7 if self.world.random.below(3) == 0 => Change::Delete { key: key(hot) },
            7 if self.world.random.below(3) == 0 => Change::DeleteSelected(self.selection()),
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

    /// Whether there was an answer.
    async fn push(&self, at: usize, id: RequestId, change: Change, patience: Duration) -> bool {
        let Some((replica, life)) = self.world.replica(at) else { return false };
        let before = cluster_of(&replica);
        let begun = self.world.next();
        let pushed = replica.propose(id, change, Instant::now() + patience).await;
        let ended = self.world.next();
        match pushed {
            // What a process says after its end nobody hears.
            Ok(applied) if life.goes_on() => {
                let what = What::Pushed { id, outcome: applied.outcome };
                let cluster = before.filter(|_| before == cluster_of(&replica));
                self.history.note(Told { begun, ended, index: applied.index, cluster, what });
                true
            }
            _ => false,
        }
    }

    /// Whether there was an answer.
    pub(super) async fn read(&self, at: usize, patience: Duration) -> bool {
        let Some((replica, life)) = self.world.replica(at) else { return false };
        let name = self.world.nodes()[at].name;
        let before = cluster_of(&replica);
        let begun = self.world.next();
        let read = replica.read(Consistency::Linearizable, Instant::now() + patience).await;
        let ended = self.world.next();
        match read {
            Ok(reading) if life.goes_on() => {
                let (groups, digest) = (shown(&reading.view), reading.view.digest());
                let what = What::Read { at: name, groups, digest };
                let cluster = before.filter(|_| before == cluster_of(&replica));
                self.history.note(Told { begun, ended, index: reading.index, cluster, what });
                true
            }
            _ => false,
        }
    }

    /// A push of its own that nobody has made yet; whether there was an answer.
    pub(super) async fn push_anew(&mut self, at: usize, patience: Duration) -> bool {
        let (id, change) = self.change(4);
        self.push(at, id, change, patience).await
    }
}

/// Where it runs now, if it does.
pub(super) fn cluster_of(replica: &Replica) -> Option<[u8; 16]> {
    replica.running().ok().map(|running| running.identity.cluster)
}

/// Whether a replica takes part as it should.
pub(super) fn is_ready(replica: &Replica) -> bool {
    let health = replica.health();
    health.healthy.is_ok() && health.ready.iter().all(|check| check.ok)
}
