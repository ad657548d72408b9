//! Rehashes a large state in the background, so that the entry with the new hash key applies quickly.
//!
//! This only saves time. A replica that has prepared nothing, as after a restart, does all the work when it
//! applies that entry, and reaches the same state.

use parking_lot::Mutex;

use crate::group::{BatchHeader, HashKey, Rekeyed, View};
use crate::runtime::blocking;

/// Series that are rehashed in a fraction of a second.
pub(super) const QUICK_SERIES_MAX: u64 = 50_000;
/// After this many catch-up rounds, the entry does the remaining work, however much that is.
const ROUNDS_MAX: u32 = 10;

/// The announced hash key, and a copy of the state rehashed with it.
#[derive(Default)]
pub(crate) struct Rehash {
    progress: Mutex<Progress>,
    /// Locked while it is being computed.
    prepared: Mutex<Option<Rekeyed>>,
}

#[derive(Default)]
struct Progress {
    key: Option<HashKey>,
    rounds: u32,
    is_ready: bool,
}

impl Rehash {
    /// Records the key of an `AnnounceHashKey` entry. A new key restarts the preparation.
    pub(super) fn announce(&self, key: HashKey) {
        let mut progress = self.progress.lock();
        if progress.key != Some(key) {
            *progress = Progress { key: Some(key), ..Progress::default() };
        }
    }

    /// The key that was announced last in the log.
    pub(crate) fn announced(&self) -> Option<HashKey> {
        self.progress.lock().key
    }

    /// The announced key, once little rehashing remains.
    pub(super) fn ready(&self) -> Option<HashKey> {
        let progress = self.progress.lock();
        progress.key.filter(|_| progress.is_ready)
    }

    /// Does one round: rehashes everything, or what has changed since the last round. Returns
    /// [`Rehash::ready`].
    pub(crate) fn prepare(&self, view: impl FnOnce() -> View) -> Option<HashKey> {
        let mut prepared = self.prepared.lock();
        let key = self.announced()?;
        let view = Some(view()).filter(|it| !it.has_hash_key())?;
        let series = if let Some(so_far) = prepared.as_mut().filter(|it| it.key() == Some(key)) {
            so_far.catch_up(view)
        } else {
            *prepared = None;
            *prepared = Some(view.rehash(key));
            view.series_count()
        };
        let mut progress = self.progress.lock();
        if progress.key == Some(key) {
            progress.rounds += 1;
            progress.is_ready = series <= QUICK_SERIES_MAX || progress.rounds > ROUNDS_MAX;
        }
        drop(progress);
        self.ready()
    }

    /// Completes the rehash, if this batch header sets the state's first hash key.
    pub(super) fn finish(&self, view: &View, header: &BatchHeader) -> Option<Rekeyed> {
        let key = header.hash_key.filter(|_| !view.has_hash_key())?;
        let prepared = self.prepared.lock().take().filter(|it| it.key() == Some(key));
        let Some(mut prepared) = prepared else { return view.rekeyed(header) };
        prepared.catch_up(view.clone());
        Some(prepared)
    }

    /// Frees an unused rehashed state, for example after a snapshot supplied the key.
    pub(crate) fn discard(&self) {
        blocking::drop_in_background(self.prepared.lock().take());
    }
}
