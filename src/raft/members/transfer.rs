//! Gives the lead to another voter.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use crate::raft::peers::followers::{ALIVE_FOR, alive, silence};
use crate::raft::peers::table::PeerTable;
use crate::raft::state::store::Raft;
use crate::raft::types::{Metrics, name_of};
use crate::telemetry::trace::{Span, key};

use super::lag::lacks;
use super::refused::Refused;

/// How long a successor may take to lead.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a leader gives the lead away.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::raft) enum Cause {
    Asked,
    Shutdown,
    Removal,
    Disk,
    /// It is another replica, whose log says why.
    Untold,
}

impl Cause {
    pub(in crate::raft) fn text(self) -> &'static str {
        match self {
            Cause::Asked => "handed over: it was asked for",
            Cause::Shutdown => "handed over: the leader shuts down",
            Cause::Removal => "handed over: the leader is to be removed",
            Cause::Disk => "handed over: the leader's disk gets full",
            Cause::Untold => "handed over",
        }
    }
}

/// The lead, as far as it is this replica's to give. Cheap to clone.
#[derive(Clone)]
pub(in crate::raft) struct Transfer {
    raft: Raft,
    me: u64,
    peer_table: Arc<PeerTable>,
    /// The last term whose leader has given the lead away, and why.
    last: Arc<Mutex<Option<(u64, Cause)>>>,
}

impl Transfer {
    pub(in crate::raft) fn new(raft: Raft, me: u64, peer_table: Arc<PeerTable>) -> Transfer {
        Transfer { raft, me, peer_table, last: Arc::default() }
    }

    /// Notes that the leader of this term gives the lead away.
    pub(in crate::raft) fn heard_of(&self, term: u64) {
        self.note(term, Cause::Untold);
    }

    fn note(&self, term: u64, cause: Cause) {
        let mut last = self.last.lock();
        if last.is_none_or(|(noted, _)| noted < term) {
            *last = Some((term, cause));
        }
    }

    /// Why the lead was given away in this term or since, if it was.
    pub(in crate::raft) fn cause_since(&self, term: u64) -> Option<Cause> {
        let last = *self.last.lock();
        last.filter(|(noted, _)| *noted >= term).map(|(_, cause)| cause)
    }

    /// Whether a member would refuse pushes as a leader, or soon give the lead back.
    fn lacks_room(&self, id: u64) -> bool {
        self.peer_table.report(id).is_ok_and(|told| told.disk_short)
    }

    fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow_watched().clone()
    }

    /// Gives the lead to the voter that knows most, if this replica has it; rather to one whose disk
    /// has room.
    pub(in crate::raft) async fn hand_over(&self, cause: Cause) -> Result<(), Refused> {
        if self.metrics().current_leader != Some(self.me) {
            return Ok(());
        }
        let best = self.successor_with_room().or_else(|| self.successor(|id| !self.lacks_room(id)));
        match best.or_else(|| self.successor(|_| true)) {
            Some(id) => self.hand_over_to(id, cause).await,
            None => Err(Refused::Never("no other voter is alive".to_owned())),
        }
    }

    /// Of the other voters that are alive, ready and have room on their disks, the one that knows most;
    /// `None` where this replica does not lead.
    pub(super) fn successor_with_room(&self) -> Option<u64> {
        self.successor(|id| self.peer_table.has_room(id))
    }

    fn successor(&self, fits: impl Fn(u64) -> bool) -> Option<u64> {
        let (metrics, me) = (self.metrics(), self.me);
        let voters: BTreeSet<u64> = metrics.membership_config.membership().voter_ids().collect();
        // Only a leader knows what is replicated.
        let matched = metrics.replication.iter().flatten();
        matched
            .filter(|(id, _)| **id != me && voters.contains(id) && alive(&metrics, **id))
            .filter(|(id, _)| fits(**id))
            .max_by_key(|(_, matched)| matched.map(|id| id.index))
            .map(|(id, _)| *id)
    }

    /// Gives the lead to that voter and nobody else: while it catches up, no change would be accepted.
    pub(super) async fn have_lead(&self, metrics: &Metrics, to: u64) -> Result<(), Refused> {
        let name = name_of(metrics, to);
        let can_catch_up = to != self.me && !self.lacks_room(to) && alive(metrics, to);
        if let Some(lacks) = lacks(metrics, to).filter(|_| can_catch_up) {
            return Err(Refused::Now(format!("{name} cannot lead yet: {lacks}")));
        }
        self.hand_over_to(to, Cause::Asked).await?;
        let other = self.metrics().current_leader.filter(|leader| *leader != to);
        let refused =
            |other| Refused::Now(format!("{} took the lead, not {name}", name_of(metrics, other)));
        other.map_or(Ok(()), |other| Err(refused(other)))
    }

    /// Gives the lead to that voter, or whoever is faster.
    pub(super) async fn hand_over_to(&self, to: u64, cause: Cause) -> Result<(), Refused> {
        let metrics = self.metrics();
        let name = name_of(&metrics, to);
        if to == self.me {
            return Ok(());
        }
        if !metrics.membership_config.membership().voter_ids().any(|id| id == to) {
            return Err(Refused::Never(format!("{name} is not a voter")));
        }
        match silence(&metrics, to) {
            Some(silence) if silence < ALIVE_FOR => {}
            Some(_) => return Err(Refused::Never(format!("{name} does not answer"))),
            // This replica leads since a moment ago.
            None => return Err(Refused::Now(format!("{name} has not answered yet"))),
        }
        // A leader that has to go has no choice.
        if cause == Cause::Asked && self.lacks_room(to) {
            return Err(Refused::Never(format!(
                "the disk of {name} is nearly full, and a leader needs room for all pushes: free some \
                 space there"
            )));
        }
        self.note(metrics.current_term, cause);
        tracing::info!(to = name, reason = cause.text(), "the lead moves");
        let span = Span::rare("hand over lead");
        if let Some(successor) = metrics.membership_config.membership().get_node(&to) {
            span.text(key::PEER, &successor.name).number(key::TERM, metrics.current_term);
        }
        span.end(self.make_way_for(to, &name).await)
    }

    async fn make_way_for(&self, to: u64, name: &str) -> Result<(), Refused> {
        let fatal = |err: &dyn std::fmt::Display| Refused::Now(err.to_string());
        self.raft.trigger().transfer_leader(to).await.map_err(|err| fatal(&err))?;
        let deadline = Instant::now() + HAND_OVER_TIMEOUT;
        let mut server = self.raft.server_metrics();
        while server.borrow_watched().current_leader.is_none_or(|id| id == self.me) {
            let changed = timeout_at(deadline, server.changed()).await;
            let late = |_| Refused::Now(format!("{name} did not take the lead in time"));
            changed.map_err(late)?.map_err(|err| fatal(&err))?;
        }
        Ok(())
    }
}
