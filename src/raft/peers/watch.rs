//! Asks every member now and then how it is: what the status tells, also without a leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior};

use crate::clock::{Clock, UnixNanos};
use crate::pb::v1;
use crate::raft::runtime::blocking::aside;
use crate::raft::state::machine::Machine;
use crate::raft::state::store::Raft;
use crate::raft::transport::{CallError, Lane};
use crate::raft::types::Member;
use crate::storage::{Folder, Known};

use super::connections::Peers;
use super::time::{CLOSE, distance};

const INTERVAL: Duration = Duration::from_secs(1);
/// The same while somebody waits.
const HURRIED: Duration = Duration::from_millis(50);
/// Less than the interval, so that there is one question to a peer at a time.
const TIMEOUT: Duration = Duration::from_millis(800);
/// What is known is kept once in so many rounds.
const KEEP_ROUNDS: u64 = 5;
/// A member that last answered longer ago than this is not reachable.
const REACHABLE_FOR: Duration = Duration::from_millis(2500);
/// Nor is one that did not answer the last question and was silent for this long before.
const SILENT_FOR: Duration = Duration::from_secs(1);

/// What a member last said.
#[derive(Debug, Clone)]
struct Report {
    asked: Asked,
    at: Instant,
    answer: v1::IdentifyResponse,
}

/// When a member was asked, by both of this replica's clocks.
#[derive(Debug, Clone, Copy)]
struct Asked {
    at: Instant,
    wall_clock: UnixNanos,
}

#[derive(Debug, Default)]
struct Told {
    last: Option<Report>,
    /// Why it does not answer now.
    failure: Option<String>,
    /// Since when it does not, or does not take what a leader sends.
    hindered_since: Option<Instant>,
    /// The highest log index that is durable there and committed, as far as is known.
    known_index: u64,
}

/// The members as this replica sees them.
pub(in crate::raft) struct Watch {
    told: Arc<Mutex<BTreeMap<u64, Told>>>,
    hurry: Arc<Notify>,
    task: AbortHandle,
}

impl Watch {
    /// Starts asking.
    pub(in crate::raft) fn start(
        raft: Raft,
        me: u64,
        peers: &Arc<Peers>,
        folder: &Arc<Folder>,
        machine: &Arc<Machine>,
        clock: Clock,
    ) -> Watch {
        let told = Arc::new(Mutex::default());
        let (peers, folder) = (Arc::clone(peers), Arc::clone(folder));
        let machine = Arc::clone(machine);
        let watcher = Watcher { raft, me, peers, folder, machine, clock, told: Arc::clone(&told) };
        let hurry = Arc::<Notify>::default();
        let task = tokio::spawn(watcher.run(Arc::clone(&hurry))).abort_handle();
        Watch { told, hurry, task }
    }

    /// Has the next round come soon, since a request waits for its answers.
    pub(in crate::raft) fn hurry(&self) {
        self.hurry.notify_one();
    }

    pub(in crate::raft) fn stop(&self) {
        self.task.abort();
    }

    /// What a member said, if it answered lately; else why it does not.
    pub(in crate::raft) fn report(&self, node: u64) -> Result<v1::IdentifyResponse, String> {
        let told = lock(&self.told);
        let told = told.get(&node);
        let last = told.and_then(|told| told.last.as_ref());
        let failed = told.is_some_and(|told| told.failure.is_some());
        let limit = if failed { SILENT_FOR } else { REACHABLE_FOR };
        match last.filter(|report| report.at.elapsed() < limit) {
            Some(report) => Ok(report.answer.clone()),
            None => Err(told
                .and_then(|told| told.failure.clone())
                .unwrap_or_else(|| "not asked yet".to_owned())),
        }
    }

    /// Since when a member does not answer, or does not take what a leader sends.
    pub(in crate::raft) fn hindered_since(&self, node: u64) -> Option<Instant> {
        lock(&self.told).get(&node)?.hindered_since
    }

    /// For how long a leader has committed nothing although something waits, and whether its commits are slow.
    pub(in crate::raft) fn stall_at(&self, leader: u64) -> (Duration, bool) {
        let told = self.report(leader).unwrap_or_default();
        (Duration::from_millis(told.uncommitted_ms.into()), told.commits_slowly)
    }

    /// The members that had the state of this replica at the same index, a moment ago.
    pub(in crate::raft) fn agreeing(&self) -> BTreeSet<u64> {
        self.compared(true)
    }

    /// Those that had another one.
    pub(in crate::raft) fn differing(&self) -> BTreeSet<u64> {
        self.compared(false)
    }

    fn compared(&self, agrees: bool) -> BTreeSet<u64> {
        let fits = |report: &Report| {
            report.answer.agrees == Some(agrees) && report.at.elapsed() < REACHABLE_FOR
        };
        let told = lock(&self.told);
        let found = told.iter().filter(|(_, told)| told.last.as_ref().is_some_and(fits));
        found.map(|(node, _)| *node).collect()
    }

    /// Whether a member has too little room on its disk for pushes.
    pub(in crate::raft) fn is_full(&self, node: u64) -> bool {
        self.report(node).is_ok_and(|told| told.disk_full)
    }

    /// Whether a member has met a later process on a copy of this replica's disk.
    pub(in crate::raft) fn is_replaced(&self, incarnation: u64) -> bool {
        let told = lock(&self.told);
        let last = told.values().filter_map(|told| told.last.as_ref());
        last.into_iter().any(|report| report.answer.incarnation_met > incarnation)
    }

    /// The newest format of log entries that a member knows, as it said last, however long ago.
    pub(in crate::raft) fn batch_format_max(&self, node: u64) -> Option<u32> {
        let told = lock(&self.told);
        told.get(&node)?.last.as_ref().map(|report| report.answer.batch_format_max)
    }

    /// Whether some member has said that it does not know this format.
    pub(in crate::raft) fn knows_of_format_below(&self, format: u32) -> bool {
        let told = lock(&self.told);
        told.values().flat_map(|told| &told.last).any(|last| last.answer.batch_format_max < format)
    }

    /// Since when a member runs its version, as it reported last.
    pub(in crate::raft) fn upgraded_at(&self, node: u64) -> Option<UnixNanos> {
        lock(&self.told).get(&node)?.last.as_ref()?.answer.upgraded_at_nanos.map(UnixNanos)
    }

    /// The latest such time of any member.
    pub(in crate::raft) fn latest_upgrade(&self) -> Option<UnixNanos> {
        let told = lock(&self.told);
        let reports = told.values().flat_map(|told| &told.last);
        reports.filter_map(|last| last.answer.upgraded_at_nanos).max().map(UnixNanos)
    }

    /// What a member's clock shows at least and at most while this replica's shows `own`, extrapolated from
    /// its last response. `None` if this replica's clock has stepped since: the member's may have, too.
    pub(super) fn clock(&self, node: u64, own: UnixNanos) -> Option<(UnixNanos, UnixNanos)> {
        let told = lock(&self.told);
        let Report { asked, at, answer } = told.get(&node)?.last.as_ref()?;
        let (reported, elapsed) = (UnixNanos(answer.clock_nanos?), asked.at.elapsed());
        let is_steady = distance(asked.wall_clock.plus(elapsed), own) <= CLOSE;
        is_steady.then(|| (reported.plus(at.elapsed()), reported.plus(elapsed)))
    }

    /// Why a member takes no pushes from clients, if it says so.
    pub(in crate::raft) fn refuses(&self, node: u64) -> Option<&'static str> {
        let told = self.report(node).ok()?;
        let full = told.disk_full.then_some("its disk is nearly full");
        full.or_else(|| told.unaudited.then_some("it cannot write its audit log"))
    }

    /// Whether a member takes requests and has space on its disk.
    pub(in crate::raft) fn has_room(&self, node: u64) -> bool {
        self.report(node).is_ok_and(|told| told.ready && !told.disk_short && !told.unaudited)
    }

    /// The highest index that is known to be durable on `node` and committed.
    pub(in crate::raft) fn known_index(&self, node: u64) -> u64 {
        lock(&self.told).get(&node).map_or(0, |told| told.known_index)
    }
}

fn lock(told: &Mutex<BTreeMap<u64, Told>>) -> MutexGuard<'_, BTreeMap<u64, Told>> {
    told.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Watcher {
    raft: Raft,
    me: u64,
    peers: Arc<Peers>,
    folder: Arc<Folder>,
    machine: Arc<Machine>,
    clock: Clock,
    told: Arc<Mutex<BTreeMap<u64, Told>>>,
}

impl Watcher {
    async fn run(self, hurry: Arc<Notify>) {
        let mut known = self.folder.known().unwrap_or_else(|err| {
            tracing::warn!(err = %err, "what was known of the other replicas is forgotten");
            Known::new()
        });
        let mut ticks = tokio::time::interval(INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        for round in 0_u64.. {
            tokio::select! {
                biased;
                _ = ticks.tick() => {}
                () = hurry.notified() => tokio::time::sleep(HURRIED).await,
            }
            let (members, committed) = self.members();
            if members.is_empty() {
                // Raft has not told yet, or there is nobody; what is kept stays.
                continue;
            }
            let asking =
                members.iter().map(|(id, member)| ask(&self.peers, &self.machine, *id, member));
            let asked = Asked { at: Instant::now(), wall_clock: self.clock.now() };
            let answers = join_all(asking).await;
            self.note(&members, asked, answers, committed, &known);
            if round % KEEP_ROUNDS == 0 {
                self.keep(&mut known).await;
            }
        }
    }

    /// The other members, and what is committed as far as this replica knows.
    fn members(&self) -> (Vec<(u64, Member)>, u64) {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let others = metrics.membership_config.nodes().filter(|(id, _)| **id != self.me);
        let members = others.map(|(id, member)| (*id, member.clone())).collect();
        (members, metrics.local_committed.map_or(0, |id| id.index))
    }

    fn note(
        &self,
        members: &[(u64, Member)],
        asked: Asked,
        answers: Vec<Result<v1::IdentifyResponse, CallError>>,
        committed: u64,
        known: &Known,
    ) {
        let mut told = lock(&self.told);
        told.retain(|id, _| members.iter().any(|(member, _)| member == id));
        for ((id, member), answer) in members.iter().zip(answers) {
            let told = told.entry(*id).or_insert_with(|| Told {
                known_index: known.get(id).copied().unwrap_or(0),
                ..Told::default()
            });
            let was_there = told.last.is_some() && told.failure.is_none();
            note(told, asked, answer, committed);
            match &told.failure {
                Some(failure) if was_there => {
                    tracing::warn!(
                        replica = member.name,
                        err = failure,
                        "a replica does not answer"
                    );
                }
                None if !was_there => tracing::info!(replica = member.name, "a replica answers"),
                _ => {}
            }
        }
    }

    /// Keeps what is known of the others, for the day one of them forgets.
    async fn keep(&self, kept: &mut Known) {
        let known: Known =
            lock(&self.told).iter().map(|(id, told)| (*id, told.known_index)).collect();
        if known == *kept {
            return;
        }
        kept.clone_from(&known);
        let folder = Arc::clone(&self.folder);
        let written = aside(move || folder.remember(&known));
        if let Ok(Err(err)) = written.await {
            tracing::warn!(err = %err, "what is known of the other replicas was not kept");
        }
    }
}

/// In the answer, `agrees` is what either of the two knows: the one that is ahead does.
async fn ask(
    peers: &Peers,
    machine: &Machine,
    id: u64,
    member: &Member,
) -> Result<v1::IdentifyResponse, CallError> {
    let (call, (applied_index, digest)) = (peers.call(id, TIMEOUT), machine.digest());
    let request = v1::IdentifyRequest { applied_index, digest, ..v1::IdentifyRequest::default() };
    let asked = peers.ask_node(id, &member.address, Lane::Control, |peer| {
        let answer = peer.identify(call, request);
        async move {
            // It tells anybody who it is, whomever it is asked for.
            let answer = answer.await?;
            let other =
                || CallError::Refused(format!("another replica, {}, is there", answer.name));
            if answer.node_id == id { Ok(answer) } else { Err(other()) }
        }
        .boxed()
    });
    let answer = asked.await?;
    let agrees = machine.agrees(answer.applied_index, &answer.digest).or(answer.agrees);
    let agrees = agrees.filter(|_| *answer.cluster_id == call.route.cluster);
    Ok(v1::IdentifyResponse { agrees, ..answer })
}

fn note(
    told: &mut Told,
    asked: Asked,
    answer: Result<v1::IdentifyResponse, CallError>,
    committed: u64,
) {
    let now = Instant::now();
    match answer {
        Ok(answer) => {
            told.known_index = told.known_index.max(answer.durable_index.min(committed));
            let is_new = told.failure.take().is_some() || told.hindered_since.is_none();
            told.hindered_since = match answer.cannot_follow.is_empty() {
                true => None,
                false if is_new => Some(now),
                false => told.hindered_since,
            };
            told.last = Some(Report { asked, at: now, answer });
        }
        Err(err) => {
            if told.failure.replace(err.to_string()).is_none() {
                told.hindered_since = Some(told.last.as_ref().map_or(now, |last| last.at));
            }
        }
    }
}
