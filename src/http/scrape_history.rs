//! Detects which scrape formats are requested repeatedly, and so are worth caching.

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::limits::SCRAPER_RETURNS;

/// When each kind of scrape (protobuf or text, gzip or plain) was last requested.
#[derive(Debug, Default)]
pub(super) struct ScrapeHistory {
    last: Mutex<[Option<Instant>; 4]>,
}

impl ScrapeHistory {
    /// Records a scrape, and returns whether the previous one of the same kind was recent.
    pub(super) fn record_scrape(&self, protobuf: bool, gzip: bool, now: Instant) -> bool {
        let kind = usize::from(protobuf) * 2 + usize::from(gzip);
        let mut last = self.last.lock();
        let before = last.get_mut(kind).and_then(|last| last.replace(now));
        before.is_some_and(|before| now.duration_since(before) < SCRAPER_RETURNS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recently_requested_kinds_are_cached() {
        let history = ScrapeHistory::default();
        let start = Instant::now();
        assert!(!history.record_scrape(false, true, start));
        assert!(!history.record_scrape(false, false, start));
        let late = start + SCRAPER_RETURNS;
        assert!(history.record_scrape(false, true, late - std::time::Duration::from_secs(1)));
        assert!(history.record_scrape(false, true, late));
        assert!(!history.record_scrape(false, false, late));
    }
}
