//! Batches changes: those that are queued share one log entry and one fsync.
//!
//! A change that finds the log idle is proposed at once. Changes that arrive while entries are in flight
//! are collected, so batches grow with the load and no change is delayed to fill one.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::group::{Change, Mutation, RequestId};
use crate::limits::{BATCH_BYTES_MAX, BATCH_MUTATIONS_MAX, BATCHES_IN_FLIGHT, PROPOSE_QUEUE_LEN};
use crate::raft::error::Unavailable;
use crate::raft::runtime::random::random;
use crate::telemetry::trace::{Context, Span};

use super::spans::{self, ChangeTrace};
use super::{attempt::Applied, committer::Committer, pending::PendingChange};

/// How long after its deadline a change gets a result at the latest.
const GRACE: Duration = Duration::from_millis(250);

/// The entry point for changes. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct Proposer {
    queue: mpsc::Sender<PendingChange>,
    /// Deletions by selector are proposed one at a time, so that no push waits for more than one of them.
    selector_permit: Arc<Semaphore>,
}

impl Proposer {
    /// Spawns the batching task, which ends when the last clone of the proposer is dropped.
    pub(in crate::raft) fn start(committer: Arc<Committer>) -> Proposer {
        let (queue, waiting) = mpsc::channel(PROPOSE_QUEUE_LEN);
        tokio::spawn(run(waiting, move |batch| {
            let committer = Arc::clone(&committer);
            async move { committer.commit(batch).await }
        }));
        Proposer::new(queue)
    }

    fn new(queue: mpsc::Sender<PendingChange>) -> Proposer {
        Proposer { queue, selector_permit: Arc::new(Semaphore::new(1)) }
    }

    /// Commits one mutation and returns its outcome.
    pub(in crate::raft) async fn propose(
        &self,
        mutation: Mutation,
        deadline: Instant,
    ) -> Result<Applied, Unavailable> {
        let span = Span::child_of_current("commit");
        let result = self.enqueue(mutation, deadline, false, ChangeTrace::child_of(&span)).await;
        spans::record_result(&span, &result);
        result
    }

    /// Commits a mutation that another replica forwarded. Fails unless this replica is the leader.
    pub(in crate::raft) async fn propose_as_leader(
        &self,
        mutation: Mutation,
        deadline: Instant,
        trace: Context,
    ) -> Result<Applied, Unavailable> {
        let span = trace.rpc_server("propose", "Propose");
        let result = self.enqueue(mutation, deadline, true, ChangeTrace::child_of(&span)).await;
        spans::record_result(&span, &result);
        result
    }

    /// Commits a change that originates in the leader, such as an expiry.
    pub(in crate::raft) async fn propose_internal(
        &self,
        change: Change,
        deadline: Instant,
    ) -> Result<(), Unavailable> {
        let mutation = Mutation { id: RequestId(random()), change };
        self.propose_as_leader(mutation, deadline, Context::default()).await.map(drop)
    }

    async fn enqueue(
        &self,
        mutation: Mutation,
        deadline: Instant,
        forwarded: bool,
        trace: ChangeTrace,
    ) -> Result<Applied, Unavailable> {
        let busy =
            |_| Unavailable::NoQuorum("other deletions by selector are in progress".to_owned());
        let _permit = if mutation.change.has_selectors() {
            Some(timeout_at(deadline, self.selector_permit.acquire()).await.map_err(busy)?)
        } else {
            None
        };
        let (reply, response) = oneshot::channel();
        let waiting =
            PendingChange { mutation, deadline, forwarded, proposed: false, trace, reply };
        match timeout_at(deadline, self.queue.send(waiting)).await {
            Ok(sent) => sent.map_err(|_| Unavailable::ShuttingDown)?,
            Err(_) => return Err(Unavailable::NoQuorum("the proposal queue is full".to_owned())),
        }
        tokio::select! {
            biased;
            // The task ended with the runtime, perhaps in the middle of an attempt.
            response = response => response.unwrap_or_else(|_| {
                Err(Unavailable::Timeout(Unavailable::ShuttingDown.to_string()))
            }),
            // The task normally replies at the deadline; this covers one that hangs.
            () = sleep_until(deadline + GRACE) => {
                Err(Unavailable::Timeout("the proposal got no result in time".to_owned()))
            }
        }
    }
}

/// Passes queued changes to `commit` in batches, with up to [`BATCHES_IN_FLIGHT`] at once.
async fn run<C, F>(mut queue: mpsc::Receiver<PendingChange>, commit: C)
where
    C: Fn(Vec<PendingChange>) -> F,
    F: Future<Output = ()> + Send + 'static,
{
    let in_flight = Arc::new(Semaphore::new(BATCHES_IN_FLIGHT));
    let mut left = None;
    loop {
        let first = match left.take() {
            None => queue.recv().await,
            left => left,
        };
        let Some(first) = first else { return };
        let Ok(permit) = Arc::clone(&in_flight).acquire_owned().await else { return };
        let (batch, too_large) = collect(first, &mut queue);
        left = too_large;
        let committed = commit(batch);
        tokio::spawn(async move {
            committed.await;
            drop(permit);
        });
    }
}

/// Collects queued changes up to the size of one log entry, and also returns the one that did not fit.
/// Small changes must not wait for a large one, or for a deletion by selector.
fn collect(
    first: PendingChange,
    queue: &mut mpsc::Receiver<PendingChange>,
) -> (Vec<PendingChange>, Option<PendingChange>) {
    let weight = |PendingChange { mutation, .. }: &PendingChange| {
        if mutation.change.has_selectors() { BATCH_BYTES_MAX } else { mutation.encoded_len() }
    };
    let mut bytes = weight(&first);
    let mut batch = vec![first];
    while batch.len() < BATCH_MUTATIONS_MAX && bytes < BATCH_BYTES_MAX {
        let Ok(next) = queue.try_recv() else { break };
        bytes += weight(&next);
        if bytes > BATCH_BYTES_MAX {
            return (batch, Some(next));
        }
        batch.push(next);
    }
    (batch, None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::GroupingKey;

    fn waiting() -> PendingChange {
        let mutation = Mutation { id: RequestId([0; 16]), change: Change::Wipe };
        let (reply, _) = oneshot::channel();
        let deadline = Instant::now();
        PendingChange {
            mutation,
            deadline,
            forwarded: false,
            proposed: false,
            trace: ChangeTrace::default(),
            reply,
        }
    }

    /// A runtime on which any use of a timer panics.
    fn without_timers() -> tokio::runtime::Runtime {
        tokio::runtime::Builder::new_current_thread().build().unwrap()
    }

    #[test]
    fn a_batching_delay_would_be_detected() {
        let noticed = without_timers().block_on(async {
            tokio::spawn(async { tokio::time::sleep(Duration::from_nanos(1)).await }).await
        });
        assert!(noticed.unwrap_err().is_panic());
    }

    #[tokio::test]
    async fn in_flight_changes_have_an_unknown_outcome_when_the_task_ends() {
        let (queue, mut waiting) = mpsc::channel(PROPOSE_QUEUE_LEN);
        let mutation = Mutation { id: RequestId([0; 16]), change: Change::Wipe };
        let deadline = Instant::now() + Duration::from_mins(1);
        let proposer = Proposer::new(queue);
        let (response, ()) = tokio::join!(proposer.propose(mutation, deadline), async {
            drop(waiting.recv().await);
        });
        assert!(matches!(response, Err(Unavailable::Timeout(_))), "{response:?}");
    }

    #[test]
    fn a_single_change_is_proposed_at_once() {
        without_timers().block_on(async {
            let (queue, incoming) = mpsc::channel(PROPOSE_QUEUE_LEN);
            let (proposed, mut proposals) = mpsc::channel(PROPOSE_QUEUE_LEN);
            let running = tokio::spawn(run(incoming, move |batch| {
                // The test checks what arrives on this channel.
                proposed.try_send(batch.len()).unwrap();
                std::future::ready(())
            }));
            for _ in 0..10 {
                queue.try_send(waiting()).ok().unwrap();
                // It must be proposed without a second change arriving or any time passing.
                assert_eq!(proposals.recv().await, Some(1), "{running:?}");
            }
            drop(queue);
            running.await.unwrap();
        });
    }

    #[test]
    fn a_large_change_gets_its_own_batch() {
        let (queue, mut incoming) = mpsc::channel(PROPOSE_QUEUE_LEN);
        let large = || {
            let key = GroupingKey::new([("job".to_owned(), "j".to_owned())]);
            let change =
                Change::FailedPush { key, reason: "x".repeat(BATCH_BYTES_MAX), schedule: None };
            PendingChange { mutation: Mutation { id: RequestId([0; 16]), change }, ..waiting() }
        };
        for one in [waiting(), large(), waiting()] {
            queue.try_send(one).ok().unwrap();
        }
        let (batch, left) = collect(waiting(), &mut incoming);
        assert_eq!(batch.len(), 2);
        let (batch, left) = collect(left.unwrap(), &mut incoming);
        assert_eq!((batch.len(), left.is_none(), incoming.len()), (1, true, 1));
    }

    #[test]
    fn changes_are_batched_while_others_are_in_flight() {
        without_timers().block_on(async {
            let (queue, incoming) = mpsc::channel(PROPOSE_QUEUE_LEN);
            let (proposed, mut proposals) = mpsc::channel(PROPOSE_QUEUE_LEN);
            let gate = Arc::new(Semaphore::new(0));
            let held = Arc::clone(&gate);
            tokio::spawn(run(incoming, move |batch| {
                proposed.try_send(batch.len()).unwrap();
                let held = Arc::clone(&held);
                async move { held.acquire().await.unwrap().forget() }
            }));
            for _ in 0..BATCHES_IN_FLIGHT {
                queue.try_send(waiting()).ok().unwrap();
                assert_eq!(proposals.recv().await, Some(1));
            }
            for _ in 0..20 {
                queue.try_send(waiting()).ok().unwrap();
            }
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
            assert!(proposals.try_recv().is_err(), "the in-flight limit was exceeded");
            gate.add_permits(1);
            assert_eq!(proposals.recv().await, Some(20));
        });
    }
}
