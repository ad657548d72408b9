//! The methods of a [`Chunked`] list whose entries contain their keys.

use super::{Chunked, Entry, Hint};

/// An entry that contains its sort key.
pub(crate) trait Keyed: Entry {
    type Key: Ord + ?Sized;

    fn key(&self) -> &Self::Key;
}

impl<E: Keyed> Chunked<E> {
    /// The entry with this key.
    pub(crate) fn get(&self, key: &E::Key) -> Option<&E> {
        self.entry(self.find(key)?)
    }

    /// Like [`Chunked::get`], but tries the entry after `hint` first, and updates the hint.
    pub(crate) fn get_after(&self, key: &E::Key, hint: &mut Hint) -> Option<&E> {
        *hint = self.find_after(key, *hint)?;
        self.entry(*hint)
    }

    /// Inserts an entry, and returns the one that it replaces, if any.
    pub(crate) fn insert(&mut self, entry: E) -> Option<E> {
        let found = self.search(|it| it.key().cmp(entry.key()));
        self.store(found, entry)
    }

    /// Changes the entry with this key in place; the key itself must stay as it is.
    pub(crate) fn modify<R>(
        &mut self,
        key: &E::Key,
        change: impl FnOnce(&mut E) -> R,
    ) -> Option<R> {
        self.change_at(self.find(key)?, change)
    }

    /// Like [`Chunked::modify`], with a hint as for [`Chunked::get_after`].
    pub(crate) fn modify_after<R>(
        &mut self,
        key: &E::Key,
        hint: &mut Hint,
        change: impl FnOnce(&mut E) -> R,
    ) -> Option<R> {
        *hint = self.find_after(key, *hint)?;
        self.change_at(*hint, change)
    }

    /// Removes the entry with this key and returns it.
    pub(crate) fn remove(&mut self, key: &E::Key) -> Option<E> {
        self.remove_near(&mut Hint::default(), |it| it.key().cmp(key))
    }

    fn find(&self, key: &E::Key) -> Option<Hint> {
        self.search(|it| it.key().cmp(key))?.ok()
    }

    fn find_after(&self, key: &E::Key, Hint { at, index }: Hint) -> Option<Hint> {
        let has_key = |place: &Hint| self.entry(*place).is_some_and(|entry| entry.key() == key);
        let in_chunk = Some(Hint { at, index: index + 1 }).filter(has_key);
        let in_next = || self.next(at).map(|at| Hint { at, index: 0 }).filter(has_key);
        in_chunk.or_else(in_next).or_else(|| self.find(key))
    }
}
