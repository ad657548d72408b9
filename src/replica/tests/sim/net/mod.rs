//! A simulated network that delays, drops, duplicates, reorders and holds back peer messages.
//!
//! Calls can be reordered. As over TCP, the messages of one stream cannot, and a lost message ends
//! its stream. A duplicate of an append can arrive later on a new stream.

mod link;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::disk::Process;
use super::dns::to_socket;
use super::promises::Promises;
use super::random::Random;
use crate::peers::CallError;
use crate::replica::service::Service;

/// How often a held message checks whether its link has reopened.
const HELD_PAUSE: Duration = Duration::from_millis(25);

/// What happens to messages on a closed link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Closed {
    /// They are lost.
    Cut,
    /// They are delivered when the link reopens.
    Held,
}

/// Network fault rates, in permille, and latency.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct NetConditions {
    pub(super) lost: u64,
    pub(super) repeated: u64,
    /// Messages that take much longer than others.
    pub(super) late: u64,
    pub(super) corrupted: u64,
    /// The range of extra latency for every message, in milliseconds.
    pub(super) latency_ms: Option<(u64, u64)>,
}

#[derive(Clone)]
pub(super) struct SimNet {
    random: Arc<Random>,
    inner: Arc<Mutex<Inner>>,
    pub(super) promises: Arc<Promises>,
}

#[derive(Default)]
struct Inner {
    services: BTreeMap<String, (Service, Process)>,
    closed: BTreeMap<(String, String), Closed>,
    /// Links on which calls are refused. Open streams continue.
    refused: BTreeSet<(String, String)>,
    /// Addresses that do not refuse connections while their process is down.
    silent: BTreeSet<String>,
    /// The size of the largest message that passes each faulty link.
    mtu: BTreeMap<(String, String), usize>,
    conditions: NetConditions,
    calls: u64,
}

impl SimNet {
    pub(super) fn new(random: Arc<Random>) -> SimNet {
        SimNet { random, inner: Arc::default(), promises: Arc::default() }
    }

    pub(super) fn serve(&self, address: &str, service: Service, process: &Process) {
        self.inner.lock().services.insert(to_socket(address), (service, process.clone()));
    }

    pub(super) fn leave(&self, address: &str) {
        self.inner.lock().services.remove(&to_socket(address));
    }

    /// Sets whether an address without a process stays silent, as after a power cut.
    pub(super) fn set_silent(&self, address: &str, is_silent: bool) {
        let silent = &mut self.inner.lock().silent;
        if is_silent {
            silent.insert(to_socket(address))
        } else {
            silent.remove(&to_socket(address))
        };
    }

    pub(super) fn refuse(&self, from: &str, to: &str) {
        self.inner.lock().refused.insert((from.to_owned(), to.to_owned()));
    }

    pub(super) fn close(&self, from: &str, to: &str, how: Closed) {
        self.inner.lock().closed.insert((from.to_owned(), to.to_owned()), how);
    }

    /// Makes the connections of a link stall at messages above `bytes`; `None` repairs it.
    pub(super) fn set_mtu(&self, link: (String, String), bytes: Option<usize>) {
        let mtu = &mut self.inner.lock().mtu;
        match bytes {
            Some(bytes) => mtu.insert(link, bytes),
            None => mtu.remove(&link),
        };
    }

    /// Ends all faults.
    pub(super) fn clear_faults(&self) {
        self.heal();
        self.set_conditions(NetConditions::default());
        self.inner.lock().mtu.clear();
    }

    /// Reopens all links.
    pub(super) fn heal(&self) {
        let mut inner = self.inner.lock();
        inner.closed.clear();
        inner.refused.clear();
    }

    /// Reopens one link.
    pub(super) fn reopen(&self, from: &str, to: &str) {
        let (mut inner, link) = (self.inner.lock(), (from.to_owned(), to.to_owned()));
        inner.closed.remove(&link);
        inner.refused.remove(&link);
    }

    pub(super) fn duplicates_messages(&self) -> bool {
        self.inner.lock().conditions.repeated > 0
    }

    pub(super) fn set_conditions(&self, weather: NetConditions) {
        self.inner.lock().conditions = weather;
    }

    pub(super) fn calls(&self) -> u64 {
        self.inner.lock().calls
    }

    /// Whether all links are open.
    pub(super) fn is_open(&self) -> bool {
        let inner = self.inner.lock();
        inner.closed.is_empty() && inner.refused.is_empty() && inner.mtu.is_empty()
    }

    fn closed(&self, from: &str, to: &str) -> Option<Closed> {
        self.inner.lock().closed.get(&(from.to_owned(), to.to_owned())).copied()
    }

    /// A random extra latency for one message, if one is configured.
    fn extra_latency(&self) -> Duration {
        let far = self.inner.lock().conditions.latency_ms;
        far.map_or(Duration::ZERO, |(from, to)| self.random.millis(from, to))
    }

    /// Delays one message, and fails if it is lost.
    async fn pass(&self, from: &str, to: &str) -> Result<(), CallError> {
        let weather = self.inner.lock().conditions;
        let late = self.random.permille(weather.late);
        let delay = if late { self.random.millis(10, 400) } else { self.random.micros(50, 3000) };
        tokio::time::sleep(delay + self.extra_latency()).await;
        if self.random.permille(weather.lost) {
            return Err(CallError::Lost("message lost".to_owned()));
        }
        loop {
            match self.closed(from, to) {
                None => return Ok(()),
                Some(Closed::Cut) => return Err(CallError::Lost("the link is cut".to_owned())),
                Some(Closed::Held) => tokio::time::sleep(HELD_PAUSE).await,
            }
        }
    }
}

/// All links (from, to) from one set of addresses to another.
pub(super) fn between(some: &BTreeSet<String>, others: &BTreeSet<String>) -> Vec<(String, String)> {
    let pairs = some.iter().flat_map(|a| others.iter().map(move |b| (a.clone(), b.clone())));
    pairs.filter(|(a, b)| a != b).collect()
}
