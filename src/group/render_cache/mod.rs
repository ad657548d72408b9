//! Caches of rendered and compressed scrape output, per chunk of a `Chunked` list.
//!
//! A chunk caches its text in parts of about 24 lines, each with a hash of what it shows. A part is
//! rendered again when that hash differs. Chunk boundaries depend on content, not on history, so all
//! replicas compress to the same bytes. Uncompressed protobuf is not cached.

pub(super) mod deflate;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};

use crate::group::render_cache::deflate::Deflated;

/// The encodings whose renderings are cached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CachedEncoding {
    Text,
    Delimited,
}

/// The cache of one chunk. It is cleared when the chunk's entries or their shapes change.
///
/// New values do not touch it. Instead, a scrape compares the stamps of a part's groups with those for
/// which its pieces were rendered. If they differ, the values of the part's families decide.
#[derive(Debug, Default)]
pub(crate) struct RenderCache {
    info: OnceLock<ChunkInfo>,
    /// By part of the chunk.
    parts: Mutex<Vec<Pieces>>,
}

#[derive(Debug, Default)]
struct Pieces {
    /// The sum of the stamps of the rendered groups, and the hash of the rendered values.
    groups: u64,
    families: u64,
    list: Vec<(CachedEncoding, Piece)>,
}

/// The output for one part of a chunk, or a section of it if the part is large.
#[derive(Debug, Clone)]
pub(crate) enum Piece {
    Plain(Bytes),
    Deflated(Deflated),
}

impl Piece {
    pub(crate) fn bytes(&self) -> &Bytes {
        match self {
            Piece::Plain(bytes) | Piece::Deflated(Deflated { bytes, .. }) => bytes,
        }
    }
}

/// Identifies a cached piece of a chunk.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PieceKey {
    /// The position of the part in the chunk.
    pub(crate) part: usize,
    /// The sum of the stamps of the part's groups.
    pub(crate) groups: u64,
    pub(crate) encoding: CachedEncoding,
    pub(crate) is_compressed: bool,
}

/// Cached properties of a chunk's entries that every scrape needs.
#[derive(Debug, Default)]
pub(crate) struct ChunkInfo {
    /// Whether a name is outside the legacy character set, so that output depends on the escaping scheme.
    pub(crate) needs_escaping: bool,
    /// The first help text that is not empty.
    pub(crate) help: Option<Arc<str>>,
}

impl RenderCache {
    pub(crate) fn info(&self, compute: impl FnOnce() -> ChunkInfo) -> &ChunkInfo {
        self.info.get_or_init(compute)
    }

    /// Locks a part, so that other scrapes wait for its pieces instead of rendering them too. `None` if
    /// it has none, unless the caller `may_add` them. `families` returns the hash of its values.
    pub(crate) fn lock(
        &self,
        key: PieceKey,
        may_add: bool,
        families: impl FnOnce() -> u64,
    ) -> Option<LockedPart<'_>> {
        let mut parts = self.parts.lock();
        if may_add && let Some(missing) = (key.part + 1).checked_sub(parts.len()) {
            parts.reserve_exact(missing);
            parts.resize_with(key.part + 1, Pieces::default);
        }
        let mut pieces = MutexGuard::try_map(parts, |parts| parts.get_mut(key.part)).ok()?;
        if std::mem::replace(&mut pieces.groups, key.groups) != key.groups {
            let families = families();
            if std::mem::replace(&mut pieces.families, families) != families {
                pieces.list.clear();
            }
        }
        Some(LockedPart { pieces, key })
    }

    pub(crate) fn clear(&self) {
        *self.parts.lock() = Vec::new();
    }

    /// The size of the cached output in bytes. A piece that is being rendered does not count.
    pub(crate) fn bytes(&self) -> usize {
        let Some(parts) = self.parts.try_lock() else { return 0 };
        parts.iter().flat_map(|part| &part.list).map(|(_, piece)| piece.bytes().len()).sum()
    }
}

/// One rendering of one part of a chunk.
pub(crate) struct LockedPart<'c> {
    pieces: MappedMutexGuard<'c, Pieces>,
    key: PieceKey,
}

impl LockedPart<'_> {
    /// Its pieces in order; none if it is not cached.
    pub(crate) fn pieces(&self) -> impl Iterator<Item = Piece> {
        let is_wanted = |(encoding, piece): &&(CachedEncoding, Piece)| {
            *encoding == self.key.encoding
                && matches!(piece, Piece::Deflated(_)) == self.key.is_compressed
        };
        self.pieces.list.iter().filter(is_wanted).map(|(_, piece)| piece.clone())
    }

    pub(crate) fn store(mut self, pieces: &[Piece]) {
        self.pieces.list.reserve_exact(pieces.len());
        self.pieces.list.extend(pieces.iter().map(|piece| (self.key.encoding, piece.clone())));
    }
}
