//! Resolves the names of peers, and remembers their last known addresses for when DNS fails.
//!
//! Every use of a name starts a lookup, unless one is running. `getaddrinfo` cannot be cancelled, so
//! it runs on a detached thread: at most one per name, and the process exits without waiting for it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::limits::{PEER_LOOKUP_GRACE, PEER_LOOKUP_OVERDUE, PEER_LOOKUP_TIMEOUT, PEER_NAMES_MAX};
use crate::quorum::Fault;
use crate::runtime::{LogThrottle, watch};

/// The last known addresses, by `host:port`.
pub(crate) type KnownAddresses = BTreeMap<String, BTreeSet<SocketAddr>>;

/// Receives the result of a lookup.
pub(crate) type Done = Arc<dyn Fn(io::Result<Vec<SocketAddr>>) + Send + Sync>;
/// Starts a lookup, without waiting for it.
type Lookup = dyn Fn(&str, Done) + Send + Sync;

/// One key for all names, so that an outage is logged once.
const OUTAGE: &str = "dns";

/// Why a name has no current address. The health signals recognize the cause by the text's prefix.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}: {}", Fault::Dns.text(), self.cause())]
pub(crate) enum LookupError {
    TooMany,
    TimedOut,
    NoAddress,
    /// The error of the system's resolver.
    System(String),
}

impl LookupError {
    fn cause(&self) -> &str {
        match self {
            LookupError::TooMany => "too many lookups are running",
            LookupError::TimedOut => "timed out",
            LookupError::NoAddress => "DNS returned no address",
            LookupError::System(text) => text,
        }
    }
}

/// The resolver that a replica's connections and probes share. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Resolver {
    lookup: Arc<Lookup>,
    names: Arc<Mutex<BTreeMap<String, Entry>>>,
    throttle: Arc<LogThrottle>,
}

struct Entry {
    used_at: Instant,
    record: watch::Sender<Record>,
}

/// What is known about one name.
#[derive(Default)]
struct Record {
    /// The last known addresses, in the order in which to try them.
    addresses: Vec<SocketAddr>,
    resolved_at: Option<Instant>,
    /// When the running lookup began.
    running_since: Option<Instant>,
    /// The number of completed lookups.
    lookups: u64,
    /// Why the last completed lookup failed.
    error: Option<LookupError>,
    /// Whether the failure was noticed, and then whether it was the one that was logged.
    logged: Option<bool>,
}

impl Default for Resolver {
    fn default() -> Resolver {
        Resolver::with_lookup(Arc::new(look_up_on_thread))
    }
}

impl Resolver {
    pub(crate) fn with_lookup(lookup: Arc<Lookup>) -> Resolver {
        Resolver { lookup, names: Arc::default(), throttle: Arc::default() }
    }

    /// The addresses that DNS has for `name` now. Waits until the lookup has run for `patience`.
    pub(crate) async fn current(
        &self,
        name: &str,
        patience: Duration,
    ) -> Result<Vec<SocketAddr>, LookupError> {
        if let Ok(address) = name.parse() {
            return Ok(vec![address]);
        }
        let record = self.record(name).ok_or(LookupError::TooMany)?;
        let (since, lookups) = self.start(name, &record);
        let mut updates = record.subscribe();
        let left = patience.saturating_sub(since.elapsed());
        drop(tokio::time::timeout(left, updates.wait_for(|it| it.lookups > lookups)).await);
        let failure = self.failure(name);
        let record = record.borrow();
        // The previous response counts too, or a DNS server slower than `patience` would never be heard.
        let is_recent = record.resolved_at.is_some_and(|at| at.elapsed() < PEER_LOOKUP_TIMEOUT);
        if is_recent && record.error.is_none() {
            return Ok(record.addresses.clone());
        }
        Err(failure.unwrap_or(LookupError::TimedOut))
    }

    /// The addresses to connect to: the current ones if DNS responds at once, or else the last known.
    pub(crate) async fn usable(&self, name: &str) -> Result<Vec<SocketAddr>, LookupError> {
        let known = self.last_known(name);
        if known.is_empty() {
            return self.current(name, PEER_LOOKUP_TIMEOUT).await;
        }
        Ok(self.current(name, PEER_LOOKUP_GRACE).await.unwrap_or(known))
    }

    /// Waits until a lookup finds an address that is not among `tried`, and returns all addresses.
    pub(crate) async fn moved(&self, name: &str, tried: &[SocketAddr]) -> Option<Vec<SocketAddr>> {
        let mut updates = self.record(name)?.subscribe();
        let moved = updates.wait_for(|it| it.addresses.iter().any(|at| !tried.contains(at))).await;
        moved.ok().map(|record| record.addresses.clone())
    }

    /// The error if lookups of `name` fail or hang. Logs the start and the end of an outage.
    pub(crate) fn failure(&self, name: &str) -> Option<LookupError> {
        let mut failure = None;
        self.record(name)?.send_modify(|record| {
            let hangs = record.running_since.is_some_and(|at| at.elapsed() >= PEER_LOOKUP_OVERDUE);
            failure = record.error.clone().or_else(|| hangs.then_some(LookupError::TimedOut));
            let err = failure.as_ref().map(LookupError::cause);
            if err.is_none() && record.logged.take() == Some(true) {
                tracing::info!(name, "DNS lookups succeed again");
            } else if err.is_some() && record.logged.is_none() && !record.addresses.is_empty() {
                record.logged = Some(self.throttle.is_due(OUTAGE));
                if record.logged == Some(true) {
                    tracing::warn!(name, err, "DNS lookup failed; using last known addresses");
                }
            }
        });
        failure
    }

    /// The result of the last successful lookup, however old.
    pub(super) fn last_known(&self, name: &str) -> Vec<SocketAddr> {
        self.record(name).map(|record| record.borrow().addresses.clone()).unwrap_or_default()
    }

    /// The last known addresses of those `names` that have any.
    pub(crate) fn known(&self, names: impl Iterator<Item = String>) -> KnownAddresses {
        let all = names.map(|name| (self.last_known(&name), name));
        let known = all.filter(|(addresses, _)| !addresses.is_empty());
        known.map(|(addresses, name)| (name, addresses.into_iter().collect())).collect()
    }

    /// Adopts the addresses that an earlier process has stored.
    pub(crate) fn restore(&self, known: KnownAddresses) {
        for (name, addresses) in known {
            if let Some(record) = self.record(&name).filter(|it| it.borrow().lookups == 0) {
                record.send_modify(|record| record.addresses = addresses.into_iter().collect());
            }
        }
    }

    /// Finds or creates a record. `None`: `name` is an IP address, or no record can be evicted.
    fn record(&self, name: &str) -> Option<watch::Sender<Record>> {
        if name.parse::<SocketAddr>().is_ok() {
            return None;
        }
        let mut names = self.names.lock();
        let used_at = Instant::now();
        if names.len() >= PEER_NAMES_MAX && !names.contains_key(name) {
            let idle = names.iter().filter(|(_, it)| it.record.borrow().running_since.is_none());
            let oldest = idle.min_by_key(|(_, it)| it.used_at)?.0.clone();
            names.remove(&oldest);
        }
        let new = || Entry { used_at, record: watch::Sender::default() };
        let entry = names.entry(name.to_owned()).or_insert_with(new);
        entry.used_at = used_at;
        Some(entry.record.clone())
    }

    /// Starts a lookup unless one is running. Returns when it began, and how many came before it.
    fn start(&self, name: &str, record: &watch::Sender<Record>) -> (Instant, u64) {
        let mut since = Instant::now();
        let mut lookups = 0;
        let mut is_new = false;
        record.send_modify(|record| {
            is_new = record.running_since.is_none();
            (since, lookups) = (*record.running_since.get_or_insert(since), record.lookups);
        });
        if is_new {
            let record = record.clone();
            (self.lookup)(name, Arc::new(move |result| complete(&record, result)));
        }
        (since, lookups)
    }
}

fn look_up_on_thread(name: &str, done: Done) {
    let (name, on_failure) = (name.to_owned(), Arc::clone(&done));
    let work = move || done(name.to_socket_addrs().map(Iterator::collect));
    if let Err(err) = std::thread::Builder::new().name("dns".to_owned()).spawn(work) {
        on_failure(Err(err));
    }
}

fn complete(record: &watch::Sender<Record>, result: io::Result<Vec<SocketAddr>>) {
    record.send_modify(|record| {
        (record.running_since, record.lookups) = (None, record.lookups + 1);
        record.error = match result {
            Ok(found) if found.is_empty() => Some(LookupError::NoAddress),
            Ok(found) => {
                (record.addresses, record.resolved_at) = (found, Some(Instant::now()));
                None
            }
            Err(err) => Some(LookupError::System(err.to_string())),
        };
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "gate.test:1";

    fn at(host: u8) -> Vec<SocketAddr> {
        vec![([127, 0, 0, host], 1).into()]
    }

    #[tokio::test]
    async fn the_last_known_address_is_usable_but_not_current() {
        let results = Mutex::new(vec![at(1)]);
        let next = move || results.lock().pop().ok_or_else(|| io::Error::other("down"));
        let resolver = Resolver::with_lookup(Arc::new(move |_, done| done(next())));
        assert_eq!(resolver.usable(NAME).await, Ok(at(1)));
        let failure = resolver.current(NAME, PEER_LOOKUP_TIMEOUT).await.unwrap_err();
        assert_eq!(resolver.failure(NAME), Some(failure));
        assert_eq!(resolver.usable(NAME).await, Ok(at(1)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_hanging_lookup_is_shared_and_its_late_result_counts() {
        let running = Arc::new(Mutex::new(Vec::<Done>::new()));
        let started = Arc::clone(&running);
        let resolver = Resolver::with_lookup(Arc::new(move |_, done| started.lock().push(done)));
        let start = Instant::now();
        resolver.restore([(NAME.to_owned(), at(1).into_iter().collect())].into());
        for _ in 0..20 {
            assert_eq!(resolver.usable(NAME).await, Ok(at(1)));
        }
        assert_eq!((start.elapsed(), resolver.failure(NAME)), (PEER_LOOKUP_GRACE, None));
        assert!(resolver.current(NAME, PEER_LOOKUP_OVERDUE).await.is_err());
        assert!(resolver.failure(NAME).is_some());
        assert_eq!(running.lock().len(), 1);
        running.lock().remove(0)(Ok(at(2)));
        assert_eq!(resolver.moved(NAME, &at(1)).await, Some(at(2)));
        assert_eq!(resolver.current(NAME, Duration::ZERO).await, Ok(at(2)));
    }
}
