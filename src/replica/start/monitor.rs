//! Schedules the probes, and persists what a replica learns from them.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;

use super::starting::Starting;
use crate::fencing::{PeerInfo, Probe, ProbeRound, Prober, RaftPeers, address_hints, cold_starts};
use crate::pb::v1;
use crate::peers::{
    DISCOVERY_INTERVAL, FULL_PROBE_EVERY, KnownAddresses, PROBE_INTERVAL, URGENT_PROBE_INTERVAL,
};
use crate::raft::log::sample::Sample;
use crate::raft::state::history::History;
use crate::raft::{Error, raft_error};
use crate::recovery::{Recovered, unreadable_entry};
use crate::replica::Replica;
use crate::replica::running::Running;
use crate::runtime::{LogThrottle, blocking, spawn};
use crate::storage::{self, Lineage, PeerDurableIndexes, RaftLog};

/// Runs the rounds of probes for the supervisor, or alone on a replica without one.
pub(super) struct Monitor {
    replica: Replica,
    pub(super) prober: Prober,
    /// The number of rounds since Raft started.
    rounds: u64,
    /// The peers' durable indexes as last persisted.
    stored: PeerDurableIndexes,
    /// The members' addresses as last persisted.
    stored_addresses: Arc<Mutex<KnownAddresses>>,
    /// A background write, so that a hung disk does not delay the probes.
    storing: Option<tokio::task::JoinHandle<()>>,
    throttle: Arc<LogThrottle>,
}

impl Monitor {
    pub(super) fn new(Starting { replica, run, data_dir, .. }: &Starting) -> Monitor {
        let hints = blocking::in_place(|| data_dir.address_hints()).unwrap_or_default();
        let addresses = address_hints::decode(&hints, &replica.state().options.address);
        run.transport.resolver().restore(addresses.clone());
        let table = Arc::clone(replica.processes());
        let join = replica.state().options.join.clone();
        Monitor {
            replica: replica.clone(),
            prober: Prober::new(Arc::clone(&run.transport), table, join),
            rounds: 0,
            stored: PeerDurableIndexes::new(),
            stored_addresses: Arc::new(Mutex::new(addresses)),
            storing: None,
            throttle: Arc::default(),
        }
    }

    /// Probes forever, for a replica without a supervisor. Returns only with a fatal error.
    pub(super) async fn run(mut self) -> Error {
        loop {
            match self.probe(None).await {
                Ok(round) => self.wait_for_next_round(&round).await,
                Err(err) => return err,
            }
        }
    }

    /// Probes all peers once. `recovered` is this replica's intact disk while Raft is not running.
    pub(super) async fn probe(
        &mut self,
        recovered: Option<&Recovered>,
    ) -> Result<ProbeRound, Error> {
        let running = self.replica.running().ok();
        let running = running.as_deref();
        self.rounds = if running.is_some() { self.rounds + 1 } else { 0 };
        let sender = self.replica.describe();
        let mut me = decode_description(&sender)?;
        let is_suspect = self.replica.state().watchdog().is_some_and(|it| it.is_suspect);
        let is_full = self.rounds.is_multiple_of(FULL_PROBE_EVERY)
            || is_suspect
            || !self.replica.processes().foreign().is_empty()
            || !me.differs_from.is_empty()
            || !me.has_current_leader();
        if let Some(running) = running.filter(|_| is_full) {
            // An unreadable log is reported where it is needed.
            let log = Arc::clone(&running.log);
            me.committed =
                running.disk.try_read(move || Sample::newest(&log).ok()?).await.flatten();
        }
        let committed = me.committed;
        let raft = running.map(|running| RaftPeers {
            peers: &running.members.peers,
            table: self.replica.peer_table(),
            machine: &running.raft.machine,
            clock: &running.time.clock,
            commit_index: running.raft.status().commit_index(),
        });
        let request = v1::IdentifyRequest { sender: Some(sender), ..Default::default() };
        let mut round = self.prober.probe(Probe { request, me, is_full, raft }).await;
        if round.me.cluster != storage::NO_CLUSTER {
            self.prober.learn_addresses(&round, round.me.cluster);
        }
        self.adopt_lineage(&round);
        // Read again, so that the log is at least as new as what the leader reported about it.
        let me = decode_description(&self.replica.describe())?;
        let unconfirmed = self.replica.state().metadata.unconfirmed;
        round.set_me(PeerInfo { committed, unconfirmed, ..me });
        if let Some(recovered) = recovered {
            check_samples(&recovered.log, &mut round).map_err(unreadable_entry)?;
        }
        if let Some(running) = running.filter(|_| is_full) {
            let log = Arc::clone(&running.log);
            let mut marked = round.clone();
            let compare = move || {
                let _unreadable = check_samples(&log, &mut marked);
                marked
            };
            round = running.disk.try_read(compare).await.unwrap_or(round);
        }
        match running {
            Some(running) => self.observe(running, &round),
            None => self.replica.local().refresh_set_aside_count(),
        }
        Ok(round)
    }

    /// Waits until the next probe is due.
    pub(super) async fn wait_for_next_round(&self, round: &ProbeRound) {
        if self.replica.running().is_err() {
            return tokio::time::sleep(DISCOVERY_INTERVAL).await;
        }
        // Raft reports the members a moment after its start.
        let knows_members = round.me.membership.nodes().next().is_some();
        let interval = if knows_members { PROBE_INTERVAL } else { DISCOVERY_INTERVAL };
        tokio::select! {
            biased;
            () = tokio::time::sleep_until(round.started_at + interval) => {}
            () = self.replica.peer_table().probe_requested() => tokio::time::sleep(URGENT_PROBE_INTERVAL).await,
        }
    }

    /// Merges the other members' lineage: whether the cluster has served, and which fences were lifted.
    fn adopt_lineage(&self, round: &ProbeRound) {
        let peers = round.in_cluster(round.me.cluster).filter(|peer| peer.initialized);
        let has_served = peers.clone().any(|peer| peer.unserved_since.is_none());
        let theirs = peers.map(|peer| peer.lineage.clone()).reduce(Lineage::merge);
        let Some(theirs) = theirs.filter(|_| round.me.cluster != storage::NO_CLUSTER) else {
            return;
        };
        let changed = self.replica.local().update_metadata(|meta| {
            meta.lineage = meta.lineage.clone().merge(theirs.clone());
            meta.unserved_since = meta.unserved_since.filter(|_| !has_served);
        });
        log_store_error(&self.throttle, changed);
    }

    /// Handles a round while Raft runs: persists peer indexes, memberships and addresses.
    fn observe(&mut self, running: &Running, round: &ProbeRound) {
        if !round.me.has_current_leader() {
            // If all members have moved, the addresses in the log cannot elect a leader.
            for peer in round.in_cluster(round.me.cluster).filter(|it| it.is_running()) {
                running.members.peers.record_address(peer.node, &peer.member.address);
            }
        }
        if self.storing.as_ref().is_some_and(|task| !task.is_finished()) {
            return;
        }
        let is_due = self.rounds % FULL_PROBE_EVERY == 1;
        let known = Some(self.replica.peer_table().known_indexes())
            .filter(|it| is_due && *it != self.stored);
        let stored = &self.replica.state().metadata;
        let History(spans) = round.me.history.clone();
        let limits = self.replica.peer_table().memory_limits();
        let marks = running.raft.machine.leader_marks().merge(&stored.leader_marks);
        let applied = running.raft.machine.digest().0;
        let cold_starts = cold_starts(round, round.me.cluster);
        // Only a new membership needs storing. The log shows how long it has been in effect.
        let has_changed = round.me.history.newest() != stored.memberships.last().map(|it| it.first)
            || limits != stored.memory_limits
            || cold_starts != stored.cold_starts
            || stored.unconfirmed.is_some_and(|index| index <= applied)
            || is_due && marks != stored.leader_marks;
        let stored_addresses = Arc::clone(&self.stored_addresses);
        let addresses = Some(self.prober.known_addresses(&round.me))
            .filter(|it| !it.is_empty() && *it != *stored_addresses.lock());
        if known.is_none() && addresses.is_none() && !has_changed {
            return;
        }
        self.stored = known.clone().unwrap_or_else(|| self.stored.clone());
        let replica = self.replica.clone();
        let throttle = Arc::clone(&self.throttle);
        let data_dir = Arc::clone(&self.replica.local().data_dir);
        let node = round.me.node;
        let store = move || {
            if replica.state().identity.node == node {
                let written = known.map_or(Ok(()), |it| data_dir.write_peer_durable_indexes(&it));
                log_store_error(&throttle, written);
                if has_changed {
                    let written = replica.local().update_metadata(|it| {
                        it.memberships.clone_from(&spans);
                        it.memory_limits.clone_from(&limits);
                        it.leader_marks.clone_from(&marks);
                        it.cold_starts.clone_from(&cold_starts);
                        it.unconfirmed = it.unconfirmed.filter(|index| *index > applied);
                    });
                    log_store_error(&throttle, written);
                }
            }
            if let Some(addresses) = addresses {
                let hints = address_hints::encode(&addresses, &replica.state().options.address);
                let written = data_dir.write_address_hints(&hints);
                log_store_error(&throttle, written.map(|()| *stored_addresses.lock() = addresses));
            }
        };
        self.storing = Some(spawn(async { drop(blocking::spawn_blocking(store).await) }));
    }
}

fn decode_description(description: &v1::IdentifyResponse) -> Result<PeerInfo, Error> {
    PeerInfo::from_pb(description, &PeerInfo::default()).map_err(raft_error)
}

/// Logs a failed write, throttled. A later round retries it.
fn log_store_error(throttle: &LogThrottle, result: Result<(), storage::Error>) {
    if let Some(err) = result.err().filter(|err| throttle.is_due(&err.to_string())) {
        tracing::warn!(err = %err, "cannot store cluster metadata; retrying");
    }
}

/// Looks up each member's sample of its committed entries in this log. The member has done the reverse.
fn check_samples(log: &RaftLog, round: &mut ProbeRound) -> io::Result<()> {
    for peer in round.peers.values_mut().filter(|peer| peer.cluster == round.me.cluster) {
        if let Some(theirs) = peer.committed {
            peer.contradicts |= blocking::in_place(|| theirs.is_contradicted_by(log))?;
        }
    }
    Ok(())
}
