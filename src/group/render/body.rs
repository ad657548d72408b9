//! Assembles a scrape body from pieces, most of which are cached from earlier scrapes.

use bytes::Bytes;

use crate::group::model::StoredFamily;
use crate::group::render_cache::deflate::{Deflater, GZIP_HEADER, Gzip};
use crate::group::render_cache::{CachedEncoding, Piece, PieceKey, RenderCache};

/// Uncached output is collected into frames of about this size.
const FRAME_BYTES: usize = 64 << 10;
/// Pieces of at least this size are shared; smaller ones are copied.
const SHARED_FRAME_MIN: usize = 512;

/// The body of a scrape, ready to be sent.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Exposition {
    /// The body in pieces; most share their bytes with the state's caches.
    pub frames: Vec<Bytes>,
    /// The total length of the frames.
    pub len: usize,
}

impl Exposition {
    /// Copies the body into one buffer.
    pub fn to_vec(&self) -> Vec<u8> {
        self.frames.concat()
    }
}

/// A scrape body under construction.
pub(crate) struct Body<'r> {
    /// The finished frames.
    done: Exposition,
    /// Bytes for the next frame.
    open: Vec<u8>,
    /// Uncached output, collected before compression so that it compresses well.
    pending: Vec<u8>,
    gzip: Option<Gzip>,
    /// Whether new renderings are cached for the next scrape.
    keep: bool,
    /// Created on first use, because it is large.
    deflater: Option<Box<Deflater>>,
    /// Bytes of `done` and `open` that are not shared with a cache.
    unshared_bytes: usize,
    /// Reserves memory: returns whether the body may hold this many unshared bytes in total.
    reserve: &'r mut dyn FnMut(usize) -> bool,
    /// Whether a reservation has failed; all further output is discarded.
    over_budget: bool,
}

impl<'r> Body<'r> {
    pub(crate) fn new(gzip: bool, keep: bool, reserve: &'r mut dyn FnMut(usize) -> bool) -> Self {
        Body {
            done: Exposition::default(),
            open: if gzip { GZIP_HEADER.to_vec() } else { Vec::new() },
            pending: Vec::new(),
            gzip: gzip.then_some(Gzip::EMPTY),
            keep,
            deflater: None,
            unshared_bytes: 0,
            reserve,
            over_budget: false,
        }
    }

    /// Appends the piece of a part from `cache`, calling `render` on a miss. The piece shows `families`, and `groups`
    /// is the sum of the stamps of their groups.
    pub(crate) fn append_cached<'f, F: Iterator<Item = &'f StoredFamily>>(
        &mut self,
        (cache, part, encoding): (&RenderCache, usize, CachedEncoding),
        (groups, families): (u64, impl Fn() -> F),
        render: impl Fn(&mut Vec<u8>),
    ) {
        // A compressed piece is the same with and without the cache, so it starts at the same byte.
        if self.is_compressed() || self.keep {
            self.flush_pending();
        }
        let key = PieceKey { part, groups, encoding, is_compressed: self.is_compressed() };
        let stamp = || families().map(|it| it.content.digest.stamp()).fold(0, u64::wrapping_add);
        let cached = cache.get_or_render(key, stamp, || {
            self.keep.then(|| {
                render(&mut self.pending);
                self.take_pending()
            })
        });
        if let Some(piece) = cached {
            self.flush_pending();
            self.append(&piece, Ownership::Cached);
        } else if self.try_reserve_for(families()) {
            render(self.buffer());
            if self.is_compressed() {
                self.flush_pending();
            }
        }
    }

    /// Whether the body is compressed.
    pub(crate) fn is_compressed(&self) -> bool {
        self.gzip.is_some()
    }

    /// The buffer for uncached output.
    pub(crate) fn buffer(&mut self) -> &mut Vec<u8> {
        if self.pending.len() >= FRAME_BYTES {
            self.flush_pending();
        }
        if self.over_budget {
            self.pending.clear();
        }
        &mut self.pending
    }

    /// Reserves memory for `bytes` more before they are rendered. Returns whether that succeeded.
    pub(crate) fn try_reserve(&mut self, bytes: usize) -> bool {
        let bytes = self.unshared_bytes.saturating_add(self.pending.len()).saturating_add(bytes);
        self.over_budget = self.over_budget || !(self.reserve)(bytes);
        !self.over_budget
    }

    /// Reserves memory for the samples of these families, whose length is not known yet.
    pub(crate) fn try_reserve_for<'f>(
        &mut self,
        families: impl Iterator<Item = &'f StoredFamily>,
    ) -> bool {
        self.try_reserve(families.map(|family| 2 * family.content.metrics_len).sum())
    }

    /// Returns the body, or `None` if it exceeded the memory budget.
    pub(crate) fn finish(mut self) -> Option<Exposition> {
        self.flush_pending();
        if let Some(gzip) = self.gzip.take() {
            self.open.extend_from_slice(&gzip.finish());
        }
        self.close_frame();
        self.try_reserve(0).then_some(self.done)
    }

    fn flush_pending(&mut self) {
        if !self.pending.is_empty() {
            let piece = self.take_pending();
            self.append(&piece, Ownership::Exclusive);
        }
    }

    /// Turns the pending output into a piece.
    fn take_pending(&mut self) -> Piece {
        let piece = if self.is_compressed() {
            Piece::Deflated(self.deflater.get_or_insert_default().deflate(&self.pending))
        } else if self.pending.len() < FRAME_BYTES {
            Piece::Plain(Bytes::copy_from_slice(&self.pending))
        } else {
            Piece::Plain(std::mem::take(&mut self.pending).into_boxed_slice().into())
        };
        self.pending.clear();
        self.pending.shrink_to(2 * FRAME_BYTES);
        piece
    }

    /// Appends final bytes: a large piece becomes a frame, a small one is copied to the open frame.
    fn append(&mut self, piece: &Piece, ownership: Ownership) {
        if let (Some(gzip), Piece::Deflated(deflated)) = (&mut self.gzip, piece) {
            gzip.add(deflated);
        }
        let piece = piece.bytes();
        let is_small = piece.len() < SHARED_FRAME_MIN;
        self.unshared_bytes +=
            if is_small || ownership == Ownership::Exclusive { piece.len() } else { 0 };
        if !self.try_reserve(0) {
            return;
        }
        if !is_small {
            self.close_frame();
            self.add_frame(piece.clone());
            return;
        }
        if self.open.len() + piece.len() > FRAME_BYTES {
            self.close_frame();
        }
        self.open.extend_from_slice(piece);
    }

    fn close_frame(&mut self) {
        if !self.open.is_empty() {
            let frame = Bytes::from(std::mem::take(&mut self.open));
            self.add_frame(frame);
        }
    }

    fn add_frame(&mut self, frame: Bytes) {
        self.done.len += frame.len();
        self.unshared_bytes += size_of::<Bytes>();
        self.done.frames.push(frame);
    }
}

/// Whether the bytes of a piece count against the body's memory budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ownership {
    /// Shared with a cache of the state.
    Cached,
    /// Held only by this body.
    Exclusive,
}
