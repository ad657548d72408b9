//! Opens a log: verifies every entry and compares the log with its high-water mark.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use super::super::error::{Action, Error, Subject};
use super::super::hard_state::HardState;
use super::super::high_water::{HighWater, Mark};
use super::engine::{Batch, LogEngine};
use super::reader::Reader;
use super::reclaimer::Reclaimer;
use super::state::{LogState, RequiredReset};
use super::writer::{ExpectedBatch, Writer};
use super::{LostTail, Options, RaftLog, Recovered, Shared};

/// Maximum delay before the high-water mark is synced.
const MARK_INTERVAL: Duration = Duration::from_millis(100);

impl RaftLog {
    /// Opens the log in `dir` and its high-water mark, which must both exist. Blocks while it reads
    /// every entry.
    ///
    /// An error means that the log is unusable. Corruption that the caller may be able to repair is
    /// reported in [`Recovered`], and the log rejects changes until [`RaftLog::reset_to`].
    pub(crate) fn open(
        dir: &Path,
        high_water: &Path,
        options: Options,
    ) -> Result<(RaftLog, Recovered), Error> {
        #[cfg(test)]
        let (on_wake, on_open) = options.manual_writer.map(|h| (h.on_wake, h.on_open)).unzip();
        #[cfg(test)]
        let interval = on_wake.is_none().then_some(MARK_INTERVAL);
        #[cfg(not(test))]
        let interval = Some(MARK_INTERVAL);
        let (high_water, Mark { state: mark, slot_corrupt }) =
            HighWater::open(high_water, interval)?;
        let io = Error::wrap(Subject::RaftLog, Action::Open, dir);
        if !fs::exists(dir).map_err(io)? {
            return Err(Error::corrupt(Subject::RaftLog, dir, "the directory is missing"));
        }
        let engine = Arc::new(LogEngine::open(dir, options.file_bytes)?);
        let state = engine.hard_state()?.unwrap_or_default();
        let reader = Reader::start(engine.clone())?;
        let recovered = Recovered {
            corruption: reader.verify(state.first..state.next)?,
            lost_tail: lost_tail(dir, &state, &mark)?,
            mark_slot_corrupt: slot_corrupt,
        };
        let mut live = LogState::new(&state);
        live.required_reset = required_reset(&recovered);
        if recovered.lost_tail.is_some() {
            // The mark is newer than the log, so it holds the vote that peers have seen.
            live.vote.clone_from(&mark.vote);
        }
        let shared = Arc::new(Shared {
            live: Mutex::new(live),
            work: Condvar::new(),
            not_full: Condvar::new(),
            #[cfg(test)]
            on_wake,
        });
        let mut writer = Writer {
            shared: shared.clone(),
            engine,
            high_water,
            reclaimer: None,
            commit_hint: state.committed.clone(),
            state,
            sequence_min: mark.sequence,
            tail_bytes_max: options.tail_bytes_max,
            on_sync: options.on_sync,
            batch: Batch::default(),
            expected: ExpectedBatch { operations: 0, until: Instant::now() },
        };
        if recovered.corruption.is_none() && recovered.lost_tail.is_none() {
            writer.first_sync(dir)?;
        }
        let reader = Mutex::new(Some(Arc::new(reader)));
        #[cfg(test)]
        if let Some(on_open) = on_open {
            on_open(super::manual::ManualWriter::new(writer));
            let dir = dir.to_path_buf();
            return Ok((RaftLog { shared, reader, writer: Mutex::default(), dir }, recovered));
        }
        let reclaimer = Reclaimer::start(&writer.engine, &shared).map_err(io)?;
        if recovered.corruption.is_none() && recovered.lost_tail.is_none() {
            // Delete purged files that a killed process left behind.
            reclaimer.trigger();
        }
        writer.engine.files.space.set(true);
        writer.reclaimer = Some(reclaimer);
        let thread =
            std::thread::Builder::new().name("raft-log".into()).spawn(move || writer.run());
        let writer = Mutex::new(Some(thread.map_err(io)?));
        Ok((RaftLog { shared, reader, writer, dir: dir.to_path_buf() }, recovered))
    }
}

impl Writer {
    /// Makes the log durable before peers are notified of its content: after a kill, recent writes may
    /// be only in the page cache. The engine syncs only on a write, so this writes one more batch.
    fn first_sync(&mut self, dir: &Path) -> Result<(), Error> {
        let failed = Error::wrap(Subject::RaftLog, Action::Sync, dir);
        self.state.sequence += 1;
        // Purge again: purged entries may have reappeared from rewrite files and would pin them.
        self.batch.purge(self.state.first).map_err(failed)?;
        self.batch.put_hard_state(&self.state).map_err(failed)?;
        self.engine.write(&mut self.batch, true).map_err(|failure| failed(failure.cause))?;
        self.high_water.record(&self.state).map_err(failed)
    }
}

/// Returns what was lost if the log is behind its mark. A log ahead of it is normal after a power loss.
fn lost_tail(dir: &Path, state: &HardState, mark: &HardState) -> Result<Option<LostTail>, Error> {
    if state.sequence == mark.sequence && state != mark {
        let detail = "its newest batch does not match the high-water mark";
        return Err(Error::corrupt(Subject::RaftLog, dir, detail));
    }
    let behind = mark.sequence.saturating_sub(state.sequence);
    let lost = LostTail { mark_next: mark.next, next: state.next, batches: behind };
    Ok((behind > 0).then_some(lost))
}

/// Returns the reset that the log needs before it accepts changes, if any.
fn required_reset(recovered: &Recovered) -> Option<RequiredReset> {
    let corrupt_end =
        recovered.corruption.as_ref().map_or(0, |corrupt| corrupt.last.saturating_add(1));
    let mark_end = recovered.lost_tail.as_ref().map_or(0, |lost| lost.mark_next);
    let reason = match (&recovered.corruption, &recovered.lost_tail) {
        (Some(corrupt), _) => {
            format!("entry {} of the raft log is corrupt: {}", corrupt.first, corrupt.detail)
        }
        (None, Some(lost)) => format!("the raft log lost its newest {} batches", lost.batches),
        (None, None) => return None,
    };
    let drop_rest = recovered.lost_tail.is_some();
    Some(RequiredReset { reason, first_min: corrupt_end.max(mark_end), drop_rest })
}
