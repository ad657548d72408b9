//! The state digests after recent entries, so that replicas can be compared even though they are rarely
//! at the same index.

use std::collections::VecDeque;

/// How many digests are kept: more than the entries applied during one probe.
const KEPT: usize = 4096;
/// Every replica reports the digest at the last multiple of this number, for operators to compare.
const CHECKPOINT_EVERY: u64 = 128;

/// Log indexes in ascending order, each with the digest at that index.
#[derive(Debug, Default)]
pub(super) struct Digests(VecDeque<(u64, u128)>);

impl Digests {
    pub(super) fn record(&mut self, index: u64, digest: u128) {
        if self.0.len() == KEPT {
            self.0.pop_front();
        }
        self.0.push_back((index, digest));
    }

    /// The digest at `index`; `None`: too old, or not applied yet.
    pub(super) fn at(&self, index: u64) -> Option<u128> {
        let position = self.0.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        self.0.get(position).map(|(_, digest)| *digest)
    }

    /// The last multiple of [`CHECKPOINT_EVERY`] and its digest.
    pub(super) fn checkpoint(&self) -> Option<(u64, u128)> {
        let (newest, _) = self.0.back()?;
        let index = newest - newest % CHECKPOINT_EVERY;
        Some((index, self.at(index)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_are_kept() {
        let mut digests = Digests::default();
        digests.record(9, 90);
        assert_eq!((digests.at(9), digests.checkpoint()), (Some(90), None));
        for index in 10..=5000 {
            digests.record(index, u128::from(index) * 10);
        }
        let found = [904, 905, 5000, 5001].map(|index| digests.at(index));
        assert_eq!(found, [None, Some(9050), Some(50_000), None]);
        assert_eq!(digests.checkpoint(), Some((4992, 49_920)));
    }
}
