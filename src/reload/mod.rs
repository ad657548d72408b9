//! Settings that come from files and follow them while the process runs.
//!
//! What it promises: who asks gets the last good value and never waits for a disk; files count only
//! once they stand still, and what may be the first half of a file must stand still for long.
//!
//! What it must never do: show what a file holds, which may be a secret.

mod follower;
mod sources;
#[cfg(test)]
mod tests;
mod yaml;

use std::sync::Arc;

use follower::{Event, Follower};
use parking_lot::{Mutex, RwLock};
pub(crate) use sources::{Sources, text_of};

use crate::limits::{RELOAD_DOUBT, RELOAD_INTERVAL};
use crate::telemetry::Metrics;

/// What is to become of a new value that is valid in itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Take,
    /// Half a file could look like this, for the reason given: it counts if it stays.
    Doubt(&'static str),
    /// The same where strangers would get in: of a file that has only lost its end it never counts.
    Opens(&'static str),
    /// It cannot follow the value in force.
    Refuse(&'static str),
}

/// A value that is made of files. Clones share it.
pub(crate) struct Reloaded<T>(Arc<Shared<T>>);

struct Shared<T> {
    name: &'static str,
    current: RwLock<Arc<T>>,
    /// Until a thread takes it.
    follower: Mutex<Option<Follower<T>>>,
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
    /// Loads the first value. `name` is what log and metric call it.
    pub(crate) fn open(
        name: &'static str,
        load: impl Fn(&mut Sources) -> Result<T, String> + Send + Sync + 'static,
    ) -> Result<Reloaded<T>, String> {
        Reloaded::open_judged(name, load, |_, _| Verdict::Take)
    }

    /// The same with a judge of each later value, who is given the one in force and the new one.
    pub(crate) fn open_judged(
        name: &'static str,
        load: impl Fn(&mut Sources) -> Result<T, String> + Send + Sync + 'static,
        judge: fn(&T, &T) -> Verdict,
    ) -> Result<Reloaded<T>, String> {
        let (follower, first) = Follower::open(Box::new(load), judge)?;
        let (current, follower) = (RwLock::new(Arc::new(first)), Mutex::new(Some(follower)));
        Ok(Reloaded(Arc::new(Shared { name, current, follower })))
    }

    /// The last good value.
    pub(crate) fn current(&self) -> Arc<T> {
        Arc::clone(&self.0.current.read())
    }

    /// Follows the files for as long as a clone lives. Only the first call counts.
    pub(crate) fn watch(&self, metrics: &Metrics) {
        self.watch_and(metrics, |_, _| {});
    }

    /// The same, and shows `taken` the value in force, now and after each change.
    pub(crate) fn watch_and(
        &self,
        metrics: &Metrics,
        taken: impl Fn(&T, &Metrics) + Send + 'static,
    ) {
        let follower = self.0.follower.lock().take();
        let Some(mut follower) = follower else { return };
        let (config, shared, shown) = (self.0.name, Arc::downgrade(&self.0), metrics.clone());
        metrics.set_reloaded(config, true);
        taken(&self.current(), metrics);
        // A thread of its own, since a file system may hang.
        let spawned = std::thread::Builder::new().name("reload".to_owned()).spawn(move || {
            loop {
                std::thread::sleep(RELOAD_INTERVAL);
                let Some(this) = shared.upgrade().map(Reloaded) else { return };
                let Some(event) = follower.look(&this.current()) else { continue };
                let is_taken = matches!(event, Event::Taken(_));
                this.follow(event);
                if is_taken {
                    taken(&this.current(), &shown);
                }
                shown.set_reloaded(config, is_taken);
            }
        });
        if let Err(err) = spawned {
            metrics.set_reloaded(config, false);
            tracing::error!(config, %err, "cannot follow the configuration; changes need a restart");
        }
    }

    fn follow(&self, event: Event<T>) {
        let config = self.0.name;
        match event {
            Event::Taken(value) => {
                *self.0.current.write() = Arc::new(value);
                tracing::info!(config, "reloaded the configuration");
            }
            Event::Doubted(reason) => tracing::warn!(
                config,
                reason,
                wait = ?RELOAD_DOUBT,
                "the configuration may be half written; it counts if it stays as it is"
            ),
            Event::Failed(err) => tracing::error!(
                config,
                err,
                "cannot reload the configuration; the last good one stays"
            ),
        }
    }
}
