//! Timeouts on a client connection: while idle, while reading a request head, and while writing.
//! hyper has only a header timeout, which would also close idle keep-alive connections.
//!
//! Idle connections stay open long while many connection slots are free, and briefly otherwise.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, Sleep, sleep_until};

use super::activity::Activity;
use super::buffers::Buffers;
use crate::limits::{
    ANSWER_BYTES_PER_SECOND_MIN, CONNECTION_IDLE_CROWDED, CONNECTIONS_PER_SPARE, Limits,
};

/// What a read is waiting for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Awaited {
    /// The first byte of a request.
    Request,
    /// The rest of a request head.
    Header,
}

/// Wraps a socket to enforce the idle, header and write timeouts, and a minimum download rate.
#[derive(Debug)]
pub(in crate::http) struct TimeoutIo<S> {
    socket: S,
    buffers: Buffers,
    /// This connection's share of `--limits.connections`.
    slot: OwnedSemaphorePermit,
    /// If no more slots than this are free, idle connections are closed early.
    reserved_slots: usize,
    activity: Arc<Activity>,
    header_timeout: Duration,
    idle_timeout: Duration,
    write_timeout: Duration,
    /// What the pending read waits for, and the value of `requests_started` when the wait began.
    awaited: Option<(Awaited, u64)>,
    /// How long the connection had been idle at the last idle check.
    idle_time: Duration,
    read_timer: Timer,
    write_timer: Timer,
    write_rate: WriteRate,
}

/// How fast the client has read responses since its latest request started.
#[derive(Debug, Default)]
struct WriteRate {
    requests_started: u64,
    since: Option<Instant>,
    bytes: u64,
}

impl WriteRate {
    /// Records `bytes` as written. True if the client lags the minimum rate by more than `allowance`.
    fn is_too_slow(&mut self, bytes: u64, allowance: Duration) -> bool {
        let now = Instant::now();
        let since = *self.since.get_or_insert(now);
        self.bytes += bytes;
        let granted = self.bytes / u64::from(ANSWER_BYTES_PER_SECOND_MIN);
        now.duration_since(since) > allowance + Duration::from_secs(granted)
    }
}

/// A deadline that reaches the runtime only when it is polled. Most are replaced before that, since a
/// request head usually arrives in one read.
#[derive(Debug, Default)]
struct Timer {
    deadline: Option<Instant>,
    sleep: Option<Pin<Box<Sleep>>>,
}

impl Timer {
    fn arm(&mut self, after: Duration) {
        self.deadline = Some(Instant::now() + after);
    }

    fn disarm(&mut self) {
        self.deadline = None;
    }

    /// Whether the timer has expired. If not, the task is woken when it does.
    fn poll_expired(&mut self, context: &mut Context<'_>) -> bool {
        let Some(deadline) = self.deadline else { return false };
        let sleep = self.sleep.get_or_insert_with(|| Box::pin(sleep_until(deadline)));
        if sleep.deadline() != deadline {
            sleep.as_mut().reset(deadline);
        }
        sleep.as_mut().poll(context).is_ready()
    }
}

impl<S> TimeoutIo<S> {
    pub(in crate::http) fn new(
        socket: S,
        (slot, buffers): (OwnedSemaphorePermit, Buffers),
        activity: Arc<Activity>,
        limits: &Limits,
    ) -> TimeoutIo<S> {
        TimeoutIo {
            socket,
            buffers,
            slot,
            reserved_slots: limits.connections / CONNECTIONS_PER_SPARE,
            activity,
            header_timeout: limits.header_timeout,
            idle_timeout: limits.idle_timeout,
            write_timeout: limits.body_timeout,
            awaited: None,
            idle_time: Duration::ZERO,
            read_timer: Timer::default(),
            write_timer: Timer::default(),
            write_rate: WriteRate::default(),
        }
    }

    /// The number of requests started so far; `None` while one is in progress.
    fn request_count_if_idle(&self) -> Option<u64> {
        self.activity.is_idle().then(|| self.activity.requests_started.load(Ordering::Relaxed))
    }

    /// Starts the header timeout at the first bytes of a request head.
    fn on_read(&mut self, bytes: usize) -> io::Result<()> {
        let head = self.request_count_if_idle().map(|started| (Awaited::Header, started));
        let continues_head = head.is_some() && self.awaited == head;
        if head.is_some() && !continues_head {
            self.awaited = head;
            self.read_timer.arm(self.header_timeout);
        }
        self.activity.transferred.fetch_add(bytes as u64, Ordering::Relaxed);
        self.buffers.on_read(bytes, continues_head)
    }

    /// Applies the idle or header timeout while there is nothing to read.
    fn on_read_pending(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let request_count_if_idle = self.request_count_if_idle().or_else(|| {
            // Check again: the last request may have ended before the waker was registered.
            self.activity.request_end_waker.register(context.waker());
            self.request_count_if_idle()
        });
        let Some(requests_started) = request_count_if_idle else {
            self.awaited = None;
            self.read_timer.disarm();
            return Poll::Pending;
        };
        if self.awaited.is_none_or(|(_, since)| since != requests_started) {
            // A new connection is idle too, because load balancers connect in advance.
            self.awaited = Some((Awaited::Request, requests_started));
            self.idle_time = Duration::ZERO;
            self.read_timer.arm(self.next_idle_check());
        }
        let is_idle = self.awaited == Some((Awaited::Request, requests_started));
        while self.read_timer.poll_expired(context) {
            if !is_idle {
                self.activity.header_too_slow.store(true, Ordering::Relaxed);
                return timed_out("read");
            }
            if self.should_close_idle() {
                // Report EOF, since an idle timeout is not an error.
                return Poll::Ready(Ok(()));
            }
            self.read_timer.arm(self.next_idle_check());
        }
        Poll::Pending
    }

    fn next_idle_check(&self) -> Duration {
        self.idle_timeout.saturating_sub(self.idle_time).min(CONNECTION_IDLE_CROWDED)
    }

    /// Adds the last interval to the idle time, and returns whether to close the connection.
    fn should_close_idle(&mut self) -> bool {
        self.idle_time += self.next_idle_check();
        let few_slots_left = self.slot.semaphore().available_permits() <= self.reserved_slots;
        few_slots_left || self.idle_time >= self.idle_timeout
    }

    /// Applies the write timeout and the minimum rate to the result of a write.
    fn on_write(
        &mut self,
        context: &mut Context<'_>,
        result: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        self.activity.awaits_reader.store(result.is_pending(), Ordering::Relaxed);
        if let Poll::Ready(result) = result {
            self.write_timer.disarm();
            let requests_started = self.activity.requests_started.load(Ordering::Relaxed);
            if requests_started != self.write_rate.requests_started {
                self.write_rate = WriteRate { requests_started, ..WriteRate::default() };
            }
            let bytes = result.as_ref().map_or(0, |bytes| *bytes as u64);
            self.activity.transferred.fetch_add(bytes, Ordering::Relaxed);
            let too_slow = self.write_rate.is_too_slow(bytes, self.write_timeout);
            return if too_slow { timed_out("write") } else { Poll::Ready(result) };
        }
        if self.write_timer.deadline.is_none() {
            self.write_timer.arm(self.write_timeout);
        }
        if self.write_timer.poll_expired(context) { timed_out("write") } else { Poll::Pending }
    }
}

fn timed_out<T>(what: &str) -> Poll<io::Result<T>> {
    Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, format!("{what} timed out"))))
}

impl<S: AsyncRead + Unpin> AsyncRead for TimeoutIo<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (before, read_max) = (buffer.filled().len(), self.buffers.read_max as u64);
        let read = Pin::new(&mut (&mut self.socket).take(read_max)).poll_read(context, buffer);
        self.activity.awaits_input.store(read.is_pending(), Ordering::Relaxed);
        let Poll::Ready(result) = read else { return self.on_read_pending(context) };
        Poll::Ready(result.and_then(|()| self.on_read(buffer.filled().len() - before)))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimeoutIo<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.socket).poll_write(context, bytes);
        self.on_write(context, result)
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
        self.on_write(context, result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncWriteExt as _, DuplexStream, duplex};
    use tokio::sync::Semaphore;

    type Parts = (DuplexStream, TimeoutIo<DuplexStream>, Arc<Activity>);

    /// A connection, with `free` more connection slots available.
    fn with_free_slots(free: usize, timeout: Duration) -> Parts {
        let limits = Limits { header_timeout: timeout, body_timeout: timeout, ..Limits::default() };
        let (client, socket) = duplex(16);
        let activity = Arc::new(Activity::default());
        let slot = Arc::new(Semaphore::new(free + 1)).try_acquire_owned().unwrap();
        (
            client,
            TimeoutIo::new(
                socket,
                (slot, futures_util::FutureExt::now_or_never(Buffers::new(false)).unwrap()),
                Arc::clone(&activity),
                &limits,
            ),
            activity,
        )
    }

    fn bounded(timeout: Duration) -> Parts {
        with_free_slots(Limits::default().connections, timeout)
    }

    fn short() -> Parts {
        bounded(Duration::from_millis(10))
    }

    fn poll_once(io: &mut TimeoutIo<DuplexStream>) -> Poll<io::Result<()>> {
        let mut context = Context::from_waker(std::task::Waker::noop());
        let mut buffer = [0; 8];
        Pin::new(io).poll_read(&mut context, &mut ReadBuf::new(&mut buffer))
    }

    async fn is_timed_out(io: &mut TimeoutIo<DuplexStream>) -> bool {
        let error = io.read_u8().await.unwrap_err();
        error.kind() == io::ErrorKind::TimedOut && io.activity.header_was_too_slow()
    }

    #[test]
    fn a_client_must_read_at_the_minimum_rate() {
        let second = Duration::from_secs(1);
        let mut fast = WriteRate {
            requests_started: 0,
            since: Instant::now().checked_sub(3 * second),
            bytes: 0,
        };
        assert!(!fast.is_too_slow(3 * u64::from(ANSWER_BYTES_PER_SECOND_MIN), second));
        let mut slow = WriteRate {
            requests_started: 0,
            since: Instant::now().checked_sub(3 * second),
            bytes: 0,
        };
        assert!(slow.is_too_slow(1, second));
    }

    #[tokio::test]
    async fn times_out_on_a_partial_request_head() {
        let (mut client, mut io, _) = short();
        client.write_all(b"GE").await.unwrap();
        assert_eq!(io.read_u8().await.unwrap(), b'G');
        assert_eq!(io.read_u8().await.unwrap(), b'E');
        assert!(is_timed_out(&mut io).await);
    }

    #[tokio::test]
    async fn header_timeout_does_not_apply_during_or_between_requests() {
        let (mut client, mut io, activity) = short();
        client.write_all(b"G").await.unwrap();
        assert_eq!(io.read_u8().await.unwrap(), b'G');
        let request = activity.begin();
        assert!(poll_once(&mut io).is_pending());
        assert_eq!((io.awaited, io.read_timer.deadline.is_some()), (None, false));
        drop(request);
        assert!(poll_once(&mut io).is_pending());
        assert_eq!(io.awaited, Some((Awaited::Request, 1)));
        let deadline = io.read_timer.sleep.as_ref().unwrap().deadline();
        assert!(deadline > Instant::now() + CONNECTION_IDLE_CROWDED / 2);
        // The next request restarts the header timeout.
        client.write_all(b"G").await.unwrap();
        assert_eq!(io.read_u8().await.unwrap(), b'G');
        assert!(is_timed_out(&mut io).await);
    }

    #[tokio::test(start_paused = true)]
    async fn idle_timeout_is_shorter_when_few_slots_are_free() {
        let few = Limits::default().connections / CONNECTIONS_PER_SPARE;
        let (long, brief) = (Duration::from_mins(15), CONNECTION_IDLE_CROWDED);
        for (free, idle, requests) in
            [(few + 1, long, 0), (few + 1, long, 1), (few, brief, 0), (few, brief, 1)]
        {
            let (_client, mut io, activity) = with_free_slots(free, Duration::from_millis(10));
            (0..requests).for_each(|_| drop(activity.begin()));
            let started = Instant::now();
            assert_eq!(io.read(&mut [0]).await.unwrap(), 0, "EOF instead of an error");
            let idle_time = started.elapsed();
            assert!(
                idle_time >= idle && idle_time < idle + Duration::from_secs(1),
                "{idle_time:?}"
            );
        }
    }

    /// This happens when the response is sent before the request body has arrived.
    #[tokio::test(start_paused = true)]
    async fn idle_timeout_starts_when_another_task_ends_the_request() {
        let (_client, mut io, activity) = short();
        let (request, mut buffer) = (activity.begin(), [0]);
        let idle = async { tokio::join!(io.read(&mut buffer), async { drop(request) }).0 };
        let read = tokio::time::timeout(2 * Limits::default().idle_timeout, idle).await;
        assert_eq!(read.expect("the idle timeout fires").unwrap(), 0);
    }

    #[tokio::test]
    async fn a_finished_request_clears_the_header_deadline() {
        let (mut client, mut io, activity) = short();
        client.write_all(b"G").await.unwrap();
        assert_eq!(io.read_u8().await.unwrap(), b'G');
        // The request finished without another read, so its header deadline no longer applies.
        drop(activity.begin());
        assert!(poll_once(&mut io).is_pending());
        assert_eq!(io.awaited, Some((Awaited::Request, 1)));
    }

    #[tokio::test]
    async fn times_out_on_a_client_that_does_not_read() {
        let (mut client, mut io, _) = short();
        let error = io.write_all(&[0; 17]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        client.read_exact(&mut [0; 16]).await.unwrap();

        let (_client, mut io, _) = bounded(Duration::from_hours(1));
        io.write_all(&[0; 16]).await.unwrap();
        assert!(io.write_timer.deadline.is_none());
    }
}
