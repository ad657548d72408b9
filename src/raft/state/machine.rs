//! The applied state, shared by the one task that changes it and all who read it.
//!
//! No reader waits for an expensive entry: it is applied outside the lock, and until it is done readers get
//! the state before it.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, Ordering};
use std::time::Instant;

use bytes::Bytes;
use openraft::EntryPayload;
use parking_lot::{Mutex, MutexGuard};

use crate::group::{
    Batch, BatchFormat, Change, Dirty, Gone, GroupStore, HashKey, Import, Mutation, Outcome,
    RequestId, Swept, Terms, View,
};
use crate::instrument::fault_injection::{self, Bug, Place};
use crate::raft::runtime::random::random;
use crate::raft::runtime::{blocking, watch};
use crate::raft::types::{Entry, LogId, Reply, StoredMembership};
use crate::telemetry;
use crate::time::clock::{Clock, UnixNanos};

use super::deletions::Deletions;
use super::digests::Digests;
use super::history::History;
use super::last_applied::LastApplied;
use super::rehash::{QUICK_SERIES_MAX, Rehash};

/// The state machine: the groups, and up to where the log has been applied to them.
pub(in crate::raft) struct Machine {
    state: Mutex<State>,
    /// Held while the store is out of `state`. Taken before `state`.
    store_lent: Mutex<()>,
    rehash: Rehash,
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
    store: Store,
    last_applied: LastApplied,
    digests: Digests,
    deletions: Deletions,
    /// The memberships that were applied to this state.
    history: History,
}

enum Store {
    Here(Box<GroupStore>),
    /// An expensive entry is being applied to it. This is the state before that entry.
    Lent(Box<View>),
}

impl Store {
    fn view(&self) -> View {
        match self {
            Store::Here(store) => store.view(),
            Store::Lent(view) => View::clone(view),
        }
    }

    fn digest(&self) -> u128 {
        match self {
            Store::Here(store) => store.digest(),
            Store::Lent(view) => view.digest(),
        }
    }

    /// For the task that applies, or with `Machine::store_lent` held.
    fn here(&mut self) -> &mut GroupStore {
        let store = if let Store::Here(store) = self { Some(store) } else { None };
        store.expect("the store is not lent")
    }

    fn lend(&mut self) -> Box<GroupStore> {
        let lent = std::mem::replace(self, Store::Lent(Box::new(self.view())));
        let store = if let Store::Here(store) = lent { Some(store) } else { None };
        store.expect("one entry is applied at a time")
    }
}

impl State {
    fn new(store: GroupStore, last_applied: LastApplied) -> State {
        let mut state = State {
            store: Store::Here(Box::new(store)),
            last_applied,
            digests: Digests::default(),
            deletions: Deletions::default(),
            history: History::default(),
        };
        state.note_digest();
        state
    }

    fn note_membership(&mut self) {
        let LastApplied { log_id, membership } = &self.last_applied;
        if let Some((first, last)) = membership.log_id().zip(*log_id) {
            self.history.add(first.index, last.index, membership.membership());
        }
    }

    fn note_digest(&mut self) {
        if let Some(index) = self.last_applied.index() {
            self.digests.note(index, self.store.digest());
        }
    }
}

/// Bytes of a log entry from which on it counts as expensive.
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
            store_lent: Mutex::default(),
            rehash: Rehash::default(),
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
        // Other tasks, such as heartbeats, must not wait with this one.
        self.state.try_lock().unwrap_or_else(|| blocking::in_place(|| self.state.lock()))
    }

    /// Waits for an expensive entry, if one is being applied, and keeps the next one from starting.
    fn hold_store(&self) -> MutexGuard<'_, ()> {
        self.store_lent.lock()
    }

    /// The applied memberships, as far as this process has seen them.
    pub(in crate::raft) fn history(&self) -> History {
        let mut state = self.lock();
        state.note_membership();
        state.history.clone()
    }

    /// Whether an expensive entry is being applied.
    #[cfg(test)]
    pub(in crate::raft) fn is_applying(&self) -> bool {
        matches!(self.lock().store, Store::Lent(_))
    }

    /// Applies one committed entry. An entry that cannot be understood is an error and stops the
    /// replica: skipping it would let replicas drift apart.
    pub(in crate::raft) fn apply(&self, entry: &Entry) -> io::Result<Reply> {
        let (started, index) = (Instant::now(), entry.log_id.index);
        fault_injection::at(Place::ApplyBefore)?;
        let outcomes = if let EntryPayload::Normal(command) = &entry.payload {
            let outcomes = self.apply_batch(entry.log_id, &command.0)?;
            self.metrics.observe_apply(started.elapsed());
            outcomes
        } else {
            let mut state = self.lock();
            if let EntryPayload::Membership(membership) = &entry.payload {
                fault_injection::at(Place::MembershipApply)?;
                state.note_membership();
                state.last_applied.membership =
                    StoredMembership::new(Some(entry.log_id), membership.clone());
            }
            state.last_applied.log_id = Some(entry.log_id);
            state.note_digest();
            Vec::new()
        };
        fault_injection::at(Place::ApplyAfter)?;
        self.applied.send_replace(Some(index));
        Ok(Reply(outcomes))
    }

    fn apply_batch(&self, id: LogId, bytes: &Bytes) -> io::Result<Vec<Outcome>> {
        if bytes.len() >= LARGE {
            return blocking::in_place(|| Ok(self.apply_unlocked(id, &decode(id.index, bytes)?)));
        }
        let batch = decode(id.index, bytes)?;
        let mut state = self.lock();
        if state.store.here().is_expensive(&batch) {
            drop(state);
            return Ok(blocking::in_place(|| self.apply_unlocked(id, &batch)));
        }
        let outcomes = state.store.here().apply(id.index, &batch);
        self.publish(&mut state, id, &batch);
        Ok(outcomes)
    }

    fn apply_unlocked(&self, id: LogId, batch: &Batch) -> Vec<Outcome> {
        let _lent = self.hold_store();
        let mut store = self.lock().store.lend();
        let before = store.view();
        if let Some(rekeyed) = self.rehash.finish(&before, &batch.terms) {
            store.adopt(rekeyed);
        }
        let outcomes = store.apply(id.index, batch);
        let mut state = self.lock();
        state.store = Store::Here(store);
        self.publish(&mut state, id, batch);
        // It may be the last reference to everything that the entry has removed.
        blocking::drop_in_background(before);
        outcomes
    }

    /// Brings everything beside the store up to an entry that has just been applied to it.
    fn publish(&self, state: &mut State, id: LogId, batch: &Batch) {
        let store = state.store.here();
        if self.newest_format() < Some(batch.terms.format) || batch.terms.hash_key.is_some() {
            self.note_format(&store.view());
        }
        self.next_deadline.store(next_deadline(store), Ordering::Relaxed);
        let Swept { expired, selected } = store.take_swept();
        for key in expired {
            self.metrics.observe_expired(key.job());
        }
        for (id, gone) in selected {
            state.deletions.note(id, gone);
        }
        for mutation in &batch.mutations {
            if let Change::AnnounceHashKey(key) = mutation.change {
                self.rehash.announce(key);
            }
        }
        state.last_applied.log_id = Some(id);
        state.note_digest();
    }

    /// See [`GroupStore::import_in_older_format`].
    pub(in crate::raft) fn import_in_older_format(
        &self,
        terms: Terms,
        id: RequestId,
        import: &Import,
    ) -> Result<(Terms, Vec<Mutation>), Outcome> {
        let _lent = self.hold_store();
        self.lock().store.here().import_in_older_format(terms, id, import)
    }

    pub(in crate::raft) fn rehash(&self) -> &Rehash {
        &self.rehash
    }

    /// The hash key that an entry of this format is to bring: any while the state is small, else the
    /// announced one once this replica has prepared for it.
    pub(in crate::raft) fn next_hash_key(&self, format: BatchFormat) -> Option<HashKey> {
        if format < BatchFormat::V2 || self.has_hash_key() {
            return None;
        }
        self.rehash.ready().or_else(|| self.is_small().then(random))
    }

    /// Whether the state can be rehashed without holding up pushes.
    pub(in crate::raft) fn is_small(&self) -> bool {
        self.view().series_count() <= QUICK_SERIES_MAX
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
        let _lent = self.hold_store();
        let mut state = self.lock();
        Changes { last_applied: state.last_applied.clone(), dirty: state.store.here().take_dirty() }
    }

    /// Everything, for a state database that starts anew; later changes count from here.
    pub(super) fn restart_changes(&self) -> (View, LastApplied) {
        let Changes { last_applied, dirty } = self.take_changes();
        (dirty.into_view(), last_applied)
    }

    /// Replaces the whole state by one that was received.
    pub(in crate::raft) fn replace(&self, store: GroupStore, last_applied: LastApplied) {
        let index = last_applied.index();
        self.note_format(&store.view());
        self.next_deadline.store(next_deadline(&store), Ordering::Relaxed);
        let replaced = std::mem::replace(&mut *self.lock(), State::new(store, last_applied));
        blocking::drop_in_background(replaced);
        self.applied.send_replace(index);
    }
}

fn next_deadline(store: &GroupStore) -> i64 {
    store.next_deadline().map_or(i64::MAX, |at| at.0)
}

pub(in crate::raft) fn decode(index: u64, bytes: &Bytes) -> io::Result<Batch> {
    let batch = Batch::decode(bytes.clone()).map_err(|err| {
        let message = format!("cannot apply log entry {index}: {err}");
        io::Error::new(io::ErrorKind::InvalidData, message)
    })?;
    Ok(stamped(batch))
}

/// Has the time of its proposal; with the mistake, that of this replica.
fn stamped(batch: Batch) -> Batch {
    if fault_injection::bug(Bug::ApplyLocalTime) {
        let terms = Terms { at: Clock::System.now(), ..batch.terms };
        return Batch { terms, ..batch };
    }
    batch
}
