//! An append stream that carries many heartbeats. openraft asks for a new stream for each one, which
//! costs several times as much as the heartbeat itself.

use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::rpc_errors::{RpcResult, protocol_error};
use crate::raft::types::{AppendRequest, AppendResult};

/// A stream is replaced after this time, because the peer's address is looked up, and the caller is
/// admitted, only when a stream opens.
const LIFETIME: Duration = Duration::from_secs(2);

pub(super) type Responses = BoxStream<'static, RpcResult<AppendResult>>;

/// Sends heartbeats to one peer.
#[derive(Default)]
pub(super) struct Heartbeats {
    idle: Option<OpenStream>,
}

struct OpenStream {
    requests: mpsc::Sender<AppendRequest>,
    responses: Responses,
    /// How many requests have no response yet.
    pending: usize,
    expires: Instant,
}

impl Heartbeats {
    /// Sends a heartbeat and returns its response. `open` opens a stream with the given requests.
    ///
    /// openraft has no next heartbeat until this one ends, so it is repeated at each `interval` meanwhile.
    /// Cancelling the call closes the stream.
    pub(super) async fn send(
        &mut self,
        request: AppendRequest,
        interval: Duration,
        open: impl FnOnce(BoxStream<'static, AppendRequest>) -> Responses,
    ) -> RpcResult<AppendResult> {
        // An expired stream closes last, or the peer would suspect that this process has exited.
        let mut previous = self.idle.take();
        let mut stream = previous.take_if(|it| it.is_usable()).unwrap_or_else(|| {
            let (requests, queue) = mpsc::channel(1);
            let responses = open(received(queue).boxed());
            OpenStream { requests, responses, pending: 0, expires: Instant::now() + LIFETIME }
        });
        // A read relies on this heartbeat, so a response to an earlier one must not count for it.
        let earlier = std::mem::take(&mut stream.pending);
        let mut responses = stream.responses.by_ref().skip(earlier);
        let response = loop {
            stream.pending += usize::from(stream.requests.try_send(request.clone()).is_ok());
            if let Ok(response) = tokio::time::timeout(interval, responses.next()).await {
                break response;
            }
        };
        let result =
            response.ok_or_else(|| protocol_error(&"the peer closed the heartbeat stream"))??;
        stream.pending = stream.pending.saturating_sub(1);
        // The peer ends the stream after a rejection.
        self.idle = result.is_ok().then_some(stream);
        Ok(result)
    }
}

impl OpenStream {
    fn is_usable(&self) -> bool {
        Instant::now() < self.expires && !self.requests.is_closed()
    }
}

fn received<T>(mut channel: mpsc::Receiver<T>) -> impl Stream<Item = T> {
    stream::poll_fn(move |context| channel.poll_recv(context))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use openraft::raft::AppendError;

    use super::*;
    use crate::raft::types::Vote;

    const DELAY: Duration = Duration::from_millis(10);

    /// Sends a heartbeat to a peer that rejects term 0, and counts the streams that are opened.
    async fn send(heartbeats: &mut Heartbeats, term: u64, opened: &Cell<u32>) -> bool {
        let vote = Vote::new(term, 1);
        let request =
            AppendRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        let respond = async |request: AppendRequest| {
            tokio::time::sleep(DELAY).await;
            let is_current = request.vote.leader_id.term > 0;
            Ok(if is_current { Ok(None) } else { Err(AppendError::HigherVote(request.vote)) })
        };
        let open = |requests: BoxStream<'static, _>| {
            opened.set(opened.get() + 1);
            requests.then(respond).boxed()
        };
        // Each heartbeat is late, and is repeated.
        heartbeats.send(request, DELAY * 3 / 4, open).await.unwrap().is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_is_reused_until_it_expires_or_a_heartbeat_is_rejected() {
        let (mut heartbeats, opened) = (Heartbeats::default(), Cell::new(0));
        for (term, streams) in [(1, 1), (1, 1), (0, 1), (1, 2), (1, 2)] {
            assert_eq!(send(&mut heartbeats, term, &opened).await, term > 0);
            assert_eq!(opened.get(), streams);
        }
        tokio::time::advance(LIFETIME).await;
        assert!(send(&mut heartbeats, 1, &opened).await);
        assert_eq!(opened.get(), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_response_does_not_count_for_the_next_heartbeat() {
        let (mut heartbeats, opened) = (Heartbeats::default(), Cell::new(0));
        assert!(send(&mut heartbeats, 1, &opened).await);
        tokio::time::timeout(DELAY / 2, send(&mut heartbeats, 1, &opened)).await.unwrap_err();
        assert!(!send(&mut heartbeats, 0, &opened).await);
    }
}
