//! Configuration that is loaded from files and reloaded when they change.
//!
//! Readers get the last good value and never block on the disk. Files are reloaded only after they
//! stop changing, and after a longer wait if they look partially written.
//!
//! Errors and logs must never include file contents, which may be secret.

mod sources;
#[cfg(test)]
mod tests;
mod watcher;
mod yaml;

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
pub(crate) use sources::{Sources, decode_text, with_path};
use watcher::{Event, FileWatcher};

use crate::limits::{RELOAD_DOUBT, RELOAD_INTERVAL};
use crate::telemetry::Metrics;

/// Whether a newly loaded, valid value may replace the active one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReloadDecision {
    Accept,
    /// Accept only if the files stay unchanged for [`RELOAD_DOUBT`]: they may be partially written.
    Defer(&'static str),
    /// The value weakens access control: reject it if a file looks truncated, otherwise defer it.
    WeakensAccess(&'static str),
    /// Keep the active value.
    Reject(&'static str),
}

/// A value that is loaded from files and reloaded when they change. Clones share it.
pub(crate) struct Reloaded<T>(Arc<Shared<T>>);

struct Shared<T> {
    name: &'static str,
    current: RwLock<Arc<T>>,
    /// `None` once the reload thread has taken it.
    watcher: Mutex<Option<FileWatcher<T>>>,
}

impl<T> Clone for Reloaded<T> {
    fn clone(&self) -> Self {
        Reloaded(Arc::clone(&self.0))
    }
}

impl<T> std::fmt::Debug for Reloaded<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Reloaded").field(&self.0.name).finish()
    }
}

impl<T: Send + Sync + 'static> Reloaded<T> {
    /// Loads the initial value. `name` is the `config` label in logs and metrics.
    pub(crate) fn open(
        name: &'static str,
        load: impl Fn(&mut Sources) -> Result<T, String> + Send + Sync + 'static,
    ) -> Result<Reloaded<T>, String> {
        Reloaded::open_with_check(name, load, |_, _| ReloadDecision::Accept)
    }

    /// Loads the initial value. Each reload must pass `check(active, new)`.
    pub(crate) fn open_with_check(
        name: &'static str,
        load: impl Fn(&mut Sources) -> Result<T, String> + Send + Sync + 'static,
        check: fn(&T, &T) -> ReloadDecision,
    ) -> Result<Reloaded<T>, String> {
        let (watcher, first) = FileWatcher::open(Box::new(load), check)?;
        let (current, watcher) = (RwLock::new(Arc::new(first)), Mutex::new(Some(watcher)));
        Ok(Reloaded(Arc::new(Shared { name, current, watcher })))
    }

    /// The last good value.
    pub(crate) fn current(&self) -> Arc<T> {
        Arc::clone(&self.0.current.read())
    }

    /// Starts a thread that reloads the files until all clones are dropped. Later calls do nothing.
    pub(crate) fn watch(&self, metrics: &Metrics) {
        self.watch_with(metrics, |_, _| {});
    }

    /// Like [`Self::watch`], and calls `on_load` with the active value now and after each reload.
    pub(crate) fn watch_with(
        &self,
        metrics: &Metrics,
        on_load: impl Fn(&T, &Metrics) + Send + 'static,
    ) {
        let watcher = self.0.watcher.lock().take();
        let Some(mut watcher) = watcher else { return };
        let (config, shared, gauges) = (self.0.name, Arc::downgrade(&self.0), metrics.clone());
        metrics.set_reloaded(config, true);
        on_load(&self.current(), metrics);
        // A dedicated thread, because file system calls can hang.
        let spawned = std::thread::Builder::new().name("reload".to_owned()).spawn(move || {
            loop {
                std::thread::sleep(RELOAD_INTERVAL);
                let Some(this) = shared.upgrade().map(Reloaded) else { return };
                let Some(event) = watcher.poll(&this.current()) else { continue };
                let is_reloaded = matches!(event, Event::Reloaded(_));
                this.handle_event(event);
                if is_reloaded {
                    on_load(&this.current(), &gauges);
                }
                gauges.set_reloaded(config, is_reloaded);
            }
        });
        if let Err(err) = spawned {
            metrics.set_reloaded(config, false);
            tracing::error!(config, %err, "cannot start the reload thread; restart to apply changes");
        }
    }

    /// Logs `event`, and activates its value if it has one.
    fn handle_event(&self, event: Event<T>) {
        let config = self.0.name;
        match event {
            Event::Reloaded(value) => {
                *self.0.current.write() = Arc::new(value);
                tracing::info!(config, "reloaded the configuration");
            }
            Event::Deferred(reason) => tracing::warn!(
                config,
                reason,
                wait = ?RELOAD_DOUBT,
                "the configuration may be partially written; reloading it if it stays unchanged"
            ),
            Event::Failed(err) => tracing::error!(
                config,
                err,
                "cannot reload the configuration; the previous one remains active"
            ),
        }
    }
}
