//! Forwards pushes to the leader over streams that stay open. A new call for each batch costs a sixth
//! of a small push's CPU time.

use futures_util::{FutureExt as _, StreamExt as _, stream};
use parking_lot::Mutex;
use prost::Message as _;
use tokio::sync::mpsc;

use crate::limits::BATCH_BYTES_MAX;
use crate::pb::v1::{ProposeReply, ProposeRequest};
use crate::peers::{CallError, RequestStream, ResponseFuture, ResponseStream, Route};

/// Whether `request` goes over a stream, which would keep the buffers of a large one.
pub(super) fn uses_stream(request: &ProposeRequest) -> bool {
    request.encoded_len() <= 2 * BATCH_BYTES_MAX
}

/// The streams to one peer. Each carries one request at a time, so there are as many as batches in flight.
#[derive(Default)]
pub(super) struct ProposeStreams {
    /// Streams on which every request has had its response.
    idle: Mutex<Vec<OpenStream>>,
}

struct OpenStream {
    /// Sent once, in the headers.
    route: Route,
    requests: mpsc::Sender<ProposeRequest>,
    replies: ResponseStream<ProposeReply>,
}

impl ProposeStreams {
    /// Sends a request and returns its reply. `open` opens a stream for `route` with the given requests.
    ///
    /// Cancelling the call closes the stream, so that a late reply cannot count for a later request.
    pub(super) async fn send(
        &self,
        route: Route,
        request: ProposeRequest,
        open: impl FnOnce(RequestStream<ProposeRequest>) -> ResponseFuture<ResponseStream<ProposeReply>>,
    ) -> Result<ProposeReply, CallError> {
        let closed = || CallError::Lost("the peer closed the stream".to_owned());
        let mut stream = if let Some(stream) = self.take_usable(route) {
            stream.requests.try_send(request).map_err(|_| closed())?;
            stream
        } else {
            let (requests, mut later) = mpsc::channel(1);
            let later = stream::poll_fn(move |context| later.poll_recv(context));
            let replies = open(stream::iter([request]).chain(later).boxed()).await?;
            OpenStream { route, requests, replies }
        };
        let reply = stream.replies.next().await.ok_or_else(closed)??;
        self.idle.lock().push(stream);
        Ok(reply)
    }

    /// Discards streams that have ended. A request sent on one would have an unknown outcome, while a
    /// failed connection attempt proves that it was not applied.
    fn take_usable(&self, route: Route) -> Option<OpenStream> {
        std::iter::from_fn(|| self.idle.lock().pop()).find_map(|mut stream| {
            let is_open =
                !stream.requests.is_closed() && stream.replies.next().now_or_never().is_none();
            (is_open && stream.route == route).then_some(stream)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::time::Duration;

    use super::*;
    use crate::pb::v1::{self, mutation::Change};

    const DELAY: Duration = Duration::from_millis(10);
    /// The peer rejects the request with this number.
    const REJECTED: u32 = 0;
    /// The peer ends a stream after this many replies.
    const REPLIES_MAX: usize = 3;

    #[derive(Default)]
    struct Caller {
        streams: ProposeStreams,
        opened: Cell<u32>,
    }

    impl Caller {
        /// Sends a number to a simulated peer, which returns it.
        async fn send(&self, to: u64, number: u32) -> Option<u64> {
            let reply = async |request: ProposeRequest| {
                tokio::time::sleep(DELAY).await;
                match request.timeout_ms {
                    REJECTED => Err(CallError::Refused(String::new())),
                    number => {
                        Ok(ProposeReply { results: Vec::new(), repeats: vec![number.into()] })
                    }
                }
            };
            let open = |requests: RequestStream<_>| {
                self.opened.set(self.opened.get() + 1);
                std::future::ready(Ok(requests.then(reply).take(REPLIES_MAX).boxed())).boxed()
            };
            let request = ProposeRequest { timeout_ms: number, ..ProposeRequest::default() };
            let reply = self.streams.send(Route { to, ..Route::default() }, request, open).await;
            reply.ok().map(|reply| reply.repeats[0])
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_is_reused_until_it_ends_or_fails_or_the_route_changes() {
        let caller = Caller::default();
        let steps =
            [(1, 1, 1), (1, 2, 1), (1, 3, 1), (1, 4, 2), (1, REJECTED, 2), (1, 5, 3), (2, 6, 4)];
        for (to, number, opened) in steps {
            assert_eq!(
                caller.send(to, number).await,
                (number != REJECTED).then_some(number.into())
            );
            assert_eq!(caller.opened.get(), opened, "request {number}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_and_cancelled_requests_never_get_the_reply_to_another() {
        let caller = Caller::default();
        assert_eq!(tokio::join!(caller.send(1, 1), caller.send(1, 2)), (Some(1), Some(2)));
        tokio::time::timeout(DELAY / 2, caller.send(1, 3)).await.unwrap_err();
        assert_eq!(tokio::join!(caller.send(1, 4), caller.send(1, 5)), (Some(4), Some(5)));
        assert_eq!(caller.opened.get(), 3);
    }

    #[test]
    fn only_small_requests_use_a_stream() {
        let packed = |bytes| {
            let values = vec![0; bytes].into();
            Change::PackedPush(v1::PackedPush { values, ..v1::PackedPush::default() })
        };
        for (change, expected) in [(packed(100), true), (packed(2 * BATCH_BYTES_MAX), false)] {
            let mutations = vec![v1::Mutation { change: Some(change), ..v1::Mutation::default() }];
            let request = ProposeRequest { mutations, ..ProposeRequest::default() };
            assert_eq!(uses_stream(&request), expected);
        }
    }
}
