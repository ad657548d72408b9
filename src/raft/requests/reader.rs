//! Linearizable reads: asks the leader how far a read that begins now must see.
//!
//! All reads that wait share one question, asked after the last of them arrived. The leader asks a
//! quorum in turn whether it still leads; a lease would be cheaper and, after a restart of a follower,
//! wrong.

use std::sync::Arc;
use std::time::Duration;

use openraft::LinearizerOption;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::instrument::fault_injection::{self, Bug};
use crate::limits::READ_QUEUE_LEN;
use crate::pb::v1;
use crate::raft::error::Unavailable;
use crate::raft::leader::view::{Leader, LeaderPeer, LeaderView};
use crate::raft::peers::followers::Followers;
use crate::raft::state::store::Raft;
use crate::raft::types::{TypeConfig, convert};
use crate::telemetry::trace::{Context, Span};

/// Pause before a question that found no leader is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(5);
/// How long one question may take; a leader that lost its quorum does not answer.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long after its deadline a read is refused at the latest: before that the question under way may
/// tell more of the reason.
const GRACE: Duration = Duration::from_millis(250);

/// How far a read must see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::raft) struct ReadIndex {
    /// Everything acknowledged before the read began is at or below this log index.
    pub(in crate::raft) index: u64,
    /// The term of the leader that said so.
    pub(in crate::raft) term: u64,
}

struct Waiting {
    deadline: Instant,
    /// Whether another replica asks, which wants an answer of this one alone.
    forwarded: bool,
    trace: Context,
    reply: oneshot::Sender<Result<ReadIndex, Unavailable>>,
}

/// The way in for reads. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct Reader {
    queue: mpsc::Sender<Waiting>,
    trouble: Trouble,
}

/// Why the question before had no answer.
type Trouble = Arc<Mutex<String>>;

impl Reader {
    /// Starts the asking task; it ends when the last clone of the reader is gone.
    pub(in crate::raft) fn start(
        raft: Raft,
        leader: LeaderView,
        followers: Arc<Followers>,
    ) -> Reader {
        let asker = Arc::new(Asker { raft, leader, followers });
        Reader::asking(move |deadline| {
            let asker = Arc::clone(&asker);
            async move { asker.ask(deadline).await }
        })
    }

    fn asking<A, F>(ask: A) -> Reader
    where
        A: Fn(Instant) -> F + Send + 'static,
        F: Future<Output = Result<Asked, Unavailable>> + Send + 'static,
    {
        let (queue, waiting) = mpsc::channel(READ_QUEUE_LEN);
        let trouble = Trouble::default();
        tokio::spawn(run(waiting, Arc::clone(&trouble), ask));
        Reader { queue, trouble }
    }

    /// How far a read that begins now must see.
    pub(in crate::raft) async fn read_index(
        &self,
        deadline: Instant,
    ) -> Result<ReadIndex, Unavailable> {
        let span = Span::step("read index");
        let asked = self.ask(deadline, false, span.context().clone()).await;
        if let Ok(ReadIndex { index, term }) = asked {
            span.at(index, term);
        }
        span.end(asked)
    }

    /// The same for a read at another replica: answered only while this one leads.
    pub(in crate::raft) async fn read_index_as_leader(
        &self,
        deadline: Instant,
    ) -> Result<ReadIndex, Unavailable> {
        self.ask(deadline, true, Context::default()).await
    }

    async fn ask(
        &self,
        deadline: Instant,
        forwarded: bool,
        trace: Context,
    ) -> Result<ReadIndex, Unavailable> {
        let (reply, answer) = oneshot::channel();
        let waiting = Waiting { deadline, forwarded, trace, reply };
        match timeout_at(deadline, self.queue.send(waiting)).await {
            Ok(sent) => sent.map_err(|_| Unavailable::ShuttingDown)?,
            Err(_) => return Err(Unavailable::NoQuorum("too many reads are waiting".to_owned())),
        }
        tokio::select! {
            biased;
            answer = answer => answer.unwrap_or(Err(Unavailable::ShuttingDown)),
            // The question under way may be for others who have more time.
            () = sleep_until(deadline + GRACE) => {
                let trouble = self.trouble.lock().clone();
                Err(Unavailable::NoQuorum(trouble))
            }
        }
    }
}

/// Answers what waits, question by question.
async fn run<A, F>(mut queue: mpsc::Receiver<Waiting>, trouble: Trouble, ask: A)
where
    A: Fn(Instant) -> F,
    F: Future<Output = Result<Asked, Unavailable>>,
{
    while let Some(first) = queue.recv().await {
        let mut waiting = vec![first];
        note(&trouble, "no answer in time");
        loop {
            // Who arrived until now is served by the question that is asked next.
            while let Ok(more) = queue.try_recv() {
                waiting.push(more);
            }
            // Not only until the first of them has to give up, or a quorum that is far away would never
            // be heard while reads are many.
            let Some(last) = waiting.iter().map(|w| w.deadline).max() else { break };
            // The leader's part shows in the first trace of those that share it.
            let trace = waiting.iter().map(|w| &w.trace).find(|trace| trace.is_sampled());
            let span = Span::from(trace.cloned().unwrap_or_default());
            let result = span.around(ask(last)).await;
            if let Ok(Asked::Again(why)) = &result {
                note(&trouble, why);
            }
            waiting = settle(waiting, &result);
            if !waiting.is_empty() {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }
}

fn note(trouble: &Trouble, why: &str) {
    why.clone_into(&mut trouble.lock());
}

/// Answers whom the result answers; the others wait on.
fn settle(waiting: Vec<Waiting>, result: &Result<Asked, Unavailable>) -> Vec<Waiting> {
    let now = Instant::now();
    let mut left = Vec::new();
    for one in waiting {
        let answer = match result {
            Ok(Asked::Index { read_index, .. }) if !one.forwarded => Ok(*read_index),
            Ok(Asked::Index { read_index, led_here: true }) => Ok(*read_index),
            Ok(Asked::Index { led_here: false, .. }) => {
                Err(Unavailable::NoQuorum("this replica does not lead".to_owned()))
            }
            Ok(Asked::Again(detail)) if one.forwarded || one.deadline <= now => {
                Err(Unavailable::NoQuorum(detail.clone()))
            }
            Ok(Asked::Again(_)) if one.reply.is_closed() => continue,
            Ok(Asked::Again(_)) => {
                left.push(one);
                continue;
            }
            Err(err) => Err(err.clone()),
        };
        // The client may have gone away.
        let _ignored = one.reply.send(answer);
    }
    left
}

enum Asked {
    Index { read_index: ReadIndex, led_here: bool },
    Again(String),
}

struct Asker {
    raft: Raft,
    leader: LeaderView,
    followers: Arc<Followers>,
}

impl Asker {
    /// Asks once; at the latest at `deadline` there is an answer.
    async fn ask(&self, deadline: Instant) -> Result<Asked, Unavailable> {
        let now = Instant::now();
        let timeout = deadline.saturating_duration_since(now).min(ATTEMPT_TIMEOUT);
        match self.leader.current() {
            Leader::Here(me) => self.ask_followers(me, timeout).await,
            Leader::At(peer) => Ok(tokio::select! {
                biased;
                asked = ask_leader(&peer, timeout) => asked,
                () = self.leader.replaced(Some(peer.id())) => Asked::Again("the leader has changed".to_owned()),
            }),
            Leader::Unknown => {
                self.leader.elected(timeout).await;
                Ok(Asked::Again("no leader is known".to_owned()))
            }
        }
    }

    /// Asks a quorum; with the mistake nobody, as if this replica held a lease.
    async fn ask_followers(&self, me: u64, timeout: Duration) -> Result<Asked, Unavailable> {
        if fault_injection::bug(Bug::LeaseRead)
            && let Some(id) = self.raft.metrics().borrow_watched().local_committed
        {
            let read_index = ReadIndex { index: id.index, term: id.leader_id.term };
            return Ok(Asked::Index { read_index, led_here: true });
        }
        self.ask_quorum(me, timeout).await
    }

    async fn ask_quorum(&self, me: u64, timeout: Duration) -> Result<Asked, Unavailable> {
        let (asked, until) = (self.followers.now(), Instant::now() + timeout);
        // A zero age asks for a round of its own: a lease could be out of date unnoticed.
        let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(timeout);
        match self.raft.get_read_linearizer(option).await {
            Ok(linearizer) => {
                let id = linearizer.read_log_id().log_id();
                let read_index = ReadIndex { index: id.index, term: id.leader_id.term };
                let members = self.raft.metrics().borrow_watched().membership_config.clone();
                let followed = async {
                    tokio::select! {
                        // First: who has lost the lead meanwhile is confirmed by nobody.
                        biased;
                        () = self.leader.replaced(Some(me)) => false,
                        () = self.followers.quorum_after(asked, me, members.membership()) => true,
                    }
                };
                Ok(match timeout_at(until, followed).await {
                    Ok(true) => Asked::Index { read_index, led_here: true },
                    _ => Asked::Again("no quorum has confirmed that this replica leads".to_owned()),
                })
            }
            Err(RaftError::Fatal(fatal)) => Err(Unavailable::Fatal(fatal.to_string())),
            Err(RaftError::APIError(err)) => Ok(Asked::Again(describe(&err))),
        }
    }
}

async fn ask_leader(peer: &LeaderPeer, timeout: Duration) -> Asked {
    let request = v1::ReadIndexRequest { timeout_ms: convert::millis(timeout) };
    match peer.read_index(timeout, request).await {
        Ok(v1::ReadIndexResponse { index, term, unavailable }) if unavailable.is_empty() => {
            Asked::Index { read_index: ReadIndex { index, term }, led_here: false }
        }
        Ok(refused) => Asked::Again(refused.unavailable),
        Err(err) => Asked::Again(format!("the leader {}: {err}", peer.name())),
    }
}

fn describe(err: &LinearizableReadError<TypeConfig>) -> String {
    match err {
        LinearizableReadError::ForwardToLeader(_) => "this replica does not lead now".to_owned(),
        LinearizableReadError::QuorumNotEnough(_) => "too few voters answer the leader".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::Semaphore;

    use super::*;

    /// One that has more time has the question asked that the leader does not answer.
    #[tokio::test(start_paused = true)]
    async fn a_read_whose_time_is_over_waits_for_no_question() {
        let reader = Reader::asking(|deadline| async move {
            sleep_until(deadline).await;
            Ok(Asked::Again("nobody is there".to_owned()))
        });
        let now = Instant::now();
        let read = async |seconds| {
            let deadline = now + Duration::from_secs(seconds);
            let refused = reader.read_index(deadline).await.unwrap_err();
            assert!(Instant::now() <= deadline + GRACE, "{seconds} s: {:?}", now.elapsed());
            refused.to_string()
        };
        let (short, long) = tokio::join!(read(1), read(10));
        assert!(short.contains("no answer in time"), "{short}");
        assert!(long.contains("nobody is there"), "{long}");
    }

    /// Reads that arrive while a question is under way must not be served by it: what they have to
    /// see may be newer than the quorum's answer.
    #[tokio::test(start_paused = true)]
    async fn reads_share_the_question_that_is_asked_after_they_arrived() {
        let (questions, mut asked) = mpsc::channel(READ_QUEUE_LEN);
        let (gate, count) = (Arc::new(Semaphore::new(0)), Arc::new(Semaphore::new(0)));
        let (held, counted) = (Arc::clone(&gate), Arc::clone(&count));
        let reader = Reader::asking(move |_| {
            counted.add_permits(1);
            let index = counted.available_permits() as u64;
            questions.try_send(index).unwrap();
            let held = Arc::clone(&held);
            async move {
                held.acquire().await.unwrap().forget();
                Ok(Asked::Index { read_index: ReadIndex { index, term: 1 }, led_here: true })
            }
        });
        let read = || {
            let reader = reader.clone();
            let deadline = Instant::now() + Duration::from_secs(5);
            tokio::spawn(async move { reader.read_index(deadline).await.unwrap().index })
        };
        let first = read();
        assert_eq!(asked.recv().await, Some(1));
        let later: Vec<_> = (0..20).map(|_| read()).collect();
        while reader.queue.capacity() > READ_QUEUE_LEN - later.len() {
            tokio::task::yield_now().await;
        }
        gate.add_permits(2);
        assert_eq!(first.await.unwrap(), 1);
        for read in later {
            assert_eq!(read.await.unwrap(), 2);
        }
        assert_eq!(count.available_permits(), 2, "one question for twenty reads");
    }
}
