//! Writes changes to the state database in pieces, for each of which there is memory.

use std::iter::Peekable;

use super::last_applied::LastApplied;
use crate::group::View;
use crate::memory::{Lease, Limit, Use};
use crate::storage::StateDb;
use crate::{memory, storage};

/// The database key of the last applied log position.
pub(crate) const LAST_APPLIED_KEY: &[u8] = b"position";
/// Changes per write. sled keeps a copy of a page for each change until all are written, and freeing
/// those fragments the heap.
const PIECE_CHANGES: usize = 512;
/// Bytes per write, so that only a small part of the state is encoded at once.
pub(super) const PIECE_BYTES: usize = 1 << 20;
/// sled holds up to 20 times the size of a piece, so a rebuild splits even a small state into this many, down
/// to this size. Other writes prefer few pieces, because a crash between two invalidates the database.
const REBUILD_PIECES: u64 = 256;
const REBUILD_PIECE_BYTES_MIN: usize = 128 << 10;
/// How often sled copies what is written.
const COPIES: usize = 6;

/// Why a write has left the database incomplete.
#[derive(Debug)]
pub(crate) enum WriteError {
    Failed(storage::Error),
    /// A piece needs these bytes, and they are not free.
    Memory(u64),
    Cancelled,
}

/// Writes the entire state to an empty database.
pub(crate) fn write_all(
    db: &mut StateDb,
    view: &View,
    last_applied: &LastApplied,
    is_cancelled: impl FnMut() -> bool,
) -> Result<(), WriteError> {
    let changes = view.items().map(|item| (item.key.into(), Some(item.value.into())));
    let _eager = memory::EagerRelease::begin();
    let share = usize::try_from(view.state_bytes() / REBUILD_PIECES).unwrap_or(usize::MAX);
    let piece_bytes = share.clamp(REBUILD_PIECE_BYTES_MIN, PIECE_BYTES);
    write_changes(db, changes, piece_bytes, last_applied, is_cancelled)
}

pub(super) fn write_changes(
    db: &mut StateDb,
    changes: impl Iterator<Item = storage::Change>,
    piece_bytes: usize,
    last_applied: &LastApplied,
    mut is_cancelled: impl FnMut() -> bool,
) -> Result<(), WriteError> {
    let mut pieces = Pieces::new(changes, last_applied);
    loop {
        let mut count = PIECE_CHANGES;
        while count > 1
            && db.page_memory(count) > db.page_memory(1) + memory::limit().reserve() / 16
        {
            count /= 2;
        }
        let bytes_max = memory::limit().share(512, piece_bytes);
        let Some((piece, bytes)) = pieces.next(count, bytes_max) else { return Ok(()) };
        if is_cancelled() {
            return Err(WriteError::Cancelled);
        }
        let needed = db.page_memory(piece.len()) + (COPIES * bytes) as u64;
        if !memory::is_plentiful(needed) {
            db.drop_cache().map_err(WriteError::Failed)?;
        }
        let _lease = Lease::new(Use::Writing, usize::try_from(needed).unwrap_or(usize::MAX));
        if needed > memory::limit().for_state() || !memory::wait_for_room(Limit::for_requests) {
            return Err(WriteError::Memory(needed));
        }
        db.write(piece).map_err(WriteError::Failed)?;
    }
}

/// Splits changes into pieces that are written in order. With several, the first removes the last applied
/// position and the last restores it, so that a partial write is never mistaken for a complete one.
struct Pieces<I: Iterator> {
    changes: Peekable<I>,
    is_first: bool,
    position: Option<Vec<u8>>,
}

impl<I: Iterator<Item = storage::Change>> Pieces<I> {
    fn new(changes: I, last_applied: &LastApplied) -> Self {
        Pieces {
            changes: changes.peekable(),
            is_first: true,
            position: Some(last_applied.encode(&[]).into()),
        }
    }

    /// The next piece of up to `count` changes, and its size. It ends once it has `bytes_max`.
    fn next(&mut self, count: usize, bytes_max: usize) -> Option<(Vec<storage::Change>, usize)> {
        self.position.as_ref()?;
        let (mut piece, mut bytes) = (Vec::new(), 0);
        while let Some((key, value)) =
            self.changes.next_if(|_| piece.len() < count && bytes < bytes_max)
        {
            bytes += key.len() + value.as_ref().map_or(0, Vec::len);
            piece.push((key, value));
        }
        let is_last = self.changes.peek().is_none();
        if std::mem::take(&mut self.is_first) || is_last {
            piece.push((LAST_APPLIED_KEY.to_vec(), self.position.take_if(|_| is_last)));
        }
        Some((piece, bytes))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn a_partial_write_has_no_last_applied_position() {
        let before = BTreeMap::from([(LAST_APPLIED_KEY.to_vec(), vec![1])]);
        let small =
            [0, 1, PIECE_CHANGES, PIECE_CHANGES + 1, 3 * PIECE_CHANGES].map(|count| (count, 1));
        for (count, len) in small.into_iter().chain([(5, PIECE_BYTES / 2)]) {
            let items = (0..count).map(|i| (format!("z{i:05}").into_bytes(), Some(vec![3; len])));
            let mut pieces = Pieces::new(items.clone(), &LastApplied::default());
            let pieces: Vec<_> =
                std::iter::from_fn(|| Some(pieces.next(PIECE_CHANGES, PIECE_BYTES)?.0)).collect();
            assert_eq!(
                pieces.len(),
                if len == 1 { count.div_ceil(PIECE_CHANGES).max(1) } else { 3 }
            );
            let mut db = before.clone();
            let last = pieces.len() - 1;
            for (at, piece) in pieces.into_iter().enumerate() {
                assert!(piece.len() <= PIECE_CHANGES + 1);
                for (key, value) in piece {
                    match value {
                        Some(value) => drop(db.insert(key, value)),
                        None => drop(db.remove(&key)),
                    }
                }
                assert_eq!(db.contains_key(LAST_APPLIED_KEY), at == last);
            }
            assert_eq!(db.remove(LAST_APPLIED_KEY).unwrap(), LastApplied::default().encode(&[]));
            assert!(db.into_iter().map(|(key, value)| (key, Some(value))).eq(items));
        }
    }
}
