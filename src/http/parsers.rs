//! Turns to parse a body, by its size when decoded, so that nobody waits behind much larger ones.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::answer::error::ApiError;
use crate::limits::{BODY_BYTES_MEDIUM, BODY_BYTES_SMALL};

/// As many turns as there are processors, for medium bodies and for large ones each.
pub(super) struct Parsers {
    medium: Arc<Semaphore>,
    large: Arc<Semaphore>,
}

/// The right to parse a body.
#[derive(Debug)]
pub(super) struct Turn {
    /// A body that turns out longer needs another turn.
    pub(super) bytes_max: usize,
    permit: Option<OwnedSemaphorePermit>,
}

impl Turn {
    /// Whether the work is too long for the runtime's threads.
    pub(super) fn is_heavy(&self) -> bool {
        self.permit.is_some()
    }
}

impl Parsers {
    pub(super) fn new(processors: usize) -> Parsers {
        let turns = || Arc::new(Semaphore::new(processors));
        Parsers { medium: turns(), large: turns() }
    }

    /// Waits for the turn of a body of so many bytes.
    pub(super) async fn turn(&self, bytes: usize, deadline: Instant) -> Result<Turn, ApiError> {
        if bytes <= BODY_BYTES_SMALL {
            return Ok(Turn { bytes_max: BODY_BYTES_SMALL, permit: None });
        }
        let (turns, bytes_max) = match bytes {
            ..=BODY_BYTES_MEDIUM => (&self.medium, BODY_BYTES_MEDIUM),
            _ => (&self.large, usize::MAX),
        };
        match tokio::time::timeout_at(deadline, Arc::clone(turns).acquire_owned()).await {
            Ok(Ok(permit)) => Ok(Turn { bytes_max, permit: Some(permit) }),
            _ => Err(ApiError::ParsersBusy),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_body_waits_only_behind_its_like_and_is_told_so() {
        let parsers = Parsers::new(1);
        let turn = |bytes| parsers.turn(bytes, Instant::now() + std::time::Duration::from_secs(1));
        let large = turn(55 << 20).await.unwrap();
        assert_eq!(turn(BODY_BYTES_MEDIUM + 1).await.unwrap_err(), ApiError::ParsersBusy);
        let _medium = turn(BODY_BYTES_MEDIUM).await.unwrap();
        assert_eq!(turn(BODY_BYTES_SMALL + 1).await.unwrap_err(), ApiError::ParsersBusy);
        assert!(!turn(BODY_BYTES_SMALL).await.unwrap().is_heavy());
        drop(large);
        assert!(turn(55 << 20).await.unwrap().is_heavy());
    }
}
