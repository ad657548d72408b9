//! How long a request may have waited before the replica began to serve it.
//!
//! The kernel accepts connections and bytes while the process is paused, and their clients may give up
//! and push elsewhere. So every pause since a socket was last empty counts against the requests in it.
//! After a pause, each socket is checked until it is found empty. Otherwise no system call is needed.
//!
//! The kernel's receive time is no substitute: it is that of the newest bytes, such as the TLS alert
//! of a client that gives up.

use std::future::poll_fn;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::futures::OwnedNotified;

use super::listener::{Listener, Socket};
use super::pauses::{Pauses, Reading};
use crate::limits::ACCEPT_QUEUE_LEN;
use crate::telemetry::client_log::Peer;

/// How long a request has been kept waiting by pauses, and by earlier requests on its connection.
#[derive(Clone)]
pub(in crate::http) struct Arrival {
    pauses: Arc<Pauses>,
    /// The total of all pauses when the replica began to serve the request.
    paused: Duration,
    /// The delay until then.
    pub(in crate::http) initial_delay: Duration,
}

impl Arrival {
    /// The delay until now.
    pub(in crate::http) fn delay(&self) -> Duration {
        self.initial_delay + self.pauses.now().paused.saturating_sub(self.paused)
    }
}

/// Tracks which pauses the contents of a socket may have waited through.
struct Backlog {
    pauses: Arc<Pauses>,
    pause_end: Pin<Box<OwnedNotified>>,
    /// The total of all pauses when the socket was last empty.
    empty_at: Duration,
    /// Whether there may have been a pause since then.
    is_suspect: bool,
}

impl Backlog {
    fn new(pauses: Arc<Pauses>, empty_at: Duration) -> Backlog {
        Backlog { pause_end: Box::pin(pauses.next_end()), pauses, empty_at, is_suspect: true }
    }

    /// Asks the kernel, because the runtime may not have noticed yet what has arrived in a pause.
    fn check(&mut self, socket: BorrowedFd<'_>) {
        let paused = self.pauses.now().paused;
        let no_wait = Timespec::default();
        let is_empty = || poll(&mut [PollFd::new(&socket, PollFlags::IN)], Some(&no_wait)) == Ok(0);
        self.is_suspect = paused != self.empty_at && !is_empty();
        if !self.is_suspect {
            self.empty_at = paused;
        }
    }

    /// Wakes the waiting task after a pause, so that the pause does not count against later requests.
    fn on_pending(&mut self, socket: BorrowedFd<'_>, context: &mut Context<'_>) {
        while self.pause_end.as_mut().poll(context).is_ready() {
            self.pause_end.set(self.pauses.next_end());
            self.is_suspect = true;
        }
        if self.is_suspect {
            self.check(socket);
        }
    }
}

/// A listener whose connections inherit the pauses that they may have spent in its queue.
pub(in crate::http) struct DatedListener {
    listener: Listener,
    backlog: Backlog,
    /// The total of all pauses at some time, and how many connections have been accepted since.
    checkpoint: (Duration, i32),
}

impl DatedListener {
    pub(in crate::http) fn new(listener: Listener, pauses: Arc<Pauses>) -> DatedListener {
        let backlog = Backlog::new(pauses, Duration::ZERO);
        DatedListener { listener, backlog, checkpoint: (Duration::ZERO, 0) }
    }

    /// Accepts the next connection.
    pub(in crate::http) async fn next(&mut self) -> (DatedIo, Peer) {
        let DatedListener { listener, backlog, checkpoint: (total, accepted) } = self;
        // A busy listener may never be empty, but its queue has a limited length.
        if *accepted > ACCEPT_QUEUE_LEN {
            backlog.empty_at = backlog.empty_at.max(*total);
            (*total, *accepted) = (backlog.pauses.now().paused, 0);
        }
        let mut next = pin!(listener.next());
        let (socket, peer) = poll_fn(|context| {
            let polled = next.as_mut().poll(context);
            if polled.is_pending() {
                backlog.on_pending(listener.fd(), context);
            }
            polled
        })
        .await;
        *accepted += 1;
        let (pauses, empty_at) = (Arc::clone(&backlog.pauses), backlog.empty_at);
        let last_read =
            LastRead { read: Mutex::new((pauses.now(), empty_at)), pauses: Arc::clone(&pauses) };
        let backlog = Backlog::new(pauses, empty_at);
        (DatedIo { socket, backlog, last_read: Arc::new(last_read) }, peer)
    }
}

/// The last read from a connection. No read follows that of a request's head until it is served.
pub(in crate::http) struct LastRead {
    pauses: Arc<Pauses>,
    /// Its time, and [`Backlog::empty_at`] at that time.
    read: Mutex<(Reading, Duration)>,
}

impl LastRead {
    /// The arrival of the request that the replica begins to serve now.
    pub(in crate::http) fn arrival(&self) -> Arrival {
        let ((read, empty_at), now) = (*self.read.lock(), self.pauses.now());
        let initial_delay = now.paused.saturating_sub(empty_at) + now.running_since(read);
        Arrival { pauses: Arc::clone(&self.pauses), paused: now.paused, initial_delay }
    }
}

/// Wraps a socket to date what is read from it.
pub(in crate::http) struct DatedIo {
    pub(in crate::http) socket: Socket,
    pub(in crate::http) last_read: Arc<LastRead>,
    backlog: Backlog,
}

fn fd(socket: &Socket) -> BorrowedFd<'_> {
    match socket {
        Socket::Left(socket) => socket.as_fd(),
        Socket::Right(socket) => socket.as_fd(),
    }
}

impl AsyncRead for DatedIo {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let DatedIo { socket, last_read, backlog } = self.get_mut();
        let before = buffer.filled().len();
        let read = Pin::new(&mut *socket).poll_read(context, buffer);
        if read.is_pending() {
            backlog.on_pending(fd(socket), context);
        } else if buffer.filled().len() > before {
            *last_read.read.lock() = (backlog.pauses.now(), backlog.empty_at);
        }
        read
    }
}

impl AsyncWrite for DatedIo {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[io::IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let DatedIo { socket, backlog, .. } = self.get_mut();
        // The client may react to these bytes before the next read finds the socket empty.
        backlog.check(fd(socket));
        Pin::new(socket).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}
