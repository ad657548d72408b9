//! Assembles a scrape body from pieces, most of which are cached from earlier scrapes.

use bytes::Bytes;

use crate::group::render_cache::EncodingCache;
use crate::group::render_cache::deflate::{Deflated, Deflater, GZIP_HEADER, Gzip};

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
    /// Created on first use, because it takes 256 KiB.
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

    /// Appends a cacheable piece, calling `render` on a cache miss.
    pub(crate) fn append_cached(
        &mut self,
        cache: &EncodingCache,
        render: impl FnOnce(&mut Vec<u8>),
    ) {
        if !self.keep {
            return self.append_without_caching(cache, render);
        }
        if self.is_compressed() {
            let piece = self.deflated(cache, render);
            return self.append_compressed(piece);
        }
        self.flush_pending();
        self.push(cache.plain.get_or_init(|| rendered(render)), Ownership::Cached);
    }

    /// Returns the compressed piece from the cache, filling the cache on a miss.
    pub(crate) fn deflated<'c>(
        &mut self,
        cache: &'c EncodingCache,
        render: impl FnOnce(&mut Vec<u8>),
    ) -> &'c Deflated {
        cache.deflated.get_or_init(|| {
            let plain = cache.plain.get().cloned().unwrap_or_else(|| rendered(render));
            self.deflater.get_or_insert_default().deflate(&plain)
        })
    }

    /// Appends a cached, compressed piece. Does nothing unless the body is compressed.
    pub(crate) fn append_compressed(&mut self, piece: &Deflated) {
        self.flush_pending();
        if let Some(gzip) = &mut self.gzip {
            gzip.add(piece);
            self.push(&piece.bytes, Ownership::Cached);
        }
    }

    /// Like [`Body::append_cached`], but does not fill the cache on a miss.
    fn append_without_caching(&mut self, cache: &EncodingCache, render: impl FnOnce(&mut Vec<u8>)) {
        if self.gzip.is_none() && cache.plain.get().is_none() {
            return render(self.buffer());
        }
        self.flush_pending();
        let Body { gzip, deflater, .. } = self;
        let Some(gzip) = gzip else {
            if let Some(piece) = cache.plain.get() {
                self.push(piece, Ownership::Cached);
            }
            return;
        };
        let fresh;
        let (piece, ownership) = if let Some(piece) = cache.deflated.get() {
            (piece, Ownership::Cached)
        } else {
            let mut rendered = Vec::new();
            let plain: &[u8] = if let Some(plain) = cache.plain.get() {
                plain
            } else {
                render(&mut rendered);
                &rendered
            };
            fresh = deflater.get_or_insert_default().deflate(plain);
            (&fresh, Ownership::Exclusive)
        };
        gzip.add(piece);
        self.push(&piece.bytes, ownership);
    }

    /// Whether new renderings are cached for the next scrape.
    pub(crate) fn is_caching(&self) -> bool {
        self.keep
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
        if self.pending.is_empty() {
            return;
        }
        let plain = std::mem::take(&mut self.pending);
        if let Some(gzip) = &mut self.gzip {
            let deflated: Deflated = self.deflater.get_or_insert_default().deflate(&plain);
            gzip.add(&deflated);
            self.push(&deflated.bytes, Ownership::Exclusive);
        } else {
            // Drop the spare capacity.
            self.push(&Bytes::from(plain.into_boxed_slice()), Ownership::Exclusive);
        }
    }

    /// Appends final bytes: a large piece becomes a frame, a small one is copied to the open frame.
    fn push(&mut self, piece: &Bytes, ownership: Ownership) {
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

fn rendered(render: impl FnOnce(&mut Vec<u8>)) -> Bytes {
    let mut out = Vec::new();
    render(&mut out);
    Bytes::from(out.into_boxed_slice())
}

/// Whether the bytes of a piece count against the body's memory budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ownership {
    /// Shared with a cache of the state.
    Cached,
    /// Held only by this body.
    Exclusive,
}
