//! Limits concurrent parsing per size class, so that no body waits behind much larger ones.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::http::response::error::{ApiError, ApiResult};
use crate::limits::{BODY_BYTES_MEDIUM, PARSE_BYTES_PER_WORKER};

/// One permit per CPU core for medium bodies, and as many for large ones. Small ones are only paced.
pub(in crate::http) struct ParserPool {
    small: Pacer,
    medium: Arc<Semaphore>,
    large: Arc<Semaphore>,
}

/// Limits the bytes that the async workers parse before their other tasks get a turn. Otherwise a
/// heartbeat would wait in the run queue for every small body that arrived before it.
struct Pacer {
    /// One permit per byte.
    allowance: Arc<Semaphore>,
    /// The bytes that were taken from the allowance, and that no task is about to return.
    spent: AtomicUsize,
    /// Half of the allowance, so that the rest covers any small body.
    spent_max: usize,
}

impl Pacer {
    fn new(workers: usize) -> Pacer {
        let bytes = workers * PARSE_BYTES_PER_WORKER;
        let allowance = Arc::new(Semaphore::new(bytes));
        Pacer { allowance, spent: AtomicUsize::new(0), spent_max: bytes / 2 }
    }

    async fn admit(&self, bytes: usize) -> Option<()> {
        self.allowance.acquire_many(bytes.try_into().ok()?).await.ok()?.forget();
        if self.spent.fetch_add(bytes, Ordering::Relaxed) + bytes >= self.spent_max {
            let spent = self.spent.swap(0, Ordering::Relaxed);
            let allowance = Arc::clone(&self.allowance);
            tokio::spawn(async move {
                // The worker first runs its other tasks, and polls sockets and timers.
                tokio::task::yield_now().await;
                allowance.add_permits(spent);
            });
        }
        Some(())
    }
}

/// Permission to parse one body.
#[derive(Debug)]
pub(in crate::http) struct ParsePermit {
    /// The largest decompressed size that this permit covers. A larger body must queue again.
    pub(in crate::http) bytes_max: usize,
    permit: Option<OwnedSemaphorePermit>,
}

impl ParsePermit {
    /// Whether the parsing must run on a blocking thread.
    pub(in crate::http) fn is_heavy(&self) -> bool {
        self.permit.is_some()
    }
}

impl ParserPool {
    pub(in crate::http) fn new(cores: usize) -> ParserPool {
        let permits = || Arc::new(Semaphore::new(cores));
        ParserPool { small: Pacer::new(cores.max(2)), medium: permits(), large: permits() }
    }

    /// Waits until `deadline` for a permit to parse a body of `bytes` decompressed bytes. A body
    /// of up to `small_max` bytes is small.
    pub(in crate::http) async fn acquire(
        &self,
        bytes: usize,
        small_max: usize,
        deadline: Instant,
    ) -> ApiResult<ParsePermit> {
        if bytes <= small_max {
            let admitted = timeout_at(deadline, self.small.admit(bytes)).await;
            admitted.ok().flatten().ok_or(ApiError::ParsersBusy)?;
            return Ok(ParsePermit { bytes_max: small_max, permit: None });
        }
        let (permits, bytes_max) = match bytes {
            ..=BODY_BYTES_MEDIUM => (&self.medium, BODY_BYTES_MEDIUM),
            _ => (&self.large, usize::MAX),
        };
        match timeout_at(deadline, Arc::clone(permits).acquire_owned()).await {
            Ok(Ok(permit)) => Ok(ParsePermit { bytes_max, permit: Some(permit) }),
            _ => Err(ApiError::ParsersBusy),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::BODY_BYTES_SMALL_VALID as SMALL;

    #[tokio::test(start_paused = true)]
    async fn a_body_waits_only_behind_its_own_size_class() {
        let parsers = ParserPool::new(1);
        let acquire = |bytes| {
            parsers.acquire(bytes, SMALL, Instant::now() + std::time::Duration::from_secs(1))
        };
        let large = acquire(55 << 20).await.unwrap();
        assert_eq!(acquire(BODY_BYTES_MEDIUM + 1).await.unwrap_err(), ApiError::ParsersBusy);
        let _medium = acquire(BODY_BYTES_MEDIUM).await.unwrap();
        assert_eq!(acquire(SMALL + 1).await.unwrap_err(), ApiError::ParsersBusy);
        assert!(!acquire(SMALL).await.unwrap().is_heavy());
        drop(large);
        assert!(acquire(55 << 20).await.unwrap().is_heavy());
    }

    #[tokio::test(start_paused = true)]
    async fn other_tasks_do_not_wait_for_a_backlog_of_small_bodies() {
        let (parsers, parsed) = (Arc::new(ParserPool::new(2)), Arc::new(AtomicUsize::new(0)));
        let deadline = Instant::now() + std::time::Duration::from_secs(1);
        let mut bodies = tokio::task::JoinSet::new();
        for bytes in (0..=50).map(|step| step * SMALL / 50).rev() {
            let (parsers, parsed) = (Arc::clone(&parsers), Arc::clone(&parsed));
            bodies.spawn(async move {
                parsers.acquire(bytes, SMALL, deadline).await.unwrap();
                parsed.fetch_add(bytes, Ordering::Relaxed);
            });
        }
        let heartbeat = tokio::spawn(async move { parsed.load(Ordering::Relaxed) });
        assert!(heartbeat.await.unwrap() <= 2 * PARSE_BYTES_PER_WORKER);
        bodies.join_all().await;
    }
}
