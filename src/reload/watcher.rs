//! Decides when changed files are reloaded. Time is measured in polls, not by a clock.

use std::time::Duration;

use super::sources::{Cause, Sources};
use crate::limits::{RELOAD_DOUBT, RELOAD_INTERVAL};

/// Loads a value. On a reload it also gets the active value, to fall back on its parts.
type Load<T> = Box<dyn Fn(&mut Sources, Option<&T>) -> Result<T, Cause> + Send + Sync>;

/// Polls the files of one configuration value. It compares contents, so rewriting a file with the
/// same bytes neither causes nor delays a reload.
pub(super) struct FileWatcher<T> {
    load: Load<T>,
    /// The files from which the active value was loaded.
    active: Sources,
    /// A newer version that has not been read twice yet, and how long changes have been pending.
    pending: Option<(Sources, Duration)>,
    /// The error of the last poll.
    last_error: Option<String>,
    /// The error that was reported since the active value was loaded.
    reported_error: Option<String>,
}

impl<T> FileWatcher<T> {
    /// Loads the initial value.
    pub(super) fn open<E: Into<Cause>>(
        load: impl Fn(&mut Sources, Option<&T>) -> Result<T, E> + Send + Sync + 'static,
    ) -> Result<(Self, T), E> {
        let mut active = Sources::default();
        let first = load(&mut active, None)?;
        let load: Load<T> = Box::new(move |sources, active| load(sources, active).map_err(E::into));
        let watcher =
            FileWatcher { load, active, pending: None, last_error: None, reported_error: None };
        Ok((watcher, first))
    }

    pub(super) fn active(&self) -> &Sources {
        &self.active
    }

    /// Checks the files and reloads them if due. Call it once per [`RELOAD_INTERVAL`].
    /// The same result is not reported twice in a row.
    pub(super) fn poll(&mut self, current: &T) -> Option<Result<T, String>> {
        let last_error = self.last_error.take();
        // Retry after an error, which may pass by itself (a certificate that is not valid yet).
        let is_healthy = self.reported_error.is_none() && self.active.errors().is_empty();
        if is_healthy && !self.active.has_changed() {
            self.pending = None;
            return None;
        }
        let mut sources = self.active.for_reload();
        match (self.load)(&mut sources, Some(current)).map_err(|error| error.to_string()) {
            Ok(value) => self.activate_if_due(sources).then_some(Ok(value)),
            Err(error) => {
                // A single failure may be a write in progress.
                self.last_error = Some(error.clone());
                if self.last_error != last_error || self.last_error == self.reported_error {
                    return None;
                }
                self.reported_error = last_error;
                Some(Err(error))
            }
        }
    }

    /// Activates `sources` if they were read twice, or have kept changing for [`RELOAD_DOUBT`].
    fn activate_if_due(&mut self, sources: Sources) -> bool {
        let pending = self.pending.take();
        if self.reported_error.is_none() && sources.is_same_version(&self.active) {
            return false;
        }
        let is_stable = pending.as_ref().is_some_and(|(last, _)| sources.is_same_version(last));
        let waited = pending.map_or(Duration::ZERO, |(_, waited)| waited + RELOAD_INTERVAL);
        if !is_stable && waited < RELOAD_DOUBT {
            self.pending = Some((sources, waited));
            return false;
        }
        (self.active, self.reported_error) = (sources, None);
        true
    }
}
