//! Linearizable reads: gets a read index from the leader.
//!
//! All waiting reads share one request, sent after the last of them arrived. The leader confirms its
//! leadership with a quorum each time; a lease would be cheaper, but unsafe after a follower restarts.

use std::sync::Arc;
use std::time::Duration;

use openraft::LinearizerOption;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::error::Unavailable;
use super::node::Raft;
use super::node::leader::{Leader, LeaderPeer};
use super::state::store::Openraft;
use super::types::{TypeConfig, convert};
use crate::instrument::fault_injection::{self, Bug};
use crate::limits::READ_QUEUE_LEN;
use crate::pb::v1;
use crate::peers::Lane;
use crate::runtime::spawn;
use crate::telemetry::trace::{Context, Span};

/// The timeout of one attempt; a leader that has lost its quorum does not respond.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long after its deadline a read fails at the latest. The attempt in flight may yield a better reason.
const GRACE: Duration = Duration::from_millis(250);

/// The log position that must be applied before a read is served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReadIndex {
    /// Everything acknowledged before the read began is at or below this log index.
    pub(crate) index: u64,
    /// The term of the leader that confirmed it.
    pub(crate) term: u64,
}

struct PendingRead {
    deadline: Instant,
    /// Whether another replica sent the request, in which case this one must be the leader.
    forwarded: bool,
    trace: Context,
    reply: oneshot::Sender<Result<ReadIndex, Unavailable>>,
}

/// The entry point for linearizable reads. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Reader {
    queue: mpsc::Sender<PendingRead>,
    last_error: LastError,
}

/// Why the previous attempt failed.
type LastError = Arc<Mutex<String>>;

impl Reader {
    /// Spawns the task that fetches read indexes, which ends when the last clone of the reader is dropped.
    pub(crate) fn start(raft: Arc<Raft>) -> Reader {
        Reader::with_fetch(move |deadline| fetch(Arc::clone(&raft), deadline))
    }

    fn with_fetch<A, F>(fetch: A) -> Reader
    where
        A: Fn(Instant) -> F + Send + 'static,
        F: Future<Output = Result<Attempt, Unavailable>> + Send + 'static,
    {
        let (queue, waiting) = mpsc::channel(READ_QUEUE_LEN);
        let last_error = LastError::default();
        spawn(run(waiting, Arc::clone(&last_error), fetch));
        Reader { queue, last_error }
    }

    /// The read index for a read that begins now.
    pub(crate) async fn read_index(&self, deadline: Instant) -> Result<ReadIndex, Unavailable> {
        let span = Span::child_of_current("read index");
        let result = self.enqueue(deadline, false, span.context().clone()).await;
        if let Ok(ReadIndex { index, term }) = result {
            span.set_log_id(index, term);
        }
        span.end(result)
    }

    /// The read index for another replica's read. Fails unless this replica is the leader.
    pub(crate) async fn read_index_as_leader(
        &self,
        deadline: Instant,
    ) -> Result<ReadIndex, Unavailable> {
        self.enqueue(deadline, true, Context::default()).await
    }

    async fn enqueue(
        &self,
        deadline: Instant,
        forwarded: bool,
        trace: Context,
    ) -> Result<ReadIndex, Unavailable> {
        let (reply, response) = oneshot::channel();
        let waiting = PendingRead { deadline, forwarded, trace, reply };
        match timeout_at(deadline, self.queue.send(waiting)).await {
            Ok(sent) => sent.map_err(|_| Unavailable::ShuttingDown)?,
            Err(_) => return Err(Unavailable::NoQuorum("too many reads are waiting".to_owned())),
        }
        tokio::select! {
            biased;
            response = response => response.unwrap_or(Err(Unavailable::ShuttingDown)),
            // The attempt in flight may serve other reads with later deadlines.
            () = sleep_until(deadline + GRACE) => {
                let last_error = self.last_error.lock().clone();
                Err(Unavailable::NoQuorum(last_error))
            }
        }
    }
}

/// Serves the queued reads, one read index request at a time.
async fn run<A, F>(mut queue: mpsc::Receiver<PendingRead>, last_error: LastError, fetch: A)
where
    A: Fn(Instant) -> F,
    F: Future<Output = Result<Attempt, Unavailable>>,
{
    while let Some(first) = queue.recv().await {
        let mut waiting = vec![first];
        "no response in time".clone_into(&mut last_error.lock());
        loop {
            // Every read that has arrived by now is served by the next request.
            while let Ok(more) = queue.try_recv() {
                waiting.push(more);
            }
            // Use the latest deadline, or under many reads a distant quorum could never respond in time.
            let Some(last) = waiting.iter().map(|w| w.deadline).max() else { break };
            // The leader's span appears in the first sampled trace among these reads.
            let trace = waiting.iter().map(|w| &w.trace).find(|trace| trace.is_sampled());
            let span = Span::from(trace.cloned().unwrap_or_default());
            let result = span.scope(fetch(last)).await;
            if let Ok(Attempt::Retry(why)) = &result {
                last_error.lock().clone_from(why);
            }
            waiting = settle(waiting, &result);
        }
    }
}

/// Replies to the reads that `result` decides, and returns those that keep waiting.
fn settle(waiting: Vec<PendingRead>, result: &Result<Attempt, Unavailable>) -> Vec<PendingRead> {
    let now = Instant::now();
    let mut left = Vec::new();
    for one in waiting {
        let response = match result {
            Ok(Attempt::Index { read_index, .. }) if !one.forwarded => Ok(*read_index),
            Ok(Attempt::Index { read_index, is_local: true }) => Ok(*read_index),
            Ok(Attempt::Index { is_local: false, .. }) => {
                Err(Unavailable::NoQuorum("this replica is not the leader".to_owned()))
            }
            Ok(Attempt::Retry(detail)) if one.forwarded || one.deadline <= now => {
                Err(Unavailable::NoQuorum(detail.clone()))
            }
            Ok(Attempt::Retry(_)) if one.reply.is_closed() => continue,
            Ok(Attempt::Retry(_)) => {
                left.push(one);
                continue;
            }
            Err(err) => Err(err.clone()),
        };
        // The client may have gone away.
        let _ignored = one.reply.send(response);
    }
    left
}

/// The result of one attempt to get a read index.
enum Attempt {
    Index { read_index: ReadIndex, is_local: bool },
    Retry(String),
}

/// Makes one attempt, which ends by `deadline` plus a round-trip margin, and pauses if it needs a retry.
async fn fetch(raft: Arc<Raft>, deadline: Instant) -> Result<Attempt, Unavailable> {
    let leader = raft.leader();
    let tried = leader.id();
    let timeout = deadline.saturating_duration_since(Instant::now()).min(ATTEMPT_TIMEOUT);
    let attempt = match leader {
        Leader::Local(_) => confirm_leadership(&raft.inner, timeout).await?,
        Leader::Remote(peer) => tokio::select! {
            biased;
            attempt = fetch_from_leader(&peer, timeout) => attempt,
            () = raft.wait_for_change(tried) => Attempt::Retry("the leader has changed".to_owned()),
        },
        Leader::Unknown => {
            raft.wait_for_leader(timeout).await;
            Attempt::Retry("no leader is known".to_owned())
        }
    };
    if matches!(attempt, Attempt::Retry(_)) {
        raft.pause_before_retry(tried).await;
    }
    Ok(attempt)
}

/// Confirms leadership with a quorum, unless a test injects `Bug::LeaseRead`.
async fn confirm_leadership(raft: &Openraft, timeout: Duration) -> Result<Attempt, Unavailable> {
    if fault_injection::bug(Bug::LeaseRead)
        && let Some(id) = raft.metrics().borrow_watched().local_committed
    {
        let read_index = ReadIndex { index: id.index, term: id.leader_id.term };
        return Ok(Attempt::Index { read_index, is_local: true });
    }
    // A zero age forces a heartbeat round: a lease could have lapsed unnoticed.
    let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(timeout);
    match raft.get_read_linearizer(option).await {
        Ok(linearizer) => {
            let id = *linearizer.read_log_id().log_id();
            let read_index = ReadIndex { index: id.index, term: id.leader_id.term };
            Ok(Attempt::Index { read_index, is_local: true })
        }
        Err(RaftError::Fatal(fatal)) => Err(Unavailable::Fatal(fatal.to_string())),
        Err(RaftError::APIError(err)) => Ok(Attempt::Retry(describe(&err).to_owned())),
    }
}

async fn fetch_from_leader(peer: &LeaderPeer, timeout: Duration) -> Attempt {
    let request = v1::ReadIndexRequest { timeout_ms: convert::millis(timeout) };
    match peer.request(Lane::Control, timeout, |to, call| to.read_index(call, request)).await {
        Ok(v1::ReadIndexResponse { index, term, unavailable }) if unavailable.is_empty() => {
            Attempt::Index { read_index: ReadIndex { index, term }, is_local: false }
        }
        Ok(rejected) => Attempt::Retry(rejected.unavailable),
        Err(err) => Attempt::Retry(peer.summarize(&err)),
    }
}

fn describe(err: &LinearizableReadError<TypeConfig>) -> &'static str {
    match err {
        LinearizableReadError::ForwardToLeader(_) => "this replica is no longer the leader",
        LinearizableReadError::QuorumNotEnough(_) => "too few voters respond to the leader",
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::Semaphore;

    use super::*;

    /// A read with a later deadline keeps a request in flight to which the leader never responds.
    #[tokio::test(start_paused = true)]
    async fn an_expired_read_does_not_wait_for_the_request_in_flight() {
        let reader = Reader::with_fetch(|deadline| async move {
            sleep_until(deadline).await;
            Ok(Attempt::Retry("leader unreachable".to_owned()))
        });
        let now = Instant::now();
        let read = async |seconds| {
            let deadline = now + Duration::from_secs(seconds);
            let rejected = reader.read_index(deadline).await.unwrap_err();
            assert!(Instant::now() <= deadline + GRACE, "{seconds} s: {:?}", now.elapsed());
            rejected.to_string()
        };
        let (short, long) = tokio::join!(read(1), read(10));
        assert!(short.contains("no response in time"), "{short}");
        assert!(long.contains("leader unreachable"), "{long}");
    }

    /// A read must not be served by a request that was already in flight when it arrived: that read index
    /// may be too old for it.
    #[tokio::test(start_paused = true)]
    async fn reads_share_the_request_sent_after_they_arrived() {
        let (requests, mut received) = mpsc::channel(READ_QUEUE_LEN);
        let (gate, count) = (Arc::new(Semaphore::new(0)), Arc::new(Semaphore::new(0)));
        let (held, counted) = (Arc::clone(&gate), Arc::clone(&count));
        let reader = Reader::with_fetch(move |_| {
            counted.add_permits(1);
            let index = counted.available_permits() as u64;
            requests.try_send(index).unwrap();
            let held = Arc::clone(&held);
            async move {
                held.acquire().await.unwrap().forget();
                Ok(Attempt::Index { read_index: ReadIndex { index, term: 1 }, is_local: true })
            }
        });
        let read = || {
            let reader = reader.clone();
            let deadline = Instant::now() + Duration::from_secs(5);
            tokio::spawn(async move { reader.read_index(deadline).await.unwrap().index })
        };
        let first = read();
        assert_eq!(received.recv().await, Some(1));
        let later: Vec<_> = (0..20).map(|_| read()).collect();
        while reader.queue.capacity() > READ_QUEUE_LEN - later.len() {
            tokio::task::yield_now().await;
        }
        gate.add_permits(2);
        assert_eq!(first.await.unwrap(), 1);
        for read in later {
            assert_eq!(read.await.unwrap(), 2);
        }
        assert_eq!(count.available_permits(), 2, "one request for twenty reads");
    }
}
