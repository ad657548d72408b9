//! Connections that others make, each with a place, and with a time until it speaks as a replica does.
//! From then on the pings between replicas find out who is silent.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep};
use tonic::transport::server::Connected;

use crate::limits::{PEER_CONNECTIONS_ACCEPTED_MAX, PEER_GREETING_TIMEOUT};

/// What HTTP/2 begins with: a fixed text of 24 bytes, and the head of a frame of settings.
const GREETING_BYTES: usize = 24 + 9;

/// How often it is told that there is no place.
const TOLD_EVERY: Duration = Duration::from_mins(1);

/// A connection that was accepted.
pub(super) struct Guest<C, I> {
    connection: C,
    /// Where it comes from.
    origin: I,
    /// What is still to come of its greeting, and until when.
    greeting: Option<(usize, Pin<Box<Sleep>>)>,
    _place: OwnedSemaphorePermit,
}

impl<C, I> Guest<C, I> {
    /// The guest after a handshake, with the same place and the rest of its time.
    pub(super) async fn through<D, F>(self, handshake: impl FnOnce(C) -> F) -> Option<Guest<D, I>>
    where
        F: Future<Output = Option<D>>,
    {
        let Guest { connection, origin, greeting, _place: place } = self;
        Some(Guest { connection: handshake(connection).await?, origin, greeting, _place: place })
    }
}

/// Gives places to connections for as long as they last; one more than there are is closed at once.
pub(super) fn seated<C: Connected>(
    accepted: impl Stream<Item = io::Result<C>>,
) -> impl Stream<Item = io::Result<Guest<C, C::ConnectInfo>>> {
    let places = Arc::new(Semaphore::new(PEER_CONNECTIONS_ACCEPTED_MAX));
    let mut told: Option<Instant> = None;
    accepted.filter_map(move |connection| {
        let place = Arc::clone(&places).try_acquire_owned().ok();
        let is_refused = connection.is_ok() && place.is_none();
        if is_refused && told.is_none_or(|told| told.elapsed() >= TOLD_EVERY) {
            told = Some(Instant::now());
            tracing::warn!(
                connections = PEER_CONNECTIONS_ACCEPTED_MAX,
                "too many connections to the port between replicas: new ones are closed"
            );
        }
        let seat = |connection: C, place| Guest {
            origin: connection.connect_info(),
            connection,
            greeting: Some((GREETING_BYTES, Box::pin(sleep(PEER_GREETING_TIMEOUT)))),
            _place: place,
        };
        std::future::ready(match connection {
            Ok(connection) => place.map(|place| Ok(seat(connection, place))),
            Err(err) => Some(Err(err)),
        })
    })
}

impl<C: AsyncRead + Unpin, I: Unpin> AsyncRead for Guest<C, I> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.connection).poll_read(context, buffer);
        let Some((missing, due)) = &mut self.greeting else { return read };
        *missing = missing.saturating_sub(buffer.filled().len() - before);
        if *missing == 0 {
            self.greeting = None;
        } else if read.is_pending() && due.as_mut().poll(context).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        read
    }
}

impl<C: AsyncWrite + Unpin, I: Unpin> AsyncWrite for Guest<C, I> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }
}

impl<C, I: Clone + Send + Sync + 'static> Connected for Guest<C, I> {
    type ConnectInfo = I;

    fn connect_info(&self) -> I {
        self.origin.clone()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn who_does_not_speak_in_time_is_given_up() {
        for (said, expected) in [(0, None), (1, None), (32, None), (33, Some(33)), (99, Some(99))] {
            let (mut client, server) = duplex(100);
            let mut guest =
                Box::pin(seated(stream::iter([Ok(server)]))).next().await.unwrap().unwrap();
            client.write_all(&vec![b'x'; said]).await.unwrap();
            let hear = async {
                let (mut heard, mut buffer) = (0, [0; 40]);
                loop {
                    match guest.read(&mut buffer).await {
                        Ok(count) => heard += count,
                        Err(err) => return (heard, err.kind()),
                    }
                }
            };
            let begun = Instant::now();
            let heard = tokio::time::timeout(10 * PEER_GREETING_TIMEOUT, hear).await;
            match expected {
                None => {
                    assert_eq!(heard.unwrap(), (said, io::ErrorKind::TimedOut));
                    assert!(begun.elapsed() < 2 * PEER_GREETING_TIMEOUT);
                }
                Some(_) => assert!(heard.is_err(), "silence is for the pings from here on"),
            }
        }
    }

    #[tokio::test]
    async fn there_are_only_so_many_places() {
        let max = PEER_CONNECTIONS_ACCEPTED_MAX;
        let accepted = stream::iter((0..max + 2).map(|_| Ok(duplex(1).1)));
        let guests: Vec<_> = seated(accepted).collect().await;
        assert_eq!(guests.len(), max);

        let (sender, accepted) = tokio::sync::mpsc::channel(max);
        let accepted = stream::unfold(accepted, |mut accepted| async {
            accepted.recv().await.map(|connection| (connection, accepted))
        });
        let mut guests = Box::pin(seated(accepted));
        let mut there = Vec::new();
        for _ in 0..max {
            sender.try_send(Ok(duplex(1).1)).unwrap();
            there.push(guests.next().await.unwrap().unwrap());
        }
        let (mut surplus, server) = duplex(1);
        sender.try_send(Ok(server)).unwrap();
        let (mut next, mut byte) = (guests.next(), [0]);
        tokio::select! {
            _ = &mut next => panic!("there is no place"),
            read = surplus.read(&mut byte) => assert_eq!(read.unwrap(), 0, "it is closed"),
        }
        there.pop();
        sender.try_send(Ok(duplex(1).1)).unwrap();
        assert!(next.await.unwrap().is_ok(), "its place was free again");
    }
}
