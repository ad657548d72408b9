//! Log entries on their way to a peer: which of them it has answered, and for how long it owes an answer.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::errors::RPCError;
use openraft::raft::StreamAppendError;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::pb::v1;
use crate::raft::transport::{Answers, CallError};
use crate::raft::types::{AppendResult, Entry, Member, TypeConfig, convert, traces};
use crate::telemetry::trace::Awaited;

use super::failures::{Failures, senseless};
use super::followers::{Followers, Moment};
use super::snapshot_transfer;

/// A peer that owes an answer to an append this long, and the time that its size takes, is taken for
/// hung: openraft would wait for ever.
const APPEND_ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Appends that a peer has not answered, the oldest first. There is one answer to each, in their order.
pub(super) struct Owed {
    peer: u64,
    pub(super) followers: Arc<Followers>,
    appends: Mutex<VecDeque<Append>>,
}

struct Append {
    sent: Moment,
    /// Since when its answer is waited for.
    since: Instant,
    bytes: u64,
    /// Of its entries that are traced.
    spans: Vec<Awaited>,
}

/// Begins a span for each entry that is traced, and tells what the peer is to continue.
pub(super) fn replicating(entries: &[Entry], to: &Member) -> (Vec<Awaited>, Vec<v1::TraceContext>) {
    let traced = entries.iter().enumerate().filter_map(|(position, entry)| {
        let span = traces::span_of(entry, |trace| trace.calling("replicate", "Append"))?;
        to.describe(&span);
        let told = span.context().to_pb(position)?;
        Some((span.or_fail("the follower did not confirm it"), told))
    });
    traced.unzip()
}

impl Owed {
    pub(super) fn by(peer: u64, followers: &Arc<Followers>) -> Owed {
        Owed { peer, followers: Arc::clone(followers), appends: Mutex::default() }
    }

    /// Notes that so many bytes are on their way.
    pub(super) fn sent(&self, bytes: u64, spans: Vec<Awaited>) {
        let append = Append { sent: self.followers.now(), since: Instant::now(), bytes, spans };
        self.appends.lock().push_back(append);
    }

    fn answered(&self, result: &AppendResult) {
        let mut appends = self.appends.lock();
        if let Some(Append { sent, spans, .. }) = appends.pop_front()
            && !matches!(result, Err(StreamAppendError::HigherVote(_)))
        {
            self.followers.answered(self.peer, sent);
            if result.is_ok() {
                spans.into_iter().map(Awaited::done).for_each(drop);
            }
        }
        // It shared its way with the one before.
        if let Some(next) = appends.front_mut() {
            next.since = Instant::now();
        }
    }

    /// Whether the peer is still being sent what the log does not keep for it.
    fn is_left_behind(&self, result: &AppendResult) -> bool {
        let matched = result.as_ref().ok().and_then(Option::as_ref);
        matched.is_some_and(|id| self.followers.needs_snapshot(id.index)) && self.due().is_some()
    }

    /// When the next answer must have come.
    fn due(&self) -> Option<Instant> {
        let appends = self.appends.lock();
        let Append { since, bytes, .. } = appends.front()?;
        Some(*since + APPEND_ANSWER_TIMEOUT + snapshot_transfer::time_for(*bytes))
    }
}

/// The answers, ended by an error when one that is owed does not come.
pub(super) fn watched(
    answers: Answers<v1::AppendResponse>,
    owed: Arc<Owed>,
    failures: Failures,
) -> impl Stream<Item = Result<AppendResult, RPCError<TypeConfig>>> {
    stream::try_unfold(answers, move |mut answers| {
        let owed = Arc::clone(&owed);
        async move {
            let answer = loop {
                let look = owed.due().unwrap_or_else(|| Instant::now() + APPEND_ANSWER_TIMEOUT);
                match tokio::time::timeout_at(look, answers.next()).await {
                    Ok(answer) => break answer,
                    Err(_) if owed.due().is_some_and(|due| due <= Instant::now()) => {
                        return Err(failures.of(APPEND_ANSWER_TIMEOUT)(CallError::Timeout));
                    }
                    Err(_) => {}
                }
            };
            let Some(answer) = answer else {
                // Without an error openraft would ask again at once, for ever.
                let lost = || CallError::Lost("the peer ended the stream".to_owned());
                return match owed.due() {
                    Some(_) => Err(failures.of(APPEND_ANSWER_TIMEOUT)(lost())),
                    None => Ok(None),
                };
            };
            let answer = answer.map_err(failures.of(APPEND_ANSWER_TIMEOUT))?;
            let result = convert::append_result_from_pb(&answer).map_err(|err| senseless(&err))?;
            owed.answered(&result);
            if owed.is_left_behind(&result) {
                return Err(senseless(&"it is too slow for the log, and gets a snapshot"));
            }
            Ok(Some((result, answers)))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_large_append_may_take_its_time() {
        let (owed, begin) = (Owed::by(1, &Arc::default()), Instant::now());
        assert_eq!(owed.due(), None);
        let large = 1 << 30;
        let takes = APPEND_ANSWER_TIMEOUT + snapshot_transfer::time_for(large);
        assert!(takes > 2 * APPEND_ANSWER_TIMEOUT);
        owed.sent(large, Vec::new());
        owed.sent(1, Vec::new());
        assert_eq!(owed.due(), Some(begin + takes));
        tokio::time::advance(takes).await;
        owed.answered(&Ok(None));
        assert_eq!(owed.due(), Some(begin + takes + APPEND_ANSWER_TIMEOUT));
        owed.answered(&Ok(None));
        assert_eq!(owed.due(), None);
    }
}
