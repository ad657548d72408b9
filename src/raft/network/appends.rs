//! Tracks the append requests in flight to a peer, and times out missing responses.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::network::RPCTypes;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::followers::Followers;
use super::rpc_errors::{RpcResult, protocol_error, rpc_error};
use super::snapshot_transfer;
use crate::pb::v1;
use crate::peers::{Call, CallError, ResponseStream, Route};
use crate::raft::types::{AppendResult, Entry, Member, convert, traces};
use crate::telemetry::trace::CancelGuard;

/// Timeout for an append, plus twice its transfer time. openraft itself would wait forever.
const APPEND_TIMEOUT: Duration = Duration::from_secs(7);

/// The appends in flight to one peer, oldest first. Each gets one response, in request order.
pub(super) struct PendingAppends {
    followers: Arc<Followers>,
    appends: Mutex<VecDeque<Append>>,
}

struct Append {
    /// When the timeout of this append started.
    since: Instant,
    bytes: u64,
    /// The spans of its traced entries.
    spans: Vec<CancelGuard>,
}

/// Starts a span for each traced entry. Also returns the trace contexts to send to the peer.
pub(super) fn start_replication_spans(
    entries: &[Entry],
    to: &Member,
) -> (Vec<CancelGuard>, Vec<v1::TraceContext>) {
    let traced = entries.iter().enumerate().filter_map(|(position, entry)| {
        let span = traces::span_of(entry, |trace| trace.rpc_client("replicate", "Append"))?;
        to.describe(&span);
        let context = span.context().to_pb(position)?;
        Some((span.fail_on_drop("the follower did not acknowledge the entry"), context))
    });
    traced.unzip()
}

impl PendingAppends {
    pub(super) fn new(followers: &Arc<Followers>) -> PendingAppends {
        PendingAppends { followers: Arc::clone(followers), appends: Mutex::default() }
    }

    /// Records that an append of this size was sent.
    pub(super) fn record_sent(&self, bytes: u64, spans: Vec<CancelGuard>) {
        let append = Append { since: Instant::now(), bytes, spans };
        self.followers.record_append(bytes);
        self.appends.lock().push_back(append);
    }

    fn record_response(&self, result: &AppendResult) {
        let mut appends = self.appends.lock();
        if let Some(answered) = appends.pop_front()
            && result.is_ok()
        {
            answered.spans.into_iter().map(CancelGuard::disarm).for_each(drop);
        }
        // The next append was queued behind this one, so its timeout starts now.
        if let Some(next) = appends.front_mut() {
            next.since = Instant::now();
        }
    }

    /// Whether the peer is still being sent entries that are due to be purged from the log.
    fn is_left_behind(&self, result: &AppendResult) -> bool {
        let matched = result.as_ref().ok().and_then(Option::as_ref);
        matched.is_some_and(|id| self.followers.needs_snapshot(id.index))
            && self.deadline().is_some()
    }

    /// When the oldest pending append times out; `None` if none is pending.
    fn deadline(&self) -> Option<Instant> {
        let appends = self.appends.lock();
        let Append { since, bytes, .. } = appends.front()?;
        Some(*since + APPEND_TIMEOUT + 2 * snapshot_transfer::transfer_time(*bytes))
    }
}

/// Decodes the response stream, and ends it with an error if a response is overdue.
pub(super) fn decode_with_timeout(
    responses: ResponseStream<v1::AppendResponse>,
    pending: Arc<PendingAppends>,
    route: Route,
) -> impl Stream<Item = RpcResult<AppendResult>> {
    stream::try_unfold(responses, move |mut responses| {
        let pending = Arc::clone(&pending);
        async move {
            let call = Call { route, timeout: APPEND_TIMEOUT };
            let to_rpc_error = move |err| rpc_error(err, RPCTypes::AppendEntries, call);
            let response = loop {
                let deadline =
                    pending.deadline().unwrap_or_else(|| Instant::now() + APPEND_TIMEOUT);
                match tokio::time::timeout_at(deadline, responses.next()).await {
                    Ok(response) => break response,
                    Err(_) if pending.deadline().is_some_and(|due| due <= Instant::now()) => {
                        return Err(to_rpc_error(CallError::Timeout));
                    }
                    Err(_) => {}
                }
            };
            let Some(response) = response else {
                let lost = || to_rpc_error(CallError::Lost("the peer closed the stream".into()));
                return if pending.deadline().is_some() { Err(lost()) } else { Ok(None) };
            };
            let response = response.map_err(to_rpc_error)?;
            let result =
                convert::append_result_from_pb(&response).map_err(|err| protocol_error(&err))?;
            pending.record_response(&result);
            if pending.is_left_behind(&result) {
                let why = "the follower lags too far behind and needs a snapshot";
                return Err(protocol_error(&why));
            }
            Ok(Some((result, responses)))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn append_timeout_grows_with_size() {
        let (pending, start) = (PendingAppends::new(&Arc::default()), Instant::now());
        assert_eq!(pending.deadline(), None);
        let large = 1 << 30;
        let timeout = APPEND_TIMEOUT + 2 * snapshot_transfer::transfer_time(large);
        assert!(timeout > 2 * APPEND_TIMEOUT);
        pending.record_sent(large, Vec::new());
        pending.record_sent(1, Vec::new());
        assert_eq!(pending.deadline(), Some(start + timeout));
        tokio::time::advance(timeout).await;
        pending.record_response(&Ok(None));
        assert_eq!(pending.deadline(), Some(start + timeout + APPEND_TIMEOUT));
        pending.record_response(&Ok(None));
        assert_eq!(pending.deadline(), None);
    }
}
