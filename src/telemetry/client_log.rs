//! Limits the rate of the warnings that clients can cause.
//!
//! Each message has a quota per interval, with smaller quotas for one address and for one job at
//! that address. So a noisy client hides neither other addresses, nor other jobs behind its proxy.
//! A client has no reason to change a request that is accepted, so its warning is not repeated.

use std::collections::BTreeSet;
use std::fmt;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::limits::{
    CLIENT_WARNING_INTERVAL, CLIENT_WARNINGS_MAX, CLIENT_WARNINGS_PER_ADDRESS,
    CLIENT_WARNINGS_PER_JOB,
};

/// How long, and how many, logged texts are remembered.
const TEXTS_RETENTION: Duration = Duration::from_hours(24);
const TEXTS_MAX: usize = 100_000;

/// Logs a warning about a client. Beyond the quota, the line has level debug.
/// With `once: TEXT`, so has a line whose text was already logged for the job.
macro_rules! warn_about_client {
    ($peer:expr, $path:expr, $(once: $text:expr,)? $message:literal, $($fields:tt)+) => {
        if $crate::telemetry::client_log::admit($message, $peer, $path, None$(.or(Some($text)))?) {
            tracing::warn!($($fields)+, $message);
        } else {
            tracing::debug!($($fields)+, $message);
        }
    };
}
pub(crate) use warn_about_client;

static QUOTAS: Mutex<Quotas> = Mutex::new(Quotas::new());

/// Whether a warning is within its quotas. If not, it is counted, and the count is logged later.
pub(crate) fn admit(message: &'static str, peer: Peer, raw_path: &str, once: Option<&str>) -> bool {
    let warning = Warning::new(message, peer, raw_path);
    let text_hash = once.map(|text| warning.text_hash(text));
    let mut quotas = QUOTAS.lock();
    let now = Instant::now();
    if text_hash.is_some_and(|hash| quotas.is_repeated(hash, now)) {
        return false;
    }
    let is_admitted = quotas.admit(warning, now);
    quotas.texts.extend(text_hash.filter(|_| is_admitted));
    if !is_admitted && quotas.suppressed == 1 {
        drop(tokio::spawn(async {
            tokio::time::sleep(CLIENT_WARNING_INTERVAL).await;
            report_suppressed();
        }));
    }
    is_admitted
}

/// Logs how many warnings were suppressed since the last report, if any.
pub(crate) fn report_suppressed() {
    let lines = std::mem::take(&mut QUOTAS.lock().suppressed);
    if lines > 0 {
        tracing::warn!(lines, "suppressed warnings about clients; --log.level=debug shows them");
    }
}

/// What the quotas distinguish.
struct Warning {
    message: &'static str,
    address: Option<IpAddr>,
    job_hash: u64,
}

impl Warning {
    /// A path without a job counts as a job of its own.
    fn new(message: &'static str, peer: Peer, raw_path: &str) -> Warning {
        let mut from_job =
            raw_path.split('/').skip_while(|it| !matches!(*it, "job" | "job@base64"));
        let job = from_job.nth(1).unwrap_or(raw_path);
        let job_hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(job);
        Warning { message, address: peer.address().map(|address| address.ip()), job_hash }
    }

    /// Identifies a text of this job. Counts are left out, because they vary between pushes.
    fn text_hash(&self, text: &str) -> u64 {
        let words: Vec<_> = text.split(' ').filter(|word| word.parse::<u64>().is_err()).collect();
        BuildHasherDefault::<DefaultHasher>::default().hash_one((self.job_hash, words))
    }
}

struct Quotas {
    interval_end: Option<Instant>,
    /// The warnings that were logged in this interval.
    logged: Vec<Warning>,
    suppressed: u64,
    /// The hashes of the texts that are not logged again before `texts_expiry`.
    texts: BTreeSet<u64>,
    texts_expiry: Option<Instant>,
}

impl Quotas {
    const fn new() -> Quotas {
        Quotas {
            interval_end: None,
            logged: Vec::new(),
            suppressed: 0,
            texts: BTreeSet::new(),
            texts_expiry: None,
        }
    }

    fn is_repeated(&mut self, text_hash: u64, now: Instant) -> bool {
        let is_full = self.texts.len() >= TEXTS_MAX;
        if is_full || self.texts_expiry.is_none_or(|expiry| expiry <= now) {
            self.texts_expiry = Some(now + TEXTS_RETENTION);
            self.texts.clear();
        }
        self.texts.contains(&text_hash)
    }

    fn admit(&mut self, warning: Warning, now: Instant) -> bool {
        if self.interval_end.is_none_or(|end| end <= now) {
            self.interval_end = Some(now + CLIENT_WARNING_INTERVAL);
            self.logged.clear();
        }
        let of_message = self.logged.iter().filter(|it| it.message == warning.message);
        let of_address = of_message.clone().filter(|it| it.address == warning.address);
        let of_job = of_address.clone().filter(|it| it.job_hash == warning.job_hash);
        let is_admitted = of_job.count() < CLIENT_WARNINGS_PER_JOB
            && of_address.count() < CLIENT_WARNINGS_PER_ADDRESS
            && of_message.count() < CLIENT_WARNINGS_MAX;
        if is_admitted {
            self.logged.push(warning);
        } else {
            self.suppressed += 1;
        }
        is_admitted
    }
}

/// The remote end of a client connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Peer {
    Tcp(SocketAddr),
    /// A local process on a Unix socket, which has no address.
    Unix,
}

impl Peer {
    /// The client's address, with an IPv4-mapped IPv6 address converted to IPv4.
    pub(crate) fn address(self) -> Option<SocketAddr> {
        match self {
            Peer::Tcp(peer) => Some(SocketAddr::new(peer.ip().to_canonical(), peer.port())),
            Peer::Unix => None,
        }
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address() {
            Some(address) => address.fmt(f),
            None => f.write_str("unix"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_remembered_for_a_limited_time_and_number() {
        let (mut quotas, start) = (Quotas::new(), Instant::now());
        assert!(!quotas.is_repeated(1, start));
        quotas.texts.insert(1);
        assert!(quotas.is_repeated(1, start + TEXTS_RETENTION / 2));
        assert!(!quotas.is_repeated(1, start + TEXTS_RETENTION));
        quotas.texts.extend((0_u64..).take(TEXTS_MAX));
        assert!(!quotas.is_repeated(1, start + TEXTS_RETENTION));
    }

    #[test]
    fn a_noisy_client_exhausts_only_its_own_quota() {
        let (mut quotas, start) = (Quotas::new(), Instant::now());
        let mut admitted = |message, now, client: fn(u8) -> (u8, String)| {
            let warning = |(host, path): (u8, String)| {
                Warning::new(message, Peer::Tcp(([10, 0, 0, host], 1).into()), &path)
            };
            (0..200).filter(|n| quotas.admit(warning(client(*n)), now)).count()
        };
        let one_job = |n| (0, format!("/metrics/job/a/instance/{n}"));
        let many_jobs = |n| (0, format!("/metrics/job/{n}"));
        let many_addresses = |n| (n, "/".to_owned());
        assert_eq!(admitted("a", start, one_job), 10);
        assert_eq!(admitted("a", start, many_jobs), 20);
        assert_eq!(admitted("a", start, many_addresses), 70);
        assert_eq!(admitted("b", start, one_job), 10);
        assert_eq!(admitted("a", start + CLIENT_WARNING_INTERVAL / 2, one_job), 0);
        assert_eq!(admitted("a", start + CLIENT_WARNING_INTERVAL, one_job), 10);
        assert_eq!(quotas.suppressed, 6 * 200 - 120);
    }
}
