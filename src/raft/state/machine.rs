//! The applied state, shared by the one task that changes it and all who read it.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use bytes::Bytes;
use openraft::EntryPayload;

use crate::clock::{Clock, UnixNanos};
use crate::group::{
    Batch, BatchFormat, Dirty, Gone, GroupStore, Outcome, RequestId, Swept, Terms, View,
};
use crate::raft::runtime::{blocking, watch};
use crate::raft::types::{Entry, Reply, StoredMembership};
use crate::telemetry;
use crate::trials::{self, Bug, Place};

use super::deletions::Deletions;
use super::digests::Digests;
use super::last_applied::LastApplied;

/// The state machine: the groups, and up to where the log has been applied to them.
pub(in crate::raft) struct Machine {
    state: Mutex<State>,
    /// Tells whoever waits how far the state is.
    applied: watch::Sender<Option<u64>>,
    /// The number of the newest format in the state, or 0; and whether its hashes have a key of their own.
    /// For who must not wait while an entry is applied.
    newest_format: AtomicU32,
    has_hash_key: AtomicBool,
    next_deadline: AtomicI64,
    metrics: telemetry::Metrics,
}

struct State {
    store: GroupStore,
    last_applied: LastApplied,
    digests: Digests,
    deletions: Deletions,
}

impl State {
    fn new(store: GroupStore, last_applied: LastApplied) -> State {
        let mut state = State {
            store,
            last_applied,
            digests: Digests::default(),
            deletions: Deletions::default(),
        };
        state.note_digest();
        state
    }

    fn note_digest(&mut self) {
        if let Some(index) = self.last_applied.index() {
            self.digests.note(index, self.store.digest());
        }
    }
}

/// Bytes of a log entry from which on other tasks do not wait while it is applied.
const LARGE: usize = 256 << 10;

/// What has changed since the last time, up to one log entry.
pub(super) struct Changes {
    pub(super) last_applied: LastApplied,
    pub(super) dirty: Dirty,
}

impl Machine {
    pub(in crate::raft) fn new(
        store: GroupStore,
        last_applied: LastApplied,
        metrics: telemetry::Metrics,
    ) -> Self {
        let (applied, _) = watch::channel(last_applied.index());
        let view = store.view();
        let machine = Machine {
            next_deadline: AtomicI64::new(next_deadline(&store)),
            state: Mutex::new(State::new(store, last_applied)),
            applied,
            newest_format: AtomicU32::new(0),
            has_hash_key: AtomicBool::new(false),
            metrics,
        };
        machine.note_format(&view);
        machine
    }

    fn note_format(&self, view: &View) {
        let format = view.newest_format().map_or(0, BatchFormat::number);
        self.newest_format.store(format, Ordering::Relaxed);
        self.has_hash_key.store(view.has_hash_key(), Ordering::Relaxed);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic while applying aborts the process, so there is no poisoned state to distrust.
        let lock = || self.state.lock().unwrap_or_else(PoisonError::into_inner);
        // Applying a large push takes its time, and heartbeats must not wait for it.
        self.state.try_lock().unwrap_or_else(|_| blocking::in_place(lock))
    }

    /// Applies one committed entry. An entry that cannot be understood is an error and stops the
    /// replica: skipping it would let replicas drift apart.
    pub(in crate::raft) fn apply(&self, entry: &Entry) -> io::Result<Reply> {
        match &entry.payload {
            EntryPayload::Normal(command) if command.0.len() >= LARGE => {
                blocking::in_place(|| self.apply_now(entry))
            }
            _ => self.apply_now(entry),
        }
    }

    fn apply_now(&self, entry: &Entry) -> io::Result<Reply> {
        let started = Instant::now();
        trials::at(Place::ApplyBefore)?;
        let batch = match &entry.payload {
            EntryPayload::Normal(command) => Some(decode(entry.log_id.index, &command.0)?),
            EntryPayload::Blank | EntryPayload::Membership(_) => None,
        };
        // Before the lock, since it takes long where much is stored, and nobody else changes the state.
        let keyed = batch.as_ref().filter(|batch| batch.terms.hash_key.is_some());
        let rekeyed = keyed
            .filter(|_| !self.has_hash_key())
            .and_then(|batch| blocking::in_place(|| self.view().rekeyed(&batch.terms)));
        let mut state = self.lock();
        if let Some(rekeyed) = rekeyed {
            state.store.adopt(rekeyed);
        }
        state.last_applied.log_id = Some(entry.log_id);
        if let EntryPayload::Membership(membership) = &entry.payload {
            trials::at(Place::MembershipApply)?;
            state.last_applied.membership =
                StoredMembership::new(Some(entry.log_id), membership.clone());
        }
        let index = entry.log_id.index;
        let outcomes = batch.map(|batch| {
            let sweeps = batch.mutations.iter().any(|mutation| mutation.change.sweeps());
            let mut apply = || self.apply_batch(&mut state, index, &batch);
            if sweeps { blocking::in_place(apply) } else { apply() }
        });
        state.note_digest();
        drop(state);
        trials::at(Place::ApplyAfter)?;
        self.applied.send_replace(Some(index));
        let Some(outcomes) = outcomes else { return Ok(Reply::default()) };
        self.metrics.observe_apply(started.elapsed());
        Ok(Reply(outcomes))
    }

    fn apply_batch(&self, state: &mut State, index: u64, batch: &Batch) -> Vec<Outcome> {
        let outcomes = state.store.apply(index, batch);
        if self.newest_format() < Some(batch.terms.format) || batch.terms.hash_key.is_some() {
            self.note_format(&state.store.view());
        }
        self.next_deadline.store(next_deadline(&state.store), Ordering::Relaxed);
        let Swept { expired, selected } = state.store.take_swept();
        for key in expired {
            self.metrics.observe_expired(key.job());
        }
        for (id, gone) in selected {
            state.deletions.note(id, gone);
        }
        outcomes
    }

    /// The earliest deadline of a group.
    pub(in crate::raft) fn next_deadline(&self) -> Option<UnixNanos> {
        Some(self.next_deadline.load(Ordering::Relaxed)).filter(|at| *at < i64::MAX).map(UnixNanos)
    }

    /// What a deletion by selector took away, if it was applied here lately.
    pub(in crate::raft) fn deleted(&self, id: RequestId) -> Option<Gone> {
        self.lock().deletions.of(id)
    }

    /// The newest format of a log entry in the state; `None`: there is none.
    pub(in crate::raft) fn newest_format(&self) -> Option<BatchFormat> {
        BatchFormat::of_number(self.newest_format.load(Ordering::Relaxed))
    }

    /// Whether the state's hashes have a key that clients do not know.
    pub(in crate::raft) fn has_hash_key(&self) -> bool {
        self.has_hash_key.load(Ordering::Relaxed)
    }

    /// Follows how far the state is.
    pub(in crate::raft) fn applied(&self) -> watch::Receiver<Option<u64>> {
        self.applied.subscribe()
    }

    pub(in crate::raft) fn last_applied(&self) -> LastApplied {
        self.lock().last_applied.clone()
    }

    /// An index that all replicas have passed or will, and the digest as of there; `None` until the
    /// first since the start.
    pub(in crate::raft) fn checkpoint(&self) -> Option<(u64, u128)> {
        self.lock().digests.checkpoint()
    }

    /// Up to where the log is applied, and the digest as of there, as they are told to peers.
    pub(in crate::raft) fn digest(&self) -> (u64, Bytes) {
        let state = self.lock();
        let digest = Bytes::copy_from_slice(&state.store.digest().to_be_bytes());
        (state.last_applied.index().unwrap_or(0), digest)
    }

    /// Whether the state here had a peer's digest at its index; `None`: that is not known.
    pub(in crate::raft) fn agrees(&self, index: u64, digest: &[u8]) -> Option<bool> {
        // Who has applied nothing says 0, too.
        let here = self.lock().digests.at(index).filter(|_| index > 0)?;
        Some(here == u128::from_be_bytes(digest.try_into().ok()?))
    }

    /// An immutable picture of the state; taking it holds up applying for an instant only.
    pub(in crate::raft) fn view(&self) -> View {
        self.lock().store.view()
    }

    /// The picture, and up to where the log is applied in it.
    pub(in crate::raft) fn view_at(&self) -> (View, LastApplied) {
        let state = self.lock();
        (state.store.view(), state.last_applied.clone())
    }

    /// What the state database does not have yet. It is encoded later, while applying goes on.
    pub(super) fn take_changes(&self) -> Changes {
        let mut state = self.lock();
        Changes { last_applied: state.last_applied.clone(), dirty: state.store.take_dirty() }
    }

    /// Everything, for a state database that starts anew; later changes count from here.
    pub(super) fn restart_changes(&self) -> (View, LastApplied) {
        let mut state = self.lock();
        drop(state.store.take_dirty());
        (state.store.view(), state.last_applied.clone())
    }

    /// Replaces the whole state by one that was received.
    pub(in crate::raft) fn replace(&self, store: GroupStore, last_applied: LastApplied) {
        let index = last_applied.index();
        self.note_format(&store.view());
        self.next_deadline.store(next_deadline(&store), Ordering::Relaxed);
        *self.lock() = State::new(store, last_applied);
        self.applied.send_replace(index);
    }
}

fn next_deadline(store: &GroupStore) -> i64 {
    store.next_deadline().map_or(i64::MAX, |at| at.0)
}

fn decode(index: u64, bytes: &Bytes) -> io::Result<Batch> {
    let batch = Batch::decode(bytes.clone()).map_err(|err| {
        let message = format!("cannot apply log entry {index}: {err}");
        io::Error::new(io::ErrorKind::InvalidData, message)
    })?;
    Ok(stamped(batch))
}

/// Has the time of its proposal; with the mistake, that of this replica.
fn stamped(batch: Batch) -> Batch {
    if trials::bug(Bug::ApplyLocalTime) {
        let terms = Terms { at: Clock::System.now(), ..batch.terms };
        return Batch { terms, ..batch };
    }
    batch
}
