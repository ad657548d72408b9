//! A replica's disk, opened and healed, and the state that it adds up to.
//!
//! A damaged log is healed only where a verified picture already holds everything that the damaged part
//! said; otherwise the replica refuses to start.

use std::path::Path;
use std::sync::Arc;

use openraft::EntryPayload;

use crate::group::Change;
use crate::raft::error::Error;
use crate::raft::log::meter::LogMeter;
use crate::raft::log::store::last_log_id;
use crate::raft::state::last_applied::LastApplied;
use crate::raft::state::machine::{Machine, decode};
use crate::raft::state::snapshots::{self, Snapshots};
use crate::raft::state::store::StateStore;
use crate::raft::state::writer::StateWriter;
use crate::raft::types::{Membership, convert};
use crate::storage::{self, Folder, Identity, Kind, Options as LogOptions, RaftLog, Record};
use crate::telemetry::Metrics;

use super::content::{Content, Picture, describe, made_good};
use super::folder::Options;

/// Bytes of log entries that are looked through at once.
const READ_BYTES: usize = 4 << 20;

/// A replica's state as recovered, and the open parts of the disk.
pub(in crate::raft) struct Recovered {
    pub(in crate::raft) identity: Identity,
    pub(in crate::raft) machine: Arc<Machine>,
    pub(in crate::raft) log: Arc<RaftLog>,
    pub(in crate::raft) meter: Arc<LogMeter>,
    pub(in crate::raft) snapshots: Arc<Snapshots>,
    pub(in crate::raft) writer: StateWriter,
    pub(in crate::raft) folder: Arc<Folder>,
}

impl Recovered {
    /// Opens what is in the folder, and heals what can be. Blocks for as long as that takes.
    pub(in crate::raft) fn open(
        folder: Arc<Folder>,
        identity: Identity,
        options: &Options,
        metrics: &Metrics,
    ) -> Result<Recovered, Error> {
        let meter = Arc::new(LogMeter::default());
        let log_options = LogOptions {
            on_sync: meter.observer(metrics),
            #[cfg(test)]
            by_hand: options.by_hand.as_ref().map(crate::raft::tests::sim::HandsOn::hands),
            ..LogOptions::default()
        };
        let content = Content::read(&folder, &identity, log_options)?;
        let Content { log, found, picture, purged, db, snapshots, newest, damaged } = content;
        let snapshots = Arc::new(Snapshots::new(snapshots, identity.cluster, newest));
        heal_log(&log, &found, &picture, &snapshots, &options.path)?;
        bring_forward(&log, &picture, &snapshots)?;
        if snapshots.newest().map(|file| file.index) < purged {
            // The one that the log begins after is damaged, and whoever lags could not be helped.
            keep(&picture, &snapshots)?;
        }
        // One that was written a moment ago may have the name of one that was damaged.
        let newest = snapshots.newest().map(|file| file.path.clone());
        for err in damaged.iter().filter(|err| err.kind == Kind::Damaged) {
            if newest.as_ref() != Some(&err.path) {
                snapshots::discard(&err.path);
            }
        }

        let Picture { store, last_applied } = picture;
        // In full, since a relative one says little without the folder of the process.
        let path = std::path::absolute(&options.path).unwrap_or_else(|_| options.path.clone());
        tracing::info!(
            index = last_applied.index().unwrap_or(0),
            groups = store.view().group_count(),
            series = store.view().series_count(),
            path = %path.display(),
            "recovered the state"
        );
        meter.begin_at(log_bytes_after(&log, snapshots.newest().map(|file| file.index))?);
        let machine = Arc::new(Machine::new(store, last_applied, metrics.clone()));
        #[cfg(test)]
        if options.by_hand.is_some() {
            let (log, writer) = (Arc::new(log), StateWriter::absent());
            return Ok(Recovered { identity, machine, log, meter, snapshots, writer, folder });
        }
        let writer = StateWriter::start(
            db,
            Arc::clone(&folder),
            Arc::clone(&machine),
            options.disk_free_min,
        )
        .map_err(|source| Error::Thread { source })?;
        Ok(Recovered { identity, machine, log: Arc::new(log), meter, snapshots, writer, folder })
    }

    /// Whether the disk holds a part of its cluster's log.
    pub(in crate::raft) fn initialized(&self) -> bool {
        self.log.last_index().is_some() || self.machine.last_applied().log_id.is_some()
    }

    /// The part of it that openraft works on.
    pub(in crate::raft) fn state_store(&self) -> StateStore {
        StateStore {
            machine: Arc::clone(&self.machine),
            snapshots: Arc::clone(&self.snapshots),
            writer: self.writer.clone(),
            hash_key: self.identity.cluster,
        }
    }

    /// Closes all of it, so that the folder can be opened again. Blocks.
    pub(in crate::raft) fn close(self) {
        self.writer.stop();
    }

    /// The memberships on the disk and where they stand in the log, the oldest first, which is that of
    /// the state. All but the last are committed: a change begins when the one before it is.
    pub(super) fn memberships(&self) -> Result<Vec<(u64, Membership)>, Error> {
        let LastApplied { log_id, membership } = self.machine.last_applied();
        let index = membership.log_id().as_ref().map_or(0, |id| id.index);
        let mut found = vec![(index, membership.membership().clone())];
        each_record(&self.log, log_id.map_or(0, |id| id.index + 1), |record| {
            let entry = convert::decode_entry(record.bytes)
                .map_err(|source| Error::Decode { what: "a log entry", source })?;
            if let EntryPayload::Membership(membership) = entry.payload {
                found.push((entry.log_id.index, membership));
            }
            Ok(())
        })?;
        Ok(found)
    }

    /// Whether the log holds a change that a client asked for after this index, committed or not.
    pub(in crate::raft) fn has_client_change_after(&self, index: u64) -> Result<bool, Error> {
        let mut found = false;
        let unreadable = |source| Error::Decode { what: "a log entry", source };
        each_record(&self.log, self.log.purged_index().max(index) + 1, |record| {
            let entry = convert::decode_entry(record.bytes).map_err(unreadable)?;
            if let (false, EntryPayload::Normal(command)) = (found, &entry.payload) {
                let batch = decode(entry.log_id.index, &command.0).map_err(unreadable)?;
                found = batch.mutations.iter().any(|mutation| {
                    use Change::{AnnounceHashKey, Expire, Upgrade};
                    !matches!(mutation.change, AnnounceHashKey(_) | Expire { .. } | Upgrade)
                });
            }
            Ok(())
        })?;
        Ok(found)
    }

    /// Applies the rest of the log. Only for the only voter, whose durable entries are all committed.
    pub(in crate::raft) fn apply_log(&self) -> Result<(), Error> {
        let next = self.machine.last_applied().index().map_or(0, |index| index + 1);
        each_record(&self.log, next, |record| {
            let applied =
                convert::decode_entry(record.bytes).and_then(|it| self.machine.apply(&it));
            applied.map(drop).map_err(|source| Error::Decode { what: "a log entry", source })
        })
    }
}

/// Bytes of the entries that the newest snapshot does not have.
fn log_bytes_after(log: &RaftLog, snapshot: Option<u64>) -> Result<u64, Error> {
    let mut bytes = 0;
    each_record(log, snapshot.map_or(0, |index| index + 1), |record| {
        bytes += record.bytes.len() as u64;
        Ok(())
    })?;
    Ok(bytes)
}

/// Looks through the log from `next` on.
fn each_record(
    log: &RaftLog,
    mut next: u64,
    mut look: impl FnMut(Record) -> Result<(), Error>,
) -> Result<(), Error> {
    while log.last_index() >= Some(next) {
        let records = log.read(next..u64::MAX, READ_BYTES)?;
        let Some(last) = records.last() else { break };
        next = last.index + 1;
        records.into_iter().try_for_each(&mut look)?;
    }
    Ok(())
}

/// Cuts off a part of the log that is damaged or lost, if the picture holds all that it said.
fn heal_log(
    log: &RaftLog,
    found: &storage::Recovered,
    picture: &Picture,
    snapshots: &Snapshots,
    path: &Path,
) -> Result<(), Error> {
    let Some(applied) = made_good(found, picture, path)? else { return Ok(()) };
    let what = describe(found);
    // Its last vote may be among what was lost: alone that harms nobody, among others it could be
    // cast twice.
    if picture.last_applied.membership.membership().voter_ids().count() > 1 {
        return Err(Error::Untrusted(format!(
            "{what}; a member of a cluster must not go on with such a log: move {} away, and it \
             joins again by itself (--cluster.join)",
            path.display(),
        )));
    }
    tracing::warn!(what, index = applied.index, "the raft log is healed from the verified state");
    keep(picture, snapshots)?;
    log.reset_to(applied.index, convert::encode_log_id(&applied))?;
    Ok(())
}

/// Has the log begin after the state, if that is ahead of it: an entry is applied once a quorum has
/// it on disk, which this replica need not be part of. What the log ends with instead was never
/// committed, and without a snapshot nobody could be sent what the log skips.
fn bring_forward(log: &RaftLog, picture: &Picture, snapshots: &Snapshots) -> Result<(), Error> {
    let last =
        last_log_id(log).map_err(|source| Error::Decode { what: "the last log entry", source })?;
    let Some(applied) = picture.last_applied.log_id.filter(|applied| last < Some(*applied)) else {
        return Ok(());
    };
    tracing::info!(index = applied.index, "the state is ahead of the raft log, which follows it");
    keep(picture, snapshots)?;
    // Nobody waits for the disk: a start that finds it undone does it again.
    log.truncate_after(Some(applied.index), Box::new(drop));
    log.purge(applied.index, convert::encode_log_id(&applied), Box::new(drop));
    Ok(())
}

/// Writes the state as a snapshot.
fn keep(picture: &Picture, snapshots: &Snapshots) -> Result<(), Error> {
    let written = snapshots.write(&picture.store.view(), &picture.last_applied);
    written.map(drop).map_err(|source| Error::Decode { what: "the state into a snapshot", source })
}
