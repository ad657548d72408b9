//! Which group a series belongs to.

use std::hash::BuildHasherDefault;

use hashbrown::HashMap;

use crate::group::model::hash::{Fingerprint, Identity};

/// Parts of the index. A map that grows moves all it holds; many small ones grow in small steps, so
/// that no push has to wait for a big one.
const SHARDS: usize = 256;

type Shard = HashMap<Fingerprint, u64, BuildHasherDefault<Identity>>;

/// The owner of each stored series: the slot of its group.
///
/// Nothing depends on the order inside the maps.
#[derive(Debug, Clone)]
pub(crate) struct SeriesIndex {
    shards: Vec<Shard>,
}

impl Default for SeriesIndex {
    fn default() -> Self {
        SeriesIndex { shards: vec![Shard::default(); SHARDS] }
    }
}

impl SeriesIndex {
    /// The slot of the group that has this series.
    pub(crate) fn owner(&self, series: Fingerprint) -> Option<u64> {
        self.shards.get(series.shard(SHARDS))?.get(&series).copied()
    }

    /// Notes the owner of a series and returns the one before.
    pub(crate) fn insert(&mut self, series: Fingerprint, slot: u64) -> Option<u64> {
        self.shards.get_mut(series.shard(SHARDS))?.insert(series, slot)
    }

    /// Forgets a series.
    pub(crate) fn remove(&mut self, series: Fingerprint) {
        if let Some(shard) = self.shards.get_mut(series.shard(SHARDS)) {
            shard.remove(&series);
        }
    }

    /// Keeps only the series of these slots, and frees the memory of the others.
    pub(crate) fn retain(&mut self, keep: impl Fn(u64) -> bool) {
        for shard in &mut self.shards {
            shard.retain(|_, slot| keep(*slot));
            shard.shrink_to_fit();
        }
    }

    /// Series known.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.shards.iter().map(Shard::len).sum()
    }
}
