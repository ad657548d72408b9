//! Commits a batch of changes, retrying across leader changes until their deadlines.
//!
//! The leader appends the batch to its own log; a follower forwards it. Retries keep their request ids,
//! so a change takes effect once even if an attempt that seemed to fail was committed.

use std::sync::{Arc, Weak};
use std::time::Duration;

use openraft::errors::decompose::DecomposeResult as _;
use openraft::errors::{ClientWriteError, Fatal, RaftError};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use parking_lot::Mutex;
use tokio::sync::RwLock;
use tokio::time::{Instant, timeout_at};

use crate::group::change::{Mutation, Push};
use crate::group::{
    BatchFormat, BatchHeader, Outcome, StateLimits, encode_batch, encode_mutations,
};
use crate::instrument::fault_injection::{self, FailPoint};
use crate::limits::{CLOCK_BEHIND_MAX, Limits};
use crate::pb::internal::v1;
use crate::quorum::{Ability, Fault};
use crate::raft::error::Unavailable;
use crate::raft::leader::format::{FormatChoice, FormatSelector};
use crate::raft::leader::view::{Leader, LeaderPeer};
use crate::raft::log::backpressure::{make_room, wait_for_capacity};
use crate::raft::peers::core::Core;
use crate::raft::runtime::blocking;
use crate::raft::transport::{CallError, Lane};
use crate::raft::types::{Command, LogId, Reply, TypeConfig, convert};
use crate::storage::RaftLog;
use crate::telemetry;
use crate::telemetry::trace::key;
use crate::time::clock::UnixNanos;

use super::admission::{Admission, first_entry};
use super::attempt::{Applied, Attempt, MutationResult};
use super::job_limits::JobLimiter;
use super::{pending::PendingChange, spans::BatchSpan};

/// How long changes that set no expiry time wait for the other voters to report their clocks.
const CLOCK_WAIT: Duration = Duration::from_secs(2);
const NO_QUORUM: &str = "the leader cannot reach a quorum";
const NO_MEMORY: &str = "earlier pushes are using the memory for log entries (--limits.memory)";

/// Writes batches to the log, here or at the leader.
pub(in crate::raft) struct Committer {
    pub(in crate::raft) core: Arc<Core>,
    pub(in crate::raft) formats: Arc<FormatSelector>,
    pub(in crate::raft) limits: Limits,
    pub(in crate::raft) job_limiter: JobLimiter,
    pub(in crate::raft) admission: Admission,
    pub(in crate::raft) log: Weak<RaftLog>,
    pub(in crate::raft) metrics: telemetry::Metrics,
    /// Writers take this lock shared, except one that must know the exact state its entry applies to.
    pub(in crate::raft) log_access: RwLock<()>,
    /// Since when changes have been waiting for the agreed time.
    pub(in crate::raft) lacks_time_since: Mutex<Option<Instant>>,
}

impl Committer {
    /// Returns once every change in the batch has a result.
    pub(super) async fn commit(&self, mut waiting: Vec<PendingChange>) {
        let start = Instant::now();
        let mut detail = "the log is overloaded".to_owned();
        self.metrics.observe_batch(waiting.len());
        loop {
            waiting = without_expired(waiting, &detail);
            let leader = self.core.current();
            let choice = self.formats.choose(&leader, waiting.iter().map(|w| &w.mutation.change));
            if let FormatChoice::Older { format, why } = &choice {
                let is_leader = matches!(leader, Leader::Local(_));
                for one in
                    waiting.extract_if(.., |it| !it.mutation.change.downgrade(*format, is_leader))
                {
                    one.decide(Err(Unavailable::NotUpgraded(why.clone())));
                }
            }
            let (count, copies) = match leader {
                Leader::Local(_) => first_entry(&self.core, &waiting),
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
            let attempt = match choice.format() {
                Some(format) => self.attempt(leader, format, &waiting, copies, deadline).await,
                None => self.retry_after_probe(waiting.len()),
            };
            detail = attempt.detail;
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
                self.core.pause_before_retry(tried).await;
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
        let is_behind = || self.core.machine.view().last_at().since(early) > CLOCK_BEHIND_MAX;
        let at = if early == late || is_behind() { late } else { early };
        let agreed_at = Some(late).filter(|late| *late != at && format >= BatchFormat::V3);
        let Limits { groups, series, state_bytes, .. } = self.limits;
        let limits =
            StateLimits { groups: groups as u64, series: series as u64, bytes: state_bytes };
        let hash_key =
            self.core.machine.next_hash_key(format).filter(|_| self.core.capacity().can_rehash());
        Some(BatchHeader { format, hash_key, at, agreed_at, limits })
    }

    /// The [`Core::time_medians`]. They are unknown just after a start or a clock step, and changes wait.
    /// If they stay unknown, changes that set or renew no expiry time use the local clock.
    fn now(&self, waiting: &[PendingChange]) -> Option<(UnixNanos, UnixNanos)> {
        let mut since = self.lacks_time_since.lock();
        if let Some(agreed) = self.core.time_medians() {
            *since = None;
            return Some(agreed);
        }
        let has_waited = since.get_or_insert_with(Instant::now).elapsed() > CLOCK_WAIT;
        let sets_deadlines = waiting.iter().any(|w| w.mutation.change.schedule().is_some())
            || self.core.machine.next_deadline().is_some()
            || !self.formats.is_current();
        // Versions before format 3 report no time.
        let peers_report_no_time = self.core.machine.newest_format() < Some(BatchFormat::V3)
            && self.core.peer_table.knows_of_format_below(BatchFormat::V3.number());
        let local = self.core.clock.now();
        (peers_report_no_time || (has_waited && !sets_deadlines)).then_some((local, local))
    }

    /// Triggers a probe of the peers, and retries the batch: their clocks or versions are unknown.
    fn retry_after_probe(&self, count: usize) -> Attempt {
        self.core.peer_table.request_probe();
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
            timeout_at(deadline, self.admission.enter(&self.core, waiting, copies)).await
        else {
            return Attempt::retry(count, false, NO_MEMORY);
        };
        match leader {
            Leader::Local(me) => tokio::select! {
                biased;
                attempt = Box::pin(self.write_what_fits(format, waiting, deadline)) => attempt,
                () = self.core.wait_for_change(Some(me)) => {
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
                attempt = Box::pin(forward(&self.core, &peer, waiting, deadline)) => attempt,
                () = self.core.wait_for_change(Some(peer.id)) => {
                    Attempt::retry(count, true, "the leader has changed")
                }
            },
            Leader::Unknown => {
                let timeout = deadline.saturating_duration_since(Instant::now());
                self.core.wait_for_leader(timeout).await;
                Attempt::retry(count, false, "no leader is known")
            }
        }
    }

    /// Appends the changes for which the leader's disk and those of a quorum have space.
    async fn write_what_fits(
        &self,
        format: BatchFormat,
        waiting: &[PendingChange],
        deadline: Instant,
    ) -> Attempt {
        self.core.wait_for_first_ack().await;
        if let Some(log) = self.log.upgrade()
            && timeout_at(deadline, wait_for_capacity(&log)).await.is_err()
        {
            return Attempt::retry(waiting.len(), false, "the log is overloaded");
        }
        let Some(header) = self.batch_header(format, waiting) else {
            return self.retry_after_probe(waiting.len());
        };
        let quorum =
            self.core.peer_table.has_full_disk().then(|| self.core.quorum(&self.core.metrics()));
        let full = quorum.filter(|it| it.support(self.core.me) == Ability::Commit);
        let is_full = full.is_some();
        let may_recover =
            full.is_some_and(|it| it.is_majority(|it| it.fault != Some(Fault::Space)));
        let reservations =
            waiting.iter().map(|w| self.core.disk_space.try_reserve_for(&w.mutation, is_full));
        let reservations: Vec<_> = reservations.collect();
        let reserved =
            std::iter::zip(waiting, &reservations).filter(|(_, reservation)| reservation.is_ok());
        let fitting: Vec<_> = reserved.map(|(w, _)| w).collect();
        let written = self.write_admitted(header, fitting, deadline).await;
        let mut results = written.results.into_iter();
        let result_for = |reservation: Result<_, _>| match reservation {
            Ok(_reservation) => results.next(),
            // A voter that has space is down, and may return in time.
            Err(_) if may_recover => Some(MutationResult::Retry { proposed: false }),
            Err(full) => Some(MutationResult::Decided(Err(full))),
        };
        let results = reservations.into_iter().filter_map(result_for).collect();
        Attempt { results, detail: written.detail }
    }

    /// Appends the changes for which every voter has memory.
    async fn write_admitted(
        &self,
        header: BatchHeader,
        mut waiting: Vec<&PendingChange>,
        deadline: Instant,
    ) -> Attempt {
        let judged = timeout_at(deadline, self.admission.judge(&self.core, header, &waiting)).await;
        let Ok((withheld, reservation)) = judged else {
            return Attempt::retry(waiting.len(), false, NO_MEMORY);
        };
        let mut verdicts = withheld.iter();
        waiting.retain(|_| verdicts.next().is_none_or(Option::is_none));
        let records = withheld.iter().flatten().flat_map(|it| &it.record);
        let mutations: Vec<_> = waiting.iter().map(|w| &w.mutation).chain(records).collect();
        let mut written = if mutations.is_empty() {
            Attempt::retry(0, false, NO_QUORUM)
        } else if header.format < BatchFormat::V4 && waiting.iter().any(|w| import_of(w).is_some())
        {
            Box::pin(self.write_with_imports(header, &waiting, deadline)).await
        } else if let Ok(_shared) = timeout_at(deadline, self.log_access.read()).await {
            self.append(header, &mutations, &waiting, None, deadline).await.0
        } else {
            Attempt::retry(waiting.len(), false, "the log is overloaded")
        };
        if written.results.iter().any(|it| matches!(it, MutationResult::Retry { proposed: true })) {
            reservation.hold_until_applied(&self.core);
        }
        let mut recorded =
            written.results.split_off(waiting.len().min(written.results.len())).into_iter();
        for (at, verdict) in withheld.into_iter().enumerate() {
            let Some(withheld) = verdict else { continue };
            let position = self.core.machine.last_applied().index_and_term();
            written.results.insert(at, withheld.result(&mut recorded, position));
        }
        written
    }

    /// Writes a batch with imports in a format that does not support them.
    ///
    /// The leader blocks all other entries, evaluates each import against its state, and writes the result
    /// as the very next entry of its term. So no push can come between evaluation and effect.
    async fn write_with_imports(
        &self,
        header: BatchHeader,
        waiting: &[&PendingChange],
        deadline: Instant,
    ) -> Attempt {
        let Ok(_exclusive) = timeout_at(deadline, self.log_access.write()).await else {
            return Attempt::retry(waiting.len(), false, "the log is overloaded");
        };
        // Written even if it is empty: once it is applied, so is everything proposed before it.
        let others: Vec<_> = waiting.iter().copied().filter(|w| import_of(w).is_none()).collect();
        let mutations: Vec<_> = others.iter().map(|w| &w.mutation).collect();
        let (first, mut last) = self.append(header, &mutations, &others, None, deadline).await;
        let mut other_results = first.results.into_iter();
        let mut detail = first.detail;
        let mut results = Vec::with_capacity(waiting.len());
        for one in waiting {
            match (import_of(one), last) {
                (None, _) => results.extend(other_results.next()),
                (Some(_), None) => results.push(MutationResult::Retry { proposed: false }),
                (Some(import), Some(after)) => {
                    let (mut attempt, written) =
                        self.write_import(header, one, import, after, deadline).await;
                    results.extend(attempt.results.pop());
                    (last, detail) = (written, attempt.detail);
                }
            }
        }
        Attempt { results, detail }
    }

    /// Writes one import, whose result is the attempt's last. Also returns the last entry known to be applied.
    async fn write_import(
        &self,
        header: BatchHeader,
        one: &PendingChange,
        import: &Push,
        after: LogId,
        deadline: Instant,
    ) -> (Attempt, Option<LogId>) {
        let decide = || self.core.machine.import_in_older_format(header, one.mutation.id, import);
        match blocking::in_place(decide) {
            Ok((header, mutations)) => {
                let mutations: Vec<_> = mutations.iter().collect();
                self.append(header, &mutations, &[one], Some(after), deadline).await
            }
            Err(outcome) => {
                // An import succeeds without an entry only if it has been applied before.
                let repeat = outcome == Outcome::Applied;
                let applied = Applied {
                    outcome,
                    index: after.index,
                    term: after.leader_id.term,
                    repeat,
                    remarks: Vec::new(),
                };
                (Attempt::decided(vec![MutationResult::Decided(Ok(applied))]), Some(after))
            }
        }
    }

    /// Writes one entry with `mutations` on behalf of `waiting`. With `after`, only in that entry's term.
    /// Also returns its log id, if it was applied.
    async fn append(
        &self,
        header: BatchHeader,
        mutations: &[&Mutation],
        waiting: &[&PendingChange],
        after: Option<LogId>,
        deadline: Instant,
    ) -> (Attempt, Option<LogId>) {
        let count = mutations.len();
        if !self.core.has_quorum() {
            return (Attempt::retry(count, false, NO_QUORUM), None);
        }
        let mut batch = BatchSpan::new(waiting.iter().map(|w| &w.trace));
        let job_limits = self.job_limiter.for_entry(header.format, mutations);
        let bytes = encode_batch(&header, mutations.iter().copied().chain(&job_limits));
        batch.span.set_number("quorumgate.changes", count).set_number(key::BYTES, bytes.len());
        let _lease = make_room(bytes.len()).await;
        let command = Command(bytes, batch.span.context().clone());
        let failed = match timeout_at(deadline, self.client_write(command, after)).await {
            Ok(Ok(Ok(response))) => {
                let index = response.log_id.index;
                let term = response.log_id.leader_id.term;
                batch.span.set_log_id(index, term);
                batch.failure = None;
                let Reply { outcomes, repeats, remarks } = response.data;
                let mut remarks = remarks.into_iter().peekable();
                let applied = outcomes.into_iter().enumerate().map(|(at, outcome)| Applied {
                    outcome,
                    index,
                    term,
                    repeat: repeats.binary_search(&at).is_ok(),
                    remarks: remarks.next_if(|it| it.0 == at).map(|it| it.1).unwrap_or_default(),
                });
                let results = applied.map(|applied| MutationResult::Decided(Ok(applied))).collect();
                return (Attempt::decided(results), Some(response.log_id));
            }
            Ok(Ok(Err(err))) => {
                let proposed = !matches!(err, ClientWriteError::ForwardToLeader(_));
                if !proposed {
                    batch.discard();
                }
                Attempt::retry(count, proposed, NO_QUORUM)
            }
            Ok(Err(fatal)) => Attempt::failed(count, &Unavailable::Fatal(fatal.to_string())),
            Err(_elapsed) => {
                Attempt::retry(count, true, *batch.failure.insert("not committed in time"))
            }
        };
        (failed, None)
    }

    /// Proposes `command` to Raft. With `after`, only under the leader that wrote that entry.
    async fn client_write(
        &self,
        command: Command,
        after: Option<LogId>,
    ) -> Result<ClientWriteResult<TypeConfig>, RaftError<TypeConfig>> {
        let Some(after) = after else {
            return self.core.raft.client_write(command).await.decompose();
        };
        let (responder, response) = ProgressResponder::complete_only();
        self.core.raft.write(command).with_leader(after.leader_id).responder(responder).await?;
        response.await.map_err(|_closed| Fatal::Stopped.into())
    }
}

fn import_of(pending: &PendingChange) -> Option<&Push> {
    pending.mutation.change.as_import()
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
    core: &Core,
    peer: &LeaderPeer,
    waiting: &[PendingChange],
    deadline: Instant,
) -> Attempt {
    let timeout = deadline.saturating_duration_since(Instant::now());
    // The leader may have been rolled back since it reported its version, but it can read the log.
    let format = core.machine.newest_format().unwrap_or(BatchFormat::V1);
    let mutations = encode_mutations(format, waiting.iter().map(|w| &w.mutation));
    let traces =
        waiting.iter().enumerate().filter_map(|(at, w)| w.trace.step()?.to_pb(at)).collect();
    let request = v1::ProposeRequest { mutations, traces, timeout_ms: convert::millis(timeout) };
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
