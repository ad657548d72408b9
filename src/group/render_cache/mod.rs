//! Caches of rendered and compressed scrape output, per chunk and page of a `Chunked` list.

pub(super) mod deflate;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use crate::group::render_cache::deflate::Deflated;

/// The encodings whose renderings are cached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CachedEncoding {
    Text,
    Delimited,
}

/// The cache of one chunk. It is cleared when the chunk changes, so it is never stale.
#[derive(Debug, Default)]
pub(crate) struct RenderCache {
    info: OnceLock<ChunkInfo>,
    text: EncodingCache,
    /// Allocated on first use, since few scrapers request protobuf.
    delimited: OnceLock<Box<EncodingCache>>,
}

/// Cached properties of a chunk's entries that every scrape needs.
#[derive(Debug, Default)]
pub(crate) struct ChunkInfo {
    /// Whether a name is outside the legacy character set, so that output depends on the escaping scheme.
    pub(crate) needs_escaping: bool,
    /// The first help text that is not empty.
    pub(crate) help: Option<Arc<str>>,
}

/// A chunk's cached output in one encoding, plain and compressed.
#[derive(Debug, Default)]
pub(crate) struct EncodingCache {
    pub(crate) plain: OnceLock<Bytes>,
    pub(crate) deflated: OnceLock<Deflated>,
}

/// The compressed output of all chunks of a page, concatenated, so that a scrape need not visit the
/// chunks of an unchanged page.
#[derive(Debug, Default)]
pub(crate) struct JoinedCache {
    text: OnceLock<Deflated>,
    delimited: OnceLock<Deflated>,
}

impl JoinedCache {
    pub(crate) fn for_encoding(&self, encoding: CachedEncoding) -> &OnceLock<Deflated> {
        match encoding {
            CachedEncoding::Text => &self.text,
            CachedEncoding::Delimited => &self.delimited,
        }
    }

    /// The size of the cached output in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let joined = [&self.text, &self.delimited].into_iter().filter_map(OnceLock::get);
        joined.map(|joined| joined.bytes.len()).sum()
    }
}

impl RenderCache {
    pub(crate) fn info(&self, compute: impl FnOnce() -> ChunkInfo) -> &ChunkInfo {
        self.info.get_or_init(compute)
    }

    pub(crate) fn for_encoding(&self, encoding: CachedEncoding) -> &EncodingCache {
        match encoding {
            CachedEncoding::Text => &self.text,
            CachedEncoding::Delimited => self.delimited.get_or_init(Box::default),
        }
    }

    /// The size of the cached output in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let delimited = self.delimited.get().map_or(0, |cache| cache.bytes());
        self.text.bytes() + delimited
    }
}

impl EncodingCache {
    fn bytes(&self) -> usize {
        let plain = self.plain.get().map_or(0, Bytes::len);
        plain + self.deflated.get().map_or(0, |deflated| deflated.bytes.len())
    }
}
