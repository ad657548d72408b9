//! The memory of a client connection. hyper's read buffer grows with the reads, and never shrinks.

use std::io;
use std::time::Duration;

use crate::memory::{Lease, Spare, Use};

/// The memory of a new connection with a request, without and with TLS.
const CONNECTION_BYTES: [usize; 2] = [16 << 10, 48 << 10];
/// hyper doubles its buffer when a read fills it, so these reads keep it at 8 and at 128 KiB.
const SMALL_READ_BYTES: usize = (8 << 10) - 1;
const LARGE_READ_BYTES: usize = (128 << 10) - 1;
/// How often a long request head is copied: by hyper's buffer, and as a grouping key or a query.
const HEAD_COPIES: usize = 8;

#[derive(Debug)]
pub(in crate::http) struct Buffers {
    lease: Lease,
    /// The bytes so far of the request head that is arriving.
    head_bytes: usize,
    /// The most that the next read may return.
    pub(super) read_max: usize,
}

impl Buffers {
    /// Waits until there is memory for another connection.
    pub(in crate::http) async fn new(has_tls: bool) -> Buffers {
        let [plain, tls] = CONNECTION_BYTES;
        let mut lease = Lease::new(Use::Connection, 0);
        let _never_fails = lease.grow(if has_tls { tls } else { plain }, Duration::MAX).await;
        Buffers { lease, head_bytes: 0, read_max: SMALL_READ_BYTES }
    }

    /// Accounts for a read. Fails if there is no memory for the long request head that it continues.
    pub(super) fn on_read(&mut self, bytes: usize, continues_head: bool) -> io::Result<()> {
        if bytes == SMALL_READ_BYTES && Spare::default().take(4 * LARGE_READ_BYTES) {
            self.read_max = LARGE_READ_BYTES;
        }
        let before = if continues_head { self.head_bytes } else { 0 };
        self.head_bytes = before + bytes;
        if before < 2 * SMALL_READ_BYTES
            || self.lease.try_grow(HEAD_COPIES * self.head_bytes).is_ok()
        {
            return Ok(());
        }
        Err(io::Error::other("no memory for a long request head (--limits.memory)"))
    }
}
