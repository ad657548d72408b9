//! Keeps the keys of one source up to date, in memory and in the data directory.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jsonwebtoken::Header;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use super::keys::KeySet;
use super::source::KeySource;
use crate::reload::Sources;
use crate::storage::replace_file;

const REFRESH_INTERVAL: Duration = Duration::from_mins(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// Limits the fetches that tokens can cause. It is short, because their requests wait for it.
const FETCH_INTERVAL_MIN: Duration = Duration::from_secs(2);

pub(super) struct FetchedKeys {
    pub(super) source: KeySource,
    shared: Arc<Shared>,
    task: OnceLock<AbortOnDropHandle<()>>,
}

#[derive(Default)]
struct Shared {
    latest: watch::Sender<Latest>,
    wanted: Notify,
    is_failing: Arc<AtomicBool>,
}

#[derive(Default)]
struct Latest {
    keys: Arc<KeySet>,
    /// When the last finished attempt began.
    attempted: Option<Instant>,
    has_succeeded: bool,
}

impl FetchedKeys {
    pub(super) fn new(source: KeySource) -> FetchedKeys {
        FetchedKeys { source, shared: Arc::default(), task: OnceLock::new() }
    }

    /// Starts refreshing, once. Returns a flag that is set while that fails.
    pub(super) fn start(&self, data_dir: &Path) -> Arc<AtomicBool> {
        self.task.get_or_init(|| {
            let file = data_dir.join(self.source.file_name());
            let task = Arc::clone(&self.shared).run(self.source.clone(), file);
            AbortOnDropHandle::new(tokio::spawn(task))
        });
        Arc::clone(&self.shared.is_failing)
    }

    pub(super) fn current(&self) -> Arc<KeySet> {
        Arc::clone(&self.shared.latest.borrow().keys)
    }

    pub(super) fn request_refresh(&self) {
        self.shared.wanted.notify_one();
    }

    /// Waits for a token's key, or for a fetch that begins after this call: an earlier one may miss
    /// a rotation. Returns whether the keys are up to date.
    pub(super) async fn refresh_for(&self, header: &Header, wait: Duration) -> bool {
        let now = Some(Instant::now());
        self.request_refresh();
        let mut latest = self.shared.latest.subscribe();
        let refreshed = latest.wait_for(|it| it.attempted >= now || it.keys.has_id(header));
        timeout(wait, refreshed).await.is_ok() && self.shared.latest.borrow().has_succeeded
    }
}

impl Shared {
    async fn run(self: Arc<Self>, source: KeySource, file: PathBuf) {
        let path = file.clone();
        let load = move || KeySet::parse(Sources::default().bytes(&path).ok()?).ok();
        if let Ok(Some(saved)) = spawn_blocking(load).await {
            self.publish(saved);
        }
        let issuer = &source.issuer;
        let mut last_error = None;
        loop {
            let began = Instant::now();
            let fetched = source.fetch().await.and_then(|keys| {
                self.publish(keys);
                Ok(self.latest.borrow().keys.require_keys()?)
            });
            // The client's advice is for the tools.
            let error =
                fetched.err().map(|err| err.to_string().replace("--tls.ca-file", "ca_file"));
            self.latest.send_modify(|latest| {
                latest.attempted = Some(began);
                latest.has_succeeded = error.is_none();
            });
            let interval = if error.is_some() { RETRY_INTERVAL } else { REFRESH_INTERVAL };
            let error = error.or(self.save(file.clone()).await.err());
            self.is_failing.store(error.is_some(), Relaxed);
            match &error {
                _ if error == last_error => {}
                Some(err) => tracing::warn!(issuer, err, "cannot refresh an issuer's keys"),
                None => tracing::info!(issuer, "refreshing an issuer's keys works again"),
            }
            last_error = error;
            sleep_until(began + FETCH_INTERVAL_MIN).await;
            let _elapsed = timeout_at(began + interval, self.wanted.notified()).await;
        }
    }

    /// Keeps an unchanged set, so that verified tokens stay cached.
    fn publish(&self, keys: KeySet) {
        if self.latest.borrow().keys.document != keys.document {
            self.latest.send_modify(|latest| latest.keys = Arc::new(keys));
        }
    }

    async fn save(&self, file: PathBuf) -> Result<(), String> {
        /// Issuer entries with the same source share a file.
        static WRITING: Mutex<()> = Mutex::new(());
        let document = self.latest.borrow().keys.document.clone();
        let write = move || {
            let _writing = WRITING.lock();
            if document.is_empty() || std::fs::read(&file).is_ok_and(|saved| saved == document) {
                return Ok(());
            }
            replace_file(&file, &document).map_err(|err| format!("{}: {err}", file.display()))
        };
        spawn_blocking(write).await.map_err(|err| err.to_string())?
    }
}
