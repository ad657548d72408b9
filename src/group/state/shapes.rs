//! Shares equal shapes among groups.

use std::sync::Arc;

use hashbrown::HashTable;

use crate::group::model::{Shape, ShapeRef};

/// Number of shards. Resizing a table moves all its entries; small tables keep that pause short.
const SHARDS: u32 = 64;

/// The shapes of all stored families, each once. Never iterated.
#[derive(Debug, Clone)]
pub(crate) struct Shapes {
    shards: Vec<HashTable<Shared>>,
    pub(super) memory: u64,
}

#[derive(Debug, Clone)]
struct Shared {
    shape: Arc<Shape>,
    /// A copy of the shape's hash, so that resizing does not read every shape.
    hash: u32,
    /// The number of stored families with this shape.
    users: u32,
}

impl Default for Shapes {
    fn default() -> Self {
        Shapes { shards: vec![HashTable::new(); SHARDS as usize], memory: 0 }
    }
}

/// The shard of a hash, and the hash within it. The table needs entropy in the lowest and highest bits.
fn split(hash: u32) -> (usize, u64) {
    ((hash % SHARDS) as usize, u64::from(hash) << 32 | u64::from(hash / SHARDS))
}

impl Shapes {
    /// The stored shape that equals `shape`, whose hash is `hash`.
    pub(crate) fn find(&self, hash: u32, shape: ShapeRef<'_>) -> Option<&Arc<Shape>> {
        let (shard, within) = split(hash);
        let is_equal = |it: &Shared| it.hash == hash && Shape::as_ref(&it.shape) == shape;
        self.shards.get(shard)?.find(within, is_equal).map(|shared| &shared.shape)
    }

    /// The number of stored families with this shape.
    pub(crate) fn users(&self, shape: &Arc<Shape>) -> u32 {
        let (shard, within) = split(shape.hash);
        let table = self.shards.get(shard);
        table
            .and_then(|it| it.find(within, |it| Arc::ptr_eq(&it.shape, shape)))
            .map_or(0, |it| it.users)
    }

    /// Counts one more family with this shape.
    pub(crate) fn add_user(&mut self, shape: &Arc<Shape>) {
        let (shard, within) = split(shape.hash);
        let Some(table) = self.shards.get_mut(shard) else { return };
        let entry = table.entry(within, |it| Arc::ptr_eq(&it.shape, shape), |it| split(it.hash).1);
        let new = || {
            self.memory += shape.memory();
            Shared { shape: Arc::clone(shape), hash: shape.hash, users: 0 }
        };
        entry.or_insert_with(new).get_mut().users += 1;
    }

    /// Counts one family less, and forgets a shape that has none left.
    pub(crate) fn remove_user(&mut self, shape: &Arc<Shape>) {
        let (shard, within) = split(shape.hash);
        let Some(table) = self.shards.get_mut(shard) else { return };
        let Ok(mut entry) = table.find_entry(within, |it| Arc::ptr_eq(&it.shape, shape)) else {
            return;
        };
        entry.get_mut().users -= 1;
        if entry.get().users == 0 {
            entry.remove();
            self.memory -= shape.memory();
        }
        if table.len() < table.capacity() / 8 {
            table.shrink_to(2 * table.len(), |it| split(it.hash).1);
        }
    }

    /// The number of shapes, and of families that have them.
    #[cfg(test)]
    pub(crate) fn counts(&self) -> (usize, usize) {
        let all = || self.shards.iter().flatten();
        (all().count(), all().map(|shared| shared.users as usize).sum())
    }
}
