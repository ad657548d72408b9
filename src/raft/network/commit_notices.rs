//! Saves the messages that only tell a follower of a new commit index, while entries follow each other
//! closely: the next entry carries the index too. Reads do not depend on these notices, because the
//! heartbeats that confirm a read index carry it as well.

use std::pin::Pin;
use std::time::Duration;

use futures_util::stream::{self, Fuse};
use futures_util::{Stream, StreamExt as _};
use tokio::time::{Instant, Sleep, sleep};

use crate::raft::types::{AppendRequest, LogId};

/// How long a notice waits for an entry that replaces it.
const DELAY_MAX: Duration = Duration::from_millis(10);

/// Returns `first` and then `rest`, without the notices that a later request replaces in time.
pub(super) fn coalesce(
    first: AppendRequest,
    rest: impl Stream<Item = AppendRequest> + Unpin,
) -> impl Stream<Item = AppendRequest> {
    let coalescer = Coalescer {
        requests: rest.fuse(),
        commit: first.leader_commit,
        noticed_at: None,
        expects_entry: false,
        timer: Box::pin(sleep(Duration::ZERO)),
    };
    let rest = stream::unfold(coalescer, |mut coalescer| async move {
        Some((coalescer.next().await?, coalescer))
    });
    stream::iter([first]).chain(rest)
}

struct Coalescer<S> {
    requests: Fuse<S>,
    /// The commit index of the latest request.
    commit: Option<LogId>,
    /// When the latest notice was due.
    noticed_at: Option<Instant>,
    /// Whether the latest entry closely followed a notice. If not, a notice is sent at once.
    expects_entry: bool,
    /// Reused, because postponing a timer does not wake the runtime, and starting one does.
    timer: Pin<Box<Sleep>>,
}

impl<S: Stream<Item = AppendRequest> + Unpin> Coalescer<S> {
    async fn next(&mut self) -> Option<AppendRequest> {
        let mut held = None;
        loop {
            let request = tokio::select! {
                biased;
                request = self.requests.next() => request,
                () = &mut self.timer, if held.is_some() => None,
            };
            let Some(request) = request else { return held };
            let now = Instant::now();
            let has_advanced = request.leader_commit > self.commit;
            self.commit = request.leader_commit;
            if !request.entries.is_empty() || !has_advanced {
                self.expects_entry = self.noticed_at.is_some_and(|at| now < at + DELAY_MAX);
                return Some(request);
            }
            self.noticed_at = Some(now);
            if !self.expects_entry {
                return Some(request);
            }
            if held.replace(request).is_none() {
                self.timer.as_mut().reset(now + DELAY_MAX);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::raft::types::{Entry, LeaderId, Vote};

    /// A request: its time in milliseconds, its number of entries, and its commit index.
    type Step = (u64, usize, u64);

    /// The requests that are sent if these are due.
    async fn sent(due: &[Step]) -> Vec<Step> {
        let start = Instant::now();
        let request = async |&(at, entries, index): &Step| {
            tokio::time::sleep_until(start + Duration::from_millis(at)).await;
            let log_id = LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index };
            let entries = vec![Entry { log_id, payload: EntryPayload::Blank }; entries];
            let (vote, leader_commit) = (Vote::new(1, 1), Some(log_id));
            AppendRequest { vote, prev_log_id: None, entries, leader_commit }
        };
        let mut due = Box::pin(stream::iter(due).then(request));
        let step = |request: AppendRequest| {
            let at = u64::try_from(start.elapsed().as_millis()).unwrap();
            (at, request.entries.len(), request.leader_commit.unwrap().index)
        };
        coalesce(due.next().await.unwrap(), due).map(step).collect().await
    }

    #[tokio::test(start_paused = true)]
    async fn notices_of_sparse_entries_are_sent_at_once() {
        let due = [(0, 1, 0), (1, 0, 1), (20, 1, 1), (21, 0, 2), (40, 1, 2)];
        assert_eq!(sent(&due).await, due);
    }

    #[tokio::test(start_paused = true)]
    async fn in_a_burst_only_the_first_and_the_last_notice_are_sent() {
        let due = [(0, 1, 0), (1, 0, 1), (2, 1, 1), (3, 0, 2), (4, 1, 2), (5, 0, 3), (90, 1, 3)];
        let expected = [(0, 1, 0), (1, 0, 1), (2, 1, 1), (4, 1, 2), (15, 0, 3), (90, 1, 3)];
        assert_eq!(sent(&due).await, expected);
    }

    #[tokio::test(start_paused = true)]
    async fn other_empty_requests_and_the_end_of_the_stream_are_not_delayed() {
        let due = [(0, 1, 0), (1, 0, 1), (2, 1, 1), (3, 0, 1), (4, 0, 2)];
        assert_eq!(sent(&due).await, due);
    }
}
