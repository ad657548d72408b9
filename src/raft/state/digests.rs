//! The digests of the state after the last entries, so that replicas which never stand at the same index
//! when they are asked can be compared all the same.

use std::collections::VecDeque;

/// More entries than are applied while one question is answered.
const KEPT: usize = 4096;
/// All replicas tell operators the digest at the last multiple of this.
const CHECKPOINT_EVERY: u64 = 128;

/// Log indexes in their order, each with the digest as of there.
#[derive(Debug, Default)]
pub(super) struct Digests(VecDeque<(u64, u128)>);

impl Digests {
    pub(super) fn note(&mut self, index: u64, digest: u128) {
        if self.0.len() == KEPT {
            self.0.pop_front();
        }
        self.0.push_back((index, digest));
    }

    /// `None`: that is too long ago, or yet to come.
    pub(super) fn at(&self, index: u64) -> Option<u128> {
        let place = self.0.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        self.0.get(place).map(|(_, digest)| *digest)
    }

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
        digests.note(9, 90);
        assert_eq!((digests.at(9), digests.checkpoint()), (Some(90), None));
        for index in 10..=5000 {
            digests.note(index, u128::from(index) * 10);
        }
        let found = [904, 905, 5000, 5001].map(|index| digests.at(index));
        assert_eq!(found, [None, Some(9050), Some(50_000), None]);
        assert_eq!(digests.checkpoint(), Some((4992, 49_920)));
    }
}
