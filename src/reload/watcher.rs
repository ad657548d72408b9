//! Decides when changed files are reloaded. Time is measured in polls, not by a clock.

use std::time::Duration;

use super::ReloadDecision::{self, Accept, Defer, Reject, WeakensAccess};
use super::sources::{Sources, Stamps};
use crate::limits::{RELOAD_DOUBT, RELOAD_INTERVAL};

type Load<T> = Box<dyn Fn(&mut Sources) -> Result<T, String> + Send + Sync>;

/// A new result of polling. The same failure or deferral is not reported twice in a row.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Event<T> {
    Reloaded(T),
    Deferred(&'static str),
    Failed(String),
}

/// Polls the files of one configuration value, and reloads it once they stop changing.
pub(super) struct FileWatcher<T> {
    load: Load<T>,
    check: fn(&T, &T) -> ReloadDecision,
    /// The files from which the active value was loaded.
    active: Sources,
    /// The metadata, as of the last poll, of the files that the last load attempt read.
    stamps: Stamps,
    /// How long the changed files have been stable; `None` if no change is pending.
    pending: Option<Duration>,
    /// The last error or deferral reason reported for the pending change.
    reported: Option<String>,
}

impl<T> FileWatcher<T> {
    /// Loads the initial value. `check` is later called with the active and the new value.
    pub(super) fn open(
        load: Load<T>,
        check: fn(&T, &T) -> ReloadDecision,
    ) -> Result<(Self, T), String> {
        let mut active = Sources::default();
        let first = load(&mut active)?;
        let stamps = active.stamps();
        Ok((FileWatcher { load, check, active, stamps, pending: None, reported: None }, first))
    }

    /// Checks the files and reloads them if due. Call it once per [`RELOAD_INTERVAL`].
    pub(super) fn poll(&mut self, current: &T) -> Option<Event<T>> {
        if self.has_changed(self.stamps.refreshed()) {
            return None;
        }
        let stable_for = self.pending? + RELOAD_INTERVAL;
        self.pending = Some(stable_for);
        // Retry even after a failure, which may have been transient (no free file descriptor).
        let mut sources = Sources::for_reload();
        let loaded = (self.load)(&mut sources);
        if self.has_changed(sources.stamps()) || self.has_changed(self.stamps.refreshed()) {
            return None;
        }
        let loaded =
            loaded.and_then(|value| sources.check_none_emptied(&self.active).map(|()| value));
        let value = match loaded {
            Ok(value) => value,
            Err(error) => return self.is_new_report(&error).then_some(Event::Failed(error)),
        };
        let decision = match (self.check)(current, &value) {
            Accept if sources.is_truncated(&self.active) => Defer("a file looks truncated"),
            WeakensAccess(_) if sources.is_truncated(&self.active) => Reject(
                "a file looks truncated and would weaken access control; if the change is \
                 intended, add a comment to the file",
            ),
            decision => decision,
        };
        match decision {
            Reject(why) => self.is_new_report(why).then(|| Event::Failed(why.to_owned())),
            Defer(why) | WeakensAccess(why) if stable_for < RELOAD_DOUBT => {
                self.is_new_report(why).then_some(Event::Deferred(why))
            }
            Accept | Defer(_) | WeakensAccess(_) => {
                (self.active, self.pending) = (sources, None);
                Some(Event::Reloaded(value))
            }
        }
    }

    /// Whether the files changed since the last poll. If so, restarts the wait for stability.
    fn has_changed(&mut self, now: Stamps) -> bool {
        let has_changed = now != self.stamps;
        if has_changed {
            (self.stamps, self.pending, self.reported) = (now, Some(Duration::ZERO), None);
        }
        has_changed
    }

    /// Remembers `text` as reported, and returns whether it differs from the previous report.
    fn is_new_report(&mut self, text: &str) -> bool {
        self.reported.replace(text.to_owned()).is_none_or(|reported| reported != text)
    }
}
