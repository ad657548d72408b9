//! Configuration that is loaded from files and reloaded when they change.
//!
//! Readers get the last good value and never block on the disk. Nothing but an unreadable file may
//! hold back a revocation: a loader reports an invalid part, replaces it with one that grants no
//! more, and continues.
//!
//! Errors and logs must never include file contents, which may be secret.

mod sources;
#[cfg(test)]
mod tests;
mod watcher;
mod yaml;

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
pub(crate) use sources::{Cause, FileError, Sources, decode_text, with_path};
use watcher::FileWatcher;
pub(crate) use yaml::list;

use crate::limits::RELOAD_INTERVAL;
use crate::telemetry::Metrics;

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
    /// On a reload, `load` also gets the active value.
    pub(crate) fn open<E: Into<Cause>>(
        name: &'static str,
        load: impl Fn(&mut Sources, Option<&T>) -> Result<T, E> + Send + Sync + 'static,
    ) -> Result<Reloaded<T>, E> {
        let (watcher, first) = FileWatcher::open(load)?;
        let current = RwLock::new(Arc::new(first));
        let watcher = Mutex::new(Some(watcher));
        Ok(Reloaded(Arc::new(Shared { name, current, watcher })))
    }

    /// The last good value.
    pub(crate) fn current(&self) -> Arc<T> {
        Arc::clone(&self.0.current.read())
    }

    /// Starts a thread that reloads the files until all clones are dropped. Later calls do nothing.
    /// Calls `on_load` with the active value now and after each reload.
    pub(crate) fn watch(&self, metrics: &Metrics, on_load: impl Fn(&T, &Metrics) + Send + 'static) {
        let watcher = self.0.watcher.lock().take();
        let Some(mut watcher) = watcher else { return };
        let config = self.0.name;
        let shared = Arc::downgrade(&self.0);
        let gauges = metrics.clone();
        metrics.set_reloaded(config, true);
        self.log_warnings(watcher.active());
        on_load(&self.current(), metrics);
        // A dedicated thread, because file system calls can hang.
        let spawned = std::thread::Builder::new().name("reload".to_owned()).spawn(move || {
            loop {
                std::thread::sleep(RELOAD_INTERVAL);
                let Some(this) = shared.upgrade().map(Reloaded) else { return };
                match watcher.poll(&this.current()) {
                    None => {}
                    Some(Ok(value)) => {
                        this.activate(value, watcher.active());
                        on_load(&this.current(), &gauges);
                        gauges.set_reloaded(config, watcher.active().errors().is_empty());
                    }
                    Some(Err(err)) => {
                        gauges.set_reloaded(config, false);
                        tracing::error!(
                            config,
                            err,
                            "cannot reload the configuration; the previous one remains active"
                        );
                    }
                }
            }
        });
        if let Err(err) = spawned {
            metrics.set_reloaded(config, false);
            tracing::error!(config, %err, "cannot start the reload thread; restart to apply changes");
        }
    }

    fn activate(&self, value: T, sources: &Sources) {
        let config = self.0.name;
        self.log_warnings(sources);
        *self.0.current.write() = Arc::new(value);
        if sources.errors().is_empty() {
            tracing::info!(config, "reloaded the configuration");
        } else {
            let err = sources.errors().join(". ");
            tracing::error!(config, err, "reloaded only a part of the configuration");
        }
    }

    fn log_warnings(&self, sources: &Sources) {
        for err in sources.warnings() {
            tracing::warn!(config = self.0.name, err, "the configuration may not work as intended");
        }
    }
}
