//! Keeps what is tried again and again from filling the log.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

const AGAIN_AFTER: Duration = Duration::from_mins(1);
/// Different things that are said within that time.
const SAID_MAX: usize = 32;

/// What was said lately, and when.
#[derive(Debug, Default)]
pub(crate) struct Seldom(Mutex<BTreeMap<String, Instant>>);

impl Seldom {
    /// Whether to say this now: the first time, and then once a minute.
    pub(crate) fn is_due(&self, what: &str) -> bool {
        let mut said = self.0.lock();
        said.retain(|_, at| at.elapsed() < AGAIN_AFTER);
        let is_due = said.len() < SAID_MAX && !said.contains_key(what);
        if is_due {
            said.insert(what.to_owned(), Instant::now());
        }
        is_due
    }

    /// Notes that it is over. Whether it had been said.
    pub(in crate::raft) fn ends(&self, what: &str) -> bool {
        self.0.lock().remove(what).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn once_then_each_minute_and_the_end() {
        let said = Seldom::default();
        assert_eq!(["a", "a", "b"].map(|what| said.is_due(what)), [true, false, true]);
        tokio::time::advance(AGAIN_AFTER / 2).await;
        assert!(!said.is_due("a"));
        tokio::time::advance(AGAIN_AFTER / 2).await;
        assert!(said.is_due("a"));
        assert_eq!([said.ends("a"), said.ends("a")], [true, false]);
        assert_eq!((0..1000).filter(|n| said.is_due(&n.to_string())).count(), SAID_MAX);
    }
}
