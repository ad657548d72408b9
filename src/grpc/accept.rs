//! Limits on incoming connections: their number, and the time to send the HTTP/2 preface. After the
//! preface, keep-alive pings detect dead peers.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep};
use tonic::transport::server::{Connected, TcpConnectInfo};

use crate::limits::{PEER_CONNECTIONS_ACCEPTED_MAX, PEER_GREETING_TIMEOUT};

/// Length of the HTTP/2 client preface: 24 fixed bytes and the header of a SETTINGS frame.
const PREFACE_BYTES: usize = 24 + 9;

/// Minimum interval between warnings about the connection limit.
const WARN_INTERVAL: Duration = Duration::from_mins(1);

/// An accepted connection that holds a connection slot. Reads time out if the preface is late.
pub(super) struct AcceptedConnection<C> {
    connection: C,
    /// `None` for a Unix socket.
    remote_addr: Option<SocketAddr>,
    /// The number of preface bytes still expected, and their deadline.
    preface: Option<(usize, Pin<Box<Sleep>>)>,
    _permit: OwnedSemaphorePermit,
}

impl<C> AcceptedConnection<C> {
    /// Wraps the connection with `handshake`, keeping its slot and its preface deadline.
    pub(super) async fn upgrade<D, F>(
        self,
        handshake: impl FnOnce(C) -> F,
    ) -> Option<AcceptedConnection<D>>
    where
        F: Future<Output = Option<D>>,
    {
        let AcceptedConnection { connection, remote_addr, preface, _permit: permit } = self;
        let connection = handshake(connection).await?;
        Some(AcceptedConnection { connection, remote_addr, preface, _permit: permit })
    }
}

/// Limits the number of open connections. Connections over the limit are closed at once.
pub(super) fn limit_connections<C>(
    accepted: impl Stream<Item = io::Result<C>>,
    remote_addr: fn(&C) -> Option<SocketAddr>,
) -> impl Stream<Item = io::Result<AcceptedConnection<C>>> {
    let slots = Arc::new(Semaphore::new(PEER_CONNECTIONS_ACCEPTED_MAX));
    let mut warned_at: Option<Instant> = None;
    accepted.filter_map(move |connection| {
        let permit = Arc::clone(&slots).try_acquire_owned().ok();
        let is_rejected = connection.is_ok() && permit.is_none();
        if is_rejected && warned_at.is_none_or(|warned_at| warned_at.elapsed() >= WARN_INTERVAL) {
            warned_at = Some(Instant::now());
            tracing::warn!(
                connections = PEER_CONNECTIONS_ACCEPTED_MAX,
                "too many connections to the peer port; closing new ones"
            );
        }
        let wrap = |connection: C, permit| AcceptedConnection {
            remote_addr: remote_addr(&connection),
            connection,
            preface: Some((PREFACE_BYTES, Box::pin(sleep(PEER_GREETING_TIMEOUT)))),
            _permit: permit,
        };
        std::future::ready(match connection {
            Ok(connection) => permit.map(|permit| Ok(wrap(connection, permit))),
            Err(err) => Some(Err(err)),
        })
    })
}

impl<C: AsyncRead + Unpin> AsyncRead for AcceptedConnection<C> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.connection).poll_read(cx, buf);
        let Some((missing, deadline)) = &mut self.preface else { return read };
        *missing = missing.saturating_sub(buf.filled().len() - before);
        if *missing == 0 {
            self.preface = None;
        } else if read.is_pending() && deadline.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        read
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for AcceptedConnection<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }
}

impl<C> Connected for AcceptedConnection<C> {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        TcpConnectInfo { local_addr: None, remote_addr: self.remote_addr }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn late_preface_times_out() {
        for (sent, expected) in [(0, None), (1, None), (32, None), (33, Some(33)), (99, Some(99))] {
            let (mut client, server) = duplex(100);
            let mut connection = Box::pin(limit_connections(stream::iter([Ok(server)]), |_| None))
                .next()
                .await
                .unwrap()
                .unwrap();
            client.write_all(&vec![b'x'; sent]).await.unwrap();
            let read_all = async {
                let (mut received, mut buf) = (0, [0; 40]);
                loop {
                    match connection.read(&mut buf).await {
                        Ok(count) => received += count,
                        Err(err) => return (received, err.kind()),
                    }
                }
            };
            let start = Instant::now();
            let received = tokio::time::timeout(10 * PEER_GREETING_TIMEOUT, read_all).await;
            match expected {
                None => {
                    assert_eq!(received.unwrap(), (sent, io::ErrorKind::TimedOut));
                    assert!(start.elapsed() < 2 * PEER_GREETING_TIMEOUT);
                }
                Some(_) => {
                    assert!(received.is_err(), "after the preface, only pings detect silence");
                }
            }
        }
    }

    #[tokio::test]
    async fn connections_over_the_limit_are_closed() {
        let max = PEER_CONNECTIONS_ACCEPTED_MAX;
        let accepted = stream::iter((0..max + 2).map(|_| Ok(duplex(1).1)));
        let limited: Vec<_> = limit_connections(accepted, |_| None).collect().await;
        assert_eq!(limited.len(), max);

        let (sender, accepted) = tokio::sync::mpsc::channel(max);
        let accepted = stream::unfold(accepted, |mut accepted| async {
            accepted.recv().await.map(|connection| (connection, accepted))
        });
        let mut limited = Box::pin(limit_connections(accepted, |_| None));
        let mut open = Vec::new();
        for _ in 0..max {
            sender.try_send(Ok(duplex(1).1)).unwrap();
            open.push(limited.next().await.unwrap().unwrap());
        }
        let (mut surplus, server) = duplex(1);
        sender.try_send(Ok(server)).unwrap();
        let (mut next, mut byte) = (limited.next(), [0]);
        tokio::select! {
            _ = &mut next => panic!("the limit was exceeded"),
            read = surplus.read(&mut byte) => assert_eq!(read.unwrap(), 0, "it is closed"),
        }
        open.pop();
        sender.try_send(Ok(duplex(1).1)).unwrap();
        assert!(next.await.unwrap().is_ok(), "a slot was freed");
    }
}
