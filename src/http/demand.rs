//! Which kinds of scrapes come again and again, so that what is rendered for them is worth keeping.

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::limits::SCRAPER_RETURNS;

/// When each kind of scrape was last asked for.
#[derive(Debug, Default)]
pub(super) struct Demand {
    last: Mutex<[Option<Instant>; 4]>,
}

impl Demand {
    /// Notes a scrape, in protobuf or as text, compressed or not. Whether the one before it was recent.
    pub(super) fn comes_again(&self, protobuf: bool, gzip: bool, now: Instant) -> bool {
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
    fn only_a_kind_that_is_asked_for_again_in_time_is_kept() {
        let demand = Demand::default();
        let start = Instant::now();
        assert!(!demand.comes_again(false, true, start));
        assert!(!demand.comes_again(false, false, start));
        let late = start + SCRAPER_RETURNS;
        assert!(demand.comes_again(false, true, late - std::time::Duration::from_secs(1)));
        assert!(demand.comes_again(false, true, late));
        assert!(!demand.comes_again(false, false, late));
    }
}
