//! Has a batch of changes committed, over every change of leader, until their deadlines.
//!
//! While this replica leads, the batch becomes an entry of its own log; else it goes to the leader.
//! Request ids stay the same throughout, so a change takes effect once even when an attempt that seemed
//! to fail was committed after all.

use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{ClientWriteError, Fatal, RaftError};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use parking_lot::Mutex;
use tokio::sync::RwLock;
use tokio::time::{Instant, timeout_at};

use crate::group::{BatchFormat, Mutation, StateLimits, Terms, encode_batch, encode_mutation};
use crate::instrument::fault_injection::{self, Place};
use crate::limits::{CLOCK_BEHIND_MAX, Limits};
use crate::pb::v1;
use crate::raft::error::Unavailable;
use crate::raft::leader::format::{Choice, Formats};
use crate::raft::leader::view::{Leader, LeaderPeer, LeaderView};
use crate::raft::log::disk_space::DiskSpace;
use crate::raft::peers::time::AgreedTime;
use crate::raft::state::machine::Machine;
use crate::raft::state::store::Raft;
use crate::raft::transport::CallError;
use crate::raft::types::{Command, LogId, TypeConfig, convert};
use crate::telemetry;
use crate::telemetry::trace::key;
use crate::time::clock::UnixNanos;

use super::attempt::{Attempt, Fate};
use super::older_format::{fit, import_of};
use super::trail::BatchSpan;
use super::waiting::{Applied, Waiting};

/// Pause before a proposal that found no leader is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(5);
/// How long changes that set no deadline wait for the clocks of the other voters.
const CLOCK_PATIENCE: Duration = Duration::from_secs(2);

/// Writes batches to the log, here or at the leader.
pub(in crate::raft) struct Committer {
    pub(in crate::raft) raft: Raft,
    pub(in crate::raft) leader: LeaderView,
    pub(in crate::raft) formats: Arc<Formats>,
    pub(in crate::raft) machine: Arc<Machine>,
    pub(in crate::raft) time: AgreedTime,
    pub(in crate::raft) limits: Limits,
    pub(in crate::raft) disk_space: Arc<DiskSpace>,
    pub(in crate::raft) metrics: telemetry::Metrics,
    /// Shared by all writers but one that must know the state to which its entry is applied.
    pub(in crate::raft) log_access: RwLock<()>,
    /// Since when changes wait for the agreed time.
    pub(in crate::raft) lacks_time_since: Mutex<Option<Instant>>,
}

impl Committer {
    /// Ends when everybody in the batch has an answer.
    pub(super) async fn commit(&self, mut waiting: Vec<Waiting>) {
        let begun = Instant::now();
        let mut detail = "the log does not keep up".to_owned();
        self.metrics.observe_batch(waiting.len());
        loop {
            waiting = without_expired(waiting, &detail);
            let leader = self.leader.current();
            let choice = self.formats.choose(&leader, waiting.iter().map(|w| &w.mutation.change));
            if let Choice::Older { format, why } = &choice {
                waiting =
                    waiting.into_iter().filter_map(|one| fit(one, *format, &leader, why)).collect();
            }
            let Some(deadline) = waiting.iter().map(|w| w.deadline).max() else { return };
            // What was forwarded is not forwarded again.
            for one in
                waiting.iter_mut().filter(|w| !w.forwarded || !matches!(leader, Leader::At(_)))
            {
                one.trail.heads_for(&leader);
            }
            let attempt = match choice.format() {
                Some(format) => self.attempt(leader, format, &waiting, deadline).await,
                None => self.not_yet(waiting.len()),
            };
            detail = attempt.detail;
            let mut left = Vec::new();
            for (mut one, fate) in waiting.into_iter().zip(attempt.fates) {
                match fate {
                    Fate::Decided(result) => one.decide(result),
                    Fate::Again { proposed } => {
                        one.proposed |= proposed;
                        one.trail.set_back(&detail);
                        if one.forwarded { one.give_up(&detail) } else { left.push(one) }
                    }
                }
            }
            if left.is_empty() {
                self.metrics.observe_proposal(begun.elapsed());
                return;
            }
            waiting = left;
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// What the entry for these changes is stamped with; `None`: the agreed time is not known yet.
    fn terms(&self, format: BatchFormat, waiting: &[Waiting]) -> Option<Terms> {
        let (early, late) = self.now(waiting)?;
        // Where clocks are split, one that is behind the last entry is wrong. Else the earlier one dates the
        // push and the later one its deadlines, so that neither an alert comes late nor an expiry early.
        let is_behind = || self.machine.view().last_at().since(early) > CLOCK_BEHIND_MAX;
        let at = if early == late || is_behind() { late } else { early };
        let agreed_at = Some(late).filter(|late| *late != at && format >= BatchFormat::V3);
        let Limits { groups, series, state_bytes, .. } = self.limits;
        let limits =
            StateLimits { groups: groups as u64, series: series as u64, bytes: state_bytes };
        let hash_key = self.machine.next_hash_key(format);
        Some(Terms { format, hash_key, at, agreed_at, limits })
    }

    /// See [`AgreedTime::medians`]. Just after a start or a step of the clock it is unknown, and changes wait for it.
    /// If it stays unknown, those that set or renew no deadline get this replica's time.
    fn now(&self, waiting: &[Waiting]) -> Option<(UnixNanos, UnixNanos)> {
        let mut since = self.lacks_time_since.lock();
        if let Some(agreed) = self.time.medians() {
            *since = None;
            return Some(agreed);
        }
        let has_waited = since.get_or_insert_with(Instant::now).elapsed() > CLOCK_PATIENCE;
        let sets_deadlines = waiting.iter().any(|w| w.mutation.change.schedule().is_some())
            || self.machine.next_deadline().is_some()
            || !self.formats.is_current();
        // Versions before format 3 report no time.
        let waits_in_vain = self.machine.newest_format() < Some(BatchFormat::V3)
            && self.time.peer_table.knows_of_format_below(BatchFormat::V3.number());
        let own = self.time.clock.now();
        (waits_in_vain || (has_waited && !sets_deadlines)).then_some((own, own))
    }

    fn not_yet(&self, count: usize) -> Attempt {
        self.time.peer_table.hurry();
        Attempt::again(count, false, "the leader has not heard the others")
    }

    /// Both ways are boxed, since spawning a task copies it several times.
    async fn attempt(
        &self,
        leader: Leader,
        format: BatchFormat,
        waiting: &[Waiting],
        deadline: Instant,
    ) -> Attempt {
        let count = waiting.len();
        match leader {
            Leader::Here(me) => tokio::select! {
                biased;
                attempt = Box::pin(self.write_what_fits(format, waiting, deadline)) => attempt,
                () = self.leader.replaced(Some(me)) => {
                    Attempt::again(count, true, "this replica has lost the lead")
                }
            },
            // Who sent it here asks the leader itself.
            Leader::At(peer) if waiting.iter().any(|w| w.forwarded) => {
                let detail = format!("this replica does not lead, {} does", peer.name());
                Attempt::again(count, false, detail)
            }
            Leader::At(peer) => tokio::select! {
                biased;
                attempt = Box::pin(forward(&peer, waiting, deadline)) => attempt,
                () = self.leader.replaced(Some(peer.id())) => {
                    Attempt::again(count, true, "the leader has changed")
                }
            },
            Leader::Unknown => {
                let patience = deadline.saturating_duration_since(Instant::now());
                self.leader.elected(patience).await;
                Attempt::again(count, false, "no leader is known")
            }
        }
    }

    /// Proposes to this replica's own log what its disk has room for. The leader's disk decides: the
    /// others make a quorum without a follower that has no room.
    async fn write_what_fits(
        &self,
        format: BatchFormat,
        waiting: &[Waiting],
        deadline: Instant,
    ) -> Attempt {
        let Some(terms) = self.terms(format, waiting) else { return self.not_yet(waiting.len()) };
        let promises = waiting.iter().map(|w| self.disk_space.promise_for(&w.mutation));
        let promises: Vec<_> = promises.collect();
        let has_room = std::iter::zip(waiting, &promises).filter(|(_, promise)| promise.is_ok());
        let fitting: Vec<_> = has_room.map(|(w, _)| w).collect();
        let written = if fitting.is_empty() {
            Attempt::again(0, false, "")
        } else if format < BatchFormat::V4 && fitting.iter().any(|w| import_of(w).is_some()) {
            Box::pin(self.write_with_imports(terms, &fitting, deadline)).await
        } else if let Ok(_shared) = timeout_at(deadline, self.log_access.read()).await {
            self.write(terms, &fitting, deadline).await.0
        } else {
            Attempt::again(fitting.len(), false, "the log does not keep up")
        };
        let mut fates = written.fates.into_iter();
        let fate = |promise: Result<_, _>| match promise {
            Ok(_promise) => fates.next(),
            Err(full) => Some(Fate::Decided(Err(full))),
        };
        Attempt { fates: promises.into_iter().filter_map(fate).collect(), detail: written.detail }
    }

    /// Writes one entry with these changes. With their fates comes its id, if it was applied.
    pub(super) async fn write(
        &self,
        terms: Terms,
        waiting: &[&Waiting],
        deadline: Instant,
    ) -> (Attempt, Option<LogId>) {
        let mutations: Vec<_> = waiting.iter().map(|w| &w.mutation).collect();
        self.append(terms, &mutations, waiting, None, deadline).await
    }

    /// The same for mutations that stand for these changes. With `after`, only in the term of that entry.
    pub(super) async fn append(
        &self,
        terms: Terms,
        mutations: &[&Mutation],
        waiting: &[&Waiting],
        after: Option<LogId>,
        deadline: Instant,
    ) -> (Attempt, Option<LogId>) {
        let count = mutations.len();
        let mut batch = BatchSpan::of(waiting.iter().map(|w| &w.trail));
        let bytes = encode_batch(&terms, mutations.iter().copied());
        batch.span.number("quorumgate.changes", count).number(key::BYTES, bytes.len());
        let command = Command(bytes, batch.span.context().clone());
        let failed = match timeout_at(deadline, self.client_write(command, after)).await {
            Ok(Ok(Ok(response))) => {
                let (index, term) = (response.log_id.index, response.log_id.leader_id.term);
                batch.span.at(index, term);
                batch.failure = None;
                let outcomes = response.data.0.into_iter();
                let applied = outcomes.map(|outcome| Applied { outcome, index, term });
                let fates = applied.map(|applied| Fate::Decided(Ok(applied))).collect();
                return (Attempt { fates, detail: String::new() }, Some(response.log_id));
            }
            Ok(Ok(Err(err))) => {
                let proposed = !matches!(err, ClientWriteError::ForwardToLeader(_));
                if !proposed {
                    batch.discard();
                }
                Attempt::again(count, proposed, "the leader does not reach a quorum")
            }
            Ok(Err(fatal)) => Attempt::failed(count, &Unavailable::Fatal(fatal.to_string())),
            Err(_elapsed) => {
                Attempt::again(count, true, *batch.failure.insert("not committed in time"))
            }
        };
        (failed, None)
    }

    async fn client_write(
        &self,
        command: Command,
        after: Option<LogId>,
    ) -> Result<ClientWriteResult<TypeConfig>, Fatal<TypeConfig>> {
        let Some(after) = after else {
            return match self.raft.client_write(command).await {
                Ok(response) => Ok(Ok(response)),
                Err(RaftError::APIError(err)) => Ok(Err(err)),
                Err(RaftError::Fatal(fatal)) => Err(fatal),
            };
        };
        let (responder, response) = ProgressResponder::complete_only();
        self.raft.write(command).with_leader(after.leader_id).responder(responder).await?;
        response.await.map_err(|_closed| Fatal::Stopped)
    }
}

/// Whoever waited in vain learns what is known, and nothing more will be proposed for them.
fn without_expired(waiting: Vec<Waiting>, detail: &str) -> Vec<Waiting> {
    let now = Instant::now();
    let (waiting, expired): (Vec<_>, Vec<_>) =
        waiting.into_iter().partition(|w| w.deadline > now && !w.reply.is_closed());
    for one in expired {
        one.give_up(detail);
    }
    waiting
}

/// Has the leader propose.
async fn forward(peer: &LeaderPeer, waiting: &[Waiting], deadline: Instant) -> Attempt {
    let timeout = deadline.saturating_duration_since(Instant::now());
    let mutations = waiting.iter().map(|w| encode_mutation(&w.mutation)).collect();
    let traces =
        waiting.iter().enumerate().filter_map(|(at, w)| w.trail.step()?.to_pb(at)).collect();
    let request = v1::ProposeRequest { mutations, traces, timeout_ms: convert::millis(timeout) };
    let count = waiting.len();
    if let Err(err) = fault_injection::at(Place::ForwardBefore) {
        return Attempt::again(count, false, err.to_string());
    }
    let answer = peer.propose(timeout, request).await;
    if let Err(err) = fault_injection::at(Place::ForwardAfter) {
        return Attempt::again(count, true, err.to_string());
    }
    match answer {
        Ok(response) if response.results.len() == count => Attempt::from_pb(response.results),
        Ok(_) => Attempt::again(count, true, format!("{}: an incomplete answer", peer.name())),
        Err(err) => {
            let proposed = !matches!(err, CallError::Refused(_) | CallError::Unreachable(_));
            Attempt::again(count, proposed, format!("the leader {}: {err}", peer.name()))
        }
    }
}
