//! Saves this replica's vote, and shows the progress of that write, during which openraft is blocked.

use std::io;
use std::sync::Arc;

use tokio::time::Instant;

use crate::peers::DISK_TIMEOUT;
use crate::raft::types::{Vote, convert};
use crate::runtime::watch;
use crate::storage::RaftLog;

/// The vote in the log. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Votes {
    log: Arc<RaftLog>,
    write: Arc<watch::Sender<Write>>,
}

#[derive(Clone, Copy)]
enum Write {
    Pending(Vote),
    /// The other disks may be as slow as this one, so their votes may be pending until then.
    Done(Instant),
}

impl Votes {
    pub(super) fn new(log: &Arc<RaftLog>) -> Votes {
        let write = Arc::new(watch::Sender::new(Write::Done(Instant::now())));
        Votes { log: Arc::clone(log), write }
    }

    /// The newest vote, even if it is not durable yet. No higher vote has been granted.
    pub(crate) fn newest(&self) -> Option<Vote> {
        // Raft does not start with a vote that cannot be decoded.
        convert::decode_vote(&self.log.vote()?).ok()
    }

    /// Whether an election is waiting for disks. Starting another one would discard its work.
    pub(crate) fn is_election_pending(&self) -> bool {
        !matches!(*self.write.borrow(), Write::Done(until) if until <= Instant::now())
    }

    /// Waits until a vote above `previous` is being written, and returns it.
    pub(crate) async fn next_pending(&self, previous: Option<Vote>) -> Option<Vote> {
        let is_next = |it: &Write| matches!(*it, Write::Pending(vote) if Some(vote) > previous);
        match *self.write.subscribe().wait_for(is_next).await.ok()? {
            Write::Pending(vote) => Some(vote),
            Write::Done(_) => None,
        }
    }

    /// Waits until the newest vote is for `node`.
    pub(crate) async fn until_for(&self, node: u64) {
        let is_for = |_: &Write| self.newest().is_some_and(|vote| vote.leader_id.node_id == node);
        // This cannot fail, because `self` holds the sender.
        drop(self.write.subscribe().wait_for(is_for).await);
    }

    /// Saves `vote`. `write` makes it durable.
    pub(super) async fn save(
        &self,
        vote: Vote,
        write: impl Future<Output = io::Result<()>>,
    ) -> io::Result<()> {
        // That the chosen candidate has won promises nothing new, so it needs no fsync of its own.
        if self.newest().is_some_and(|durable| durable.leader_id == vote.leader_id) {
            self.log.save_vote_later(convert::encode_vote(&vote));
            return Ok(());
        }
        let start = Instant::now();
        self.write.send_replace(Write::Pending(vote));
        write.await?;
        // Allow the other disks a quarter more time, but never mistake a stall for an election.
        let allowance = (start.elapsed() * 5 / 4).min(DISK_TIMEOUT / 2);
        self.write.send_replace(Write::Done(Instant::now() + allowance));
        Ok(())
    }
}
