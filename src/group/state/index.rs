//! Maps each series to its group, to detect duplicates across groups.

use hashbrown::HashTable;

use crate::group::model::{Fingerprint, Slot};

/// Number of shards. Resizing a map moves all its entries; small maps keep that pause short.
const SHARDS: usize = 256;

type Shard = HashTable<(Fingerprint, Slot)>;

/// Maps the fingerprint of each stored series to the slot of its group.
/// Nothing depends on the iteration order.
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
    pub(crate) fn owner(&self, series: Fingerprint) -> Option<Slot> {
        let shard = self.shards.get(series.shard())?;
        shard.find(series.table_hash(), |(other, _)| *other == series).map(|(_, slot)| *slot)
    }

    /// Sets the owner of a series.
    pub(crate) fn insert(&mut self, series: Fingerprint, slot: Slot) {
        let Some(shard) = self.shards.get_mut(series.shard()) else { return };
        let entry = shard.entry(series.table_hash(), |it| it.0 == series, |it| it.0.table_hash());
        entry.insert((series, slot));
    }

    /// Removes a series.
    pub(crate) fn remove(&mut self, series: Fingerprint) {
        let Some(shard) = self.shards.get_mut(series.shard()) else { return };
        if let Ok(entry) = shard.find_entry(series.table_hash(), |(other, _)| *other == series) {
            entry.remove();
        }
        if shard.len() < shard.capacity() / 4 {
            shard.shrink_to(shard.len() + shard.len() / 2, |(series, _)| series.table_hash());
        }
    }

    /// Keeps only the series of these slots, and frees the memory of the others.
    pub(crate) fn retain(&mut self, keep: impl Fn(Slot) -> bool) {
        for shard in &mut self.shards {
            shard.retain(|(_, slot)| keep(*slot));
            shard.shrink_to_fit(|(series, _)| series.table_hash());
        }
    }

    /// Number of indexed series.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.shards.iter().map(Shard::len).sum()
    }
}
