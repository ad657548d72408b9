//! Opens and repairs a replica's data directory, and recovers its state.
//!
//! A corrupt log is repaired only if a verified checkpoint covers all affected entries. Otherwise the
//! replica does not start on it.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::content::{Checkpoint, DiskContent, describe_corruption, undecodable};
use super::data_dir::Options;
use super::served::is_client_change;
use crate::group::BatchFormat;
use crate::group::change::Batch;
use crate::raft::{
    Entry, Error, LastApplied, LogStore, Machine, Membership, Payload, Snapshots, StateStore,
    StateWriter, convert, decode, known_committed, last_log_id, read_bytes_max, snapshots,
};
use crate::storage::{self, DataDir, Identity, Kind, Options as LogOptions, RaftLog, Record};
use crate::telemetry::Metrics;

/// A replica's recovered state, with its open log, snapshots and state database.
pub(crate) struct Recovered {
    pub(crate) identity: Identity,
    pub(crate) machine: Arc<Machine>,
    pub(crate) log: Arc<RaftLog>,
    /// Bytes written to the log by this process, plus those not covered by a snapshot when it started.
    pub(crate) logged: Arc<AtomicU64>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) writer: StateWriter,
    pub(crate) data_dir: Arc<DataDir>,
}

impl Recovered {
    /// Opens the data directory, and repairs what can be repaired. Blocks.
    pub(crate) fn open(
        data_dir: Arc<DataDir>,
        identity: Identity,
        options: &Options,
        metrics: &Metrics,
    ) -> Result<Recovered, Error> {
        let logged = Arc::new(AtomicU64::new(0));
        let log_options = LogOptions {
            #[cfg(test)]
            manual_writer: options.log_driver.as_ref().map(crate::simulator::LogDriver::hooks),
            ..observed_log(Arc::clone(&logged), metrics.clone())
        };
        let content = DiskContent::read(&data_dir, &identity, log_options)?;
        content.check_complete(&options.path)?;
        let DiskContent { log, report, checkpoint, purged, db, snapshots, newest, unusable } =
            content;
        let snapshots = Arc::new(Snapshots::new(snapshots, identity.cluster, newest));
        repair_log(&log, &report, &checkpoint, &snapshots, &options.path)?;
        advance_log(&log, &checkpoint, &snapshots)?;
        // The commit hint is written only with the next batch, so the state may be ahead of it.
        let hint = known_committed(&log).map_err(unreadable_entry)?;
        if let Some(applied) = checkpoint.last_applied.log_id.filter(|it| Some(*it) > hint) {
            log.save_committed(convert::encode_log_id(&applied));
        }
        if snapshots.newest().map(|file| file.index) < purged {
            // The snapshot that precedes the log is corrupt, and lagging followers need one.
            write_snapshot(&checkpoint, &snapshots)?;
        }
        // A snapshot that was just written may have the same file name as a corrupt one.
        let newest = snapshots.newest().map(|file| file.path.clone());
        for err in unusable.iter().filter(|err| err.kind == Kind::Corrupt) {
            if newest.as_ref() != Some(&err.path) {
                snapshots::discard(&err.path);
            }
        }

        let Checkpoint { store, last_applied } = checkpoint;
        // Log the absolute path, since the reader may not know the working directory.
        let path = std::path::absolute(&options.path).unwrap_or_else(|_| options.path.clone());
        tracing::info!(
            index = last_applied.index().unwrap_or(0),
            groups = store.view().group_count(),
            series = store.view().series_count(),
            path = %path.display(),
            "recovered the state"
        );
        logged.store(0, Ordering::Relaxed);
        for record in records_after(&log, snapshots.newest().map(|file| file.index)) {
            logged.fetch_add(record?.bytes.len() as u64, Ordering::Relaxed);
        }
        let machine = Arc::new(Machine::new(store, last_applied, metrics.clone()));
        #[cfg(test)]
        if options.log_driver.is_some() {
            let log = Arc::new(log);
            let writer = StateWriter::absent();
            return Ok(Recovered { identity, machine, log, logged, snapshots, writer, data_dir });
        }
        let dir = Arc::clone(&data_dir);
        let reserve = options.disk_free_min;
        let writer =
            StateWriter::start(db, dir, Arc::clone(&machine), Arc::clone(&snapshots), reserve)?;
        Ok(Recovered { identity, machine, log: Arc::new(log), logged, snapshots, writer, data_dir })
    }

    /// Whether the disk holds part of its cluster's log.
    pub(crate) fn is_initialized(&self) -> bool {
        self.log.last_index().is_some() || self.machine.last_applied().log_id.is_some()
    }

    /// The state machine and the log, as Raft uses them.
    pub(crate) fn state_store(&self) -> StateStore {
        StateStore {
            machine: Arc::clone(&self.machine),
            log: LogStore::new(self.log.clone(), self.data_dir.clone(), self.identity.clone()),
            snapshots: Arc::clone(&self.snapshots),
            writer: self.writer.clone(),
            hash_key: self.identity.cluster,
            builders: Arc::default(),
        }
    }

    /// Closes everything, so that the data directory can be opened again. Blocks.
    pub(crate) fn close(self) {
        self.writer.stop();
    }

    /// The applied membership and all later ones in the log, with their indexes, oldest first. All but
    /// the last are committed, because a change starts only after the previous one is committed.
    pub(super) fn memberships(&self) -> Result<Vec<(u64, Membership)>, Error> {
        let LastApplied { log_id, membership } = self.machine.last_applied();
        let index = membership.log_id().as_ref().map_or(0, |id| id.index);
        let mut found = vec![(index, membership.membership().clone())];
        for entry in entries_after(&self.log, log_id.map(|id| id.index)) {
            if let Entry { log_id, payload: Payload::Membership(membership) } = entry? {
                found.push((log_id.index, membership));
            }
        }
        Ok(found)
    }

    /// Whether the log holds a client's change after `index`, committed or not.
    pub(crate) fn has_client_change_after(&self, index: u64) -> Result<bool, Error> {
        self.has_batch_after(index, |batch| {
            batch.mutations.iter().any(|it| is_client_change(&it.change))
        })
    }

    /// Whether the state, or the log after it, has a format that this version writes.
    pub(super) fn is_migrated(&self) -> Result<bool, Error> {
        let applied = self.machine.last_applied().index().unwrap_or(0);
        Ok(self.machine.newest_format() >= Some(BatchFormat::OLDEST_WRITTEN)
            || self
                .has_batch_after(applied, |it| it.terms.format >= BatchFormat::OLDEST_WRITTEN)?)
    }

    fn has_batch_after(&self, index: u64, matches: fn(&Batch) -> bool) -> Result<bool, Error> {
        for entry in entries_after(&self.log, Some(self.log.purged_index().max(index))) {
            if let Entry { log_id, payload: Payload::Normal(command) } = entry?
                && matches(&decode(log_id.index, &command.0).map_err(unreadable_entry)?)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Applies the rest of the log, committed or not. The only voter's durable entries are all committed.
pub(crate) fn apply_log(log: &RaftLog, machine: &Machine) -> Result<(), Error> {
    for entry in entries_after(log, machine.last_applied().index()) {
        let entry = entry?;
        // The log may be older than the state, and end with entries of a deposed leader.
        if Some(entry.log_id) >= machine.last_applied().log_id {
            machine.apply(&entry).map_err(unreadable_entry)?;
        }
    }
    Ok(())
}

pub(crate) fn unreadable_entry(source: std::io::Error) -> Error {
    Error::Decode { what: "a log entry", source }
}

/// The options of a log that counts its written bytes in `logged`, and its fsyncs in `metrics`.
fn observed_log(logged: Arc<AtomicU64>, metrics: Metrics) -> LogOptions {
    let on_sync = Box::new(move |took, records, bytes| {
        logged.fetch_add(bytes as u64, Ordering::Relaxed);
        metrics.observe_log_fsync(took);
        if records > 0 {
            metrics.observe_log_append(records);
        }
    });
    LogOptions { on_sync, ..LogOptions::default() }
}

/// The log's records after `index`, which are read in pieces. An error ends them.
fn records_after(log: &RaftLog, index: Option<u64>) -> impl Iterator<Item = Result<Record, Error>> {
    let mut next = Some(index.map_or(0, |index| index + 1));
    let pieces = std::iter::from_fn(move || {
        let from = next.take().filter(|next| log.last_index() >= Some(*next))?;
        Some(match log.read(from..u64::MAX, read_bytes_max()) {
            Ok(records) => {
                records.into_iter().inspect(|it| next = Some(it.index + 1)).map(Ok).collect()
            }
            Err(err) => vec![Err(err.into())],
        })
    });
    pieces.flatten()
}

fn entries_after(log: &RaftLog, index: Option<u64>) -> impl Iterator<Item = Result<Entry, Error>> {
    records_after(log, index).map(|it| convert::decode_entry(it?.bytes).map_err(unreadable_entry))
}

/// Cuts off a corrupt or truncated log, whose affected entries the checkpoint covers. Fails if the
/// cluster has several voters, because the last vote may be lost too.
fn repair_log(
    log: &RaftLog,
    report: &storage::Recovered,
    checkpoint: &Checkpoint,
    snapshots: &Snapshots,
    path: &Path,
) -> Result<(), Error> {
    let is_intact = report.corruption.is_none() && report.lost_tail.is_none();
    let Some(applied) = checkpoint.last_applied.log_id.filter(|_| !is_intact) else {
        return Ok(());
    };
    let what = describe_corruption(report);
    // The last vote may be lost as well. That is harmless for the only voter, but any other could
    // vote twice in one term.
    if checkpoint.last_applied.membership.membership().voter_ids().count() > 1 {
        return Err(Error::Untrusted(format!(
            "{what}; a cluster member cannot safely use this log: move {} away, and the replica \
             rejoins automatically (--cluster.join)",
            path.display(),
        )));
    }
    tracing::warn!(what, index = applied.index, "repaired the raft log from the verified state");
    write_snapshot(checkpoint, snapshots)?;
    log.reset_to(applied.index, convert::encode_log_id(&applied))?;
    Ok(())
}

/// If the state is ahead of the log, restarts the log after it. An entry is applied once a quorum
/// has it on disk, which need not include this replica. Any conflicting tail was never committed.
/// Writes a snapshot, because followers cannot get the skipped entries otherwise.
fn advance_log(log: &RaftLog, checkpoint: &Checkpoint, snapshots: &Snapshots) -> Result<(), Error> {
    let last = last_log_id(log).map_err(undecodable("the last log entry"))?;
    let ahead = checkpoint.last_applied.log_id.filter(|applied| last < Some(*applied));
    let Some(applied) = ahead else { return Ok(()) };
    tracing::info!(index = applied.index, "the state is ahead of the raft log; advancing the log");
    write_snapshot(checkpoint, snapshots)?;
    // No need to wait for the disk: the next start repeats this if it was lost.
    log.truncate_after(Some(applied.index), Box::new(drop));
    log.purge(applied.index, convert::encode_log_id(&applied), Box::new(drop));
    Ok(())
}

fn write_snapshot(checkpoint: &Checkpoint, snapshots: &Snapshots) -> Result<(), Error> {
    let written = snapshots.write(&checkpoint.store.view(), &checkpoint.last_applied);
    written.map(drop).map_err(|source| Error::Write { what: "a snapshot", source })
}
