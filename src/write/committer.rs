//! Commits a batch of changes, retrying across leader changes until their deadlines.
//!
//! The leader appends the batch to its own log; a follower forwards it. Retries keep their request ids,
//! so a change takes effect once even if an attempt that seemed to fail was committed.

use std::iter::zip;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use super::admission::{Admission, delay_large_jobs, first_entry, judge_space};
use super::attempt::{Applied, Attempt, MutationResult};
use super::capacity::Capacities;
use super::format::FormatSelector;
use super::pending::PendingChange;
use super::spans::BatchSpan;
use super::time::AgreedTime;
use super::verdict::Verdict;
use crate::group::change::Mutation;
use crate::group::{BatchFormat, BatchHeader, JobLimits, JobQuota, encode_batch, encode_mutations};
use crate::instrument::fault_injection::{self, FailPoint};
use crate::limits::CLOCK_BEHIND_MAX;
use crate::pb::v1;
use crate::peers::{CallError, Lane, PeerTable};
use crate::quorum::Fault;
use crate::raft::{
    AppendError, Command, Leader, LeaderPeer, Observer, Raft, Reply, Unavailable, convert,
    make_room, wait_for_capacity,
};
use crate::storage::RaftLog;
use crate::telemetry;
use crate::telemetry::trace::key;
use crate::time::clock::UnixNanos;

/// How long changes that set no expiry time wait for the other voters to report their clocks.
const CLOCK_WAIT: Duration = Duration::from_secs(2);
/// How long after its deadline a change may be appended. Under overload, some change of every batch
/// expires during the attempt, so without a margin no batch would be written.
const LATE_MAX: Duration = Duration::from_millis(100);
const NO_QUORUM: &str = "the leader cannot reach a quorum";
const NO_SPACE: &str = "too few of the reachable voters have free disk space";
const NO_MEMORY: &str = "earlier pushes are using the memory for log entries (--limits.memory)";

/// Returns the limits that are currently configured for a job. It must not block.
pub(crate) type QuotaLookup = Arc<dyn Fn(&str) -> JobQuota + Send + Sync>;

/// Writes batches to the log, here or at the leader.
pub(crate) struct Committer {
    pub(crate) raft: Arc<Raft>,
    pub(crate) table: Arc<PeerTable>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) time: AgreedTime,
    pub(crate) capacities: Capacities,
    pub(crate) formats: Arc<FormatSelector>,
    /// Each entry carries the leader's limits on its jobs, so that all replicas enforce the same ones.
    pub(crate) quotas: Option<QuotaLookup>,
    pub(crate) admission: Admission,
    pub(crate) log: Weak<RaftLog>,
    pub(crate) metrics: telemetry::Metrics,
    /// Since when changes have been waiting for the agreed time.
    pub(crate) lacks_time_since: Mutex<Option<Instant>>,
}

impl Committer {
    /// Returns once every change in the batch has a result.
    pub(super) async fn commit(&self, mut waiting: Vec<PendingChange>) {
        let start = Instant::now();
        let mut detail = "the log is overloaded".to_owned();
        self.metrics.observe_batch(waiting.len());
        loop {
            waiting = without_expired(waiting, &detail);
            let leader = self.raft.leader();
            let choice = self.formats.choose(&leader, waiting.iter().map(|w| &w.mutation.change));
            if let Some((format, why)) = &choice {
                for one in waiting.extract_if(.., |it| it.mutation.change.format() > *format) {
                    one.decide(Err(Unavailable::NotUpgraded(why.clone())));
                }
            }
            let (count, copies) = match leader {
                Leader::Local(_) => first_entry(&self.capacities, &waiting),
                _ => (waiting.len(), 0),
            };
            let later = waiting.split_off(count);
            let Some(deadline) = waiting.iter().map(|w| w.deadline).max() else { return };
            // A forwarded change is never forwarded again.
            let tried = leader.id();
            let is_remote = matches!(leader, Leader::Remote(_));
            for one in waiting.iter_mut().filter(|w| !w.forwarded || !is_remote) {
                one.trace.start_attempt(&leader);
            }
            let attempt = match choice {
                Some((format, _)) => self.attempt(leader, format, &waiting, copies, deadline).await,
                None => self.retry_after_probe(waiting.len()),
            };
            if !attempt.detail.is_empty() {
                detail = attempt.detail;
            }
            let mut retries = Vec::new();
            for (mut one, result) in waiting.into_iter().zip(attempt.results) {
                match result {
                    MutationResult::Decided(result) => one.decide(result),
                    MutationResult::Retry { proposed } => {
                        one.proposed |= proposed;
                        one.trace.record_error(&detail);
                        if one.forwarded { one.give_up(&detail) } else { retries.push(one) }
                    }
                }
            }
            if !retries.is_empty() {
                self.raft.pause_before_retry(tried).await;
            } else if later.is_empty() {
                return self.metrics.observe_proposal(start.elapsed());
            }
            waiting = retries;
            waiting.extend(later);
        }
    }

    /// The header of the log entry for these changes; `None`: the agreed time is not known yet.
    fn batch_header(&self, format: BatchFormat, waiting: &[PendingChange]) -> Option<BatchHeader> {
        let (early, late) = self.now(waiting)?;
        // If the two medians differ, one that is behind the last entry is wrong. Otherwise the earlier dates
        // the push and the later its expiry, so that no alert fires late and no group expires early.
        let is_behind = || self.raft.machine.view().last_at().since(early) > CLOCK_BEHIND_MAX;
        let at = if early == late || is_behind() { late } else { early };
        let agreed_at = Some(late).filter(|late| *late != at);
        let limits = self.capacities.limits(format);
        let hash_key =
            self.raft.machine.next_hash_key().filter(|_| self.capacities.smallest().can_rehash());
        Some(BatchHeader { format, hash_key, at, agreed_at, limits })
    }

    /// The [`AgreedTime::medians`]. They are unknown just after a start or a clock step, and changes wait.
    /// If they stay unknown, changes that set or renew no expiry time use the local clock.
    fn now(&self, waiting: &[PendingChange]) -> Option<(UnixNanos, UnixNanos)> {
        let mut since = self.lacks_time_since.lock();
        if let Some(agreed) = self.time.medians() {
            *since = None;
            return Some(agreed);
        }
        let has_waited = since.get_or_insert_with(Instant::now).elapsed() > CLOCK_WAIT;
        let sets_deadlines = waiting.iter().any(|w| w.mutation.change.schedule().is_some())
            || self.raft.machine.next_deadline().is_some()
            || !self.raft.is_current();
        let local = self.time.clock.now();
        (has_waited && !sets_deadlines).then_some((local, local))
    }

    /// Triggers a probe of the peers, and retries the batch: their clocks or versions are unknown.
    fn retry_after_probe(&self, count: usize) -> Attempt {
        self.table.request_probe();
        let detail = "the leader is waiting for its peers to report their time and version";
        Attempt::retry(count, false, detail)
    }

    /// Makes one attempt, locally or through the leader. The futures are boxed because spawning copies them.
    async fn attempt(
        &self,
        leader: Leader,
        format: BatchFormat,
        waiting: &[PendingChange],
        copies: u64,
        deadline: Instant,
    ) -> Attempt {
        let count = waiting.len();
        let Ok(_share) =
            timeout_at(deadline, self.admission.enter(&self.capacities, waiting, copies)).await
        else {
            return Attempt::retry(count, false, NO_MEMORY);
        };
        match leader {
            Leader::Local(me) => tokio::select! {
                biased;
                attempt = Box::pin(self.write_what_fits(format, waiting, deadline)) => attempt,
                () = self.raft.wait_for_change(Some(me)) => {
                    Attempt::retry(count, true, "this replica lost leadership")
                }
            },
            // The forwarding replica finds the new leader itself.
            Leader::Remote(peer) if waiting.iter().any(|w| w.forwarded) => {
                let detail = format!("leadership has moved to {}", peer.name());
                Attempt::retry(count, false, detail)
            }
            Leader::Remote(peer) => tokio::select! {
                biased;
                attempt = Box::pin(forward(&self.table, &peer, waiting, deadline)) => attempt,
                () = self.raft.wait_for_change(Some(peer.id)) => {
                    Attempt::retry(count, true, "the leader has changed")
                }
            },
            Leader::Unknown => {
                let timeout = deadline.saturating_duration_since(Instant::now());
                self.raft.wait_for_leader(timeout).await;
                Attempt::retry(count, false, "no leader is known")
            }
        }
    }

    /// Appends the changes for which there is disk space and memory.
    async fn write_what_fits(
        &self,
        format: BatchFormat,
        waiting: &[PendingChange],
        deadline: Instant,
    ) -> Attempt {
        self.raft.wait_for_first_ack().await;
        if let Some(log) = self.log.upgrade()
            && timeout_at(deadline, wait_for_capacity(&log)).await.is_err()
        {
            return Attempt::retry(waiting.len(), false, "the log is overloaded");
        }
        let Some(header) = self.batch_header(format, waiting) else {
            return self.retry_after_probe(waiting.len());
        };
        let has_full_disk =
            self.table.any_reports(|it| Fault::from_report(it) == Some(Fault::Space));
        let quorum = has_full_disk.then(|| self.observer.quorum(&self.raft.status()));
        let (mut verdicts, _space) = judge_space(&self.capacities, quorum, waiting);
        delay_large_jobs(&self.capacities, waiting, &mut verdicts);
        let judged = self.admission.judge(&self.capacities, header, waiting, &mut verdicts);
        let Ok(memory) = timeout_at(deadline, judged).await else {
            return Attempt::retry(waiting.len(), false, NO_MEMORY);
        };
        let logged = zip(waiting, &verdicts).filter_map(|(w, it)| Some((w, it.logged(w)?)));
        let (senders, mutations): (Vec<_>, Vec<_>) = logged.unzip();
        let written = self.append(header, &mutations, &senders, deadline).await;
        if written.results.iter().any(|it| matches!(it, MutationResult::Retry { proposed: true })) {
            memory.hold_until_applied(&self.raft);
        }
        let mut results = written.results.into_iter();
        let lacks_space =
            |it: &Verdict| matches!(it, Verdict::Withheld(MutationResult::Retry { .. }));
        let detail =
            if verdicts.iter().any(lacks_space) { NO_SPACE.to_owned() } else { written.detail };
        let position = self.raft.machine.last_applied().index_and_term();
        let results = verdicts.into_iter().map(|it| it.result(&mut results, position)).collect();
        Attempt { results, detail }
    }

    /// Writes one entry with `mutations` on behalf of `waiting`.
    async fn append(
        &self,
        header: BatchHeader,
        mutations: &[&Mutation],
        waiting: &[&PendingChange],
        deadline: Instant,
    ) -> Attempt {
        let count = mutations.len();
        if count == 0 || !self.raft.has_quorum() {
            return Attempt::retry(count, false, NO_QUORUM);
        }
        let mut batch = BatchSpan::new(waiting.iter().map(|w| &w.trace));
        let quotas = self.quotas.as_deref();
        let job_limits = quotas.and_then(|it| JobLimits::for_entry(mutations.iter().copied(), it));
        let bytes = encode_batch(&header, mutations.iter().copied().chain(&job_limits));
        batch.span.set_number("quorumgate.changes", count).set_number(key::BYTES, bytes.len());
        let _lease = make_room(bytes.len()).await;
        let now = Instant::now();
        if waiting.iter().any(|w| w.deadline + LATE_MAX < now) {
            batch.discard();
            return Attempt::retry(count, false, "the leader did not reach it in time");
        }
        let command = Command(bytes, batch.span.context().clone());
        match timeout_at(deadline, self.raft.append(command)).await {
            Ok(Ok((id, Reply { outcomes, repeats, remarks }))) => {
                let (index, term) = (id.index, id.leader_id.term);
                batch.span.set_log_id(index, term);
                batch.failure = None;
                let mut remarks = remarks.into_iter().peekable();
                let applied = outcomes.into_iter().enumerate().map(|(at, outcome)| Applied {
                    outcome,
                    index,
                    term,
                    repeat: repeats.binary_search(&at).is_ok(),
                    remarks: remarks.next_if(|it| it.0 == at).map(|it| it.1).unwrap_or_default(),
                });
                let results = applied.map(|applied| MutationResult::Decided(Ok(applied))).collect();
                Attempt::decided(results)
            }
            Ok(Err(AppendError::NotLeader)) => {
                batch.discard();
                Attempt::retry(count, false, NO_QUORUM)
            }
            Ok(Err(AppendError::Unknown)) => Attempt::retry(count, true, NO_QUORUM),
            Ok(Err(AppendError::Fatal(why))) => {
                Attempt::decided(vec![MutationResult::Decided(Err(Unavailable::Fatal(why))); count])
            }
            Err(_elapsed) => {
                Attempt::retry(count, true, *batch.failure.insert("not committed in time"))
            }
        }
    }
}

/// Fails the changes that have timed out or whose client is gone, and returns the others.
fn without_expired(waiting: Vec<PendingChange>, detail: &str) -> Vec<PendingChange> {
    let now = Instant::now();
    let (waiting, expired): (Vec<_>, Vec<_>) =
        waiting.into_iter().partition(|w| w.deadline > now && !w.reply.is_closed());
    for one in expired {
        one.give_up(detail);
    }
    waiting
}

/// Forwards a batch to the leader.
async fn forward(
    table: &PeerTable,
    peer: &LeaderPeer,
    waiting: &[PendingChange],
    deadline: Instant,
) -> Attempt {
    let timeout = deadline.saturating_duration_since(Instant::now());
    let mutations = encode_mutations(waiting.iter().map(|w| &w.mutation));
    let traces =
        waiting.iter().enumerate().filter_map(|(at, w)| w.trace.step()?.to_pb(at)).collect();
    let deadlines = table.deadlines_for(peer.id, waiting.iter().map(|w| w.deadline));
    let timeout_ms = convert::millis(timeout);
    let request = v1::ProposeRequest { mutations, traces, deadlines, timeout_ms };
    let count = waiting.len();
    if let Err(err) = fault_injection::at(FailPoint::ForwardBefore) {
        return Attempt::retry(count, false, err.to_string());
    }
    let response = peer.request(Lane::Log, timeout, |to, call| to.propose(call, request)).await;
    if let Err(err) = fault_injection::at(FailPoint::ForwardAfter) {
        return Attempt::retry(count, true, err.to_string());
    }
    match response {
        Ok(response) if response.results.len() == count => Attempt::from_pb(response),
        Ok(_) => {
            let detail = format!("incomplete response from the leader {}", peer.name());
            Attempt::retry(count, true, detail)
        }
        Err(err) => {
            let proposed = !(err.is_unreachable() || matches!(err, CallError::Refused(_)));
            Attempt::retry(count, proposed, peer.summarize(&err))
        }
    }
}
