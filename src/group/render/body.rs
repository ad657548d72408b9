//! Assembles a scrape body from pieces, most of which are cached from earlier scrapes.

use bytes::Bytes;

use crate::exposition::text::render::Output;
use crate::group::model::Hashes;
use crate::group::render::families::Keyed;
use crate::group::render_cache::deflate::{Deflater, GZIP_HEADER, Gzip};
use crate::group::render_cache::{CachedEncoding, LockedPart, Piece, PieceKey, RenderCache};

/// Output is cut into pieces, and collected into frames, of about this size.
const FRAME_BYTES: usize = 64 << 10;
/// Pieces of at least this size are shared; smaller ones are copied.
const SHARED_FRAME_MIN: usize = 512;

/// The body of a scrape, ready to be sent.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Exposition {
    /// The body in pieces; most share their bytes with the state's caches.
    pub(crate) frames: Vec<Bytes>,
    /// The total length of the frames.
    pub(crate) len: usize,
}

impl Exposition {
    /// Copies the body into one buffer.
    pub(crate) fn to_vec(&self) -> Vec<u8> {
        self.frames.concat()
    }
}

/// Receives a body while it is rendered. It may block.
pub(crate) trait Sink {
    /// Takes the next frame, which may share its bytes with a cache. False ends the rendering.
    fn send(&mut self, frame: Bytes, is_shared: bool) -> bool;

    /// Whether the caches may grow by this many bytes. It must not block.
    fn may_cache(&mut self, bytes: usize) -> bool;
}

/// Collects an entire body, for as long as `reserve` grants the bytes that it does not share.
pub(super) struct Collector<'r> {
    pub(super) body: Exposition,
    pub(super) unshared_bytes: usize,
    pub(super) reserve: &'r mut dyn FnMut(usize) -> bool,
}

impl Sink for Collector<'_> {
    fn send(&mut self, frame: Bytes, is_shared: bool) -> bool {
        self.unshared_bytes += size_of::<Bytes>() + if is_shared { 0 } else { frame.len() };
        self.body.len += frame.len();
        self.body.frames.push(frame);
        (self.reserve)(self.unshared_bytes)
    }

    fn may_cache(&mut self, _: usize) -> bool {
        true
    }
}

/// A scrape body under construction.
pub(super) struct Body<'s, 'v> {
    sink: &'s mut dyn Sink,
    hashes: &'v Hashes,
    /// A buffer for the versions of the families in a part.
    versions: Vec<u8>,
    /// Bytes for the next frame.
    open: Vec<u8>,
    /// Uncached output, collected before compression so that it compresses well.
    pending: Vec<u8>,
    /// The part that is being rendered for its cache. Nothing is sent while it is locked.
    caching: Option<LockedPart<'v>>,
    /// The pieces that are not sent yet.
    pieces: Vec<Piece>,
    gzip: Option<Gzip>,
    /// Whether new renderings are cached for the next scrape.
    keep: bool,
    /// Created on first use, because it is large.
    deflater: Option<Box<Deflater>>,
    /// Whether the sink has ended the rendering; all further output is discarded.
    pub(super) is_aborted: bool,
}

impl Output for Body<'_, '_> {
    #[inline]
    fn buffer(&mut self) -> &mut Vec<u8> {
        if self.pending.len() >= FRAME_BYTES {
            self.flush_pending();
        }
        &mut self.pending
    }

    fn is_aborted(&self) -> bool {
        self.is_aborted
    }
}

impl<'s, 'v> Body<'s, 'v> {
    pub(super) fn new(hashes: &'v Hashes, gzip: bool, keep: bool, sink: &'s mut dyn Sink) -> Self {
        Body {
            sink,
            hashes,
            versions: Vec::new(),
            open: if gzip { GZIP_HEADER.to_vec() } else { Vec::new() },
            pending: Vec::new(),
            caching: None,
            pieces: Vec::new(),
            gzip: gzip.then_some(Gzip::EMPTY),
            keep,
            deflater: None,
            is_aborted: false,
        }
    }

    /// Appends the pieces of a part from `cache`, calling `render` on a miss. They show `families`, and
    /// `groups` is the sum of the stamps of their groups.
    pub(super) fn append_cached<F: Iterator<Item = Keyed<'v>>>(
        &mut self,
        (cache, part, encoding): (&'v RenderCache, usize, CachedEncoding),
        (groups, families): (u64, impl Fn() -> F),
        render: impl Fn(&mut Self),
    ) {
        // A compressed piece is the same with and without the cache, so it starts at the same byte.
        let is_separate = self.is_compressed() || self.keep;
        if is_separate {
            self.flush_pending();
        }
        let key = PieceKey { part, groups, encoding, is_compressed: self.is_compressed() };
        let stamp = || {
            self.versions.clear();
            families().for_each(|(_, it)| self.versions.extend(it.content.version()));
            self.hashes.versions(&self.versions)
        };
        let locked = cache.lock(key, self.keep, stamp);
        self.pieces.extend(locked.iter().flat_map(LockedPart::pieces));
        self.caching = locked.filter(|_| self.keep && self.pieces.is_empty());
        if self.pieces.is_empty() {
            render(self);
            if is_separate {
                self.flush_pending();
            }
            let Some(locked) = self.caching.take().filter(|_| !self.is_aborted) else { return };
            locked.store(&self.pieces);
        }
        self.flush_pending();
        self.append_pieces(true);
    }

    /// Whether the body is compressed.
    pub(super) fn is_compressed(&self) -> bool {
        self.gzip.is_some()
    }

    /// Returns whether the sink has taken the entire body.
    pub(super) fn finish(mut self) -> bool {
        self.flush_pending();
        if let Some(gzip) = self.gzip.take() {
            self.open.extend_from_slice(&gzip.finish());
        }
        self.close_frame();
        !self.is_aborted
    }

    /// Turns the pending output into a piece.
    fn flush_pending(&mut self) {
        if self.pending.is_empty() || self.is_aborted {
            return self.pending.clear();
        }
        let piece = if self.is_compressed() {
            Piece::Deflated(self.deflater.get_or_insert_default().deflate(&self.pending))
        } else {
            Piece::Plain(Bytes::copy_from_slice(&self.pending))
        };
        self.pending.clear();
        self.pending.shrink_to(2 * FRAME_BYTES);
        if self.caching.is_none() {
            return self.append(&piece, false);
        }
        self.keep = self.sink.may_cache(piece.bytes().len());
        self.pieces.push(piece);
        if !self.keep {
            self.caching = None;
            self.append_pieces(false);
        }
    }

    fn append_pieces(&mut self, are_shared: bool) {
        let mut pieces = std::mem::take(&mut self.pieces);
        for piece in pieces.drain(..) {
            self.append(&piece, are_shared);
        }
        self.pieces = pieces;
    }

    /// Appends final bytes: a large piece becomes a frame, a small one is copied to the open frame.
    fn append(&mut self, piece: &Piece, is_shared: bool) {
        if let (Some(gzip), Piece::Deflated(deflated)) = (&mut self.gzip, piece) {
            gzip.add(deflated);
        }
        let piece = piece.bytes();
        if piece.len() >= SHARED_FRAME_MIN {
            self.close_frame();
            return self.send(piece.clone(), is_shared);
        }
        if self.open.len() + piece.len() > FRAME_BYTES {
            self.close_frame();
        }
        self.open.extend_from_slice(piece);
    }

    fn close_frame(&mut self) {
        if !self.open.is_empty() {
            let frame = Bytes::from(std::mem::take(&mut self.open));
            self.send(frame, false);
        }
    }

    fn send(&mut self, frame: Bytes, is_shared: bool) {
        self.is_aborted = self.is_aborted || !self.sink.send(frame, is_shared);
    }
}
