//! Detects that the leader's process has exited, long before the election timeout.
//!
//! The kernel closes a dead process's sockets at once. A closed stream alone proves nothing, so the
//! follower then opens a new connection: only a refusal, or a response from another process, is
//! evidence. It is stored only for the status, and it only makes an election earlier.
//! A firewall that closes the leader's connections and refuses new ones looks like an exit.
//!
//! Each voter checks the exit itself before it grants a pre-vote, so one follower's false evidence
//! changes no term.

use std::sync::Arc;
use std::time::Duration;

use crate::instrument::fault_injection::{Bug, bug};
use crate::pb::v1::IdentifyRequest;
use crate::peers::{CallError, Lane};
use crate::raft::node::Raft;
use crate::raft::types::Vote;
use crate::runtime::watch;

/// The pauses before a check that had no result is repeated, in milliseconds. The listening socket of
/// a dying process may close last, and until then new connections are reset instead of refused.
const RECHECK_PAUSES_MS: [u64; 7] = [1, 2, 4, 8, 16, 32, 64];

/// Tracks the leader's streams to this replica. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ExitDetector {
    raft: Arc<Raft>,
    streams: watch::Sender<Streams>,
}

/// The append streams of the newest leader.
#[derive(Clone, Copy, Default)]
struct Streams {
    /// The leader's vote and process id.
    leader: Option<(Vote, u64)>,
    open: usize,
    /// How often the last stream of any leader has closed.
    disconnects: u64,
    /// The term of the last leader that has exited.
    exited_in: Option<u64>,
}

/// Counts as an open stream until it is dropped.
pub(crate) struct StreamGuard {
    streams: watch::Sender<Streams>,
    leader: (Vote, u64),
}

impl Drop for StreamGuard {
    fn drop(&mut self) {
        self.streams.send_if_modified(|streams| {
            if streams.leader != Some(self.leader) {
                return false;
            }
            streams.open -= 1;
            streams.disconnects += u64::from(streams.open == 0);
            streams.open == 0
        });
    }
}

impl ExitDetector {
    pub(crate) fn new(raft: Arc<Raft>) -> Self {
        ExitDetector { raft, streams: watch::Sender::default() }
    }

    /// Records a stream from a leader. `None`: the leader is outdated.
    pub(crate) fn on_stream(&self, vote: Vote, process: u64) -> Option<StreamGuard> {
        let leader = (vote, process);
        let mut is_counted = false;
        self.streams.send_if_modified(|streams| {
            if streams.leader.is_none_or(|(known, _)| known < vote) {
                (streams.leader, streams.open) = (Some(leader), 0);
            }
            is_counted = streams.leader == Some(leader);
            streams.open += usize::from(is_counted);
            false
        });
        is_counted.then(|| StreamGuard { streams: self.streams.clone(), leader })
    }

    /// The process id of `leader`, if it is the newest leader and all its streams have closed.
    pub(super) fn disconnected(&self, leader: Vote) -> Option<u64> {
        let streams = *self.streams.borrow();
        let (vote, process) = streams.leader?;
        (vote == leader && streams.open == 0).then_some(process)
    }

    /// Whether a new connection shows that `leader` has exited.
    pub(crate) async fn has_exited(&self, leader: Vote) -> bool {
        self.check(leader).await == Some(true)
    }

    /// Waits until a leader has exited, and returns it. `seen` counts the disconnects that were checked.
    pub(super) async fn next_exit(&self, seen: &mut u64) -> Option<Vote> {
        let mut updates = self.streams.subscribe();
        loop {
            let streams = *updates.wait_for(|it| it.disconnects > *seen).await.ok()?;
            let (leader, _) = streams.leader?;
            *seen = streams.disconnects;
            let mut verdict = self.check(leader).await;
            for pause in RECHECK_PAUSES_MS {
                if verdict.is_some() || self.streams.borrow().disconnects > *seen {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(pause)).await;
                verdict = self.check(leader).await;
            }
            if verdict == Some(true) {
                return Some(leader);
            }
        }
    }

    /// Whether `leader` has exited; `None` if the new connection broke before it could show that.
    async fn check(&self, leader: Vote) -> Option<bool> {
        let id = leader.leader_id.node_id;
        let members = self.raft.membership();
        let (Some(process), Some(member)) = (self.disconnected(leader), members.get_node(&id))
        else {
            return Some(false);
        };
        if bug(Bug::ResetMeansExit) {
            return Some(true);
        }
        let peer = self.raft.peers.connect_node(id, &member.address, Lane::Control);
        let call = self.raft.peers.call(id, self.raft.timing.election / 2);
        let is_gone = match peer.identify(call, IdentifyRequest::default()).await {
            Ok(response) => response.process != process,
            Err(CallError::NotListening(_)) => true,
            Err(CallError::Timeout) => false,
            Err(_) => return None,
        };
        // The leader may have called meanwhile.
        let has_exited = is_gone && self.disconnected(leader).is_some();
        self.streams.send_if_modified(|streams| {
            streams.exited_in = streams.exited_in.max(has_exited.then_some(leader.leader_id.term));
            false
        });
        Some(has_exited)
    }

    /// Whether this replica has seen the leader of `term` exit.
    pub(crate) fn has_seen_exit(&self, term: u64) -> bool {
        self.streams.borrow().exited_in == Some(term)
    }
}
