//! The high-water mark: a copy of the Raft log's newest durable [`HardState`], in a separate file.
//!
//! A log cannot detect the loss of its own tail, because a shorter log looks like an older one. So
//! the mark is written after each fsync of the log, before the write is acknowledged. A log that is
//! behind its mark at startup has lost acknowledged writes.
//!
//! A background thread syncs the mark at most once per interval, so a push waits for one fsync, not
//! two. The mark never exceeds what is durable. It is exact after a process crash, and lags by at most
//! the interval (plus the sync) after a power loss. If the disk also loses *synced* batches in that
//! power loss, those of the last interval can go unnoticed.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use super::error::{Action, Error, Subject, is_disk_full};
use super::hard_state::HardState;
use super::join::JoinOnDrop;
use super::slots::SlotFile;

/// The high-water mark of an open log, with the thread that syncs it. Dropping it syncs the mark.
pub(super) struct HighWater {
    shared: Arc<Shared>,
    _thread: JoinOnDrop,
}

struct Shared {
    slots: SlotFile,
    pending: Mutex<Pending>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Pending {
    dirty: bool,
    closing: bool,
    /// A failed sync is never retried: the unwritten data may be lost.
    failed: Option<(io::ErrorKind, String)>,
}

/// The mark as read at startup.
#[derive(Debug)]
pub(super) struct Mark {
    pub(super) state: HardState,
    /// Whether the file's other slot is corrupt, so that `state` may not be the newest.
    pub(super) slot_corrupt: bool,
}

/// Durably creates the mark of an empty log.
pub(super) fn create(path: &Path) -> Result<(), Error> {
    SlotFile::create(path, Subject::HighWater, &HardState::default().encode())
}

impl HighWater {
    /// Reads the mark and starts the sync thread. Without an interval, the caller must sync manually.
    pub(super) fn open(
        path: &Path,
        interval: Option<Duration>,
    ) -> Result<(HighWater, Mark), Error> {
        let (slots, latest) = SlotFile::open(path, Subject::HighWater)?;
        let state = HardState::decode(&latest.record)
            .filter(|state| state.sequence == latest.sequence)
            .ok_or_else(|| Error::corrupt(Subject::HighWater, path, "its fields are invalid"))?;
        let mark = Mark { state, slot_corrupt: latest.other_slot_corrupt };
        let shared = Arc::new(Shared { slots, pending: Mutex::default(), changed: Condvar::new() });
        let thread = interval.map(|interval| {
            let shared = shared.clone();
            std::thread::Builder::new()
                .name("high-water".into())
                .spawn(move || shared.sync_loop(interval))
        });
        let thread =
            thread.transpose().map_err(Error::wrap(Subject::HighWater, Action::Open, path))?;
        Ok((HighWater { shared, _thread: JoinOnDrop(thread) }, mark))
    }

    /// Records that `state` is durable in the log. Fails if an earlier sync of the mark failed.
    pub(super) fn record(&self, state: &HardState) -> io::Result<()> {
        self.shared.slots.write(state.sequence, &state.encode())?;
        let mut pending = self.shared.pending.lock();
        if let Some((kind, text)) = &pending.failed {
            return Err(io::Error::new(*kind, text.clone()));
        }
        if !pending.dirty {
            pending.dirty = true;
            self.shared.changed.notify_all();
        }
        Ok(())
    }

    /// Writes and syncs the file without changing it, which needs no free space on most file systems.
    pub(super) fn probe(&self) -> io::Result<()> {
        let slots = &self.shared.slots;
        match slots.touch() {
            Err(e) if is_disk_full(&e) => Ok(()),
            touched => touched.and_then(|()| slots.sync()),
        }
        .map_err(|e| io::Error::new(e.kind(), slots.error(Action::Sync, &e).to_string()))
    }

    /// Syncs the mark if it has changed. For tests that run without the sync thread.
    #[cfg(test)]
    pub(super) fn sync_manually(&self) {
        let mut pending = self.shared.pending.lock();
        if std::mem::take(&mut pending.dirty) {
            self.shared.slots.sync().unwrap();
        }
    }
}

impl Drop for HighWater {
    fn drop(&mut self) {
        self.shared.pending.lock().closing = true;
        self.shared.changed.notify_all();
    }
}

impl Shared {
    fn sync_loop(&self, interval: Duration) {
        let mut pending = self.pending.lock();
        loop {
            while !pending.dirty && !pending.closing {
                self.changed.wait(&mut pending);
            }
            if !pending.dirty {
                return;
            }
            // Wait first, to coalesce the batches of one interval into one sync.
            self.changed.wait_while_for(&mut pending, |p| !p.closing, interval);
            pending.dirty = false;
            drop(pending);
            let synced = self.slots.sync();
            pending = self.pending.lock();
            if let Err(e) = synced {
                let text = self.slots.error(Action::Sync, &e).to_string();
                pending.failed = Some((e.kind(), text));
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reopening_returns_the_last_recorded_state() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("high-water");
        create(&path).unwrap();
        for round in 0..3_u64 {
            let (high_water, mark) = HighWater::open(&path, Some(Duration::from_hours(1))).unwrap();
            assert_eq!((mark.state.sequence, mark.slot_corrupt), (round * 10, false));
            for sequence in round * 10 + 1..=round * 10 + 10 {
                let state = HardState { sequence, next: sequence * 2, ..HardState::default() };
                high_water.record(&state).unwrap();
            }
        }
    }
}
