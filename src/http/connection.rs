//! A client's connection with every wait bounded: for the next request, for its header block, and
//! for the client to take what is written. hyper can bound only one of these, and would close idle
//! connections with it that clients still want.
//!
//! Connections may rest for long while there is room for more, and briefly when there is little.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, Sleep, sleep_until};

use crate::limits::{
    ANSWER_BYTES_PER_SECOND_MIN, CONNECTION_IDLE_CROWDED, CONNECTIONS_PER_SPARE, Limits,
};

/// What is going on in a connection, shared between its socket and its requests.
#[derive(Debug, Default)]
pub(super) struct Activity {
    /// Requests that are not answered completely.
    in_progress: AtomicUsize,
    /// Requests so far; tells the socket that a wait is a new one.
    begun: AtomicU64,
    /// Whether the socket gave up on a header block.
    header_too_slow: AtomicBool,
    /// A read that waits for requests to end: what ends last may be another task's.
    waits_for_end: AtomicWaker,
}

/// A request that is being served; dropping it tells the socket that it is done.
#[derive(Debug)]
pub(super) struct InProgress(Arc<Activity>);

impl Activity {
    /// Notes that a request's header block has arrived.
    pub(super) fn begin(self: &Arc<Self>) -> InProgress {
        self.in_progress.fetch_add(1, Ordering::Relaxed);
        self.begun.fetch_add(1, Ordering::Relaxed);
        InProgress(Arc::clone(self))
    }

    /// Whether what comes next is a header block.
    pub(super) fn is_idle(&self) -> bool {
        self.in_progress.load(Ordering::Relaxed) == 0
    }

    /// Whether the connection ended because a header block came too slowly.
    pub(super) fn header_was_too_slow(&self) -> bool {
        self.header_too_slow.load(Ordering::Relaxed)
    }
}

impl Drop for InProgress {
    fn drop(&mut self) {
        self.0.in_progress.fetch_sub(1, Ordering::Relaxed);
        self.0.waits_for_end.wake();
    }
}

/// What a read is waiting for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Awaited {
    /// The first byte of a request.
    Request,
    /// The rest of a header block.
    Header,
}

/// A socket that gives up on clients that do.
#[derive(Debug)]
pub(super) struct BoundedIo<S> {
    socket: S,
    /// The connection's place among all that are allowed.
    slot: OwnedSemaphorePermit,
    /// Free places that those that rest leave to others.
    slots_spared: usize,
    activity: Arc<Activity>,
    header_timeout: Duration,
    idle_timeout: Duration,
    write_timeout: Duration,
    /// What the running read wait is for, and how many requests had begun when it started.
    awaited: Option<(Awaited, u64)>,
    /// How long the connection has rested, as far as it was looked at.
    rested: Duration,
    read_timer: Timer,
    write_timer: Timer,
    pace: Pace,
}

/// How fast a client takes its answers, since its newest request began.
#[derive(Debug, Default)]
struct Pace {
    begun: u64,
    since: Option<Instant>,
    bytes: u64,
}

impl Pace {
    /// Whether `bytes` more, taken now, come too late; `allowance` is granted to everyone.
    fn is_too_slow(&mut self, bytes: u64, allowance: Duration) -> bool {
        let now = Instant::now();
        let since = *self.since.get_or_insert(now);
        self.bytes += bytes;
        let granted = self.bytes / u64::from(ANSWER_BYTES_PER_SECOND_MIN);
        now.duration_since(since) > allowance + Duration::from_secs(granted)
    }
}

#[derive(Debug, Default)]
struct Timer {
    sleep: Option<Pin<Box<Sleep>>>,
    armed: bool,
}

impl Timer {
    fn arm(&mut self, after: Duration) {
        let deadline = Instant::now() + after;
        match &mut self.sleep {
            Some(sleep) => sleep.as_mut().reset(deadline),
            none @ None => *none = Some(Box::pin(sleep_until(deadline))),
        }
        self.armed = true;
    }

    fn disarm(&mut self) {
        self.armed = false;
    }

    /// Whether the time is over; if not, the task is woken when it is.
    fn is_over(&mut self, context: &mut Context<'_>) -> bool {
        let sleep = self.sleep.as_mut().filter(|_| self.armed);
        sleep.is_some_and(|sleep| sleep.as_mut().poll(context).is_ready())
    }
}

impl<S> BoundedIo<S> {
    pub(super) fn new(
        socket: S,
        slot: OwnedSemaphorePermit,
        activity: Arc<Activity>,
        limits: &Limits,
    ) -> BoundedIo<S> {
        BoundedIo {
            socket,
            slot,
            slots_spared: limits.connections / CONNECTIONS_PER_SPARE,
            activity,
            header_timeout: limits.header_timeout,
            idle_timeout: limits.idle_timeout,
            write_timeout: limits.body_timeout,
            awaited: None,
            rested: Duration::ZERO,
            read_timer: Timer::default(),
            write_timer: Timer::default(),
            pace: Pace::default(),
        }
    }

    /// Requests so far, if the next bytes to be read belong to a request that has not begun.
    fn awaits_request(&self) -> Option<u64> {
        let busy = self.activity.in_progress.load(Ordering::Relaxed) > 0;
        (!busy).then(|| self.activity.begun.load(Ordering::Relaxed))
    }

    fn bytes_arrived(&mut self) {
        if let Some(begun) = self.awaits_request()
            && self.awaited != Some((Awaited::Header, begun))
        {
            self.awaited = Some((Awaited::Header, begun));
            self.read_timer.arm(self.header_timeout);
        }
    }

    fn nothing_arrived(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let awaits_request = self.awaits_request().or_else(|| {
            // Looked at again, since the last request may have ended before there was whom to wake.
            self.activity.waits_for_end.register(context.waker());
            self.awaits_request()
        });
        let Some(begun) = awaits_request else {
            self.awaited = None;
            self.read_timer.disarm();
            return Poll::Pending;
        };
        if self.awaited.is_none_or(|(_, since)| since != begun) {
            // Also before its first request: balancers open connections ahead.
            self.awaited = Some((Awaited::Request, begun));
            self.rested = Duration::ZERO;
            self.read_timer.arm(self.piece_of_rest());
        }
        let rests = self.awaited == Some((Awaited::Request, begun));
        while self.read_timer.is_over(context) {
            if !rests {
                self.activity.header_too_slow.store(true, Ordering::Relaxed);
                return timed_out("read");
            }
            if self.has_rested() {
                // Reads as the end of the connection, since there is nothing wrong with it.
                return Poll::Ready(Ok(()));
            }
            self.read_timer.arm(self.piece_of_rest());
        }
        Poll::Pending
    }

    /// How long a rest goes on until it is looked at again.
    fn piece_of_rest(&self) -> Duration {
        self.idle_timeout.saturating_sub(self.rested).min(CONNECTION_IDLE_CROWDED)
    }

    /// Counts one more piece of a rest, and tells whether it was the last.
    fn has_rested(&mut self) -> bool {
        self.rested += self.piece_of_rest();
        let crowded = self.slot.semaphore().available_permits() <= self.slots_spared;
        crowded || self.rested >= self.idle_timeout
    }

    fn written(
        &mut self,
        context: &mut Context<'_>,
        result: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        if let Poll::Ready(result) = result {
            self.write_timer.disarm();
            let begun = self.activity.begun.load(Ordering::Relaxed);
            if begun != self.pace.begun {
                self.pace = Pace { begun, ..Pace::default() };
            }
            let bytes = result.as_ref().map_or(0, |bytes| *bytes as u64);
            let too_slow = self.pace.is_too_slow(bytes, self.write_timeout);
            return if too_slow { timed_out("write") } else { Poll::Ready(result) };
        }
        if !self.write_timer.armed {
            self.write_timer.arm(self.write_timeout);
        }
        if self.write_timer.is_over(context) { timed_out("write") } else { Poll::Pending }
    }
}

fn timed_out<T>(what: &str) -> Poll<io::Result<T>> {
    Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, format!("{what} timed out"))))
}

impl<S: AsyncRead + Unpin> AsyncRead for BoundedIo<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        let result = Pin::new(&mut this.socket).poll_read(context, buffer);
        match result {
            Poll::Ready(_) => this.bytes_arrived(),
            Poll::Pending => return this.nothing_arrived(context),
        }
        result
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for BoundedIo<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.socket).poll_write(context, bytes);
        self.written(context, result)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.socket).poll_write_vectored(context, slices);
        self.written(context, result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
    use tokio::sync::Semaphore;

    type Parts = (DuplexStream, BoundedIo<DuplexStream>, Arc<Activity>);

    /// A connection beside which there is room for `free` more.
    fn beside(free: usize, timeout: Duration) -> Parts {
        let limits = Limits { header_timeout: timeout, body_timeout: timeout, ..Limits::default() };
        let (client, socket) = duplex(16);
        let activity = Arc::new(Activity::default());
        let slot = Arc::new(Semaphore::new(free + 1)).try_acquire_owned().unwrap();
        (client, BoundedIo::new(socket, slot, Arc::clone(&activity), &limits), activity)
    }

    fn bounded(timeout: Duration) -> Parts {
        beside(Limits::default().connections, timeout)
    }

    fn short() -> Parts {
        bounded(Duration::from_millis(10))
    }

    fn poll_once(io: &mut BoundedIo<DuplexStream>) -> Poll<io::Result<()>> {
        let mut context = Context::from_waker(std::task::Waker::noop());
        let mut buffer = [0; 8];
        Pin::new(io).poll_read(&mut context, &mut ReadBuf::new(&mut buffer))
    }

    async fn is_timed_out(io: &mut BoundedIo<DuplexStream>) -> bool {
        let error = io.read_u8().await.unwrap_err();
        error.kind() == io::ErrorKind::TimedOut && io.activity.header_was_too_slow()
    }

    #[test]
    fn a_reader_must_keep_pace() {
        let second = Duration::from_secs(1);
        let mut fast = Pace { begun: 0, since: Instant::now().checked_sub(3 * second), bytes: 0 };
        assert!(!fast.is_too_slow(3 * u64::from(ANSWER_BYTES_PER_SECOND_MIN), second));
        let mut slow = Pace { begun: 0, since: Instant::now().checked_sub(3 * second), bytes: 0 };
        assert!(slow.is_too_slow(1, second));
    }

    #[tokio::test]
    async fn gives_up_on_half_a_header_block() {
        let (mut client, mut io, _) = short();
        client.write_all(b"GE").await.unwrap();
        assert_eq!(io.read_u8().await.unwrap(), b'G');
        assert_eq!(io.read_u8().await.unwrap(), b'E');
        assert!(is_timed_out(&mut io).await);
    }

    #[tokio::test]
    async fn lets_requests_take_their_time_and_connections_rest_between_them() {
        let (mut client, mut io, activity) = short();
        client.write_all(b"G").await.unwrap();
        assert_eq!(io.read_u8().await.unwrap(), b'G');
        let request = activity.begin();
        assert!(poll_once(&mut io).is_pending());
        assert_eq!((io.awaited, io.read_timer.armed), (None, false));
        drop(request);
        assert!(poll_once(&mut io).is_pending());
        assert_eq!(io.awaited, Some((Awaited::Request, 1)));
        let deadline = io.read_timer.sleep.as_ref().unwrap().deadline();
        assert!(deadline > Instant::now() + CONNECTION_IDLE_CROWDED / 2);
        // The next request starts over.
        client.write_all(b"G").await.unwrap();
        assert_eq!(io.read_u8().await.unwrap(), b'G');
        assert!(is_timed_out(&mut io).await);
    }

    #[tokio::test(start_paused = true)]
    async fn rests_as_long_as_there_is_room() {
        let few = Limits::default().connections / CONNECTIONS_PER_SPARE;
        let (long, brief) = (Duration::from_mins(15), CONNECTION_IDLE_CROWDED);
        for (free, rest, requests) in
            [(few + 1, long, 0), (few + 1, long, 1), (few, brief, 0), (few, brief, 1)]
        {
            let (_client, mut io, activity) = beside(free, Duration::from_millis(10));
            (0..requests).for_each(|_| drop(activity.begin()));
            let started = Instant::now();
            assert_eq!(io.read(&mut [0]).await.unwrap(), 0, "an end without an error");
            let rested = started.elapsed();
            assert!(rested >= rest && rested < rest + Duration::from_secs(1), "{rested:?}");
        }
    }

    /// As one does whose answer is sent before its body has come.
    #[tokio::test(start_paused = true)]
    async fn rests_after_a_request_that_another_task_ends() {
        let (_client, mut io, activity) = short();
        let (request, mut buffer) = (activity.begin(), [0]);
        let rest = async { tokio::join!(io.read(&mut buffer), async { drop(request) }).0 };
        let read = tokio::time::timeout(2 * Limits::default().idle_timeout, rest).await;
        assert_eq!(read.expect("the rest ends").unwrap(), 0);
    }

    #[tokio::test]
    async fn does_not_count_a_wait_twice() {
        let (mut client, mut io, activity) = short();
        client.write_all(b"G").await.unwrap();
        assert_eq!(io.read_u8().await.unwrap(), b'G');
        // Served without another look at the socket: the old deadline no longer counts.
        drop(activity.begin());
        assert!(poll_once(&mut io).is_pending());
        assert_eq!(io.awaited, Some((Awaited::Request, 1)));
    }

    #[tokio::test]
    async fn gives_up_on_a_client_that_takes_no_answer() {
        let (mut client, mut io, _) = short();
        let error = io.write_all(&[0; 17]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        client.read_exact(&mut [0; 16]).await.unwrap();

        let (_client, mut io, _) = bounded(Duration::from_hours(1));
        io.write_all(&[0; 16]).await.unwrap();
        assert!(!io.write_timer.armed);
    }
}
