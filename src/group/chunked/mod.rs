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
//!
//! A search takes an `order`: a function that compares an entry with the wanted one. So an entry need not
//! contain its key. [`keyed`] has the methods for those that do.

use std::cmp::Ordering;
use std::fmt;
use std::sync::{Arc, Weak};

mod keyed;
#[cfg(test)]
mod tests;

pub(crate) use keyed::Keyed;

/// A page is split when it has more chunks than this and than there are pages. A change copies one
/// page and the page list, so both should grow at the same rate.
const PAGE_CHUNKS: usize = 8;

/// An element of a [`Chunked`] list.
pub(crate) trait Entry: Clone {
    /// Data cached per chunk until one of its entries changes.
    type Cache: Default;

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

    /// The last chunk whose first entry `is_before`. That must hold for all entries up to some point.
    pub(crate) fn last_chunk_from(&self, is_before: impl Fn(&E) -> bool) -> Option<&Chunk<E>> {
        self.chunk(self.locate(&is_before)?).filter(|it| it.entries.first().is_some_and(&is_before))
    }

    /// All entries in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &E> {
        self.chunks().flat_map(Chunk::entries)
    }

    /// The entries from the first one on for which `is_before` does not hold.
    pub(crate) fn iter_from(&self, is_before: impl Fn(&E) -> bool) -> impl Iterator<Item = &E> {
        let chunks = std::iter::successors(self.locate(&is_before), |at| self.next(*at));
        let entries = chunks.filter_map(|at| self.chunk(at)).flat_map(Chunk::entries);
        entries.skip_while(move |it| is_before(it))
    }

    /// The last entry.
    pub(crate) fn last(&self) -> Option<&E> {
        self.pages.last()?.last()?.entries.last()
    }

    /// Inserts an entry, and returns the one that it replaces, if any. Tries `hint` first and updates it.
    pub(crate) fn insert_near(
        &mut self,
        entry: E,
        hint: &mut Hint,
        order: impl Fn(&E) -> Ordering,
    ) -> Option<E> {
        let found = if self.is_gap(*hint, &order) { Some(Err(*hint)) } else { self.search(order) };
        *hint = found.and_then(Result::err).unwrap_or(*hint);
        self.store(found, entry)
    }

    /// Stores an entry where a search for it has ended.
    fn store(&mut self, found: Option<Result<Hint, Hint>>, entry: E) -> Option<E> {
        match found {
            Some(Ok(old)) => return self.change_at(old, |old| std::mem::replace(old, entry)),
            Some(Err(gap)) => self.insert_at(gap, entry),
            None => *self = Chunked::from_sorted([entry]),
        }
        None
    }

    fn insert_at(&mut self, Hint { at, index }: Hint, entry: E) {
        self.len += 1;
        let Some(Chunk { entries, .. }) = self.chunk_mut(at) else { return };
        // An entry inside a chunk that neither starts nor fills one moves no boundary.
        let before = index.checked_sub(1).and_then(|i| entries.get(i));
        let same_boundaries = before.is_some_and(|b| !is_boundary(b, &entry));
        // Doubling would leave a third of the memory of all lists unused.
        if entries.len() == entries.capacity() {
            entries.reserve_exact(1 + entries.len() / 4);
        }
        entries.insert(index, entry);
        if !same_boundaries {
            self.rechunk(at);
        }
    }

    /// Adds sorted entries that follow all others.
    pub(crate) fn append(&mut self, entries: Vec<E>) {
        self.len += entries.len();
        let open = self.locate(|_| true).map(|at| self.remove_chunk(at)).unwrap_or_default();
        let pages = Arc::make_mut(&mut self.pages);
        for chunk in split(open.into_iter().chain(entries)) {
            let limit = PAGE_CHUNKS.max(pages.len());
            match pages.last_mut().filter(|page| page.len() < limit) {
                Some(page) => Arc::make_mut(page).push(chunk),
                None => pages.push(Arc::new(vec![chunk])),
            }
        }
    }

    /// Removes the wanted entry and returns it. Tries `hint` first and updates it.
    pub(crate) fn remove_near(
        &mut self,
        hint: &mut Hint,
        order: impl Fn(&E) -> Ordering,
    ) -> Option<E> {
        if self.entry(*hint).is_none_or(|it| order(it).is_ne()) {
            *hint = self.search(order)?.ok()?;
        }
        let Hint { at, index } = *hint;
        let removed = self.chunk_mut(at)?.entries.remove(index);
        self.len -= 1;
        if index == 0 || removed.fills_chunk() {
            self.rechunk(at);
        }
        Some(removed)
    }

    /// Changes an entry, and recomputes the chunk boundaries if that moves them.
    fn change_at<R>(
        &mut self,
        Hint { at, index }: Hint,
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

    fn entry(&self, Hint { at, index }: Hint) -> Option<&E> {
        self.chunk(at)?.entries.get(index)
    }

    /// Where the wanted entry is, or else where it belongs. `None` only if the list is empty.
    #[inline]
    fn search(&self, order: impl Fn(&E) -> Ordering) -> Option<Result<Hint, Hint>> {
        let at = self.locate(|first| order(first).is_le())?;
        let place = |index| Hint { at, index };
        Some(self.chunk(at)?.entries.binary_search_by(order).map(place).map_err(place))
    }

    /// The last chunk whose first entry `is_before`, or else the first one.
    #[inline]
    fn locate(&self, is_before: impl Fn(&E) -> bool) -> Option<Position> {
        let before = |chunk: &Arc<Chunk<E>>| chunk.entries.first().is_some_and(&is_before);
        let page =
            self.pages.partition_point(|page| page.first().is_some_and(before)).saturating_sub(1);
        let chunk = self.pages.get(page)?.partition_point(before).saturating_sub(1);
        Some(Position { page, chunk })
    }

    /// Whether the wanted entry belongs between an entry of the hinted chunk and the one that follows it.
    fn is_gap(&self, Hint { at, index }: Hint, order: impl Fn(&E) -> Ordering) -> bool {
        let entry = |index| self.entry(Hint { at, index });
        let after = || entry(index).or_else(|| self.entry(Hint { at: self.next(at)?, index: 0 }));
        index.checked_sub(1).and_then(entry).is_some_and(|before| order(before).is_lt())
            && after().is_none_or(|after| order(after).is_gt())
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
    fn rechunk(&mut self, mut at: Position) {
        let (previous, next) = (self.previous(at), self.next(at));
        let mut run = self.take_entries(at);

        if let Some(next) = next {
            let before = run.last().or_else(|| self.chunk(previous?)?.entries.last());
            let first = self.chunk(next).and_then(|c| c.entries.first());
            if matches!((before, first), (Some(b), Some(f)) if !is_boundary(b, f)) {
                run.append(&mut self.remove_chunk(next));
            }
        }
        if let Some(previous) = previous {
            let before = self.chunk(previous).and_then(|c| c.entries.last());
            if matches!((before, run.first()), (Some(b), Some(f)) if !is_boundary(b, f)) {
                self.remove_chunk(at);
                let mut longer = self.take_entries(previous);
                longer.append(&mut run);
                (at, run) = (previous, longer);
            }
        }
        if run.is_empty() {
            self.remove_chunk(at);
        } else {
            self.replace_chunk(at, split(run));
        }
    }

    fn take_entries(&mut self, at: Position) -> Vec<E> {
        self.chunk_mut(at).map_or_else(Vec::new, |chunk| std::mem::take(&mut chunk.entries))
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

    fn replace_chunk(&mut self, at: Position, chunks: Vec<Arc<Chunk<E>>>) {
        let pages = Arc::make_mut(&mut self.pages);
        let Some(page) = pages.get_mut(at.page).map(Arc::make_mut) else { return };
        page.splice(at.chunk..=at.chunk, chunks);
        let len = page.len();
        if len > PAGE_CHUNKS.max(pages.len())
            && let Some(page) = pages.get_mut(at.page).map(Arc::make_mut)
        {
            let tail = page.split_off(len / 2);
            pages.insert(at.page + 1, Arc::new(tail));
        }
    }
}
