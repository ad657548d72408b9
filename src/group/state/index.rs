//! Maps each series to its group, to detect duplicates across groups.
//!
//! A shard is a hash table with linear probing whose entries stay sorted. It grows in small steps: tables
//! that double would all do so at once, which the memory budget could not foresee. A loaded table has the
//! size of one that has grown, or else a restarted replica could need more memory than its peers.

use std::sync::Arc;

use crate::group::model::{Fingerprint, Group, Hashes, Slot};

/// Number of shards. Resizing a table moves all its entries; small tables keep that pause short.
const SHARDS: usize = 256;
/// How many series of loaded groups are hashed before they are inserted.
const BATCH_SERIES: usize = 64;

/// The upper 96 bits of a fingerprint, followed by a slot. The fingerprint's lowest 8 select the shard.
type Entry = u128;
const SLOT_MASK: Entry = Slot::MAX as Entry;
/// Sorts after every entry. No group has the last slot.
const EMPTY: Entry = Entry::MAX;

#[derive(Debug, Clone, Default)]
struct Shard {
    /// Each entry is at its home position or after it, with no gap in between.
    entries: Vec<Entry>,
    /// The number of home positions. The last entries may lie beyond them.
    homes: usize,
    len: usize,
}

#[expect(clippy::indexing_slicing, reason = "each position comes from a search of `entries`")]
impl Shard {
    /// A table that `len` entries fill to between three quarters and seven eighths.
    fn new(sorted: impl Iterator<Item = Entry>, len: usize) -> Shard {
        let mut homes = 0;
        while 8 * len > 7 * homes {
            let too_many: usize = 7 * homes / 8 + 1;
            homes = too_many + too_many.div_ceil(3);
        }
        let (mut shard, mut next) = (Shard { entries: vec![EMPTY; homes], homes, len }, 0);
        for entry in sorted {
            let at = shard.free_from(shard.home(entry).max(next));
            (shard.entries[at], next) = (entry, at + 1);
        }
        shard
    }

    fn iter(&self) -> impl Iterator<Item = Entry> + Clone {
        self.entries.iter().copied().filter(|it| *it != EMPTY)
    }

    fn home(&self, entry: Entry) -> usize {
        usize::try_from(((entry >> 64) * self.homes as u128) >> 64).unwrap_or(0)
    }

    /// Where the series is, or else where it belongs.
    fn search(&self, series: Fingerprint) -> Result<usize, usize> {
        let (key, home) = (series.bits() & !SLOT_MASK, self.home(series.bits()));
        let at = home + self.entries[home..].iter().take_while(|it| **it < key).count();
        let is_same = |it: &Entry| *it != EMPTY && it & !SLOT_MASK == key;
        if self.entries.get(at).is_some_and(is_same) { Ok(at) } else { Err(at) }
    }

    /// The first empty position from `start` on. It extends the table if there is none.
    fn free_from(&mut self, start: usize) -> usize {
        let at = start + self.entries[start..].iter().take_while(|it| **it != EMPTY).count();
        if at == self.entries.len() {
            let more = 1 + self.homes.isqrt() / 2;
            self.entries.reserve_exact(more);
            self.entries.resize(at + more, EMPTY);
        }
        at
    }

    /// Makes room for this many further entries.
    fn reserve(&mut self, more: usize) {
        if 8 * (self.len + more) > 7 * self.homes {
            *self = Shard { len: self.len, ..Shard::new(self.iter(), self.len + more) };
        }
    }

    /// Returns whether the series is new.
    fn insert(&mut self, series: Fingerprint, slot: Slot) -> bool {
        let found = self.search(series);
        let at = found.unwrap_or_else(|at| {
            let free = self.free_from(at);
            self.entries.copy_within(at..free, at + 1);
            self.len += 1;
            at
        });
        self.entries[at] = series.bits() & !SLOT_MASK | Entry::from(slot);
        self.reserve(0);
        found.is_err()
    }

    fn remove(&mut self, series: Fingerprint) {
        let Ok(mut at) = self.search(series) else { return };
        while let Some(&next) = self.entries.get(at + 1)
            && next != EMPTY
            && self.home(next) <= at
        {
            self.entries[at] = next;
            at += 1;
        }
        self.entries[at] = EMPTY;
        self.len -= 1;
        if 8 * (self.len + 4) < 5 * self.homes {
            *self = Shard::new(self.iter(), self.len);
        }
    }
}

fn slot_of(entry: Entry) -> Slot {
    Slot::try_from(entry & SLOT_MASK).unwrap_or(Slot::MAX)
}

/// Maps the fingerprint of each stored series to the slot of its group.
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
        shard.entries.get(shard.search(series).ok()?).copied().map(slot_of)
    }

    /// Sets the owner of a series.
    pub(crate) fn insert(&mut self, series: Fingerprint, slot: Slot) {
        if let Some(shard) = self.shards.get_mut(series.shard()) {
            shard.insert(series, slot);
        }
    }

    /// Adds all series of these groups. An error is the name of a family that repeats a series.
    pub(crate) fn insert_all(
        &mut self,
        hashes: &Hashes,
        groups: &[Arc<Group>],
    ) -> Result<(), String> {
        // The failure time has no fingerprint.
        let count: u64 = groups.iter().map(|group| group.series().saturating_sub(1)).sum();
        let share = usize::try_from(count).unwrap_or(0) / SHARDS;
        // Nearly every shard gets at least this many.
        let least = share.saturating_sub(4 * share.isqrt());
        self.shards.iter_mut().for_each(|shard| shard.reserve(least));
        let (mut batch, mut scratch) = (Vec::with_capacity(BATCH_SERIES), Vec::new());
        for group in groups {
            for family in group.families.iter() {
                for series in hashes.series(&group.key, family.packed().shape, &mut scratch) {
                    batch.push((series, group.slot, family.name()));
                    if batch.len() == BATCH_SERIES {
                        self.insert_batch(&mut batch)?;
                    }
                }
            }
        }
        self.insert_batch(&mut batch)
    }

    fn insert_batch(&mut self, batch: &mut Vec<(Fingerprint, Slot, &str)>) -> Result<(), String> {
        // In a loop of their own, the cache misses overlap.
        for (series, ..) in batch.iter() {
            let shard = self.shards.get(series.shard());
            std::hint::black_box(
                shard.and_then(|it| it.entries.get(it.home(series.bits())).copied()),
            );
        }
        batch.drain(..).try_for_each(|(series, slot, name)| {
            let shard = self.shards.get_mut(series.shard());
            shard
                .is_some_and(|it| it.insert(series, slot))
                .then_some(())
                .ok_or_else(|| name.to_owned())
        })
    }

    /// Removes a series.
    pub(crate) fn remove(&mut self, series: Fingerprint) {
        if let Some(shard) = self.shards.get_mut(series.shard()) {
            shard.remove(series);
        }
    }

    /// Keeps only the series of these slots, and frees the memory of the others.
    pub(crate) fn retain(&mut self, keep: impl Fn(Slot) -> bool) {
        for shard in &mut self.shards {
            let kept = shard.iter().filter(|it| keep(slot_of(*it)));
            let len = kept.clone().count();
            *shard = Shard::new(kept, len);
        }
    }

    /// Number of indexed series.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.shards.iter().map(|it| it.len).sum()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    /// A series of the last shard. `high` decides its home position.
    fn series(high: u64, low: u32) -> Fingerprint {
        Fingerprint((u128::from(high) << 64 | u128::from(low) << 32 | SLOT_MASK).to_le_bytes())
    }

    #[test]
    fn the_memory_per_series_is_the_same_at_every_size() {
        let mut shard = Shard::default();
        for n in 1..20_000_usize {
            shard.insert(series((n as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15), 0), 0);
            assert!(shard.entries.capacity() * size_of::<Entry>() <= 22 * n + 200, "{n}");
        }
    }

    #[test]
    fn a_loaded_table_is_as_large_as_a_grown_one() {
        let mut grown = Shard::default();
        for n in 1..3000_usize {
            grown.insert(series((n as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15), 0), 0);
            let mut loaded = Shard::default();
            loaded.reserve(n);
            assert_eq!(loaded.homes, grown.homes, "{n}");
        }
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_map(steps in prop::collection::vec((0..40_u8, 0..16_u64, 0..4_u32, 0..3_u32), 0..300)) {
            let (mut index, mut map) = (SeriesIndex::default(), BTreeMap::new());
            // Four series share each home position, from the first to the last.
            let series = |high, low| series(u64::MAX / 15 * high, u32::MAX / 3 * low);
            for (step, (action, high, low, slot)) in steps.into_iter().enumerate() {
                if action == 0 {
                    index.retain(|it| it != slot);
                    map.retain(|_, it| *it != slot);
                } else if action < if step < 150 { 8 } else { 36 } {
                    index.remove(series(high, low));
                    map.remove(&series(high, low));
                } else {
                    index.insert(series(high, low), slot);
                    map.insert(series(high, low), slot);
                }
                prop_assert_eq!(index.len(), map.len());
                for it in (0..16).flat_map(|high| (0..4).map(move |low| series(high, low))) {
                    prop_assert_eq!(index.owner(it), map.get(&it).copied());
                }
            }
        }
    }
}
