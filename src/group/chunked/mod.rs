//! A copy-on-write sorted list, split into chunks at content-defined boundaries.
//!
//! * A clone shares everything and costs one reference count increment.
//! * A change copies only the affected chunk, its page and the page list, and only if they are shared.
//!   It clears the cache of that chunk, and of neighbours only if it moves a boundary.
//! * Chunk boundaries depend only on the entries, never on insertion order, so replicas with different
//!   histories have the same chunks and therefore the same compressed bytes.
//!
//! Pages group chunks so that the copied lists stay short. Page boundaries may differ between
//! replicas.

use std::fmt;
use std::sync::{Arc, Weak};

#[cfg(test)]
mod tests;

/// A page is split when it has more chunks than this and than there are pages. A change copies one
/// page and the page list, so both should grow at the same rate.
const PAGE_CHUNKS: usize = 8;

/// An element of a [`Chunked`] list.
pub(crate) trait Entry: Clone {
    /// The sort key.
    type Key: Ord + ?Sized;
    /// Data cached per chunk until one of its entries changes.
    type Cache: Default;

    /// The entry's sort key.
    fn key(&self) -> &Self::Key;
    /// Whether a chunk starts at this entry, decided by its hash and size.
    fn opens_chunk(&self) -> bool;
    /// Whether this entry is so large that it has a chunk of its own.
    fn fills_chunk(&self) -> bool {
        false
    }
}

/// A run of adjacent entries with their cache.
pub(crate) struct Chunk<E: Entry> {
    entries: Vec<E>,
    cache: E::Cache,
}

impl<E: Entry> Chunk<E> {
    /// At least one entry, sorted.
    pub(crate) fn entries(&self) -> &[E] {
        &self.entries
    }

    /// The cache, which is valid for exactly these entries.
    pub(crate) fn cache(&self) -> &E::Cache {
        &self.cache
    }

    fn first_key(&self) -> Option<&E::Key> {
        self.entries.first().map(E::key)
    }
}

impl<E: Entry> Clone for Chunk<E> {
    /// A chunk is cloned only to be changed, so the clone starts with an empty cache.
    fn clone(&self) -> Self {
        Chunk { entries: self.entries.clone(), cache: E::Cache::default() }
    }
}

/// A run of adjacent chunks.
type Page<E> = Vec<Arc<Chunk<E>>>;

/// A copy-on-write sorted list with unique keys and a cache per chunk.
pub(crate) struct Chunked<E: Entry> {
    pages: Arc<Vec<Arc<Page<E>>>>,
    len: usize,
}

impl<E: Entry> Clone for Chunked<E> {
    fn clone(&self) -> Self {
        Chunked { pages: Arc::clone(&self.pages), len: self.len }
    }
}

impl<E: Entry + fmt::Debug> fmt::Debug for Chunked<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<E: Entry> Default for Chunked<E> {
    fn default() -> Self {
        Chunked { pages: Arc::new(Vec::new()), len: 0 }
    }
}

/// Identifies the content of a list without keeping it: a change moves a list that has a version.
pub(crate) struct Version<E: Entry>(Weak<Vec<Arc<Page<E>>>>);

/// The indexes of a chunk: of its page, and within that page.
#[derive(Debug, Clone, Copy, Default)]
struct Position {
    page: usize,
    chunk: usize,
}

/// Where a key was last found or inserted. That spares the search for the next key of the list, and for
/// the same key in a list with the same keys. No result depends on a hint.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Hint {
    at: Position,
    index: usize,
}

/// Whether there is a chunk boundary between the adjacent entries `before` and `entry`.
fn is_boundary<E: Entry>(before: &E, entry: &E) -> bool {
    entry.opens_chunk() || entry.fills_chunk() || before.fills_chunk()
}

/// Splits sorted entries into chunks at their boundaries.
fn split<E: Entry>(run: impl IntoIterator<Item = E>) -> Vec<Arc<Chunk<E>>> {
    let mut chunks = Vec::new();
    let mut entries: Vec<E> = Vec::new();
    let mut close = |mut entries: Vec<E>| {
        if !entries.is_empty() {
            entries.shrink_to_fit();
            chunks.push(Arc::new(Chunk { entries, cache: E::Cache::default() }));
        }
    };
    for entry in run {
        if entries.last().is_some_and(|before| is_boundary(before, &entry)) {
            close(std::mem::take(&mut entries));
        }
        entries.push(entry);
    }
    close(entries);
    chunks
}

fn into_pages<E: Entry>(chunks: Vec<Arc<Chunk<E>>>) -> Vec<Arc<Page<E>>> {
    let page_chunks = PAGE_CHUNKS.max(chunks.len().isqrt());
    let mut pages = Vec::with_capacity(chunks.len().div_ceil(page_chunks));
    let mut chunks = chunks.into_iter().peekable();
    while chunks.peek().is_some() {
        pages.push(Arc::new(chunks.by_ref().take(page_chunks).collect()));
    }
    pages
}

impl<E: Entry> Chunked<E> {
    /// Builds a list from entries that are sorted and have unique keys.
    pub(crate) fn from_sorted(entries: impl IntoIterator<Item = E>) -> Self {
        let chunks = split(entries);
        let len = chunks.iter().map(|chunk| chunk.entries.len()).sum();
        Chunked { pages: Arc::new(into_pages(chunks)), len }
    }

    pub(crate) fn version(&self) -> Version<E> {
        Version(Arc::downgrade(&self.pages))
    }

    /// Whether the list is unchanged since it had this version.
    pub(crate) fn has_version(&self, version: &Version<E>) -> bool {
        version.0.as_ptr() == Arc::as_ptr(&self.pages)
    }

    /// Number of entries.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no entry.
    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// All chunks in order.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &Chunk<E>> {
        self.pages.iter().flat_map(|page| page.iter()).map(|chunk| &**chunk)
    }

    /// The last chunk whose first key `is_before`. That must hold for all keys up to some point.
    pub(crate) fn last_chunk_from(&self, is_before: impl Fn(&E::Key) -> bool) -> Option<&Chunk<E>> {
        self.chunk(self.locate_by(&is_before)?).filter(|it| it.first_key().is_some_and(&is_before))
    }

    /// All entries in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &E> {
        self.chunks().flat_map(Chunk::entries)
    }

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
        self.insert_near(entry, &mut Hint::default())
    }

    /// Like [`Chunked::insert`], but tries `hint` first and updates it.
    pub(crate) fn insert_near(&mut self, entry: E, hint: &mut Hint) -> Option<E> {
        let (at, found) = if self.is_gap_for(entry.key(), *hint) {
            (hint.at, Err(hint.index))
        } else if let Some(at) = self.locate(entry.key()) {
            (at, self.search(at, entry.key()))
        } else {
            self.len = 1;
            self.insert_run(vec![entry]);
            return None;
        };
        match found {
            Ok(index) => self.change_at(at, index, |old| std::mem::replace(old, entry)),
            Err(index) => {
                *hint = Hint { at, index };
                self.len += 1;
                let entries = &mut self.chunk_mut(at)?.entries;
                // An entry inside a chunk that neither starts nor fills one moves no boundary.
                let before = index.checked_sub(1).and_then(|i| entries.get(i));
                let same_boundaries =
                    before.is_some_and(|b| !is_boundary(b, &entry)) && !entry.fills_chunk();
                // Doubling would leave a third of the memory of all lists unused.
                entries.reserve_exact(if entries.len() == entries.capacity() {
                    1 + entries.len() / 4
                } else {
                    0
                });
                entries.insert(index, entry);
                if !same_boundaries {
                    self.rechunk(at);
                }
                None
            }
        }
    }

    /// Adds sorted entries that follow all others. Returns them if they do not.
    pub(crate) fn append(&mut self, entries: Vec<E>) -> Result<(), Vec<E>> {
        let last = self.locate_by(|_| true);
        let last_key = last.and_then(|at| self.chunk(at)?.entries.last()).map(E::key);
        if entries.first().is_some_and(|first| Some(first.key()) <= last_key) {
            return Err(entries);
        }
        self.len += entries.len();
        let open = last.map(|at| self.remove_chunk(at)).unwrap_or_default();
        let pages = Arc::make_mut(&mut self.pages);
        for chunk in split(open.into_iter().chain(entries)) {
            let limit = PAGE_CHUNKS.max(pages.len());
            match pages.last_mut().filter(|page| page.len() < limit) {
                Some(page) => Arc::make_mut(page).push(chunk),
                None => pages.push(Arc::new(vec![chunk])),
            }
        }
        Ok(())
    }

    /// Changes the entry with this key in place; the key itself must stay as it is.
    pub(crate) fn modify<R>(
        &mut self,
        key: &E::Key,
        change: impl FnOnce(&mut E) -> R,
    ) -> Option<R> {
        let Hint { at, index } = self.find(key)?;
        self.change_at(at, index, change)
    }

    /// Like [`Chunked::modify`], with a hint as for [`Chunked::get_after`].
    pub(crate) fn modify_after<R>(
        &mut self,
        key: &E::Key,
        hint: &mut Hint,
        change: impl FnOnce(&mut E) -> R,
    ) -> Option<R> {
        *hint = self.find_after(key, *hint)?;
        self.change_at(hint.at, hint.index, change)
    }

    /// Removes the entry with this key and returns it.
    pub(crate) fn remove(&mut self, key: &E::Key) -> Option<E> {
        let Hint { at, index } = self.find(key)?;
        let removed = self.chunk_mut(at)?.entries.remove(index);
        self.len -= 1;
        if index == 0 || removed.fills_chunk() {
            self.rechunk(at);
        }
        Some(removed)
    }

    /// Changes entry `index` of a chunk, and recomputes the chunk boundaries if that moves them.
    fn change_at<R>(
        &mut self,
        at: Position,
        index: usize,
        change: impl FnOnce(&mut E) -> R,
    ) -> Option<R> {
        let entry = self.chunk_mut(at)?.entries.get_mut(index)?;
        let before = (entry.opens_chunk(), entry.fills_chunk());
        let result = change(entry);
        if before != (entry.opens_chunk(), entry.fills_chunk()) {
            self.rechunk(at);
        }
        Some(result)
    }

    fn find(&self, key: &E::Key) -> Option<Hint> {
        let at = self.locate(key)?;
        Some(Hint { at, index: self.search(at, key).ok()? })
    }

    fn find_after(&self, key: &E::Key, Hint { at, index }: Hint) -> Option<Hint> {
        let has_key = |place: &Hint| self.entry(*place).is_some_and(|entry| entry.key() == key);
        let in_chunk = Some(Hint { at, index: index + 1 }).filter(has_key);
        let in_next = || self.next(at).map(|at| Hint { at, index: 0 }).filter(has_key);
        in_chunk.or_else(in_next).or_else(|| self.find(key))
    }

    fn entry(&self, Hint { at, index }: Hint) -> Option<&E> {
        self.chunk(at)?.entries.get(index)
    }

    /// The chunk where this key is or would be. None only if the list is empty.
    fn locate(&self, key: &E::Key) -> Option<Position> {
        self.locate_by(|first| first <= key)
    }

    /// The last chunk whose first key `is_before`, or else the first one.
    #[inline]
    fn locate_by(&self, is_before: impl Fn(&E::Key) -> bool) -> Option<Position> {
        let before = |chunk: &Arc<Chunk<E>>| chunk.first_key().is_some_and(&is_before);
        let page =
            self.pages.partition_point(|page| page.first().is_some_and(before)).saturating_sub(1);
        let chunk = self.pages.get(page)?.partition_point(before).saturating_sub(1);
        Some(Position { page, chunk })
    }

    /// Whether `key` belongs between an entry of the hinted chunk and the entry that follows it.
    fn is_gap_for(&self, key: &E::Key, Hint { at, index }: Hint) -> bool {
        let entry = |index| self.entry(Hint { at, index }).map(E::key);
        let after = || entry(index).or_else(|| self.chunk(self.next(at)?)?.first_key());
        index.checked_sub(1).and_then(entry).is_some_and(|before| before < key)
            && after().is_none_or(|after| key < after)
    }

    fn search(&self, at: Position, key: &E::Key) -> Result<usize, usize> {
        let entries = self.chunk(at).map_or(&[][..], Chunk::entries);
        entries.binary_search_by(|entry| entry.key().cmp(key))
    }

    fn chunk(&self, at: Position) -> Option<&Chunk<E>> {
        self.pages.get(at.page)?.get(at.chunk).map(|chunk| &**chunk)
    }

    /// Unshares a chunk, clears its cache, and returns it for modification.
    fn chunk_mut(&mut self, at: Position) -> Option<&mut Chunk<E>> {
        let page = Arc::make_mut(Arc::make_mut(&mut self.pages).get_mut(at.page)?);
        let chunk = Arc::make_mut(page.get_mut(at.chunk)?);
        chunk.cache = E::Cache::default();
        Some(chunk)
    }

    fn next(&self, at: Position) -> Option<Position> {
        if at.chunk + 1 < self.pages.get(at.page)?.len() {
            return Some(Position { chunk: at.chunk + 1, ..at });
        }
        let page = at.page + 1;
        (page < self.pages.len()).then_some(Position { page, chunk: 0 })
    }

    fn previous(&self, at: Position) -> Option<Position> {
        if let Some(chunk) = at.chunk.checked_sub(1) {
            return Some(Position { chunk, ..at });
        }
        let page = at.page.checked_sub(1)?;
        Some(Position { page, chunk: self.pages.get(page)?.len().checked_sub(1)? })
    }

    /// Recomputes the boundaries of a changed, possibly empty chunk, merging with neighbours as needed.
    fn rechunk(&mut self, at: Position) {
        let (previous, next) = (self.previous(at), self.next(at));
        let mut run = self.chunk_mut(at).map_or_else(Vec::new, |c| std::mem::take(&mut c.entries));

        if let Some(next) = next {
            let before = run.last().or_else(|| self.chunk(previous?)?.entries.last());
            let first = self.chunk(next).and_then(|c| c.entries.first());
            if matches!((before, first), (Some(b), Some(f)) if !is_boundary(b, f)) {
                run.append(&mut self.remove_chunk(next));
            }
        }
        self.remove_chunk(at);
        if let Some(previous) = previous {
            let before = self.chunk(previous).and_then(|c| c.entries.last());
            if matches!((before, run.first()), (Some(b), Some(f)) if !is_boundary(b, f)) {
                let mut longer = self.remove_chunk(previous);
                longer.append(&mut run);
                run = longer;
            }
        }
        self.insert_run(run);
    }

    /// Removes a chunk. Earlier positions stay valid.
    fn remove_chunk(&mut self, at: Position) -> Vec<E> {
        let pages = Arc::make_mut(&mut self.pages);
        let Some(page) = pages.get_mut(at.page).map(Arc::make_mut) else { return Vec::new() };
        if at.chunk >= page.len() {
            return Vec::new();
        }
        let removed = Arc::unwrap_or_clone(page.remove(at.chunk));
        let len = page.len();
        let next_len = pages.get(at.page + 1).map(|next| next.len());
        if len == 0 {
            pages.remove(at.page);
        } else if next_len.is_some_and(|next_len| len + next_len <= PAGE_CHUNKS) {
            let mut tail = Arc::unwrap_or_clone(pages.remove(at.page + 1));
            if let Some(page) = pages.get_mut(at.page) {
                Arc::make_mut(page).append(&mut tail);
            }
        }
        removed.entries
    }

    /// Inserts a run of adjacent entries, none of which is in the list, as new chunks.
    fn insert_run(&mut self, run: Vec<E>) {
        let Some(first) = run.first() else { return };
        let position = self.locate(first.key()).map(|at| {
            let is_after = self.chunk(at).and_then(Chunk::first_key) < Some(first.key());
            Position { chunk: at.chunk + usize::from(is_after), ..at }
        });
        let chunks = split(run);
        let pages = Arc::make_mut(&mut self.pages);
        let Some(at) = position else {
            *pages = into_pages(chunks);
            return;
        };
        let Some(page) = pages.get_mut(at.page).map(Arc::make_mut) else { return };
        page.splice(at.chunk..at.chunk, chunks);
        let len = page.len();
        if len > PAGE_CHUNKS.max(pages.len())
            && let Some(page) = pages.get_mut(at.page).map(Arc::make_mut)
        {
            let tail = page.split_off(len / 2);
            pages.insert(at.page + 1, Arc::new(tail));
        }
    }
}
